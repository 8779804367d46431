//! Moves a testbed forward in virtual time: tells the scheduler what is due, and carries out the
//! scheduler's decision.

use quorate_cluster::player::Due;
use quorate_schedule::{Agenda, Next, ProgramsState, StepDue};

use crate::backend::Change;
use crate::error::Result;
use crate::testbed::Testbed;

/// Builds the scheduler's agenda: adds the cluster's next event and the scenario's next step to
/// the `wishes` of the caller and the control clients.
pub(crate) fn agenda(testbed: &Testbed<'_>, wishes: Agenda) -> Agenda {
    let (outlook, due) = (testbed.backend.outlook(), testbed.player().due());
    let mut agenda = Agenda {
        now: testbed.now(),
        event: outlook.event,
        is_event_awaited: outlook.is_event_awaited,
        awaits_settling: wishes.awaits_settling || due == Due::Idle,
        has_programs: testbed
            .state
            .programs
            .processes()
            .chain(testbed.attached.processes())
            .next()
            .is_some(),
        ..wishes
    };
    let has_traffic = outlook.has_traffic || testbed.scheduler().has_traffic();
    let wake_ups = [testbed.scheduler().next_wake_up(&agenda), agenda.action];
    let wake_up = wake_ups.into_iter().flatten().min();
    agenda.is_settled = outlook.is_stable
        && !testbed.tests.are_busy()
        && testbed
            .state
            .settling
            .is_over(agenda.now, has_traffic, wake_up);
    agenda.step = match due {
        Due::At(at) if testbed.state.is_step_due_at_program_start() => {
            StepDue::At(testbed.scheduler().after_turns(at))
        }
        Due::At(at) => StepDue::At(at),
        Due::Idle if outlook.is_stable && !agenda.is_settled => {
            StepDue::Settled(testbed.player().latest())
        }
        Due::Idle => StepDue::Settled(None),
        Due::Call | Due::Command | Due::Finished => StepDue::Never,
    };
    agenda
}

/// Carries out the scheduler's decision: runs an event or a step, or advances virtual time.
/// `programs` is the state in which the scheduler has found the programs.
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
    if testbed.scheduler().is_in_lockstep() && testbed.state.is_step_due_at_program_start() {
        testbed.state.player.excuse(before);
    }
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
    if let Next::Deadline(deadline) = next {
        assert!(testbed.now() >= deadline, "a wait never ends early");
        testbed.state.scheduler.wake();
    }
    Ok(())
}

/// Returns whether anything has happened since the last call to which a program or the caller
/// may react.
pub(crate) fn take_activity(testbed: &mut Testbed<'_>) -> bool {
    testbed.backend.take_activity()
        || testbed.scheduler().has_spinning()
        || testbed.state.programs.has_actions()
}
