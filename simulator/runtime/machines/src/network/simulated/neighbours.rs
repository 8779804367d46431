//! Finds the node that has an address which a program has added, as ARP would, in virtual time.
//!
//! A node remembers the answer for a while. So if an address moves without an announcement, the
//! others keep sending to its old holder, as on real nodes.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use quorate_scenario::NodeId;

use super::Kernel;
use crate::network::switch::{Endpoints, Switch};

/// How long a node trusts an entry. That is the mean of the kernel's random times.
const REACHABLE_TIME: Duration = Duration::from_secs(30);

#[derive(Debug, Default)]
pub(super) struct Neighbours {
    /// The holder that each node knows for an address, and since when.
    entries: BTreeMap<(NodeId, IpAddr), (NodeId, Duration)>,
}

impl Neighbours {
    pub(super) fn remove(&mut self, node: NodeId) {
        self.entries.retain(|(asking, _), _| *asking != node);
    }

    pub(super) fn learn(&mut self, node: NodeId, address: IpAddr, holder: NodeId, now: Duration) {
        self.entries.insert((node, address), (holder, now));
    }

    /// Returns the node to which `from` sends a packet with these addresses.
    pub(super) fn find(
        &mut self,
        switch: &Switch,
        kernels: &BTreeMap<NodeId, Kernel>,
        from: NodeId,
        ends: Endpoints,
        now: Duration,
    ) -> Option<NodeId> {
        let known = self.entries.get(&(from, ends.destination)).copied();
        if let Some((holder, _)) = known.filter(|(_, since)| now < *since + REACHABLE_TIME) {
            return Some(holder);
        }
        // The known holder is asked first.
        let known = known.map(|(holder, _)| holder).into_iter();
        let holder = known.chain(kernels.keys().copied()).find(|&node| {
            let has_it = |its: &Kernel| its.tables.has_address(ends.destination);
            node != from
                && kernels.get(&node).is_some_and(has_it)
                && switch.permits(from, node, Some(ends))
                && switch.permits(node, from, Some(ends))
        })?;
        self.learn(from, ends.destination, holder, now);
        Some(holder)
    }
}
