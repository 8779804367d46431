//! Totally ordered deliveries of CPG that have not been applied yet.

use std::collections::VecDeque;

use crate::types::{Address, Reason};
use crate::wire::Message;

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Delivery {
    Message {
        from: Address,
        message: Message,
    },
    Configuration {
        left: Vec<(Address, Reason)>,
        joined: Vec<(Address, Reason)>,
    },
    Ring {
        ring: u64,
        nodes: Vec<u32>,
    },
}

/// A new ring and the group changes that it caused. CPG reports the group changes first.
#[derive(Debug)]
pub(crate) struct RingChange {
    /// The position after the change.
    pub(crate) end: u64,
    pub(crate) ring: u64,
    pub(crate) nodes: Vec<u32>,
    /// Whether the ring brought in processes from other rings.
    pub(crate) merge: bool,
}

/// What the queue begins with. A plain delivery can be applied at once, whereas the group changes
/// that a new ring has caused are applied together with that ring.
#[derive(Debug)]
pub(crate) enum Front {
    Nothing,
    /// A message, or a process that joined or left without a new ring.
    Plain,
    /// Group changes that a new ring has caused. CPG has not delivered that ring yet.
    Incomplete,
    Ring(RingChange),
}

/// The maximum number of queued deliveries, beyond which this process leaves the group. Members
/// wait for the results of their calls, so the limit is exceeded only if a member floods the group
/// while a ring waits for its quorum result or for a merge.
const MAX_DELIVERIES: usize = 1 << 17;

/// A queue whose positions are numbered since the machine's start.
#[derive(Debug, Default, Clone, PartialEq, Eq, Hash)]
pub(crate) struct DeliveryQueue {
    entries: VecDeque<Delivery>,
    /// The position of the first delivery.
    first: u64,
}

impl DeliveryQueue {
    pub(crate) fn push(&mut self, entry: Delivery) {
        self.entries.push_back(entry);
    }

    pub(crate) fn is_full(&self) -> bool {
        self.entries.len() > MAX_DELIVERIES
    }

    pub(crate) fn pop(&mut self) -> Option<Delivery> {
        let entry = self.entries.pop_front()?;
        self.first += 1;
        Some(entry)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Delivery> {
        self.entries.iter()
    }

    /// The deliveries from `position` on.
    pub(crate) fn since(&self, position: u64) -> impl Iterator<Item = &Delivery> {
        self.iter()
            .skip(position.saturating_sub(self.first) as usize)
    }

    pub(crate) fn first(&self) -> u64 {
        self.first
    }

    /// The position that the next delivery will have.
    pub(crate) fn end(&self) -> u64 {
        self.first + self.entries.len() as u64
    }

    /// Drops the deliveries before `position`.
    pub(crate) fn skip_to(&mut self, position: u64) {
        while self.first < position && self.pop().is_some() {}
    }

    pub(crate) fn front(&self) -> Front {
        let of_ring = |changes: &[(Address, Reason)]| changes.iter().any(|(_, r)| r.is_of_ring());
        match self.entries.front() {
            None => return Front::Nothing,
            Some(Delivery::Message { .. }) => return Front::Plain,
            Some(Delivery::Configuration { left, joined })
                if !of_ring(left) && !of_ring(joined) =>
            {
                return Front::Plain;
            }
            Some(_) => {}
        }
        let mut change = RingChange {
            end: self.first,
            ring: 0,
            nodes: Vec::new(),
            merge: false,
        };
        for entry in &self.entries {
            change.end += 1;
            match entry {
                Delivery::Message { .. } => {}
                Delivery::Configuration { joined, .. } => {
                    change.merge |= joined.iter().any(|(_, reason)| *reason == Reason::NodeUp);
                }
                Delivery::Ring { ring, nodes } => {
                    change.ring = *ring;
                    change.nodes.clone_from(nodes);
                    return Front::Ring(change);
                }
            }
        }
        Front::Incomplete
    }
}
