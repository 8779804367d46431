//! Compares the engine with `corosync-vqsim`, which runs corosync's own votequorum: quorate flag,
//! ring and members of every node after every step of random scenarios.

use std::sync::Mutex;

use quorate_testkit::vqsim::Simulator;

use super::configuration::{GROUPS, Group};
use super::scenario::Scenario;
use super::{Settings, run_scenarios};

const STEPS_PER_SCENARIO: usize = 25;
const DEFAULT_STEPS: usize = 200;

/// Runs a scenario of `steps` steps, up to the first difference.
fn run(group: Group, seed: u64, steps: usize) -> Result<(), String> {
    let mut scenario = Scenario::new(group, seed);
    let mut simulator = Simulator::start(&scenario.config_file());
    let mut history = format!("{group:?}, seed {seed}\n{}", scenario.config_file());
    for step in 0..=steps {
        if step > 0 {
            let command = scenario.step();
            history += &format!("> {command}\n");
            simulator.command(&command);
        }
        let states = scenario.states();
        let [ours] = Vec::from_iter(&states)[..] else {
            return Err(format!("{history}a race decides between {states:?}"));
        };
        let theirs = simulator.settled_state(|state| state == ours);
        if theirs != *ours {
            return Err(format!("{history}ours   {ours:?}\nvqsim  {theirs:?}"));
        }
    }
    Ok(())
}

#[quorate_testkit::test("corosync-vqsim")]
fn quorum_equals_corosync_vqsim() {
    let settings = Settings::from_env(DEFAULT_STEPS);
    let differences = Mutex::new(Vec::new());
    run_scenarios(settings.steps, |number, left| {
        let group = GROUPS[usize::try_from(number).unwrap() % GROUPS.len()];
        let steps = STEPS_PER_SCENARIO.min(left);
        let result = run(group, settings.seed.wrapping_add(number), steps);
        differences.lock().expect("no panic").extend(result.err());
        steps
    });
    let differences = differences.into_inner().expect("no panic");
    assert!(differences.is_empty(), "{}", differences.join("\n\n"));
}
