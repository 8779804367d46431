//! Locks, conditions, semaphores and futexes.

pub(crate) mod condvar;
pub(crate) mod futex;
pub(crate) mod locks;
pub(crate) mod objects;
pub(crate) mod parking;
mod preference;
mod semaphores;
mod shared_condition;
