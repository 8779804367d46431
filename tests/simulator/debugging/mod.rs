//! From a find to its cause: `--debug`, sanitizers, and what a failure prints.

mod debugger;
mod guide;
mod reports;
mod sanitizers;

use quorate_testkit::{Requirements, Shell, Suite, source_root};

pub(crate) fn run_all(suite: &mut Suite) {
    let needs = Requirements::none()
        .program("cc")
        .header("corosync/cpg.h")
        .header("corosync/quorum.h");
    debugger::run_all(suite, &needs);
    guide::run_all(suite, &needs);
    reports::run_all(suite, &needs);
    sanitizers::run_all(suite, &needs);
}

/// A directory with `./workers`, which this command has compiled.
fn with_workers(compiler: &str) -> Shell {
    let (shell, source) = (
        Shell::new("debugging"),
        source_root().join("tests/simulator/debugging/workers.c"),
    );
    shell.expect(
        &format!("cp {source:?} .; {compiler} -g workers.c -pthread -lcpg -lquorum -o workers"),
        0,
        &[],
    );
    shell
}
