//! In a seeded scenario the seed, and nothing else, decides in which order programs receive their events.

use std::collections::BTreeSet;

use indoc::indoc;
use quorate_testkit::Library;
use quorate_testkit::Shell;
use quorate_testkit::command::printed;
use quorate_testkit::random::is_long;

use super::member::{program, run_on_nodes, with_scenario};
use super::waits::keep_processors_busy;

/// Every way to wake a program: handshakes, replies that wait for a paused node, events, closed connections, timeouts.
const HISTORY: &str = r#"
schedule = "seeded"
date = "2030-01-31T12:00:00Z"
settle = "2s"
[cluster]
nodes = 3
[[step]]
at = "1500ms"
partition = [[1], [2, 3]]
[[step]]
heal = true
[[step]]
on_call = { function = "cpg_mcast_joined", nth = 2 }
restart = 2
[[step]]
flow_control = { node = 1, for = "3s" }
[[step]]
pause = 3
[[step]]
resume = 3
"#;

const KILL: &str = r#"
schedule = "seeded"
[cluster]
nodes = 3
[[step]]
kill = 3
"#;

const NEEDS: &str = "cc corosync/cpg.h corosync/quorum.h";

fn output(shell: &Shell, seed: u32, nodes: u32, program: &[&str]) -> String {
    let options = [
        "--stop-at-end",
        "--timeout",
        "120",
        "--seed",
        &seed.to_string(),
    ];
    printed(&run_on_nodes(shell, &options, nodes, program))
}

fn assert_repeats(shell: &Shell, program: &[&str]) {
    let (seeds, runs) = if is_long() { (4, 10) } else { (2, 4) };
    let _busy = keep_processors_busy();
    for seed in 0..seeds {
        let first = [output(shell, seed, 3, program), shell.read("log")];
        assert!(first[0].lines().count() > 20, "{}", first[0]);
        for number in 1..runs {
            let again = [output(shell, seed, 3, program), shell.read("log")];
            for (first, again) in first.iter().zip(&again) {
                let differing = first.lines().zip(again.lines()).find(|(a, b)| a != b);
                assert!(first == again, "seed {seed}, run {number}: {differing:#?}");
            }
        }
    }
}

#[quorate_testkit::test(NEEDS)]
fn same_seed_repeats_run() {
    assert_repeats(&with_scenario(HISTORY), &[program(), "heartbeat"]);
}

#[quorate_testkit::test(NEEDS, "dropin")]
fn same_seed_repeats_run_with_our_libraries() {
    let shell = with_scenario(HISTORY);
    let directory = Library::Ours.find().expect("the libraries are built");
    let ours = format!("LD_LIBRARY_PATH={}", directory.display());
    assert_repeats(&shell, &["env", &ours, program(), "heartbeat"]);
}

#[quorate_testkit::test(NEEDS, "corosync-quorumtool")]
fn same_seed_repeats_script_with_parallel_children() {
    let script = "q() { corosync-quorumtool -s 2>&1 | grep -c Yes; }; while :; do q & q; wait; sleep 3; done";
    let steps = KILL.replace(
        "kill = 3",
        indoc! {r#"
            at = "4s"
            partition = [[1], [2, 3]]"#},
    );
    assert_repeats(&with_scenario(&steps), &["sh", "-c", script]);
}

#[quorate_testkit::test(NEEDS)]
fn seeds_choose_orders_and_batches() {
    let shell = with_scenario(KILL);
    let mut seen = BTreeSet::new();
    let wanted = [
        "cpg first",
        "quorum first",
        "together",
        "node 1 first",
        "node 2 first",
    ];
    for seed in 0..60 {
        let text = output(&shell, seed, 3, &[program(), "silent"]);
        let (_, after) = text.split_once("lost corosync").expect("node 3 is killed");
        let at = |line: &str| after.find(line).unwrap_or_else(|| panic!("{line}: {text}"));
        let is_cpg_first = at("node 1: group of 2") < at("node 1: ring of 2");
        // The log has the program's order, which is its own for events that arrive together.
        if !after.contains("node 1: together") {
            let log = shell.read("log");
            let (_, log) = log.split_once("\"killed\"").expect("node 3 is killed");
            let events = log
                .lines()
                .filter(|line| line.contains(r#""node":1,"event":"notification""#));
            let first = events.take(1).collect::<String>();
            assert_eq!(
                first.contains("cpg confchg"),
                is_cpg_first,
                "seed {seed}: {first}"
            );
        }
        seen.insert(wanted[usize::from(!is_cpg_first)]);
        seen.extend(after.contains("node 1: together").then_some(wanted[2]));
        seen.insert(wanted[3 + usize::from(at("node 2: group") < at("node 1: group"))]);
        if seen.len() == wanted.len() {
            return;
        }
    }
    panic!("only {seen:?}");
}
