//! In the runtimes of other languages, two timers run side by side while a third waits for long.
//!
//! Each program with timers in `runtimes/` prints the name of a timer and the elapsed seconds
//! whenever it expires.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_testkit::command::{errors, finish, printed, spawn};
use quorate_testkit::compile::rust_program;
use quorate_testkit::random::is_long;
use quorate_testkit::{CProgram, Outcome, Shell, source_root};

use super::ways::{assert_reported, run, run_timed};

const DIRECTORY: &str = "tests/simulator/virtual_time/runtimes";

const EXPECTED: &str = "fast 1.0\nfast 2.0\nslow 2.3\nfast 3.0\nfast 4.0\nslow 4.6\nfast 5.0\nfast 6.0\nslow 6.9\nfast 7.0\n";

fn source(name: &str) -> PathBuf {
    source_root().join(DIRECTORY).join(name)
}

fn assert_keeps_time(command: &[&OsStr]) {
    for number in 0..if is_long() { 10 } else { 1 } {
        let output = run(command);
        assert_eq!(
            (&*printed(&output), &*errors(&output)),
            (EXPECTED, ""),
            "run {number}"
        );
    }
}

fn python(function: &str) {
    assert_keeps_time(&[
        "python3".as_ref(),
        source("timers.py").as_ref(),
        function.as_ref(),
    ]);
}

#[quorate_testkit::test("python3")]
fn python_threads_keep_time() {
    python("threads");
}

#[quorate_testkit::test("python3")]
fn python_asyncio_keeps_time() {
    python("asyncio");
}

#[quorate_testkit::test("javac")]
fn java_keeps_time() {
    let classes = Shell::new("java-timers");
    let mut javac = Command::new("javac");
    printed(&finish(spawn(
        javac
            .arg("-d")
            .arg(classes.directory())
            .arg(source("Timers.java")),
    )));
    assert_keeps_time(&[
        "java".as_ref(),
        "-cp".as_ref(),
        classes.directory().as_ref(),
        "Timers".as_ref(),
    ]);
}

#[quorate_testkit::test("node")]
fn node_keeps_time() {
    assert_keeps_time(&["node".as_ref(), source("timers.js").as_ref()]);
}

/// Abseil, which is part of Node.js, needs the frequency of `rdtsc` at its first contended lock.
#[quorate_testkit::test("c++ absl/synchronization/mutex.h")]
fn contended_lock_of_abseil_takes_no_time() {
    let program = CProgram::new("contention")
        .compiler("c++")
        .source(&format!("{DIRECTORY}/contention.cpp"))
        .link("absl_synchronization")
        .build();
    assert_eq!(printed(&run(&[program])), "10\n");
}

#[quorate_testkit::test]
fn only_abseil_finds_frequency_of_rdtsc() {
    let file = "/sys/devices/system/cpu/cpu0/tsc_freq_khz";
    assert_eq!(
        run(&["cat", file]).status.success(),
        Path::new(file).exists()
    );
}

#[quorate_testkit::test]
fn tokio_keeps_time() -> Outcome {
    match rust_program(&format!("{DIRECTORY}/tokio"), "tokio-timers") {
        Ok(program) => assert_keeps_time(&[program.as_ref()]),
        Err(reason) => return Outcome::Skipped(reason),
    }
    Outcome::Passed
}

#[quorate_testkit::test("go")]
fn go_is_reported() {
    let shell = Shell::new("go-timers");
    let program = shell.path("timers");
    let mut go = Command::new("go");
    printed(&finish(spawn(
        go.arg("build")
            .arg("-o")
            .arg(&program)
            .arg(source("timers.go")),
    )));
    let output = run_timed(&[program.to_str().expect("the path is text")]);
    assert_reported(
        &output,
        "is a Go program, whose runtime makes its own system calls: time.Now",
    );
}
