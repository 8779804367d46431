//! Compares timelines with snapshots, and tests properties that all timelines must have.

use std::time::Duration;

use quorate_scenario::Scenario;
use quorate_scenario::log::{Record, read_log};
use roxmltree::Document;

use crate::builder::Builder;
use crate::terminal::Style;
use crate::timeline::{Cell, NodeState, Row, RowKind, Timeline};
use crate::{svg, terminal};

/// A log in which node 3 fails, the other nodes are partitioned, all rejoin, and node 1 fails. A
/// program runs on node 1.
const SPLIT: &str = include_str!("tests/split.jsonl");
/// The log of the example in README.md.
const RESTART: &str = include_str!("tests/restart.jsonl");
/// A log that was recorded on node 2 of a real cluster.
const RECORDED: &str = include_str!("tests/recorded.jsonl");

fn read(title: &str, log: &str) -> Timeline {
    let lines = read_log(title, log).unwrap();
    build(title, lines.iter().map(|line| &line.record))
}

fn build<'a>(title: &str, records: impl Iterator<Item = &'a Record>) -> Timeline {
    let mut builder = Builder::new(Duration::ZERO..=Duration::MAX);
    records.for_each(|record| builder.add(record).unwrap());
    builder.finish(title)
}

/// Simulates a cluster of `nodes` nodes with these tables `[[step]]`, and returns its timeline.
fn simulated(nodes: u32, steps: &str) -> Timeline {
    let text = format!("[cluster]\nnodes = {nodes}\n{steps}");
    let scenario = Scenario::parse("test", &text, &|_| Err(String::new())).unwrap();
    let (_, cluster) = quorate_cluster::player::run(&scenario).unwrap();
    build("log.jsonl", cluster.log().iter())
}

fn step(at: u32, operation: &str) -> String {
    format!("[[step]]\nat = \"{at}s\"\n{operation}\n")
}

fn all() -> Vec<Timeline> {
    let many = step(1, "kill = [5, 6]")
        + &step(90, "partition = [[1, 2, 3], [7], [8], [9], [10]]")
        + &step(200, "heal = true")
        + &step(300, "pause = 4")
        + &step(400, "resume = 4")
        + &step(500, "leave = [1, 2]");
    let different = (1..=32).map(|node| step(node * 60, &format!("kill = {node}")));
    vec![
        read("log.jsonl", SPLIT),
        read("log.jsonl", RESTART),
        read("log.jsonl", RECORDED),
        simulated(32, &many),
        simulated(32, &different.collect::<String>()),
        simulated(1, ""),
        read("log.jsonl", &programs_log()),
    ]
}

fn text(timeline: &Timeline, width: usize, ascii: bool, color: bool) -> String {
    let style = Style {
        width,
        ascii,
        color,
    };
    terminal::draw(timeline, style).as_str().to_owned()
}

#[test]
fn text_matches_snapshots() {
    let [split, recorded] = [SPLIT, RECORDED].map(|log| read("log.jsonl", log));
    insta::assert_snapshot!("split", text(&split, 80, false, false));
    insta::assert_snapshot!("split-ascii-120", text(&split, 120, true, false));
    insta::assert_snapshot!("recorded", text(&recorded, 80, false, false));
    insta::assert_snapshot!("32-nodes", text(&all()[3], 80, false, false));
}

#[test]
fn label_is_wrapped_or_shortened() {
    let cell = Cell {
        quorum: NodeState::NotQuorate,
        votes: Some((15, 32)),
        ..Cell::default()
    };
    let label = |width, lines| cell.label(width, lines).join("|");
    assert_eq!(label(17, 1), "not quorate 15/32");
    assert_eq!(label(11, 2), "not quorate|15/32");
    assert_eq!(label(8, 3), "not|quorate|15/32");
    assert_eq!(label(8, 2), "15/32");
    assert_eq!(label(4, 3), "");
}

/// Each SVG element has a class that the style sheet defines, and lies inside the picture.
#[test]
fn svg_elements_are_styled_and_inside() {
    for timeline in all() {
        let picture = svg::draw(&timeline);
        let document = Document::parse(&picture).unwrap();
        let root = document.root_element();
        let sheet = root.descendants().find(|node| node.has_tag_name("style"));
        let sheet = sheet.and_then(|node| node.text()).unwrap();
        let number = |node: roxmltree::Node<'_, '_>, name| {
            node.attribute(name)
                .map_or(0.0, |text| text.parse::<f64>().unwrap_or(0.0))
        };
        let [width, height] = ["width", "height"].map(|name| number(root, name));
        for node in root.descendants().skip(1) {
            if let Some(class) = node.attribute("class").filter(|class| !class.is_empty()) {
                let is_styled = |end| sheet.contains(&format!(".{class}{end}"));
                assert!([",", "{"].iter().any(is_styled), "{class}");
            }
            let right = number(node, "x") + number(node, "width");
            let bottom = number(node, "y") + number(node, "height");
            assert!(right <= width && bottom <= height, "{node:?}");
        }
    }
}

#[test]
fn text_fits_width() {
    for timeline in all() {
        for width in [40, 57, 80, 200, 1000] {
            let text = text(&timeline, width, true, false);
            assert!(text.is_ascii());
            let fits = text.lines().all(|line| line.len() <= width);
            assert!(fits, "{width}:\n{text}");
        }
    }
}

/// A drawing without colors has the same words and symbols as the colored drawing.
#[test]
fn colors_are_not_required() {
    let split = read("log.jsonl", SPLIT);
    let plain = text(&split, 80, false, false);
    assert!(!plain.contains('\u{1b}'));
    let colored = text(&split, 80, false, true);
    assert!(colored.contains('\u{1b}'));
    let parts = colored.split('\u{1b}').enumerate();
    let stripped = parts.map(|(number, part)| match number {
        0 => part,
        _ => part.split_once('m').unwrap().1,
    });
    assert_eq!(stripped.collect::<String>(), plain);
}

/// Nodes with the same history share a column, and the columns on one side of a partition are
/// adjacent.
#[test]
fn sides_of_partition_are_adjacent() {
    let steps = step(10, "partition = [[1, 4, 6], [2, 3, 5]]") + &step(60, "kill = [2, 6]");
    let timeline = simulated(6, &steps);
    assert_eq!(timeline.columns, [vec![1, 4], vec![6], vec![2], vec![3, 5]]);
    let text = text(&timeline, 80, false, false);
    assert!(text.contains("██████ ██████║██████ ██████  network partitioned: {1 4 6} {2 3 5}"));
}

#[test]
fn equal_changes_are_one_row() {
    let steps = step(10, "partition = [[5, 6, 1, 2, 3], [4]]")
        + &step(60, "heal = true")
        + &step(70, "set_votes = { node = 2, votes = 3 }");
    let rows = simulated(12, &steps).rows;
    assert_eq!(
        rows.iter().map(Row::text).collect::<Vec<_>>(),
        [
            "nodes 1-12 started",
            "nodes 1-12 quorate, 12 of 12 votes",
            "network partitioned: {1-3 5 6} {4} {7-12}",
            "nodes 1-3 5 6 not quorate, 5 of 12 votes",
            "node 4 not quorate, 1 of 12 votes",
            "nodes 7-12 not quorate, 6 of 12 votes",
            "network healed",
            "nodes 1-12 quorate, 12 of 12 votes",
            "node 2 set votes of 2 to 3",
        ]
    );
}

#[test]
fn checks_are_rows() {
    let check = |end: &str| {
        format!("{{\"time_us\":1,\"event\":\"check\",\"check\":\"grep stopped state\"{end}}}\n")
    };
    let log = check("") + &check(",\"failure\":\"it ended with 1\"");
    let rows = read("log.jsonl", &log).rows;
    assert_eq!(
        rows.iter()
            .map(|row| (row.text(), row.kind))
            .collect::<Vec<_>>(),
        [
            (
                "check held: grep stopped state".to_owned(),
                RowKind::Cluster
            ),
            (
                "check failed: grep stopped state: it ended with 1".to_owned(),
                RowKind::Error
            ),
        ]
    );
}

/// A program that polls takes one row until the cluster changes.
#[test]
fn repeated_activity_of_program_is_one_row() {
    let poll = |second: u32| {
        let at = second * 1_000_000;
        let event = |event: &str| {
            format!("{{\"time_us\":{at},\"node\":1,\"event\":{event},\"client\":{second}}}\n")
        };
        event("\"client_connected\",\"service\":\"votequorum\"")
            + &event("\"request\",\"request\":\"getinfo 0\"")
            + &event("\"reply\",\"reply\":\"CS_ERR_TRY_AGAIN\"")
            + &event("\"client_disconnected\"")
    };
    let killed = "{\"time_us\":5500000,\"node\":2,\"event\":\"killed\"}\n";
    let log: String = (1..=5).map(poll).collect::<String>() + killed + &poll(6);
    let rows = read("log.jsonl", &log).rows;
    let once =
        "node 1: program connects to votequorum; calls getinfo; gets CS_ERR_TRY_AGAIN; disconnects";
    assert_eq!(
        rows.iter().map(Row::text).collect::<Vec<_>>(),
        [
            &format!("{once} (5 times until 5.000 s)"),
            "node 2 killed",
            once
        ]
    );
    assert_eq!(rows[0].at, Duration::from_secs(1));
}

/// Returns a line of a JSON log. `rest` is the event's name, followed by its other keys.
fn line(millis: u64, node: u32, rest: &str) -> String {
    let at = millis * 1000;
    format!("{{\"time_us\":{at},\"node\":{node},\"event\":{rest}}}\n")
}

fn connects(node: u32) -> String {
    line(0, node, r#""client_connected","client":1,"service":"cpg""#)
}

fn calls(millis: u64, node: u32, request: &str) -> String {
    line(
        millis,
        node,
        &format!(r#""request","client":1,"request":{request:?}"#),
    )
}

fn receives(millis: u64, node: u32, text: &str) -> String {
    line(
        millis,
        node,
        &format!(r#""notification","client":1,"notification":{text:?}"#),
    )
}

fn texts(log: &str) -> Vec<String> {
    read("log.jsonl", log).rows.iter().map(Row::text).collect()
}

#[test]
fn many_distinct_calls_show_first_and_last() {
    for (gap, left_out) in [(1000, "4961 rows"), (1, "273 rows")] {
        let call = |number: u64| calls(number * gap, 1, &format!("cmap_set job.{number}"));
        let rows = texts(&(connects(1) + &(1..=5000).map(call).collect::<String>()));
        assert_eq!(rows.len(), 41);
        assert!(rows[..2].concat().contains("cmap_set job.1"), "{rows:#?}");
        assert_eq!(rows[20], format!("node 1: ({left_out} left out)"));
        assert!(rows[40].ends_with("cmap_set job.5000"), "{rows:#?}");
    }
}

/// Nodes that have received the same messages share a row, so that a difference stands out.
#[test]
fn messages_are_counted_by_sender_between_membership_changes() {
    let deliver = |millis, nodes: &[u32], sender: u32| {
        let text = format!("cpg deliver group \"a, from 9\", from {sender}, bytes 5");
        let lines = nodes.iter().map(|node| receives(millis, *node, &text));
        calls(millis, sender, "cpg_mcast_joined") + &lines.collect::<String>()
    };
    let change = "cpg confchg group \"g\", members 2 1, joined none, left 3";
    let log = [1, 2, 3].map(connects).concat()
        + &deliver(1000, &[1, 2, 3], 1)
        + &deliver(2000, &[1, 2, 3], 1)
        + &deliver(3000, &[3], 3)
        + &deliver(3001, &[], 3)
        + &[1, 2].map(|node| receives(4000, node, change)).concat()
        + &deliver(5000, &[1, 2], 2);
    assert_eq!(
        texts(&log),
        [
            "nodes 1-3: each program connects to cpg",
            "nodes 1 2: each program receives 2 messages from node 1",
            "node 3: program sends 2 messages; receives 2 messages from node 1, 1 from 3",
            "nodes 1 2: each program receives group \"g\" of 1 2",
            "nodes 1 2: each program receives 1 message from node 2",
        ]
    );
}

#[test]
fn selected_part_begins_with_state_of_that_time() {
    let mut builder = Builder::new(Duration::from_secs(20)..=Duration::from_secs(30));
    for line in read_log("log", SPLIT).unwrap() {
        builder.add(&line.record).unwrap();
    }
    let rows = builder.finish("log").rows;
    assert_eq!(rows[0].text(), "network partitioned: {1} {2} {3}");
    let states: Vec<_> = rows[0].cells.iter().map(Cell::state).collect();
    assert_eq!(
        states,
        [NodeState::Quorate, NodeState::Quorate, NodeState::Down]
    );
    assert_eq!(rows.last().unwrap().at.as_secs(), 28);
}

#[test]
fn timeline_beyond_limits_is_refused() {
    let refusal = |node: fn(u32) -> u32, event: &str| {
        let mut builder = Builder::new(Duration::ZERO..=Duration::MAX);
        let mut record = read_log("log", &line(0, 1, event))
            .unwrap()
            .remove(0)
            .record;
        (1..1_000_000).find_map(|number| {
            record.at = Duration::from_secs(number.into());
            record.node.as_mut().unwrap().0 = node(number);
            builder.add(&record).err()
        })
    };
    assert!(
        refusal(|_| 1, "\"paused\"")
            .unwrap()
            .to_string()
            .contains("limit of 48 MiB")
    );
    let timer = r#""timer","timer":"t""#;
    assert!(
        refusal(|number| number, timer)
            .unwrap()
            .to_string()
            .contains("limit of 4096 nodes")
    );
}

/// Returns the log of a program on two nodes. On node 2 the program is stopped and continued. On
/// node 1 it loses power, starts again and crashes. Then an invariant fails.
fn programs_log() -> String {
    let event = |second: u64, node, name: &str, rest: &str| {
        line(
            second * 1000,
            node,
            &format!(r#""{name}","program":"d"{rest}"#),
        )
    };
    let prints = |second, node, word: &str, count| -> String {
        let text = |number| format!(r#","text":"{word} {number}""#);
        (1..=count)
            .map(|number| event(second, node, "output", &text(number)))
            .collect()
    };
    let ends = |second, node, text: &str, failed: bool| {
        event(
            second,
            node,
            "program_ended",
            &format!(r#","status":1,"text":"{text}","failed":{failed}"#),
        )
    };
    [
        line(0, 1, r#""started""#),
        line(0, 2, r#""started""#),
        event(1, 1, "program_started", ""),
        event(1, 2, "program_started", ""),
        prints(2, 1, "wrote", 100),
        event(3, 2, "program_signalled", r#","signal":"SIGSTOP""#),
        line(4000, 1, r#""powered_off""#),
        line(4000, 1, r#""killed""#),
        ends(4, 1, "was killed by SIGKILL", false),
        event(5, 2, "program_signalled", r#","signal":"SIGCONT""#),
        event(6, 1, "program_started", ""),
        prints(7, 1, "frame", 9),
        ends(7, 1, "was killed by SIGABRT", true),
        line(8000, 2, r#""check","check":"invariant","failure":"it exited with 1","output":"lost 7\nlost 8\n""#),
    ]
    .concat()
}

#[test]
fn programs_have_lines_output_and_failures() {
    let timeline = read("log.jsonl", &programs_log());
    insta::assert_snapshot!("programs", text(&timeline, 100, false, false));
    let picture = svg::draw(&timeline);
    let count = |class: &str| picture.matches(&format!("<line class=\"{class}\"")).count();
    // A cross has two lines.
    assert_eq!(["running", "stopped", "ended"].map(count), [4, 1, 4]);
}

#[test]
fn repeated_line_is_not_folded_past_new_line_of_another_node() {
    let lines = [
        (1, "leads"),
        (1, "leads"),
        (2, "takes over"),
        (1, "leads"),
        (2, "takes over"),
        (1, "leads"),
    ];
    let prints = |(second, (node, text)): (u64, (u32, &str))| {
        line(
            second * 1000,
            node,
            &format!(r#""output","program":"d","text":"{text}""#),
        )
    };
    let rows = texts(&String::from_iter((1..).zip(lines).map(prints)));
    let rows = rows.iter().map(|row| row.split(" until").next().unwrap());
    assert_eq!(
        Vec::from_iter(rows),
        [
            "node 1> leads (2 times",
            "node 2> takes over (2 times",
            "node 1> leads (2 times"
        ]
    );
}

#[test]
fn output_with_rare_identifier_of_failed_check_is_marked() {
    let prints = |number: u64| {
        let text = format!("wrote entry{number} in round77 quickly");
        line(
            number,
            1,
            &format!(r#""output","program":"d","text":"{text}""#),
        )
    };
    let check =
        r#""check","check":"c","failure":"f","output":"entry2 of round77 vanished quickly""#;
    let mut rows = texts(&((1..=25).map(prints).collect::<String>() + &line(29, 1, check)));
    rows.retain(|row| row.contains("<-"));
    assert_eq!(
        rows,
        ["node 1> wrote entry2 in round77 quickly <- named by the failed check"]
    );
}

#[test]
fn nodes_that_boot_together_share_rows() {
    let boots = |node| line(1, node, r#""powered_on""#) + &line(1, node, r#""started""#);
    let rows = texts(&[1, 2, 3].map(boots).concat());
    assert_eq!(rows, ["nodes 1-3 powered on", "nodes 1-3 started"]);
}

#[test]
fn second_leader_is_shown_among_routine_lines() {
    let line = |second: u64, node, text: &str| {
        let time = second * 1_000_000;
        format!(
            "{{\"time_us\":{time},\"node\":{node},\"event\":\"output\",\"program\":\"p\",\"text\":\"{text} {second}\"}}\n"
        )
    };
    let both = |second| {
        line(second, 1, "leads") + &line(second, 2, if second == 50 { "leads" } else { "follows" })
    };
    let drawn = text(
        &read("log.jsonl", &String::from_iter((0..100).map(both))),
        100,
        true,
        false,
    );
    let (_, after) = drawn.split_once("node 2> leads 50").expect(&drawn);
    assert!(
        after.contains("node 1> leads 51") && !drawn.contains("leads 70"),
        "{drawn}"
    );
}
