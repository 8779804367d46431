//! Compares the engine with `corosync-vqsim`, which runs corosync's own votequorum: quorate flag,
//! ring and members of every node after every step of random scenarios.
//!
//! vqsim runs the activate phase before the messages of the process phase are delivered. This
//! affects `wait_for_all` and `last_man_standing`, which are therefore compared in vqsim's order,
//! and whose differences are reported without failing the test. `QUORATE_VQSIM_VERBOSE` prints them.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use quorate_testkit::vqsim::Simulator;
use quorate_testkit::{Requirements, Suite, add_tests};

use super::configuration::{GATED, Group, REPORTED};
use super::scenario::Scenario;
use super::{Settings, run_scenarios};

const STEPS_PER_SCENARIO: usize = 25;
const DEFAULT_STEPS: usize = 200;

pub(crate) fn run_all(suite: &mut Suite, needs: &Requirements) {
    add_tests!(suite, needs, [quorum_equals_corosync_vqsim]);
}

#[derive(Debug, Default)]
struct Tally {
    scenarios: usize,
    steps: usize,
    /// Steps after which more than one state was accepted.
    ambiguous: usize,
    /// Scenarios that ended early because too many states were possible.
    ended_early: usize,
    differences: Vec<String>,
}

/// Runs scenarios of these groups in turn until `steps` steps are compared.
fn compare(groups: &[Group], steps: usize, settings: &Settings) -> BTreeMap<Group, Tally> {
    let results = Mutex::new(BTreeMap::<Group, Tally>::new());
    run_scenarios(steps, |number, left| {
        let group = groups[usize::try_from(number).unwrap() % groups.len()];
        let seed = settings.seed.wrapping_add(number);
        let tally = run(group, seed, STEPS_PER_SCENARIO.min(left));
        let steps = tally.steps;
        results.lock().unwrap().entry(group).or_default().add(tally);
        steps
    });
    results.into_inner().unwrap()
}

impl Tally {
    fn add(&mut self, other: Tally) {
        self.scenarios += other.scenarios;
        self.steps += other.steps;
        self.ambiguous += other.ambiguous;
        self.ended_early += other.ended_early;
        self.differences.extend(other.differences);
    }
}

/// Runs a scenario up to the first difference.
fn run(group: Group, seed: u64, steps: usize) -> Tally {
    let mut tally = Tally {
        scenarios: 1,
        ..Tally::default()
    };
    let mut scenario = Scenario::new(group, seed);
    let mut simulator = Simulator::start(&scenario.config_file());
    let mut history = format!("{group:?}, seed {seed}\n{}", scenario.config_file());
    // How long a differing state may still change. In the reported groups, some stay different.
    let timeout = Duration::from_secs(if REPORTED.contains(&group) { 4 } else { 60 });
    for step in 0..=steps {
        if step > 0 {
            let command = scenario.step();
            history += &format!("> {command}\n");
            simulator.command(&command);
            tally.steps += 1;
        }
        let ours = scenario.states();
        let theirs = simulator.settled_state(&ours, scenario.settle_ms(), timeout);
        scenario.observe(&theirs);
        tally.ambiguous += usize::from(ours.len() > 1);
        if !ours.contains(&theirs) {
            tally
                .differences
                .push(format!("{history}ours   {ours:?}\nvqsim  {theirs:?}"));
            break;
        }
        if scenario.has_too_many_candidates() {
            tally.ended_early += 1;
            break;
        }
    }
    tally
}

fn report(title: &str, results: &BTreeMap<Group, Tally>) -> usize {
    let mut all = 0;
    for (group, tally) in results {
        let differences = tally.differences.len();
        println!(
            "{title} {group:?}: {} steps in {} scenarios ({} ended early), {differences} differing, \
             {} ambiguous",
            tally.steps, tally.scenarios, tally.ended_early, tally.ambiguous
        );
        all += differences;
    }
    all
}

fn quorum_equals_corosync_vqsim() {
    let settings = Settings::from_env(DEFAULT_STEPS);
    let Settings { seed, steps } = settings;
    let reported = compare(&REPORTED, steps / 10, &settings);
    report("reported", &reported);
    if std::env::var_os("QUORATE_VQSIM_VERBOSE").is_some() {
        for text in reported.values().flat_map(|tally| &tally.differences) {
            println!("{text}\n");
        }
    }
    let gated = compare(&GATED, steps, &settings);
    let differences = report("gated", &gated);
    for text in gated.values().flat_map(|tally| &tally.differences) {
        println!("{text}\n");
    }
    assert_eq!(differences, 0, "with QUORATE_VQSIM_SEED={seed}");
    let ambiguous: usize = gated.values().map(|tally| tally.ambiguous).sum();
    assert_eq!(
        ambiguous, 0,
        "more than one outcome accepted with QUORATE_VQSIM_SEED={seed}"
    );
    let compared: usize = gated.values().map(|tally| tally.steps).sum();
    assert!(compared >= steps, "only {compared} steps compared");
}
