//! Unmodified programs in simulated clusters: a file for each program.

mod dlm;
mod examples;
mod fence_virtd;
mod host_programs;
mod pacemaker;
pub(crate) mod qnetd;
mod quorum_monitors;
mod rust_corosync;
mod soak;

pub(crate) fn run_all(suite: &mut quorate_testkit::Suite) {
    dlm::run_all(suite);
    examples::run_all(suite);
    fence_virtd::run_all(suite);
    host_programs::run_all(suite);
    pacemaker::run_all(suite);
    qnetd::run_all(suite);
    quorum_monitors::run_all(suite);
    rust_corosync::run_all(suite);
    soak::run_all(suite);
}
