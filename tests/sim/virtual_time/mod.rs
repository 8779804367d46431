//! The clocks, timers and waits of programs follow virtual time.

mod deadlines;
mod ending;
mod member;
mod schedule;
pub(crate) mod waits;

pub(crate) fn run_all(suite: &mut quorate_testkit::Suite) {
    deadlines::run_all(suite);
    ending::run_all(suite);
    schedule::run_all(suite);
    waits::run_all(suite);
}
