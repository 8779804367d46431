//! Tracks *attached* programs, which a test in Python or Rust has started itself and has announced
//! on the control socket.
//!
//! Other programs run under a *launcher* (`quorate launch`), which adopts their daemons and ends
//! them. An attached program has no launcher, because the test must be the parent of the program's
//! first process. So the cluster does the launcher's work for both languages: it finds the daemons
//! that the program forks, and terminates parents before their children. The [judge](crate::judge)
//! decides whether the program's exit is a failure.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::os::fd::OwnedFd;
use std::path::PathBuf;

use quorate_control_protocol::Note;
use quorate_scenario::NodeId;
use quorate_schedule::process::{
    self, ancestors, children, exit_descriptor, freeze_all, run_dir_after_exec, run_dir_of, send,
    with_descendants, zombie_status,
};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::process::Signal;

use crate::node_processes::NodeProcesses;

/// The process id of init, which adopts an orphan unless an ancestor of the orphan is a subreaper.
const INIT: u32 = 1;

/// The attached programs, with the daemons that they have forked. Dropping this value kills them.
#[derive(Debug, Default)]
pub(crate) struct Attached {
    /// The programs' first processes and their daemons, by process id. Each has its node, and a
    /// descriptor that becomes readable when the process exits.
    running: BTreeMap<u32, (NodeId, OwnedFd)>,
    /// The socket directory of each node that has had an attached program.
    run_dirs: BTreeMap<NodeId, PathBuf>,
    /// The process ids of the tests that have attached a program, and of their ancestors. A power
    /// cut must never kill these processes.
    clients: BTreeSet<u32>,
    /// The children of init, and of other processes that adopt orphans, as of the last scan of
    /// `/proc` for daemons. The next scan skips these ids.
    examined: BTreeSet<u32>,
    /// Whether the attached programs have been sent SIGTERM, because the cluster is stopping.
    pub(crate) is_stopping: bool,
    /// Every attached program, by the id of its first process. An entry stays after the program's
    /// exit, so that the exit can be judged.
    pub(crate) spawned: BTreeMap<u32, Spawned>,
}

/// An attached program, whose process id its test has sent with `Request::Attach`.
#[derive(Debug)]
pub(crate) struct Spawned {
    pub(crate) node: NodeId,
    /// The process id of the test, which is the parent of the program's first process.
    pub(crate) parent: u32,
    /// The exit status of the first process, as read from `/proc` while that process was a zombie.
    /// It is `None` while the process runs, or if the test has reaped it first.
    pub(crate) status: Option<i32>,
    /// What the test has told the cluster about the program, such as its name and its exit status.
    pub(crate) note: Note,
}

impl Attached {
    /// Begins to track a process that the control client `client` has started on a node. Fails
    /// unless the process is a child of that client.
    pub(crate) fn add(
        &mut self,
        node: NodeId,
        run_dir: PathBuf,
        process: u32,
        client: u32,
    ) -> io::Result<()> {
        let exit = exit_descriptor(process as i32)?;
        // The list begins with the process itself, so its parent comes second.
        if ancestors(process).get(1) != Some(&client) {
            return Err(io::Error::other("not a child of the requesting process"));
        }
        self.running.insert(process, (node, exit));
        let spawned = Spawned {
            node,
            parent: client,
            status: None,
            note: Note::default(),
        };
        self.spawned.insert(process, spawned);
        self.run_dirs.insert(node, run_dir);
        self.clients.extend(ancestors(client));
        Ok(())
    }

    pub(crate) fn processes(&self) -> impl Iterator<Item = u32> {
        self.running.keys().copied()
    }

    /// Returns the node and the process id of each attached program and daemon that is still
    /// running.
    pub(crate) fn survivors(&self) -> impl Iterator<Item = (NodeId, u32)> {
        self.running.iter().map(|(&id, &(node, _))| (node, id))
    }

    /// Stores what a test has told the cluster about its programs, for judging their exits later.
    pub(crate) fn annotate(&mut self, notes: Vec<Note>) {
        for note in notes {
            if let Some(spawned) = self.spawned.get_mut(&note.process) {
                spawned.note = note;
            }
        }
    }

    /// Stops tracking the processes that have exited, and begins to track the daemons that those
    /// processes have left behind. Returns whether any process has exited.
    pub(crate) fn remove_exited(&mut self) -> bool {
        let before = self.running.len();
        self.running.retain(|&id, (_, exit)| {
            let mut fds = [PollFd::new(exit, PollFlags::IN)];
            let is_running = poll(&mut fds, Some(&Timespec::default())) != Ok(1);
            if !is_running {
                // Save the exit status, which `/proc` shows only until the test reaps its child.
                if let Some(spawned) = self.spawned.get_mut(&id) {
                    spawned.status = zombie_status(id);
                }
            }
            is_running
        });
        let has_exited = self.running.len() < before;
        if has_exited {
            self.follow_daemons();
        }
        has_exited
    }

    /// Begins to track the orphans that the attached programs have left behind. The scan repeats
    /// until it meets no new process, because a daemon may fork a second time meanwhile.
    fn follow_daemons(&mut self) {
        // An orphan becomes a child of init, of a subreaper among the tests and their ancestors, or
        // of a private node's own init. Only in the last case does the parent identify the node.
        let mut adopters = BTreeMap::from([(INIT, None)]);
        adopters.extend(self.clients.iter().map(|&id| (id, None)));
        for (&node, run_dir) in &self.run_dirs {
            if let Some(init) = NodeProcesses::of(run_dir).init {
                adopters.insert(init, Some(node));
            }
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

    /// Tracks the orphan `process` if it runs on a node of this cluster. `private_node` is the node
    /// whose init has adopted the orphan. Without that node, the process's environment identifies
    /// the node.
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

    /// Returns the node whose sockets are in `run_dir`, if that node has had an attached program.
    fn node_of(&self, run_dir: Option<PathBuf>) -> Option<NodeId> {
        let run_dir = run_dir?;
        let (node, _) = self.run_dirs.iter().find(|(_, dir)| **dir == run_dir)?;
        Some(*node)
    }

    /// Sends SIGTERM to the attached programs, and from now on to each process that they leave
    /// behind.
    pub(crate) fn stop(&mut self) {
        if self.run_dirs.is_empty() || self.is_stopping {
            return;
        }
        self.remove_exited();
        self.follow_daemons();
        self.is_stopping = true;
        self.processes().for_each(terminate);
    }

    /// Returns whether a process on `node`, whose parent had the id `parent`, is an orphan, and so
    /// counts as a daemon. That is so if `parent` adopts orphans, as init does. It is also so if
    /// `parent` has exited since, because a daemon can crash just before its parent exits.
    pub(crate) fn is_orphaned(&self, node: NodeId, parent: u32) -> bool {
        let has_exited = |run_dir: &PathBuf| !NodeProcesses::of(run_dir).is_alive(parent);
        self.is_adopter(node, parent) || self.run_dirs.get(&node).is_some_and(has_exited)
    }

    /// Returns whether `process` adopts the orphans on `node`. Init always does. A test or one of
    /// its ancestors may do so as a subreaper, unless the node is private.
    pub(crate) fn is_adopter(&self, node: NodeId, process: u32) -> bool {
        self.run_dirs.get(&node).is_some_and(|run_dir| {
            let is_shared = NodeProcesses::of(run_dir).init.is_none();
            process == INIT || (is_shared && self.clients.contains(&process))
        })
    }

    /// Prepares a power cut of these nodes: sends SIGSTOP to all processes of their attached
    /// programs, so that no process can react to the death of another. Dropping the result kills
    /// the processes.
    pub(crate) fn freeze(&mut self, nodes: &[NodeId]) -> Frozen {
        self.remove_exited();
        Frozen(freeze_all(|| with_descendants(self.roots(nodes))))
    }

    /// Returns the attached programs on these nodes, and the daemons that have forked away from
    /// them. A power cut kills these processes and their descendants.
    fn roots(&self, nodes: &[NodeId]) -> Vec<u32> {
        if self.run_dirs.is_empty() {
            return Vec::new();
        }
        // Leave out the programs that this server has started, because its supervisor ends them.
        let supervised = with_descendants([std::process::id()]);
        let forked = process::all()
            .filter(|process| !supervised.contains(process) && !self.clients.contains(process))
            .filter(|&process| {
                self.node_of(run_dir_of(process))
                    .is_some_and(|node| nodes.contains(&node))
            });
        let attached = self.survivors().filter(|(node, _)| nodes.contains(node));
        attached.map(|(_, id)| id).chain(forked).collect()
    }
}

/// Sends SIGTERM, and then SIGCONT so that a stopped process can handle the signal.
pub(crate) fn terminate(process: u32) {
    send(&[process], Signal::TERM);
    send(&[process], Signal::CONT);
}

impl Drop for Attached {
    fn drop(&mut self) {
        let nodes: Vec<_> = self.run_dirs.keys().copied().collect();
        // Dropping the frozen processes kills them.
        drop(self.freeze(&nodes));
    }
}

/// The processes of nodes that are losing power, which have received SIGSTOP. Dropping this value
/// kills them.
#[derive(Debug)]
pub(crate) struct Frozen(Vec<u32>);

impl Drop for Frozen {
    fn drop(&mut self) {
        send(&self.0, Signal::KILL);
    }
}
