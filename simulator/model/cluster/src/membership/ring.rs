//! Tracks which members of a ring have lost contact with each other, and since when.
//!
//! A ring does not end when it breaks. Its members stay in it until their timeouts have expired,
//! and a short outage may end before that. [`Ring::update`] records each loss of contact, and
//! [`Ring::outlook`] derives from that record what a set of members is going to do.
//!
//! A *side* is a set of members that still reach each other, and a *group* is such a set in the
//! whole network. A side that has lost a member normally forms its next ring after the token
//! timeout and the consensus timeout. With ring races, the seed shifts that moment by a *lead* or a
//! *lag*:
//!
//! ```text
//!         last token        break           token timeout            new ring
//!             |<--- lead --->|                    |                      |
//!             |<------------- token ------------->|<- consensus + lag -->|
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use quorate_conf::Timing;
use quorate_engine::{NodeId, RingId};

use crate::event_queue::EventQueue;
use crate::network::Network;
use crate::node::Node;

/// The time after a member's clean stop at which the other members form a new ring.
const LEAVE_DETECTION: Duration = Duration::from_millis(5);

/// Identifies a ring within the simulation. The ring's id cannot serve for that, because the ids in
/// a recording are not always unique.
pub(crate) type RingKey = u64;

/// A totem ring: its members, and their contact with each other. A ring exists until its last
/// member has stopped or has entered another ring.
#[derive(Clone, Debug)]
pub(crate) struct Ring {
    pub(crate) key: RingKey,
    pub(crate) id: RingId,
    /// The nodes that formed the ring, in ascending order. Nodes that have left remain listed.
    pub(crate) members: Arc<[Node]>,
    /// One entry for each of `members`, in the same order.
    contacts: Vec<Contact>,
    /// When the ring broke and when its token timeout expires, or `None` while the ring is intact.
    /// A ring is broken while some member is unreachable, has stopped or is in another ring.
    broken: Option<Breakage>,
    /// Whether the members have given the token up for lost, after the token timeout or because a
    /// client has set `runtime.force_gather`. A new ring then forms even if all members reach each
    /// other.
    token_lost: bool,
    /// Each member that has stopped cleanly, with the members that received its leave message.
    left_cleanly: BTreeMap<Node, Vec<Node>>,
}

#[derive(Clone, Copy, Debug)]
struct Breakage {
    /// When the ring first lost contact with a member.
    since: Duration,
    /// The time at which the first member's token timeout expires.
    token_timeout: Duration,
}

/// Whom one member of a ring still reaches, and when it last lost another member.
#[derive(Clone, Copy, Debug)]
struct Contact {
    /// A number that is equal for the members that reach each other, or `None` if this member is
    /// down or paused.
    side: Option<usize>,
    presence: Presence,
    /// When this member last lost contact with another member, or resumed from a pause. Its
    /// consensus timeout starts no sooner.
    lost_at: Duration,
    /// How long before the break this member last saw the token. Its token timeout runs from then.
    lead: Duration,
    /// A random delay that is added to this member's consensus timeout when its already broken ring
    /// loses further members.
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

/// A function that returns a node's totem timeouts. The members of a ring may have different
/// timeouts, and then the shortest expires first.
pub(crate) type Timings<'a> = &'a dyn Fn(Node) -> Timing;

/// What one side of a ring is going to do if no other ring interferes: stay in the ring, wait for a
/// merge, or form a new ring.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Outlook {
    Works,
    /// Some members have restarted and are reachable again, but the restart took them out of this
    /// ring. The other members form no new ring by themselves. They wait until their ring merges
    /// with that of the restarted nodes.
    AwaitsMerge,
    /// The ring's other members have formed a new ring without these nodes, for example while these
    /// were paused. All reach each other again, so a common ring forms when the two rings discover
    /// each other.
    IsDropped,
    /// The members form a new ring at this time, without waiting for a timeout. That happens when
    /// the missing members have stopped cleanly, or when the token is lost although no member is
    /// missing.
    Reforms(Duration),
    /// A member has vanished without notice, and the others will form a new ring without it once
    /// their timeouts have expired.
    ///
    /// They first begin to *gather* (negotiate a new membership), and the ring forms one
    /// `consensus` timeout later. If they lose another member meanwhile, at `lost_at`, that timeout
    /// restarts.
    Drops {
        /// When the members' token timeout expires. They begin to gather then, or sooner if they
        /// discover another ring.
        token_timeout: Duration,
        lost_at: Duration,
        consensus: Duration,
    },
}

impl Ring {
    pub(super) fn new(key: RingKey, id: RingId, members: &[Node]) -> Self {
        let contact = Contact {
            // All members begin on one side, whose number does not matter.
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

    /// Returns whether the token no longer circulates, because a member is missing or the members
    /// have given the token up for lost.
    pub(crate) fn is_stalled(&self) -> bool {
        self.broken.is_some() || self.token_lost
    }

    pub(crate) fn member_ids(&self) -> Vec<NodeId> {
        self.members.iter().map(|member| member.id()).collect()
    }

    /// Returns the sides of the members that are still in this ring and not paused.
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

    /// Returns the members that have neither stopped nor entered a later ring.
    fn remaining(&self) -> impl Iterator<Item = (Node, &Contact)> {
        self.with_contacts().filter(|(_, it)| it.is_in_ring())
    }

    /// Returns when the first member's token timeout expires, or `None` if the ring is not broken.
    pub(super) fn token_timeout(&self) -> Option<Duration> {
        self.broken.map(|broken| broken.token_timeout)
    }

    /// Returns whether the members have given the token up for lost by `now`. A broken ring that
    /// merges with another ring before its token timeout has not lost its token.
    pub(super) fn has_lost_token(&self, now: Duration) -> bool {
        self.token_lost || self.token_timeout().is_some_and(|timeout| timeout <= now)
    }

    pub(super) fn lose_token(&mut self) {
        self.token_lost = true;
    }

    pub(super) fn is_empty(&self) -> bool {
        self.remaining().next().is_none()
    }

    /// Records that a member has left this ring. For a clean stop, also notes which members could
    /// receive the leave message, and so need not wait for a timeout.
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

    /// Compares the ring with the network after a change: marks the ring as broken or whole, and
    /// records which members have just lost contact with others.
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
        if is_whole {
            if self.broken.is_none() {
                return;
            }
            // A ring that becomes whole again continues, unless its token timeout has expired.
            self.token_lost = self.has_lost_token(now);
            self.broken = None;
        } else if self.broken.is_none() {
            let timings = self.remaining().map(|(member, _)| timing(member));
            let time_left = match timings.min_by_key(|timing| timing.token) {
                Some(shortest) => shortest.token - draw_lead(shortest, events),
                None => Duration::ZERO,
            };
            self.broken = Some(Breakage {
                since: now,
                token_timeout: now + time_left,
            });
        }
        self.update_contacts(was_stalled, network, timing, events);
    }

    /// Stores which side each member is on now, and notes the time and a random delay for those
    /// that have just lost contact with others. The delay is a lead if this loss has broken the
    /// ring, and a lag if the ring `was_stalled` already.
    fn update_contacts(
        &mut self,
        was_stalled: bool,
        network: &Network,
        timing: Timings<'_>,
        events: &mut EventQueue,
    ) {
        let side_of = |member| {
            let is_reachable = network.state(member).is_reachable();
            is_reachable.then(|| network.group(member))
        };
        // Map each former side to the sides that its members are on now. A former side with several
        // successors has split.
        let mut successors: BTreeMap<Option<usize>, BTreeSet<Option<usize>>> = BTreeMap::new();
        for (member, contact) in self.with_contacts() {
            let sides = successors.entry(contact.side).or_default();
            sides.insert(side_of(member));
        }
        // The members of a side notice a loss together, so they share one random delay.
        let mut delays = BTreeMap::new();
        for (&member, contact) in self.members.iter().zip(&mut self.contacts) {
            let has_resumed = contact.side.is_none();
            let has_split = successors[&contact.side].len() > 1;
            contact.side = side_of(member);
            if contact.side.is_some() && (has_resumed || has_split) {
                contact.lost_at = events.now();
                let delay = delays.entry(contact.side);
                if was_stalled {
                    contact.lag = *delay.or_insert_with(|| draw_lag(timing(member), events));
                } else {
                    contact.lead = *delay.or_insert_with(|| draw_lead(timing(member), events));
                }
            }
        }
    }

    /// Predicts whether and when those members of this ring that are in `group` will form a new
    /// ring.
    pub(super) fn outlook(
        &self,
        group: usize,
        network: &Network,
        timing: Timings<'_>,
        now: Duration,
    ) -> Outlook {
        let since = match self.broken {
            Some(broken) => broken.since,
            None if self.token_lost => return Outlook::Reforms(now + timing(self.members[0]).join),
            None => return Outlook::Works,
        };
        let is_here = |member: &Node| network.reaches(group, *member);
        let mut absent = self.members.iter().filter(|member| !is_here(member));
        // A member's absence is announced if some member here has received its leave message.
        let is_announced = |member| {
            self.left_cleanly
                .get(member)
                .is_some_and(|to| to.iter().any(is_here))
        };
        if self.members.iter().all(is_here) {
            let has_stopped = |contact: &Contact| {
                matches!(contact.presence, Presence::Killed | Presence::LeftCleanly)
            };
            if self.contacts.iter().any(has_stopped) {
                return Outlook::AwaitsMerge;
            }
            return Outlook::IsDropped;
        }
        if absent.all(is_announced) {
            return Outlook::Reforms(since + LEAVE_DETECTION);
        }
        // Some member has vanished without notice, so the members here must wait for their
        // timeouts, counted from the latest loss.
        let here = || self.remaining().filter(|(member, _)| is_here(member));
        let shortest = |of: fn(Timing) -> Duration| {
            let timeouts = here().map(|(member, _)| of(timing(member)));
            timeouts.min().unwrap_or_default()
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

/// Returns a random lead, or zero without ring races. The token timeout runs from the last token
/// that a node saw, and an idle ring may have held the token back for a while before the failure.
fn draw_lead(timing: Timing, events: &mut EventQueue) -> Duration {
    if !events.has_ring_races {
        return Duration::ZERO;
    }
    events.rng.below(timing.hold.min(timing.token))
}

/// Returns a random lag, or zero without ring races. A lag is up to one consensus timeout, because
/// a join message from the lost nodes may have restarted that timer.
fn draw_lag(timing: Timing, events: &mut EventQueue) -> Duration {
    if !events.has_ring_races {
        return Duration::ZERO;
    }
    let hold = timing.hold.min(timing.token);
    // In two of three cases the delay is short, below `totem.hold`.
    let limit = events.rng.pick(&[hold, hold, timing.consensus]);
    events.rng.below(limit)
}
