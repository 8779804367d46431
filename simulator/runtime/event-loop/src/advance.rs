//! Moves a testbed forward in virtual time: tells the scheduler what is due, and carries out the
//! scheduler's decision.

use std::time::Duration;

use quorate_cluster::player::Due;
use quorate_schedule::{Agenda, Next, ProgramsState, StepDue};

use crate::backend::Change;
use crate::error::Result;
use crate::testbed::Testbed;

/// The time after a change of the cluster from which the programs' turns count as those of timers.
const REACTION: Duration = Duration::from_secs(1);

/// Builds the scheduler's agenda, which lists what is due and when. `requested` holds what the
/// event loop's caller and the control clients wait for. This function adds the cluster's next
/// event, the scenario's next step, and whether the programs have settled.
pub(crate) fn agenda(testbed: &Testbed<'_>, requested: Agenda) -> Agenda {
    let pending = testbed.backend.pending_work();
    let due = testbed.player().due();
    let mut agenda = Agenda {
        now: testbed.now(),
        event: pending.event,
        is_event_awaited: pending.is_event_awaited,
        frame: testbed.next_frame(),
        awaits_settling: requested.awaits_settling || due == Due::Idle,
        has_programs: testbed
            .state
            .programs
            .processes()
            .chain(testbed.attached.processes())
            .next()
            .is_some(),
        ..requested
    };
    // Decide whether the programs have settled. That depends on the messages in flight, and on how
    // soon a program will wake up or be acted on.
    let has_traffic =
        pending.has_traffic || testbed.scheduler().has_traffic() || testbed.has_frames();
    let wake_ups = [testbed.scheduler().next_wake_up(&agenda), agenda.action];
    let wake_up = wake_ups.into_iter().flatten().min();
    agenda.is_settled = pending.is_stable
        && !testbed.tests.are_busy()
        && testbed
            .state
            .settling
            .is_over(agenda.now, has_traffic, wake_up);
    // In a stable cluster, a step waits for the programs to settle before it runs. That wait ends
    // early if a later step with `at` would otherwise be late.
    agenda.step = match due {
        Due::At(at) if testbed.state.is_step_due_at_program_start() => {
            StepDue::At(testbed.scheduler().after_turns(at))
        }
        Due::At(at) => StepDue::At(at),
        Due::Idle if pending.is_stable && !agenda.is_settled => {
            StepDue::Settled(testbed.player().latest())
        }
        Due::Idle => StepDue::Settled(None),
        Due::Call | Due::Command | Due::Finished => StepDue::Never,
    };
    agenda
}

/// Carries out the scheduler's decision `next`: runs the cluster's next event or the scenario's
/// next step, or advances virtual time. `programs` says whether the scheduler has found the
/// programs blocked or possibly running.
pub(crate) fn perform(
    testbed: &mut Testbed<'_>,
    next: Next,
    programs: ProgramsState,
) -> Result<()> {
    let before = testbed.now();
    let change = match next {
        Next::Wait { until, .. } if until <= before => return Ok(()),
        Next::Time(until) | Next::Deadline(until) | Next::Wait { until, .. } => {
            Change::Until(until)
        }
        Next::Event => Change::Event,
        Next::Step => Change::Step,
        Next::WholeStep => Change::WholeStep,
    };
    testbed.state.excuse_postponed_step(before);
    // A `check` that has failed is retried only after something has happened.
    let is_activity = matches!(next, Next::Event | Next::Time(_) | Next::Deadline(_));
    if is_activity || programs != ProgramsState::Blocked {
        testbed.state.player.activity();
    }
    if !testbed.scheduler().is_in_lockstep() {
        // A seeded run needs no second look at the reports, because no program has run since
        // the requests were served.
        testbed.read_reports()?;
    }
    testbed.backend.change(&mut testbed.state, change)?;
    assert!(testbed.now() >= before, "time never goes back");
    let now = testbed.now();
    let state = &mut testbed.state;
    let quiet_since = state.settling.changed_at() + REACTION;
    state.quiet.time += now.saturating_sub(before.max(quiet_since));
    state.quiet.turns += u64::from(now > quiet_since && matches!(next, Next::Deadline(_)));
    state.quiet.follows_wall_clock |= programs == ProgramsState::WallClock;
    if let Next::Deadline(deadline) = next {
        assert!(testbed.now() >= deadline, "a wait never ends early");
        testbed.state.scheduler.wake();
    }
    Ok(())
}

/// Returns whether the event loop has to look at the programs again before it runs more events: a
/// program may have been woken since the last call, is retrying a refused call in a busy loop, or
/// has yet to be signalled or started.
pub(crate) fn take_activity(testbed: &mut Testbed<'_>) -> bool {
    testbed.backend.take_activity()
        || testbed.scheduler().has_spinning()
        || testbed.state.programs.has_actions()
}
