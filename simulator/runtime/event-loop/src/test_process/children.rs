//! Lets the timeouts of a C test's children expire while the test asks for no time.
//!
//! The children run in virtual time, although their test may not. Such a test can wait for a child
//! that sleeps, as in `system` or `waitpid`, and would wait for ever at the manual pace. So virtual
//! time advances to a child's deadline once it has stood still for that long in real time. A test
//! that goes on sooner sees no time pass.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use quorate_preload_protocol::programs::BESIDE_REAL_TIME;
use quorate_schedule::process::variable;

#[derive(Debug, Default)]
pub(crate) struct Children {
    /// Whether each process that has had a deadline descends from a test that runs in real time.
    known: BTreeMap<u32, bool>,
    /// The children's first deadline, and the real time at which it is due.
    next: Option<(Duration, Instant)>,
}

impl Children {
    /// Notes the `deadlines` of all processes, and returns the real time until a child's is due.
    pub(crate) fn update(
        &mut self,
        now: Duration,
        deadlines: &[(u32, Duration)],
    ) -> Option<Duration> {
        let of_children = deadlines.iter().filter(|(process, _)| {
            *self.known.entry(*process).or_insert_with(|| {
                let preloads = variable(*process, "LD_PRELOAD").unwrap_or_default();
                preloads.to_string_lossy().contains(BESIDE_REAL_TIME)
            })
        });
        let first = of_children.map(|(_, deadline)| *deadline).min();
        self.next = first.and_then(|deadline| {
            let due = Instant::now().checked_add(deadline.saturating_sub(now))?;
            let before = self.next.filter(|(before, _)| *before == deadline);
            Some((deadline, before.map_or(due, |(_, at)| at.min(due))))
        });
        let (_, due) = self.next?;
        Some(due.saturating_duration_since(Instant::now()))
    }

    pub(crate) fn has_deadline(&self) -> bool {
        self.next.is_some()
    }

    /// Returns the virtual time to which the cluster must advance for a child.
    pub(crate) fn due(&self) -> Option<Duration> {
        let (deadline, due) = self.next?;
        (due <= Instant::now()).then_some(deadline)
    }
}
