//! What fails a test or warns when its cluster is dropped.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::process::{Command, Stdio};

use quorate_test::{Builder, Cluster, Result, Signal};
use quorate_testkit::{CProgram, Scratch};

/// The message with which dropping the cluster panics.
fn failure(cluster: Cluster) -> Option<String> {
    let panic = catch_unwind(AssertUnwindSafe(|| drop(cluster))).err()?;
    panic.downcast_ref::<String>().cloned()
}

fn sanitized(name: &str, flags: &[&str]) -> PathBuf {
    let program = CProgram::new(name).source("crates/test/tests/faulty.c");
    flags
        .iter()
        .fold(program, |program, flag| program.flag(flag))
        .build()
}

#[test]
fn crash_fails_test_unless_status_is_collected() -> Result {
    for (script, is_collected, expected) in [
        (
            "kill -SEGV $$",
            false,
            Some("node 2: sh was killed by SIGSEGV"),
        ),
        (
            "sh -c 'kill -ABRT $$'; exit",
            false,
            Some("node 2: sh was killed by SIGABRT"),
        ),
        ("kill -SEGV $$", true, None),
        ("exit 1", false, None),
        ("exec sleep 1000", false, None),
    ] {
        let cluster = Cluster::start(3)?;
        let mut program = cluster
            .node(2)
            .spawn(Command::new("sh").args(["-c", script]))?;
        if is_collected {
            program.wait()?;
        }
        program.signal(Signal::Term)?;
        assert_eq!(failure(cluster).as_deref(), expected, "{script}");
    }
    Ok(())
}

#[test]
fn crash_fails_test_although_another_client_has_stopped_cluster() -> Result {
    let cluster = Cluster::start(3)?;
    let mut crash = Command::new("sh");
    cluster.node(2).spawn(crash.args(["-c", "kill -SEGV $$"]))?;
    cluster.wait_idle()?;
    let name = cluster.status()?.name.parse().unwrap();
    quorate_control::Client::find(&name, None)?.stop()?;
    let expected = "node 2: sh was killed by SIGSEGV";
    assert_eq!(failure(cluster).as_deref(), Some(expected));
    Ok(())
}

/// The program shares its processor with a loop that has 70 times its priority, and crashes when that ends.
#[test]
fn program_that_waits_for_processor_is_awaited() -> Result {
    let status = std::fs::read_to_string("/proc/self/status")?;
    let (_, allowed) = status.split_once("Cpus_allowed_list:").unwrap();
    let processor = allowed.trim().split(['-', ',', '\n']).next().unwrap();
    let scratch = Scratch::new("starved");
    let pinned = |script| {
        let mut command = Command::new("taskset");
        command.args(["-c", processor, "sh", "-c", script]);
        command.current_dir(scratch.path());
        command
    };
    let cluster = Cluster::start(1)?;
    let mut rival = pinned("timeout 7 sh -c 'while :; do :; done'; touch over").spawn()?;
    cluster.node(1).spawn(&mut pinned(
        "exec nice -n 19 sh -c 'until test -e over; do :; done; kill -SEGV $$'",
    ))?;
    let failure = failure(cluster).unwrap_or_default();
    rival.wait()?;
    assert!(failure.contains("killed by SIGSEGV"), "{failure}");
    Ok(())
}

#[test]
fn sanitizer_report_fails_test() -> Result {
    for (program, argument, expected) in [
        (
            sanitized("asan", &["-fsanitize=address"]),
            "free",
            "heap-use-after-free",
        ),
        (
            sanitized("asan", &["-fsanitize=address"]),
            "free-and-stall",
            "AddressSanitizer: unfinished report",
        ),
        (
            sanitized("ubsan", &["-fsanitize=address,undefined"]),
            "overflow",
            "UndefinedBehaviorSanitizer",
        ),
        (
            // As clang links it.
            sanitized(
                "static",
                &["-fsanitize=address", "-static-libasan", "-rdynamic"],
            ),
            "free",
            "sanitizer's report",
        ),
    ] {
        let cluster = Cluster::start(1)?;
        cluster
            .node(1)
            .spawn(Command::new(&program).arg("correct"))?;
        assert_eq!(failure(cluster), None);
        let cluster = Cluster::start(1)?;
        cluster
            .node(1)
            .spawn(Command::new(&program).arg(argument).stderr(Stdio::null()))?;
        let failure = failure(cluster).unwrap_or_default();
        assert!(failure.contains(expected), "{program:?}: {failure}");
    }
    Ok(())
}

/// The test runs itself, to see its standard error.
#[test]
fn step_that_is_not_reached_warns() -> Result {
    if let Some(file) = std::env::var_os("QUORATE_TEST_SCENARIO") {
        return Cluster::start(Builder::scenario(file)).map(drop);
    }
    let scratch = Scratch::new("late");
    let file = scratch.path().join("late.toml");
    std::fs::write(
        &file,
        "cluster.nodes = 3\nstep = [{ after = '1m', kill = 3 }]",
    )?;
    let mut test = Command::new(std::env::current_exe()?);
    test.args(["--exact", "step_that_is_not_reached_warns"]);
    let output = test.env("QUORATE_TEST_SCENARIO", &file).output()?;
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success() && errors.contains("1 step was not reached"),
        "{output:?}"
    );
    Ok(())
}

#[test]
fn final_expectation_is_examined() -> Result {
    let scratch = Scratch::new("final");
    let file = scratch.path().join("events.toml");
    std::fs::write(
        &file,
        "cluster.nodes = 3\nexpect.received = [{ event = 'quorum' }]",
    )?;
    let failure = failure(Cluster::start(Builder::scenario(file))?).unwrap_or_default();
    assert!(failure.contains("no program connected"), "{failure}");
    Ok(())
}

/// The test runs itself, and fails there.
#[test]
fn failed_test_prints_timeline() -> Result {
    if std::env::var_os("FAILS").is_some() {
        let cluster = Cluster::start(3)?;
        cluster.partition(&[&[1], &[2, 3]])?;
        cluster.wait_idle()?;
        panic!("as intended");
    }
    let mut own = Command::new(std::env::current_exe()?);
    let output = own
        .arg("failed_test_prints_timeline")
        .env("FAILS", "1")
        .output()?;
    let text = String::from_utf8_lossy(&output.stdout);
    for part in [
        "seed 0: 3 nodes",
        "network partitioned: {1} {2 3}",
        "not quorate 1/3|",
    ] {
        assert!(text.contains(part), "{text}");
    }
    Ok(())
}
