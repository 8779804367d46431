//! The functions that wait for mutexes, read-write locks, condition variables, semaphores and
//! futexes, and the functions that end such waits.
//!
//! The C library and the kernel would wait in real time, and would choose by themselves which
//! thread continues. So this library does the waiting.
//!
//! * `locks`, `condvar`, `semaphores` and `futex` handle the calls for each kind of object.
//! * `parking` keeps the queues of waiting threads in the kernel's place.
//! * `timed_waits` repeats a function such as `sem_timedwait` until a virtual deadline.
//! * `shared_condvar` and `writer_preference` cover two special cases: condition variables that
//!   processes share, and read-write locks that prefer writers.

pub(crate) mod condvar;
pub(crate) mod futex;
pub(crate) mod locks;
pub(crate) mod parking;
mod semaphores;
mod shared_condvar;
pub(crate) mod timed_waits;
mod writer_preference;
