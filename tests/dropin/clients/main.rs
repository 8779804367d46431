//! What all five client libraries promise to corosync: the original's requests, and its results at the limits.

use std::path::PathBuf;
use std::process::ExitCode;

use quorate_testkit::{CProgram, Suite};

mod daemon_end;
mod differential;
mod limits;
mod requests;
mod system_calls;
mod user_namespace;

fn main() -> ExitCode {
    let mut suite = Suite::from_arguments();
    daemon_end::run_all(&mut suite);
    differential::run_all(&mut suite);
    limits::run_all(&mut suite);
    requests::run_all(&mut suite);
    system_calls::run_all(&mut suite);
    user_namespace::run_all(&mut suite);
    suite.run()
}

/// Compiles a program of this directory with corosync's headers.
fn program(name: &str) -> PathBuf {
    let program = CProgram::new(&format!("clients-{name}"));
    let program = program.source(&format!("tests/dropin/clients/{name}.c"));
    let libraries = ["votequorum", "quorum", "cmap", "cfg", "cpg"];
    libraries.into_iter().fold(program, CProgram::link).build()
}
