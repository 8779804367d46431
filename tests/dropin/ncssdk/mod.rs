//! libncssdk on private clusters of real daemons.

use std::path::PathBuf;

use quorate_testkit::{CProgram, Library, source_root};

pub(crate) mod cases;
mod changes;
mod epoch_change;
mod history;
mod locks;
mod member;
mod services;
pub(crate) mod sessions;
mod timeouts;
mod tools;
mod upgrade;

/// Builds a program of this directory with the header and library of this tree.
fn program(name: &str) -> PathBuf {
    built(
        CProgram::new(name)
            .source(&format!("tests/dropin/ncssdk/{name}.c"))
            .with_test_main(),
    )
}

fn cxx_program(name: &str) -> PathBuf {
    let source = format!("tests/dropin/ncssdk/{name}.cpp");
    built(CProgram::new(name).compiler("c++").source(&source))
}

fn built(program: CProgram) -> PathBuf {
    let directory = Library::Ours.find().expect("checked before");
    program
        .include(&source_root().join("include"))
        .flag(&format!("-L{}", directory.display()))
        .flag(&format!("-Wl,-rpath,{}", directory.display()))
        .link("ncssdk")
        .build()
}
