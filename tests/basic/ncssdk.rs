//! libncssdk in a test's own process, and epochs and locks in scenarios, logs, timelines and searches.

use std::fs;
use std::os::unix::fs::symlink;

use quorate_testkit::random::is_long;
use quorate_testkit::{CProgram, Shell, Suite, source_root};

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    for (name, arguments) in [
        ("callback_has_run_after_wait_idle", "thread"),
        ("blocking_callback_has_run_after_wait_idle", "slow"),
        ("callback_can_be_dispatched_after_wait_idle", "dispatch"),
        (
            "callback_can_be_dispatched_at_real_pace",
            "dispatch --pace real --speed 1000",
        ),
        ("test_is_evicted_on_each_node_in_turn", "evicted"),
        ("wait_idle_waits_for_threads_that_start_late", "late"),
        (
            "lock_waits_for_holder_in_virtual_time",
            "lock --scenario holder.toml",
        ),
    ] {
        suite.test(name, move || {
            let preload = crate::exported().join("lib/libquorate_preload.so");
            let script = format!(
                "./own_process {arguments}; LD_PRELOAD='{}' ./own_process {arguments}",
                preload.display()
            );
            // Many short runs, because one long run of an unoptimized command would look like a hang.
            let shell = shell();
            for _ in 0..if is_long() { 50 } else { 1 } {
                shell.expect(&script, 0, &[]);
            }
        });
    }
    for (name, test, message) in [
        (
            "call_on_paused_node_is_explained",
            "paused",
            "NCS_Register on node 1 does not return, because the node is paused",
        ),
        (
            "deadlock_is_explained",
            "deadlock",
            "NCS_Lock \"job\" on node 1 does not return, because the lock has a holder",
        ),
        (
            "wait_for_event_is_explained",
            "no-event",
            "virtual time stands still; call quorate_wait_idle()",
        ),
    ] {
        suite.test(name, move || {
            let script = format!("mkfifo errors; ./own_process {test} 2> errors & timeout 50 head -n 1 errors || :; kill $!");
            shell().expect(&script, 0, &[message]);
        });
    }
}

const RUN_WORKER: &str = "quorate run -q --scenario epochs.toml --stop-at-end";

/// A directory with the programs `own_process` and `worker`, and with the scenarios.
fn shell() -> Shell {
    let shell = Shell::new("ncssdk");
    let lib = crate::exported().join("lib").display().to_string();
    for (name, source) in [
        ("own_process", "tests/basic/ncssdk/own_process.c"),
        ("worker", "examples/ncs_worker.c"),
    ] {
        let program = CProgram::new(name)
            .source(source)
            .include(&crate::exported().join("include"));
        let program = program
            .flag(&format!("-L{lib}"))
            .flag(&format!("-Wl,-rpath,{lib}"));
        symlink(
            program.link("ncssdk").link("quorate").build(),
            shell.path(name),
        )
        .expect("the directory is writable");
    }
    for name in ["holder.toml", "epochs.toml"] {
        fs::copy(
            source_root().join("tests/basic/ncssdk").join(name),
            shell.path(name),
        )
        .expect("the scenario exists");
    }
    shell
}

#[quorate_testkit::test]
fn stop_warns_of_steps_that_were_not_reached() {
    let shell = shell();
    shell.write(
        "late.toml",
        "cluster.nodes = 3\n[[step]]\nat = '1m'\nkill = 3\n",
    );
    shell.expect(
        "./own_process nothing --scenario late.toml",
        0,
        &["1 step was not reached"],
    );
    assert_eq!(shell.expect("./own_process nothing", 0, &[]), "");
}

#[quorate_testkit::test]
fn received_has_epochs_and_no_internal_events() {
    let shell = shell();
    let run = format!("{RUN_WORKER} -- ./worker");
    shell.expect(&run, 0, &[]);
    let scenario = shell.read("epochs.toml");
    for (old, new, status, message) in [
        (
            "master = 2",
            "master = 1",
            123,
            "members 1 2] was not the next",
        ),
        (
            "received_exactly = [",
            "received = [{ event = 'quorum' },",
            123,
            "[quorum] was not received",
        ),
        (
            "members = []",
            "members = 0",
            64,
            "write [] for a mask of 0",
        ),
    ] {
        shell.write("epochs.toml", scenario.replace(old, new));
        shell.expect(&run, status, &[message]);
    }
}

#[quorate_testkit::test]
fn log_and_timeline_show_epochs_and_locks() {
    let shell = shell();
    let events = [
        r#""event":"ncs_return","function":"NCS_TryLock","key":"job","result":"NCS_SUCCESS"}"#,
        r#""members":[1,2,3],"failed":[],"master":3}"#,
        r#""service":"cpg","library":"quorate","ncssdk":true}"#,
    ];
    shell.expect(
        &format!("{RUN_WORKER} --log log -- ./worker; cat log"),
        0,
        &events,
    );
    let rows = [
        "(members 1 2 3, master 3)",
        "gets the lock \"job\"",
        "Members == 0",
    ];
    let timeline = shell.expect("quorate timeline --width 300 log", 0, &rows);
    assert!(
        !timeline.contains("cpg") && !timeline.contains("cmap"),
        "{timeline}"
    );
}

#[quorate_testkit::test]
fn search_counts_calls_of_program() {
    let script = "quorate search --runs 3 --seed 1 --operations partition -- ./worker";
    let summary = shell().expect(
        script,
        0,
        &[
            "NCS_Register ",
            "NCS_TryLock ",
            "ncssdk epoch (Members == 0) ",
        ],
    );
    let (_, counts) = summary
        .split_once("  calls ")
        .expect("the summary lists the calls");
    assert!(
        !counts.contains("cpg") && !counts.contains("cmap"),
        "{summary}"
    );
}

#[quorate_testkit::test]
fn tap_on_standard_output_has_no_output_of_program() {
    let shell = shell();
    let script = format!(
        "{RUN_WORKER} --tap - -- ./worker > piped; {RUN_WORKER} --tap file -- ./worker > /dev/null"
    );
    shell.expect(&script, 0, &["has the job"]);
    assert!(shell.read("piped").starts_with("TAP version 13\n"));
    assert_eq!(
        shell.read("piped").lines().count(),
        shell.read("file").lines().count()
    );
}
