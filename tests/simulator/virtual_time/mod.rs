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

pub(crate) fn run_all(suite: &mut quorate_testkit::Suite) {
    as_on_linux::run_all(suite);
    deadlines::run_all(suite);
    ending::run_all(suite);
    runtimes::run_all(suite);
    schedule::run_all(suite);
    turns::run_all(suite);
    waits::run_all(suite);
    ways::run_all(suite);
}
