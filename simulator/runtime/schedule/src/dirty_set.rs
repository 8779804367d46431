//! Marks processes as *dirty* if they may have run since all threads were last blocked. Reading
//! `/proc` for every thread after every turn would be slow, so a seeded run examines mainly the
//! dirty processes.

use std::collections::BTreeSet;

#[derive(Debug, Default)]
pub(crate) struct DirtySet {
    /// The processes that may have run, or may have been woken by another process's exit.
    pub(crate) processes: BTreeSet<u32>,
    /// Whether any process at all may have run, as after a signal.
    pub(crate) includes_all: bool,
    /// Whether a thread or a process may have begun or ended.
    pub(crate) threads_changed: bool,
}

impl DirtySet {
    pub(crate) fn is_empty(&self) -> bool {
        self.processes.is_empty() && !self.includes_all && !self.threads_changed
    }

    /// Merges `other` into this set, and leaves `other` empty.
    pub(crate) fn append(&mut self, other: &mut Self) {
        let other = std::mem::take(other);
        self.processes.extend(other.processes);
        self.includes_all |= other.includes_all;
        self.threads_changed |= other.threads_changed;
    }
}
