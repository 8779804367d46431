//! The driver programs: one per library, with the same daemon.

use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{ChildStdin, ChildStdout, Stdio};

use quorate_testkit::{CProgram, Library, Load, Node, NodeCommand, Process};

use crate::rust_driver;

/// The program, compiled with the original's header.
pub(crate) fn program() -> PathBuf {
    [
        "driver", "latency", "memory", "scale", "services", "cpg", "bursts",
    ]
    .into_iter()
    .fold(CProgram::new("bench-client"), |program, part| {
        program.source(&format!("benches/client/{part}.c"))
    })
    .link("votequorum")
    .link("quorum")
    .link("cmap")
    .link("cfg")
    .link("cpg")
    .build()
}

/// What a driver measures.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Side {
    Original,
    Ours,
    /// Ours with `QUORATE_BLOCK_SIGNALS=0`.
    Unguarded,
}

impl Side {
    pub(crate) const ALL: [Self; 3] = [Self::Original, Self::Ours, Self::Unguarded];

    pub(crate) fn library(self) -> Library {
        match self {
            Self::Original => Library::Original,
            Self::Ours | Self::Unguarded => Library::Ours,
        }
    }
}

/// A command on a node that loads this side's library.
pub(crate) fn command(node: &Node, program: &Path, side: Side) -> NodeCommand {
    let mut command = node.command(program);
    side.library().apply(&mut command, Load::Path);
    let blocks_signals = if side == Side::Unguarded { "0" } else { "1" };
    command.env("QUORATE_BLOCK_SIGNALS", blocks_signals);
    command
}

/// Binds all threads of a daemon to these processors.
pub(crate) fn pin(node: &Node, processors: &str) {
    let status = std::process::Command::new("taskset")
        .args(["-a", "-p", "-c", processors, &node.daemon_pid().to_string()])
        .stdout(Stdio::null())
        .status();
    assert!(status.is_ok_and(|status| status.success()), "taskset");
}

/// A measurement: kind and number.
pub(crate) type Sample = (String, f64);

/// The numbers of one kind.
pub(crate) fn of_kind(samples: &[Sample], kind: &str) -> Vec<f64> {
    let found: Vec<f64> = samples
        .iter()
        .filter(|(name, _)| name == kind)
        .map(|&(_, number)| number)
        .collect();
    assert!(!found.is_empty(), "the driver measured no {kind}");
    found
}

/// Reads one line of a driver.
pub(crate) fn parse(line: &str) -> Option<Sample> {
    let (kind, number) = line.split_once(' ')?;
    Some((kind.into(), number.trim().parse().ok()?))
}

/// A running driver.
pub(crate) struct Driver {
    process: Process,
    commands: ChildStdin,
    answers: BufReader<ChildStdout>,
}

impl Driver {
    pub(crate) fn start(node: &Node, program: &Path, side: Side) -> Self {
        Self::spawn(command(node, program, side), side.library())
    }

    /// On one processor only.
    pub(crate) fn start_on(processor: &str, node: &Node, program: &Path, side: Side) -> Self {
        let mut command = command(node, "taskset".as_ref(), side);
        command.args(["-c", processor]).arg(program);
        Self::spawn(command, side.library())
    }

    /// The driver that uses the Rust API, on one processor.
    pub(crate) fn start_rust_on(processor: &str, node: &Node) -> Self {
        let this = std::env::current_exe().expect("a running program has a path");
        let mut command = node.command("taskset");
        command
            .args(["-c", processor])
            .arg(this)
            .arg(rust_driver::ROLE);
        Self::spawn_unchecked(command)
    }

    fn spawn(command: NodeCommand, library: Library) -> Self {
        let driver = Self::spawn_unchecked(command);
        driver.check(library);
        driver
    }

    fn spawn_unchecked(mut command: NodeCommand) -> Self {
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.spawn().expect("the driver starts");
        let commands = process.stdin.take().expect("it was piped");
        let answers = BufReader::new(process.stdout.take().expect("it was piped"));
        Self {
            process,
            commands,
            answers,
        }
    }

    /// Verifies the loaded library.
    fn check(&self, library: Library) {
        let maps = format!("/proc/{}/maps", self.process.pid());
        let wanted = library.file();
        quorate_testkit::wait_until("the driver to load its library", || {
            let maps = std::fs::read_to_string(&maps).map_err(|why| why.to_string())?;
            if maps.contains(&*wanted.to_string_lossy()) {
                Ok(())
            } else {
                Err(maps)
            }
        });
    }

    /// Runs a measurement.
    pub(crate) fn ask(&mut self, command: &str) -> Vec<Sample> {
        self.send(command);
        self.samples()
    }

    /// Starts a measurement.
    pub(crate) fn send(&mut self, command: &str) {
        writeln!(self.commands, "{command}").expect("the driver reads commands");
    }

    /// Returns the results.
    pub(crate) fn samples(&mut self) -> Vec<Sample> {
        let mut samples = Vec::new();
        loop {
            let mut line = String::new();
            let read = self.answers.read_line(&mut line).expect("text");
            assert!(read > 0, "the driver has ended");
            if line == "end\n" {
                return samples;
            }
            samples.push(parse(&line).unwrap_or_else(|| panic!("the driver wrote: {line}")));
        }
    }
}
