//! Timers, which the simulation keeps.

pub(crate) mod alarm;
pub(crate) mod overruns;
pub(crate) mod posix_timers;
pub(crate) mod timer_requests;
pub(crate) mod timer_thread;
pub(crate) mod timerfd;
