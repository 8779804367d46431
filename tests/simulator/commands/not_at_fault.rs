//! A correct program does not fail for what the machine lacks, or for what Quorate does.

use quorate_testkit::{CProgram, Library, Shell};

/// A directory with `./client` of client.c, and `s.toml`.
fn shell() -> Shell {
    let shell = Shell::new("fault");
    let client = CProgram::new("client")
        .source("tests/simulator/commands/client.c")
        .link("cpg")
        .link("quorum");
    std::os::unix::fs::symlink(client.build(), shell.path("client"))
        .expect("the directory is writable");
    shell.write(
        "s.toml",
        "cluster.nodes = 3\nstep = [{ partition = [[1]] }, { heal = true }]\n",
    );
    shell
}

/// A command line that runs `quorate` with a small file system on this directory.
fn with_small(directory: &str, size: &str, arguments: &str) -> String {
    format!(
        "unshare -rm sh -c 'mount -t tmpfs -o size={size} none {directory}; exec \"$@\"' - quorate {arguments}"
    )
}

#[quorate_testkit::test("user-namespaces dropin cc corosync/cpg.h")]
fn full_file_system_is_named() {
    let shell = shell();
    shell.write("fills", "./client 1 exit && head -c 2M /dev/zero > $1/file");
    shell.expect("mkdir disk", 0, &[]);
    for verb in ["run --junit xml", "search --junit xml -o found.toml"] {
        for (size, program) in [
            ("64k", "./client 9 exit"),
            ("1m", "./client 1 flood"),
            ("1m", "sh -c 'sh fills $QUORATE_NODE_DIR'"),
        ] {
            let run = with_small("/dev/shm", size, &format!("{verb} -- {program}"));
            shell.expect(&run, 125, &["no space is left in /dev/shm"]);
            assert!(shell.read("xml").contains("no space is left"));
        }
        let run = with_small("disk", "1m", &format!("{verb} -- sh fills disk"));
        shell.expect(
            &format!("TMPDIR=$PWD/disk {run}"),
            125,
            &["no space is left in", "/disk"],
        );
    }
    assert!(!shell.path("found.toml").exists());
}

/// Corosync's rings would take 3 MiB each.
#[quorate_testkit::test("user-namespaces dropin cc corosync/cpg.h")]
fn connections_take_little_shared_memory() {
    let shell = shell();
    for library in Library::BOTH {
        let path = library.find().expect("the library is required");
        let run = with_small("/dev/shm", "8m", "run -q -- ./client 50 exit");
        shell.expect(&format!("LD_LIBRARY_PATH={} {run}", path.display()), 0, &[]);
    }
}

#[quorate_testkit::test("user-namespaces dropin cc corosync/cpg.h")]
fn rings_stay_sparse_after_mlockall() {
    let arguments = "run -q --libraries quorate -- ./client 1 locked";
    shell().expect(&with_small("/dev/shm", "2m", arguments), 0, &[]);
}

#[quorate_testkit::test("dropin cc corosync/cpg.h")]
fn lack_of_descriptors_is_named() {
    let shell = shell();
    for arguments in [
        "run -q -- ./client 30 exit",
        "run -q --node all -- ./client 10 exit",
        "run -q --pace idle -- sh -c 'for n in $(seq 40); do sleep 1 & done; wait'",
        "search -- ./client 30 exit",
    ] {
        shell.expect(
            &format!("ulimit -n 100; quorate {arguments}"),
            125,
            &["many open files"],
        );
    }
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
