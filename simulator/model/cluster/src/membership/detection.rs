//! When the nodes that reach each other form their next ring, and which of them are in it.
//!
//! As in `totemsrp.c`, a node begins to gather when its token timeout expires or when it hears from
//! another ring, and drops a member that has not answered one consensus timeout later. Only a
//! member that has announced its stop is dropped sooner.

use std::time::Duration;

use super::ring::{Outlook, Ring, RingKey};
use crate::event_queue::EventQueue;

/// The members of a ring that are in one group.
pub(super) type RingPart<'a> = (&'a Ring, Outlook);

/// A ring that is going to form.
#[derive(Clone, Debug)]
pub(super) struct PlannedRing {
    pub(super) at: Duration,
    /// The rings that its members come from, ascending.
    pub(super) from: Vec<RingKey>,
}

/// Rings that reach each other.
#[derive(Clone, Debug)]
pub(super) struct RingMerge {
    /// When they hear from each other.
    at: Duration,
    /// Those that form an intermediate ring, because links to the others come up late. Ascending.
    first: Vec<RingKey>,
}

impl RingMerge {
    /// `interval` is `totem.merge`.
    pub(super) fn new(parts: &[RingPart<'_>], interval: Duration, events: &mut EventQueue) -> Self {
        let at = events.now() + events.rng.below(interval);
        let first = match events.has_ring_races.then(|| events.rng.below(3)) {
            Some(0) => {
                let some = parts.iter().filter(|_| events.rng.one_in(2));
                some.map(|(ring, _)| ring.key).collect()
            }
            Some(1) => {
                let alone = parts.iter().filter_map(|part| plan_for(&[*part], Some(at)));
                alone
                    .min_by_key(|plan| plan.at)
                    .map_or_else(Vec::new, |plan| plan.from)
            }
            _ => Vec::new(),
        };
        RingMerge { at, first }
    }
}

/// The next ring of a group; `None` if it needs none.
pub(super) fn plan(parts: &[RingPart<'_>], merge: Option<&RingMerge>) -> Option<PlannedRing> {
    let Some(merge) = merge else {
        return plan_for(parts, None);
    };
    let is_first = |(ring, _): &RingPart<'_>| merge.first.binary_search(&ring.key).is_ok();
    let first: Vec<RingPart<'_>> = parts.iter().copied().filter(is_first).collect();
    // These would drop a member without having waited for it.
    let needs_all =
        |(_, outlook): &RingPart<'_>| matches!(outlook, Outlook::AwaitsMerge | Outlook::Reforms(_));
    let intermediate = plan_for(&first, Some(merge.at)).filter(|_| !first.iter().any(needs_all));
    intermediate.or_else(|| plan_for(parts, Some(merge.at)))
}

fn plan_for(parts: &[RingPart<'_>], heard_at: Option<Duration>) -> Option<PlannedRing> {
    let (mut without_loss, mut with_loss) = (heard_at.filter(|_| parts.len() > 1), None);
    for &(ring, outlook) in parts {
        match outlook {
            Outlook::Works | Outlook::AwaitsMerge => {}
            // A resumed node reads the join messages in which the others have failed it, and fails them.
            Outlook::IsDropped => without_loss = without_loss.or(heard_at),
            Outlook::Reforms(at) => without_loss = without_loss.into_iter().chain([at]).min(),
            Outlook::Drops {
                token_timeout,
                lost_at,
                consensus,
            } => {
                // A ring that has long lost its token is that of a resumed node, whose links are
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
