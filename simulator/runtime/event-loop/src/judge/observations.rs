//! Collects what a served cluster can learn about the processes that it has not started.
//!
//! The cluster is not the parent of such a process, so it gets no exit status. It has three other
//! sources. The simulated daemons know which processes connect. The preload library reports when a
//! process fails. And `/proc` shows whether a test has collected the exit status of its child,
//! because the child is a zombie until then.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use quorate_preload_protocol::programs::{ATTACHED, FIRST_PROCESS, program_id};
use quorate_preload_protocol::reports::{Cause, Ending, Fact, ProcessRole};
use quorate_scenario::NodeId;
use quorate_schedule::process::{self, ancestors, has_client_library, run_dir_of, variable};

use super::lost_corosync::{FailedChild, has_lost_corosync, may_lack_corosync};
use crate::error::Result;
use crate::findings;
use crate::testbed::Testbed;

/// What a cluster has learnt about the processes that tests and shells have started: which have
/// connected, and which have failed.
#[derive(Debug)]
pub(crate) struct Observations {
    /// Whether the cluster is served. Failures of processes are recorded here only if so, because
    /// `quorate run` starts all programs itself and gets their exit statuses.
    pub(crate) is_served: bool,
    /// The process that has started the cluster, if the cluster ends with that process.
    pub(crate) owner: Option<u32>,
    /// The ids of the test's process and of its ancestors, or empty until the test is identified.
    /// The test is recognized when the owner also asks for the verdict. A shell never qualifies,
    /// because it would ask through a child process.
    pub(super) test_lineage: Vec<u32>,
    /// The virtual time at which the nodes had formed a cluster.
    pub(super) began_at: Duration,
    /// The real time at which the nodes had formed a cluster. An older core file is from another
    /// run.
    pub(super) began: SystemTime,
    /// Each process that has connected to a simulated node, by its id.
    pub(super) clients: BTreeMap<u32, ObservedClient>,
    /// The ids of the connected processes of the programs with `client = true`.
    pub(super) test_tools: BTreeSet<u32>,
    pub(super) ends: Vec<ReportedEnd>,
    /// The last failed child of each process, by the node and the id of that process.
    pub(super) failed_children: BTreeMap<(NodeId, u32), FailedChild>,
    /// The node and the id of each process whose failure has already been reported to a test.
    pub(super) reported: BTreeSet<(NodeId, u32)>,
}

/// What the cluster has read from `/proc` about a process when it connected to corosync. It is kept
/// because the process may be gone when the verdict is computed.
#[derive(Debug)]
pub(super) struct ObservedClient {
    pub(super) name: String,
    /// The process's `Family`, or `None` for the test's own process, which is not started on a node
    /// but selects one while it runs.
    pub(super) family: Option<Family>,
    pub(super) node: NodeId,
    /// Whether the process's sleeps and timeouts run in real time, because it lacks the preload
    /// library's virtual clock. Examples are a static program, and a C test without `LD_PRELOAD`.
    pub(super) waits_in_real_time: bool,
}

/// Identifies a group of processes that count as one client of corosync, because they may take over
/// each other's connections, as a daemon does from its parent, or a worker from another worker.
/// They have the same node, program and executable. So each tool that a script runs is a family of
/// its own.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Family {
    run_dir: PathBuf,
    /// The id of the program's first process, or 0 if Quorate has not started the program.
    pub(super) program: u32,
    executable: PathBuf,
}

/// A failure that a process has reported (an [`Ending`]), with the state of the cluster at that
/// time.
#[derive(Debug)]
pub(super) struct ReportedEnd {
    pub(super) node: NodeId,
    pub(super) at: Duration,
    pub(super) process: u32,
    pub(super) parent: u32,
    pub(super) program: u32,
    pub(super) kinship: ProcessRole,
    pub(super) name: String,
    pub(super) cause: EndCause,
    /// Whether the process uses corosync, and is not one of corosync's own tools.
    pub(super) is_client: bool,
    pub(super) has_lost_corosync: bool,
    /// Whether the cluster had sent its final SIGTERM.
    pub(super) is_late: bool,
    /// Whether the process was waiting for events while its script changed the cluster, so that the
    /// script must have started it in the background.
    pub(super) was_in_background: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum EndCause {
    /// The process has ended with this status, as a shell shows it.
    Status(i32),
    /// A sanitizer has printed this line.
    Sanitizer(String),
}

impl Observations {
    pub(crate) fn new(began_at: Duration) -> Self {
        Self {
            is_served: false,
            owner: None,
            test_lineage: Vec::new(),
            began_at,
            began: SystemTime::now(),
            clients: BTreeMap::new(),
            test_tools: BTreeSet::new(),
            ends: Vec::new(),
            failed_children: BTreeMap::new(),
            reported: BTreeSet::new(),
        }
    }

    /// Returns whether a process that has connected to corosync is the test itself, as opposed to a
    /// program under test.
    pub(crate) fn is_test(&self, process: u32) -> bool {
        self.clients
            .get(&process)
            .is_some_and(|it| it.family.is_none())
    }

    /// Recognizes the test, and fills in `test_lineage`. `process` has just asked the cluster to
    /// report failures or to stop. It is taken for the test only if it is also the owner.
    pub(crate) fn note_requester(&mut self, process: u32) {
        if self.owner == Some(process) {
            self.test_lineage = ancestors(process);
        }
    }
}

impl Family {
    /// Reads the family of a process from `/proc`. Returns `None` if the process has ended or was
    /// not started on a node.
    pub(super) fn of(process: u32) -> Option<Self> {
        let run_dir = run_dir_of(process)?;
        // Read the two variables that can name the process's program.
        let [attached, first] = [ATTACHED, FIRST_PROCESS]
            .map(|name| variable(process, name.to_str().unwrap_or_default()));
        let [attached, first] = [&attached, &first].map(|it| it.as_deref().map(|it| it.as_bytes()));
        Some(Self {
            run_dir,
            program: program_id(attached, first),
            executable: fs::read_link(format!("/proc/{process}/exe")).ok()?,
        })
    }
}

/// Returns whether a process name is that of one of corosync's tools. Their exit status answers a
/// question, such as whether the node has quorum, and so is no sign of a failure.
pub(super) fn is_tool(name: &str) -> bool {
    name.starts_with("corosync-")
}

/// Returns whether a living process uses corosync.
pub(crate) fn is_client(testbed: &Testbed<'_>, process: u32) -> bool {
    testbed.observed.clients.contains_key(&process) || has_client_library(process)
}

/// Finds out which new crashes are of daemons that attached programs have forked. Call this while the
/// programs are blocked, so that each parent has had the time to wait for its child, or to exit.
pub(crate) fn observe(testbed: &mut Testbed<'_>) -> Result<()> {
    if !testbed.observed.is_served {
        return Ok(());
    }
    testbed.read_reports()?;
    let (attached, crashes) = (&testbed.attached, &mut testbed.state.limits.crashes);
    crashes.mark_daemons(|death, parent| attached.is_orphaned(death.node, parent));
    Ok(())
}

impl Testbed<'_> {
    /// Records that a process belongs to a program with `client = true`.
    pub fn add_test_tool(&mut self, process: u32) {
        self.observed.test_tools.insert(process);
    }

    /// Records the name and the environment of each newly connected process, while `/proc` still
    /// shows them.
    pub(crate) fn observe_clients(&mut self) {
        let cluster = self.directory().to_owned();
        let connections = self.backend.daemons().map(|it| it.clients());
        for connection in connections.unwrap_or_default() {
            let id = connection.pid;
            self.observed
                .clients
                .entry(id)
                .or_insert_with(|| ObservedClient {
                    name: process::name(id),
                    family: Family::of(id).filter(|it| it.run_dir.starts_with(&cluster)),
                    node: connection.node,
                    waits_in_real_time: !process::has_virtual_clock(id),
                });
        }
    }

    /// Stores what a report of the preload library says about the end of a process.
    pub(crate) fn observe_fact(&mut self, node: NodeId, fact: Fact<'_>) {
        match fact {
            Fact::Ends(ending) if self.observed.is_served => self.observe_ending(node, ending),
            Fact::ChildFailed {
                parent,
                child,
                status,
            } => {
                let (process, at) = (child, self.now());
                let child = FailedChild {
                    process,
                    status,
                    at,
                };
                self.observed.failed_children.insert((node, parent), child);
            }
            _ => {}
        }
    }

    /// Stores a crash, a sanitizer's report or an error status. An error status is ignored unless
    /// the process uses corosync or is a program's first process.
    fn observe_ending(&mut self, node: NodeId, ending: Ending<'_>) {
        let has_connected = self.observed.clients.contains_key(&ending.process);
        let is_client = (ending.is_linked || has_connected) && !is_tool(ending.name);
        let cause = match ending.cause {
            // Scripts run many commands that fail, such as `grep`.
            Cause::Exit(_) if !is_client && ending.kinship != ProcessRole::First => return,
            Cause::Exit(status) => EndCause::Status(status),
            Cause::Crash(signal) => EndCause::Status(128 + signal),
            Cause::Sanitizer(line) => EndCause::Sanitizer(line.to_owned()),
        };
        let clients = self.observed.clients.iter().filter(|(id, client)| {
            let is_related =
                |family: &Family| ending.program != 0 && family.program == ending.program;
            **id == ending.process || client.family.as_ref().is_some_and(is_related)
        });
        let clients = Vec::from_iter(clients.map(|(id, _)| *id));
        let is_daemon = ending.kinship == ProcessRole::Detached && !has_connected;
        let has_lost_corosync = match cause {
            EndCause::Status(_) if clients.is_empty() => may_lack_corosync(self, node),
            EndCause::Status(status) => {
                let process = (!is_daemon).then_some(ending.process);
                has_lost_corosync(self, node, process, status, &clients)
            }
            EndCause::Sanitizer(_) => false,
        };
        let changed_at = self.state.settling.changed_at();
        let all = findings::client_processes(self).unwrap_or_default();
        let mut own = all.iter().filter(|it| it.id == ending.process);
        let has_seen_change = own.any(|it| it.subscribed.is_some_and(|at| at < changed_at));
        self.observed.ends.push(ReportedEnd {
            node,
            at: self.now(),
            process: ending.process,
            parent: ending.parent,
            program: ending.program,
            kinship: ending.kinship,
            name: ending.name.to_owned(),
            cause,
            is_client,
            has_lost_corosync,
            is_late: self.attached.is_stopping,
            was_in_background: has_seen_change && self.state.scenario.steps.is_empty(),
        });
    }
}
