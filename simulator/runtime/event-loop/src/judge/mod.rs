//! Computes the verdict at the end of every test cluster, whoever has started the cluster.
//!
//! `quorate run`, `quorate serve` and `TestCluster` all call [`conclude`]. A test in Python or C,
//! and `quorate ctl stop`, get the [`summary`] of that verdict as the reply to their request to
//! stop. These clients only display the summary.
//!
//! Each process is judged by its [`Record`]. The programs of a run, and the `[[program]]`s of a
//! served cluster, have a supervisor, which fills in their records. All other processes are
//! *unsupervised*. For them, `observations` collects the facts, and `unsupervised_exits` and `usage`
//! make the records.

mod lost_corosync;
mod observations;
mod table;
mod unsupervised_exits;
mod usage;

use quorate_control_protocol::Summary;
use quorate_daemon::SimDaemons;
use quorate_scenario::{Check, CorosyncLibraryUsers, Libraries, Verdict, Voids};

use crate::findings;
use crate::testbed::Testbed;
pub use lost_corosync::{has_lost_corosync, may_lack_corosync};
pub(crate) use observations::{Observations, is_client, observe};
pub use table::{
    Collector, EndedBy, ORPHAN, Record, Role, TIME_TO_STOP, describe_missed_steps, end_with,
};
pub(crate) use usage::{GRACE, Grace, Sleeper, Suspects, sleeper, suspects};
pub use usage::{evicted, misuse_of};

/// Adds to a verdict all that the cluster knows at its end: the results of the scenario's
/// expectations, the failures of unsupervised processes, what the simulation could not examine, and
/// the statistics for a search. `exit_code` is compared with the scenario's key of that name.
pub fn conclude(verdict: &mut Verdict, testbed: &mut Testbed<'_>, exit_code: Option<i32>) {
    let now = testbed.now();
    let trace = testbed.backend.daemons().map(SimDaemons::client_trace);
    let player = testbed.player().clone();
    unsupervised_exits::add_new(verdict, testbed);
    let has_unsupervised =
        !testbed.attached.spawned.is_empty() || !testbed.observed.clients.is_empty();
    // In a test, `exit_code` only excuses that status.
    let excused_code = has_unsupervised.then_some(testbed.state.scenario.exit_code);
    let exit_code = exit_code.or(excused_code.flatten());
    let checks = &mut verdict.checks;
    checks.extend(player.finish(testbed.nodes(), &trace.unwrap_or_default(), exit_code));
    let state = &mut testbed.state;
    if has_unsupervised || !state.programs.all.is_empty() {
        let unused = state
            .hardware_faults
            .unexamined(now, &mut state.scheduler)
            .into_iter();
        checks.extend(unused.map(|check| check.voiding(Voids::PassOfOwnFault)));
    }
    checks.extend(findings::of_daemons(testbed));
    checks.extend(findings::unsimulated(testbed));
    if testbed.state.scenario.libraries == Libraries::Quorate {
        for warning in CorosyncLibraryUsers::of(testbed.directory()).warnings() {
            checks.push(Check::untested("Quorate's libraries", now, warning));
        }
    }

    let Testbed { backend, state, .. } = testbed;
    let daemons = backend.daemons();
    verdict.is_log_incomplete = state.log.error().is_some();
    verdict.observations = state
        .player
        .observations(daemons.iter().flat_map(|daemons| daemons.behaviours()));
    verdict.observations.quiet = state.quiet;
    verdict.coverage = state.hardware_faults.coverage.clone();
    if let Some(daemons) = daemons {
        verdict.coverage.merge(daemons.coverage());
    }
    verdict.coverage.triggers = state.player.triggers().clone();
}

/// Returns the failed exits that have not yet been reported to a test. The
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
    Summary {
        is_void: shortage.is_some() || verdict.is_void(),
        failures: Vec::from_iter(shortage.into_iter().chain(verdict.failure_messages())),
        warnings: verdict.warnings().collect(),
        evidence: verdict.evidence.clone(),
    }
}
