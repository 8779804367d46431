//! Locks, conditions, semaphores and futexes.

pub(crate) mod condvar;
pub(crate) mod futex;
pub(crate) mod locks;
pub(crate) mod timed_waits;
pub(crate) mod parking;
mod writer_preference;
mod semaphores;
mod shared_condvar;
