//! The disks and dates of nodes: `lose_writes`, `disk_error` and `clock_step`.

mod clock_step;
mod disks;

use std::fs::{self};
use std::process::{Command, Output};

use indoc::formatdoc;
use quorate_testkit::Shell;
use quorate_testkit::command::{executable, finish, spawn};

/// A directory with the scenario `s.toml`, which has two nodes.
/// `head` has keys of the file, and `rest` tables.
fn with_scenario(head: &str, rest: &str) -> Shell {
    let shell = Shell::open_to_all("machines");
    let text = formatdoc! {"
        {head}
        [cluster]
        nodes = 2
        [expect]
        allow = ['no-connection']
        {rest}"};
    shell.write("s.toml", text);
    shell
}

/// Runs the scenario, and keeps its files in `kept`.
fn run_scenario(shell: &Shell, words: &[&str]) -> Output {
    run_scenario_by(shell, Command::new(executable()), words)
}

fn run_scenario_by(shell: &Shell, mut quorate: Command, words: &[&str]) -> Output {
    let _ = fs::remove_dir_all(shell.path("kept"));
    quorate.args("run --timeout 300 --keep kept --scenario s.toml".split(' '));
    finish(spawn(quorate.args(words).current_dir(shell.directory())))
}

/// A program on node 1. Further keys of its table may follow.
fn program(script: &str) -> String {
    formatdoc! {"
        [[program]]
        name = 'p'
        nodes = 1
        command = '''{script}'''
    "}
}

fn step(after: &str, operation: &str) -> String {
    formatdoc! {"
        [[step]]
        after = '{after}'
        {operation}
    "}
}
