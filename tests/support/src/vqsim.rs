//! A `corosync-vqsim` process.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::thread;
use std::time::{Duration, Instant};

use crate::Scratch;

/// Quorate, ring representative, ring sequence number and members of a node.
pub type NodeView = (bool, u32, u64, Vec<u32>);
/// The views of all nodes that are up.
pub type State = BTreeMap<u32, NodeView>;

/// The time limit for a reply, for a busy machine.
const REPLY_TIMEOUT: Duration = Duration::from_mins(1);
/// How long an expected state has to last, because vqsim may still change it.
const SETTLED: Duration = Duration::from_millis(120);
/// How long an unexpected state has to last.
const SETTLE_TIMEOUT: Duration = Duration::from_mins(1);

pub struct Simulator {
    child: Child,
    stdin: ChildStdin,
    lines: Receiver<String>,
    _directory: Scratch,
}

impl Simulator {
    /// Starts vqsim and waits for its first status block.
    pub fn start(config: &str) -> Self {
        let directory = Scratch::new("vqsim");
        // vqsim rejects file names of eight or more characters.
        fs::write(directory.path().join("c"), config).expect("a configuration file");
        let mut child = Command::new("corosync-vqsim")
            .args(["-c", "c"])
            .current_dir(directory.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .expect("corosync-vqsim starts");
        let stdin = child.stdin.take().expect("a pipe");
        let stdout = BufReader::new(child.stdout.take().expect("a pipe"));
        let (sender, lines) = channel();
        thread::spawn(move || {
            for line in stdout.lines().map_while(Result::ok) {
                if sender.send(line).is_err() {
                    return;
                }
            }
        });
        let mut simulator = Simulator {
            child,
            stdin,
            lines,
            _directory: directory,
        };
        simulator.read_block();
        simulator
    }

    /// Runs a command. The state that vqsim prints after it may be stale.
    pub fn command(&mut self, command: &str) {
        writeln!(self.stdin, "{command}").expect("corosync-vqsim reads");
        self.read_block();
    }

    /// The current state, which may still change.
    pub fn show(&mut self) -> State {
        writeln!(self.stdin, "show").expect("corosync-vqsim reads");
        self.read_block()
    }

    /// The state once it has been the expected one for a while, or at the timeout.
    pub fn settled_state(&mut self, is_expected: impl Fn(&State) -> bool) -> State {
        let started = Instant::now();
        let mut expected_since = None;
        loop {
            let state = self.show();
            if !is_expected(&state) {
                expected_since = None;
            } else if expected_since.get_or_insert_with(Instant::now).elapsed() >= SETTLED {
                return state;
            }
            if started.elapsed() > SETTLE_TIMEOUT {
                return state;
            }
            thread::sleep(Duration::from_millis(40));
        }
    }

    /// Reads node lines up to the autofence line that ends a block.
    fn read_block(&mut self) -> State {
        let mut state = State::new();
        loop {
            let line = self
                .lines
                .recv_timeout(REPLY_TIMEOUT)
                .expect("corosync-vqsim replies");
            if line.contains("autofence:") {
                return state;
            }
            if let Some((node, view)) = parse(&line) {
                state.insert(node, view);
            }
        }
    }
}

impl Drop for Simulator {
    fn drop(&mut self) {
        // Its node processes end only with this command.
        let _ = writeln!(self.stdin, "exit");
        let _ = self.child.wait();
    }
}

/// `0:2: q=1 ring=[1.10] nodes=[1 2 3 4]`: partition, node, view; the number after the dot is
/// hexadecimal.
fn parse(line: &str) -> Option<(u32, NodeView)> {
    let (_, rest) = line.split_once(':')?;
    let (node, rest) = rest.split_once(": q=")?;
    let (quorate, rest) = rest.split_once(" ring=[")?;
    let (ring, rest) = rest.split_once("] nodes=[")?;
    let (ring_node, seq) = ring.split_once('.')?;
    let members = rest.trim_end_matches(']').split_whitespace();
    let members = members.map(str::parse).collect::<Result<_, _>>().ok()?;
    let seq = u64::from_str_radix(seq, 16).ok()?;
    Some((
        node.parse().ok()?,
        (quorate == "1", ring_node.parse().ok()?, seq, members),
    ))
}
