//! Polls whether the programs are running or blocked, because virtual time may advance only while
//! all of them are blocked.
//!
//! This module also collects what the scheduler has seen the threads do meanwhile: calls of fsync
//! and stalls, which can trigger steps, and concurrent multicasts on one handle, which fail the
//! run.

use quorate_scenario::{Check, ClusterEvent, NodeId};
use quorate_schedule::{Agenda, Findings as _, Influence, ProgramsState};

use crate::control_server::ControlServer;
use crate::error::Result;
use crate::hardware_faults;
use crate::testbed::Testbed;

/// Returns whether the programs are running or blocked. `commands` are the processes of checks and
/// properties, which count like programs. A program with an unanswered request does not count as
/// blocked.
pub(crate) fn poll(
    testbed: &mut Testbed<'_>,
    agenda: &Agenda,
    commands: &[u32],
    control: &ControlServer,
) -> Result<ProgramsState> {
    let state = poll_threads(testbed, agenda, commands, control)?;
    report_concurrent_sender(testbed);
    count_syncs(testbed)?;
    if state != ProgramsState::Blocked {
        return Ok(state);
    }
    let are_tests_blocked = testbed.tests.poll_blocked();
    if !are_tests_blocked {
        return Ok(ProgramsState::Running);
    }
    // A control client may be waiting for the exit of a program that it has started.
    let has_exited = testbed.attached.remove_exited();
    if has_exited {
        return Ok(ProgramsState::Running);
    }
    let has_input = testbed.backend.receive_input()?;
    Ok(if has_input {
        ProgramsState::Running
    } else {
        ProgramsState::Blocked
    })
}

/// Tells the scheduler which processes must be blocked before time advances, and lets the scheduler
/// inspect their threads.
fn poll_threads(
    testbed: &mut Testbed<'_>,
    agenda: &Agenda,
    commands: &[u32],
    control: &ControlServer,
) -> Result<ProgramsState> {
    let Testbed {
        attached,
        backend,
        state,
        tests,
        ..
    } = testbed;
    let scheduler = &mut state.scheduler;
    scheduler.accept_waits()?;
    if scheduler.is_in_lockstep() && commands.is_empty() {
        scheduler.note(Influence::ChecksEnded);
    }
    backend.throttle_busy_loops(scheduler.is_skipping(agenda));
    Ok(scheduler.examine(agenda, &|| {
        let mut processes = backend.processes();
        processes.supervisors = state.programs.processes().collect();
        processes.started = [commands, &processes.supervisors].concat();
        processes.started.extend(attached.processes());
        processes.ignored = control.waiting_processes();
        processes.ignored.extend(tests.waiting_processes());
        processes
    })?)
}

fn report_concurrent_sender(testbed: &mut Testbed<'_>) {
    let findings = testbed.state.scheduler.findings_mut();
    if let Some(program) = findings.take_concurrent_sender() {
        let failure = "two threads have called cpg_mcast_joined on one handle at once. corosync's \
            libcpg has no lock for that, so that messages can be corrupted";
        let name = format!("{program}: one thread at a time sends on a handle");
        testbed.add_check(Check::new(name, testbed.now(), Some(failure.to_owned())));
    }
}

/// Passes the programs' new calls of fsync on to the scenario, because a step may be waiting for
/// one (`on_event`).
fn count_syncs(testbed: &mut Testbed<'_>) -> Result<()> {
    let Testbed { backend, state, .. } = testbed;
    let syncs =
        hardware_faults::disks(&mut state.scheduler).map(|it| std::mem::take(&mut it.syncs));
    for node in syncs.into_iter().flatten() {
        backend.count_program_event(state, NodeId(node), ClusterEvent::Fsync)?;
    }
    Ok(())
}

/// Passes the stalls that have just begun on to the scenario, because a step may be waiting for
/// one.
pub(crate) fn count_stalls(testbed: &mut Testbed<'_>) -> Result<()> {
    let Testbed { backend, state, .. } = testbed;
    for node in state.scheduler.take_stalls() {
        backend.count_program_event(state, NodeId(node), ClusterEvent::Stall)?;
    }
    Ok(())
}

/// Tells `testbed.state.settling` of two reasons to wait longer: messages are in flight, or the
/// scheduler is delaying the start of a child process. Call this only while all programs are
/// blocked.
pub(crate) fn observe_traffic(testbed: &mut Testbed<'_>) {
    let slow_start = testbed.scheduler().slow_start();
    testbed.state.settling.excuse(slow_start);
    let pending = testbed.backend.pending_work();
    let has_traffic =
        pending.has_traffic || testbed.scheduler().has_traffic() || testbed.has_frames();
    let now = testbed.now();
    let settling = &mut testbed.state.settling;
    settling.observe(now, has_traffic, pending.delayed_until);
}
