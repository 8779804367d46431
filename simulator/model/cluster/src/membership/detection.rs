//! Computes when a group of connected nodes forms its next ring, and which nodes take part.
//!
//! The model does not exchange totem's membership packets. It computes their outcome from the
//! timeouts of `totemsrp.c`. A node begins to *gather* a new membership when its token timeout
//! expires, or when it hears from another ring. One consensus timeout later it drops each member
//! that has not answered. Only a member that has announced its stop is dropped sooner.
//!
//! For example, with a token timeout of 3 s and a consensus timeout of 3.6 s:
//!
//! ```text
//! 0.0 s  node 3 of the ring {1, 2, 3} crashes
//! 3.0 s  the token timeout expires, and nodes 1 and 2 begin to gather
//! 6.6 s  they drop node 3, and form the ring {1, 2}
//! ```
//!
//! If nodes 1 and 2 hear from another ring at 1.0 s, they gather from then on, and the merged ring
//! forms at 4.6 s.
//!
//! A *group* is a set of nodes that reach each other. Its nodes may still be in several rings, and
//! those of one ring are a *part*. Above, {1, 2} is one part, and the other ring is a second part.

use std::time::Duration;

use super::ring::{Outlook, Ring, RingKey};
use crate::event_queue::EventQueue;

/// A part: its ring, and what its nodes would do if they met no other ring, such as stay in their
/// ring, or form a new one after a timeout.
pub(super) type RingPart<'a> = (&'a Ring, Outlook);

/// A ring that is going to form, unless the network changes first.
#[derive(Clone, Debug)]
pub(super) struct PlannedRing {
    pub(super) at: Duration,
    /// The existing rings whose reachable members will make up the new ring, in ascending order.
    pub(super) from: Vec<RingKey>,
}

/// When and in which order the parts of a group merge.
#[derive(Clone, Debug)]
pub(super) struct RingMerge {
    /// When the rings discover each other.
    at: Duration,
    /// The rings that merge before the others, in ascending order. They form a short-lived ring of
    /// their own, as when their links to the other rings come up late. Empty if all rings merge at
    /// once.
    first: Vec<RingKey>,
}

impl RingMerge {
    /// Chooses at random when the `parts` discover each other, and whether some of them merge
    /// before the others. `interval` is `totem.merge`, the interval at which a ring sends the
    /// packets by which other rings discover it.
    pub(super) fn new(parts: &[RingPart<'_>], interval: Duration, events: &mut EventQueue) -> Self {
        let at = events.now() + events.rng.below(interval);
        // With ring races, three courses are equally likely: a random subset merges first, the part
        // that is ready soonest first continues alone, or all parts merge at once. Without ring
        // races, they always merge at once.
        let first = match events.has_ring_races.then(|| events.rng.below(3)) {
            // Each ring is among the first to merge with a chance of one half.
            Some(0) => {
                let some = parts.iter().filter(|_| events.rng.one_in(2));
                some.map(|(ring, _)| ring.key).collect()
            }
            // Plan a ring for each part alone, and take the earliest.
            Some(1) => {
                let alone = parts.iter().filter_map(|part| plan_for(&[*part], Some(at)));
                alone
                    .min_by_key(|plan| plan.at)
                    .map_or_default(|plan| plan.from)
            }
            _ => Vec::new(),
        };
        RingMerge { at, first }
    }
}

/// Plans the next ring of a group, or returns `None` if the group needs no new ring. `merge` is
/// given if the group has several parts, and says when they discover each other and which of them
/// merge first.
pub(super) fn plan(parts: &[RingPart<'_>], merge: Option<&RingMerge>) -> Option<PlannedRing> {
    let Some(merge) = merge else {
        return plan_for(parts, None);
    };
    let is_first = |(ring, _): &RingPart<'_>| merge.first.binary_search(&ring.key).is_ok();
    let first: Vec<RingPart<'_>> = parts.iter().copied().filter(is_first).collect();
    // Such a part cannot be in an intermediate ring, because it would drop a member without having
    // waited for that member.
    let needs_all =
        |(_, outlook): &RingPart<'_>| matches!(outlook, Outlook::AwaitsMerge | Outlook::Reforms(_));
    match plan_for(&first, Some(merge.at)) {
        Some(intermediate) if !first.iter().any(needs_all) => Some(intermediate),
        _ => plan_for(parts, Some(merge.at)),
    }
}

/// Computes when all `parts` form one new ring together. `heard_at` is when they first discover
/// another ring, if ever. Returns `None` if they have no reason to form a ring.
fn plan_for(parts: &[RingPart<'_>], heard_at: Option<Duration>) -> Option<PlannedRing> {
    // If any part has lost a member, the ring forms after the last consensus timeout (`with_loss`).
    // Otherwise it forms at the earliest occasion (`without_loss`).
    let mut without_loss = if parts.len() > 1 { heard_at } else { None };
    let mut with_loss = None;
    for &(ring, outlook) in parts {
        match outlook {
            Outlook::Works | Outlook::AwaitsMerge => {}
            // A resumed node reads the join messages in which the others have declared it failed,
            // and declares the others failed in turn.
            Outlook::IsDropped => without_loss = without_loss.or(heard_at),
            Outlook::Reforms(at) => without_loss = without_loss.into_iter().chain([at]).min(),
            Outlook::Drops {
                token_timeout,
                lost_at,
                consensus,
            } => {
                // Hearing from another ring starts the gathering early, unless that ring's token
                // timeout has expired too. Such a ring is that of a resumed node, whose links are
                // still down.
                let is_heard = |at: &Duration| {
                    let mut others = parts.iter().filter(|(other, _)| other.key != ring.key);
                    others.any(|(other, _)| other.token_timeout().is_none_or(|end| end > *at))
                };
                let gathers = heard_at
                    .filter(is_heard)
                    .map_or(token_timeout, |at| at.min(token_timeout));
                with_loss = with_loss.max(Some(gathers.max(lost_at) + consensus));
            }
        }
    }
    Some(PlannedRing {
        at: with_loss.or(without_loss)?,
        from: parts.iter().map(|(ring, _)| ring.key).collect(),
    })
}
