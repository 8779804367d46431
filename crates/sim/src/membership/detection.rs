//! When the nodes that reach each other form their next ring, and which of them are in it.
//!
//! As in `totemsrp.c`, a node begins to gather when its token timeout expires or when it hears from
//! another ring, and drops a member that has not answered one consensus timeout later. Only a
//! member that has announced its stop is dropped sooner.

use std::time::Duration;

use super::ring::{Outlook, Ring, RingKey};
use crate::config::Timing;
use crate::timeline::Timeline;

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
    pub(super) fn new(parts: &[Part<'_>], timing: &Timing, timeline: &mut Timeline) -> Self {
        let at = timeline.now() + timeline.rng.below(timing.merge);
        let key = |(ring, _): &Part<'_>| ring.key;
        let first = match timeline.is_seeded.then(|| timeline.rng.below(3)) {
            Some(0) => parts
                .iter()
                .filter(|_| timeline.rng.one_in(2))
                .map(key)
                .collect(),
            Some(1) => {
                let alone =
                    |part: &Part<'_>| Some((plan_for(&[*part], None, timing)?.at, key(part)));
                parts
                    .iter()
                    .filter_map(alone)
                    .min()
                    .map(|(_, key)| key)
                    .into_iter()
                    .collect()
            }
            _ => Vec::new(),
        };
        Merge { at, first }
    }
}

/// The next ring of a group; `None` if it needs none.
pub(super) fn plan(parts: &[Part<'_>], merge: Option<&Merge>, timing: &Timing) -> Option<Plan> {
    let heard_at = merge.map(|merge| merge.at);
    let is_first =
        |ring: &Ring| merge.is_some_and(|merge| merge.first.binary_search(&ring.key).is_ok());
    let first: Vec<Part<'_>> = parts
        .iter()
        .copied()
        .filter(|(ring, _)| is_first(ring))
        .collect();
    // Any other part would drop a member without having waited for it.
    let can_be_first =
        |(_, outlook): &Part<'_>| matches!(outlook, Outlook::Works | Outlook::Drops { .. });
    let intermediate = first
        .iter()
        .all(can_be_first)
        .then(|| plan_for(&first, heard_at, timing));
    intermediate
        .flatten()
        .or_else(|| plan_for(parts, heard_at, timing))
}

fn plan_for(parts: &[Part<'_>], heard_at: Option<Duration>, timing: &Timing) -> Option<Plan> {
    let heard_at = heard_at.filter(|_| parts.len() > 1);
    let (mut without_loss, mut with_loss) = (heard_at, None);
    for &(ring, outlook) in parts {
        match outlook {
            Outlook::Works | Outlook::AwaitsMerge => {}
            Outlook::Reforms(at) => without_loss = without_loss.into_iter().chain([at]).min(),
            Outlook::Drops { lost_at, lag } => {
                // A ring that has long lost its token is that of a resumed node, whose links are
                // still down.
                let is_heard = |at: &Duration| {
                    let mut others = parts.iter().filter(|(other, _)| other.key != ring.key);
                    others.any(|(other, _)| other.token_timeout(timing).is_none_or(|end| end > *at))
                };
                let starts = heard_at
                    .filter(is_heard)
                    .into_iter()
                    .chain(ring.token_timeout(timing));
                let gathers = starts.min()?.max(lost_at);
                with_loss = with_loss.max(Some(gathers + timing.consensus + lag));
            }
        }
    }
    Some(Plan {
        at: with_loss.or(without_loss)?,
        from: parts.iter().map(|(ring, _)| ring.key).collect(),
    })
}
