//! Compares our libvotequorum with the original on private corosync clusters.

use std::process::ExitCode;

use quorate_testkit::Suite;

mod bindings;
mod callbacks;
mod calls;
mod compare;
mod daemon;
mod manual_pages;
mod model;
mod page_size;
mod qdevice;
mod quorumtool;
mod sbd;
mod testkit;

fn main() -> ExitCode {
    if std::env::args()
        .nth(1)
        .is_some_and(|role| role == testkit::HOLD)
    {
        testkit::hold();
    }
    let mut suite = Suite::from_arguments();
    testkit::run_all(&mut suite);
    calls::run_all(&mut suite);
    manual_pages::run_all(&mut suite);
    model::run_all(&mut suite);
    page_size::run_all(&mut suite);
    callbacks::run_all(&mut suite);
    daemon::run_all(&mut suite);
    quorumtool::run_all(&mut suite);
    qdevice::run_all(&mut suite);
    sbd::run_all(&mut suite);
    bindings::run_all(&mut suite);
    suite.run()
}
