//! Lists the processes that may have been woken, so that the scheduler need not examine all threads
//! again.

use std::collections::BTreeSet;

/// What may have changed since all threads were last blocked. A seeded run uses this record to
/// avoid re-examining every thread.
#[derive(Debug, Default)]
pub(crate) struct Suspects {
    /// The processes that may have run, or may have been woken by another process's exit.
    pub(crate) processes: BTreeSet<u32>,
    /// Whether any process at all may have run, as after a signal.
    pub(crate) are_all: bool,
    /// Whether a thread or a process may have begun or ended.
    pub(crate) has_changed: bool,
}

impl Suspects {
    pub(crate) fn is_empty(&self) -> bool {
        self.processes.is_empty() && !self.are_all && !self.has_changed
    }

    pub(crate) fn append(&mut self, other: &mut Self) {
        let Self {
            processes,
            are_all,
            has_changed,
        } = std::mem::take(other);
        self.processes.extend(processes);
        self.are_all |= are_all;
        self.has_changed |= has_changed;
    }
}
