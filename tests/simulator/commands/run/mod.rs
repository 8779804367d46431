//! `quorate run`: exit status, reports and cleanup.

mod clients;
mod find;
pub(crate) mod libraries;
mod processes;
mod real;
mod replay;
mod resources;
mod warnings;

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::Path;

use indoc::indoc;
use quorate_testkit::command::{
    errors, executable, finish, printed, quorate, spawn, start, unprivileged,
};
use quorate_testkit::{Process, Shell, Signal};

#[quorate_testkit::test("setpriv")]
fn exit_status_is_that_of_program() {
    for (program, expected) in [
        (&["true"][..], 0),
        (&["sh", "-c", "exit 7"], 7),
        (&["sh", "-c", "kill -9 $$"], 137),
        (&["/nonexistent"], 127),
        (&["/etc/passwd"], 126),
    ] {
        let output = unprivileged(&[&["--quiet", "--"], program].concat());
        assert_eq!(
            output.status.code(),
            Some(expected),
            "{program:?} {}",
            errors(&output)
        );
    }
}

/// A directory with `scenario.toml`.
fn with_scenario(name: &str, scenario: &str) -> Shell {
    let shell = Shell::new(name);
    shell.write("scenario.toml", scenario);
    shell
}

/// Returns exit status and standard error.
fn run_with_reports(shell: &Shell, pace: &str, words: &[&str]) -> (Option<i32>, String) {
    let paths = ["scenario.toml", "tap", "junit"].map(|name| shell.path(name));
    let [file, tap, junit] = paths.each_ref().map(|path| path.to_str().expect("text"));
    let start = ["--quiet", "--pace", pace, "--scenario", file];
    let output = quorate(&[&start[..], &["--tap", tap, "--junit", junit], words].concat());
    (output.status.code(), errors(&output))
}

/// Two steps; the first is so late that a program exits before it unless it waits.
const STEPS: &str = indoc! {r#"
    [cluster]
    nodes = 3
    [[step]]
    at = "600s"
    kill = 3
    [[step]]
    pace = "idle"
    up = 3
    expect = { quorate = true }
    [expect]
    allow = ["no-connection"]
"#};

const QUIET: &str = indoc! {r#"
    [cluster]
    nodes = 3
    [expect]
    allow = ["no-connection"]
"#};

#[quorate_testkit::test("setpriv")]
fn failed_program_is_reported() {
    let shell = with_scenario("named", QUIET);
    for (script, code, with) in [
        ("kill -9 $$", 137, "ended with 137 (SIGKILL)"),
        ("exit 4", 4, "ended with 4"),
    ] {
        for stop in [&["--stop-at-end"][..], &[]] {
            let (status, shown) = run_with_reports(
                &shell,
                "real",
                &[stop, &["--", "sh", "-c", script]].concat(),
            );
            assert_eq!(status, Some(code), "{shown}");
            let line = format!("quorate: node 1: sh: {with} at ");
            assert!(shown.starts_with(&line), "{shown}");
            assert_eq!(shown.lines().count(), 1, "{shown}");
            let (tap, junit) = (shell.read("tap"), shell.read("junit"));
            let failed = format!(
                "not ok 1 - node 1: sh: exits successfully\n  ---\n  message: \"it {with}\""
            );
            assert!(tap.contains(&failed), "{tap}");
            assert!(
                junit.contains("tests=\"2\" skipped=\"0\" failures=\"1\""),
                "{junit}"
            );
            let failed = format!("<failure message=\"it {with}\"/>");
            assert!(junit.contains(&failed), "{junit}");
        }
    }
}

/// It is forwarded as well.
#[quorate_testkit::test("setpriv")]
fn reports_have_output_of_failed_program() {
    let shell = Shell::new("output");
    let [tap, junit] = ["tap", "junit"].map(|name| shell.path(name));
    let [tap, junit] = [&tap, &junit].map(|path| path.to_str().expect("text"));
    let script = "seq 5000; echo '<last>' >&2; exit 4";
    let run = ["--quiet", "--tap", tap, "--junit", junit, "--", "sh", "-c"];
    let output = quorate(&[&run[..], &[script]].concat());
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert_eq!(stdout.lines().count(), 5000);
    assert!(stdout.ends_with("4999\n5000\n"), "{stdout}");
    assert!(
        errors(&output).starts_with("<last>\n"),
        "{}",
        errors(&output)
    );
    let [tap, junit] = [tap, junit].map(|file| fs::read_to_string(file).expect("it is written"));
    assert!(tap.contains("output: \"node 1: sh:\\n"), "{tap}");
    assert!(tap.contains("\\n5000\\n<last>\\n\"\n"), "{tap}");
    assert!(
        junit.contains("&#10;5000&#10;&lt;last&gt;&#10;</system-out>"),
        "{junit}"
    );
    assert!(junit.len() < 60_000, "{}", junit.len());
}

#[quorate_testkit::test("setpriv")]
fn expected_exit_is_not_reported() {
    let expects = format!("{QUIET}exit_code = 4\n");
    let sleeps = "exec sleep 1000";
    for (scenario, script, case) in [
        (QUIET, sleeps, "node 1: sh: exits successfully"),
        (QUIET, "exit 0", "node 1: sh: exits successfully"),
        (STEPS, sleeps, "node 1: sh: exits successfully"),
        (&expects, "exit 4", "the program ends with 4"),
    ] {
        let shell = with_scenario("meant", scenario);
        let words = ["--stop-at-end", "--on", "2", "--", "sh", "-c", sleeps];
        let ended = run_with_reports(
            &shell,
            "idle",
            &[&words[..], &["--", "sh", "-c", script]].concat(),
        );
        assert_eq!(ended, (Some(0), String::new()), "{script}");
        let tap = shell.read("tap");
        assert!(!tap.contains("not ok"), "{tap}");
        assert!(tap.contains(&format!(" - {case}\n")), "{tap}");
        assert!(
            tap.ends_with(" - node 2: sh: exits successfully\n"),
            "{tap}"
        );
        let programs =
            tap.matches(": exits successfully").count() + tap.matches("program ends").count();
        assert_eq!(programs, 2, "{tap}");
    }
}

/// The program should have run until the end of the scenario.
#[quorate_testkit::test("setpriv")]
fn early_exit_is_a_failure() {
    // A step that runs in two parts counts once.
    let received = STEPS.replace("true", "true, received_exactly = []");
    for scenario in [STEPS, &received] {
        let shell = with_scenario("soon", scenario);
        let exits = ["--", "sh", "-c", "exit 0"];
        let (status, shown) =
            run_with_reports(&shell, "real", &[&["--stop-at-end"], &exits[..]].concat());
        assert_eq!(status, Some(123), "{shown}");
        let why = "node 1: sh: runs until the scenario is over: it ended with 0, and 2 steps ran without it";
        assert!(shown.contains(why), "{shown}");
        let (tap, junit) = (shell.read("tap"), shell.read("junit"));
        let failed = " - node 1: sh: runs until the scenario is over\n";
        assert!(tap.contains(failed), "{tap}");
        assert!(junit.contains("failures=\"1\""), "{junit}");
        // Without --stop-at-end an early exit is expected.
        assert_eq!(
            run_with_reports(&shell, "real", &exits),
            (Some(0), String::new())
        );
    }
    let shell = with_scenario("soon", &format!("{STEPS}exit_code = 5\n"));
    let options = ["--stop-at-end", "--", "sh", "-c", "exit 5"];
    assert_eq!(
        run_with_reports(&shell, "real", &options),
        (Some(0), String::new())
    );
    let shell = with_scenario("soon", STEPS);
    let (status, shown) = run_with_reports(
        &shell,
        "real",
        &["--stop-at-end", "--", "sh", "-c", "kill -9 $$"],
    );
    assert_eq!(status, Some(137));
    assert!(
        shown.starts_with("quorate: node 1: sh: ended with 137 (SIGKILL) at "),
        "{shown}"
    );
    assert!(shown.ends_with("2 steps ran without it\n"), "{shown}");
}

/// Exits once the process whose id is in the file has ended.
const UNTIL_THE_OTHER_ENDS: &str = "until test -s $0; do sleep 0.01; done; while kill -0 $(cat $0) 2>/dev/null; do sleep 0.01; done; exit $1";

#[quorate_testkit::test("setpriv")]
fn failed_other_program_sets_exit_status() {
    let shell = Shell::new("others");
    let path = |name: &str| shell.path(name).to_str().expect("text").to_owned();
    let (pid, junit) = (path("pid"), path("report.xml"));
    let run = |other: &[&str], main: &str| {
        let options = ["--quiet", "--junit", &junit, "--on", "2", "--"];
        let ending = ["--", "sh", "-c", UNTIL_THE_OTHER_ENDS, &pid, main];
        let output = quorate(&[&options, other, &ending].concat());
        let _ = std::fs::remove_file(&pid);
        let report = std::fs::read_to_string(&junit).expect("it is written");
        (output.status.code(), errors(&output), report)
    };
    let script = format!("echo $$ > {pid}; exit $0");
    let (code, shown, report) = run(&["sh", "-c", &script, "7"], "0");
    assert_eq!(code, Some(7));
    assert!(
        shown.starts_with("quorate: node 2: sh: ended with 7 at "),
        "{shown}"
    );
    assert_eq!(shown.lines().count(), 1, "{shown}");
    assert!(
        report.contains("tests=\"4\" skipped=\"1\" failures=\"1\""),
        "{report}"
    );
    assert!(
        report.contains("name=\"node 2: sh: exits successfully\""),
        "{report}"
    );
    let (code, shown, _) = run(&["sh", "-c", &script, "0"], "0");
    let warning = "quorate: warning: not examined: the programs use corosync: no program connected to corosync, so this run did not test any cluster behaviour\n";
    assert_eq!((code, shown.as_str()), (Some(0), warning));
    // The exit status of the main program has priority, and both failures are reported.
    let (code, shown, _) = run(&["sh", "-c", &script, "7"], "3");
    assert_eq!(code, Some(3));
    assert!(shown.contains("node 2: sh: ended with 7"), "{shown}");
    // A program that cannot be started, even if the main program exits first.
    let unfit = [("/nonexistent", 127), ("/etc/passwd", 126)];
    for (other, expected) in std::iter::repeat_n(unfit, 10).flatten() {
        let words = ["--quiet", "--on", "3", "--", other, "--", "true"];
        let output = quorate(&words);
        let shown = errors(&output);
        assert_eq!(output.status.code(), Some(expected), "{shown}");
        assert!(shown.contains(&format!("node 3: {other}: ")), "{shown}");
    }
}

/// With --stop-at-end they may end by SIGTERM, but not with an error; a program on a powered-off
/// node has not failed.
#[quorate_testkit::test("setpriv")]
fn other_programs_receive_sigterm() {
    let shell = Shell::new("asked");
    let file = shell.path("off.toml");
    let text = indoc! {r#"
        [cluster]
        nodes = 3
        [[step]]
        pace = "idle"
        power_off = 3
        [expect]
        allow = ["no-connection"]
    "#};
    std::fs::write(&file, text).expect("a file can be written");
    let scenario = file.to_str().expect("text");
    let sleeps = "exec sleep 1000";
    let judges = "trap 'sleep 0.1; exit 5' TERM; while :; do sleep 1000 & wait; done";
    for (other, expected) in [(sleeps, 0), (judges, 5)] {
        let options = ["--quiet", "--pace", "idle", "--stop-at-end", "--scenario"];
        let programs = ["--on", "2", "--", "sh", "-c", other, "--on", "3", "--"];
        let programs = [&programs[..], &["sh", "-c", sleeps, "--"]].concat();
        let main = ["sh", "-c", sleeps];
        let output = quorate(&[&options[..], &[scenario], &programs, &main].concat());
        assert_eq!(output.status.code(), Some(expected), "{}", errors(&output));
    }
}

#[quorate_testkit::test("setpriv")]
fn invalid_arguments_are_rejected() {
    for (arguments, word) in [
        (&["--nodes", "0", "--", "true"][..], "--nodes"),
        (
            &["--node", "4", "--", "true"],
            "node 4 is not in the cluster",
        ),
        (&[], "expected a program or a scenario"),
        (&["--config", "/nonexistent", "--", "true"], "/nonexistent"),
        (&["--on", "2"], "--on 2"),
        (
            &["--on", "9", "--", "true"],
            "--on 9: node 9 is not in the cluster",
        ),
        (
            &["--node", "9", "--", "true"],
            "--node 9: node 9 is not in the cluster",
        ),
        (&["./program"], "A program and its arguments follow '--'"),
        // The same words are permitted after '--'.
        (
            &["--nodez", "3", "--", "true"],
            "a similar argument exists: '--node",
        ),
        (
            &["--nodez=3", "--quiet", "--", "true", "--nodez"],
            "a similar argument exists: '--node",
        ),
        (
            &["--compat", "nothing", "--", "true"],
            "--compat nothing: unknown behaviour; expected corosync-3.2",
        ),
    ] {
        let output = unprivileged(arguments);
        assert_eq!(output.status.code(), Some(64), "{arguments:?}");
        assert!(errors(&output).contains(word), "{}", errors(&output));
    }
}

#[quorate_testkit::test]
fn status_without_corosync_fails() {
    for words in [&["status"][..], &["watch", "--once", "--corosync"]] {
        let mut command = std::process::Command::new(executable());
        command.args(words).env("QUORATE_RUN_DIR", "/nonexistent");
        let output = finish(spawn(&mut command));
        assert_eq!(output.status.code(), Some(1), "{words:?}");
        let shown = errors(&output);
        assert!(shown.ends_with("; is corosync running?\n"), "{shown}");
    }
}

#[quorate_testkit::test("setpriv")]
fn signals_are_forwarded() {
    let script = "trap 'exit 9' TERM; echo ready; while :; do sleep 0.01; done";
    let mut child = start(&["--quiet", "--", "sh", "-c", script]);
    first_line(&mut child);
    let process = Process::new(child);
    process.signal(Signal::SIGTERM);
    assert_eq!(process.output().status.code(), Some(9));
}

fn first_line(child: &mut std::process::Child) -> String {
    let stdout = child.stdout.as_mut().expect("it is piped");
    let mut line = String::new();
    BufReader::new(stdout).read_line(&mut line).expect("text");
    line.trim().to_owned()
}

#[quorate_testkit::test("setpriv")]
fn status_on_node_2_shows_node_2() {
    let output = unprivileged(&["--quiet", "--on", "2", "--", executable(), "status"]);
    let text = printed(&output);
    assert!(
        text.starts_with("cluster quorate, node 2\nQUORATE: 3 of 3 votes"),
        "{text}"
    );
    assert!(
        text.contains("         3 member       1  node3\n"),
        "{text}"
    );
}

/// The directory of the cluster of a node's directory.
fn home(run_dir: &str) -> &Path {
    Path::new(run_dir)
        .parent()
        .expect("it is in the cluster's directory")
}

#[quorate_testkit::test("setpriv")]
fn run_directory_is_removed() {
    let script = "echo $QUORATE_RUN_DIR; ls $QUORATE_RUN_DIR";
    let text = printed(&quorate(&["--quiet", "--", "sh", "-c", script]));
    let mut lines = text.lines();
    let run_dir = lines.next().expect("a line");
    assert_eq!(
        lines.collect::<Vec<_>>(),
        ["cfg", "cmap", "cpg", "quorum", "votequorum"]
    );
    assert!(!home(run_dir).exists(), "{run_dir}");
}

#[quorate_testkit::test("setpriv corosync-quorumtool")]
fn killed_client_leaves_node_usable() {
    let script = format!(
        "corosync-quorumtool -m >/dev/null & sleep 0.1; kill -9 $!; wait; exec {quorate} status",
        quorate = executable()
    );
    let text = printed(&unprivileged(&["--quiet", "--", "sh", "-c", &script]));
    assert!(text.contains("node 1\nQUORATE"), "{text}");
}
