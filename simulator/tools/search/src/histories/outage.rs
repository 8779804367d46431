//! Derives a history in which an outage lasts for minutes, to reach the bugs behind long timeouts.
//!
//! Virtual time skips such a wait, except for the programs' own timers. The parent's run shows how
//! often those fire, and so how seldom a search must lengthen an outage.

use std::time::Duration;

use quorate_random::Rng;
use quorate_scenario::{Operation, QuietTime, When};

use super::derive::Parent;
use super::history::History;

/// Each length is a little more than a common timeout.
const MINUTES: [u64; 5] = [2, 6, 6, 11, 16];

/// Returns the chance, as one in so many, that a history gets a long outage. The classes are coarse,
/// so that a few turns more or less do not change a search.
fn rarity(quiet: QuietTime) -> Option<u64> {
    if quiet.follows_wall_clock {
        return None;
    }
    let turns_per_second = quiet.turns / quiet.time.as_secs().max(1);
    match turns_per_second {
        0..10 => Some(10),
        10..100 => Some(30),
        100..1000 => Some(60),
        _ => Some(300),
    }
}

/// Sometimes returns the history of `parent` with a long wait before one of its steps.
pub(super) fn lengthened(parent: &Parent, rng: &mut Rng) -> Option<History> {
    if !rng.one_in(rarity(parent.quiet)?) {
        return None;
    }
    let mut history = parent.history.clone();
    // A busy corosync is no outage, and a program may give up on one that stays busy for minutes.
    let is_in_outage = |index: &usize| {
        let state = history.state_after(*index);
        let repairs = state.repairs(&history.base_scenario().programs, true);
        let is_busy = |repair: &Operation| matches!(repair, Operation::FaultOff(_));
        !repairs.is_empty() && !repairs.iter().any(is_busy)
    };
    let steps = Vec::from_iter((1..history.len()).filter(is_in_outage));
    let index = *steps.get(rng.below(steps.len()))?;
    history.steps[index].when = When::After(Duration::from_mins(rng.pick(&MINUTES)));
    Some(history)
}
