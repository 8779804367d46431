//! The functions for alarms, POSIX timers and timerfds. The simulator keeps these timers in the
//! kernel's place, so that they expire in virtual time.

pub(crate) mod alarm;
pub(crate) mod overruns;
pub(crate) mod posix_timers;
pub(crate) mod timer_requests;
pub(crate) mod timer_thread;
pub(crate) mod timerfd;
