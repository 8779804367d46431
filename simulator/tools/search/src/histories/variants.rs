//! Variants of a stored history: the same steps with another seed, and often at slightly different times.
//!
//! Any edit of a program changes what a seed does to it, so one passing run does not show that a race is gone.

use std::time::Duration;

use quorate_random::Rng;
use quorate_scenario::When;
use toml::{Table, Value};

use super::history::{History, STOPPING};
use crate::base_scenario::tables;

/// The largest shifts of a step's time, of which each step draws one.
const SHIFTS: [Duration; 3] = [
    Duration::from_millis(2),
    Duration::from_millis(50),
    Duration::from_secs(1),
];

impl History {
    /// The variant of this seed.
    pub(crate) fn variant(&self, seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let mut table = self.base.table.clone();
        let scenario = self.base.scenario();
        // TOML's integers are signed.
        if let Some(Value::Table(cluster)) = table.get_mut("cluster") {
            cluster.insert("seed".to_owned(), (seed as i64 & i64::MAX).into());
        }
        if self.is_seeded() && rng.one_in(2) {
            table.entry("stalls").or_insert(true.into());
        }
        if rng.one_in(2) && scenario.received.is_empty() {
            let steps = tables(&mut table, "step")
                .rev()
                .zip(scenario.steps.iter().rev());
            for (keys, step) in steps.take_while(|(keys, _)| !is_timed(keys)) {
                let shifted = toml::from_str::<Table>(&nearby(&step.when, &mut rng).to_string());
                keys.extend(shifted.unwrap_or_default());
            }
        }
        Self::complete(&table).expect("another seed and other waits keep a scenario valid")
    }
}

/// Whether a step's outcome may depend on its exact time and on those of the steps before it, which therefore stay.
fn is_timed(step: &Table) -> bool {
    let has = |key| step.contains_key(key);
    has("at") || has("expect") || has("within") || (has("check") && has("after"))
}

fn nearby(when: &When, rng: &mut Rng) -> When {
    let mut when = when.clone();
    match &mut when {
        When::After(wait) => {
            let shift = rng.pick(&SHIFTS);
            let shifted = (*wait + Duration::from_micros(rng.below(2 * shift.as_micros() as u64)))
                .saturating_sub(shift);
            // A node that the step before has asked to leave needs this time.
            *wait = if *wait >= STOPPING {
                shifted.max(STOPPING)
            } else {
                shifted
            };
        }
        // Without `or_after`, a call or an event that never comes is a failure.
        When::Call(call) if call.or_after.is_some() => {
            call.nth = (call.nth + rng.below(3_u64) - 1).max(1)
        }
        When::Event(event) if event.or_after.is_some() => {
            event.nth = (event.nth + rng.below(3_u64) - 1).max(1)
        }
        _ => {}
    }
    when
}
