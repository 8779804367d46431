//! Variants of a stored history: the same steps with another seed, and often at slightly different times.
//!
//! Any edit of a program changes what a seed does to it, so one passing run does not show that a race is gone.
//! A race between a step and a thread needs a stall at the very moment of the step, which hardly any seed repeats. So most
//! variants of a find with stalls let one step wait for a stall.

use std::time::Duration;

use quorate_random::Rng;
use quorate_scenario::{ClusterEvent, EventTrigger, Operation, Schedule, Step, When};
use toml::{Table, Value};

use super::history::{History, STOPPING};
use super::state::victims;
use crate::base_scenario::tables;

/// The largest shifts of a step's time, of which each step draws one.
const SHIFTS: [Duration; 3] = [
    Duration::from_millis(2),
    Duration::from_millis(50),
    Duration::from_secs(1),
];

/// A step waits for one of this number of stalls, and for at most this time.
const STALLS: u64 = 4;
const LONGEST_STALL_WAIT: Duration = Duration::from_secs(10);

/// Whether the variants of a history without stalls get them.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stalls {
    AddedToHalf,
    AsStored,
}

impl History {
    /// The variant of this seed.
    pub(crate) fn variant(&self, seed: u64, stalls: Stalls) -> Self {
        let mut rng = Rng::new(seed);
        let mut table = self.base.table.clone();
        let scenario = self.base.scenario();
        // TOML's integers are signed.
        if let Some(Value::Table(cluster)) = table.get_mut("cluster") {
            cluster.insert("seed".to_owned(), (seed as i64 & i64::MAX).into());
        }
        if self.is_seeded() && rng.one_in(2) && stalls == Stalls::AddedToHalf {
            table.entry("stalls").or_insert(true.into());
        }
        let mut keys = Vec::from_iter(tables(&mut table, "step"));
        // A table with an operation and a check is two steps, of which the first has its time.
        let mut steps = scenario.steps.clone();
        steps.dedup_by_key(|step| step.line);
        let first_movable = if scenario.received.is_empty() {
            keys.iter()
                .rposition(|step| is_timed(step))
                .map_or(0, |last| last + 1)
        } else {
            keys.len()
        };
        let movable = first_movable..keys.len();
        if rng.one_in(2) {
            for index in movable.clone() {
                set_time(keys[index], &nearby(&steps[index].when, &mut rng));
            }
        }
        if scenario.schedule == Schedule::SeededWithStalls && !movable.is_empty() && !rng.one_in(4)
        {
            // Later steps are nearer to the failure.
            let index = first_movable + rng.below(movable.len()).max(rng.below(movable.len()));
            let has_check = ["check", "connected"]
                .iter()
                .any(|key| keys[index].contains_key(*key));
            if let (Some(when), false) = (during_stall(&steps[..=index], &mut rng), has_check) {
                set_time(keys[index], &when);
            }
        }
        Self::complete(&table, self.own_steps())
            .expect("another seed and other waits keep a scenario valid")
            .with_settings(self.settings().clone())
    }
}

/// Whether a step's outcome may depend on its exact time and on those of the steps before it, which therefore stay.
fn is_timed(step: &Table) -> bool {
    let has = |key| step.contains_key(key);
    has("at") || has("expect") || has("within") || (has("check") && has("after"))
}

fn set_time(step: &mut Table, when: &When) {
    step.retain(|key, _| !["after", "pace", "on_call", "on_event"].contains(&key));
    step.extend(toml::from_str::<Table>(&when.to_string()).unwrap_or_default());
}

/// A time for the last of these steps, unless it has to wait for the cluster.
fn during_stall(steps: &[Step], rng: &mut Rng) -> Option<When> {
    use Operation::{Leave, Qdevice, QnetdDown, QnetdUp, Reload, Restart};
    let (step, earlier) = steps.split_last()?;
    let previous = earlier.last().and_then(|step| step.operation.as_ref());
    if matches!(
        previous,
        Some(Leave(_) | Restart(_) | Qdevice(_) | QnetdDown | QnetdUp)
    ) || matches!(
        step.operation,
        Some(Reload(_) | Qdevice(_) | QnetdDown | QnetdUp)
    ) {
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
            let (report, _) = quorate_player::run(variant.base_scenario()).unwrap();
            assert!(report.is_success(), "{report:?}\n{}", variant.to_toml());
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
