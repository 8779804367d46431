//! Answers the programs of a seeded run, which runs *in lockstep*: the daemons hold back their
//! replies and events, and the scheduler releases them so that only one process wakes at a time.

use std::time::Duration;

use quorate_schedule::{Influence, Output};

use crate::error::Result;
use crate::testbed::Testbed;

/// Serves the requests of blocked programs in a seeded run, and sends at most one reply. Returns a
/// timeout of zero if a program may be running again, so that the loop has to wait for it to block.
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
    let may_notice = has_served && testbed.scheduler().has_spinning();
    if has_stepped || testbed.backend.take_activity() || may_notice {
        return Ok(Some(Duration::ZERO));
    }
    Ok(release(testbed, Output::Reply)?.then_some(Duration::ZERO))
}

/// Sends the held replies or events that the scheduler chooses, which wake one process. Returns
/// whether any were sent.
pub(crate) fn release(testbed: &mut Testbed<'_>, kind: Output) -> Result<bool> {
    let now = testbed.now();
    let Some(release) = testbed.state.scheduler.release(kind, now) else {
        return Ok(false);
    };
    testbed.state.player.activity();
    testbed.backend.release(&mut testbed.state, &release)?;
    Ok(true)
}

/// Serves the programs of a seeded run and sends them everything that is due, without waiting
/// for them to block.
pub(crate) fn release_all(testbed: &mut Testbed<'_>) -> Result<()> {
    testbed.backend.receive_input()?;
    testbed.serve()?;
    while release(testbed, Output::Reply)? || release(testbed, Output::Event)? {}
    Ok(())
}
