//! Runs `ncs_member`, which follows the instructions of Novell's guide.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::PathBuf;
use std::process::Stdio;

use quorate_testkit::{Cluster, Node, Process, wait_until};

use super::program;

/// Where and how a member handles its callbacks.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Callbacks {
    Thread,
    Poll,
    /// On the library's thread; registers again in the callback with `Members == 0`.
    RegisterInside,
    /// On the library's thread; that callback returns only when the program is sent "continue".
    Slow,
}

/// A running `ncs_member`.
pub(crate) struct Member {
    pub(crate) node: u32,
    pub(crate) process: Process,
    log: PathBuf,
}

impl Member {
    pub(crate) fn start(node: &Node, callbacks: Callbacks) -> Self {
        Self::with_library(node, callbacks, None)
    }

    /// Starts the program with another build of libncssdk, if `library` names one.
    pub(crate) fn with_library(
        node: &Node,
        callbacks: Callbacks,
        library: Option<PathBuf>,
    ) -> Self {
        let log = node
            .directory()
            .join(format!("member-{callbacks:?}-{}.log", logs_of(node)));
        let mode = match callbacks {
            Callbacks::Thread => "thread",
            Callbacks::Poll => "poll",
            Callbacks::RegisterInside => "inside",
            Callbacks::Slow => "slow",
        };
        let mut command = node.command(program("ncs_member")).with_args([mode]);
        if let Some(library) = library {
            command.env("LD_PRELOAD", library);
        }
        command
            .stdin(Stdio::piped())
            .stdout(File::create(&log).expect("a file can be made"));
        let process = command.spawn().expect("the program starts");
        Self {
            node: node.id(),
            process,
            log,
        }
    }

    /// Starts one on each node and waits until all are admitted.
    pub(crate) fn on_all(cluster: &Cluster, callbacks: Callbacks) -> Vec<Self> {
        let members: Vec<_> = cluster
            .nodes()
            .iter()
            .map(|node| Self::start(node, callbacks))
            .collect();
        for member in &members {
            member.wait_line("its first callback", |line| line.starts_with("epoch="));
        }
        members
    }

    pub(crate) fn text(&self) -> String {
        fs::read_to_string(&self.log).expect("text")
    }

    /// The printed callbacks.
    pub(crate) fn callbacks(&self) -> Vec<String> {
        let text = self.text();
        let lines = text.lines().filter(|line| line.starts_with("epoch="));
        lines.map(str::to_owned).collect()
    }

    /// Waits for a line of the output and returns it.
    pub(crate) fn wait_line(&self, what: &str, wanted: impl Fn(&str) -> bool) -> String {
        wait_until(&format!("node {}: {what}", self.node), || {
            let text = self.text();
            let found = text.lines().find(|line| wanted(line)).map(str::to_owned);
            found.ok_or(text)
        })
    }

    /// Waits for this last callback, and returns all.
    pub(crate) fn wait_last(&self, what: &str, wanted: impl Fn(&str) -> bool) -> Vec<String> {
        wait_until(&format!("node {}: {what}", self.node), || {
            let callbacks = self.callbacks();
            match callbacks.last() {
                Some(last) if wanted(last) => Ok(callbacks),
                _ => Err(self.text()),
            }
        })
    }

    /// Sends a line to the program.
    pub(crate) fn try_lock(&mut self) -> String {
        let seen = self.text().len();
        self.say("trylock");
        wait_until("the result of NCS_TryLock", || {
            let text = self.text();
            let mut lines = text[seen..].lines();
            let result = lines.find_map(|line| line.strip_prefix("trylock "));
            result.map(str::to_owned).ok_or(text)
        })
    }

    pub(crate) fn say(&mut self, line: &str) {
        let stdin = self.process.stdin.as_mut().expect("stdin is piped");
        writeln!(stdin, "{line}").expect("the program listens");
    }
}

fn logs_of(node: &Node) -> usize {
    fs::read_dir(node.directory()).map_or(0, Iterator::count)
}
