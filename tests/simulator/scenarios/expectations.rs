//! Scenarios with programs: expectations, errors and determinism.

use std::fs;
use std::path::{Path, PathBuf};

use indoc::{formatdoc, indoc};
use quorate_testkit::command::{errors, printed, quorate};
use quorate_testkit::{CProgram, Shell, source_root};

fn scenario(shell: &Shell, text: &str) -> PathBuf {
    let file = shell.path("scenario.toml");
    fs::write(&file, text).expect("a file can be written");
    file
}

fn arguments<'a>(file: &'a Path, more: &[&'a str]) -> Vec<&'a str> {
    let file = file.to_str().expect("text");
    [&["--quiet", "--scenario", file, "--pace", "idle"], more].concat()
}

/// The exit status, TAP and JUnit report the failure.
#[quorate_testkit::test("corosync-quorumtool timeout")]
fn failed_expectation_sets_exit_status() {
    let shell = Shell::new("scenario");
    let reports = ["tap", "xml"].map(|name| shell.path(name));
    let [tap, xml] = reports.each_ref().map(|path| path.to_str().expect("text"));
    for (expected, code, good) in [("true", 3, false), ("false", 4, false), ("false", 3, true)] {
        let file = scenario(
            &shell,
            &formatdoc! {r#"
                [cluster]
                nodes = 2
                [[step]]
                at = "1s"
                kill = 2
                [[step]]
                pace = "idle"
                expect = {{ node = 1, quorate = {expected} }}
                [expect]
                exit_code = {code}
            "#},
        );
        let more = ["--tap", tap, "--junit", xml, "--", "sh", "-c", "exit 3"];
        let output = quorate(&arguments(&file, &more));
        let expected = if good { 0 } else { 123 };
        assert_eq!(output.status.code(), Some(expected), "{}", errors(&output));
        let tap = fs::read_to_string(&reports[0]).expect("it was written");
        assert_eq!(tap.contains("\nnot ok "), !good, "{tap}");
        let xml = fs::read_to_string(&reports[1]).expect("it was written");
        assert_eq!(xml.contains("<failure"), !good, "{xml}");
    }
}

#[quorate_testkit::test]
fn examples_are_deterministic() {
    for name in ["split-brain", "triple-split-brain"] {
        let file = source_root().join(format!("examples/{name}.toml"));
        printed(&quorate(&arguments(&file, &["--check-determinism"])));
    }
}

#[quorate_testkit::test]
fn error_shows_line_and_column() {
    let shell = Shell::new("scenario");
    let file = scenario(
        &shell,
        indoc! {r#"
            [cluster]
            nodes = 3
            [[step]]
            at = "1s"
            kill = 4
        "#},
    );
    let output = quorate(&arguments(&file, &[]));
    assert_eq!(output.status.code(), Some(64));
    let shown = errors(&output);
    assert!(
        shown.contains(":5:8: kill: node 4 is not in the cluster"),
        "{shown}"
    );
    assert!(shown.contains("5 | kill = 4\n  |        ^"), "{shown}");
}

#[quorate_testkit::test("corosync-quorumtool timeout")]
fn program_run_is_deterministic() {
    let file = source_root().join("examples/split-brain.toml");
    let more = [
        "--check-determinism",
        "--",
        "sh",
        "-c",
        "corosync-quorumtool -s >/dev/null; exit 0",
    ];
    printed(&quorate(&arguments(&file, &more)));
}

/// The connection is closed and the next one refused, after SIGKILL and after SIGTERM.
#[quorate_testkit::test("corosync-quorumtool timeout cc corosync/votequorum.h")]
fn lost_node_closes_connection() {
    let watch = CProgram::new("watch-sim")
        .source("tests/dropin/votequorum/watch.c")
        .link("votequorum")
        .build();
    let script = format!(
        "timeout 20 {} poll; ls $QUORATE_RUN_DIR; corosync-quorumtool -s; echo status $?",
        watch.display()
    );
    for how in ["kill", "leave"] {
        let shell = Shell::new("scenario");
        let text = formatdoc! {r#"
            [cluster]
            nodes = 2
            [[step]]
            pace = "idle"
            {how} = 1
        "#};
        let file = scenario(&shell, &text);
        let text = printed(&quorate(&arguments(&file, &["--", "sh", "-c", &script])));
        assert!(text.starts_with("tracking\n  event nodes"), "{how}: {text}");
        assert!(
            text.ends_with("dispatch = CS_ERR_LIBRARY\nfinalize = CS_OK\nstatus 1\n"),
            "{how}: {text}"
        );
    }
}

#[quorate_testkit::test("corosync-quorumtool timeout")]
fn unread_events_do_not_block_steps() {
    let shell = Shell::new("scenario");
    let text = indoc! {r#"
        [cluster]
        nodes = 2
        [[step]]
        pace = "idle"
        kill = 2
    "#};
    let file = scenario(&shell, text);
    let more = [
        "--stop-at-end",
        "--",
        "stdbuf",
        "-o0",
        "corosync-quorumtool",
        "-m",
    ];
    let text = printed(&quorate(&arguments(&file, &more)));
    assert!(text.contains("Quorate:          Yes"), "{text}");
    assert!(text.contains("Quorate:          No"), "{text}");
}

#[quorate_testkit::test("corosync-quorumtool timeout")]
fn paused_node_replies_after_resume() {
    let shell = Shell::new("scenario");
    let text = indoc! {r#"
        [cluster]
        nodes = 1
        [[step]]
        at = "1s"
        pause = 1
        [[step]]
        at = "3s"
        resume = 1
    "#};
    let file = scenario(&shell, text);
    let script = "sleep 1.2; timeout 0.3 corosync-quorumtool -s; echo status $?
        timeout 20 corosync-quorumtool -s";
    let file = file.to_str().expect("text");
    let more = ["--quiet", "--scenario", file, "--", "sh", "-c", script];
    let text = printed(&quorate(&more));
    assert!(
        text.starts_with("status 124\nQuorum information\n"),
        "{text}"
    );
    assert!(text.contains("Quorate:          Yes"), "{text}");
}
