//! Generates the *variants* of a find: the same steps with another seed, and often at slightly
//! different times.
//!
//! Any edit of a program changes the schedule that a seed produces, so one passing run does not
//! show that a race is fixed. A race between a step and a thread needs a stall at the very moment
//! of the step, which few seeds reproduce. If the find has stalls, most variants therefore make one
//! step wait for a stall.

use std::time::Duration;

use quorate_random::Rng;
use quorate_scenario::{ClusterEvent, EventTrigger, Operation, Schedule, Step, When};
use toml::{Table, Value};

use super::history::{History, STOPPING};
use super::state::victims;
use crate::base_scenario::tables;

/// How far a variant may move the delay before a step. Each step uses one of these limits, chosen
/// at random.
const SHIFTS: [Duration; 3] = [
    Duration::from_millis(2),
    Duration::from_millis(50),
    Duration::from_secs(1),
];

/// The highest `nth` of a step that waits for a stall.
const STALLS: u64 = 4;
/// The timeout after which a step that waits for a stall runs anyway.
const LONGEST_STALL_WAIT: Duration = Duration::from_secs(10);

/// The chance that a variant turns on `stalls`, with `Stalls::AddedToHalf`.
const ADD_STALLS_ONE_IN: u64 = 2;

/// The chance that a variant shifts the times of its steps.
const SHIFT_TIMES_ONE_IN: u64 = 2;

/// The chance that no step waits for a stall, in a variant of a find with stalls.
const NO_STALL_WAIT_ONE_IN: u64 = 4;

/// Whether variants may turn on `stalls` if the find has none.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stalls {
    AddedToHalf,
    AsStored,
}

impl History {
    /// Returns a variant of a find that uses `seed`. `stalls` says whether the variant may add
    /// stalls.
    pub(crate) fn variant(&self, seed: u64, stalls: Stalls) -> Self {
        let mut rng = Rng::new(seed);
        let mut table = self.base.table.clone();
        let scenario = self.base.scenario();
        // Limit the seed to 63 bits, because TOML integers are signed.
        if let Some(Value::Table(cluster)) = table.get_mut("cluster") {
            cluster.insert("seed".to_owned(), (seed as i64 & i64::MAX).into());
        }
        // Draw regardless of `stalls`, so that a seed gives the same timings in both modes.
        let draws_stalls = self.is_seeded() && rng.one_in(ADD_STALLS_ONE_IN);
        if draws_stalls && stalls == Stalls::AddedToHalf {
            table.entry("stalls").or_insert(true.into());
        }
        let mut step_tables = Vec::from_iter(tables(&mut table, "step"));
        // Keep one parsed step per `[[step]]` table. A table with an operation and a check parses
        // as two steps, and the first carries the timing.
        let mut steps = scenario.steps.clone();
        steps.dedup_by_key(|step| step.line);
        // Move no step if the scenario expects certain events to be received, because another
        // timing could change those events.
        let first_movable = if scenario.received.is_empty() {
            let last_timed = step_tables.iter().rposition(|step| is_timed(step));
            last_timed.map_or(0, |last| last + 1)
        } else {
            step_tables.len()
        };
        let movable = first_movable..step_tables.len();
        // Sometimes shift the timing of every movable step a little.
        if rng.one_in(SHIFT_TIMES_ONE_IN) {
            for index in movable.clone() {
                set_time(step_tables[index], &nearby(&steps[index].when, &mut rng));
            }
        }
        let has_stalls = scenario.schedule == Schedule::SeededWithStalls;
        let awaits_stall = has_stalls && !movable.is_empty() && !rng.one_in(NO_STALL_WAIT_ONE_IN);
        if awaits_stall {
            // Retime the later of two random steps, because it is closer to the test's failure.
            let one = rng.below(movable.len());
            let other = rng.below(movable.len());
            let index = first_movable + usize::max(one, other);
            let has_check = ["check", "connected"]
                .iter()
                .any(|key| step_tables[index].contains_key(*key));
            let stall_wait = during_stall(&steps[..=index], &mut rng);
            if let Some(when) = stall_wait.filter(|_| !has_check) {
                set_time(step_tables[index], &when);
            }
        }
        Self::complete(&table, self.own_steps())
            .expect("another seed and other waits keep a scenario valid")
            .with_settings(self.settings().clone())
    }
}

/// Returns whether a step relies on exact timing, for example because it has `at` or `expect`.
/// Variants must leave such a step, and all steps before it, unchanged.
fn is_timed(step: &Table) -> bool {
    let has = |key| step.contains_key(key);
    has("at") || has("expect") || has("within") || (has("check") && has("after"))
}

/// Replaces the timing keys of a table `[[step]]` by the keys for `when`.
fn set_time(step: &mut Table, when: &When) {
    step.retain(|key, _| !["after", "pace", "on_call", "on_event"].contains(&key));
    step.extend(toml::from_str::<Table>(&when.to_string()).unwrap_or_default());
}

/// Returns a timing that runs the last of `steps` during a stall on one of that step's nodes.
/// Returns `None` if the step has no operation, or needs an idle cluster, as a reload or the step
/// after a clean stop does.
fn during_stall(steps: &[Step], rng: &mut Rng) -> Option<When> {
    use Operation::{Leave, Qdevice, QnetdDown, QnetdUp, Reload, Restart};
    let (step, earlier) = steps.split_last()?;
    let previous = earlier.last().and_then(|step| step.operation.as_ref());
    let previous_must_settle = matches!(
        previous,
        Some(Leave(_) | Restart(_) | Qdevice(_) | QnetdDown | QnetdUp)
    );
    let needs_idle_cluster = matches!(
        step.operation,
        Some(Reload(_) | Qdevice(_) | QnetdDown | QnetdUp)
    );
    if previous_must_settle || needs_idle_cluster {
        return None;
    }
    Some(When::Event(EventTrigger {
        event: ClusterEvent::Stall,
        nth: 1 + rng.below(STALLS),
        nodes: victims(step.operation.as_ref()?),
        delay: Duration::ZERO,
        or_after: Some(LONGEST_STALL_WAIT),
    }))
}

/// Returns a slightly varied copy of `when`, the start condition of a step. A delay becomes a
/// little shorter or longer. A wait for the Nth call or event may become one for number N-1 or N+1.
fn nearby(when: &When, rng: &mut Rng) -> When {
    let mut when = when.clone();
    match &mut when {
        When::After(wait) => {
            let shift = rng.pick(&SHIFTS);
            // Adding up to twice `shift`, and subtracting it once, moves the delay either way.
            let added = Duration::from_micros(rng.below(2 * shift.as_micros() as u64));
            let shifted = (*wait + added).saturating_sub(shift);
            // Keep enough delay for a clean shutdown that the previous step may have begun.
            *wait = if *wait >= STOPPING {
                shifted.max(STOPPING)
            } else {
                shifted
            };
        }
        // Change which call or event a step waits for only if the wait has a timeout (`or_after`).
        // Otherwise a call or event that never comes would fail the run.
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::histories::{BaseScenario, Generator, StepKind};

    const BASE: &str =
        "schedule = 'seeded'\nstalls = true\ncluster.nodes = 3\nprogram = [{ command = 'a' }]\n";

    fn stored(text: &str) -> History {
        History::complete(&text.parse().unwrap(), None).unwrap()
    }

    #[test]
    fn variants_of_generated_histories_are_possible() {
        let base = BaseScenario::parse("base", BASE, &|name| Err(name.to_owned())).unwrap();
        let mut kinds = StepKind::ALL.to_vec();
        kinds.retain(|kind| kind.is_default(base.scenario()));
        let generator = Generator::new(base, &kinds, 8);
        for seed in 0..300 {
            let variant =
                stored(&generator.history(seed).to_toml()).variant(seed, Stalls::AddedToHalf);
            let (report, _) = quorate_cluster::player::run(variant.base_scenario()).unwrap();
            assert!(
                report.is_success() && !report.is_void(),
                "{report:?}\n{}",
                variant.to_toml()
            );
        }
    }

    #[test]
    fn step_after_checked_operation_keeps_nearby_time() {
        let steps = "step = [{ kill = 1, check = 'true' }, { after = '60s', up = 1 }]";
        let find = stored(&format!("{BASE}{steps}"));
        for seed in 0..50 {
            let variant = find.variant(seed, Stalls::AddedToHalf);
            match &variant.base_scenario().steps.last().unwrap().when {
                When::After(wait) => assert!((59..=61).contains(&wait.as_secs())),
                When::Event(stall) => assert_eq!(stall.event, ClusterEvent::Stall),
                other => panic!("seed {seed}: {other}"),
            }
        }
    }
}
