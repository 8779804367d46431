//! Time never jumps past a wait, whatever other threads, processes and the cluster do.

use std::fs;
use std::path::Path;
use std::sync::LazyLock;

use quorate_testkit::command::{errors, printed, quorate};
use quorate_testkit::random::is_long;
use quorate_testkit::{CProgram, Shell};

/// The cluster changes while programs wait; the first step lasts until it is idle again.
const STEPS: &str = r#"
[cluster]
nodes = 3
[expect]
allow = ["no-connection"]
[[step]]
kill = 3
expect = { node = 1, members = [1, 2] }
[[step]]
at = "50000s"
up = 3
"#;

#[quorate_testkit::test("cc corosync/cpg.h")]
fn time_waits_for_events_behind_full_ring() {
    let program = CProgram::new("full_ring").source("tests/simulator/virtual_time/full_ring.c");
    let program = program.link("cpg").build();
    let program = program.to_str().expect("the path is UTF-8");
    for libraries in ["installed", "quorate"] {
        printed(&quorate(&[
            "--quiet",
            "--pace",
            "idle",
            "--libraries",
            libraries,
            "--",
            program,
        ]));
    }
}

fn assert_exact(header: &str, wrapper: &[&str], seeds: u32, lateness_ns: &str) {
    static PROGRAM: LazyLock<std::path::PathBuf> = LazyLock::new(|| {
        let program = CProgram::new("random_waits").flag("-pthread");
        program
            .source("tests/simulator/virtual_time/random_waits.c")
            .build()
    });
    let text = |path: &Path| path.to_str().expect("a path in UTF-8").to_owned();
    let shell = Shell::new("deadlines");
    let file = shell.path("scenario.toml");
    fs::write(&file, format!("{header}{STEPS}")).expect("the scenario can be written");
    let (file, program) = (text(&file), text(&PROGRAM));
    let factor = if is_long() { 5 } else { 1 };
    for seed in (0..seeds * factor).map(|seed| seed.to_string()) {
        let options = ["--quiet", "--timeout", "60", "--scenario", &file, "--"];
        let output = quorate(&[&options, wrapper, &[&program, &seed, lateness_ns]].concat());
        let (printed, errors) = (printed(&output), errors(&output));
        let is_exact = !printed.is_empty() && printed.lines().all(|line| line.ends_with("ok"));
        assert!(is_exact, "seed {seed}: {printed}");
        assert!(!errors.contains("real time"), "seed {seed}: {errors}");
    }
}

#[quorate_testkit::test("cc")]
fn random_waits_end_at_their_deadlines() {
    assert_exact("schedule = 'plain'", &[], 12, "999");
}

#[quorate_testkit::test("cc")]
fn random_waits_in_lockstep_end_at_their_deadlines() {
    assert_exact("", &[], 4, "200000");
}

/// A thread has another id there than in the simulation's `/proc`.
#[quorate_testkit::test("root cc unshare")]
fn random_waits_in_pid_namespace_end_at_their_deadlines() {
    assert_exact(
        "schedule = 'plain'",
        &["unshare", "--pid", "--fork"],
        4,
        "999",
    );
}
