//! Undoes what steps have broken: first as far as no membership changes, for `progress`, and then all, for `eventually`.

use quorate_scenario::{DaemonState, Damage, Nodes, Operation, Scenario};

use super::properties::Goal;
use crate::supervisor::Supervisor;

/// The operations that precede a goal: for faults, links and partitions, then for nodes, then for programs.
pub(super) fn repairs(
    goal: Goal,
    scenario: &Scenario,
    cluster: &dyn Nodes,
    programs: &Supervisor<'_>,
) -> Vec<Operation> {
    let mut damage = Damage::default();
    scenario
        .operations()
        .for_each(|operation| damage.follow(operation));
    let mut repairs = Vec::from_iter(damage.call_repairs().chain(damage.device_repairs()));
    if goal == Goal::Eventually {
        repairs.extend(damage.network_repairs().chain(damage.server_repair()));
    }
    // The order does not depend on that of the steps, which a search changes when it shrinks a history.
    repairs.sort_by_cached_key(Operation::to_string);
    if goal == Goal::Progress {
        repairs.extend(revivals(goal, cluster, programs));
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
    repairs.extend(programs.revivals());
    repairs
}

/// The operations that start and continue programs. For `progress`, the nodes whose corosync is down are left out, and
/// those whose programs stay stopped.
pub(super) fn revivals(
    goal: Goal,
    cluster: &dyn Nodes,
    programs: &Supervisor<'_>,
) -> Vec<Operation> {
    let runs = |node| {
        cluster
            .daemon_state(node)
            .is_some_and(|state| state != DaemonState::Down)
            && !programs.stays_stopped(node)
    };
    let is_due =
        |it: &Operation| goal == Goal::Eventually || it.target().is_some_and(|it| runs(it.node));
    programs.revivals().filter(is_due).collect()
}
