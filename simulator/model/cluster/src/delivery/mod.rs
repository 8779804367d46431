//! Delivers the messages of cpg, votequorum and cfg to all members of a ring, in one total order.
//!
//! Only the member that has the token may send, and a *round* is one trip of the token past all
//! members. A message waits in its node's [`SendQueue`] until the token arrives. It then gets its
//! place in the ring's [`TotalOrder`], and is delivered to the [`Services`] of all members before
//! the token returns. Any reply to the message is sent in the next round. A round is an
//! [`Event::Rotate`], which is scheduled only while there is something to send, so an idle ring
//! costs nothing.
//!
//! A ring is *stalled* while its token does not circulate, usually because it has lost a member,
//! and *working* otherwise. With *ring races*, the seed decides what real clusters leave to chance.
//! A message then reaches its sender first, and is in [`Transit`] to the other members for a while.
//! If the ring breaks meanwhile, [`broken_ring`] decides who receives the message.

mod broken_ring;
mod counters;
mod order;
mod send_queue;
mod token;
mod transit;

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_engine::NodeId;
use quorate_random::Rng;

use crate::event_queue::{Event, EventQueue};
use crate::membership::{Membership, NewRing, RecordedRing, Ring, RingKey};
use crate::network::Network;
use crate::node::{Node, PerNode};
use crate::services::{Phase, Services, TotemMessage};
use broken_ring::LastToken;
pub use counters::Counters;
use order::{OrderEntry, TotalOrder};
use send_queue::SendQueue;
use transit::Transit;

/// The shortest time that a round takes. Each round takes a random time between this and twice as
/// much.
const TOKEN_ROTATION: Duration = Duration::from_micros(100);

/// The odds, one in this many, that the messages of a round are delayed as if by a retransmission.
/// They then take up to [`slow_round`] to arrive. This applies only with ring races.
const SLOW_ROUND_ODDS: u64 = 8;

/// Returns the longest time that a round's messages take to arrive if a retransmission delays them.
fn slow_round(ring: &Ring, cx: &DeliveryContext<'_>) -> Duration {
    Duration::from_millis(10).min(cx.services.timing(ring.members[0]).token / 100)
}

pub(crate) struct DeliveryContext<'a> {
    pub(crate) network: &'a Network,
    pub(crate) membership: &'a Membership,
    pub(crate) services: &'a mut Services,
    pub(crate) events: &'a mut EventQueue,
}

/// The state of delivery on one ring.
#[derive(Clone, Debug)]
struct Traffic {
    order: TotalOrder,
    transit: Transit,
    /// Whether an [`Event::Rotate`] is scheduled for this ring.
    is_rotating: bool,
    /// Whether the ring's next `Event::Rotate` is the arrival of the messages in transit, and not a
    /// new round.
    is_arriving: bool,
    /// Whether the ring was stalled when [`Delivery::rings_changed`] last ran. The next call
    /// compares with it to find the rings that have just stalled or recovered.
    is_stalled: bool,
    /// The token of a stalled ring, with which some members can still send once. `None` after that,
    /// and without ring races.
    last_token: Option<LastToken>,
}

/// Totem's ordered multicast for a whole cluster: each node's send queue, and the messages that are
/// under way in each ring.
#[derive(Clone, Debug)]
pub(crate) struct Delivery {
    queues: PerNode<SendQueue>,
    counters: PerNode<Counters>,
    rings: BTreeMap<RingKey, Traffic>,
    /// The generator for the order of messages. It is separate from the event queue's generator, so
    /// that choosing an order does not shift the random times of other events.
    rng: Rng,
    /// Copies of the last messages that the nodes in [`RecordedRing::senders_before`] have sent on
    /// their old ring, for the repetition of a real cluster's rings. The copies outlast the first
    /// delivery, because the members of another new ring may have to receive them too.
    sent_before: BTreeMap<Node, Vec<OrderEntry>>,
}

impl Delivery {
    pub(crate) fn new(seed: u64) -> Self {
        Delivery {
            queues: PerNode::default(),
            counters: PerNode::default(),
            rings: BTreeMap::new(),
            // The inverted seed gives other numbers than the event queue's generator.
            rng: Rng::new(!seed),
            sent_before: BTreeMap::new(),
        }
    }

    pub(crate) fn add(&mut self, id: NodeId) {
        self.queues.add(id, SendQueue::default());
        self.counters.add(id, Counters::default());
    }

    /// Discards the queued messages and the counters of a node whose corosync has ended.
    pub(crate) fn stopped(&mut self, node: Node) {
        self.queues[node] = SendQueue::default();
        self.counters[node] = Counters::default();
    }

    pub(crate) fn counters(&self, node: Node) -> Counters {
        self.counters[node]
    }

    /// Returns the number of votequorum's messages that wait for the token on a node.
    pub(crate) fn backlog(&self, node: Node) -> usize {
        self.queues[node].backlog
    }

    pub(crate) fn is_flow_controlled(&self, node: Node, now: Duration) -> bool {
        self.queues[node].is_flow_controlled(now)
    }

    pub(crate) fn is_full(&self, node: Node, now: Duration) -> bool {
        self.queues[node].is_full(now)
    }

    /// Makes a node's send queue count as full up to the time `until`, or until the node stops.
    pub(crate) fn fill_queue(&mut self, node: Node, until: Duration) {
        let full_until = &mut self.queues[node].full_until;
        *full_until = until.max(*full_until);
    }

    /// Returns whether any node's send queue still counts as full because of [`Self::fill_queue`].
    pub(crate) fn has_filled_queue(&self, now: Duration) -> bool {
        self.queues.values().any(|queue| now < queue.full_until)
    }

    pub(crate) fn is_synchronized(&self, ring: &Ring) -> bool {
        let traffic = &self.rings[&ring.key];
        traffic.order.is_synchronized() && !traffic.transit.ends_phase()
    }

    /// Returns whether the next ring must wait until `ring` has synchronized. That applies only
    /// while a real cluster's rings are repeated, and only if the real ring synchronized. A stalled
    /// ring is never waited for.
    pub(crate) fn will_synchronize(&self, ring: &Ring) -> bool {
        !ring.is_stalled() && self.rings[&ring.key].order.will_synchronize()
    }

    /// Returns whether a working ring has synchronized and has delivered all its messages.
    pub(crate) fn is_idle(&self, ring: &Ring) -> bool {
        self.is_synchronized(ring) && !self.rings[&ring.key].is_rotating
    }

    /// Sets up delivery for a ring that has just formed, and starts its synchronization, the
    /// exchange of the services' state. If the ring repeats a real cluster's ring, `recorded` gives
    /// the order in which the members are to send.
    pub(crate) fn install(
        &mut self,
        new: &NewRing,
        recorded: Option<RecordedRing>,
        cx: &mut DeliveryContext<'_>,
    ) {
        let ring = &new.ring;
        let traffic = Traffic {
            order: TotalOrder::new(ring, recorded, cx.events.now()),
            transit: Transit::default(),
            is_rotating: false,
            is_arriving: false,
            is_stalled: false,
            last_token: None,
        };
        self.rings.insert(ring.key, traffic);
        let ids = ring.member_ids();
        for (&member, before) in ring.members.iter().zip(&new.before) {
            let counters = &mut self.counters[member];
            counters.rings += 1;
            counters.rings_as_representative += u64::from(member.id() == ring.id.node);
            // `stayed` is corosync's transitional ring: the members that come from the same ring as
            // this member. It is empty for a node that has just started.
            let mut stayed = Vec::new();
            if before.ring.is_some() {
                self.queues[member].on_ring_broken();
                let together = ids
                    .iter()
                    .zip(&new.before)
                    .filter(|(_, other)| other.ring == before.ring);
                stayed.extend(together.map(|(id, _)| id.0));
            }
            self.queues[member].on_new_ring();
            cx.services
                .on(member, cx.events)
                .sync_init(ring.id, &ids, stayed);
        }
        self.collect(cx);
    }

    /// Forgets the rings that have ended, decides where the token of a newly stalled ring is, and
    /// resumes sending on a ring that works again.
    pub(crate) fn rings_changed(&mut self, cx: &mut DeliveryContext<'_>) {
        let mut changed = Vec::new();
        self.rings.retain(|key, traffic| {
            let Some(ring) = cx.membership.ring(*key) else {
                return false;
            };
            if traffic.is_stalled != ring.is_stalled() {
                traffic.is_stalled = ring.is_stalled();
                let has_last_token = ring.is_stalled() && cx.events.has_ring_races;
                traffic.last_token =
                    has_last_token.then(|| LastToken::new(ring, &mut self.rng, cx));
                changed.push(ring);
            }
            true
        });
        for ring in changed {
            self.wake(ring, cx.events);
        }
    }

    /// Moves the messages that the services want to multicast into the send queues, and schedules
    /// the rounds that will send them.
    pub(crate) fn collect(&mut self, cx: &mut DeliveryContext<'_>) {
        for (node, message) in cx.services.outbox.to_totem.drain(..) {
            self.queues[node].push(message);
            if let Some(ring) = cx.membership.ring_of(node) {
                self.wake(ring, cx.events);
            }
        }
    }

    /// Schedules a ring's next round, if the ring has a token and something to send or to receive.
    fn wake(&mut self, ring: &Ring, events: &mut EventQueue) {
        let traffic = self.rings.get_mut(&ring.key);
        let Some(traffic) = traffic.filter(|traffic| !traffic.is_rotating) else {
            return;
        };
        let now = events.now();
        let has_token =
            !ring.is_stalled() || traffic.last_token.is_some_and(|token| token.exists(now));
        let sends = |&member: &Node| !self.queues[member].is_empty();
        let is_awaited = traffic.order.awaits_token() || traffic.transit.len() > 0;
        if has_token && (is_awaited || ring.members.iter().any(sends)) {
            traffic.is_rotating = true;
            traffic.order.wake(now, &mut self.rng);
            let delay = TOKEN_ROTATION + events.rng.below(TOKEN_ROTATION);
            events.schedule_in(delay, Event::Rotate(ring.key));
        }
    }

    /// Handles an [`Event::Rotate`]. If some members of a working ring still lack messages that
    /// were sent, they receive them. Otherwise that ring runs its next round.
    pub(crate) fn rotate(&mut self, key: RingKey, cx: &mut DeliveryContext<'_>) {
        let (Some(ring), Some(traffic)) = (cx.membership.ring(key), self.rings.get_mut(&key))
        else {
            return;
        };
        traffic.is_rotating = false;
        let is_arriving = std::mem::take(&mut traffic.is_arriving);
        if ring.is_stalled() {
            return self.rotate_broken(ring, is_arriving, cx);
        }
        // The previous round's messages must reach all members before the next round begins.
        match traffic.transit.len() {
            0 => self.round(ring, cx),
            count => self.catch_up(ring, &ring.members, count, cx),
        }
        self.wake(ring, cx.events);
    }

    /// Runs a round on a working ring, in which each member sends its queued messages. Normally all
    /// members receive them at once. With ring races only the sender does, and the others receive
    /// them later.
    fn round(&mut self, ring: &Ring, cx: &mut DeliveryContext<'_>) {
        let Some(traffic) = self.rings.get_mut(&ring.key) else {
            return;
        };
        // A command such as a reload or a kill changes the network, so it must reach all members at
        // once.
        let (mut sent, mut has_command) = (0, false);
        let entries = traffic.order.round(cx.events.now(), &mut self.rng, |from| {
            let messages = self.queues[from].take();
            self.counters[from].sent += messages.len() as u64;
            sent += messages.len() as u64;
            has_command |= messages.iter().any(TotemMessage::is_command);
            messages
        });
        for &member in &*ring.members {
            self.counters[member].received += sent;
            self.counters[member].tokens += 1;
        }
        let has_nothing_to_race = entries.is_empty() || ring.members.len() == 1;
        if !cx.events.has_ring_races || has_command || has_nothing_to_race {
            return self.deliver(&entries, &ring.members, cx);
        }
        // The messages arrive at a later event, and the ring may break before that.
        traffic.transit.extend(entries);
        traffic.is_rotating = true;
        traffic.is_arriving = true;
        let limit = if self.rng.one_in(SLOW_ROUND_ODDS) {
            slow_round(ring, cx)
        } else {
            TOKEN_ROTATION
        };
        let delay = TOKEN_ROTATION / 2 + self.rng.below(limit);
        cx.events.schedule_in(delay, Event::Rotate(ring.key));
        // A sender does not wait for the others: it receives everything up to its own last message.
        for (sender, count) in traffic.transit.senders() {
            self.catch_up(ring, &[sender], count, cx);
        }
    }

    /// Delivers the first `count` entries in transit (messages and synchronization steps) to the
    /// members `to`. Each member gets only the entries that it has not received yet.
    fn catch_up(&mut self, ring: &Ring, to: &[Node], count: usize, cx: &mut DeliveryContext<'_>) {
        let Some(Traffic { transit, .. }) = self.rings.get_mut(&ring.key) else {
            return;
        };
        let count = count.min(transit.len());
        let mut missing = Vec::new();
        for &member in to {
            missing.push((member, transit.receive(member, count)));
        }
        transit.forget_if_complete(&ring.members);
        for (member, entries) in missing {
            self.deliver(&entries, &[member], cx);
        }
    }

    /// Passes messages, and the starts and ends of synchronization phases, to the services of
    /// `members`, in the order of `entries`.
    ///
    /// A run of consecutive messages goes to one member after another, and not message by message.
    /// That is much faster in a large cluster, and the result is the same, because a member's
    /// reaction cannot reach another member within the same round.
    fn deliver(&mut self, entries: &[OrderEntry], members: &[Node], cx: &mut DeliveryContext<'_>) {
        let is_message = |entry: &OrderEntry| matches!(entry, OrderEntry::Message(..));
        // A batch is a run of messages, or a single start or end of a phase.
        for batch in entries.chunk_by(|one, next| is_message(one) && is_message(next)) {
            let messages = batch.iter().filter_map(|entry| match entry {
                OrderEntry::Message(from, message) => Some((*from, message)),
                OrderEntry::Start(..) | OrderEntry::End(..) => None,
            });
            for &member in members {
                let mut corosync = cx.services.on(member, cx.events);
                match batch[0] {
                    OrderEntry::Message(..) => corosync.deliver(messages.clone()),
                    OrderEntry::Start(phase, node) if node == member => {
                        corosync.sync_process(phase)
                    }
                    OrderEntry::Start(..) => {}
                    OrderEntry::End(phase, _) => {
                        corosync.sync_activate(phase);
                        if phase == Phase::VoteQuorum {
                            self.queues[member].on_synchronized();
                        }
                    }
                }
            }
            self.collect(cx);
        }
    }
}
