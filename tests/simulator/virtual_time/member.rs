//! Runs `member.c` in scenarios.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Output};
use std::sync::LazyLock;

use quorate_testkit::command::{executable, finish, spawn};
use quorate_testkit::{CProgram, Library, Scratch};

pub(super) fn program() -> &'static str {
    static PROGRAM: LazyLock<PathBuf> = LazyLock::new(|| {
        let program = CProgram::new("member").source("tests/simulator/virtual_time/member.c");
        program.link("cpg").link("quorum").build()
    });
    PROGRAM.to_str().expect("a path in UTF-8")
}

/// A scenario in the file `scenario.toml` of its own directory.
pub(super) struct Run {
    scratch: Scratch,
    pub(super) library: Library,
}

impl Run {
    pub(super) fn new(scenario: &str) -> Self {
        let scratch = Scratch::new("member");
        let file = scratch.path().join("scenario.toml");
        fs::write(file, scenario).expect("the scenario can be written");
        let library = Library::Original;
        Self { scratch, library }
    }

    /// `quorate run` with these options, and the same program on nodes 1 to `nodes`.
    pub(super) fn command(&self, options: &[&str], nodes: u32, program: &[&str]) -> Command {
        let mut command = Command::new(executable());
        command.current_dir(self.scratch.path());
        if self.library != Library::Original {
            let directory = self.library.find().expect("the libraries are built");
            command.env("LD_LIBRARY_PATH", directory);
        }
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

    pub(super) fn output(&self, options: &[&str], nodes: u32, program: &[&str]) -> Output {
        finish(spawn(&mut self.command(options, nodes, program)))
    }

    /// The event log of the last run.
    pub(super) fn log(&self) -> String {
        fs::read_to_string(self.scratch.path().join("log")).expect("the run has written a log")
    }
}
