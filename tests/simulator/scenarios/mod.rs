//! The steps and expectations of scenarios, with programs that go through them.

mod checks;
mod daemons;
mod expectations;
mod faults;
mod large_group;
mod private;
mod process;
mod programs;
mod properties;
mod received;
mod service;
mod totem;
mod unexamined;

pub(crate) fn run_all(suite: &mut quorate_testkit::Suite) {
    checks::run_all(suite);
    daemons::run_all(suite);
    expectations::run_all(suite);
    faults::run_all(suite);
    large_group::run_all(suite);
    private::run_all(suite);
    process::run_all(suite);
    programs::run_all(suite);
    properties::run_all(suite);
    received::run_all(suite);
    totem::run_all(suite);
    unexamined::run_all(suite);
}
