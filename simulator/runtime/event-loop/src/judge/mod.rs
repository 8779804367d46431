//! Computes the verdict at the end of every test cluster, whoever has started the cluster.
//!
//! `quorate run`, `quorate serve` and `TestCluster` all call [`conclude`]. A test in Python or C,
//! and `quorate ctl stop`, get the [`summary`] of that verdict as the reply to their request to
//! stop. These clients only display the summary.
//!
//! The programs of a run, and the `[[program]]`s of a served cluster, have a supervisor, which adds
//! their exits to the verdict. All other processes are *unsupervised*. For them, `observations`
//! collects the facts, and `unsupervised_exits` and `usage` apply the rules.

mod observations;
mod unsupervised_exits;
mod usage;

use quorate_control_protocol::Summary;
use quorate_daemon::SimDaemons;
use quorate_scenario::{
    Check, CorosyncLibraryUsers, Failure, Libraries, ProgramEnd, Scenario, Verdict,
};

use crate::evidence::crash_of;
use crate::findings;
use crate::testbed::Testbed;
pub(crate) use observations::{Observations, is_client, observe};
pub use usage::misuse_of;
pub(crate) use usage::{misuses, warn_of_evicted_if_settled};

/// Adds to a verdict all that the cluster knows at its end: the results of the scenario's
/// expectations, the failures of unsupervised processes, what the simulation could not examine, and
/// the statistics for a search. `exit_code` is compared with the scenario's key of that name.
pub fn conclude(verdict: &mut Verdict, testbed: &mut Testbed<'_>, exit_code: Option<i32>) {
    let now = testbed.now();
    let trace = testbed.backend.daemons().map(SimDaemons::client_trace);
    let player = testbed.player().clone();
    unsupervised_exits::add_new(verdict, testbed);
    verdict.tolerated.append(&mut testbed.observed.tolerated);
    let checks = &mut verdict.checks;
    checks.extend(player.finish(testbed.nodes(), &trace.unwrap_or_default(), exit_code));
    let state = &mut testbed.state;
    checks.extend(state.hardware_faults.unexamined(now, &mut state.scheduler));
    checks.extend(findings::unsimulated(testbed));
    if testbed.state.scenario.libraries == Libraries::Quorate {
        for warning in CorosyncLibraryUsers::of(testbed.directory()).warnings() {
            checks.push(Check::skipped("Quorate's libraries", now, warning));
        }
    }

    let Testbed { backend, state, .. } = testbed;
    let daemons = backend.daemons();
    verdict.is_log_incomplete = state.log.error().is_some();
    verdict.observations = state
        .player
        .observations(daemons.iter().flat_map(|daemons| daemons.behaviours()));
    verdict.coverage = state.hardware_faults.coverage.clone();
    if let Some(daemons) = daemons {
        verdict.coverage.merge(daemons.coverage());
    }
    verdict.coverage.triggers = state.player.triggers().clone();
}

/// Returns the crashes and sanitizers' reports that have not yet been reported to a test. The
/// pytest plugin asks for them after each test, because one cluster may serve many tests.
pub(crate) fn take_new_failures(testbed: &mut Testbed<'_>) -> Summary {
    let mut verdict = Verdict::default();
    unsupervised_exits::add_new(&mut verdict, testbed);
    Summary {
        failures: verdict.messages,
        evidence: verdict.evidence,
        ..Summary::default()
    }
}

/// Converts a verdict to the messages that a control client displays.
#[must_use]
pub fn summary(verdict: &Verdict, testbed: &Testbed<'_>) -> Summary {
    let shortage = findings::shortage(testbed).map(ToString::to_string);
    let scenario = testbed.state.scenario;
    Summary {
        failures: Vec::from_iter(shortage.into_iter().chain(verdict.failure_messages())),
        warnings: verdict.warnings().collect(),
        evidence: verdict.evidence.clone(),
        is_decisive: verdict.failures().any(|it| is_decisive(it, scenario)),
    }
}

/// Returns whether a failed check makes `quorate ctl stop` fail. That is so for a crash, a
/// sanitizer's report, and an expectation that the user has written. A script may provoke the other
/// failures on purpose, such as two quorate partitions.
fn is_decisive(check: &Check, scenario: &Scenario) -> bool {
    match &check.cause {
        Some(Failure::Program { end, .. }) => match end {
            ProgramEnd::Status(status, _) => crash_of(*status).is_some(),
            ProgramEnd::Sanitizer(_) => true,
        },
        Some(Failure::ExitStatus { .. }) => true,
        Some(Failure::ClusterInvariant) => scenario.names_violations,
        _ => check.place.is_some(),
    }
}
