//! `examples/replicated` with bugs that programs on corosync have had: the search finds each one, and its find replays.
//!
//! The example's `bugs/BUG.patch` plants a bug, and `replicated/BUG.toml` here is what `quorate
//! search` printed for it. A line `Operations:` in the patch names the kinds of steps, if the
//! default ones do not find the bug. A line `Nodes:` gives the number of nodes, if three are too
//! few. A line `Deep:` says why a bug may take more runs and steps.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::{env, fs};

use indoc::formatdoc;
use quorate_scenario::{Losses, Operation, Scenario};
use quorate_testkit::command::{errors, executable};
use quorate_testkit::random::is_long;
use quorate_testkit::{Requirements, Shell, Suite, source_root};

const EXAMPLE: &str = "examples/replicated";
const BUGS: &str = "examples/replicated/bugs";
const FINDS: &str = "tests/simulator/programs/replicated";

/// The bugs that the short form searches for. The test of the guide to debugging searches for `frozen-corosync`.
const ALWAYS_SEARCHED: [&str; 2] = ["lost-voter", "acknowledged-before-sync"];

const FAILED: Option<i32> = Some(123);

const NEEDS: &str = "cc make patch awk corosync/cpg.h corosync/quorum.h";

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let needs = Requirements::of("cc make patch awk corosync/cpg.h corosync/quorum.h");
    for (operations, covered) in [
        (
            "default",
            "power_off,flow_control,on_event,cpg deliver,not tried: cut",
        ),
        ("all", "lose_writes,disk_error,clock_step,set_votes"),
    ] {
        let name = format!("correct_service_passes_random_histories/{operations}");
        suite.test_with(&name, &needs, move || {
            correct_service_passes_random_histories(operations, covered)
        });
    }
    for bug in bugs() {
        let name = bug.clone();
        let replay = move || stored_find_fails(&name);
        suite.test_with(&format!("stored_find_fails/{bug}"), &needs, replay);
        if is_long() || is_recording() || ALWAYS_SEARCHED.contains(&bug.as_str()) {
            let test = format!("search_finds_short_history/{bug}");
            suite.test_with(&test, &needs, move || search_finds_short_history(&bug));
        }
    }
}

/// Whether a search replaces the stored find of its bug.
fn is_recording() -> bool {
    env::var("QUORATE_RECORD").is_ok_and(|value| value == "1")
}

fn bugs() -> Vec<String> {
    let files = fs::read_dir(source_root().join(BUGS)).expect("the patches have a directory");
    let names = files.flatten().map(|file| file.file_name());
    let bugs = names.filter_map(|name| Some(name.to_str()?.strip_suffix(".patch")?.to_owned()));
    let mut bugs: Vec<_> = bugs.collect();
    bugs.sort();
    bugs
}

fn file_of(bug: &str, extension: &str) -> PathBuf {
    let directory = if extension == "patch" { BUGS } else { FINDS };
    source_root()
        .join(directory)
        .join(bug)
        .with_extension(extension)
}

/// The rest of the line of a patch that begins in this way.
fn header(bug: &str, start: &str) -> Option<String> {
    let patch = fs::read_to_string(file_of(bug, "patch")).expect("the patch is readable");
    patch
        .lines()
        .find_map(|line| Some(line.strip_prefix(start)?.to_owned()))
}

/// A built copy of the example.
fn built_example(bug: Option<&str>) -> Shell {
    let shell = Shell::new("replicated");
    let files = fs::read_dir(source_root().join(EXAMPLE)).expect("the example has a directory");
    for file in files
        .flatten()
        .filter(|file| file.file_name() != "replicated" && file.path().is_file())
    {
        let copy = shell.path(file.file_name());
        fs::copy(file.path(), copy).expect("the example can be copied");
    }
    let run = |command: &mut Command| {
        let output = output_in(&shell, command);
        assert!(output.status.success(), "{command:?}: {output:?}");
    };
    if let Some(bug) = bug {
        let patch = file_of(bug, "patch");
        run(Command::new("patch").args(["-F0", "-i"]).arg(patch));
    }
    if let Some(nodes) = bug.and_then(|bug| header(bug, "Nodes: ")) {
        let file = shell.path("replicated.toml");
        let text = fs::read_to_string(&file).expect("the example has a scenario");
        fs::write(file, text.replace("nodes = 3", &format!("nodes = {nodes}")))
            .expect("the scenario can be written");
    }
    let flags = "CFLAGS=-Wall -Wextra -Wno-unused-parameter -Werror";
    run(Command::new("make").env_remove("MAKEFLAGS").arg(flags));
    shell
}

fn output_in(shell: &Shell, command: &mut Command) -> Output {
    let output = command.current_dir(shell.directory()).output();
    output.expect("the command starts")
}

fn search_example(shell: &Shell, seed: u64, runs: u64, operations: &str) -> Output {
    let mut command = Command::new(executable());
    command.args([
        "search",
        "--scenario",
        "replicated.toml",
        "-o",
        "found.toml",
        "--operations",
        operations,
    ]);
    output_in(
        shell,
        command.args([format!("--seed={seed}"), format!("--runs={runs}")]),
    )
}

fn run_scenario(shell: &Shell, scenario: &Path) -> Output {
    let mut command = Command::new(executable());
    output_in(
        shell,
        command.args(["run", "--quiet", "--scenario"]).arg(scenario),
    )
}

fn assert_passes(shell: &Shell, scenario: &Path) {
    let output = run_scenario(shell, scenario);
    let name = scenario.display();
    assert!(output.status.success(), "{name}: {}", errors(&output));
}

fn correct_service_passes_random_histories(operations: &str, covered: &str) {
    let shell = built_example(None);
    let runs = if is_long() { 500 } else { 25 };
    let output = search_example(&shell, 1, runs, operations);
    let found = fs::read_to_string(shell.path("found.toml"));
    let shown = errors(&output) + &found.unwrap_or_default();
    assert!(output.status.success(), "{shown}");
    assert!(shown.contains(&format!("none of {runs} runs failed")));
    assert_eq!(
        shown.contains("not tried"),
        operations == "default",
        "{shown}"
    );
    for covered in covered.split(',') {
        let never = format!("{covered} 0");
        assert!(
            shown.contains(covered) && !shown.contains(&never),
            "{covered}: {shown}"
        );
    }
}

/// The summary has the count of every call and event of every run.
#[quorate_testkit::test(NEEDS)]
fn search_repeats_with_any_number_of_jobs() {
    let shell = built_example(None);
    let summary = |jobs: &str| {
        let mut command = Command::new(executable());
        let output = output_in(
            &shell,
            command.args([
                "search",
                "--scenario=replicated.toml",
                "--seed=7",
                "--steps=4",
                "--runs=30",
                jobs,
            ]),
        );
        let shown = errors(&output);
        assert!(
            output.status.success() && shown.contains("the last new one in run"),
            "{shown}"
        );
        assert!(!shown.contains("derived     0"), "{shown}");
        String::from_iter(shown.lines().filter(|line| line.starts_with("  ")))
    };
    assert_eq!(summary("--jobs=1"), summary("--jobs=5"));
}

/// The leader's periodic messages come before the change, and count only without the key.
#[quorate_testkit::test(NEEDS)]
fn calls_count_since_change() {
    let shell = built_example(None);
    let file = shell.path("since.toml");
    for (first, since, expected) in [
        ("power_off = 3", "", "replicated: leads"),
        (
            "power_off = 3",
            "since = 'membership',",
            "replicated: waits",
        ),
        (
            "signal = { node = 3, signal = 'KILL' }",
            "since = 'join',",
            "replicated: joins",
        ),
    ] {
        let base = include_str!("../../../examples/replicated/replicated.toml");
        let call = format!("on_call = {{ {since} function = 'cpg_mcast_joined', node = 1 }}");
        fs::write(
            &file,
            formatdoc! {"
                {base}[[step]]
                {first}
                [[step]]
                {call}
                power_off = 1"},
        )
        .expect("a file can be written");
        let output = output_in(
            &shell,
            Command::new("sh").args(["-c", "$0 run --scenario since.toml 2>&1", executable()]),
        );
        let text = String::from_utf8_lossy(&output.stdout);
        let (before, _) = text.split_once("node 1     powered off").expect(&text);
        let last = before.lines().rfind(|line| line.contains("replicated: "));
        assert!(last.is_some_and(|line| line.contains(expected)), "{text}");
    }
}

#[quorate_testkit::test(NEEDS)]
fn correct_service_passes_all_finds() {
    let shell = built_example(None);
    for bug in bugs() {
        // As a find of another release, each would run again with up to 500 other seeds.
        let find = fs::read_to_string(file_of(&bug, "toml")).expect("each bug has a find");
        let lines = find.lines().filter(|line| !line.starts_with("found_by"));
        let find = Vec::from_iter(lines).join("\n");
        let release = env!("CARGO_PKG_VERSION");
        let copy = format!("{bug}.toml");
        shell.write(&copy, format!("found_by = 'quorate {release}'\n{find}"));
        assert_passes(&shell, &shell.path(&copy));
    }
}

/// It ends only when the run lets it continue, after the last step.
#[quorate_testkit::test(NEEDS)]
fn service_terminated_while_stopped_is_started_again() {
    let shell = built_example(None);
    let scenario = shell.path("replicated.toml");
    let mut text = fs::read_to_string(&scenario).expect("the example has a scenario");
    for signal in ["STOP", "TERM"] {
        text += &formatdoc! {"
            [[step]]
            signal = {{ node = 3, signal = '{signal}' }}
        "};
    }
    fs::write(&scenario, text).expect("a file can be written");
    assert_passes(&shell, &scenario);
}

/// A property fails or the service gives up, twice with the same output.
fn stored_find_fails(bug: &str) {
    let (shell, find) = (built_example(Some(bug)), file_of(bug, "toml"));
    let first = run_scenario(&shell, &find);
    assert!(
        !first.status.success(),
        "{FINDS}/{bug}.toml no longer fails. If the simulation was meant to change what a seed does, store a new find:\n\
        QUORATE_RECORD=1 cargo test --test sim -- search_finds_short_history/{bug}"
    );
    assert_eq!(first.status.code(), FAILED, "{}", errors(&first));
    let shown = errors(&first) + &String::from_utf8_lossy(&first.stdout);
    assert!(
        shown.contains(".awk") || shown.contains("replicated: replicated: "),
        "{shown}"
    );
    // An error of the service names its file, whose path is the run's own.
    let without_paths = |output: &Output| {
        let text = errors(output) + &String::from_utf8_lossy(&output.stdout);
        let words = text
            .split(' ')
            .map(|word| word.split_once("/files/").map_or(word, |(_, file)| file));
        (output.status, Vec::from_iter(words).join(" "))
    };
    assert_eq!(
        without_paths(&run_scenario(&shell, &find)),
        without_paths(&first)
    );
}

fn search_finds_short_history(bug: &str) {
    let (shell, correct) = (built_example(Some(bug)), built_example(None));
    let (named, is_deep) = (header(bug, "Operations: "), header(bug, "Deep: ").is_some());
    let (operations, runs) = named
        .as_deref()
        .map_or(("default", if is_deep { 1000 } else { 500 }), |named| {
            (named, 200)
        });
    let seeds = if is_long() { 2 } else { 1 };
    for seed in [1000, 2000].into_iter().take(seeds) {
        let output = search_example(&shell, seed, runs, operations);
        let shown = errors(&output);
        assert_eq!(output.status.code(), FAILED, "seed {seed}: {shown}");
        assert!(shown.contains("10 of 10 replays failed"), "{shown}");
        let found = shell.path("found.toml");
        let Scenario { steps, setup, .. } = Scenario::load(&found).expect("a find is valid");
        if operations.contains("lose_writes") {
            let is_shrunk = matches!(&setup[..], [Operation::LoseWrites(Losses::Only(files))] if files.len() <= 3);
            assert!(is_shrunk, "{setup:?}");
        }
        assert!(
            (1..=if is_deep { 8 } else { 5 }).contains(&steps.len()),
            "seed {seed}: {steps:#?}"
        );
        assert_eq!(run_scenario(&shell, &found).status.code(), FAILED);
        assert_passes(&correct, &found);
        if is_recording() {
            fs::copy(found, file_of(bug, "toml")).expect("the stored find can be replaced");
        }
    }
}
