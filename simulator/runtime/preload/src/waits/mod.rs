//! The functions that wait for time to pass, for descriptors, for signals and for child processes.
//!
//! * `sleep`, `poll`, `select`, `epoll` and `sigtimedwait` make the timeouts of those functions and
//!   their variants run in virtual time. `rare_waits` does so for less common functions.
//! * `unannounced` wraps functions without a timeout, such as `waitpid`. They block in the kernel
//!   as usual, but with a seeded schedule must wait for a turn before they return.

pub(crate) mod epoll;
pub(crate) mod poll;
pub(crate) mod rare_waits;
pub(crate) mod select;
pub(crate) mod sigtimedwait;
pub(crate) mod sleep;
pub(crate) mod unannounced;
