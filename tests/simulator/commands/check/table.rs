//! `quorate check`: its figures, the rules of its rows, and their scenarios.

use std::collections::BTreeSet;
use std::ffi::OsStr;

use indoc::indoc;
use quorate_scenario::{Nodes, Operation, Scenario};
use quorate_testkit::check_files::{DEVICE, File, LMS, check, incidents, list, texts};
use quorate_testkit::command::{errors, printed, quorate};
use quorate_testkit::random::rounds;
use quorate_testkit::{Random, Shell};
use serde_json::json;

/// Loses every set of nodes or links in a scenario of its own.
#[quorate_testkit::test]
fn every_number_of_summary_is_the_true_one() {
    let (mut random, mut compared) = (Random::new(51), BTreeSet::new());
    let third_link = (0..3).map(|at| format!("nodelist.node.{at}.ring2_addr=10.0.2.{} ", at + 1));
    let mut files = vec![
        File::of(6).with(DEVICE),
        File::of(7).with(DEVICE),
        File::of(3).with(&String::from_iter(third_link)),
    ];
    files.extend((0..rounds(40)).map(|_| File::random(&mut random)));
    for file in files {
        let verdict = file.json();
        for statement in texts(&verdict["summary"], "text") {
            let Some((premise, rest)) = statement.split_once("survives any ") else {
                continue;
            };
            let number = |text: &str| {
                text.split(' ')
                    .next()
                    .and_then(|word| word.parse::<u32>().ok())
            };
            let is_link = rest.contains("link");
            let in_turn = match rest.split_once("and any ") {
                Some((_, later)) => number(later),
                None if rest.ends_with("after another") => number(rest),
                None => None,
            };
            for (stated, at_once) in [(number(rest), true), (in_turn, false)] {
                if let Some(stated) = stated {
                    let truth = survived(&file, !premise.is_empty(), is_link, at_once);
                    assert_eq!(stated, truth, "{statement}\n{}", file.text());
                    compared.insert((premise.is_empty(), is_link, at_once));
                }
            }
        }
    }
    assert_eq!(compared.len(), 4, "{compared:?}");
}

/// The most nodes or links whose loss leaves a quorate node, whichever they are.
fn survived(file: &File, lacks_device: bool, is_link: bool, at_once: bool) -> u32 {
    let text = file.text();
    let base = indoc! {"
        [cluster]
        config = 'file'
        other_machine = true
    "};
    let scenario = Scenario::parse("base", base, &|_| Ok(text.clone().into_bytes()))
        .expect("the file is valid");
    let mut whole = quorate_cluster::player::start(&scenario).expect("the cluster starts");
    if lacks_device {
        whole
            .operate(&Operation::QnetdDown)
            .expect("the cluster has a server");
        whole.run_until_idle();
    }
    let nodes = Vec::from_iter(whole.nodes());
    let count = if is_link {
        scenario.config.nodes()[0].links().count()
    } else {
        nodes.len()
    };
    let is_fatal = |set: &u32| {
        let mut cluster = whole.clone();
        for lost in (0..count).filter(|bit| set >> bit & 1 == 1) {
            if is_link {
                nodes.iter().for_each(|node| {
                    cluster
                        .set_link(*node, lost as u8, false)
                        .expect("the link exists")
                });
            } else {
                cluster
                    .operate(&Operation::PowerOff(vec![nodes[lost]]))
                    .expect("the node runs");
            }
            if !at_once {
                cluster.run_until_idle();
            }
        }
        cluster.run_until_idle();
        let quorate = nodes
            .iter()
            .filter_map(|node| Nodes::votequorum(&cluster, *node))
            .filter(|it| it.quorate);
        let largest = quorate.map(|status| status.members.len()).max();
        largest.is_none_or(|members| is_link && members < nodes.len())
    };
    let fatal = (1..1_u32 << count).filter(is_fatal);
    fatal
        .map(|set| set.count_ones() - 1)
        .min()
        .expect("the loss of all is fatal")
}

#[quorate_testkit::test]
fn uneven_votes_have_rules() {
    let verdict = File::with_votes(&[2, 1, 1, 1, 1]).json();
    let row = |failure: &str| {
        let mut rows = list(&verdict["rows"]).iter();
        &rows
            .find(|row| row["failure"] == failure)
            .expect("the row exists")["quorate"]
    };
    assert_eq!(row("2 nodes including n1"), "-");
    assert_eq!(row("2 nodes other than n1"), "3 nodes");
    assert_eq!(row("uneven split"), "the larger side");
    assert_eq!(row("split into halves"), "-");
}

#[quorate_testkit::test]
fn loss_that_stops_cluster_is_weakness() {
    for file in incidents() {
        let summary = &file.json()["summary"];
        for (sign, text) in texts(summary, "sign")
            .into_iter()
            .zip(texts(summary, "text"))
        {
            assert!(sign != "survives" || !text.contains("stop"), "{text}");
        }
    }
    let stop = "without the quorum device, the loss of any node stops the cluster";
    let lms = File::of(5).with(DEVICE).with(LMS).json();
    assert!(list(&lms["summary"]).contains(&json!({"sign": "weakness", "text": stop})));
}

#[quorate_testkit::test]
fn scenarios_pass_in_simulation() {
    let mut random = Random::new(2);
    let mut files = incidents();
    files.push(File::of(2).with("totem.transport=udpu totem.rrp_mode=passive quorum.two_node=1"));
    files.push(File::of(3).with("nodelist.node.2.ring0_addr=127.0.1.1"));
    files.extend((0..rounds(30)).map(|_| File::random(&mut random)));
    let mut count = 0;
    for file in files {
        let shell = Shell::new("check");
        for scenario in file.scenarios(&shell) {
            println!("{file:?}: {}", scenario.display());
            printed(&quorate(&[
                OsStr::new("-q"),
                "--scenario".as_ref(),
                scenario.as_ref(),
            ]));
            count += 1;
        }
    }
    assert!(count > 100, "{count}");
}

#[quorate_testkit::test]
fn scenarios_replace_no_file() {
    let (shell, file) = (Shell::new("check"), File::of(3));
    let written = file.scenarios(&shell);
    assert!(!written.is_empty());
    for path in &written {
        std::fs::write(path, "edited by its user").expect("the file is ours");
    }
    let list = "find rows -type f -exec cksum {} + | sort";
    let before = shell.expect(list, 0, &[]);
    let directory = shell.path("rows");
    let output = check(
        &file.text(),
        &["--scenarios", directory.to_str().expect("UTF-8")],
    );
    assert_eq!(output.status.code(), Some(64));
    assert!(errors(&output).contains("not empty"));
    assert_eq!(shell.expect(list, 0, &[]), before);
}
