//! The clocks, timers and waits of programs follow virtual time.

pub(crate) mod waits;

pub(crate) fn run_all(suite: &mut quorate_testkit::Suite) {
    waits::run_all(suite);
}
