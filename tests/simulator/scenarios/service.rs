//! Runs scenarios in a directory that has `service.c` as `./service`.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::LazyLock;

use quorate_testkit::command::{errors, executable, finish, spawn};
use quorate_testkit::{CProgram, Scratch};

pub(super) const THREE: &str = "[cluster]\nnodes = 3\n";
pub(super) const SERVICE: &str = "[cluster]\nnodes = 3\n[[program]]\ncommand = ['./service']\n";

/// Steps without a time, one for each line.
pub(super) fn steps(lines: &[&str]) -> String {
    lines
        .iter()
        .flat_map(|line| ["[[step]]\n", line, "\n"])
        .collect()
}

/// Three nodes, and a shell script on the first that need not connect. Further keys of its table may follow.
pub(super) fn script(text: &str) -> String {
    format!(
        "{THREE}[expect]\nallow = ['no-connection']\n[[program]]\nnodes = 1\ncommand = {text:?}\n"
    )
}

/// A directory with `./service` and the scenario `s.toml`.
pub(super) struct Directory(Scratch);

impl Directory {
    pub(super) fn new(scenario: &[&str]) -> Self {
        static PROGRAM: LazyLock<PathBuf> = LazyLock::new(|| {
            let program = CProgram::new("service").source("tests/simulator/scenarios/service.c");
            program.link("cpg").build()
        });
        let scratch = Scratch::new("service");
        symlink(&*PROGRAM, scratch.path().join("service")).expect("a link can be made");
        fs::write(scratch.path().join("s.toml"), scenario.concat())
            .expect("the scenario can be written");
        Self(scratch)
    }

    pub(super) fn path(&self) -> &Path {
        self.0.path()
    }

    pub(super) fn quorate(&self, arguments: &[&str]) -> Output {
        finish(spawn(
            Command::new(executable())
                .current_dir(self.path())
                .args(arguments),
        ))
    }

    /// Runs the scenario, and keeps its files in `kept`.
    pub(super) fn run(&self, more: &[&str]) -> Output {
        let _ = fs::remove_dir_all(self.path().join("kept"));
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
        self.quorate(&[&run, more].concat())
    }

    pub(super) fn read(&self, file: &str) -> String {
        fs::read_to_string(self.path().join(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
    }

    /// The starts of the service on a node and its losses of corosync, in the last run.
    pub(super) fn life(&self, node: u32) -> String {
        let life = self.read(&format!("kept/node{node}/life"));
        let words = life.lines().filter_map(|line| line.strip_suffix(" 0"));
        Vec::from_iter(words).join(" ")
    }
}

#[track_caller]
pub(super) fn assert_fails(output: &Output, status: i32, text: &str) {
    let errors = errors(output);
    assert_eq!(output.status.code(), Some(status), "{errors}");
    assert!(errors.contains(text), "{errors}");
}
