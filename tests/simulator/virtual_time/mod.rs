//! The clocks, timers and waits of programs follow virtual time.

mod as_on_linux;
mod deadlines;
mod ending;
mod member;
mod runtimes;
mod schedule;
mod turns;
pub(crate) mod waits;
mod ways;

pub(crate) use waits::keep_processors_busy;
pub(crate) use ways::build;
