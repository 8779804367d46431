//! Queries a testbed for its diagnostics about the programs: the limits of the simulation that they
//! have met, messages for the user, and how the programs have used corosync.

use std::time::Duration;

use quorate_control_protocol::WARNINGS;
use quorate_daemon::{ClientProcess, NewProcess, Overflow, SimDaemons};
use quorate_ipc::server::Shortage;
use quorate_scenario::fault::Fault;
use quorate_scenario::{Check, Voids};
use quorate_schedule::{Activity, ActivityKind, Findings as _, process};

use crate::error::Result;
use crate::testbed::Testbed;

/// Returns whether any `[[fault]]` of the scenario has affected a call of a program.
pub fn has_fault_applied(testbed: &mut Testbed<'_>) -> bool {
    testbed
        .backend
        .daemons()
        .is_some_and(|it| it.cluster().has_fault_applied())
}

/// Returns the resource that the machine has run out of, such as descriptors, if that has kept
/// programs from connecting or their threads from being inspected.
#[must_use]
pub fn shortage<'a>(testbed: &'a Testbed<'_>) -> Option<&'a Shortage> {
    let of_threads = testbed.scheduler().findings().shortage();
    testbed.backend.server().shortage().or(of_threads)
}

/// Returns the first connection that a simulated node has closed because its queue of events was
/// full.
pub fn overflow(testbed: &mut Testbed<'_>) -> Option<Overflow> {
    testbed.backend.daemons()?.overflow()
}

/// Takes the new messages for the user, such as that a program waits in real time or that its
/// queue of events has overflowed.
pub fn take_notices(testbed: &mut Testbed<'_>) -> Vec<String> {
    let mut notices = std::mem::take(&mut testbed.state.scheduler.notices.messages);
    let warning = testbed.state.scheduler.findings_mut().take_warning();
    notices.extend(warning.map(str::to_owned));
    if let (Some(overflow), false) = (overflow(testbed), testbed.state.is_overflow_reported) {
        notices.push(overflow.to_string());
        testbed.state.is_overflow_reported = true;
    }
    notices
}

/// Takes the scheduler's log of what the programs have done and when, such as connecting to
/// corosync or beginning to wait. `--check-determinism` compares the logs of two runs to explain
/// why they differ.
pub fn take_activities(testbed: &mut Testbed<'_>) -> Vec<Activity> {
    let activities = testbed.state.scheduler.findings_mut().activities();
    activities.and_then(Option::take).unwrap_or_default()
}

/// Takes the processes that have connected to a simulated node since the last call, so that the
/// caller can assign them to its programs. If the scheduler keeps a record for
/// `--check-determinism`, the connections are added to it.
pub fn take_new_processes(testbed: &mut Testbed<'_>) -> Vec<NewProcess> {
    let daemons = testbed.backend.daemons();
    let new = daemons.map_or_default(SimDaemons::take_new_processes);
    let at = testbed.now();
    if let Some(Some(activities)) = testbed.state.scheduler.findings_mut().activities() {
        activities.extend(new.iter().map(|process| Activity {
            at,
            program: process::name(process.id),
            kind: ActivityKind::Connects,
        }));
    }
    new
}

/// Returns how each process has used each service of corosync, or `None` with real daemons, which
/// do not record that.
pub fn client_processes(testbed: &mut Testbed<'_>) -> Option<Vec<ClientProcess>> {
    // A program that will wake up by a timer may still read the events since the last change, so
    // those do not count as unread.
    let since = if testbed.scheduler().next_deadline().is_some() {
        testbed.state.settling.changed_at()
    } else {
        Duration::MAX
    };
    Some(testbed.backend.daemons()?.client_processes(since))
}

/// Makes the simulated cluster record two things for a search: the points at which a later run
/// could inject a failure, and hashes of what the programs have gone through, which show whether
/// this run has reached something new. Does nothing with real daemons.
pub fn begin_observations(testbed: &mut Testbed<'_>) {
    if let Some(daemons) = testbed.backend.daemons() {
        daemons.record_behaviours();
        testbed.state.player.record_points();
    }
}

/// Writes the warnings about limits of the simulation to a file in the cluster's directory, which
/// `Client::warnings` reads.
pub(crate) fn publish_warnings(testbed: &mut Testbed<'_>) -> Result<()> {
    let lines = String::from_iter(
        unsimulated(testbed)
            .iter()
            .map(|check| check.warning() + "\n"),
    );
    let file = testbed.directory().join(WARNINGS);
    if std::fs::read_to_string(&file).unwrap_or_default() != lines {
        std::fs::write(file, lines)?;
    }
    Ok(())
}

/// Returns a skipped check, which the user sees as a warning, for each thing that the programs have
/// needed so far and the simulation cannot provide, such as a reboot of their machine.
pub(crate) fn unsimulated(testbed: &mut Testbed<'_>) -> Vec<Check> {
    let now = testbed.now();
    let error = testbed.read_reports().err();
    let mut checks = testbed.state.limits.checks(testbed.state.scenario);
    checks.extend(
        error.map(|error| Check::untested("the limits of the simulation", now, error.to_string())),
    );
    if let Some(daemons) = testbed.backend.daemons() {
        checks.extend(daemons.unmeasured_key().map(|key| unmeasured_key(key, now)));
        let full = daemons.overflow().map(|overflow| {
            let reason = "a real corosync would have kept the connection";
            Check::limit("a full queue of events", now, overflow.to_string(), reason)
        });
        checks.extend(full.map(|check| check.voiding(Voids::Failure)));
    }
    checks
}

/// Returns a failed check for each CPG group that would have crashed a real corosync, and a skipped
/// one for each `[[fault]]` that has tested nothing although programs have used corosync.
pub(crate) fn of_daemons(testbed: &mut Testbed<'_>) -> Vec<Check> {
    let now = testbed.now();
    let has_clients = client_processes(testbed).is_some_and(|all| !all.is_empty());
    let Some(cluster) = testbed.backend.daemons().map(|it| it.cluster()) else {
        return Vec::new();
    };
    let mut checks = Vec::from_iter(
        cluster
            .oversized_groups()
            .map(|it| oversized_group(it, now)),
    );
    if has_clients {
        checks.extend(
            cluster
                .faults
                .unused()
                .map(|(index, it)| unused_fault(index, it, now)),
        );
    }
    checks
}

fn oversized_group(group: &[u8], now: Duration) -> Check {
    // Programs often count the terminating NUL as a part of the group's name.
    let group = group.trim_suffix(b"\0").escape_ascii();
    let name = format!("the CPG group \"{group}\" has at most 128 members");
    let text =
        "a real corosync corrupts its heap when its node joins a cluster with a larger group";
    Check::new(name, now, Some(text.to_owned()))
}

fn unused_fault(index: usize, fault: &Fault, now: Duration) -> Check {
    let function = fault.function.map_or("a call", |it| it.name);
    let name = format!("fault {}, {function} {}", index + 1, fault.action);
    let reason = "it has applied to no call; check its keys, and that the program makes the call";
    Check::skipped(name, now, reason).voiding(Voids::PassOfOwnFault)
}

/// Warns that a program has read a network counter of cmap, for which a simulated node answers 0.
fn unmeasured_key(key: &str, now: Duration) -> Check {
    let reason =
        "a simulated node has no packets or latencies, and answers 0; pass --real to measure them";
    Check::limit("the network's counters in the map stats", now, key, reason)
}
