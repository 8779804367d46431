//! Runs `member.c` in scenarios.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Output};
use std::sync::LazyLock;

use quorate_testkit::command::{executable, finish, spawn};
use quorate_testkit::{CProgram, Shell};

pub(super) fn program() -> &'static str {
    static PROGRAM: LazyLock<PathBuf> = LazyLock::new(|| {
        let program = CProgram::new("member").source("tests/simulator/virtual_time/member.c");
        program.link("cpg").link("quorum").build()
    });
    PROGRAM.to_str().expect("a path in UTF-8")
}

/// A scenario in the file `scenario.toml` of its own directory.
pub(super) fn with_scenario(scenario: &str) -> Shell {
    let shell = Shell::new("member");
    let file = shell.path("scenario.toml");
    fs::write(file, scenario).expect("the scenario can be written");
    shell
}

/// `quorate run` with these options, and the same program on nodes 1 to `nodes`.
pub(super) fn command_on_nodes(
    shell: &Shell,
    options: &[&str],
    nodes: u32,
    program: &[&str],
) -> Command {
    let mut command = Command::new(executable());
    command.current_dir(shell.directory());
    command.args([
        "run",
        "--quiet",
        "--scenario",
        "scenario.toml",
        "--log",
        "log",
    ]);
    command.args(options);
    for node in 2..=nodes {
        command
            .args(["--on", &node.to_string(), "--"])
            .args(program);
    }
    command.arg("--").args(program);
    command
}

pub(super) fn run_on_nodes(
    shell: &Shell,
    options: &[&str],
    nodes: u32,
    program: &[&str],
) -> Output {
    finish(spawn(&mut command_on_nodes(shell, options, nodes, program)))
}
