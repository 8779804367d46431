//! The effects of `QUORATE_TIMEOUT_MS`, `QUORATE_BLOCK_SIGNALS` and `QUORATE_RUN_DIR`.

use quorate_testkit::{Cluster, HostTest, Library, ProgramOutcome, Requirements, Suite};

use super::{run_program, running, shell, words};

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let needs = Requirements::of("cluster dropin");
    for (ipc_type, if_stopped) in [("shm", "CS_ERR_TIMEOUT"), ("socket", "waits, then CS_OK")] {
        let name = format!("registration_outlasts_timeout/{ipc_type}");
        suite.test_with(&name, &needs, move || {
            registration_outlasts_timeout(ipc_type, if_stopped);
        });
    }
    // What remains promised without the guard's system calls.
    for (name, service) in [
        ("initialize_interrupted_by_signals_succeeds", None),
        ("calls_interrupted_by_signals_succeed", None),
        ("cancel_at_random_moments", Some("votequorum")),
        ("cancel_at_random_moments", Some("cpg")),
        ("cancel_while_connecting_loses_nothing", Some("cmap")),
    ] {
        let library = service.unwrap_or("votequorum");
        let title = format!("block_signals_0/{name}/{library}");
        suite.test_on(&title, &needs, move |cluster| {
            HostTest::named(name, service).run_under(cluster, &["env", "QUORATE_BLOCK_SIGNALS=0"]);
        });
    }
}

/// The program runs on node 2, because the node with the lowest id keeps an idle token, and would reply at once.
fn registration_outlasts_timeout(ipc_type: &str, if_stopped: &str) {
    let cluster = Cluster::on_any_transport().nodes(2).token(20_000);
    let cluster = cluster.system(&format!("qb_ipc_type: {ipc_type}")).start();
    let program = super::program("late_registration").link("votequorum");
    let mut command = cluster.node(2).command(program.build());
    command.env("QUORATE_TIMEOUT_MS", "2000");
    cluster.node(1).pause();
    let outcome = ProgramOutcome::with_commands(cluster.node(2), command, Library::Ours, |line| {
        let is_command = line == "release the token";
        if is_command {
            cluster.node(1).resume();
        }
        is_command
    });
    let expected = format!("no token: waits, then CS_OK\nstopped daemon: {if_stopped}\n");
    assert_eq!(outcome.printed, expected, "{outcome}");
}

/// Returns what `initialize` prints after `script` has prepared the directory of `QUORATE_RUN_DIR`.
fn initialize_after(cluster: &Cluster, directory: &str, script: &str) -> String {
    let node = running(cluster);
    shell(node, &format!("set {directory}; {script}"));
    let mut command = node.command("env");
    command.args(words("initialize_without_daemon_writes_no_handle"));
    command.env("QUORATE_RUN_DIR", directory);
    run_program(node, command, Library::Ours).1
}

#[quorate_testkit::test("cluster dropin")]
fn run_dir_without_daemon_returns_library(cluster: &Cluster) {
    for (directory, script) in [("/nowhere", "true"), ("/run/private", "mkdir -m 700 $1")] {
        let printed = initialize_after(cluster, directory, script);
        assert_eq!(printed, "CS_ERR_LIBRARY untouched\n", "{directory}");
    }
}

#[quorate_testkit::test("cluster dropin")]
fn run_dir_writable_by_others_returns_access(cluster: &Cluster) {
    for (directory, script) in [
        ("/run/open", "mkdir -m 777 $1"),
        ("/run/foreign", "install -d -m 700 -o nobody $1"),
    ] {
        let printed = initialize_after(cluster, directory, script);
        assert_eq!(printed, "CS_ERR_ACCESS untouched\n", "{directory}");
    }
}
