//! `quorate search` finds a failing history, shrinks it and prints it as a scenario.

mod finds;
mod stored_finds;

use std::fs;
use std::path::Path;
use std::process::Output;

use indoc::indoc;
use quorate_scenario::{Operation, Scenario};
use quorate_testkit::command::{config, errors, quorate, quorate_command};
use quorate_testkit::random::rounds;
use quorate_testkit::{CProgram, Library, Shell};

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
        let why = "ended with 1";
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
