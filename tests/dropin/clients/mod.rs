//! What all five client libraries promise to corosync: the original's requests, and its results at the limits.

use std::path::PathBuf;

use quorate_testkit::CProgram;

mod api;
mod daemon_end;
mod differential;
mod limits;
mod requests;
pub(crate) mod rust_api;
mod system_calls;
mod user_namespace;

/// Compiles a program of this directory with corosync's headers.
fn program(name: &str) -> PathBuf {
    let program = CProgram::new(&format!("clients-{name}"));
    let program = program.source(&format!("tests/dropin/clients/{name}.c"));
    let libraries = ["votequorum", "quorum", "cmap", "cfg", "cpg"];
    libraries.into_iter().fold(program, CProgram::link).build()
}
