//! Runs scenarios in a directory that has `service.c` as `./service`.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::Output;
use std::sync::LazyLock;

use indoc::{formatdoc, indoc};
use quorate_testkit::command::errors;
use quorate_testkit::{CProgram, Shell};

pub(super) const THREE: &str = indoc! {"
    [cluster]
    nodes = 3
"};
pub(super) const SERVICE: &str = indoc! {"
    [cluster]
    nodes = 3
    [[program]]
    command = ['./service']
"};

/// Steps without a time, one for each line.
pub(super) fn steps(lines: &[&str]) -> String {
    lines
        .iter()
        .flat_map(|line| ["[[step]]\n", line, "\n"])
        .collect()
}

/// Three nodes, and a shell script on the first that need not connect. Further keys of its table may follow.
pub(super) fn script(text: &str) -> String {
    formatdoc! {"
        {THREE}[expect]
        allow = ['no-connection']
        [[program]]
        nodes = 1
        command = {text:?}
    "}
}

/// A directory with `./service` and the scenario `s.toml`.
pub(super) fn with_scenario(scenario: &[&str]) -> Shell {
    static PROGRAM: LazyLock<PathBuf> = LazyLock::new(|| {
        let program = CProgram::new("service").source("tests/simulator/scenarios/service.c");
        program.link("cpg").build()
    });
    let shell = Shell::new("service");
    symlink(&*PROGRAM, shell.path("service")).expect("a link can be made");
    shell.write("s.toml", scenario.concat());
    shell
}

/// Runs the scenario, and keeps its files in `kept`.
pub(super) fn run_scenario(shell: &Shell, more: &[&str]) -> Output {
    let _ = fs::remove_dir_all(shell.path("kept"));
    let run = [
        "run",
        "-q",
        "--timeout",
        "120",
        "--keep",
        "kept",
        "--scenario",
        "s.toml",
    ];
    shell.quorate(&[&run, more].concat())
}

/// The starts of the service on a node and its losses of corosync, in the last run.
pub(super) fn life_of(shell: &Shell, node: u32) -> String {
    let life = shell.read(&format!("kept/node{node}/life"));
    let words = life.lines().filter_map(|line| line.strip_suffix(" 0"));
    Vec::from_iter(words).join(" ")
}

#[track_caller]
pub(super) fn assert_fails(output: &Output, status: i32, text: &str) {
    let errors = errors(output);
    assert_eq!(output.status.code(), Some(status), "{errors}");
    assert!(errors.contains(text), "{errors}");
}
