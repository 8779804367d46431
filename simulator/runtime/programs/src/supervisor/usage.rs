//! Detects programs that never connect to corosync, do not reconnect, or do not read their events.
//!
//! Such a program can exit with 0 although the scenario's faults have never reached it, so the run
//! reports a *misuse*. `misuse_of` in `quorate-event-loop` has the rules. This file chooses the
//! programs to which they apply.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_daemon::ClientProcess;
use quorate_event_loop::judge::{evicted, may_lack_corosync, misuse_of};
use quorate_event_loop::{Testbed, findings};
use quorate_scenario::{Check, DaemonState, NodeId};
use quorate_schedule::process::{has_client_library, with_descendants};

use super::program::Program;
use crate::node_environments::Role;

/// Returns whether a program has reason to exit: corosync is not running on its node, or the
/// program has not reconnected since corosync was last gone.
pub(super) fn lacks_corosync(testbed: &mut Testbed<'_>, program: &Program) -> bool {
    let Some(all) = findings::client_processes(testbed) else {
        return may_lack_corosync(testbed, program.spec.node);
    };
    let own = processes_of(&all, program);
    let serves_since = testbed.backend.serves_since(program.spec.node);
    // The program has lost corosync if corosync has started or stopped since the program last
    // connected. If it has never connected, its own start counts instead.
    let has_lost = match own.iter().map(|process| process.connected).max() {
        // A program that connects for each request has had no connection to lose.
        Some(at) => serves_since > Some(at) || own.iter().any(|it| it.lost >= Some(at)),
        None => program.life.began_without_corosync || serves_since > Some(program.life.began_at),
    };
    has_lost || !has_corosync(testbed, program.spec.node)
}

/// Returns whether a node's corosync is running and accepts connections. Right after its start,
/// corosync accepts none.
pub(super) fn has_corosync(testbed: &Testbed<'_>, node: NodeId) -> bool {
    testbed.nodes().daemon_state(node) == Some(DaemonState::Up)
        && testbed.backend.serves_since(node).is_some()
}

/// Selects from the daemons' records of client processes, `all`, those of the processes that
/// `program` has had since its last start.
fn processes_of<'a>(all: &'a [ClientProcess], program: &Program) -> Vec<&'a ClientProcess> {
    let own = all
        .iter()
        .filter(|process| program.life.connected.contains(&process.id));
    own.collect()
}

/// Returns a failed check for each program that has committed a misuse since its last start, unless
/// the scenario allows that. Running programs are only examined if they `have_settled`.
pub(crate) fn failures(
    testbed: &mut Testbed<'_>,
    programs: &[Program],
    have_settled: bool,
) -> Vec<Check> {
    let Some(all) = findings::client_processes(testbed) else {
        return Vec::new();
    };
    let any_has_connected = programs.iter().any(|program| program.has_ever_connected);
    let mut failures = if have_settled {
        evicted(testbed)
    } else {
        Vec::new()
    };
    for program in programs {
        let is_exempt = match program.ended() {
            Some(ended) => ended.code != 0 || program.was_ended_by_step(),
            None => !have_settled || program.child.is_none() || program.life.is_stopped,
        };
        if is_exempt || program.spec.is_client {
            continue;
        }
        let spec = &program.spec;
        let own = processes_of(&all, program);
        // A `[[program]]` that never connects is taken for a helper, as long as another program has
        // connected.
        if !(own.is_empty() && spec.role == Role::Service && any_has_connected) {
            failures.extend(misuse_of(testbed, spec.node, &spec.name, &own));
        }
    }
    failures
}

/// Returns whether a program has connected to corosync, or has one of its libraries loaded now.
pub(crate) fn has_loaded_corosync(programs: &[Program]) -> bool {
    programs.iter().any(|program| program.has_ever_connected)
        || with_descendants(programs.iter().filter_map(Program::process))
            .into_iter()
            .any(has_client_library)
}

/// Returns a warning that the run has tested nothing, if none of the programs under test has ever
/// connected to corosync. It warns only if they were evidently meant to: they run on several nodes,
/// or a program with `client = true` has connected.
pub(crate) fn ignored_corosync(programs: &[Program], at: Duration) -> Option<Check> {
    let (clients, servers): (Vec<_>, Vec<_>) =
        programs.iter().partition(|program| program.spec.is_client);
    let has_connected = |program: &&Program| program.has_ever_connected;
    let reason = if servers.is_empty() || servers.iter().any(has_connected) {
        return None;
    } else if clients.iter().any(has_connected) {
        "only a program with `client = true` connected to corosync, so this run did not test the others"
    } else if BTreeSet::from_iter(servers.iter().map(|program| program.spec.node)).len() > 1 {
        "no program connected to corosync, so this run did not test any cluster behaviour"
    } else {
        return None;
    };
    Some(Check::skipped("the programs use corosync", at, reason))
}
