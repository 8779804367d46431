//! Repairs what the steps have broken, before `progress` and `eventually` are tried. `progress` is
//! tried after the repairs that change no membership, and `eventually` after all repairs.

use quorate_scenario::{DaemonState, Nodes, Operation, OutstandingFaults, Scenario};

use super::properties::Goal;
use crate::supervisor::Supervisor;

/// Returns the repairs for `goal`: first faults and the network, then nodes, then programs.
pub(super) fn repairs(
    goal: Goal,
    scenario: &Scenario,
    cluster: &dyn Nodes,
    programs: &Supervisor<'_>,
) -> Vec<Operation> {
    let mut damage = OutstandingFaults::default();
    scenario
        .operations()
        .for_each(|operation| damage.follow(operation));
    let mut repairs = Vec::from_iter(damage.call_repairs().chain(damage.device_repairs()));
    if goal == Goal::Eventually {
        repairs.extend(damage.network_repairs().chain(damage.server_repair()));
    }
    // Sort the repairs, so that their order stays the same when a search removes or reorders steps.
    repairs.sort_by_cached_key(Operation::to_string);
    if goal == Goal::Progress {
        repairs.extend(program_repairs(goal, cluster, programs));
        return repairs;
    }
    // A client of the control socket may have partitioned the network too.
    if cluster.groups().len() > 1 && !repairs.contains(&Operation::Heal) {
        repairs.push(Operation::Heal);
    }
    for node in cluster.config().nodes().iter().map(|node| node.id) {
        repairs.extend(match cluster.daemon_state(node) {
            Some(DaemonState::Down) if programs.is_powered_off(node) => {
                Some(Operation::PowerOn(vec![node]))
            }
            Some(DaemonState::Down) => Some(Operation::Up(vec![node])),
            Some(DaemonState::Paused) => Some(Operation::Resume(vec![node])),
            Some(DaemonState::Up | DaemonState::Leaving) | None => None,
        });
    }
    for repair in programs.program_repairs() {
        // A node that is powered on starts its programs by itself.
        let boot = Operation::PowerOn(repair.transition().nodes);
        if !repairs.contains(&boot) {
            repairs.push(repair);
        }
    }
    repairs
}

/// Returns the operations that start the programs that steps have ended, and continue those that
/// steps have stopped. For `progress`, a node is skipped if its corosync is down, or if
/// `progress_while_stopped` or `progress_while_ended` says to leave its programs as they are.
pub(super) fn program_repairs(
    goal: Goal,
    cluster: &dyn Nodes,
    programs: &Supervisor<'_>,
) -> Vec<Operation> {
    let runs = |node| {
        cluster
            .daemon_state(node)
            .is_some_and(|state| state != DaemonState::Down)
            && !programs.stays_absent(node, cluster)
    };
    let is_due =
        |it: &Operation| goal == Goal::Eventually || it.target().is_some_and(|it| runs(it.node));
    programs.program_repairs().filter(is_due).collect()
}
