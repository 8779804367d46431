//! Tells a test why it hangs, if it waits for something that only the test itself could bring
//! about. An example is a test that waits for an event, but has not let virtual time advance.
//!
//! The client libraries print nothing, and the server of a C test has no standard error. So the
//! message goes to the standard error of the process that waits. The call is not ended, because
//! another thread or process may still end the wait.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::time::{Duration, Instant};

use quorate_daemon::SimDaemons;
use quorate_scenario::{DaemonState, NodeId, Nodes};
use quorate_schedule::process::{children, run_dir_of};
use quorate_schedule::read_of_threads;
use rustix::fs::OFlags;

use super::is_test;

/// The real time between two checks for hangs.
const INTERVAL: Duration = Duration::from_secs(2);

/// The environment variable with the number of the descriptor that leads to the test's real
/// standard error. pytest captures descriptor 2, and shows that output only after the test.
const TEST_STDERR: &str = "QUORATE_TEST_STDERR";

/// A thread that waits in a client library has one of these words in its `/proc/PID/wchan`.
const LIBRARY_WAITS: [&str; 3] = ["futex", "poll", "unix_stream"];

/// A process that the watchdog has found waiting in a client library, with the likely reason. It is
/// reported as a hang if the next check finds the same wait again.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Clone)]
struct PossibleHang {
    process: u32,
    /// The virtual time at which the process entered the library call in which it waits, or the
    /// present virtual time if that is unknown. The same value in two checks shows that the process
    /// is stuck in one call.
    since: Duration,
    message: String,
}

/// Checks periodically whether a test is stuck in a call of a client library.
#[derive(Debug)]
pub(crate) struct Watchdog {
    checked_at: Instant,
    /// The waits that the last check has found.
    hangs: BTreeSet<PossibleHang>,
    /// The hangs that have been explained. An entry stays while the process remains in the same
    /// wait, so that the message is not repeated.
    reported: BTreeSet<PossibleHang>,
}

impl Watchdog {
    pub(crate) fn new() -> Self {
        Self {
            checked_at: Instant::now(),
            hangs: BTreeSet::new(),
            reported: BTreeSet::new(),
        }
    }

    /// Looks for hangs, at most once per `INTERVAL`, and explains each new hang on its test's
    /// standard error. `is_time_stopped` says that virtual time advances only when a test asks.
    /// Returns the real time until the next check.
    pub(crate) fn check(
        &mut self,
        daemons: &mut SimDaemons,
        test_thread: Option<u32>,
        is_time_stopped: bool,
    ) -> Duration {
        if let Some(rest) = INTERVAL.checked_sub(self.checked_at.elapsed()) {
            return rest;
        }
        let mut hangs = hangs_in_ncssdk(daemons, test_thread, is_time_stopped);
        if hangs.is_empty() && is_time_stopped {
            hangs = hangs_in_client_library(daemons);
        }
        // Report each wait that two checks in a row have found, but only once.
        let lasting = &hangs & &self.hangs;
        for hang in lasting.difference(&self.reported) {
            report(hang);
        }
        *self = Self {
            checked_at: Instant::now(),
            hangs,
            reported: lasting,
        };
        INTERVAL
    }
}

/// Returns the processes that may hang in a call of libncssdk. Only the thread `test_thread` is
/// considered, or else the first thread of each process.
fn hangs_in_ncssdk(
    daemons: &mut SimDaemons,
    test_thread: Option<u32>,
    is_time_stopped: bool,
) -> BTreeSet<PossibleHang> {
    let mut calls = Vec::new();
    for (&(node, process), reported) in &*daemons.ncs_processes() {
        let call = reported.calls.get(&test_thread.unwrap_or(process));
        calls.extend(call.map(|(call, since)| (node, process, call.clone(), *since)));
    }
    let cluster = daemons.cluster();
    let mut hangs = BTreeSet::new();
    for (node, process, call, since) in calls {
        // Require libncssdk's reader thread. That also rules out a process id from another PID
        // namespace.
        if !read_of_threads(process, "comm")
            .values()
            .any(|name| name.trim_end() == "ncs-reader")
        {
            continue;
        }
        let reason = if !is_test(process, daemons.server().runtime_dir()) {
            if !is_time_stopped || cluster.is_idle() {
                continue;
            }
            "virtual time stands still; let the test advance it, as quorate_wait_connected() does"
        } else if is_paused(cluster, node) {
            "the node is paused; resume it before the call"
        } else if call.function == "NCS_Lock" {
            "the lock has a holder, or a fault holds the request back; release the lock first, or use NCS_TryLock"
        } else {
            "a fault or a stopped program holds the reply back; end that before the call"
        };
        let message = format!("{call} on node {node} does not return, because {reason}");
        hangs.insert(PossibleHang {
            process,
            since,
            message,
        });
    }
    hangs
}

/// Returns the test processes that seem stuck in one of corosync's client libraries: they are
/// connected to a node, and `/proc` shows all their threads waiting as those libraries do.
fn hangs_in_client_library(daemons: &SimDaemons) -> BTreeSet<PossibleHang> {
    let cluster = daemons.cluster();
    let mut hangs = BTreeSet::new();
    for client in daemons.clients() {
        let process = client.pid;
        // A test is stuck only if all its threads wait, and if it has started no program on a node,
        // because it may be waiting for that program instead.
        let is_waiting = |wchan: &String| LIBRARY_WAITS.iter().any(|part| wchan.contains(part));
        let has_program = || {
            children(process)
                .into_iter()
                .any(|child| run_dir_of(child).is_some())
        };
        if !is_test(process, daemons.server().runtime_dir())
            || !read_of_threads(process, "wchan").values().all(is_waiting)
            || has_program()
        {
            continue;
        }
        // Choose the advice by what keeps the reply or the event from coming.
        let node = client.node;
        let advice = if is_paused(cluster, node) {
            "the node is paused; resume it before you call its corosync"
        } else if cluster.is_idle() {
            "the cluster is idle, so no further event will come; dispatch with CS_DISPATCH_ALL or NCS_DISPATCH_ALL"
        } else {
            "virtual time stands still; call quorate_wait_idle() before you wait for an event, or start the cluster with --pace real"
        };
        let message = format!("the test is blocked on node {node}, and {advice}");
        // The start of the wait is not known. With the present virtual time in its place, two
        // checks find the same hang only if no time has passed between them.
        hangs.insert(PossibleHang {
            process,
            since: cluster.now(),
            message,
        });
    }
    hangs
}

fn is_paused(cluster: &dyn Nodes, node: NodeId) -> bool {
    cluster.daemon_state(node) == Some(DaemonState::Paused)
}

/// Writes the explanation of a hang to the standard error of the process that hangs.
fn report(hang: &PossibleHang) {
    let line = format!("quorate: {}\n", hang.message);
    // Errors are ignored below, because there is no other way to reach the user.
    if hang.process == std::process::id() {
        let _ = std::io::stderr().write_all(line.as_bytes());
        return;
    }
    // The variable is inherited from the test, so it applies only to this process's parent.
    let descriptor = match std::env::var(TEST_STDERR) {
        Ok(named) if hang.process == std::os::unix::process::parent_id() => named,
        _ => "2".to_owned(),
    };
    let flags = OFlags::NONBLOCK | OFlags::NOCTTY;
    let path = format!("/proc/{}/fd/{descriptor}", hang.process);
    let stderr = File::options()
        .append(true)
        .custom_flags(flags.bits() as i32)
        .open(path);
    let _ = stderr.and_then(|mut stderr| stderr.write_all(line.as_bytes()));
}
