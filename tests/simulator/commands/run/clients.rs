//! `quorate run` lets correct but unusual clients pass.

use indoc::indoc;
use quorate_testkit::{CProgram, Shell};

/// A directory with `./client` of client.c, and `s.toml`.
pub(super) fn shell() -> Shell {
    let shell = Shell::new("fault");
    let client = CProgram::new("client")
        .source("tests/simulator/commands/run/client.c")
        .link("cpg")
        .link("quorum");
    std::os::unix::fs::symlink(client.build(), shell.path("client"))
        .expect("the directory is writable");
    shell.write(
        "s.toml",
        indoc! {"
            cluster.nodes = 3
            step = [{ partition = [[1]] }, { heal = true }]
        "},
    );
    shell
}

#[quorate_testkit::test("dropin cc corosync/cpg.h")]
fn cpg_connection_without_group_has_no_unread_events() {
    let (shell, run) = (
        shell(),
        "quorate run -q --scenario s.toml --stop-at-end -- ./client 1",
    );
    shell.expect(&format!("{run} idle"), 0, &[]);
    shell.expect(
        &format!("{run} join"),
        123,
        &["the program read none of the events from cpg"],
    );
}

#[quorate_testkit::test("dropin cc corosync/cpg.h")]
fn sigterm_skips_zombie() {
    shell().expect("quorate run -q --node 1,2 -- ./client 1 zombie", 0, &[]);
}

#[quorate_testkit::test("dropin cc corosync/cpg.h")]
fn log_has_size_of_binary_message() {
    for node in ["1", "1,1"] {
        let run = format!(
            "quorate run -q --node {node} --log log -- ./client 1 binary; grep 'cpg deliver' log"
        );
        shell().expect(&run, 0, &["bytes 300\""]);
    }
}

#[quorate_testkit::test("dropin cc corosync/cpg.h")]
fn slow_history_runs_again_alone() {
    let shell = shell();
    // The second run computes, as if the machine were busy.
    shell.write(
        "slow",
        "echo >> runs; while [ $(wc -l < runs) = 2 ]; do :; done; exec ./client 1 idle",
    );
    let search = "quorate search --jobs 1 --seed 7 --runs 2 --operations partition --timeout 5 -o found.toml -- sh slow";
    let warning = "(seed 7) exceeded --timeout, and passed when it ran again alone; it is in found-slow-7.toml";
    shell.expect(search, 0, &[warning, "none of 2 runs failed"]);
    shell.expect(
        "quorate run --scenario found-slow-7.toml",
        0,
        &["partition"],
    );
    assert!(!shell.path("found.toml").exists());
}

/// strace holds the simulator after it has answered a handshake, as a busy machine can.
#[quorate_testkit::test("dropin cc strace corosync/cpg.h")]
fn program_that_exits_right_after_handshake_has_connected() {
    let shell = shell();
    let strace = "strace -o trace -e trace=sendto -e inject=sendto:delay_exit=300000";
    let run = "quorate run --quiet --nodes 2 --on 2 -- true -- ./client 1 exit";
    shell.expect(&format!("{strace} {run} 2> errors"), 0, &[]);
    assert!(shell.read("trace").contains("DELAYED"));
    assert_eq!(shell.read("errors"), "");
}

#[quorate_testkit::test("dropin cc corosync/cpg.h")]
fn slow_replay_runs_again_alone() {
    let shell = shell();
    // Shrinking takes fewer than eight runs, so the eighth is a replay.
    shell.write(
        "slow",
        "echo >> runs; while [ $(wc -l < runs) = 8 ]; do :; done; exit 3",
    );
    let search = "quorate search --jobs 1 --seed 7 --steps 1 --timeout 3 -- sh slow";
    shell.expect(search, 123, &["10 of 10 replays failed"]);
}
