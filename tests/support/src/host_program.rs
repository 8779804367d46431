//! Runs programs with the original library and with ours. Lines of their output can be commands that stop,
//! continue or kill daemons.

use std::fmt;
use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::process::ExitStatusExt as _;
use std::process::Stdio;

use crate::{Cluster, Library, Load, Node, NodeCommand, Signal};

/// How a program ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ended {
    /// With exit status 0.
    Normally,
    /// With another exit status.
    Failing,
    /// By a signal.
    Crashed,
    /// By its own SIGALRM.
    Hung,
}

/// The result of a program.
#[derive(Clone, Debug)]
pub struct ProgramOutcome {
    /// How it ended.
    pub ended: Ended,
    /// Its standard output, without the commands.
    pub printed: String,
    /// Its standard error.
    pub errors: String,
}

impl ProgramOutcome {
    /// Runs the program. A line `stop`, `continue` or `kill` that it prints is a command for
    /// the node's daemon; the program receives a line once it is done.
    ///
    /// # Panics
    ///
    /// When it can't be run, or not with this library.
    pub fn of(node: &Node, command: NodeCommand, library: Library) -> Self {
        Self::with_commands(node, command, library, |_| false)
    }

    /// The same with more commands: `execute` returns whether a line was one.
    ///
    /// # Panics
    ///
    /// As for [`Self::of`].
    pub fn with_commands(
        node: &Node,
        mut command: NodeCommand,
        library: Library,
        mut execute: impl FnMut(&str) -> bool,
    ) -> Self {
        let errors = node.directory().join("stderr");
        library.apply(&mut command, Load::Path);
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        command.stderr(fs::File::create(&errors).expect("a file can be made"));
        let mut process = command.spawn().expect("the program starts");
        let mut commands = process.stdin.take().expect("stdin is piped");
        let mut printed = String::new();
        for line in BufReader::new(process.stdout.take().expect("stdout is piped")).lines() {
            let line = line.expect("the program prints text");
            match line.as_str() {
                "stop" => node.pause(),
                "continue" => node.resume(),
                "kill" => node.kill(),
                _ if execute(&line) => (),
                _ => {
                    printed.push_str(&line);
                    printed.push('\n');
                    continue;
                }
            }
            commands.write_all(b"done\n").expect("the program listens");
        }
        let status = process.wait().expect("a child can be waited for");
        // One that hung in a stopped daemon has left it stopped.
        if node.is_running() {
            node.resume();
        }
        let errors = fs::read_to_string(&errors).expect("text");
        let errors = library.check_first_line(&errors);
        let ended = match status.signal() {
            None if status.success() => Ended::Normally,
            None => Ended::Failing,
            Some(signal) if signal == Signal::SIGALRM as i32 => Ended::Hung,
            Some(_) => Ended::Crashed,
        };
        Self {
            ended,
            printed,
            errors,
        }
    }

    /// Whether all checks of a program with `tests/support/include/test.h` hold.
    #[must_use]
    pub fn is_good(&self) -> bool {
        self.ended == Ended::Normally && checks_hold(&self.printed)
    }
}

/// Whether a program has printed at least one check, and nothing but checks that hold.
#[must_use]
pub fn checks_hold(printed: &str) -> bool {
    !printed.is_empty() && printed.lines().all(|line| line.starts_with("ok "))
}

impl fmt::Display for ProgramOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ended {:?}\n{}{}", self.ended, self.printed, self.errors)
    }
}

impl Cluster {
    /// Runs a program on node 1 with this library, after restoring the cluster.
    /// `kill N` and `start N` are commands for the daemon of node N.
    ///
    /// # Panics
    ///
    /// As for [`ProgramOutcome::of`].
    pub fn outcome(&self, library: Library, command: NodeCommand) -> ProgramOutcome {
        self.recover();
        let node = self.node(1);
        ProgramOutcome::with_commands(node, command, library, |line| {
            let words = line.split_once(' ');
            let node = words.and_then(|(_, number)| Some(self.node(number.parse().ok()?)));
            match (words, node) {
                (Some(("kill", _)), Some(node)) => node.kill(),
                (Some(("start", _)), Some(node)) => node.launch(),
                _ => return false,
            }
            true
        })
    }
}
