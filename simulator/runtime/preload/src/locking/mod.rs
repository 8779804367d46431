//! The functions that wait for mutexes, read-write locks, condition variables, semaphores and
//! futexes, and the functions that end such waits.

pub(crate) mod condvar;
pub(crate) mod futex;
pub(crate) mod locks;
pub(crate) mod parking;
mod semaphores;
mod shared_condvar;
pub(crate) mod timed_waits;
mod writer_preference;
