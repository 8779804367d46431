//! Totally ordered delivery of the messages of cpg, votequorum and cfg to the members of a ring.
//!
//! A message waits in its node's [`SendQueue`] until the token arrives, gets its place in the
//! ring's [`TotalOrder`], and is delivered to the [`Services`] of all members before the token returns.
//! Replies to it are sent in the next round.
//!
//! With ring races it reaches its sender first, and is in [`Transit`] to the others for a
//! while; [`broken_ring`] decides who gets it if the ring breaks meanwhile.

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

use crate::membership::{Membership, NewRing, RecordedRing, Ring, RingKey};
use crate::network::Network;
use crate::node::{Node, PerNode};
use crate::services::{TotemMessage, Phase, Services};
use crate::event_queue::{Event, EventQueue};
use broken_ring::LastToken;
pub use counters::Counters;
use order::{OrderEntry, TotalOrder};
use send_queue::SendQueue;
use transit::Transit;

/// The minimum duration of a token round; a random part of up to the same length is added.
const TOKEN_ROTATION: Duration = Duration::from_micros(100);

/// With ring races, one round in this many is slow, as after a retransmission. It takes up to
/// [`slow_round`] to reach all members.
const SLOW_ROUND_ODDS: u64 = 8;

fn slow_round(ring: &Ring, cx: &DeliveryContext<'_>) -> Duration {
    Duration::from_millis(10).min(cx.services.timing(ring.members[0]).token / 100)
}

/// The other parts of the cluster.
pub(crate) struct DeliveryContext<'a> {
    pub(crate) network: &'a Network,
    pub(crate) membership: &'a Membership,
    pub(crate) services: &'a mut Services,
    pub(crate) events: &'a mut EventQueue,
}

/// The messages of one ring.
#[derive(Clone, Debug)]
struct Traffic {
    order: TotalOrder,
    transit: Transit,
    /// An [`Event::Rotate`] is scheduled.
    is_rotating: bool,
    /// That event is the arrival of the last round's messages.
    is_arriving: bool,
    is_stalled: bool,
    last_token: Option<LastToken>,
}

#[derive(Clone, Debug)]
pub(crate) struct Delivery {
    queues: PerNode<SendQueue>,
    counters: PerNode<Counters>,
    rings: BTreeMap<RingKey, Traffic>,
    /// A generator of its own, so that the order of messages does not affect their times.
    rng: Rng,
    /// What [`RecordedRing::senders_before`] have sent. Members of several rings can receive it.
    sent_before: BTreeMap<Node, Vec<OrderEntry>>,
}

impl Delivery {
    pub(crate) fn new(seed: u64) -> Self {
        Delivery {
            queues: PerNode::default(),
            counters: PerNode::default(),
            rings: BTreeMap::new(),
            rng: Rng::new(!seed),
            sent_before: BTreeMap::new(),
        }
    }

    pub(crate) fn add(&mut self, id: NodeId) {
        self.queues.add(id, SendQueue::default());
        self.counters.add(id, Counters::default());
    }

    pub(crate) fn stopped(&mut self, node: Node) {
        self.queues[node] = SendQueue::default();
        self.counters[node] = Counters::default();
    }

    pub(crate) fn counters(&self, node: Node) -> Counters {
        self.counters[node]
    }

    /// The number of votequorum's messages that wait for the token.
    pub(crate) fn backlog(&self, node: Node) -> usize {
        self.queues[node].backlog
    }

    pub(crate) fn is_flow_controlled(&self, node: Node, now: Duration) -> bool {
        self.queues[node].is_flow_controlled(now)
    }

    pub(crate) fn is_full(&self, node: Node, now: Duration) -> bool {
        self.queues[node].is_full(now)
    }

    /// Lets a node's queue count as full until this time, or until the node stops.
    pub(crate) fn fill_queue(&mut self, node: Node, until: Duration) {
        let full_until = &mut self.queues[node].full_until;
        *full_until = until.max(*full_until);
    }

    pub(crate) fn has_filled_queue(&self, now: Duration) -> bool {
        self.queues.values().any(|queue| now < queue.full_until)
    }

    /// Whether all members have completed the synchronization.
    pub(crate) fn is_synchronized(&self, ring: &Ring) -> bool {
        let traffic = &self.rings[&ring.key];
        traffic.order.is_synchronized() && !traffic.transit.ends_phase()
    }

    /// Whether a ring's synchronization is running and was completed in the recording.
    pub(crate) fn will_synchronize(&self, ring: &Ring) -> bool {
        !ring.is_stalled() && self.rings[&ring.key].order.will_synchronize()
    }

    /// Whether a ring that works has synchronized, and delivered all messages.
    pub(crate) fn is_idle(&self, ring: &Ring) -> bool {
        self.is_synchronized(ring) && !self.rings[&ring.key].is_rotating
    }

    /// Starts the synchronization of a new ring.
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

    /// Follows the rings that have ended, have broken, or are whole again.
    pub(crate) fn rings_changed(&mut self, cx: &mut DeliveryContext<'_>) {
        let mut changed = Vec::new();
        self.rings.retain(|key, traffic| {
            let Some(ring) = cx.membership.ring(*key) else {
                return false;
            };
            if std::mem::replace(&mut traffic.is_stalled, ring.is_stalled()) != ring.is_stalled() {
                let has_last_token = ring.is_stalled() && cx.events.has_ring_races;
                traffic.last_token =
                    has_last_token.then(|| LastToken::new(ring, &mut self.rng, cx));
                changed.push(ring);
            }
            true
        });
        changed
            .into_iter()
            .for_each(|ring| self.wake(ring, cx.events));
    }

    /// Queues what the services have sent for the next token round.
    pub(crate) fn collect(&mut self, cx: &mut DeliveryContext<'_>) {
        for (node, message) in cx.services.outbox.to_totem.drain(..) {
            self.queues[node].push(message);
            if let Some(ring) = cx.membership.ring_of(node) {
                self.wake(ring, cx.events);
            }
        }
    }

    /// Schedules a token round if there is a token, and something to send or to receive.
    fn wake(&mut self, ring: &Ring, events: &mut EventQueue) {
        let Some(traffic) = self
            .rings
            .get_mut(&ring.key)
            .filter(|traffic| !traffic.is_rotating)
        else {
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

    /// The token has completed a round, or the messages of the last one arrive.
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
        match traffic.transit.len() {
            0 => self.round(ring, cx),
            count => self.catch_up(ring, &ring.members, count, cx),
        }
        self.wake(ring, cx.events);
    }

    fn round(&mut self, ring: &Ring, cx: &mut DeliveryContext<'_>) {
        let Some(traffic) = self.rings.get_mut(&ring.key) else {
            return;
        };
        // A reload or a kill changes the network, and so reaches all members at once.
        let (mut sent, mut has_command) = (0, false);
        let entries = traffic
            .order
            .round(cx.events.now(), &mut self.rng, |from| {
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
        if !cx.events.has_ring_races
            || has_command
            || entries.is_empty()
            || ring.members.len() == 1
        {
            return self.deliver(&entries, &ring.members, cx);
        }
        traffic.transit.extend(entries);
        (traffic.is_rotating, traffic.is_arriving) = (true, true);
        let limit = if self.rng.one_in(SLOW_ROUND_ODDS) {
            slow_round(ring, cx)
        } else {
            TOKEN_ROTATION
        };
        let delay = TOKEN_ROTATION / 2 + self.rng.below(limit);
        cx.events.schedule_in(delay, Event::Rotate(ring.key));
        for (sender, count) in traffic.transit.senders() {
            self.catch_up(ring, &[sender], count, cx);
        }
    }

    /// Delivers to these members what they lack of the first `count` entries in transit.
    fn catch_up(&mut self, ring: &Ring, members: &[Node], count: usize, cx: &mut DeliveryContext<'_>) {
        let Some(Traffic { transit, .. }) = self.rings.get_mut(&ring.key) else {
            return;
        };
        let count = count.min(transit.len());
        let missing: Vec<_> = members
            .iter()
            .map(|&m| (m, transit.receive(m, count)))
            .collect();
        transit.forget_if_complete(&ring.members);
        for (member, entries) in missing {
            self.deliver(&entries, &[member], cx);
        }
    }

    /// Delivers messages member by member: a reaction can't reach another member within the same
    /// round, and this order is much faster in a large cluster.
    fn deliver(&mut self, entries: &[OrderEntry], members: &[Node], cx: &mut DeliveryContext<'_>) {
        let are_messages =
            |a: &OrderEntry, b: &OrderEntry| matches!((a, b), (OrderEntry::Message(..), OrderEntry::Message(..)));
        for batch in entries.chunk_by(are_messages) {
            let messages = batch.iter().filter_map(|entry| match entry {
                OrderEntry::Message(from, message) => Some((*from, message)),
                OrderEntry::Start(..) | OrderEntry::End(..) => None,
            });
            for &member in members {
                let mut corosync = cx.services.on(member, cx.events);
                match batch[0] {
                    OrderEntry::Message(..) => corosync.deliver(messages.clone()),
                    OrderEntry::Start(phase, node) if node == member => corosync.sync_process(phase),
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
