//! Decides which nodes receive the last messages of a ring that breaks.
//!
//! A real ring does not stop everywhere at once. Messages may be under way when the network splits,
//! and the token keeps moving until its next hop fails. The *sides* of the ring, the sets of
//! members that still reach each other, can therefore receive different messages. Programs must
//! cope with that, so with ring races the model lets the seed choose among these outcomes.
//!
//! The ring keeps one sequence of messages in [`Transit`](super::Transit), and each member has
//! received a prefix of that sequence. Three steps can lengthen the prefixes after a break.
//!
//! # Example
//!
//! In the last round of the ring {1, 2, 3, 4}, node 1 sends `a`, node 2 sends `b` and node 4 sends
//! `c`. Each sender at once receives the sequence up to its own message. Then the network splits
//! into the sides {1, 2} and {3, 4}.
//!
//! ```text
//!                      node 1    node 2   |  node 3    node 4
//! at the split         a         a b      |            a b c
//! 1. arrival           a b       a b      |  a b c     a b c
//! 2. last token        a b       a b      |  a b c d   a b c d
//! 3. recovery, if all  a b c d   a b c d     a b c d   a b c d
//!    four meet again
//! ```
//!
//! 1. When the round's messages are due to arrive, each side receives a random prefix that is at
//!    least as long as the longest prefix of any of its members. The side {1, 2} may get `a b` or
//!    `a b c`, and here gets `a b`. The side {3, 4} must get `a b c`.
//! 2. The [`LastToken`] is at node 3. It passes nodes 3 and 4, and is lost on its way to node 1.
//!    Node 3 sends its queued message `d`, which only its own side receives.
//! 3. Nodes that enter their next ring together first [receive](Delivery::recover) all that any of
//!    them has. If each side forms a ring of its own instead, nodes 1 and 2 never receive `c` and
//!    `d`.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_random::Rng;

use super::order::OrderEntry;
use super::{Delivery, DeliveryContext, slow_round};
use crate::membership::{Ring, RingKey};
use crate::node::Node;

/// The token of a broken ring. It still moves from member to member and lets them send, until the
/// next member is unreachable.
#[derive(Clone, Copy, Debug)]
pub(super) struct LastToken {
    /// The member that had the token when the ring broke.
    holder: Node,
    /// The time at which the token counts as lost, so that no member can send any more.
    until: Duration,
}

impl LastToken {
    /// Chooses at random which member has the token when a ring breaks, and how long the token
    /// survives.
    ///
    /// In half of the cases the ring was idle, and its representative holds the token until a
    /// member asks for it. Otherwise the token is at a random member.
    pub(super) fn new(ring: &Ring, rng: &mut Rng, cx: &DeliveryContext<'_>) -> Self {
        let timing = cx.services.timing(ring.members[0]);
        let (holder, limit) = if rng.one_in(2) {
            (ring.members[0], timing.hold.min(timing.token))
        } else {
            (rng.pick(&ring.members), slow_round(ring, cx))
        };
        let until = cx.events.now() + rng.below(limit);
        LastToken { holder, until }
    }

    pub(super) fn exists(self, now: Duration) -> bool {
        now < self.until
    }
}

/// Returns the members that may send once more on a broken ring, in the order in which the last
/// token visits them.
///
/// The token starts at `holder`, or at the next member if `holder` is not in the ring. It stops
/// before the first member outside `side`.
fn path(ring: &Ring, side: &[Node], holder: Node) -> Vec<Node> {
    let start = ring.members.partition_point(|&member| member < holder);
    let (before, after) = ring.members.split_at(start);
    let members = after.iter().chain(before).copied();
    members
        .take_while(|member| side.binary_search(member).is_ok())
        .collect()
}

impl Delivery {
    /// Delivers the last messages of a stalled ring when its
    /// [`Event::Rotate`](super::Event::Rotate) is due. These are steps 1 and 2 of the module's
    /// example.
    ///
    /// If the last round's messages are due (`is_arriving`), each side receives all, some or none
    /// of those that it lacks. Then the side that has the last token sends once more.
    pub(super) fn rotate_broken(
        &mut self,
        ring: &Ring,
        is_arriving: bool,
        cx: &mut DeliveryContext<'_>,
    ) {
        if is_arriving {
            for side in ring.sides() {
                let transit = &self.rings[&ring.key].transit;
                let (least, all) = (transit.most_received(&side), transit.len());
                let some = least + self.rng.below(all - least + 1);
                let count = self.rng.pick(&[least, some, all]);
                self.catch_up(ring, &side, count, cx);
            }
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
        // The token is used only once, so keep it until some member has a message to send.
        if path.iter().any(|&member| !self.queues[member].is_empty()) {
            if let Some(traffic) = self.rings.get_mut(&ring.key) {
                traffic.last_token = None;
            }
            self.send_within(ring, &path, &side, cx);
        }
    }

    /// Lets some members send one last time, before a reload breaks their ring by removing a
    /// member. `from` has requested that reload.
    ///
    /// corosync passes the token on before it applies its own reload. The members after `from`
    /// therefore still send on the old ring, one after another, until the token reaches the removed
    /// member.
    pub(crate) fn send_after_reload(&mut self, from: Node, cx: &mut DeliveryContext<'_>) {
        let ring = cx.membership.ring_of(from);
        let Some(ring) = ring.filter(|ring| !ring.is_stalled() && self.is_synchronized(ring))
        else {
            return;
        };
        let higher = ring.members.iter().find(|&&member| member > from);
        let next = *higher.unwrap_or(&ring.members[0]);
        let is_connected = |member: &Node| cx.network.group(*member) == cx.network.group(next);
        let side: Vec<Node> = ring.members.iter().copied().filter(is_connected).collect();
        self.send_within(ring, &path(ring, &side, next), &side, cx);
    }

    /// Lets each member in `path` send its queued messages, which only `side` receives.
    fn send_within(
        &mut self,
        ring: &Ring,
        path: &[Node],
        side: &[Node],
        cx: &mut DeliveryContext<'_>,
    ) {
        for &sender in path {
            if let Some(traffic) = self.rings.get_mut(&ring.key) {
                let messages = self.queues[sender].take();
                let now = cx.events.now();
                let entries = traffic.order.send(sender, messages, now, &mut self.rng);
                traffic.transit.extend(entries);
            }
            self.catch_up(ring, side, usize::MAX, cx);
        }
    }

    /// Runs totem's recovery for the `members` of a ring that is about to form. Members that come
    /// from the same old ring receive every message of that ring which any of them has received.
    pub(crate) fn recover(&mut self, members: &[Node], cx: &mut DeliveryContext<'_>) {
        let mut by_ring: BTreeMap<RingKey, (&Ring, Vec<Node>)> = BTreeMap::new();
        for &member in members {
            if let Some(ring) = cx.membership.ring_of(member) {
                let (_, together) = by_ring.entry(ring.key).or_insert((ring, Vec::new()));
                together.push(member);
            }
        }
        for (key, (ring, together)) in by_ring {
            let count = self.rings[&key].transit.most_received(&together);
            self.catch_up(ring, &together, count, cx);
        }
    }

    /// Delivers the queued messages of `sender` to the nodes `to`, outside the normal order of
    /// sending, just before they repeat a real cluster's ring. The real `sender` still got these
    /// messages out on the previous ring.
    pub(crate) fn send_before(&mut self, sender: Node, to: &[Node], cx: &mut DeliveryContext<'_>) {
        let entries = self.sent_before.entry(sender).or_insert_with(|| {
            let messages = self.queues[sender].take().into_iter();
            messages
                .map(|message| OrderEntry::Message(sender, message))
                .collect()
        });
        let entries = entries.clone();
        self.deliver(&entries, to, cx);
    }

    /// Discards the copies that [`Self::send_before`] keeps, which do not belong to a new list of
    /// rings to repeat.
    pub(crate) fn forget_sent_before(&mut self) {
        self.sent_before.clear();
    }
}
