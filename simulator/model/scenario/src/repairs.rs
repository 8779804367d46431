//! What operations have broken around the nodes, and the operations that repair it.
//!
//! A run repairs this before its properties `progress` and `eventually`, and a search repairs it at the end of an episode.
//! The state of corosync itself follows from [`Operation::transition`].

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_engine::NodeId;

use crate::{DaemonState, Device, DeviceAction, DiskError, Errno, Link, Operation};

/// The faults of the network, the disks, the quorum devices and the requests.
#[derive(Clone, Debug, Default)]
pub struct Damage {
    /// The `[[fault]]`s that steps have switched on, the oldest first.
    pub faults: Vec<String>,
    /// The nodes whose disks may still fail.
    pub failing_disks: BTreeSet<NodeId>,
    /// Whether corosync-qnetd has been killed.
    pub is_qnetd_down: bool,
    /// The nodes whose quorum device is frozen.
    pub hung_devices: BTreeSet<NodeId>,
    /// The links that are cut, the oldest first.
    pub links_down: Vec<Link>,
    /// The groups of the last partition or cut; empty if the network is whole.
    pub groups: Vec<Vec<NodeId>>,
    /// Whether a node loses a share of its packets.
    pub loses_packets: bool,
}

impl Damage {
    /// Takes the effect of an operation into account.
    pub fn follow(&mut self, operation: &Operation) {
        match operation {
            Operation::FaultOn(name) if !self.faults.contains(name) => {
                self.faults.push(name.clone())
            }
            Operation::FaultOff(name) => self.faults.retain(|other| other != name),
            Operation::DiskError(error) => _ = self.failing_disks.insert(error.node),
            Operation::QnetdDown => self.is_qnetd_down = true,
            Operation::QnetdUp => self.is_qnetd_down = false,
            Operation::Qdevice(Device { node, action }) => match action {
                DeviceAction::Hang(true) => _ = self.hung_devices.insert(*node),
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
            Operation::Partition(groups) => self.groups.clone_from(groups),
            Operation::Cut(cut) => self.groups = vec![cut.from.clone(), cut.to.clone()],
            Operation::PacketLoss(_) => self.loses_packets = true,
            Operation::Heal => {
                self.groups.clear();
                self.loses_packets = false;
            }
            _ => {}
        }
        // A device ends with its node's corosync.
        let transition = operation.transition();
        if transition.to == Some(DaemonState::Down) || matches!(operation, Operation::Restart(_)) {
            self.hung_devices
                .retain(|node| !transition.nodes.contains(node));
        }
    }

    /// The operations that let the programs' requests and writes succeed again.
    pub fn call_repairs(&self) -> impl Iterator<Item = Operation> {
        let disks = self.failing_disks.iter().map(|&node| DiskError {
            node,
            error: Errno::Io,
            time: Duration::ZERO,
        });
        let faults = self.faults.iter().cloned().map(Operation::FaultOff);
        faults.chain(disks.map(Operation::DiskError))
    }

    /// The operation that starts corosync-qnetd, if it is down.
    pub fn server_repair(&self) -> Option<Operation> {
        self.is_qnetd_down.then_some(Operation::QnetdUp)
    }

    /// The operations that let frozen quorum devices continue.
    pub fn device_repairs(&self) -> impl Iterator<Item = Operation> {
        let action = DeviceAction::Hang(false);
        self.hung_devices
            .iter()
            .map(move |&node| Operation::Qdevice(Device { node, action }))
    }

    /// The operations that make the network whole.
    pub fn network_repairs(&self) -> impl Iterator<Item = Operation> {
        let heal = (self.loses_packets || !self.groups.is_empty()).then_some(Operation::Heal);
        heal.into_iter()
            .chain(self.links_down.iter().copied().map(Operation::LinkUp))
    }
}
