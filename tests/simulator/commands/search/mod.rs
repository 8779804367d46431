//! `quorate search` finds a failing history, shrinks it and prints it as a scenario.

mod finds;
mod stored_finds;

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use indoc::indoc;
use nix::sys::signal::Signal;
use quorate_scenario::{Operation, Scenario};
use quorate_testkit::command::{config, errors, executable, quorate, quorate_command, spawn};
use quorate_testkit::random::rounds;
use quorate_testkit::{CProgram, Library, Process, Shell, wait_until};

fn search(more: &[&str]) -> Output {
    quorate_command("search", more)
}

/// The command line of `examples/guard.c` with a library.
fn guard(library: Library, flags: &[&str]) -> Vec<String> {
    let name = if flags.is_empty() {
        "guard"
    } else {
        "guard-corrected"
    };
    let program = CProgram::new(name)
        .source("examples/guard.c")
        .link("votequorum");
    let program = flags
        .iter()
        .fold(program, |program, flag| program.flag(flag));
    let directory = library.find().expect("it is there");
    vec![
        "env".to_owned(),
        format!("LD_LIBRARY_PATH={}", directory.display()),
        program.build().display().to_string(),
    ]
}

fn with<'a>(options: &[&'a str], words: &'a [String]) -> Vec<&'a str> {
    let words = words.iter().map(String::as_str);
    options.iter().copied().chain(["--"]).chain(words).collect()
}

fn replay(found: &Path, words: &[String]) -> Output {
    let file = found.to_str().expect("text");
    let options = [
        "--quiet",
        "--pace",
        "idle",
        "--stop-at-end",
        "--scenario",
        file,
    ];
    quorate(&with(&options, words))
}

/// The history shrinks to one step that makes node 1 lose quorum, and the program fails again in
/// it.
#[quorate_testkit::test("dropin cc corosync/votequorum.h")]
fn faulty_example_shrinks_to_one_step() {
    for library in Library::BOTH {
        let shell = Shell::new("search");
        let config = config(&shell, 3);
        let found = shell.path("found.toml");
        let words = guard(library, &[]);
        let [config, output] = [&config, &found].map(|path| path.to_str().expect("text"));
        let options = ["--seed", "7", "--config", config, "--output", output];
        let search = search(&with(&options, &words));
        let shown = errors(&search);
        assert_eq!(search.status.code(), Some(123), "{shown}");
        let why = "the program ends with 0: it ended with 1";
        assert!(
            shown.contains("failed: expected guard to succeed, but it ended with 1\n"),
            "{shown}"
        );
        assert!(
            shown.contains("the service runs, and this node is not quorate"),
            "{shown}"
        );
        // The failure is reported once.
        assert!(!shown.contains("expectation failed at"), "{shown}");
        assert!(!shown.contains("quorate: seed 0"), "{shown}");
        let scenario = Scenario::load(&found).expect("a scenario");
        let operations = scenario.steps.iter().map(|step| step.operation.as_ref());
        let operations: Vec<_> = operations.collect();
        let takes_quorum = match operations[..] {
            [Some(Operation::Partition(groups))] => groups.len() == 2,
            [Some(Operation::Kill(nodes))] => nodes.len() == 2,
            _ => false,
        };
        assert!(takes_quorum, "{operations:?}");
        let again = replay(&found, &words);
        assert_eq!(again.status.code(), Some(123), "{}", errors(&again));
        assert!(errors(&again).contains(why), "{}", errors(&again));
        let corrected = replay(&found, &guard(library, &["-DCORRECTED"]));
        assert_eq!(corrected.status.code(), Some(0), "{}", errors(&corrected));
    }
}

#[quorate_testkit::test("dropin cc corosync/votequorum.h")]
fn corrected_example_passes() {
    for library in Library::BOTH {
        let words = guard(library, &["-DCORRECTED"]);
        let runs = rounds(60).to_string();
        let options = ["--seed", "7", "--runs", &runs, "--faults"];
        let output = search(&with(&options, &words));
        assert_eq!(output.status.code(), Some(0), "{}", errors(&output));
        assert!(errors(&output).contains(&format!("none of {runs} runs failed")));
    }
}

/// The seed determines the result, independent of the number of parallel runs.
#[quorate_testkit::test("dropin cc corosync/votequorum.h")]
fn parallel_runs_find_same_failure() {
    let words = guard(Library::Ours, &[]);
    let printed = |jobs| {
        let output = search(&with(&["--seed", "40", "--jobs", jobs], &words));
        assert_eq!(output.status.code(), Some(123), "{}", errors(&output));
        String::from_utf8(output.stdout).expect("text")
    };
    assert_eq!(printed("1"), printed("3"));
}

/// A program that ignores SIGTERM.
#[quorate_testkit::test]
fn hanging_program_fails() {
    let script = "trap '' TERM; while :; do sleep 1000; done";
    let options = ["--seed", "1", "--timeout", "2", "--runs", "1"];
    let words = ["sh", "-c", script].map(str::to_owned);
    let output = search(&with(&options, &words));
    let shown = errors(&output);
    assert_eq!(output.status.code(), Some(123), "{shown}");
    let why = "the program ends within 2s of real time: the scenario is over";
    assert!(shown.contains(why), "{shown}");
}

#[quorate_testkit::test]
fn program_failing_without_steps_is_reported() {
    let words = ["sh", "-c", "echo said; exit 3"].map(str::to_owned);
    let output = search(&with(&["--nodes", "2"], &words));
    let shown = errors(&output);
    assert_eq!(output.status.code(), Some(123), "{shown}");
    let why = "the program fails without any steps: expected sh to succeed, but it ended with 3";
    assert!(shown.contains(why), "{shown}");
    assert!(
        shown.contains("run:\nsaid\nquorate: node 1: sh: ended with 3"),
        "{shown}"
    );
    // Without `[[program]]`, the calendar and random numbers stay the machine's.
    let found = String::from_utf8_lossy(&output.stdout);
    assert!(found.contains("[cluster]"), "{found}");
    assert!(
        !found.contains("date =") && !found.contains("random ="),
        "{found}"
    );
}

/// Files are relative to the scenario.
#[quorate_testkit::test]
fn scenario_steps_run_first() {
    let shell = Shell::new("search");
    config(&shell, 2);
    let file = shell.path("start.toml");
    let text = indoc! {r#"
        [cluster]
        config = "corosync.conf"
        [[step]]
        at = "1s"
        kill = 2
        [[step]]
        pace = "idle"
        expect = { node = 1, quorate = false }
        [expect]
        exit_code = 3
    "#};
    fs::write(&file, text).expect("a file can be written");
    let options = [
        "--scenario",
        file.to_str().expect("text"),
        "--runs",
        "5",
        "--check",
        "true",
    ];
    for (code, expected) in [("3", 0), ("4", 123)] {
        let words = ["sh", "-c", &format!("exit {code}")].map(str::to_owned);
        let output = search(&with(&options, &words));
        assert_eq!(output.status.code(), Some(expected), "{}", errors(&output));
    }
    let wrong = text.replace("quorate = false", "quorate = true");
    fs::write(&file, wrong).expect("a file can be written");
    let words = ["sh", "-c", "exit 3"].map(str::to_owned);
    let output = search(&with(&options, &words));
    let shown = errors(&output);
    let why =
        "the program fails without any steps: node 1: quorate: quorate: expected true, found false";
    assert!(shown.contains(why), "{shown}");
}

/// Each start of a program adds a line to a file of its node.
const COUNTS_STARTS: &str = "echo >> $QUORATE_NODE_DIR/starts; cp $QUORATE_NODE_DIR/starts $QUORATE_SHARED_DIR/$QUORATE_NODE; exec sleep 999999";

/// A base scenario whose programs need not use corosync.
fn without_corosync(shell: &Shell) -> String {
    let file = shell.path("base.toml");
    let text = indoc! {"
        cluster.nodes = 3
        expect.allow = ['no-connection']
    "};
    fs::write(&file, text).expect("a file can be written");
    format!("--scenario={}", file.display())
}

#[quorate_testkit::test]
fn programs_and_properties_are_in_find() {
    let shell = Shell::new("search");
    let [found, kept] = ["found.toml", "kept"].map(|name| shell.path(name).display().to_string());
    let starts_once =
        "! test -f $QUORATE_SHARED_DIR/3 || test $(wc -l < $QUORATE_SHARED_DIR/3) -lt 2";
    let base = without_corosync(&shell);
    let options = [
        &base,
        "--seed=1",
        "--operations=power_off,partition",
        "--node=1,2",
        "-o",
        &found,
        "--keep",
        &kept,
    ];
    let properties = [
        "--invariant",
        starts_once,
        "--eventually=true",
        "--within=1m30s",
    ];
    let programs = [
        "--on=3",
        "--",
        "sh",
        "-c",
        COUNTS_STARTS,
        "--",
        "sleep",
        "999999",
    ];
    let output = search(&[&options[..], &properties, &programs].concat());
    let shown = errors(&output);
    assert_eq!(output.status.code(), Some(123), "{shown}");
    assert!(shown.contains("10 of 10 replays failed"), "{shown}");
    let scenario = Scenario::load(Path::new(&found)).expect("a scenario");
    let operations: Vec<_> = scenario.operations().map(ToString::to_string).collect();
    assert_eq!(operations, ["power_off = 3"]);
    let programs = scenario
        .programs
        .iter()
        .map(|program| (program.name.as_str(), program.nodes.len()));
    assert_eq!(Vec::from_iter(programs), [("sleep", 2), ("sh", 1)]);
    assert!(scenario.seeded_random && scenario.date.is_some());
    assert_eq!(scenario.properties.within.as_secs(), 90);
    let again = quorate(&["--quiet", "--scenario", &found]);
    assert_eq!(again.status.code(), Some(123), "{}", errors(&again));
    assert!(errors(&again).contains(starts_once), "{}", errors(&again));
    let starts = fs::read_to_string(Path::new(&kept).join("node3/starts"));
    assert_eq!(starts.expect("the node's file was kept"), "\n\n");
}

/// No step waits in vain for an event of these programs, which use no corosync.
#[quorate_testkit::test]
fn history_ends_with_all_programs_up() {
    let shell = Shell::new("search");
    let all_run = "for n in 1 2 3; do grep -q 'State:.[SR]' /proc/$(cat $QUORATE_SHARED_DIR/$n)/status || exit; done; \
        quorate ctl status --json | grep -c '\"quorate\": true' | grep -x 3";
    let program = "echo $$ > $QUORATE_SHARED_DIR/$QUORATE_NODE; exec sleep 999999";
    let (base, runs) = (without_corosync(&shell), rounds(60).to_string());
    let options = [
        &base,
        "--seed=1",
        "--runs",
        &runs,
        "--node=all",
        "--check",
        all_run,
    ];
    let output = search(&[&options[..], &["--", "sh", "-c", program]].concat());
    assert!(output.status.success(), "{output:?}");
}

#[quorate_testkit::test]
fn flaky_failure_is_called_so() {
    let shell = Shell::new("search");
    let script = "rm \"$0\" 2>/dev/null || ! touch \"$0\"";
    let file = shell.path("toggle").display().to_string();
    let shown = errors(&search(&["--jobs=1", "--", "sh", "-c", script, &file]));
    assert!(shown.contains("5 of 10 replays failed\n"), "{shown}");
    assert!(shown.contains("not deterministic"), "{shown}");
}

/// The run that the signal ends is no failure.
#[quorate_testkit::test]
fn interrupt_writes_summary_and_report() {
    let shell = Shell::new("search");
    let [lines, report] = ["lines", "report.xml"].map(|name| shell.path(name));
    let script = "echo >> \"$0\"; test $(wc -l < \"$0\") -lt 4 || while :; do :; done";
    let mut command = Command::new(executable());
    command
        .args([
            "search",
            &without_corosync(&shell),
            "--jobs=1",
            "--timeout=1h",
            "--junit",
        ])
        .arg(&report);
    let search = Process::new(spawn(command.args(["--", "sh", "-c", script]).arg(&lines)));
    wait_until("the third history", || match fs::read_to_string(&lines) {
        Ok(text) if text.len() == 4 => Ok(()),
        other => Err(format!("{other:?}")),
    });
    search.signal(Signal::SIGINT);
    let output = search.output();
    let shown = errors(&output);
    assert_eq!(output.status.code(), Some(130), "{shown}");
    assert!(
        shown.contains("  operations  ") && shown.contains("none of 2 runs failed"),
        "{shown}"
    );
    let report = fs::read_to_string(report).expect("the report was written");
    assert!(
        report.contains("none of 2 runs fails") && !report.contains("<failure"),
        "{report}"
    );
}

#[quorate_testkit::test]
fn invalid_arguments_are_rejected() {
    for (arguments, word) in [
        (
            &["--operations", "reboot", "--", "true"][..],
            "--operations reboot",
        ),
        (
            &["--operations", "qdevice", "--", "true"],
            "requires a quorum device",
        ),
        (&["--shard", "0/4", "--", "true"], "as in 3/20"),
        (&["--shard", "5/4", "--", "true"], "as in 3/20"),
        (&["--finds", "a", "-o", "b", "--", "true"], "--finds"),
        (
            &["--node", "4", "--", "true"],
            "--node 4: node 4 is not in the cluster",
        ),
        (&["--config", "/nonexistent", "--", "true"], "/nonexistent"),
        (
            &["--scenario", "/nonexistent", "--", "true"],
            "/nonexistent",
        ),
        (
            &["--compat", "nothing", "--", "true"],
            "unknown behaviour; expected uint8-quorum",
        ),
        (&["--steps", "0", "--", "true"], "--steps"),
        (&[], "PROGRAM"),
        (
            &["--operations", "power_off", "--", "true"],
            "requires [[program]]",
        ),
        (
            &["--on", "9", "--", "true"],
            "--on 9: node 9 is not in the cluster",
        ),
        (&["--node", "all"], "several nodes require a program"),
    ] {
        let output = search(arguments);
        assert_eq!(output.status.code(), Some(64), "{arguments:?}");
        assert!(errors(&output).contains(word), "{}", errors(&output));
    }
}
