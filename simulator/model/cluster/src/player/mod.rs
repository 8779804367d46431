//! Plays the steps of a scenario on simulated or real nodes, and checks its expectations.
//!
//! A *step* is one `[[step]]` of the scenario's file: a moment, and an operation or expectations
//! for that moment. The module `steps` decides when each step is due and runs it, and `compare`
//! checks the nodes against its expectations. `trigger` counts the calls or events that a step
//! waits for. `points` notes where a search could add a step, and `split_brain` judges whether
//! programs have fenced in a split of two nodes.
//!
//! [`run`] shows how a [`ScenarioPlayer`] is used. The loop of `quorate-event-loop` drives a player
//! in the same way while programs run.

mod compare;
mod points;
mod split_brain;
mod steps;
mod trigger;

pub use split_brain::{Reaction, Splits};
pub use steps::{Due, ScenarioPlayer};

use crate::{Cluster, OperationError};
use quorate_scenario::client_event::ClientTrace;
use quorate_scenario::{Scenario, Verdict};

/// Creates the simulated cluster that a scenario describes, with all nodes down.
#[must_use]
pub fn new_cluster(scenario: &Scenario) -> Cluster {
    let mut cluster = Cluster::new(scenario.config.clone(), scenario.compat, scenario.seed);
    cluster.add_nodes(scenario.added_nodes());
    cluster.set_ring_races(scenario.schedule.is_seeded());
    cluster.set_instant_links(scenario.has_instant_links);
    cluster.set_faults(scenario.faults.clone());
    if scenario.qnetd {
        cluster.start_qnetd();
    }
    cluster
}

/// One action of a scenario's setup: it starts the nodes, applies one operation, or advances time
/// until the cluster is idle.
pub type Change<'a> = &'a dyn Fn(&mut Cluster) -> Result<(), OperationError>;

/// Brings a [new cluster](new_cluster) into a scenario's initial state: starts the nodes, and runs
/// each operation of the scenario's setup until the cluster is idle. Each action is passed to
/// `apply`, which must run it on the cluster, and can let the simulated daemons react before the
/// next one.
pub fn set_up<E>(
    scenario: &Scenario,
    mut apply: impl FnMut(Change<'_>) -> Result<(), E>,
) -> Result<(), E> {
    let until_idle: Change<'_> = &|cluster| {
        cluster.run_until_idle();
        Ok(())
    };
    if scenario.start {
        apply(&Cluster::start_all)?;
        apply(until_idle)?;
    }
    for operation in &scenario.setup {
        apply(&|cluster| cluster.operate(operation).map(drop))?;
        apply(until_idle)?;
    }
    Ok(())
}

/// Creates a scenario's cluster and runs its setup, without sockets for programs. Fails if the
/// configuration is invalid, or an operation of the setup fails.
pub fn start(scenario: &Scenario) -> Result<Cluster, OperationError> {
    let mut cluster = new_cluster(scenario);
    set_up(scenario, |change| change(&mut cluster))?;
    Ok(cluster)
}

/// Runs a scenario on a simulated cluster without programs. Returns the verdict on its
/// expectations, and the cluster in its final state.
///
/// # Errors
///
/// If the configuration is invalid, or an operation of the setup fails.
pub fn run(scenario: &Scenario) -> Result<(Verdict, Cluster), OperationError> {
    let mut cluster = start(scenario)?;
    let mut player = ScenarioPlayer::new(scenario);
    player.begin(cluster.now());
    loop {
        match player.due() {
            Due::Finished => break,
            Due::Call => player.skip_call(&cluster),
            Due::Command => player.skip_command(&cluster),
            Due::At(_) | Due::Idle => player.run_step(&mut cluster),
        }
        player.check_events(cluster.now(), &ClientTrace::default());
    }
    let verdict = Verdict {
        checks: player.finish(&cluster, &ClientTrace::default(), None),
        ..Verdict::new(scenario)
    };
    Ok((verdict, cluster))
}
