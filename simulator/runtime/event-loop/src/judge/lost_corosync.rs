//! Decides whether a process has ended because its corosync has ended.
//!
//! Corosync's own daemons do that, and leave the restart to systemd. The excuse must not cover a
//! script that fails after one of its tools has lost corosync, nor a daemon that gives up on a
//! corosync which is starting.

use std::time::Duration;

use quorate_scenario::{DaemonState, NodeId};

use crate::findings;
use crate::node_processes::NodeProcesses;
use crate::testbed::Testbed;

/// The virtual time within which a wrapper passes on the status of its child.
const PASSING_ON: Duration = Duration::from_secs(1);

/// The last child of a process that has exited with an error.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FailedChild {
    pub(crate) process: u32,
    pub(crate) status: i32,
    pub(crate) at: Duration,
}

/// Returns whether a process on `node` that exits now with `status` has lost corosync, or passes on
/// the status of a child that has. `clients` are the processes of its program that have connected.
/// `process` is `None` for a daemon, which may have inherited its connection from any of them.
pub fn has_lost_corosync(
    testbed: &mut Testbed<'_>,
    node: NodeId,
    process: Option<u32>,
    status: i32,
    clients: &[u32],
) -> bool {
    let state = testbed.nodes().daemon_state(node);
    let is_gone = !matches!(state, Some(DaemonState::Up | DaemonState::Paused));
    let Some(all) = findings::client_processes(testbed) else {
        // Real daemons keep no records.
        return !clients.is_empty() && may_lack_corosync(testbed, node);
    };
    // A private node reports other process ids than its daemon sees, and a success has no report.
    let is_traceable = status != 0 && NodeProcesses::of(&testbed.run_dir(node)).init.is_none();
    let (Some(process), true) = (process, is_traceable) else {
        let of_clients = all.iter().filter(|it| clients.contains(&it.id));
        let last = of_clients.max_by_key(|it| (it.connected, it.is_abandoned));
        let mut services = all
            .iter()
            .filter(|it| last.is_some_and(|last| last.id == it.id));
        return services.any(|it| it.is_abandoned || (is_gone && status != 0 && it.lost.is_some()));
    };
    let child_of = |parent: &u32| {
        let child = testbed.observed.failed_children.get(&(node, *parent))?;
        (child.status == status && testbed.now() <= child.at + PASSING_ON).then_some(child.process)
    };
    // A client that connects for each request has had no connection to lose.
    let has_lost = |id: &u32| is_gone || all.iter().any(|it| it.id == *id && it.is_abandoned);
    // Reused process ids could form a cycle.
    let mut passed_on = std::iter::successors(Some(process), child_of).take(16);
    passed_on.any(|id| clients.contains(&id) && has_lost(&id))
}

/// Returns whether the corosync on `node` accepts no connections, or has restarted so recently that
/// a program may only now notice its absence.
#[must_use]
pub fn may_lack_corosync(testbed: &Testbed<'_>, node: NodeId) -> bool {
    let settle = testbed.state.scenario.settle;
    let is_recent = |since| since > testbed.observed.began_at && testbed.now() < since + settle;
    testbed.nodes().daemon_state(node) != Some(DaemonState::Up)
        || testbed.backend.serves_since(node).is_none_or(is_recent)
}
