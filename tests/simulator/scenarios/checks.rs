//! What scenarios check of programs: commands, connections, and whether they use corosync.

use std::fs;
use std::process::{Command, Output};

use indoc::{formatdoc, indoc};
use quorate_testkit::command::{errors, executable, finish, printed, quorate, spawn};
use quorate_testkit::{CProgram, Shell};

/// Runs a shell script in a scenario, in a directory with the reports.
fn run(scenario: &str, script: &str) -> (Output, Shell) {
    let shell = Shell::new("checks");
    shell.write("scenario.toml", scenario);
    let mut command = Command::new(executable());
    command.args([
        "run",
        "--quiet",
        "--scenario",
        "scenario.toml",
        "--stop-at-end",
    ]);
    command.args(["--tap", "tap", "--junit", "junit", "--log", "log"]);
    command.args(["--", "sh", "-c", script]);
    (finish(spawn(command.current_dir(shell.directory()))), shell)
}

const MONITORS: &str = "corosync-quorumtool -m >/dev/null";

#[quorate_testkit::test("corosync-quorumtool")]
fn command_is_retried_in_virtual_time() {
    let scenario = indoc! {r#"
        [cluster]
        nodes = 2
        [[step]]
        after = "0s"
        check = "cat file"
        within = "1m"
        [[step]]
        node = 2
        check = "corosync-quorumtool -s | grep 'Node ID: *2'"
    "#};
    let (output, shell) = run(scenario, &format!("sleep 40; echo done >file; {MONITORS}"));
    printed(&output);
    let tap = shell.read("tap");
    assert!(tap.contains("ok 1 - scenario.toml:5: cat file\n"), "{tap}");
    assert!(
        tap.contains("  exit_status: 0\n  output: \"done\\n\"\n  time_us: 40"),
        "{tap}"
    );
    let log = shell.read("log");
    assert!(
        log.contains("\"event\":\"check\",\"check\":\"cat file\"}"),
        "{log}"
    );
}

#[quorate_testkit::test("corosync-quorumtool")]
fn failed_command_is_reported() {
    let scenario = indoc! {r#"
        [cluster]
        nodes = 2
        [[step]]
        check = "echo seen; exit 3"
        within = "2s"
    "#};
    let (output, shell) = run(scenario, MONITORS);
    let shown = errors(&output);
    assert_eq!(output.status.code(), Some(123), "{shown}");
    let why = "scenario.toml:4: echo seen; exit 3: it ended with 3 after 2s\nseen\n";
    assert!(shown.contains(why), "{shown}");
    let junit = shell.read("junit");
    assert!(
        junit.contains("<system-out>exit status 3\nseen&#10;</system-out>"),
        "{junit}"
    );
}

/// At first, after half a second, and at the end; in between only if a program may have changed something.
#[quorate_testkit::test("corosync-quorumtool")]
fn failed_command_is_repeated_after_activity() {
    let scenario = indoc! {r#"
        [cluster]
        nodes = 2
        [[step]]
        check = "echo >>attempts; false"
        within = "10s"
    "#};
    let polls = format!("while :; do {MONITORS} & sleep 3; kill $!; done");
    for (script, expected) in [(MONITORS, 3), (polls.as_str(), 6)] {
        let (_, shell) = run(scenario, script);
        let attempts = fs::read(shell.path("attempts")).expect("it is written");
        assert_eq!(attempts.len(), expected, "{script}");
    }
}

#[quorate_testkit::test("corosync-quorumtool")]
fn connected_waits_for_program() {
    let scenario = |within: &str| {
        formatdoc! {r#"
            [cluster]
            nodes = 2
            [[step]]
            after = "0s"
            connected = 1
            within = "{within}"
        "#}
    };
    let script = format!("sleep 20; {MONITORS}");
    printed(&run(&scenario("30s"), &script).0);
    let (output, _) = run(&scenario("10s"), &script);
    let shown = errors(&output);
    assert_eq!(output.status.code(), Some(123), "{shown}");
    let why = "a program connects to node 1: there was no connection after 10s";
    assert!(shown.contains(why), "{shown}");
}

#[quorate_testkit::test("corosync-quorumtool")]
fn unused_corosync_is_a_failure() {
    let restarts = indoc! {"
        [cluster]
        nodes = 2
        [[step]]
        restart = 1
    "};
    let connects_again = format!("while :; do {MONITORS}; sleep 1; done");
    printed(&run(restarts, &connects_again).0);
    for (script, why, allow) in [
        (
            format!("{MONITORS}; exec sleep 1000"),
            "reconnects to corosync: the program lost",
            "lost-connection",
        ),
        (
            "exec sleep 1000".to_owned(),
            "connects to corosync: the program never",
            "no-connection",
        ),
    ] {
        let (output, _) = run(restarts, &script);
        let shown = errors(&output);
        assert_eq!(output.status.code(), Some(123), "{shown}");
        assert!(shown.contains(why) && shown.contains(allow), "{shown}");
        let allowed = formatdoc! {r#"
            {restarts}[expect]
            allow = ["{allow}"]
        "#};
        printed(&run(&allowed, &script).0);
    }
    // Without a scenario any program may run.
    printed(&quorate(&["--quiet", "--", "true"]));
}

/// Linked with corosync's own libraries.
#[quorate_testkit::test("corosync-quorumtool cc corosync/cpg.h")]
fn mistakes_of_daemons_are_failures() {
    let program = CProgram::new("mistakes")
        .source("tests/simulator/scenarios/mistakes.c")
        .link("votequorum")
        .link("cpg")
        .build();
    let program = program.to_str().expect("text");
    let restarts = indoc! {"
        [cluster]
        nodes = 2
        [[step]]
        restart = 1
        [[step]]
        kill = 2
    "};
    let subscribes = "the program lost corosync and did not subscribe to";
    for (mistake, why, allow) in [
        ("none", String::new(), ""),
        (
            "trackstart",
            format!("{subscribes} votequorum again"),
            "lost-connection",
        ),
        ("cpg", format!("{subscribes} cpg again"), "lost-connection"),
        (
            "helper",
            format!("{subscribes} votequorum again"),
            "lost-connection",
        ),
        (
            "dispatch",
            "the program read none of the events from cpg".to_owned(),
            "unread-events",
        ),
    ] {
        let (output, _) = run(restarts, &format!("exec {program} {mistake}"));
        let shown = errors(&output);
        assert!(shown.contains(&why) && shown.contains(allow), "{shown}");
        let expected = if allow.is_empty() { 0 } else { 123 };
        assert_eq!(output.status.code(), Some(expected), "{shown}");
    }
    // It hangs after it has read one event of several.
    let partition = indoc! {"
        [cluster]
        nodes = 2
        [[step]]
        partition = [[1], [2]]
    "};
    let (output, _) = run(partition, &format!("exec {program} callback"));
    let shown = errors(&output);
    assert_eq!(output.status.code(), Some(123), "{shown}");
    assert!(shown.contains("unread-events"), "{shown}");
}

/// The main program ends before the other one has connected.
#[quorate_testkit::test("corosync-quorumtool")]
fn program_that_outlives_main_program_is_not_judged() {
    let shell = Shell::new("outlives");
    let scenario = shell.path("scenario.toml");
    fs::write(
        &scenario,
        indoc! {"
            [cluster]
            nodes = 2
        "},
    )
    .expect("a file");
    let scenario = scenario.to_str().expect("text");
    let words = [
        "--on",
        "2",
        "--",
        "sleep",
        "1000",
        "--",
        "corosync-quorumtool",
        "-s",
    ];
    printed(&quorate(
        &[&["--quiet", "--scenario", scenario], &words[..]].concat(),
    ));
}

#[quorate_testkit::test("corosync-quorumtool")]
fn first_step_runs_on_formed_cluster() {
    let scenario = indoc! {r#"
        [cluster]
        nodes = 3
        [[step]]
        at = "0s"
        expect = { members = [1, 2, 3] }
    "#};
    printed(&run(scenario, MONITORS).0);
}

/// The property is part of the scenario that is printed.
#[quorate_testkit::test("corosync-quorumtool")]
fn search_finds_history_that_fails_property() {
    let script = format!("while :; do {MONITORS}; sleep 1; done");
    for (check, runs, expected) in [("true", "2", 0), ("corosync-quorumtool -s", "30", 123)] {
        let shell = Shell::new("search");
        let junit = shell.path("junit");
        let mut command = Command::new(executable());
        command.args([
            "search",
            "--seed",
            "1",
            "--steps=3",
            "--operations",
            "kill,up",
        ]);
        command.args(["--timeout", "300", "--junit"]).arg(&junit);
        command.args([
            "--runs",
            runs,
            "--invariant",
            check,
            "--",
            "sh",
            "-c",
            &script,
        ]);
        let output = finish(spawn(&mut command));
        assert_eq!(output.status.code(), Some(expected), "{}", errors(&output));
        let found = String::from_utf8_lossy(&output.stdout);
        let property = format!("invariant = [\"{check}\"]");
        assert_eq!(found.contains(&property), expected != 0, "{found}");
        let junit = fs::read_to_string(junit).expect("it is written");
        let failures = format!(
            "tests=\"1\" skipped=\"0\" failures=\"{}\"",
            u8::from(expected != 0)
        );
        assert!(junit.contains(&failures), "{junit}");
        assert_eq!(junit.contains("[[step]]&#10;"), expected != 0, "{junit}");
    }
}
