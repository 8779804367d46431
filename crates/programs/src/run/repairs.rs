//! Undoes what steps have broken: first as far as no membership changes, for `progress`, and then all, for `eventually`.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_scenario::{DaemonState, Device, DeviceAction, DiskError, Nodes, Operation, Scenario};

use super::properties::Goal;
use crate::supervisor::Supervisor;

/// The operations that precede a goal: for faults, links and partitions, then for nodes, then for programs.
pub(super) fn repairs(
    goal: Goal,
    scenario: &Scenario,
    cluster: &dyn Nodes,
    programs: &Supervisor<'_>,
) -> Vec<Operation> {
    // By their text, so that a later step cancels an earlier one.
    let mut undo = BTreeMap::new();
    for operation in scenario.operations() {
        let repair = match operation {
            Operation::FaultOn(name) => Operation::FaultOff(name.clone()),
            Operation::LinkDown(link) => Operation::LinkUp(*link),
            Operation::Partition(_) | Operation::Cut(_) | Operation::PacketLoss(_) => {
                Operation::Heal
            }
            Operation::DiskError(error) => Operation::DiskError(DiskError {
                time: Duration::ZERO,
                ..*error
            }),
            Operation::Qdevice(device) if device.action == DeviceAction::Hang(true) => {
                let action = DeviceAction::Hang(false);
                Operation::Qdevice(Device { action, ..*device })
            }
            Operation::QnetdDown => Operation::QnetdUp,
            other => {
                undo.remove(&other.to_string());
                continue;
            }
        };
        undo.insert(repair.to_string(), repair);
    }
    let mut repairs = Vec::from_iter(undo.into_values());
    if goal == Goal::Progress {
        repairs.retain(|it| {
            matches!(
                it,
                Operation::FaultOff(_) | Operation::DiskError(_) | Operation::Qdevice(_)
            )
        });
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

/// The operations that start and continue programs. For `progress`, the nodes whose corosync is down are left out.
pub(super) fn revivals(
    goal: Goal,
    cluster: &dyn Nodes,
    programs: &Supervisor<'_>,
) -> Vec<Operation> {
    let runs = |node| {
        cluster
            .daemon_state(node)
            .is_some_and(|state| state != DaemonState::Down)
    };
    let is_due =
        |it: &Operation| goal == Goal::Eventually || it.target().is_some_and(|it| runs(it.node));
    programs.revivals().filter(is_due).collect()
}
