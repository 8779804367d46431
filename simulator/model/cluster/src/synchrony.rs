//! Checks that nodes keep *extended virtual synchrony*, corosync's promise about the rings and
//! messages that they deliver with agreed order.
//!
//! The only input of the [`Checker`] is what each node receives: rings, and messages that their
//! senders have numbered consecutively. It can therefore judge real daemons as well as simulated
//! nodes. The reports of different nodes may be interleaved in any way. Each variant of
//! [`enum@Error`] states one rule.
//!
//! The rules allow the sides of a ring that breaks to receive different messages. After a message
//! is lost, a side may even go on to receive the messages of its own members
//! (`messages_deliver_to_app` in `totemsrp.c`).
//!
//! A *side* is a set of members that still reach each other, and a *transition* is a set of nodes
//! that move together from one ring to the next. For example, the ring {1, 2, 3} splits into {1, 2}
//! and {3}:
//!
//! ```text
//! node 1 has received  a b c
//! node 2 has received  a b c   must equal node 1, which makes the same transition
//! node 3 has received  a c     may lack b, but may not have c before a
//! ```
//!
//! To save memory, the checker stores one order of messages for each ring, and how far each member
//! has got in it. Only a member that has *diverged* from that order, like node 3, gets its own
//! list.

use std::collections::BTreeMap;

use quorate_engine::{NodeId, RingId};
use thiserror::Error;

/// Whenever a ring's list of messages has grown to a multiple of this length, the checker discards
/// the messages that all members have received.
const PRUNE_INTERVAL: usize = 4096;

/// A violation of extended virtual synchrony.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum Error {
    /// A ring must contain the node that reports it, have the same members on all nodes, and have a
    /// higher sequence number than that node's previous ring.
    #[error("node {node} received ring {ring} out of order, or with the wrong members")]
    Ring { node: u32, ring: RingId },
    /// A node's report of which nodes came with it from its previous ring contradicts another
    /// report. Nodes that enter a ring together must agree on which nodes those are, and must come
    /// from the same ring.
    #[error("node {node} disagrees on which nodes have entered ring {ring} together")]
    Transition { node: u32, ring: RingId },
    /// Nodes that enter a ring together must have received the same messages in their previous
    /// ring.
    #[error("nodes {node} and {other} entered ring {ring} together with different messages")]
    Atomicity { node: u32, other: u32, ring: RingId },
    /// All nodes must receive a message in the same ring, and its sender must be a member of that
    /// ring.
    #[error("node {node} received message {number} of node {sender} in the wrong ring")]
    WrongRing { node: u32, sender: u32, number: u64 },
    /// A sender's messages must arrive once and in order. No message may be missing while the
    /// sender stays in the receiver's rings.
    #[error("node {node} received message {number} of node {sender} after its message {last}")]
    SenderOrder {
        node: u32,
        sender: u32,
        number: u64,
        last: u64,
    },
    /// Any two nodes that both receive two messages must receive them in the same order.
    #[error("nodes {node} and {other} received messages of ring {ring} in different orders")]
    TotalOrder { node: u32, other: u32, ring: RingId },
}

/// A sender's node id, and the number that the sender has given its message.
type MessageId = (u32, u64);

/// A ring id as its representative and its sequence number, which can be the key of a map.
type SortableRingId = (u32, u64);

/// Checks the rings and messages that nodes report against the rules of extended virtual synchrony.
/// After the checker has returned an error, its further results mean nothing.
#[derive(Clone, Debug, Default)]
pub struct Checker {
    nodes: BTreeMap<u32, NodeHistory>,
    /// The history of each ring, which is kept until all members have entered and left that ring.
    rings: BTreeMap<SortableRingId, RingHistory>,
}

/// What the checker remembers of one running node: its present ring, and the last message from each
/// sender.
#[derive(Clone, Debug, Default)]
struct NodeHistory {
    ring: Option<SortableRingId>,
    /// By sender, the number of the last message that this node has received, and whether the
    /// sender has been in all of this node's rings since. If it has, its next message must follow
    /// without a gap.
    last: BTreeMap<u32, (u64, bool)>,
}

/// What the members of one ring have reported: with whom they entered the ring, and which messages
/// they have received in it.
#[derive(Clone, Debug, Default)]
struct RingHistory {
    members: Vec<u32>,
    transitions: Vec<Transition>,
    /// For each node, the index of its entry in `transitions`. The map reveals reports that
    /// contradict each other.
    transition_of: BTreeMap<u32, usize>,
    /// The ring's messages, in the order in which they were first reported.
    order: Vec<MessageId>,
    /// For each member, how many of the first messages in `order` it has received. The count stops
    /// rising once the member has diverged.
    counts: BTreeMap<u32, usize>,
    /// The messages of each member that has diverged.
    diverged: BTreeMap<u32, Vec<MessageId>>,
    /// For each sender, the lowest and the highest number of its messages that were delivered in
    /// this ring. This reveals a message that is delivered in two rings.
    numbers: BTreeMap<u32, (u64, u64)>,
    /// The number of members that have left the ring or have stopped.
    left: usize,
}

/// The report of the first node that has made a transition (corosync's transitional membership),
/// with which the other nodes' reports must agree.
#[derive(Clone, Debug)]
struct Transition {
    reporter: u32,
    from: Option<SortableRingId>,
    nodes: Vec<u32>,
}

impl Checker {
    /// Checks and records that `node` has entered a ring.
    ///
    /// `stayed` is corosync's transitional ring: the members that have been with `node` since the
    /// last ring that it reported. It is empty after the node's start. Both `members` and `stayed`
    /// must be ascending.
    ///
    /// # Errors
    ///
    /// If the report violates a rule of extended virtual synchrony.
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
            *has_stayed &= contains(stayed, *sender);
        }
        // Take the ring's history out of the map, so that it can change while the old ring's is
        // read.
        let mut new = self.rings.remove(&key).unwrap_or_else(|| RingHistory {
            members: members.to_vec(),
            ..RingHistory::default()
        });
        let is_repeated = new.counts.insert(node, 0).is_some();
        let is_lower = from.is_some_and(|(_, seq)| ring.seq <= seq);
        if is_repeated || is_lower || new.members != members || !contains(members, node) {
            return Err(Error::Ring { node, ring });
        }
        // Compare the node with the first node that made the same transition. Both must have
        // received the same messages in the old ring.
        let old = from.and_then(|from| self.rings.get(&from));
        // A node that has just started counts as coming from a ring of its own.
        let alone = [node];
        let nodes = if from.is_none() && stayed.is_empty() {
            &alone
        } else {
            stayed
        };
        let old_members: &[u32] = old.map_or(&alone[..], |old| &old.members[..]);
        let transition = new.transition(node, from, nodes, old_members);
        let other = transition.ok_or(Error::Transition { node, ring })?;
        if old.is_some_and(|old| old.received(node) != old.received(other)) {
            return Err(Error::Atomicity { node, other, ring });
        }
        self.rings.insert(key, new);
        self.leave(from);
        Ok(())
    }

    /// Checks and records that `node` has received the message with this `number` from `sender`.
    ///
    /// # Errors
    ///
    /// If the delivery violates a rule of extended virtual synchrony.
    pub fn message(&mut self, node: u32, sender: u32, number: u64) -> Result<(), Error> {
        let receiver = self.nodes.entry(node).or_default();
        let previous = receiver.last.insert(sender, (number, true));
        if let Some((last, has_stayed)) = previous
            && (number <= last || (has_stayed && number - last > 1))
        {
            return Err(Error::SenderOrder {
                node,
                sender,
                number,
                last,
            });
        }
        let wrong_ring = Error::WrongRing {
            node,
            sender,
            number,
        };
        let key = receiver.ring.ok_or(wrong_ring.clone())?;
        // The message is in the wrong ring if another ring has carried it, or if its sender is not
        // a member of this one.
        let has_it = |ring: &RingHistory| {
            ring.numbers
                .get(&sender)
                .is_some_and(|&(low, high)| (low..=high).contains(&number))
        };
        let is_elsewhere = self
            .rings
            .iter()
            .any(|(other, ring)| *other != key && has_it(ring));
        let history = self
            .rings
            .get_mut(&key)
            .filter(|ring| !is_elsewhere && contains(&ring.members, sender));
        let history = history.ok_or(wrong_ring)?;
        history.receive(node, (sender, number)).map_err(|other| {
            let (representative, seq) = key;
            let ring = RingId {
                node: NodeId(representative),
                seq,
            };
            Error::TotalOrder { node, other, ring }
        })
    }

    /// Records that a node's corosync has ended, so that its next ring counts as the first after a
    /// start.
    pub fn stopped(&mut self, node: u32) {
        let ring = self.nodes.remove(&node).and_then(|receiver| receiver.ring);
        self.leave(ring);
    }

    /// Counts one more member as having left the ring `key`, and discards the ring once all have
    /// left.
    fn leave(&mut self, key: Option<SortableRingId>) {
        let Some(key) = key else { return };
        let Some(ring) = self.rings.get_mut(&key) else {
            return;
        };
        ring.left += 1;
        if ring.left == ring.members.len() {
            self.rings.remove(&key);
        }
    }
}

impl RingHistory {
    /// Checks and records a node's report that it has moved from the ring `from` into this ring
    /// together with `nodes`. `old_members` are the members of `from`.
    ///
    /// Returns the first node that made the same report, so that the caller can check that both
    /// have received the same messages. Returns `None` if the report contradicts another one, or
    /// names a node that is not in both rings.
    fn transition(
        &mut self,
        node: u32,
        from: Option<SortableRingId>,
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
        if !contains(nodes, node) {
            return None;
        }
        // Each of `nodes` must be in both rings, and in no other transition.
        for &other in nodes {
            if !contains(old_members, other) || !contains(&self.members, other) {
                return None;
            }
            let earlier_transition = self.transition_of.insert(other, index);
            if earlier_transition.is_some() {
                return None;
            }
        }
        Some(node)
    }

    /// Returns the messages that `node` has received in this ring, in order. Old messages that all
    /// members have received may be missing, because `forget_common` discards them.
    fn received(&self, node: u32) -> &[MessageId] {
        match self.diverged.get(&node) {
            Some(messages) => messages,
            None => &self.order[..self.counts.get(&node).copied().unwrap_or(0)],
        }
    }

    /// Records that a member has received a message. If another member has received the messages in
    /// a conflicting order, returns that member as the error.
    fn receive(&mut self, node: u32, message: MessageId) -> Result<(), u32> {
        let (sender, number) = message;
        let (lowest, highest) = self.numbers.entry(sender).or_insert((number, number));
        *lowest = number.min(*lowest);
        *highest = number.max(*highest);
        let count = self.counts.entry(node).or_default();
        // The node has diverged already, or diverges with this message, or follows the common order
        // and extends it if it is the first to get this far.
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
        // Skipping messages is allowed. It is an error only if this node already has a message that
        // another member received after the present message.
        let own = self.received(node);
        let contradicts = |other: &u32| {
            let theirs = self.received(*other).iter();
            let mut later = theirs.skip_while(|&&m| m != message).skip(1);
            later.any(|later| own.contains(later))
        };
        let conflicting = self.counts.keys().copied().find(contradicts);
        conflicting.map_or(Ok(()), Err)
    }

    /// Discards, from time to time, the messages that all members have received, so that the memory
    /// of a long-lived ring stays bounded.
    fn forget_common(&mut self) {
        if self.order.len().is_multiple_of(PRUNE_INTERVAL)
            && self.diverged.is_empty()
            && self.counts.len() == self.members.len()
        {
            let common = self.counts.values().copied().min().unwrap_or(0);
            self.order.drain(..common);
            self.counts.values_mut().for_each(|count| *count -= common);
        }
    }
}

fn contains(ascending: &[u32], node: u32) -> bool {
    ascending.binary_search(&node).is_ok()
}
