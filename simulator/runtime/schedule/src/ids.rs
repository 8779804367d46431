//! Identifies the threads of programs, and their connections to the virtual clock.

use std::ops::RangeInclusive;

/// Identifies a thread's connection to the virtual clock, over which the thread announces all its
/// waits. Ids are never reused.
pub(crate) type WaitId = u64;

/// Identifies a thread by the ids that the kernel has given to it and to its process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ThreadId {
    pub(crate) process: u32,
    pub(crate) thread: u32,
}

impl ThreadId {
    /// Returns the main thread of a process, which has the same id as the process.
    pub(crate) fn main_of(process: u32) -> Self {
        Self {
            process,
            thread: process,
        }
    }

    /// Returns the range that selects all threads of a process from a sorted map.
    pub(crate) fn all_of(process: u32) -> RangeInclusive<Self> {
        Self { process, thread: 0 }..=Self {
            process,
            thread: u32::MAX,
        }
    }
}
