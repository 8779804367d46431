//! Programs that send continuously during membership changes: members that pass from one view to
//! the next together have received the same messages in the same order.

use std::fs;
use std::path::Path;

use indoc::{formatdoc, indoc};
use quorate_testkit::Shell;
use quorate_testkit::command::{as_nobody, config, executable, finish, printed, spawn};
use quorate_testkit::compare::fails;

use super::program;

/// The messages that a program received in one view.
#[derive(Clone, Debug, PartialEq, Eq)]
struct View {
    members: String,
    received: String,
}

fn views(log: &str) -> Vec<View> {
    let lines = log.lines().filter_map(|line| line.strip_prefix("view "));
    let view = |line: &str| {
        let (members, received) = line.split_once(' ').expect("members and what was received");
        View {
            members: members.to_owned(),
            received: received.to_owned(),
        }
    };
    lines.map(view).collect()
}

/// Compares the logs of programs that reached the end together, and returns the number of compared
/// views.
fn assert_agreement(logs: &[String]) -> usize {
    let mut compared = 0;
    for log in logs {
        assert!(log.contains("ended, 0 faults\n"), "{log}");
    }
    for (one, first) in logs.iter().enumerate() {
        for second in &logs[one + 1..] {
            let [first, second] = [first, second].map(|log| views(log));
            let pairs = (first.iter().rev()).zip(second.iter().rev());
            // From the end back to the first different view.
            for (a, b) in pairs.take_while(|(a, b)| a.members == b.members) {
                assert_eq!(a.received, b.received, "{logs:#?}");
                compared += 1;
            }
        }
    }
    compared
}

#[quorate_testkit::test]
fn different_order_is_detected() {
    let log = "view 2,3 messages=5 order=1\nview 1,2,3 messages=7 order=2\nended, 0 faults\n";
    let newcomer = "view 1 messages=3 order=9\nview 1,2,3 messages=7 order=2\nended, 0 faults\n";
    let logs = [log, log, newcomer].map(str::to_owned);
    assert_eq!(assert_agreement(&logs), 2 + 1 + 1);
    for (before, after) in [
        ("order=2", "order=3"),
        ("messages=7", "messages=6"),
        ("0 f", "1 f"),
    ] {
        for index in 0..3 {
            let mut other = logs.clone();
            other[index] = other[index].replace(before, after);
            let seen = fails(|| assert_agreement(&other));
            assert!(seen, "{before} became {after}");
        }
    }
}

/// The command line of `cpg_stream`.
fn words(program: &Path, arguments: &str) -> Vec<String> {
    let arguments = arguments.split(' ').map(str::to_owned);
    std::iter::once(program.display().to_string())
        .chain(arguments)
        .collect()
}

/// The logs of three programs in a run with this option and these steps.
fn logs(option: &str, steps: &str, arguments: &str) -> [String; 3] {
    let program = program("stream");
    let shell = Shell::open_to_all("cpg");
    let scenario = shell.path("scenario.toml");
    let text = formatdoc! {"
        [cluster]
        config = {:?}
        {steps}", config(&shell, 3)};
    fs::write(&scenario, text).expect("it can be written");
    let log = |node: u32| shell.path(format!("{node}.log"));
    let scenario = scenario.display().to_string();
    let start = ["run", "--quiet", option, "--scenario", &scenario];
    let mut all = start.map(str::to_owned).to_vec();
    let others = [log(2), log(3)].map(|log| log.display().to_string());
    for node in [2, 3, 1] {
        if node > 1 {
            all.extend(["--on".to_owned(), node.to_string()]);
        }
        // The run ends with the first program, so it waits for the others.
        let script = match node {
            1 => {
                "log=$0; others=$1; shift; \"$@\" > $log; for other in $others; do \
                  until grep -q ended $other; do sleep 0.01; done; done"
            }
            _ => "shift; exec \"$@\" > \"$0\"",
        };
        let log = log(node).display().to_string();
        all.extend(["--", "sh", "-c", script, &log, &others.join(" ")].map(str::to_owned));
        all.extend(words(&program, arguments));
    }
    let mut command = as_nobody(executable());
    printed(&finish(spawn(
        command.args(all).current_dir(shell.directory()),
    )));
    [1, 2, 3].map(|node| fs::read_to_string(log(node)).expect("text"))
}

/// Messages of several sizes without membership changes.
#[quorate_testkit::test("cluster user-namespaces corosync/cpg.h")]
fn messages_have_total_order() {
    for pace in ["--pace=idle", "--pace=real"] {
        for arguments in ["3 1 2000 100 50", "3 1 500 20000 200", "3 1 20 900000 5"] {
            let logs = logs(pace, "", arguments);
            assert!(assert_agreement(&logs) >= 3, "{logs:#?}");
        }
    }
}

const IN_FLIGHT: &str = "3 2 300 500 50";
/// Virtual time waits for every message. With the larger window, 400,000 would be delivered before the nodes merge.
const FEWER_IN_FLIGHT: &str = "3 2 300 500 2";
const ON_CALL: &str = "on_call = { function = \"cpg_mcast_joined\", nth = 400, node = 2 }";

/// The network is partitioned and healed while all programs send.
#[quorate_testkit::test("cluster user-namespaces corosync/cpg.h")]
fn messages_during_partition_agree() {
    let steps = formatdoc! {"
        [[step]]
        {ON_CALL}
        partition = [[1], [2, 3]]
        [[step]]
        {ON_CALL}
        heal = true
    "};
    check_in_flight(&logs("--pace=idle", &steps, FEWER_IN_FLIGHT), "2,3");
    // Real daemons show no calls.
    let step = |operation: &str, printed: &str| {
        let check = format!("[ $(grep -l '{printed}' ?.log | wc -l) = 3 ]");
        formatdoc! {"
            [[step]]
            after = '0s'
            {operation}
            check = {check:?}
            within = '60s'
        "}
    };
    let steps = step("", "all here") + &step("partition = [[1], [2, 3]]", "view 1,2,3 ");
    let steps = steps
        + indoc! {"
            [[step]]
            after = '0s'
            heal = true
        "};
    check_in_flight(&logs("--real", &steps, IN_FLIGHT), "2,3");
}

/// Members that stayed together received the same messages, also in the old view.
fn check_in_flight(logs: &[String; 3], together: &str) {
    let [_, second, third] = logs;
    let common = assert_agreement(&[second.clone(), third.clone()]);
    assert!(common >= 3, "{logs:#?}");
    assert!(
        views(second).iter().any(|view| view.members == together),
        "{logs:#?}"
    );
    assert!(assert_agreement(logs) > common, "{logs:#?}");
}
