//! Tests that build the crates again: for fuzzing, for loom, with sanitizers or for Miri. Each has its own
//! directory in cargo's target directory. `make check-instrumented` runs them.

use std::env;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use quorate_testkit::suite::Outcome;
use quorate_testkit::{Suite, source_root};

fn main() -> ExitCode {
    Suite::declared().run()
}

/// Runs a command that must succeed and returns its output.
fn run(command: &mut Command) -> String {
    let output = command.output().expect("the program starts");
    let text = [output.stdout, output.stderr].concat();
    let text = String::from_utf8_lossy(&text).into_owned();
    assert!(output.status.success(), "{command:?}\n{text}");
    text
}

fn in_sources(program: impl AsRef<std::ffi::OsStr>) -> Command {
    let mut command = Command::new(program);
    command.current_dir(source_root());
    command
}

fn cargo() -> Command {
    in_sources(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
}

fn target(name: &str) -> PathBuf {
    let profile = quorate_testkit::compile::profile_directory();
    profile.with_file_name("instrumented").join(name)
}

/// Number of passed tests in cargo's report. Panics if it is zero.
fn passed(report: &str) -> usize {
    let count = |line: &str| -> Option<usize> {
        line.strip_prefix("test result: ok. ")?
            .split(' ')
            .next()?
            .parse()
            .ok()
    };
    let passed = report.lines().filter_map(count).sum();
    assert!(passed > 0, "no test ran:\n{report}");
    passed
}

/// Runs each fuzz target on its committed corpus and on new inputs.
#[quorate_testkit::test("c++")]
fn fuzz() {
    let report = run(in_sources("fuzz/run.sh").arg("short"));
    print!("{report}");
    assert_eq!(report.matches(" executions, ").count(), 8, "{report}");
}

#[quorate_testkit::test]
fn loom() {
    let report = run(cargo()
        .args([
            "test",
            "--release",
            "--lib",
            "--manifest-path",
            "tests/dropin/loom/Cargo.toml",
        ])
        .env("RUSTFLAGS", "--cfg loom")
        .env("CARGO_TARGET_DIR", target("loom")));
    println!("{} models", passed(&report));
}

/// Cargo with a sanitizer, which is an unstable option of the compiler that builds the product.
fn cargo_with_sanitizer(name: &str) -> Command {
    let mut cargo = cargo();
    cargo
        .env("RUSTC_BOOTSTRAP", "1")
        .env("RUSTFLAGS", format!("-Zsanitizer={name}"))
        .env("CARGO_TARGET_DIR", target(name))
        .env("CARGO_INCREMENTAL", "0");
    cargo
}

fn host() -> String {
    let version = run(Command::new("rustc").arg("-vV"));
    let host = version.lines().find_map(|line| line.strip_prefix("host: "));
    host.expect("rustc names its host").to_owned()
}

/// Runs the crates with unsafe code under AddressSanitizer with leak detection. The static handle table is
/// not reported as a leak.
#[quorate_testkit::test]
fn address_finds_no_error() {
    let report = run(cargo_with_sanitizer("address")
        .args([
            "test",
            "--target",
            &host(),
            "-p",
            "quorate",
            "-p",
            "quorate-ipc",
            "--lib",
        ])
        .args([
            "--test",
            "service",
            "--test",
            "hostile_client",
            "--test",
            "handshake",
        ]));
    println!("{} tests", passed(&report));
}

/// The same under ThreadSanitizer, which requires an instrumented standard library.
#[quorate_testkit::test]
fn thread_finds_no_error() -> Outcome {
    let sysroot = run(Command::new("rustc").args(["--print", "sysroot"]));
    let source = match env::var_os("QUORATE_RUST_SOURCE") {
        Some(source) => source_root().join(source),
        None => Path::new(sysroot.trim_end()).join("lib/rustlib/src/rust/library"),
    };
    if !source.exists() {
        return Outcome::NoToolchain(format!(
            "{} is missing; add the component rust-src",
            source.display()
        ));
    }
    let report = run(cargo_with_sanitizer("thread")
        .env("__CARGO_TESTS_ONLY_SRC_ROOT", source)
        .args(["test", "--target", &host(), "-Zbuild-std"])
        .args([
            "-p",
            "quorate",
            "-p",
            "quorate-ipc",
            "--lib",
            "--test",
            "service",
        ]));
    println!("{} tests", passed(&report));
    Outcome::Passed
}

/// Runs the modules that make no system calls.
#[quorate_testkit::test]
fn miri_finds_no_error() -> Outcome {
    let miri = || {
        let mut command = in_sources("rustup");
        command.args(["run", "nightly", "cargo", "miri"]);
        command.env_remove("CARGO").env_remove("RUSTUP_TOOLCHAIN");
        command
    };
    let version = miri().arg("--version").output();
    if !version.is_ok_and(|output| output.status.success()) {
        return Outcome::NoToolchain("no nightly toolchain with the component miri".into());
    }
    let report = run(miri()
        .args([
            "test",
            "--ignore-rust-version",
            "-p",
            "quorate",
            "-p",
            "quorate-proto",
            "--lib",
        ])
        .args(["--", "handles::", "corotypes::", "reply::"])
        .env("CARGO_TARGET_DIR", target("miri"))
        .env("MIRIFLAGS", "-Zmiri-disable-isolation"));
    println!("{} tests", passed(&report));
    Outcome::Passed
}
