//! The disks and dates of nodes: `lose_writes`, `disk_error` and `clock_step`.

mod dates;
mod disks;

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::{Command, Output};

use quorate_testkit::Scratch;
use quorate_testkit::command::{executable, finish, spawn};

/// A directory with the scenario `s.toml`, which has two nodes.
struct Test(Scratch);

impl Test {
    /// `head` has keys of the file, and `rest` tables.
    fn new(head: &str, rest: &str) -> Self {
        let scratch = Scratch::new("machines");
        fs::set_permissions(scratch.path(), Permissions::from_mode(0o777)).expect("it is ours");
        let text =
            format!("{head}\n[cluster]\nnodes = 2\n[expect]\nallow = ['no-connection']\n{rest}");
        fs::write(scratch.path().join("s.toml"), text).expect("the scenario can be written");
        Self(scratch)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// Runs the scenario, and keeps its files in `kept`.
    fn run(&self, words: &[&str]) -> Output {
        self.run_by(Command::new(executable()), words)
    }

    fn run_by(&self, mut quorate: Command, words: &[&str]) -> Output {
        let _ = fs::remove_dir_all(self.path("kept"));
        quorate.args("run --timeout 300 --keep kept --scenario s.toml".split(' '));
        finish(spawn(quorate.args(words).current_dir(self.0.path())))
    }
}

/// A program on node 1. Further keys of its table may follow.
fn program(script: &str) -> String {
    format!("[[program]]\nname = 'p'\nnodes = 1\ncommand = '''{script}'''\n")
}

fn step(after: &str, operation: &str) -> String {
    format!("[[step]]\nafter = '{after}'\n{operation}\n")
}
