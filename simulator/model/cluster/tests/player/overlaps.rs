//! Tests the verdict on an *overlap*: a short time in which a quorum device lets two partitions be
//! quorate.

use std::fs;

use quorate_scenario::{Scenario, Verdict};

use crate::failures;

fn example(name: &str) -> String {
    fs::read_to_string(format!("../../../examples/device-overlap/{name}")).unwrap()
}

fn play(text: &str, config: &str) -> Verdict {
    let scenario = Scenario::parse("s.toml", text, &|_| Ok(config.into())).unwrap();
    quorate_cluster::player::run(&scenario).unwrap().0
}

#[test]
fn overlaps_fail_unless_allowed() {
    let config = example("corosync.conf");
    for text in ["device-dies.toml", "server-returns.toml"].map(example) {
        let allowed = play(&text, &config);
        assert!(allowed.is_success());
        assert_eq!(allowed.skipped().next(), None);
        let forbidden = play(&text.replace("\nallow", "\n# allow"), &config);
        assert!(failures(&forbidden.checks)[0].contains("2 partitions are quorate at once"));
    }
}

#[test]
fn lasting_split_is_no_overlap() {
    let text = example("device-dies.toml")
        .replace("qdevice = ", "set_votes = { node = 2, votes = 5 } # ")
        .replace("quorate = false", "quorate = true");
    let verdict = play(&text, &example("corosync.conf"));
    assert!(failures(&verdict.checks)[0].starts_with("found 1"));
}

#[test]
fn plain_failures_give_no_overlap() {
    let ffsplit = example("corosync.conf");
    let lms = ffsplit
        .replace("ffsplit", "lms")
        .replace("votes:", "# votes:");
    let split = "{ partition = [[1], [2]] }, { expect = { node = 2, quorate = false } }";
    let restart = "{ kill = 1 }, { up = 1, expect = { members = [1, 2] } }";
    for (config, steps) in [(ffsplit, split), (lms, restart)] {
        for seed in 1000..1020 {
            let text = format!("cluster = {{ config = 'c', seed = {seed} }}\nstep = [{steps}]");
            let verdict = play(&text, &config);
            assert!(verdict.is_success(), "{text}");
            assert_eq!(verdict.skipped().next(), None, "{text}");
        }
    }
}
