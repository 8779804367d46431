//! The last messages of a ring that breaks, which only one of its sides may receive.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_random::Rng;

use super::order::OrderEntry;
use super::{DeliveryContext, Delivery, slow_round};
use crate::membership::{Ring, RingKey};
use crate::node::Node;

/// The token of a ring that has just broken. It still moves from member to member, until the next
/// one is on another side.
#[derive(Clone, Copy, Debug)]
pub(super) struct LastToken {
    holder: Node,
    until: Duration,
}

impl LastToken {
    /// The representative holds the token of an idle ring until a member asks for it.
    pub(super) fn new(ring: &Ring, rng: &mut Rng, cx: &DeliveryContext<'_>) -> Self {
        let timing = cx.services.timing(ring.members[0]);
        let (holder, limit) = match rng.one_in(2) {
            true => (ring.members[0], timing.hold.min(timing.token)),
            false => (rng.pick(&ring.members), slow_round(ring, cx)),
        };
        let until = cx.events.now() + rng.below(limit);
        LastToken { holder, until }
    }

    pub(super) fn exists(self, now: Duration) -> bool {
        now < self.until
    }
}

/// The members of a side that a token reaches, from the first that is not before `holder`.
fn path(ring: &Ring, side: &[Node], holder: Node) -> Vec<Node> {
    let (before, after) = ring
        .members
        .split_at(ring.members.partition_point(|&m| m < holder));
    let members = after.iter().chain(before).copied();
    members
        .take_while(|member| side.binary_search(member).is_ok())
        .collect()
}

impl Delivery {
    /// Each side receives all, some or none of the messages that were arriving. Then the side with
    /// the last token sends once more.
    pub(super) fn rotate_broken(&mut self, ring: &Ring, is_arriving: bool, cx: &mut DeliveryContext<'_>) {
        for side in ring.sides().filter(|_| is_arriving) {
            let transit = &self.rings[&ring.key].transit;
            let (least, all) = (transit.most_received(&side), transit.len());
            let some = least + self.rng.below(all - least + 1);
            let count = self.rng.pick(&[least, some, all]);
            self.catch_up(ring, &side, count, cx);
        }
        let token = self.rings[&ring.key].last_token;
        let Some(token) = token.filter(|token| token.exists(cx.events.now())) else {
            return;
        };
        let side = ring
            .sides()
            .find(|side| side.contains(&token.holder))
            .unwrap_or_default();
        let path = path(ring, &side, token.holder);
        if path.iter().any(|&member| !self.queues[member].is_empty()) {
            if let Some(traffic) = self.rings.get_mut(&ring.key) {
                traffic.last_token = None;
            }
            self.send_within(ring, &path, &side, cx);
        }
    }

    /// corosync passes the token on before it applies a reload that it has sent. If the reload
    /// removes a member, the others therefore still send on the old ring, one after another, until
    /// the token reaches the removed one.
    pub(crate) fn send_after_reload(&mut self, from: Node, cx: &mut DeliveryContext<'_>) {
        let ring = cx.membership.ring_of(from);
        let Some(ring) = ring.filter(|ring| !ring.is_stalled() && self.is_synchronized(ring))
        else {
            return;
        };
        let next = *ring
            .members
            .iter()
            .find(|&&m| m > from)
            .unwrap_or(&ring.members[0]);
        let is_connected = |member: &Node| cx.network.group(*member) == cx.network.group(next);
        let side: Vec<Node> = ring.members.iter().copied().filter(is_connected).collect();
        self.send_within(ring, &path(ring, &side, next), &side, cx);
    }

    /// The token passes some members, whose messages only their side receives.
    fn send_within(&mut self, ring: &Ring, path: &[Node], side: &[Node], cx: &mut DeliveryContext<'_>) {
        for &sender in path {
            if let Some(traffic) = self.rings.get_mut(&ring.key) {
                let (messages, now) = (self.queues[sender].take(), cx.events.now());
                traffic
                    .transit
                    .extend(traffic.order.send(sender, messages, now, &mut self.rng));
            }
            self.catch_up(ring, side, usize::MAX, cx);
        }
    }

    /// totem's recovery: nodes that are about to enter a ring receive all messages of their old
    /// ring that one of them has.
    pub(crate) fn recover(&mut self, members: &[Node], cx: &mut DeliveryContext<'_>) {
        let mut by_ring: BTreeMap<RingKey, (&Ring, Vec<Node>)> = BTreeMap::new();
        for &member in members {
            if let Some(ring) = cx.membership.ring_of(member) {
                by_ring
                    .entry(ring.key)
                    .or_insert((ring, Vec::new()))
                    .1
                    .push(member);
            }
        }
        for (key, (ring, together)) in by_ring {
            self.catch_up(
                ring,
                &together,
                self.rings[&key].transit.most_received(&together),
                cx,
            );
        }
    }

    /// Delivers to the members of a recorded ring what a node still sent on the previous one.
    pub(crate) fn send_before(&mut self, sender: Node, members: &[Node], cx: &mut DeliveryContext<'_>) {
        let entries = self.sent_before.entry(sender).or_insert_with(|| {
            let messages = self.queues[sender].take().into_iter();
            messages
                .map(|message| OrderEntry::Message(sender, message))
                .collect()
        });
        let entries = entries.clone();
        self.deliver(&entries, members, cx);
    }

    /// Another recording begins.
    pub(crate) fn forget_sent_before(&mut self) {
        self.sent_before.clear();
    }
}
