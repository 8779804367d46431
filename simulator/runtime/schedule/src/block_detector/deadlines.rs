//! Whether each blocked thread has announced its deadline, or has none.

use std::time::{Duration, Instant};

use quorate_clock::waits::LONGEST_SLICE_NS;

use super::BlockDetector;
use crate::thread_state::Call;
use crate::threads::{Deadlines, WallClockProgram};
use crate::waits::{Announced, Waits};

/// How long a wait with a timeout may last without an announcement before it counts as a wait in real time.
const UNREGISTERED_GRACE: Duration = Duration::from_millis(50);

/// How long a thread that waits in slices may take to notice the end of its wait.
const SLICE_LIMIT: Duration = Duration::from_nanos(2 * LONGEST_SLICE_NS);

impl BlockDetector {
    /// A program has registered or ended a wait, so the next unknown deadline is another one.
    pub(crate) fn waits_changed(&mut self) {
        self.unknown_since = None;
    }

    /// Whether the deadline of every thread is known, after [`Self::examine_all`] has found all of them blocked.
    pub(crate) fn deadlines(&mut self, waits: &Waits) -> Deadlines {
        let since = self.unknown_since.take().unwrap_or_else(Instant::now);
        // A delay of this process after the examination does not count.
        let is_late = self.examined_at.saturating_duration_since(since) >= UNREGISTERED_GRACE;
        let (mut is_awaited, mut result) = (false, Deadlines::Known);
        for &(process, id) in &self.unsure {
            let found = self.processes.get_mut(&process);
            if let Some(watched) = found.and_then(|found| found.threads.get_mut(&id)) {
                let thread = &watched.thread;
                let was_unregistered = std::mem::take(&mut watched.waits_by_wall_clock);
                let call = match (thread.call(), waits.announced((process, id))) {
                    (_, Announced::Overdue)
                        if thread.state() == Some('S')
                            && self.examined_at < thread.blocked_since() + SLICE_LIMIT =>
                    {
                        is_awaited = true;
                        continue;
                    }
                    (
                        Call::Untimed
                        | Call::Hidden {
                            may_be_timed: false,
                        },
                        _,
                    )
                    | (_, Announced::Parked | Announced::Watched) => continue,
                    // It may wait without a timeout. One that has a child most likely waits for that.
                    (Call::Untraceable, _)
                        if waits.threads_of(process).next().is_some()
                            || !thread.children().is_empty() =>
                    {
                        continue;
                    }
                    (Call::Untraceable | Call::Hidden { .. }, _) => None,
                    (Call::Timed(call), _) => Some(call),
                };
                watched.waits_by_wall_clock = was_unregistered || is_late;
                let program = WallClockProgram::Waits { process, call };
                match (was_unregistered, is_late, result) {
                    (false, false, _) => self.unknown_since = Some(since),
                    (false, true, _) => result = Deadlines::WallClock(program, Some(since)),
                    (true, _, Deadlines::Known) => result = Deadlines::WallClock(program, None),
                    (true, ..) => {}
                }
            }
        }
        if is_awaited || self.unknown_since.is_some() {
            Deadlines::Awaited
        } else {
            result
        }
    }
}
