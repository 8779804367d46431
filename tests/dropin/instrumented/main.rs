//! Tests that build the crates again: for fuzzing, for loom, or with a nightly compiler. Each has its own
//! directory in cargo's target directory. `make check-instrumented` runs them.

use std::env;
use std::path::PathBuf;
use std::process::{Command, ExitCode};

use quorate_testkit::suite::Outcome;
use quorate_testkit::{Suite, source_root};

fn main() -> ExitCode {
    Suite::declared().run()
}

#[quorate_testkit::test]
fn address_finds_no_error() -> Outcome {
    nightly(None, "address", address)
}

#[quorate_testkit::test]
fn thread_finds_no_error() -> Outcome {
    let Some(source) = env::var_os("QUORATE_RUST_SOURCE") else {
        return nightly(Some("rust-src"), "thread", thread);
    };
    // The installed compiler must build the standard library, whose source is of its own version.
    let mut cargo = cargo();
    cargo
        .env("RUSTC_BOOTSTRAP", "1")
        .env("__CARGO_TESTS_ONLY_SRC_ROOT", source_root().join(source))
        .env("CARGO_TARGET_DIR", target("thread"));
    thread(cargo);
    Outcome::Passed
}

#[quorate_testkit::test]
fn miri_finds_no_error() -> Outcome {
    nightly(Some("miri"), "miri", miri)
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

/// Runs a test with the nightly toolchain, if it is installed with the component.
fn nightly(component: Option<&str>, name: &str, test: fn(Command)) -> Outcome {
    let mut list = Command::new("rustup");
    list.args(["component", "list", "--installed", "--toolchain", "nightly"]);
    let installed = match list.output() {
        Ok(output) if output.status.success() => output.stdout,
        _ => return Outcome::NoToolchain("no nightly toolchain".into()),
    };
    let installed = String::from_utf8_lossy(&installed).into_owned();
    if let Some(component) = component
        && !installed.lines().any(|line| line.starts_with(component))
    {
        let why = format!("the nightly toolchain has no component {component}");
        return Outcome::NoToolchain(why);
    }
    let mut command = in_sources("rustup");
    command
        .args(["run", "nightly", "cargo"])
        .env("CARGO_TARGET_DIR", target(name))
        .env("CARGO_INCREMENTAL", "0")
        .env_remove("CARGO")
        .env_remove("RUSTUP_TOOLCHAIN");
    test(command);
    Outcome::Passed
}

fn host() -> String {
    let version = run(Command::new("rustc").arg("-vV"));
    let host = version.lines().find_map(|line| line.strip_prefix("host: "));
    host.expect("rustc names its host").to_owned()
}

/// Runs the crates with unsafe code under AddressSanitizer with leak detection. The static handle table is
/// not reported as a leak.
fn address(mut cargo: Command) {
    let report = run(cargo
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
        ])
        .env("RUSTFLAGS", "-Zsanitizer=address"));
    println!("{} tests", passed(&report));
}

/// The same under ThreadSanitizer, which requires an instrumented standard library.
fn thread(mut cargo: Command) {
    let report = run(cargo
        .args(["test", "--target", &host(), "-Zbuild-std"])
        .args([
            "-p",
            "quorate",
            "-p",
            "quorate-ipc",
            "--lib",
            "--test",
            "service",
        ])
        .env("RUSTFLAGS", "-Zsanitizer=thread"));
    println!("{} tests", passed(&report));
}

/// Runs the modules that make no system calls.
fn miri(mut cargo: Command) {
    let report = run(cargo
        .args([
            "miri",
            "test",
            "-p",
            "quorate",
            "-p",
            "quorate-proto",
            "--lib",
        ])
        .args(["--", "handles::", "corotypes::", "reply::", "event::"])
        .env("MIRIFLAGS", "-Zmiri-disable-isolation"));
    println!("{} tests", passed(&report));
}
