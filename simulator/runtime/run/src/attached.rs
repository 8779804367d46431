//! Tracks *attached* programs: those that a test in Python or Rust has started itself, and has
//! announced on the control socket.
//!
//! Such a program has no launcher, because the test must be the parent of its first process. So the
//! cluster does the launcher's work for both languages: it follows the program into the background,
//! stops it from the top down, and fails the test if its daemon crashes. The status of the first
//! process is left to the test.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use quorate_scenario::{Check, NodeId};
use quorate_schedule::process::{
    ancestors, children, exit_descriptor, freeze_all, run_dir_after_exec, run_dir_of, send,
    with_descendants,
};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::process::Signal;

use crate::error::Result;
use crate::node_processes::NodeProcesses;
use crate::testbed::Testbed;

/// The file in the cluster's directory with a line for each crash of a daemon. The Python package
/// removes the file when it has failed a test with those lines.
const CRASHES: &str = "crashes";

/// The id of the process that adopts orphans, unless one of their ancestors does.
const INIT: u32 = 1;

/// The processes that tests have started on the nodes. Dropping this value kills them.
#[derive(Debug, Default)]
pub(crate) struct Attached {
    /// For each first process and daemon, the node and a descriptor that is readable after its exit.
    running: BTreeMap<u32, (NodeId, OwnedFd)>,
    /// The socket directory of each node on which a test has started a process.
    run_dirs: BTreeMap<NodeId, PathBuf>,
    /// The control clients and their ancestors, which a power cut must never kill.
    clients: BTreeSet<u32>,
    /// The processes that the last search for daemons has examined.
    examined: BTreeSet<u32>,
    is_stopping: bool,
}

impl Attached {
    pub(crate) fn add(
        &mut self,
        node: NodeId,
        run_dir: PathBuf,
        process: u32,
        client: u32,
    ) -> io::Result<()> {
        let exit = exit_descriptor(process as i32)?;
        if ancestors(process).get(1) != Some(&client) {
            return Err(io::Error::other("not a child of the requesting process"));
        }
        self.running.insert(process, (node, exit));
        self.run_dirs.insert(node, run_dir);
        self.clients.extend(ancestors(client));
        Ok(())
    }

    pub(crate) fn processes(&self) -> impl Iterator<Item = u32> {
        self.running.keys().copied()
    }

    /// Replaces the processes that have exited by the daemons that they have left, and returns
    /// whether any has exited.
    pub(crate) fn remove_exited(&mut self) -> bool {
        let before = self.running.len();
        self.running.retain(|_, (_, exit)| {
            let mut fds = [PollFd::new(exit, PollFlags::IN)];
            poll(&mut fds, Some(&Timespec::default())) != Ok(1)
        });
        let has_exited = self.running.len() < before;
        if has_exited {
            self.follow_daemons();
        }
        has_exited
    }

    /// Adds the orphans that run on the nodes. The search repeats until it meets no new process,
    /// because a daemon may fork a second time meanwhile.
    fn follow_daemons(&mut self) {
        let mut adopters =
            BTreeMap::from_iter(self.clients.iter().chain([&INIT]).map(|&id| (id, None)));
        for (&node, run_dir) in &self.run_dirs {
            adopters.extend(
                NodeProcesses::of(run_dir)
                    .init
                    .map(|init| (init, Some(node))),
            );
        }
        loop {
            let before = std::mem::take(&mut self.examined);
            for (&adopter, &private_node) in &adopters {
                for process in children(adopter) {
                    self.examined.insert(process);
                    if !before.contains(&process) {
                        self.follow(process, private_node);
                    }
                }
            }
            if self.examined.is_subset(&before) {
                return;
            }
        }
    }

    fn follow(&mut self, process: u32, private_node: Option<NodeId>) {
        if self.clients.contains(&process) || self.running.contains_key(&process) {
            return;
        }
        let Ok(exit) = exit_descriptor(process as i32) else {
            return;
        };
        if let Some(node) = private_node.or_else(|| self.node_of(run_dir_after_exec(process))) {
            self.running.insert(process, (node, exit));
            if self.is_stopping {
                terminate(process);
            }
        }
    }

    fn node_of(&self, run_dir: Option<PathBuf>) -> Option<NodeId> {
        let own = run_dir?;
        self.run_dirs
            .iter()
            .find(|(_, dir)| **dir == own)
            .map(|(node, _)| *node)
    }

    /// Sends SIGTERM to the programs, and from now on to each process that they leave behind.
    pub(crate) fn stop(&mut self) {
        if self.run_dirs.is_empty() || self.is_stopping {
            return;
        }
        self.remove_exited();
        self.follow_daemons();
        self.is_stopping = true;
        self.processes().for_each(terminate);
    }

    /// Returns whether a process with this parent is a daemon of a test. A daemon can crash just
    /// before its parent exits, so a parent that has exited since counts too.
    fn is_orphaned(&self, node: NodeId, parent: u32) -> bool {
        self.run_dirs.get(&node).is_some_and(|run_dir| {
            let processes = NodeProcesses::of(run_dir);
            let is_subreaper = processes.init.is_none() && self.clients.contains(&parent);
            parent == INIT || is_subreaper || !processes.is_alive(parent)
        })
    }

    /// Stops all processes of these nodes (SIGSTOP), so that none reacts to the end of another.
    pub(crate) fn freeze(&mut self, nodes: &[NodeId]) -> Frozen {
        self.remove_exited();
        Frozen(freeze_all(|| with_descendants(self.roots(nodes))))
    }

    /// Returns the attached processes of these nodes, and the daemons that have forked away from
    /// those processes.
    fn roots(&self, nodes: &[NodeId]) -> Vec<u32> {
        if self.run_dirs.is_empty() {
            return Vec::new();
        }
        // Leave out the programs that this server has started, because its supervisor ends them.
        let own = with_descendants([std::process::id()]);
        let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
        let forked = entries
            .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
            .filter(|process| !own.contains(process) && !self.clients.contains(process))
            .filter(|&process| {
                self.node_of(run_dir_of(process))
                    .is_some_and(|node| nodes.contains(&node))
            });
        let attached = self.running.iter();
        let attached = attached.filter(|(_, (node, _))| nodes.contains(node));
        attached.map(|(&id, _)| id).chain(forked).collect()
    }
}

fn terminate(process: u32) {
    send(&[process], Signal::TERM);
    send(&[process], Signal::CONT);
}

/// Records the new crashes of the tests' daemons. Call it while the programs are blocked, so that
/// each parent has had the time to wait for its child, or to exit.
pub(crate) fn judge_daemons(testbed: &mut Testbed<'_>) -> Result<()> {
    if testbed.attached.run_dirs.is_empty() {
        return Ok(());
    }
    testbed.read_reports()?;
    let counts = |node, parent, signal| {
        // A process dies of its breakpoint when the final SIGTERM has ended its debugger.
        let has_lost_debugger = testbed.attached.is_stopping && signal == Signal::TRAP.as_raw();
        !has_lost_debugger && testbed.attached.is_orphaned(node, parent)
    };
    for crash in testbed.state.limits.crashes.take_of_daemons(counts) {
        let path = testbed.directory().join(CRASHES);
        let mut file = fs::File::options().create(true).append(true).open(path)?;
        file.write_all(format!("{crash}\n").as_bytes())?;
    }
    Ok(())
}

/// Returns a failed check for each crash of a daemon that no test has reported yet.
pub(crate) fn crashes(cluster: &Path, now: Duration) -> Vec<Check> {
    let lines = fs::read_to_string(cluster.join(CRASHES)).unwrap_or_default();
    Vec::from_iter(
        lines
            .lines()
            .map(|crash| Check::new("no daemon crashes", now, Some(crash.to_owned()))),
    )
}

impl Drop for Attached {
    fn drop(&mut self) {
        let nodes: Vec<_> = self.run_dirs.keys().copied().collect();
        drop(self.freeze(&nodes));
    }
}

/// Processes that have received SIGSTOP. Dropping this value kills them.
#[derive(Debug)]
pub(crate) struct Frozen(Vec<u32>);

impl Drop for Frozen {
    fn drop(&mut self) {
        send(&self.0, Signal::KILL);
    }
}
