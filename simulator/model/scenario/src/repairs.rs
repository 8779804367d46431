//! Tracks which faults the steps of a scenario have left in place, and lists the operations that
//! repair them.
//!
//! Programs can only be expected to recover once the faults have ended. So a run makes repairs
//! before it checks `progress` and `eventually`, and a search makes them after each group of
//! failures that it generates.
//!
//! Whether corosync itself runs on a node is not tracked here. That follows from
//! [`Operation::transition`].

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_engine::NodeId;

use crate::{DaemonState, Device, DeviceAction, DiskError, Errno, Link, Operation};

/// The faults that steps have caused and not yet undone, such as partitions, failing disks and
/// frozen quorum devices.
#[derive(Clone, Debug, Default)]
pub struct OutstandingFaults {
    /// The names of the `[[fault]]` tables that steps have switched on with `fault_on` and not yet
    /// off, the oldest first.
    pub faults: Vec<String>,
    /// The nodes that have had a `disk_error`. Its duration is not tracked, so the disk may still
    /// fail.
    pub failing_disks: BTreeSet<NodeId>,
    pub is_qnetd_down: bool,
    pub hung_devices: BTreeSet<NodeId>,
    /// The links that are still down, in the order in which `link_down` has cut them.
    pub links_down: Vec<Link>,
    /// The groups of nodes that the last `partition` or `cut` has separated. The list is empty if
    /// there was none since the last `heal`.
    pub groups: Vec<Vec<NodeId>>,
    pub loses_packets: bool,
}

impl OutstandingFaults {
    /// Records the fault that an operation causes, or forgets the fault that it repairs.
    pub fn follow(&mut self, operation: &Operation) {
        match operation {
            Operation::FaultOn(name) if !self.faults.contains(name) => {
                self.faults.push(name.clone())
            }
            Operation::FaultOff(name) => self.faults.retain(|other| other != name),
            Operation::DiskError(error) => {
                self.failing_disks.insert(error.node);
            }
            Operation::QnetdDown => self.is_qnetd_down = true,
            Operation::QnetdUp => self.is_qnetd_down = false,
            // A frozen device needs no repair once it is resumed or has been stopped.
            Operation::Qdevice(Device { node, action }) => match action {
                DeviceAction::Hang(true) => {
                    self.hung_devices.insert(*node);
                }
                DeviceAction::Hang(false)
                | DeviceAction::Stop
                | DeviceAction::Unregister
                | DeviceAction::Enabled(false) => {
                    self.hung_devices.remove(node);
                }
                _ => {}
            },
            Operation::LinkDown(link) if !self.links_down.contains(link) => {
                self.links_down.push(*link)
            }
            Operation::LinkUp(link) => self.links_down.retain(|other| other != link),
            // Only the last partition or cut is remembered, because one `heal` ends them all.
            Operation::Partition(groups) => self.groups.clone_from(groups),
            Operation::Cut(cut) => self.groups = vec![cut.from.clone(), cut.to.clone()],
            Operation::PacketLoss(_) => self.loses_packets = true,
            // `heal` does not restore the links that `link_down` has cut.
            Operation::Heal => {
                self.groups.clear();
                self.loses_packets = false;
            }
            _ => {}
        }
        // A quorum device exits when its node's corosync ends, so it is no longer frozen.
        let transition = operation.transition();
        if transition.to == Some(DaemonState::Down) || matches!(operation, Operation::Restart(_)) {
            self.hung_devices
                .retain(|node| !transition.nodes.contains(node));
        }
    }

    /// Returns the operations that end all errors injected into the programs' corosync calls and
    /// disk writes.
    pub fn call_repairs(&self) -> impl Iterator<Item = Operation> {
        // A disk error with a duration of 0 ends the previous error.
        let disks = self.failing_disks.iter().map(|&node| DiskError {
            node,
            error: Errno::Io,
            time: Duration::ZERO,
        });
        let faults = self.faults.iter().cloned().map(Operation::FaultOff);
        faults.chain(disks.map(Operation::DiskError))
    }

    pub fn server_repair(&self) -> Option<Operation> {
        self.is_qnetd_down.then_some(Operation::QnetdUp)
    }

    pub fn device_repairs(&self) -> impl Iterator<Item = Operation> {
        let action = DeviceAction::Hang(false);
        self.hung_devices
            .iter()
            .map(move |&node| Operation::Qdevice(Device { node, action }))
    }

    pub fn network_repairs(&self) -> impl Iterator<Item = Operation> {
        let heal = (self.loses_packets || !self.groups.is_empty()).then_some(Operation::Heal);
        heal.into_iter()
            .chain(self.links_down.iter().copied().map(Operation::LinkUp))
    }
}
