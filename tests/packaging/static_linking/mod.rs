//! The static libraries link beside other Rust code, whose panics they do not disturb.

use std::path::Path;
use std::process::Command;

use quorate_testkit::{Scratch, source_root};

use crate::output_of;

const PRINTED: &str = "1 CS_ERR_LIBRARY 1\n";

fn source(name: &str) -> std::path::PathBuf {
    source_root()
        .join("tests/packaging/static_linking")
        .join(name)
}

/// `rustc` as cargo runs it, and that of the nightly toolchain if there is one.
fn compilers() -> Vec<Vec<&'static str>> {
    let nightly = ["rustup", "run", "nightly", "rustc"];
    let has_nightly = Command::new(nightly[0])
        .args(&nightly[1..])
        .arg("--version")
        .output()
        .is_ok_and(|output| output.status.success());
    let mut compilers = vec![vec!["rustc"]];
    if has_nightly {
        compilers.push(nightly.to_vec());
    }
    compilers
}

fn compile(compiler: &[&str], source: &Path, output: &Path, flags: &[&str]) {
    output_of(
        Command::new(compiler[0])
            .args(&compiler[1..])
            .args(["--edition", "2024", "-O"])
            .args(flags)
            .arg(source)
            .arg("-L")
            .arg(source_root().join("build/lib"))
            .arg("-o")
            .arg(output),
    );
}

/// Runs it where no corosync listens, without the report of its panics.
fn assert_runs(program: &Path, what: &str) {
    let output = Command::new(program)
        .env("QUORATE_RUN_DIR", program.parent().expect("a directory"))
        .output()
        .expect("the program starts");
    let printed = String::from_utf8_lossy(&output.stdout);
    assert_eq!(printed, PRINTED, "{what}: {output:?}");
}

/// Links in both orders, because the linker keeps the first copy of a symbol that both libraries define.
#[quorate_testkit::test("build cc rustc")]
fn c_program_with_rust_library_runs() {
    for compiler in compilers() {
        let scratch = Scratch::new("static");
        let library = scratch.path().join("libother.a");
        let program = scratch.path().join("program");
        compile(
            &compiler,
            &source("library.rs"),
            &library,
            &["--crate-type", "staticlib"],
        );
        let ours = ["libvotequorum.a", "libcorosync_common.a"]
            .map(|name| source_root().join("build/lib").join(name));
        let ours_first = [&ours[0], &ours[1], &library];
        let ours_last = [&library, &ours[0], &ours[1]];
        for libraries in [ours_first, ours_last] {
            output_of(
                Command::new("cc")
                    .arg("-I")
                    .arg(source_root().join("include"))
                    .arg(source("c_program.c"))
                    .args(libraries)
                    .arg("-o")
                    .arg(&program),
            );
            assert_runs(&program, &format!("{compiler:?}, {libraries:?}"));
        }
    }
}

#[quorate_testkit::test("build cc rustc")]
fn rust_program_runs() {
    for compiler in compilers() {
        let scratch = Scratch::new("static");
        let program = scratch.path().join("program");
        compile(&compiler, &source("rust_program.rs"), &program, &[]);
        assert_runs(&program, &format!("{compiler:?}"));
    }
}
