//! From a find to its cause: `--debug`, sanitizers, and what a failure prints.

mod debugger;
mod guide;
mod reports;
mod sanitizers;

use quorate_testkit::{Shell, source_root};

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
