//! Answers the programs in lockstep: the daemons hold their replies and events, and the scheduler
//! releases them so that only one process wakes at a time.

use std::time::Duration;

use quorate_schedule::{Influence, Output};

use crate::error::Result;
use crate::testbed::Testbed;

/// Handles the programs' requests, and sends at most one reply, so that only one process wakes.
/// Call this while all programs are blocked. Returns a timeout of zero if a program may be running
/// again, so that the loop has to wait for it to block, and otherwise `None`.
pub(crate) fn serve(testbed: &mut Testbed<'_>) -> Result<Option<Duration>> {
    let position = testbed.player().position();
    let has_served = testbed.serve()?;
    if let Some(process) = testbed.backend.take_woken() {
        testbed.state.scheduler.note(Influence::Woke(process));
        return Ok(Some(Duration::ZERO));
    }
    // If a step has run, no program may continue before the caller has delivered the step's
    // signals.
    let has_stepped =
        position != testbed.player().position() || testbed.state.programs.has_actions();
    // A thread that retries a refused call in a busy loop can notice a change without being woken.
    let may_notice = has_served && testbed.scheduler().has_spinning();
    if has_stepped || testbed.backend.take_activity() || may_notice {
        return Ok(Some(Duration::ZERO));
    }
    Ok(release(testbed, Output::Reply)?.then_some(Duration::ZERO))
}

/// Delivers to one process the replies or the events, as `kind` says, that the daemons have held
/// back for it. The scheduler chooses the process. Returns whether anything was sent.
pub(crate) fn release(testbed: &mut Testbed<'_>, kind: Output) -> Result<bool> {
    let now = testbed.now();
    let Some(release) = testbed.state.scheduler.release(kind, now) else {
        return Ok(false);
    };
    testbed.state.player.activity();
    testbed.backend.release(&mut testbed.state, &release)?;
    Ok(true)
}

/// Handles the programs' requests, and sends at once every reply and event that is due. The loop
/// does this while a program waits in real time, because the order cannot be controlled then
/// anyway.
pub(crate) fn release_all(testbed: &mut Testbed<'_>) -> Result<()> {
    testbed.backend.receive_input()?;
    testbed.serve()?;
    while release(testbed, Output::Reply)? || release(testbed, Output::Event)? {}
    Ok(())
}
