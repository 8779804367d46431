//! The simulated votequorum against corosync: the same random histories in a simulated cluster and in a
//! real one, compared after every step.
//!
//! The rings that form in a real cluster, and the order of the nodes' first messages on them, depend on
//! timing. The test reads both from the daemons' logs, and the simulation replays them.
//!
//! `recorded/` has a history of every configuration from a real cluster, chosen so that the configured option takes
//! effect. Some of them also run live, chosen by `QUORATE_SIMULATION_SEED`. `QUORATE_RECORD=1` plays their operations
//! and records the results again; a configuration without a recording gets the history of that seed.
//! `QUORATE_SIMULATION_HISTORIES=N` runs N new histories live, from that seed on.
//!
//! The simulation's invariants are not asserted here, because corosync violates them as well: with
//! `two_node`, for example, both partitions are quorate.

use std::fs;
use std::path::PathBuf;

use quorate_scenario::Operation;
use quorate_testkit::random::rounds;
use quorate_testkit::{Requirements, Suite, source_root};

mod configurations;
mod device;
mod history;
mod play;
mod random;
mod real;
mod rings;
mod simulated;

use configurations::{CONFIGURATIONS, Configuration};
use play::{Step, differences, recording};
use real::Real;
use simulated::Simulated;

const RECORD: &str = "QUORATE_RECORD";
/// Number of recorded histories that a run also plays live, in the long form.
const LIVE: usize = 10;
const ATTEMPTS: usize = 5;

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    for configuration in live_configurations() {
        let name = format!("live/{}", configuration.name);
        suite.test_with(&name, &Requirements::of("cluster"), move || {
            live(&configuration)
        });
    }
    for configuration in &CONFIGURATIONS {
        let name = format!("recorded/{}", configuration.name);
        suite.test(&name, || recorded(configuration));
    }
    if let Some(histories) = random::histories() {
        suite.test_with("random", &Requirements::of("cluster"), move || {
            random::play(histories)
        });
    }
}

/// All configurations if `QUORATE_RECORD` is set, otherwise a selection by seed.
fn live_configurations() -> Vec<Configuration> {
    if records() {
        return CONFIGURATIONS.to_vec();
    }
    let first = usize::try_from(random::seed()).unwrap_or(0) * rounds(LIVE);
    let chosen = CONFIGURATIONS
        .iter()
        .cycle()
        .skip(first % CONFIGURATIONS.len());
    chosen.take(rounds(LIVE)).copied().collect()
}

fn records() -> bool {
    std::env::var(RECORD).is_ok_and(|value| value == "1")
}

/// Plays the history again if its rings cannot be replayed. The decision does not depend on the nodes' answers.
fn play_live(configuration: &Configuration, history: &[Vec<Operation>]) -> Vec<Step> {
    for _ in 0..ATTEMPTS {
        let mut cluster = Real::new(configuration);
        let steps = Vec::from_iter(history.iter().map(|step| cluster.step(step)));
        let mut rings = steps.iter().flat_map(|step| &step.rings);
        if !rings.any(|ring| ring.has_late_votes) {
            return steps;
        }
    }
    panic!(
        "a ring broke while votes were unsent in all {ATTEMPTS} attempts; is the machine overloaded?"
    );
}

/// The same history in the simulation, with the same rings.
fn simulate(configuration: &Configuration, real: &[Step]) -> Vec<Step> {
    let mut cluster = Simulated::new(configuration);
    let steps = real.iter();
    steps
        .map(|step| cluster.step(&step.operations, &step.rings))
        .collect()
}

fn live(configuration: &Configuration) {
    let history = if records() && !file(configuration).exists() {
        history::generate(configuration, random::seed())
    } else {
        let steps = read(configuration).into_iter();
        steps.map(|step| step.operations).collect()
    };
    let real = play_live(configuration, &history);
    if records() {
        fs::write(file(configuration), recording(&real)).expect("the recording can be written");
    }
    compare(&real, &simulate(configuration, &real));
}

fn recorded(configuration: &Configuration) {
    let real = read(configuration);
    compare(&real, &simulate(configuration, &real));
}

fn read(configuration: &Configuration) -> Vec<Step> {
    let text = fs::read_to_string(file(configuration)).expect("there is a recording");
    assert!(!text.is_empty(), "the recording is empty");
    let step = |line| serde_json::from_str(line).expect("a line is a step");
    text.lines().map(step).collect()
}

fn compare(real: &[Step], simulated: &[Step]) {
    let differences = differences(real, simulated);
    assert!(differences.is_empty(), "\n{differences}{}", recording(real));
}

fn file(configuration: &Configuration) -> PathBuf {
    let recordings = source_root().join("tests/simulator/conformance/histories/recorded");
    recordings.join(format!("{}.jsonl", configuration.name))
}
