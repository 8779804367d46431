//! Knows which neighbours corosync's own packets would keep in each node's table.
//!
//! The simulated corosync sends none. A real one sends to each address of corosync.conf all the time,
//! so its node knows them before any program calls, and gives them up while no program does.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use quorate_scenario::NodeId;

use super::tcp::Kernels;
use crate::network::switch::{HardwareAddress, Switch};

/// The latest time in which a peer has answered a node's questions for its address.
#[derive(Clone, Copy, Debug)]
pub(super) struct Contact {
    pub(super) holder: HardwareAddress,
    pub(super) since: Duration,
    pub(super) lost_at: Option<Duration>,
    /// When the node's interface has come up again after that, with an empty table.
    pub(super) reset_at: Option<Duration>,
}

#[derive(Debug, Default)]
pub(super) struct Heartbeats {
    contacts: BTreeMap<(NodeId, IpAddr), Contact>,
    /// The nodes on which corosync runs.
    senders: BTreeSet<NodeId>,
    /// The nodes whose interface was down at the last update.
    down: BTreeSet<NodeId>,
    has_begun: bool,
    /// Whether the switch or a node has changed since the last update.
    pub(super) is_outdated: bool,
}

impl Heartbeats {
    pub(super) fn contact(&self, node: NodeId, address: IpAddr) -> Option<Contact> {
        self.contacts.get(&(node, address)).copied()
    }

    pub(super) fn update(
        &mut self,
        switch: &Switch,
        kernels: &Kernels,
        runs: &dyn Fn(NodeId) -> bool,
        now: Duration,
    ) {
        let senders = || kernels.keys().copied().filter(|node| runs(*node));
        if !std::mem::take(&mut self.is_outdated) && senders().eq(self.senders.iter().copied()) {
            return;
        }
        self.senders = senders().collect();
        // The cluster has formed on a whole network, before its nodes were attached.
        if !self.has_begun && !kernels.is_empty() {
            self.has_begun = true;
            self.follow(switch, |_, _, _| true, kernels, now);
        }
        self.follow(
            switch,
            |from, to, link| switch.lets_find(from, to, Some(link)),
            kernels,
            now,
        );
    }

    fn follow(
        &mut self,
        switch: &Switch,
        passes: impl Fn(NodeId, NodeId, usize) -> bool,
        kernels: &Kernels,
        now: Duration,
    ) {
        let mut answers = BTreeMap::new();
        for &node in self.senders.iter().filter(|node| kernels[node].is_up) {
            for (&peer, kernel) in kernels
                .iter()
                .filter(|(peer, it)| **peer != node && it.is_up)
            {
                let reached = switch.ports[&peer]
                    .addresses
                    .iter()
                    .filter(|&&(link, address)| {
                        kernel.has(address) && passes(node, peer, link) && passes(peer, node, link)
                    });
                answers.extend(reached.map(|(_, address)| ((node, *address), kernel.hardware)));
            }
        }
        self.contacts.retain(|key, contact| {
            if answers.get(key) != Some(&contact.holder) {
                contact.lost_at.get_or_insert(now);
            }
            if self.down.contains(&key.0) {
                contact.reset_at = Some(now);
            }
            let is_renewed = contact.lost_at.is_some() && answers.contains_key(key);
            self.senders.contains(&key.0) && !is_renewed
        });
        self.down = (self.senders.iter().copied())
            .filter(|node| !kernels[node].is_up)
            .collect();
        for (key, holder) in answers {
            self.contacts.entry(key).or_insert(Contact {
                holder,
                since: now,
                lost_at: None,
                reset_at: None,
            });
        }
    }
}
