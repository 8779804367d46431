//! When the nodes that reach each other form their next ring, and which of them are in it.
//!
//! As in `totemsrp.c`, a node begins to gather when its token timeout expires or when it hears from
//! another ring, and drops a member that has not answered one consensus timeout later. Only a
//! member that has announced its stop is dropped sooner.

use std::time::Duration;

use super::ring::{Outlook, Ring, RingKey};
use crate::event_queue::Timeline;

/// The members of a ring that are in one group.
pub(super) type Part<'a> = (&'a Ring, Outlook);

/// A ring that is going to form.
#[derive(Clone, Debug)]
pub(super) struct Plan {
    pub(super) at: Duration,
    /// The rings that its members come from, ascending.
    pub(super) from: Vec<RingKey>,
}

/// Rings that reach each other.
#[derive(Clone, Debug)]
pub(super) struct Merge {
    /// When they hear from each other.
    at: Duration,
    /// Those that form an intermediate ring, because links to the others come up late. Ascending.
    first: Vec<RingKey>,
}

impl Merge {
    /// `interval` is `totem.merge`.
    pub(super) fn new(parts: &[Part<'_>], interval: Duration, timeline: &mut Timeline) -> Self {
        let at = timeline.now() + timeline.rng.below(interval);
        let first = match timeline.has_ring_races.then(|| timeline.rng.below(3)) {
            Some(0) => {
                let some = parts.iter().filter(|_| timeline.rng.one_in(2));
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
        Merge { at, first }
    }
}

/// The next ring of a group; `None` if it needs none.
pub(super) fn plan(parts: &[Part<'_>], merge: Option<&Merge>) -> Option<Plan> {
    let Some(merge) = merge else {
        return plan_for(parts, None);
    };
    let is_first = |(ring, _): &Part<'_>| merge.first.binary_search(&ring.key).is_ok();
    let first: Vec<Part<'_>> = parts.iter().copied().filter(is_first).collect();
    // These would drop a member without having waited for it.
    let needs_all =
        |(_, outlook): &Part<'_>| matches!(outlook, Outlook::AwaitsMerge | Outlook::Reforms(_));
    let intermediate = plan_for(&first, Some(merge.at)).filter(|_| !first.iter().any(needs_all));
    intermediate.or_else(|| plan_for(parts, Some(merge.at)))
}

fn plan_for(parts: &[Part<'_>], heard_at: Option<Duration>) -> Option<Plan> {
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
    Some(Plan {
        at: with_loss.or(without_loss)?,
        from: parts.iter().map(|(ring, _)| ring.key).collect(),
    })
}
