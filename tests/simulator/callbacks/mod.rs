//! Tests of a program's callbacks: how they start, what they can expect and inject, and their output.

mod expectation;
mod output;
mod sdk_faults;
mod variables;

use quorate_testkit::Shell;

/// A directory with the scenarios and programs of `inputs`, after this script has run in it.
fn inputs(script: &str) -> Shell {
    Shell::with_inputs("tests/simulator/callbacks/inputs", script)
}

/// Compiles `./daemon` on corosync's library.
const DAEMON: &str = "cc daemon.c -lvotequorum -o daemon";
