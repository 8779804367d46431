//! Programs of `tests/dropin/votequorum`.

use std::path::PathBuf;

use quorate_testkit::CProgram;

pub(crate) use quorate_testkit::compare::assert_same;

/// Compiles a program of `tests/dropin/votequorum`.
pub(crate) fn program(name: &str) -> PathBuf {
    CProgram::new(name)
        .source(&format!("tests/dropin/votequorum/{name}.c"))
        .link("votequorum")
        .build()
}
