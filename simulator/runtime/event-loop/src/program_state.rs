//! Finds out whether the programs are blocked, which they must be before virtual time advances, and
//! records what their threads have done meanwhile.

use quorate_scenario::{Check, ClusterEvent, NodeId};
use quorate_schedule::{Agenda, Findings as _, Influence, ProgramsState};

use crate::control_server::Control;
use crate::error::Result;
use crate::hardware_faults;
use crate::testbed::Testbed;

/// Returns whether the programs and the `commands` of checks are running or blocked. A program with
/// an unanswered request does not count as blocked.
pub(crate) fn programs(
    testbed: &mut Testbed<'_>,
    agenda: &Agenda,
    commands: &[u32],
    control: &Control,
) -> Result<ProgramsState> {
    let state = threads(testbed, agenda, commands, control)?;
    report_concurrent_sender(testbed);
    count_syncs(testbed)?;
    if state != ProgramsState::Blocked {
        return Ok(state);
    }
    let are_tests_blocked = testbed.tests.examine();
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

/// Tells the scheduler which processes matter, and lets it examine their threads.
fn threads(
    testbed: &mut Testbed<'_>,
    agenda: &Agenda,
    commands: &[u32],
    control: &Control,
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
    backend.delay_retries(scheduler.is_skipping(agenda));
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
    if let Some(program) = testbed
        .state
        .scheduler
        .findings_mut()
        .take_concurrent_sender()
    {
        let failure = "two threads have called cpg_mcast_joined on one handle at once. corosync's \
            libcpg has no lock for that, so that messages can be corrupted";
        let name = format!("{program}: one thread at a time sends on a handle");
        testbed.add_check(Check::new(name, testbed.now(), Some(failure.to_owned())));
    }
}

/// Counts the calls of fsync that have begun, because a step may be waiting for one.
fn count_syncs(testbed: &mut Testbed<'_>) -> Result<()> {
    let Testbed { backend, state, .. } = testbed;
    let syncs =
        hardware_faults::disks(&mut state.scheduler).map(|it| std::mem::take(&mut it.syncs));
    for node in syncs.into_iter().flatten() {
        backend.count_program_event(state, NodeId(node), ClusterEvent::Fsync)?;
    }
    Ok(())
}

/// Counts the threads that the scheduler has just stalled, because a step may be waiting for a
/// stall.
pub(crate) fn count_stalls(testbed: &mut Testbed<'_>) -> Result<()> {
    for node in testbed.state.scheduler.take_stalls() {
        testbed.backend.count_program_event(
            &mut testbed.state,
            NodeId(node),
            ClusterEvent::Stall,
        )?;
    }
    Ok(())
}

/// Records a moment at which all programs are blocked, for the decision whether they have
/// settled.
pub(crate) fn observe_traffic(testbed: &mut Testbed<'_>) {
    testbed
        .state
        .settling
        .excuse(testbed.state.scheduler.slow_start());
    let outlook = testbed.backend.outlook();
    let has_traffic = outlook.has_traffic || testbed.scheduler().has_traffic();
    let now = testbed.now();
    testbed
        .state
        .settling
        .observe(now, has_traffic, outlook.delayed_until);
}
