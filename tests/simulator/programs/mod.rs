//! Unmodified programs in simulated and real clusters: a file for each program.

mod dlm;
mod examples;
mod fence_virtd;
mod fencing_token;
mod host_programs;
mod lock_service;
mod ncs_locks;
mod notifyd;
mod pacemaker;
mod pacemaker_edits;
pub(crate) mod qnetd;
mod quorumtool;
mod replicated;
mod rust_corosync;
mod sbd;
mod soak;

pub(crate) fn run_all(suite: &mut quorate_testkit::Suite) {
    dlm::run_all(suite);
    examples::run_all(suite);
    fence_virtd::run_all(suite);
    fencing_token::run_all(suite);
    host_programs::run_all(suite);
    lock_service::run_all(suite);
    ncs_locks::run_all(suite);
    notifyd::run_all(suite);
    pacemaker::run_all(suite);
    pacemaker_edits::run_all(suite);
    qnetd::run_all(suite);
    quorumtool::run_all(suite);
    replicated::run_all(suite);
    rust_corosync::run_all(suite);
    sbd::run_all(suite);
    soak::run_all(suite);
}
