//! A ring, and what its members have lost since it formed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use quorate_conf::Timing;
use quorate_engine::{NodeId, RingId};

use crate::network::Network;
use crate::node::Node;
use crate::event_queue::EventQueue;

/// The time in which the others form a new ring after a clean stop.
const LEAVE_DETECTION: Duration = Duration::from_millis(5);

/// Identifies a ring within the simulation; recorded ring ids are not always unique.
pub(crate) type RingKey = u64;

/// A ring; it exists until its last member has left.
#[derive(Clone, Debug)]
pub(crate) struct Ring {
    pub(crate) key: RingKey,
    pub(crate) id: RingId,
    /// Ascending.
    pub(crate) members: Arc<[Node]>,
    /// In the order of the members.
    contacts: Vec<Contact>,
    /// Since when a member is unreachable or in another ring, and when the first token timeout
    /// expires then.
    broken: Option<(Duration, Duration)>,
    /// The token timeout has expired; a new ring forms even if all members are reachable again.
    token_lost: bool,
    /// Members that have stopped cleanly, with those that received their leave message.
    left_cleanly: BTreeMap<Node, Vec<Node>>,
}

#[derive(Clone, Copy, Debug)]
struct Contact {
    /// Members reach each other if this is the same; `None` if it is down or paused.
    side: Option<usize>,
    presence: Presence,
    /// When it last lost a member, or was resumed. Its consensus timeout starts no sooner.
    lost_at: Duration,
    /// How long before the ring broke it has last seen the token.
    lead: Duration,
    /// How much longer than the timeouts it takes to notice a loss.
    lag: Duration,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Presence {
    InRing,
    InLaterRing,
    Killed,
    LeftCleanly,
}

impl Contact {
    fn is_in_ring(&self) -> bool {
        self.presence == Presence::InRing
    }
}

/// The timeouts of each node. Those of a ring's members may differ; the shortest one expires first.
pub(crate) type Timings<'a> = &'a dyn Fn(Node) -> Timing;

/// What the members of a ring that are in one group do on their own.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Outlook {
    Works,
    /// All members are reachable, but some have restarted.
    AwaitsMerge,
    /// All members are reachable, and the others have formed a ring without these.
    IsDropped,
    /// They form a new ring at this time, and wait for no member.
    Reforms(Duration),
    /// They drop a member `consensus` after they have begun to gather, and after `lost_at`.
    Drops {
        token_timeout: Duration,
        lost_at: Duration,
        consensus: Duration,
    },
}

impl Ring {
    pub(super) fn new(key: RingKey, id: RingId, members: &[Node]) -> Self {
        let contact = Contact {
            side: Some(0),
            presence: Presence::InRing,
            lost_at: Duration::ZERO,
            lead: Duration::ZERO,
            lag: Duration::ZERO,
        };
        Ring {
            key,
            id,
            members: members.into(),
            contacts: vec![contact; members.len()],
            broken: None,
            token_lost: false,
            left_cleanly: BTreeMap::new(),
        }
    }

    /// Whether its token no longer goes around.
    pub(crate) fn is_stalled(&self) -> bool {
        self.broken.is_some() || self.token_lost
    }

    pub(crate) fn member_ids(&self) -> Vec<NodeId> {
        self.members.iter().map(|member| member.id()).collect()
    }

    /// The members that are still in this ring and not paused, by which of them reach each other.
    pub(crate) fn sides(&self) -> impl Iterator<Item = Vec<Node>> + use<> {
        let mut sides: BTreeMap<usize, Vec<Node>> = BTreeMap::new();
        for (member, contact) in self.remaining() {
            if let Some(side) = contact.side {
                sides.entry(side).or_default().push(member);
            }
        }
        sides.into_values()
    }

    fn with_contacts(&self) -> impl Iterator<Item = (Node, &Contact)> {
        self.members.iter().copied().zip(&self.contacts)
    }

    /// The members that have neither stopped nor entered a later ring.
    fn remaining(&self) -> impl Iterator<Item = (Node, &Contact)> {
        self.with_contacts().filter(|(_, it)| it.is_in_ring())
    }

    /// When the token timeout expires, if the ring is broken.
    pub(super) fn token_timeout(&self) -> Option<Duration> {
        self.broken.map(|(_, timeout)| timeout)
    }

    /// Whether the token was lost, and not only found missing in a merge.
    pub(super) fn has_lost_token(&self, now: Duration) -> bool {
        self.token_lost || self.token_timeout().is_some_and(|timeout| timeout <= now)
    }

    pub(super) fn lose_token(&mut self) {
        self.token_lost = true;
    }

    pub(super) fn is_empty(&self) -> bool {
        self.remaining().next().is_none()
    }

    /// A member has stopped or is in another ring.
    pub(super) fn remove(&mut self, member: Node, presence: Presence) {
        let Ok(place) = self.members.binary_search(&member) else {
            return;
        };
        self.contacts[place].presence = presence;
        if presence == Presence::LeftCleanly {
            let side = self.contacts[place].side.take();
            let receivers = self.with_contacts().filter(|(_, other)| other.side == side);
            let receivers = receivers.map(|(other, _)| other).collect();
            self.left_cleanly.insert(member, receivers);
        }
    }

    /// Follows a change of the network.
    pub(super) fn update(
        &mut self,
        network: &Network,
        timing: Timings<'_>,
        events: &mut EventQueue,
    ) {
        let now = events.now();
        let group = network.group(self.members[0]);
        let is_whole = self
            .with_contacts()
            .all(|(member, contact)| contact.is_in_ring() && network.reaches(group, member));
        let was_stalled = self.is_stalled();
        match (is_whole, self.broken) {
            (true, None) => return,
            (true, Some(_)) => (self.token_lost, self.broken) = (self.has_lost_token(now), None),
            (false, None) => {
                let timings = self.remaining().map(|(member, _)| timing(member));
                let first = timings.min_by_key(|timing| timing.token);
                let rest = first.map(|timing| timing.token - lead(timing, events));
                self.broken = Some((now, now + rest.unwrap_or_default()));
            }
            (false, Some(_)) => {}
        }
        let side_of = |member| {
            network
                .state(member)
                .is_reachable()
                .then(|| network.group(member))
        };
        let mut parts: BTreeMap<Option<usize>, BTreeSet<Option<usize>>> = BTreeMap::new();
        for (member, contact) in self.with_contacts() {
            parts
                .entry(contact.side)
                .or_default()
                .insert(side_of(member));
        }
        let mut drawn = BTreeMap::new();
        for (&member, contact) in self.members.iter().zip(&mut self.contacts) {
            let before = std::mem::replace(&mut contact.side, side_of(member));
            if contact.side.is_some() && (before.is_none() || parts[&before].len() > 1) {
                contact.lost_at = now;
                let (own, draw): (_, fn(Timing, &mut EventQueue) -> Duration) = if was_stalled {
                    (&mut contact.lag, lag)
                } else {
                    (&mut contact.lead, lead)
                };
                *own = *drawn
                    .entry(contact.side)
                    .or_insert_with(|| draw(timing(member), events));
            }
        }
    }

    pub(super) fn outlook(
        &self,
        group: usize,
        network: &Network,
        timing: Timings<'_>,
        now: Duration,
    ) -> Outlook {
        let Some((since, _)) = self.broken else {
            return match self.token_lost {
                true => Outlook::Reforms(now + timing(self.members[0]).join),
                false => Outlook::Works,
            };
        };
        let is_here = |member: &Node| network.reaches(group, *member);
        let mut absent = self
            .members
            .iter()
            .filter(|member| !is_here(member))
            .peekable();
        let is_announced = |member| {
            self.left_cleanly
                .get(member)
                .is_some_and(|to| to.iter().any(is_here))
        };
        if absent.peek().is_none() {
            let has_stopped = |contact: &Contact| {
                matches!(contact.presence, Presence::Killed | Presence::LeftCleanly)
            };
            return match self.contacts.iter().any(has_stopped) {
                true => Outlook::AwaitsMerge,
                false => Outlook::IsDropped,
            };
        }
        if absent.all(is_announced) {
            return Outlook::Reforms(since + LEAVE_DETECTION);
        }
        let here = || self.remaining().filter(|(member, _)| is_here(member));
        let shortest = |of: fn(Timing) -> Duration| {
            here()
                .map(|(member, _)| of(timing(member)))
                .min()
                .unwrap_or_default()
        };
        let last = here()
            .map(|(_, contact)| (contact.lost_at, contact.lag, contact.lead))
            .max();
        let (lost_at, lag, lead) = last.unwrap_or_default();
        Outlook::Drops {
            token_timeout: since + shortest(|timing| timing.token).saturating_sub(lead),
            lost_at,
            consensus: shortest(|timing| timing.consensus) + lag,
        }
    }
}

/// The token timeout runs from the last token, which an idle ring may have held for some time.
fn lead(timing: Timing, events: &mut EventQueue) -> Duration {
    if !events.has_ring_races {
        return Duration::ZERO;
    }
    events.rng.below(timing.hold.min(timing.token))
}

/// In a ring that is broken already, a side notices a further loss up to one consensus timeout
/// later if a join message from the other side has restarted that timer.
fn lag(timing: Timing, events: &mut EventQueue) -> Duration {
    if !events.has_ring_races {
        return Duration::ZERO;
    }
    let hold = timing.hold.min(timing.token);
    let limit = events.rng.pick(&[hold, hold, timing.consensus]);
    events.rng.below(limit)
}
