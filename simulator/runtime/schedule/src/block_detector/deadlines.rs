//! Determines whether each blocked thread has announced its deadline or has none. Otherwise virtual
//! time must not skip, because it could pass the thread's timeout.
//!
//! If `/proc` shows a thread in a system call with a timeout that it has not announced, the
//! announcement may still be on its way. So the thread gets a grace period. After that, it counts
//! as waiting in real time, and virtual time follows the wall clock.

use std::time::{Duration, Instant};

use quorate_preload_protocol::waits::LONGEST_SLICE_NS;

use super::BlockDetector;
use crate::thread_state::BlockingCall;
use crate::threads::{Deadlines, WallClockProgram};
use crate::waits::{Announced, Waits};

/// The grace period: how long, in real time, a thread may be blocked with a timeout that it has not
/// announced.
const UNREGISTERED_GRACE: Duration = Duration::from_millis(50);

/// The real time that a thread in a *sliced* wait gets to notice that the simulation has ended the
/// wait. Such a thread repeats its call with short real timeouts, and looks for the simulation's
/// reply only in between.
const SLICE_LIMIT: Duration = Duration::from_nanos(2 * LONGEST_SLICE_NS);

impl BlockDetector {
    /// Restarts the grace period. Call this when a program has begun or ended a wait.
    pub(crate) fn waits_changed(&mut self) {
        self.unknown_since = None;
    }

    /// Determines whether the deadline of each thread is known, so that virtual time may skip. Call
    /// this after [`Self::examine_all`] has found all threads blocked.
    pub(crate) fn deadlines(&mut self, waits: &Waits) -> Deadlines {
        let since = self.unknown_since.take().unwrap_or_else(Instant::now);
        // Measure the grace period only up to the last examination, so that a later delay of the
        // simulator does not count against the thread.
        let is_late = self.examined_at.saturating_duration_since(since) >= UNREGISTERED_GRACE;
        let mut is_awaited = false;
        let mut result = Deadlines::Known;
        for &id in &self.unsure {
            let found = self.processes.get_mut(&id.process);
            let Some(watched) = found.and_then(|found| found.threads.get_mut(&id.thread)) else {
                continue;
            };
            let process = id.process;
            let thread = &watched.thread;
            let was_by_wall_clock = std::mem::take(&mut watched.waits_by_wall_clock);
            let is_in_slice = thread.state() == Some('S')
                && self.examined_at < thread.blocked_since() + SLICE_LIMIT;
            match waits.announced(id) {
                // The simulation knows the deadline.
                Announced::Parked | Announced::Watched => continue,
                // The thread has yet to notice that the simulation has ended its wait.
                Announced::Overdue if is_in_slice => {
                    is_awaited = true;
                    continue;
                }
                Announced::Overdue | Announced::Nothing => {}
            }
            // Assume that an untraceable thread has no timeout if its process announces waits, or
            // if it has a child, for which it most likely waits.
            let seems_untimed =
                || waits.threads_of(process).next().is_some() || !thread.children().is_empty();
            // `call` is the name of the system call with a timeout, if the kernel shows it.
            let call = match thread.call() {
                BlockingCall::Untimed => continue,
                BlockingCall::Timed(call) => Some(call),
                BlockingCall::Hidden { may_be_timed: true } => None,
                BlockingCall::Hidden { .. } => continue,
                BlockingCall::Untraceable if seems_untimed() => continue,
                BlockingCall::Untraceable => None,
            };
            // The thread may have a timeout that it has not announced.
            watched.waits_by_wall_clock = was_by_wall_clock || is_late;
            let program = WallClockProgram::Waits { process, call };
            if was_by_wall_clock {
                // A wait that was detected before must not displace a newly detected one.
                if matches!(result, Deadlines::Known) {
                    result = Deadlines::WallClock(program, None);
                }
            } else if is_late {
                result = Deadlines::WallClock(program, Some(since));
            } else {
                // The thread is still in its grace period, which keeps the result open.
                self.unknown_since = Some(since);
            }
        }
        if is_awaited || self.unknown_since.is_some() {
            Deadlines::Awaited
        } else {
            result
        }
    }
}
