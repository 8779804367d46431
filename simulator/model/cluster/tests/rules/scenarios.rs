//! Validation, execution and reports of scenarios.

use proptest::prelude::*;
use quorate_cluster::player::{Due, ScenarioPlayer};
use quorate_engine::NodeId;
use quorate_scenario::{Scenario, ScenarioError};

use crate::ms;

fn no_files(name: &str) -> Result<Vec<u8>, String> {
    match name {
        "five.conf" => Ok(
            b"totem {\n version: 2\n}\nnodelist {\n node {\n nodeid: 1\n ring0_addr: 10.0.0.1\n }\n \
            node {\n nodeid: 2\n ring0_addr: 10.0.0.2\n }\n}\n\
            quorum {\n provider: corosync_votequorum\n expected_votes: 5\n}\n"
                .to_vec(),
        ),
        "bad.conf" => Ok(b"quorum {\n two_node: yes\n}\n".to_vec()),
        _ => match name.strip_prefix("nodes ") {
            Some(ids) => Ok(with_nodes(ids)),
            None => Err("no such file".to_owned()),
        },
    }
}

/// A corosync.conf with `wait_for_all` and these nodes, each on two links. `3@9` has the address of
/// node 9.
fn with_nodes(ids: &str) -> Vec<u8> {
    let mut text = "totem {\nversion: 2\n}\nquorum {\nprovider: corosync_votequorum\n\
        wait_for_all: 1\n}\nnodelist {\n"
        .to_owned();
    for node in ids.split(' ') {
        let (id, address) = node.split_once('@').unwrap_or((node, node));
        text += &format!(
            "node {{\nnodeid: {id}\nname: n{address}\nring0_addr: 10.0.0.{address}\n\
             ring1_addr: 10.0.1.{address}\n}}\n"
        );
    }
    (text + "}\n").into_bytes()
}

pub(crate) fn parse(text: &str) -> Result<Scenario, ScenarioError> {
    Scenario::parse("s.toml", text, &no_files)
}

fn failures(text: &str) -> Vec<String> {
    let scenario = parse(text).unwrap_or_else(|error| panic!("{}", error.render()));
    let (report, _) = quorate_cluster::player::run(&scenario).expect("a valid configuration");
    let line = |check: &quorate_scenario::Check| {
        format!(
            "{:?} {}: {}",
            check.place.as_ref().and_then(|place| place.line),
            check.name,
            check.failure.as_deref().unwrap_or("")
        )
    };
    report.failures().map(line).collect()
}

const SPLIT_BRAIN: &str = r#"
name = "split brain"

[cluster]
nodes = 3
votes = 200
seed = 7

[[step]]
pace = "idle"
expect = { quorate = true, votes = 600, expected = 600, quorum = 45, members = [1, 2, 3] }

[[step]]
at = "1s"
partition = [[1], [2], [3]]

[[step]]
pace = "idle"
expect = [
    { node = 1, quorate = true, members = [1] },
    { node = [2, 3], quorate = true, votes = 200 },
]

[expect]
exit_code = 0
violations = 2
"#;

#[test]
fn scenario_triple_split_brain_reports_violations() {
    assert_eq!(failures(SPLIT_BRAIN), [""; 0]);
    let sound = SPLIT_BRAIN.replace("votes = 200\nseed", "votes = 100\nseed");
    let failures = failures(&sound);
    assert_eq!(
        failures[0],
        "Some(11) node 1: quorate, votes 600, expected 600, quorum 45, members [1, 2, 3]: \
         votes: expected 600, found 300; expected: expected 600, found 300; quorum: expected 45, found 151"
    );
    let last = failures.last().unwrap();
    assert!(
        last.starts_with("None 2 violations of the invariants: found 0"),
        "{last}"
    );
    assert_eq!(failures.len(), 3 + 3 + 1);
}

/// Failures of steps that run when the cluster is idle.
fn idle_failures(cluster: &str, steps: &[&str]) -> Vec<String> {
    let step = |step: &&str| format!("[[step]]\npace = \"idle\"\n{step}\n");
    let steps: String = steps.iter().map(step).collect();
    failures(&format!("[cluster]\n{cluster}\n{steps}"))
}

/// Two nodes of one vote each and a quorum device of one vote.
const WITH_DEVICE: &str =
    "nodes = 2\nquorum = { \"device.model\" = \"net\", \"device.votes\" = 1 }";

#[test]
fn pace_idle_after_qdevice_stop_waits_for_device_timeout() {
    let steps = [
        "qdevice = { node = 1, vote = true }",
        "kill = 2",
        "expect = { node = 1, votes = 2, quorate = true }",
        "qdevice = { node = 1, stop = true }",
        "expect = { node = 1, votes = 1, quorate = false }",
    ];
    assert_eq!(idle_failures(WITH_DEVICE, &steps), [""; 0]);
}

#[test]
fn pace_idle_after_kill_waits_for_last_man_standing_window() {
    let steps = [
        "kill = 4",
        "expect = { node = 1, expected = 3, quorum = 2 }",
    ];
    let cluster = "nodes = 4\nquorum.last_man_standing = 1";
    assert_eq!(idle_failures(cluster, &steps), [""; 0]);
}

#[test]
fn pace_idle_after_qdevice_vote_waits_for_poll() {
    let steps = [
        "qdevice = { node = 1, vote = true }",
        "expect = { node = 1, votes = 3 }",
        "qdevice = { node = 1, vote = false }\nexpect = { node = 1, votes = 2 }",
        "partition = [[1], [2]]\nexpect = { quorate = false }",
        "qdevice = { node = 1, vote = true }\nexpect = { node = 1, votes = 2, quorate = true }",
    ];
    assert_eq!(idle_failures(WITH_DEVICE, &steps), [""; 0]);
}

#[test]
fn scenario_runs_every_operation() {
    let text = r#"
        [cluster]
        nodes = [1, 2, 5]
        [cluster.quorum]
        "device.model" = "net"
        "device.votes" = 1
        "device.timeout" = 1000
        [[step]]
        at = "500ms"
        leave = 5
        [[step]]
        pace = "idle"
        up = 5
        expect = { quorate = true, votes = 3, expected = 4 }
        [[step]]
        after = "1s"
        pause = [5]
        expect = { node = 5, state = "paused" }
        [[step]]
        pace = "idle"
        expect = { node = [1, 2], members = [1, 2] }
        [[step]]
        pace = "idle"
        resume = 5
        expect = { members = [1, 2, 5] }
        [[step]]
        pace = "idle"
        qdevice = { node = 2, vote = true }
        [[step]]
        after = "100ms"
        expect = { node = 2, votes = 4, quorum = 3 }
        [[step]]
        after = "0ms"
        set_expected = { node = 2, votes = 6 }
        [[step]]
        pace = "idle"
        set_votes = { node = 5, votes = 2, on = 1 }
        expect = { node = 1, expected = 6, votes = 4 }
        [[step]]
        pace = "idle"
        set_key = { node = 1, key = "quorum.expected_votes", value = 8 }
        expect = { node = 5, expected = 8 }
        [[step]]
        pace = "idle"
        qdevice = { node = 2, unregister = true }
        [[step]]
        pace = "idle"
        kill = [1, 5]
        expect = [{ node = 2, quorate = false }, { node = 1, state = "down" }]
        [[step]]
        pace = "idle"
        heal = true
    "#;
    assert_eq!(failures(text), [""; 0]);
}

#[test]
fn scenario_reloads_configuration_file() {
    let text = "[cluster]\nconfig = \"five.conf\"\n[[step]]\npace = \"idle\"\nexpect = { quorate = false, expected = 5 }\n";
    assert_eq!(failures(text), [""; 0]);
    let text = "[cluster]\nnodes = 2\n[[step]]\npace = \"idle\"\nreload = \"five.conf\"\nexpect = { quorate = false, expected = 5 }\n";
    assert_eq!(failures(text), [""; 0]);
}

#[test]
fn scenario_reload_adds_nodes() {
    let text = "[cluster]\nconfig = \"nodes 1\"\n\
        [[step]]\nreload = \"nodes 1 2 3\"\nexpect = { node = 1, quorate = false, expected = 3 }\n\
        [[step]]\nup = 2\nexpect = { node = [1, 2], quorate = false, votes = 2 }\n\
        [[step]]\nup = 3\nexpect = { quorate = true, members = [1, 2, 3] }\n\
        [[step]]\nkill = 3\nexpect = { node = [1, 2], quorate = true, votes = 2 }\n";
    assert_eq!(failures(text), [""; 0]);
}

#[test]
fn scenario_reload_removes_nodes() {
    let text = "[cluster]\nconfig = \"nodes 1 2 3 4\"\n\
        [[step]]\nreload = \"nodes 1 2 4\"\nexpect = [\
        { node = [1, 2, 4], quorate = true, members = [1, 2, 4], expected = 3 },\
        { node = 3, quorate = false, members = [3] }]\n\
        [[step]]\nreload = \"nodes 1 2 3 4\"\nexpect = { members = [1, 2, 3, 4] }\n";
    assert_eq!(failures(text), [""; 0]);
    let restart = "[cluster]\nconfig = \"nodes 1 2 3\"\n[[step]]\nreload = \"nodes 1 2\"\n\
        [[step]]\nkill = 3\n[[step]]\nup = 3\n";
    let error = parse(restart).unwrap_err().to_string();
    assert!(error.contains("node 3 is not in the cluster"), "{error}");
}

#[test]
fn scenario_reload_renumbers_node() {
    let text = "[cluster]\nconfig = \"nodes 1 2 3\"\n\
        [[step]]\nreload = \"nodes 1 2 7@3\"\nexpect = [\
        { node = [1, 2], quorate = true, members = [1, 2], expected = 3 },\
        { node = 3, quorate = false, members = [3], expected = 3 }]\n\
        [[step]]\nleave = 3\n[[step]]\nup = 7\nexpect = { members = [1, 2, 7] }\n";
    assert_eq!(failures(text), [""; 0]);
}

#[test]
fn scenario_node_without_links_is_lost() {
    let text = "[cluster]\nconfig = \"nodes 1 2 3\"\n\
        [[step]]\nlink_down = { node = 2, link = 1 }\nexpect = { members = [1, 2, 3] }\n\
        [[step]]\nlink_down = { node = 2, link = 0 }\nexpect = [\
        { node = [1, 3], quorate = true, members = [1, 3] },\
        { node = 2, quorate = false, members = [2] }]\n\
        [[step]]\nlink_up = { node = 2, link = 1 }\nexpect = { members = [1, 2, 3] }\n";
    assert_eq!(failures(text), [""; 0]);
    let bridged = format!("{text}[[step]]\nlink_down = {{ node = 3, link = 1 }}");
    let (report, _) = quorate_cluster::player::run(&parse(&bridged).unwrap()).unwrap();
    let refused = Vec::from_iter(report.doubt_messages());
    assert!(
        refused[0].contains("that both reach node 1; use --real"),
        "{refused:?}"
    );
    let error = parse("[cluster]\nnodes = 2\n[[step]]\nlink_down = { node = 2, link = 1 }\n");
    let error = error.unwrap_err().to_string();
    assert!(error.contains("node 2 has no link 1"), "{error}");
}

#[test]
fn scenario_setup_runs_before_steps() {
    let text = "[cluster]\nnodes = 3\n\
        [[setup]]\nset_votes = { node = 2, votes = 5 }\n\
        [[setup]]\nkill = 3\n\
        [[setup]]\nring_seq = { node = 1, seq = 96 }\n\
        [[step]]\npace = \"idle\"\nexpect = { members = [1, 2], votes = 6, expected = 7 }\n\
        [[step]]\npace = \"idle\"\nup = 3\nexpect = { members = [1, 2, 3] }\n";
    assert_eq!(failures(text), Vec::<String>::new());
    let (_, cluster) = quorate_cluster::player::run(&parse(text).unwrap()).unwrap();
    assert_eq!(
        cluster.engine(NodeId(1)).unwrap().ring().to_string(),
        "1.64"
    );
    for (before, place) in [
        ("at = \"1s\"\nkill = 3", "s.toml:3:1: "),
        ("", "s.toml:3:1: setup: does nothing"),
        ("up = 3", "s.toml:4:6: up: node 3 is up"),
        (
            "ring_seq = { node = 4, seq = 1 }",
            "s.toml:4:12: ring_seq: node 4 is not in",
        ),
    ] {
        let text = format!("[cluster]\nnodes = 3\n[[setup]]\n{before}\n");
        let error = parse(&text).unwrap_err().to_string();
        assert!(error.starts_with(place), "{error}");
    }
}

#[test]
fn scenario_step_not_possible_at_its_time_fails() {
    let text = r#"
        cluster.nodes = 2
        [[step]]
        pace = "idle"
        kill = 2
        [[step]]
        pace = "idle"
        expect = { node = 2, quorate = false }
        [[step]]
        at = "1s"
        qdevice = { node = 1, stop = true }
    "#;
    let failures = failures(text);
    assert_eq!(failures.len(), 3, "{failures:?}");
    assert!(failures[0].ends_with("the node is down"));
    assert!(failures[1].starts_with("Some(9) the step is on time: this was due at 1s"));
    assert!(failures[2].ends_with("the step is carried out: no quorum device runs on node 1"));
}

#[test]
fn parse_old_keys_mean_current_ones() {
    let parse = |setup: &str, ring: &str, state: &str| {
        let text = format!(
            "cluster.nodes = 3\n[[{setup}]]\n{ring}\n[[step]]\nexpect = {{ {state} = \"down\" }}"
        );
        Scenario::parse("f", &text, &no_files).unwrap()
    };
    assert_eq!(
        parse(
            "before",
            "ring_number = { node = 1, number = 96 }",
            "running"
        ),
        parse("setup", "ring_seq = { node = 1, seq = 96 }", "state")
    );
}

#[test]
fn parse_errors_offer_no_old_keys() {
    for (text, expected) in [
        (
            "[[step]]\nring_number = { node = 1, x = 1 }",
            "x: unknown key; expected one of node, seq",
        ),
        (
            "[[before]]\nkill = 3\n[[setup]]\nkill = 2",
            "setup: also given by its old name; use only setup",
        ),
    ] {
        let text = format!("cluster.nodes = 3\n{text}");
        let error = Scenario::parse("f", &text, &no_files).unwrap_err();
        assert_eq!(error.reason(), expected);
    }
}

#[test]
fn parse_errors_name_place_and_key() {
    let step = |text: &str| format!("[cluster]\nnodes = 3\n[[step]]\n{text}");
    let cases = [
        (
            "[cluster]\n".to_owned(),
            "1:1: cluster: requires either nodes or config",
        ),
        (
            "[cluster]\nnodes = 3\nconfig = \"x\"\n".to_owned(),
            "1:1: cluster: requires either nodes or config",
        ),
        (
            "[cluster]\nnodes = 0\n".to_owned(),
            "2:9: nodes: expected a number from 1 to 2000, or a list of unique node ids above 0",
        ),
        (
            "[cluster]\nnodes = [1, 1]\n".to_owned(),
            "2:9: nodes: expected a number from 1 to 2000, or a list of unique node ids above 0",
        ),
        (
            "[cluster]\nnodes = 2\nvotes = [1]\n".to_owned(),
            "3:9: votes: expected one number for all nodes, or a list with one for each of 2 nodes",
        ),
        (
            "[cluster]\nnodes = 2\ncompat = [\"x\"]\n".to_owned(),
            "3:11: compat: unknown behaviour; expected corosync-3.2, dead-members or corosync-3.1",
        ),
        (
            "[cluster]\nnodes = 2\nquorum.two_nodes = 1\n".to_owned(),
            "3:20: quorum.two_nodes: votequorum does not read such a key",
        ),
        (
            "[cluster]\nnodes = 2\nquorum.two_node = 300\n".to_owned(),
            "3:19: quorum.two_node: expected a number from 0 to 255, found '300'",
        ),
        (
            "[cluster]\nconfig = \"x\"\n".to_owned(),
            "2:10: config: cannot be read: no such file",
        ),
        (
            step("at = \"1s\"\nkil = 3\n"),
            "5:1: kil: unknown key; expected one of at, after",
        ),
        (
            step("at = \"1\"\nkill = 3\n"),
            "4:6: at: expected a time such as \"500ms\", \"1.5s\" or \"2m\"",
        ),
        (
            step("at = \"1s\"\nafter = \"1s\"\nkill = 3\n"),
            "3:1: step: only one of at, after, pace, on_call and on_event is permitted",
        ),
        (
            step("pace = \"slow\"\nkill = 3\n"),
            "4:8: pace: expected \"idle\"",
        ),
        (
            step("pace = \"idle\"\n"),
            "3:1: step: does nothing; add an operation, expect, connected or check",
        ),
        (
            step("pace = \"idle\"\nkill = 3\nup = 3\n"),
            "6:6: up: second operation in one step; move it to a step of its own",
        ),
        (
            step("pace = \"idle\"\nkill = 4\n"),
            "5:8: kill: node 4 is not in the cluster",
        ),
        (
            step("pace = \"idle\"\nkill = \"3\"\n"),
            "5:8: kill: expected a node id or a list of node ids",
        ),
        (
            step("pace = \"idle\"\nkill = [3, 3]\n"),
            "5:8: kill: node 3 is listed twice",
        ),
        (
            step("pace = \"idle\"\nup = 3\n"),
            "5:6: up: node 3 is up at this point",
        ),
        (
            step("pace = \"idle\"\nresume = 3\n"),
            "5:10: resume: node 3 is up at this point",
        ),
        (
            step("pace = \"idle\"\npartition = [[1, 2], [2]]\n"),
            "5:13: partition: node 2 is listed twice",
        ),
        (
            step("pace = \"idle\"\npartition = [[1, 7]]\n"),
            "5:13: partition: node 7 is not in the cluster",
        ),
        (
            step("pace = \"idle\"\npartition = [1, [2, 3]]\n"),
            "5:13: partition: expected lists of node ids such as [[1], [2, 3]]",
        ),
        (
            step("pace = \"idle\"\npartition = \"1 2,3\"\n"),
            "5:13: partition: expected lists of node ids such as [[1], [2, 3]]",
        ),
        (
            step("at = 15\nkill = 3\n"),
            "4:6: at: expected a time such as \"500ms\", \"1.5s\" or \"2m\"",
        ),
        (
            step("after = 15\nkill = 3\n"),
            "4:9: after: expected a time such as \"500ms\", \"1.5s\" or \"2m\"",
        ),
        (
            step("pace = \"idle\"\nqdevice = 2\n"),
            "5:11: qdevice: expected a table like { node = 1, vote = true }",
        ),
        (
            step("pace = \"idle\"\nqdevice = { node = \"2\", vote = true }\n"),
            "5:20: node: expected a node id",
        ),
        (
            step("pace = \"idle\"\nset_votes = { node = 2, votes = -1 }\n"),
            "5:33: votes: expected a number from 0 to 4294967295",
        ),
        (
            step("on_call = \"votequorum_getinfo\"\nkill = 3\n"),
            "4:11: on_call: expected a table like { function = \"votequorum_getinfo\", nth = 3 }",
        ),
        (
            step("pace = \"idle\"\nexpect = { members = 1 }\n"),
            "5:22: members: expected a list of node ids such as [1, 2]",
        ),
        (
            step("pace = \"idle\"\nexpect = { quorate = \"yes, expected true\" }\n"),
            "5:22: quorate: expected true or false",
        ),
        (
            "cluster.nodes = 3\n[step]\nat = \"1s\"\nkill = 3\n".to_owned(),
            "2:1: step: expected a list of tables: [[…]] or [{ … }]",
        ),
        (
            step("kill = 3\nnode = 1\n"),
            "5:8: node: only permitted in a step with check",
        ),
        (
            step("kill = 3\nwithin = \"1s\"\n"),
            "5:10: within: only permitted in a step with connected or check",
        ),
        (
            step("check = \"true\"\nnode = 4\n"),
            "5:8: node: node 4 is not in the cluster",
        ),
        (
            step("connected = []\n"),
            "4:13: connected: expected a node id or a list of node ids",
        ),
        (
            "settle = 5\n[cluster]\nnodes = 3\n".to_owned(),
            "1:10: settle: expected a time such as \"500ms\", \"1.5s\" or \"2m\"",
        ),
        (
            "[cluster]\nnodes = 3\n[expect]\nallow = [\"crash\"]\n".to_owned(),
            "4:10: allow: expected one of \"no-connection\", \"lost-connection\", \"unread-events\", \"restart\", \"device-overlap\", \"worker-crash\", \"brief-split\", \"abort\", \"untested\", \"uncut-traffic\"",
        ),
        (
            step("pace = \"idle\"\nheal = false\n"),
            "5:8: heal: expected true; remove the key otherwise",
        ),
        (
            step("pace = \"idle\"\nqdevice = { node = 1 }\n"),
            "5:11: qdevice: requires exactly one of vote, master_wins, hang, stop, unregister and enabled",
        ),
        (
            step("pace = \"idle\"\nset_key = { node = 1, key = \"a.b\" }\n"),
            "5:11: set_key: requires exactly one of value and delete",
        ),
        (
            step("pace = \"idle\"\nset_votes = { node = 9, votes = 1 }\n"),
            "5:13: set_votes: node 9 is not in the cluster",
        ),
        (
            step("pace = \"idle\"\nexpect = { node = 9, quorate = true }\n"),
            "5:19: node: node 9 is not in the cluster",
        ),
        (
            step("pace = \"idle\"\nexpect = { node = 1 }\n"),
            "5:10: expect: expects nothing; add a condition",
        ),
        (
            step("pace = \"idle\"\nexpect = [{ node = 1, state = \"on\" }]\n"),
            "5:31: state: expected \"up\", \"down\" or \"paused\"",
        ),
        (
            step("at = \"2s\"\nkill = 3\n[[step]]\nat = \"1s\"\nup = 3\n"),
            "7:6: at: earlier than the previous step",
        ),
    ];
    for (text, message) in cases {
        let error = parse(&text).expect_err(&text).to_string();
        assert!(
            error.starts_with(&format!("s.toml:{message}")),
            "{text}\n{error}\n{message}"
        );
    }
    let error = parse("[cluster]\nconfig = \"bad.conf\"\n").unwrap_err();
    assert!(
        error.render().starts_with("bad.conf:2:12: quorum.two_node"),
        "{}",
        error.render()
    );
    let error = parse("[cluster]\nnodes = 3\n[[step]]\nat = \"1s\"\nkil = 3\n").unwrap_err();
    assert!(
        error.render().ends_with("5 | kil = 3\n  | ^^^"),
        "{}",
        error.render()
    );
}

#[test]
fn errors_for_wrong_types_name_no_rust_types() {
    const THREE: &str = "cluster.nodes = 3\n";
    const CLUSTER: &str = "cluster = { nodes = 3, ";
    const STEP: &str = "cluster.nodes = 3\n[[step]]\n";
    const IDLE: &str = "cluster.nodes = 3\n[[step]]\npace = \"idle\"\n";
    let places = [
        ("", "", "cluster"),
        (THREE, "", "name fault setup step expect"),
        ("cluster = { ", " }", "nodes config"),
        (CLUSTER, " }", "votes seed compat quorum start"),
        (
            "cluster.nodes = 3\n[[fault]]\n",
            "",
            "name node service function nth every probability on error delay drop stall burst \
             hold_events",
        ),
        (STEP, "", "at after pace on_call"),
        (
            IDLE,
            "",
            "up kill leave restart power_off pause resume partition heal link_down link_up set_votes \
             set_expected \
             qdevice reload set_key ring_seq fault_on fault_off expect",
        ),
        ("link_down = { ", " }", "node link"),
        ("set_votes = { ", " }", "node votes on"),
        ("set_expected = { ", " }", "node votes"),
        (
            "qdevice = { ",
            " }",
            "node vote master_wins stop unregister",
        ),
        ("set_key = { ", " }", "node key value delete"),
        ("ring_seq = { ", " }", "node seq"),
        ("on_call = { ", " }", "function nth node since"),
        (
            "expect = { ",
            " }",
            "node quorate votes expected quorum members state received received_exactly",
        ),
        ("expect.received = [{ ", " }]", "node service event members"),
        (
            "cluster.nodes = 3\n[expect]\n",
            "",
            "exit_code violations received received_exactly",
        ),
    ];
    let foreign = [
        "invalid", "u32", "u64", "i32", "f64", "string", "integer", "boolean", "sequence",
        "struct", "map,",
    ];
    for (before, after, keys) in places {
        let outer = if before.contains("cluster") || before.is_empty() {
            ""
        } else {
            IDLE
        };
        for key in keys.split_whitespace() {
            let values = ["\"x\"", "-5", "1.5", "true", "[[{}]]", "{ x = 1 }"];
            let refused = values.iter().filter(|value| {
                let text = format!("{outer}{before}{key} = {value}{after}\n");
                let Err(error) = parse(&text) else {
                    return false;
                };
                let error = error.reason();
                let word = foreign.iter().find(|word| error.contains(**word));
                assert_eq!(word, None, "{text}\n{error}");
                true
            });
            assert!(refused.count() >= 4, "{key}");
        }
    }
}

#[test]
fn number_beyond_byte_is_refused_without_name_of_type() {
    let error =
        parse("cluster.nodes = 3\n[[step]]\nlink_down = { node = 1, link = 300 }").unwrap_err();
    assert_eq!(error.reason(), "expected a number from 0 to 255");
}

#[test]
fn player_reports_exit_code_of_program() {
    let scenario = parse(SPLIT_BRAIN).unwrap();
    let mut cluster = quorate_cluster::player::start(&scenario).unwrap();
    let mut player = ScenarioPlayer::new(&scenario);
    assert_eq!(player.due(), Due::Idle);
    player.run_step(&mut cluster);
    assert_eq!(player.due(), Due::At(ms(1000)));
    player.run_step(&mut cluster);
    player.run_step(&mut cluster);
    assert_eq!(player.due(), Due::Finished);
    let checks = player.finish(&cluster, &Default::default(), Some(3));
    let failed: Vec<_> = checks
        .iter()
        .filter(|check| check.failure.is_some())
        .map(|check| &check.name[..])
        .collect();
    assert_eq!(failed, ["the program ends with 0"]);
    assert_eq!(checks.len(), 8);
    assert_eq!(checks[6].title(), "the program ends with 0");
}

#[test]
fn operation_parse_checks_state_of_cluster() {
    let mut cluster = crate::cluster(&[1, 1, 1], &[]);
    let mut act = |text: &str| {
        let operation = cluster.situation().parse("ctl", text, &no_files);
        let operation = operation.map_err(|error| error.reason())?;
        cluster
            .operate(&operation)
            .map(drop)
            .map_err(|error| error.to_string())
    };
    assert_eq!(act("kill = [2]"), Ok(()));
    assert_eq!(act("partition = [[1], [2]]"), Ok(()));
    assert_eq!(act("reload = \"five.conf\""), Ok(()));
    for (text, word) in [
        ("kill = 2", "node 2 is down at this point"),
        ("pause = 9", "node 9 is not in the cluster"),
        ("kill = 1\nup = 3", "second operation"),
        ("after = \"1s\"\nup = 3", "only an operation is permitted"),
        ("expect = { quorate = true }", "only an operation"),
        ("", "does nothing"),
        ("kil = 1", "unknown key"),
        ("reload = \"none.conf\"", "no such file"),
    ] {
        let error = act(text).unwrap_err();
        assert!(error.contains(word), "{text}: {error}");
    }
    // Keys for steps in files are not listed.
    let error = act("kil = 1").unwrap_err();
    let (_, words) = error.split_once("expected one of ").unwrap();
    let words: Vec<_> = words
        .split(", ")
        .map(|word| word.trim_matches('`'))
        .collect();
    assert_eq!(
        (words.first(), words.last()),
        (Some(&"up"), Some(&"fault_off"))
    );
    assert_eq!(words.len(), 32, "{words:?}");
    for word in &words {
        // The key is known, whatever its value.
        let error = act(&format!("{word} = 1.5")).unwrap_err();
        assert!(!error.contains("unknown key"), "{error}");
    }
    let groups = crate::ids(&[1, 2, 3]);
    let groups: Vec<_> = groups.chunks(1).collect();
    assert_eq!(cluster.groups(), groups);
    cluster.heal();
    assert_eq!(cluster.groups(), [crate::ids(&[1, 2, 3])]);
}

proptest! {
    #[test]
    fn parse_any_text_does_not_panic(text in any::<String>(), step in "[a-z_]{2,9} = [0-9\\[\\]{}\"a-z=, ]{0,20}") {
        for text in [text, format!("cluster.nodes = 3\n[[step]]\npace = \"idle\"\n{step}\n")] {
            if let Err(error) = parse(&text) {
                prop_assert!(error.render().starts_with("s.toml:"));
            }
        }
    }
}
