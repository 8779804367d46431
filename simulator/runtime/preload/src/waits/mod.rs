//! The functions that wait for time to pass, for descriptors, for signals and for child processes.

pub(crate) mod epoll;
pub(crate) mod poll;
pub(crate) mod rare_waits;
pub(crate) mod select;
pub(crate) mod sigtimedwait;
pub(crate) mod sleep;
pub(crate) mod unannounced;
