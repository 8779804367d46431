//! Totally ordered delivery of the messages of cpg, votequorum and cfg to the members of a ring.
//!
//! A message waits in its node's [`SendQueue`] until the token arrives, gets its place in the
//! ring's [`Order`], and is delivered to the [`Services`] of all members before the token returns.
//! Replies to it are sent in the next round.

mod order;
mod send_queue;
mod token;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use quorate_engine::NodeId;

use crate::membership::{Membership, NewRing, RecordedRing, Ring, RingKey};
use crate::network::Network;
use crate::node::{Node, PerNode};
use crate::rng::Rng;
use crate::services::cmap::statistics::Counters;
use crate::services::{Outgoing, Phase, Services};
use crate::timeline::{Event, Timeline};
use order::{Entry, Order};
use send_queue::{Payload, SendQueue};

/// The minimum duration of a token round; a random part of up to the same length is added.
const TOKEN_ROTATION: Duration = Duration::from_micros(100);

/// The other parts of the cluster.
pub(crate) struct Context<'a> {
    pub(crate) network: &'a Network,
    pub(crate) membership: &'a Membership,
    pub(crate) services: &'a mut Services,
    pub(crate) timeline: &'a mut Timeline,
}

#[derive(Clone, Debug)]
pub(crate) struct Delivery {
    queues: PerNode<SendQueue>,
    counters: PerNode<Counters>,
    orders: BTreeMap<RingKey, Order>,
    /// A generator of its own, so that the order of messages does not affect their times.
    rng: Rng,
    /// What [`RecordedRing::senders_before`] have sent. Members of several rings can receive it.
    sent_before: BTreeMap<Node, Vec<Entry>>,
}

impl Delivery {
    pub(crate) fn new(seed: u64) -> Self {
        Delivery {
            queues: PerNode::default(),
            counters: PerNode::default(),
            orders: BTreeMap::new(),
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
        self.queues[node].backlog()
    }

    pub(crate) fn is_flow_controlled(&self, node: Node) -> bool {
        self.queues[node].is_flow_controlled()
    }

    pub(crate) fn is_synchronized(&self, ring: &Ring) -> bool {
        self.orders[&ring.key].is_synchronized()
    }

    /// Whether a ring's synchronization is running and was completed in the recording.
    pub(crate) fn will_synchronize(&self, ring: &Ring) -> bool {
        !ring.is_stalled() && self.orders[&ring.key].will_synchronize()
    }

    /// Whether a ring that works has synchronized, and delivered all messages.
    pub(crate) fn is_idle(&self, ring: &Ring) -> bool {
        let order = &self.orders[&ring.key];
        order.is_synchronized() && !order.is_rotating
    }

    /// Starts the synchronization of a new ring.
    pub(crate) fn install(
        &mut self,
        new: &NewRing,
        recorded: Option<RecordedRing>,
        cx: &mut Context<'_>,
    ) {
        let ring = &new.ring;
        let order = Order::new(ring, recorded, cx.timeline.now());
        self.orders.insert(ring.key, order);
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
                .on(member, cx.timeline)
                .sync_init(ring.id, &ids, stayed);
        }
        self.collect(cx);
    }

    /// Forgets the rings that have ended, and continues on those that are whole again.
    pub(crate) fn rings_changed(&mut self, whole_again: &[RingKey], cx: &mut Context<'_>) {
        self.orders
            .retain(|key, _| cx.membership.ring(*key).is_some());
        for ring in whole_again
            .iter()
            .filter_map(|&key| cx.membership.ring(key))
        {
            self.wake(ring, cx.timeline);
        }
    }

    /// Queues what the services have sent for the next token round.
    pub(crate) fn collect(&mut self, cx: &mut Context<'_>) {
        for (node, outgoing) in cx.services.outbox.to_totem.drain(..) {
            let queue = &mut self.queues[node];
            match outgoing {
                Outgoing::Multicast(message) => queue.push(Payload::Message(message)),
                Outgoing::AfterSync(message) => queue.push_after_sync(Payload::Message(message)),
                Outgoing::Barrier => queue.push(Payload::Barrier),
            }
            if let Some(ring) = cx.membership.ring_of(node) {
                self.wake(ring, cx.timeline);
            }
        }
    }

    /// Schedules a token round if a member has something to send.
    fn wake(&mut self, ring: &Ring, timeline: &mut Timeline) {
        let Some(order) = self.orders.get_mut(&ring.key) else {
            return;
        };
        let sends = |&member: &Node| !self.queues[member].is_empty();
        if !order.is_rotating
            && !ring.is_stalled()
            && (order.awaits_token() || ring.members.iter().any(sends))
        {
            order.wake(timeline.now(), &mut self.rng);
            let delay = TOKEN_ROTATION + timeline.rng.below(TOKEN_ROTATION);
            timeline.after(delay, Event::Rotate(ring.key));
        }
    }

    /// The token has completed a round: delivers what the members have sent.
    pub(crate) fn rotate(&mut self, key: RingKey, cx: &mut Context<'_>) {
        let (Some(ring), Some(order)) = (cx.membership.ring(key), self.orders.get_mut(&key)) else {
            return;
        };
        order.is_rotating = false;
        if ring.is_stalled() {
            return;
        }
        let mut sent = 0;
        let entries = order.round(cx.timeline.now(), &mut self.rng, |from| {
            let payloads = self.queues[from].take();
            self.counters[from].sent += payloads.len() as u64;
            sent += payloads.len() as u64;
            payloads
        });
        for &member in &*ring.members {
            self.counters[member].received += sent;
            self.counters[member].tokens += 1;
        }
        self.deliver(&entries, &ring.members, cx);
        self.wake(ring, cx.timeline);
    }

    /// Delivers messages member by member: a reaction can't reach another member within the same
    /// round, and this order is much faster in a large cluster.
    fn deliver(&mut self, entries: &[Entry], members: &[Node], cx: &mut Context<'_>) {
        let are_messages =
            |a: &Entry, b: &Entry| matches!((a, b), (Entry::Message(..), Entry::Message(..)));
        for batch in entries.chunk_by(are_messages) {
            let messages = batch.iter().filter_map(|entry| match entry {
                Entry::Message(from, message) => Some((*from, message)),
                Entry::Start(..) | Entry::End(_) => None,
            });
            for &member in members {
                let mut corosync = cx.services.on(member, cx.timeline);
                match batch[0] {
                    Entry::Message(..) => corosync.deliver(messages.clone()),
                    Entry::Start(phase, node) if node == member => corosync.sync_process(phase),
                    Entry::Start(..) => {}
                    Entry::End(phase) => {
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

    /// corosync passes the token on before it applies a reload that it has sent. If the reload
    /// removes a member, the others therefore still send on the old ring, one after another, until
    /// the token reaches the removed one.
    pub(crate) fn send_after_reload(&mut self, from: Node, cx: &mut Context<'_>) {
        let ring = cx.membership.ring_of(from);
        let Some(ring) = ring.filter(|ring| self.is_synchronized(ring)) else {
            return;
        };
        let (before, after) = ring
            .members
            .split_at(ring.members.partition_point(|&m| m <= from));
        let path = [after, before].concat();
        let network = cx.network;
        let is_connected = |member: &Node| network.group(*member) == network.group(path[0]);
        let receivers: Vec<Node> = ring.members.iter().copied().filter(is_connected).collect();
        for sender in path.iter().copied().take_while(is_connected) {
            let entries = messages(sender, self.queues[sender].take());
            self.deliver(&entries, &receivers, cx);
        }
    }

    /// Delivers to the members of a recorded ring what a node still sent on the previous one.
    pub(crate) fn send_before(&mut self, sender: Node, members: &[Node], cx: &mut Context<'_>) {
        let sent = self.sent_before.entry(sender);
        let entries = sent
            .or_insert_with(|| messages(sender, self.queues[sender].take()))
            .clone();
        self.deliver(&entries, members, cx);
    }

    /// Another recording begins.
    pub(crate) fn forget_sent_before(&mut self) {
        self.sent_before.clear();
    }
}

fn messages(from: Node, payloads: VecDeque<Payload>) -> Vec<Entry> {
    let entry = |payload| match payload {
        Payload::Message(message) => Some(Entry::Message(from, message)),
        Payload::Barrier => None,
    };
    payloads.into_iter().filter_map(entry).collect()
}
