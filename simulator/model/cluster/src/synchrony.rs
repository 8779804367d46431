//! A checker of extended virtual synchrony, as corosync provides it with agreed order.
//!
//! Its only input is what each node receives: rings, and messages that their senders have numbered
//! one by one. It therefore judges real daemons as well as simulated ones. The reports of different
//! nodes may be interleaved in any way. Each [`enum@Error`] is one rule.
//!
//! The sides of a ring that breaks may receive different messages, and after a lost one a side
//! still receives those of its own members (`messages_deliver_to_app` in `totemsrp.c`).

use std::collections::BTreeMap;

use quorate_engine::{NodeId, RingId};
use thiserror::Error;

/// The number of messages from which those that all members have received are forgotten.
const PRUNE_INTERVAL: usize = 4096;

/// A violated rule.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum Error {
    /// A ring contains its receiver, has the same members for all, and follows a lower one.
    #[error("node {node} received ring {ring} out of order, or with the wrong members")]
    Ring { node: u32, ring: RingId },
    /// Nodes that say that they enter a ring together agree on that, and come from the same one.
    #[error("node {node} disagrees on which nodes have entered ring {ring} together")]
    Transition { node: u32, ring: RingId },
    /// Nodes that enter a ring together have received the same messages in their last one.
    #[error("nodes {node} and {other} entered ring {ring} together with different messages")]
    Atomicity { node: u32, other: u32, ring: RingId },
    /// All nodes receive a message in the same ring, and its sender is a member of it.
    #[error("node {node} received message {number} of node {sender} in the wrong ring")]
    WrongRing { node: u32, sender: u32, number: u64 },
    /// A sender's messages arrive once and in order, and all of them while it stays with the
    /// receiver.
    #[error("node {node} received message {number} of node {sender} after its message {last}")]
    SenderOrder {
        node: u32,
        sender: u32,
        number: u64,
        last: u64,
    },
    /// Two nodes that receive two messages receive them in the same order.
    #[error("nodes {node} and {other} received messages of ring {ring} in different orders")]
    TotalOrder { node: u32, other: u32, ring: RingId },
}

/// A sender and its number.
type MessageId = (u32, u64);
type RingKey = (u32, u64);

/// Examines the rings and messages of all nodes. After an error its state is undefined.
#[derive(Clone, Debug, Default)]
pub struct Checker {
    nodes: BTreeMap<u32, NodeHistory>,
    /// Until all members have entered and left it.
    rings: BTreeMap<RingKey, RingHistory>,
}

#[derive(Clone, Debug, Default)]
struct NodeHistory {
    ring: Option<RingKey>,
    /// The last number of each sender, and whether it has stayed with this node since.
    last: BTreeMap<u32, (u64, bool)>,
}

#[derive(Clone, Debug, Default)]
struct RingHistory {
    members: Vec<u32>,
    transitions: Vec<Transition>,
    /// For each node that a transition names, its index.
    transition_of: BTreeMap<u32, usize>,
    /// The messages in the order of their first reports.
    order: Vec<MessageId>,
    /// How many of them each member has received, unless it is in `diverged`.
    counts: BTreeMap<u32, usize>,
    diverged: BTreeMap<u32, Vec<MessageId>>,
    /// The lowest and the highest number of each sender.
    numbers: BTreeMap<u32, (u64, u64)>,
    left: usize,
}

/// Nodes that enter a ring together, as the first of them has reported.
#[derive(Clone, Debug)]
struct Transition {
    reporter: u32,
    from: Option<RingKey>,
    nodes: Vec<u32>,
}

impl Checker {
    /// A node has entered a ring. `stayed` is its transitional ring: the members that have not left
    /// since the last ring that it reported; none after its start. Both lists are ascending.
    ///
    /// # Errors
    ///
    /// If that violates a rule.
    pub fn ring(
        &mut self,
        node: u32,
        ring: RingId,
        members: &[u32],
        stayed: &[u32],
    ) -> Result<(), Error> {
        let key = (ring.node.0, ring.seq);
        let receiver = self.nodes.entry(node).or_default();
        let from = receiver.ring.replace(key);
        for (sender, (_, has_stayed)) in &mut receiver.last {
            *has_stayed &= has(stayed, *sender);
        }
        let mut new = self.rings.remove(&key).unwrap_or_else(|| RingHistory {
            members: members.to_vec(),
            ..RingHistory::default()
        });
        let is_repeated = new.counts.insert(node, 0).is_some();
        let is_lower = from.is_some_and(|(_, seq)| ring.seq <= seq);
        if is_repeated || is_lower || new.members != members || !has(members, node) {
            return Err(Error::Ring { node, ring });
        }
        let old = from.and_then(|from| self.rings.get(&from));
        let alone = [node];
        let nodes = if from.is_none() && stayed.is_empty() {
            &alone
        } else {
            stayed
        };
        let transition = new.transition(node, from, nodes, old.map_or(&alone, |old| &old.members));
        let other = transition.ok_or(Error::Transition { node, ring })?;
        if old.is_some_and(|old| old.received(node) != old.received(other)) {
            return Err(Error::Atomicity { node, other, ring });
        }
        self.rings.insert(key, new);
        self.leave(from);
        Ok(())
    }

    /// A node has received a message.
    ///
    /// # Errors
    ///
    /// If that violates a rule.
    pub fn message(&mut self, node: u32, sender: u32, number: u64) -> Result<(), Error> {
        let receiver = self.nodes.entry(node).or_default();
        if let Some((last, has_stayed)) = receiver.last.insert(sender, (number, true)) {
            if number <= last || (has_stayed && number - last > 1) {
                return Err(Error::SenderOrder {
                    node,
                    sender,
                    number,
                    last,
                });
            }
        }
        let wrong_ring = Error::WrongRing {
            node,
            sender,
            number,
        };
        let key = receiver.ring.ok_or(wrong_ring.clone())?;
        let has_it = |ring: &RingHistory| {
            ring.numbers
                .get(&sender)
                .is_some_and(|&(low, high)| (low..=high).contains(&number))
        };
        let is_elsewhere = self
            .rings
            .iter()
            .any(|(other, ring)| *other != key && has_it(ring));
        let ring = self
            .rings
            .get_mut(&key)
            .filter(|ring| !is_elsewhere && has(&ring.members, sender));
        ring.ok_or(wrong_ring)?
            .receive(node, (sender, number))
            .map_err(|other| {
                let ring = RingId {
                    node: NodeId(key.0),
                    seq: key.1,
                };
                Error::TotalOrder { node, other, ring }
            })
    }

    /// A node's corosync has ended.
    pub fn stopped(&mut self, node: u32) {
        let ring = self.nodes.remove(&node).and_then(|receiver| receiver.ring);
        self.leave(ring);
    }

    fn leave(&mut self, key: Option<RingKey>) {
        let Some((key, ring)) = key.and_then(|key| Some((key, self.rings.get_mut(&key)?))) else {
            return;
        };
        ring.left += 1;
        if ring.left == ring.members.len() {
            self.rings.remove(&key);
        }
    }
}

impl RingHistory {
    /// Returns the first node that has reported the same transition, or `None` if it is impossible.
    fn transition(
        &mut self,
        node: u32,
        from: Option<RingKey>,
        nodes: &[u32],
        old_members: &[u32],
    ) -> Option<u32> {
        if let Some(&index) = self.transition_of.get(&node) {
            let known = &self.transitions[index];
            return (known.from == from && known.nodes == nodes).then_some(known.reporter);
        }
        let index = self.transitions.len();
        self.transitions.push(Transition {
            reporter: node,
            from,
            nodes: nodes.to_vec(),
        });
        let is_possible = |&other: &u32| {
            has(old_members, other)
                && has(&self.members, other)
                && self.transition_of.insert(other, index).is_none()
        };
        (has(nodes, node) && nodes.iter().all(is_possible)).then_some(node)
    }

    fn received(&self, node: u32) -> &[MessageId] {
        match self.diverged.get(&node) {
            Some(messages) => messages,
            None => &self.order[..self.counts.get(&node).copied().unwrap_or(0)],
        }
    }

    /// Fails with a member that has received messages in another order.
    fn receive(&mut self, node: u32, message: MessageId) -> Result<(), u32> {
        let (sender, number) = message;
        let range = self.numbers.entry(sender).or_insert((number, number));
        *range = (range.0.min(number), range.1.max(number));
        let count = self.counts.entry(node).or_default();
        if let Some(messages) = self.diverged.get_mut(&node) {
            messages.push(message);
        } else if self.order.get(*count).is_some_and(|next| *next != message) {
            self.diverged
                .insert(node, [&self.order[..*count], &[message]].concat());
        } else {
            *count += 1;
            if *count > self.order.len() {
                self.order.push(message);
                self.forget_common();
            }
        }
        if self.diverged.is_empty() {
            return Ok(());
        }
        let own = self.received(node);
        let contradicts = |other: &u32| {
            let mut later = self
                .received(*other)
                .iter()
                .skip_while(|&&m| m != message)
                .skip(1);
            later.any(|later| own.contains(later))
        };
        self.counts
            .keys()
            .copied()
            .find(contradicts)
            .map_or(Ok(()), Err)
    }

    fn forget_common(&mut self) {
        if self.order.len() % PRUNE_INTERVAL == 0
            && self.diverged.is_empty()
            && self.counts.len() == self.members.len()
        {
            let common = self.counts.values().copied().min().unwrap_or(0);
            self.order.drain(..common);
            self.counts.values_mut().for_each(|count| *count -= common);
        }
    }
}

fn has(ascending: &[u32], node: u32) -> bool {
    ascending.binary_search(&node).is_ok()
}
