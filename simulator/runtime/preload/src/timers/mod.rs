//! The functions for alarms, POSIX timers and timerfds. The simulator keeps these timers in the
//! kernel's place, so that they expire in virtual time.
//!
//! * `alarm`, `posix_timers` and `timerfd` interpose the functions for each kind of timer.
//! * `timer_requests` sends their requests to the simulator.
//! * `timer_thread` supports POSIX timers that run a function in a new thread.
//! * `overruns` tells a program how many expirations of a periodic timer it has missed.

pub(crate) mod alarm;
pub(crate) mod overruns;
pub(crate) mod posix_timers;
pub(crate) mod timer_requests;
pub(crate) mod timer_thread;
pub(crate) mod timerfd;
