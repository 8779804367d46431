//! CPG throughput of corosync and of a simulated cluster.

use std::io::{BufRead, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{ChildStdin, ChildStdout, Command, Stdio};

use quorate_testkit::{CProgram, Cluster, Process};

use crate::figures::{Ratio, median};
use crate::report::{Row, Unit};
use crate::startup::quorate;

const NODES: usize = 3;
const BYTES: usize = 1000;
/// The number of messages that all members send together.
const MESSAGES: usize = 9600;
const ROUNDS: usize = 3;
/// Token timeout in milliseconds. With several daemons on few processors the token can take longer
/// than a second.
const TOKEN: u32 = 10_000;

/// A group member in its own process.
struct Member {
    _process: Process,
    commands: ChildStdin,
    answers: BufReader<ChildStdout>,
}

impl Member {
    fn new(mut process: Process) -> Self {
        let commands = process.stdin.take().expect("it was piped");
        let answers = BufReader::new(process.stdout.take().expect("it was piped"));
        Self {
            _process: process,
            commands,
            answers,
        }
    }

    fn send(&mut self, command: &str) {
        writeln!(self.commands, "{command}").expect("it reads commands");
    }

    fn result(&mut self) -> f64 {
        let mut line = String::new();
        self.answers.read_line(&mut line).expect("text");
        let number = line.trim().parse();
        number.unwrap_or_else(|_| panic!("a member of the group ended, or wrote: {line}"))
    }
}

/// Runs the command on all members at once. Returns the nanoseconds until the last is done.
fn ask_all(members: &mut [Member], command: &str) -> f64 {
    members.iter_mut().for_each(|member| member.send(command));
    members.iter_mut().map(Member::result).fold(0.0, f64::max)
}

/// Returns the nanoseconds per message, with one member on each node.
fn flood(start: impl Fn(usize) -> Member) -> f64 {
    let mut members = Vec::from_iter((1..=NODES).map(start));
    ask_all(&mut members, &format!("members {NODES}"));
    let each = MESSAGES / NODES;
    ask_all(&mut members, &format!("flood {BYTES} {each} {MESSAGES}")) / MESSAGES as f64
}

fn real(program: &Path) -> f64 {
    let cluster = Cluster::builder()
        .system("sched_rr: yes")
        .nodes(NODES)
        .token(TOKEN)
        .start();
    flood(|id| {
        let mut command = cluster.node(id as u32).command(program);
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        Member::new(command.spawn().expect("it can be run"))
    })
}

/// A cluster of `quorate serve`, stopped on drop.
struct ServedCluster {
    name: String,
    _process: Process,
}

impl ServedCluster {
    fn start() -> Self {
        let name = format!("bench-{}", std::process::id());
        let mut command = quorate();
        command.args(["serve", "--quiet", "--name", &name, "--nodes"]);
        command.arg(NODES.to_string()).stdout(Stdio::piped());
        let mut child = command.spawn().expect("quorate can be run");
        // It prints a line when it is ready.
        let output = child.stdout.take().expect("it was piped");
        let mut line = String::new();
        let read = BufReader::new(output).read_line(&mut line);
        assert!(read.is_ok_and(|read| read > 0), "nothing is served");
        Self {
            name,
            _process: Process::new(child),
        }
    }

    fn command(&self, node: usize, program: &Path) -> Command {
        let mut command = quorate();
        command.args(["exec", "--name", &self.name, "--node", &node.to_string()]);
        command.arg("--").arg(program);
        command
    }
}

impl Drop for ServedCluster {
    fn drop(&mut self) {
        // SIGTERM lets it remove its files.
        let _ = quorate()
            .args(["ctl", "--name", &self.name, "stop"])
            .status();
    }
}

fn simulated(program: &Path) -> f64 {
    let served = ServedCluster::start();
    flood(|id| {
        let mut command = served.command(id, program);
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        Member::new(Process::new(command.spawn().expect("it can be run")))
    })
}

fn program() -> PathBuf {
    CProgram::new("bench-cpg")
        .source("benches/simulation/cpg.c")
        .link("cpg")
        .build()
}

pub(crate) fn measure() -> Row {
    let program = program();
    let round = |_| (real(&program), simulated(&program));
    let (theirs, ours): (Vec<_>, Vec<_>) = (0..ROUNDS).map(round).unzip();
    Row::new(
        "three nodes all send messages of 1,000 bytes",
        Unit::PerSecond,
        median(&theirs),
        median(&ours),
        Ratio::of(&ours, &theirs),
    )
}
