//! Sockets, credentials and environment variables.

use std::io::{BufRead as _, BufReader};
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::LazyLock;

use quorate_testkit::compare::assert_same;
use quorate_testkit::{
    CProgram, Cluster, Ended, HostTest, Library, Node, ProgramOutcome, Requirements, Suite,
    source_root,
};

use super::{run_program, running};

/// Linked statically, because the loader ignores LD_LIBRARY_PATH in set-user-ID programs.
static STATIC_PROGRAM: LazyLock<PathBuf> = LazyLock::new(|| {
    super::program("initialize")
        .ours()
        .link(":libvotequorum.a")
        .build()
});

const EVERY_FUNCTION: &str = "callback_may_call_every_function";
const INITIALIZE: &str = "initialize_succeeds";
const WITHOUT_DAEMON: &str = "initialize_without_daemon_writes_no_handle";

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

/// As in a container: the daemon does not see the process id that the program believes to have.
#[quorate_testkit::test("cluster dropin")]
fn initialize_in_other_pid_namespace_succeeds(cluster: &Cluster) {
    let unshare = ["unshare", "--pid", "--fork", "--mount-proc"];
    HostTest::named(EVERY_FUNCTION, None).run_under(cluster, &unshare);
}

#[quorate_testkit::test("cluster dropin")]
fn parts_arrive_as_one_message_through_sockets() {
    let builder = Cluster::on_any_transport().system("qb_ipc_type: socket");
    HostTest::named("cpg_parts_of_odd_lengths_arrive_as_one_message", None).run(&builder.start());
}

#[quorate_testkit::test("cluster dropin")]
fn large_messages_pass_through_sockets() {
    let builder = Cluster::on_any_transport().system("qb_ipc_type: socket");
    let cluster = builder.start();
    HostTest::named("cpg_message_with_locked_memory_maps_no_buffer", None).run(&cluster);
    HostTest::named("cpg_message_beyond_socket_buffer_keeps_membership", None).run(&cluster);
}

#[quorate_testkit::test("cluster dropin")]
fn delayed_threads_get_their_replies_through_sockets() {
    let cluster = Cluster::on_any_transport()
        .system("qb_ipc_type: socket")
        .start();
    HostTest::named("delayed_threads_get_their_replies", Some("votequorum")).run(&cluster);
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

/// The command line of a `TEST`.
fn words(test: &str) -> [PathBuf; 2] {
    [HostTest::named(test, None).program().build(), test.into()]
}

/// Runs a command in the node and returns what it printed.
fn shell(node: &Node, script: &str) -> String {
    let output = node
        .command("/bin/sh")
        .with_args(["-ec", script])
        .output()
        .expect("sh runs");
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(
        output.status.success(),
        "{script}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    text
}

/// libqb's switch, in an /etc that only this node sees, and so is /tmp, where Debian's libqb has
/// its sockets; the daemon obeys the switch as well.
#[quorate_testkit::test("cluster dropin")]
fn sockets_in_file_system_are_found() {
    let cluster = Cluster::on_any_transport().nodes(1).prepare();
    let node = cluster.node(1);
    let kept = cluster.scratch().path().display();
    shell(
        node,
        &format!(
            "mkdir /run/own && mount -t tmpfs none /run/own
             mkdir /run/own/kept && mount --bind {kept} /run/own/kept
             for directory in etc tmp; do
                 own=/run/own/$directory
                 mkdir $own $own.work
                 mount -t overlay -o lowerdir=/$directory,upperdir=$own,workdir=$own.work none /$directory
             done
             mkdir -p /etc/libqb && touch /etc/libqb/force-filesystem-sockets
             mount --bind /run/own/kept {kept}"
        ),
    );
    node.start();
    let sockets = shell(node, "cat /proc/net/unix");
    assert!(
        !sockets.contains("@votequorum"),
        "the daemon listens to an abstract socket: {sockets}"
    );
    HostTest::named(EVERY_FUNCTION, None).run(&cluster);
}

#[quorate_testkit::test("cluster dropin setpriv")]
fn initialize_unauthorized_user_returns_access(cluster: &Cluster) {
    let node = running(cluster);
    for library in Library::BOTH {
        let mut command = node.command("setpriv");
        command.args(["--reuid=65534", "--regid=65534", "--clear-groups"]);
        command.args(words(INITIALIZE));
        let (_, printed, _) = run_program(node, command, library);
        assert_eq!(printed, "CS_ERR_ACCESS\n", "{library:?}");
    }
}

/// The daemon gives a connection's files to the real user, and the effective user opens them.
#[quorate_testkit::test("cluster dropin setpriv")]
fn real_and_effective_user_have_access_as_with_original() {
    let cluster = Cluster::on_any_transport()
        .nodes(1)
        .section("uidgid {\n    uid: nobody\n}\n")
        .start();
    let node = cluster.node(1);
    let program = super::program("set_user_id").link("votequorum").build();
    let [original, ours] = Library::BOTH.map(|library| {
        let (ended, printed, errors) = run_program(node, node.command(&program), library);
        assert_eq!(ended, Ended::Normally, "{library:?}: {errors}");
        printed
    });
    assert_same("original and ours", &original, &ours);
    let admitted = "real 65534 effective 0: CS_OK CS_OK CS_OK\n";
    assert!(original.contains(admitted), "{original}");
    let printed = shell(
        node,
        &format!(
            "cp {} /run/admitted && chmod 4755 /run/admitted && \
             setpriv --reuid=65534 --regid=65534 --clear-groups /run/admitted",
            STATIC_PROGRAM.display()
        ),
    );
    assert_eq!(printed, "CS_OK\n");
}

/// While corosync is down, any user can bind its abstract socket and name files of root in the handshake.
#[quorate_testkit::test("cluster dropin setpriv")]
fn initialize_socket_of_other_user_returns_access(cluster: &Cluster) {
    let node = running(cluster);
    let daemon = super::program("fake_daemon").build();
    let space = Cluster::on_any_transport().nodes(1).prepare();
    let mut listening = space.node(1).command("setpriv");
    listening
        .args(["--reuid=65534", "--regid=65534", "--clear-groups"])
        .arg(daemon);
    listening.stdout(Stdio::piped());
    let mut daemon = listening.spawn().expect("setpriv runs");
    let mut printed = String::new();
    BufReader::new(daemon.stdout.take().expect("piped"))
        .read_line(&mut printed)
        .expect("text");
    assert_eq!(printed, "listening\n");
    let mut command = space.node(1).command("env");
    command.args(words(INITIALIZE));
    let (ended, printed, errors) = run_program(node, command, Library::Ours);
    assert_eq!(
        (ended, printed.as_str()),
        (Ended::Normally, "CS_ERR_ACCESS\n"),
        "{errors}"
    );
}

#[quorate_testkit::test("cluster dropin setpriv")]
fn run_dir_is_ignored_in_set_user_id_program(cluster: &Cluster) {
    let node = running(cluster);
    let program = &*STATIC_PROGRAM;
    let copy = shell(
        node,
        &format!(
            "cp {} /run/raised && chown 65534 /run/raised && chmod 4755 /run/raised && \
             QUORATE_RUN_DIR=/nowhere {} && QUORATE_RUN_DIR=/nowhere /run/raised",
            program.display(),
            program.display()
        ),
    );
    // The directory does not exist. A set-user-ID program ignores it:
    // the daemon is found, admits root, and makes files that this effective user can't open.
    assert_eq!(copy, "CS_ERR_LIBRARY\nCS_ERR_ACCESS\n");
}

/// The group's rights are raised, so that the program may still do all that root may. The loader obeys
/// paths in the program, and none of its variables.
#[quorate_testkit::test("cluster dropin")]
fn environment_is_ignored_in_set_group_id_program(cluster: &Cluster) {
    let node = running(cluster);
    let lib = source_root().join("build/lib").display().to_string();
    let flags = ["-L", "-Wl,-rpath,"].map(|flag| format!("{flag}{lib}"));
    let program = super::program("set_group_id").include(&source_root().join("include"));
    let program = flags
        .iter()
        .fold(program, |program, flag| program.flag(flag));
    // Before the C library, as with LD_PRELOAD.
    let program = ["quorate_preload", "ncssdk", "quorate"]
        .iter()
        .fold(program, |program, library| program.link(library))
        .build();
    let printed = shell(
        node,
        &format!(
            "export QUORATE_RUN_DIR=/nowhere QUORATE_COMMAND=/bin/false
            cp {} /run/raised-group && /run/raised-group
            chgrp 65534 /run/raised-group && chmod 2755 /run/raised-group && /run/raised-group",
            program.display()
        ),
    );
    assert_eq!(
        printed,
        "connect 111\nNCS_Register 8\nquorate_start: /bin/false: exited immediately\n\
        connect 0\nNCS_Register 0\n\
        quorate_start: a set-user-ID program cannot start clusters\n"
    );
}

/// The program reports each look-up, so this also covers variables without a visible effect.
#[quorate_testkit::test("cluster dropin setpriv")]
fn privileged_program_reads_no_variable() {
    let cluster = Cluster::on_any_transport()
        .section("uidgid {\n    uid: nobody\n}\n")
        .start();
    for library in Library::BOTH {
        let directory = library.find().expect("the library is built");
        let mut program = super::program("variables").flag(&format!(
            "-Wl,--no-as-needed,-rpath,{}",
            directory.display()
        ));
        if library == Library::Ours {
            program = program.ours().flag("-DOURS");
            program = program
                .link("quorate_preload")
                .link("ncssdk")
                .link("quorate");
        }
        let clients = ["votequorum", "quorum", "cmap", "cfg", "cpg"];
        let program = clients.into_iter().fold(program, CProgram::link).build();
        let run = |mode: &str, launcher: &str| {
            let script = format!(
                "install -g 65534 -m {mode} {} /run/variables
                 unset LD_LIBRARY_PATH
                 QUORATE_TIMEOUT_MS=never QUORATE_COMMAND=/bin/false {launcher} /run/variables",
                program.display()
            );
            shell(cluster.node(1), &script)
        };
        let is_read = run("755", "").contains("reads QUORATE_TIMEOUT_MS");
        assert_eq!(is_read, library == Library::Ours);
        let expected = "CS_OK\n".repeat(clients.len());
        assert_same("set-group-ID", &expected, &run("2755", ""));
        assert_same(
            "set-user-ID",
            &expected,
            &run("4755", "setpriv --reuid=65534"),
        );
    }
}

#[quorate_testkit::test("cluster dropin")]
fn run_dir_without_daemon_returns_library(cluster: &Cluster) {
    let node = running(cluster);
    let mut command = node.command("env");
    command
        .args(words(WITHOUT_DAEMON))
        .env("QUORATE_RUN_DIR", "/nowhere");
    let (_, printed, _) = run_program(node, command, Library::Ours);
    assert_eq!(printed, "CS_ERR_LIBRARY untouched\n");
}

#[quorate_testkit::test("cluster dropin")]
fn run_dir_writable_by_others_returns_access(cluster: &Cluster) {
    let node = running(cluster);
    for (script, printed) in [
        ("mkdir -m 777 /run/open", "CS_ERR_ACCESS untouched\n"),
        (
            "chmod 700 /run/open && chown 65534 /run/open",
            "CS_ERR_ACCESS untouched\n",
        ),
        ("chown 0 /run/open", "CS_ERR_LIBRARY untouched\n"),
    ] {
        shell(node, script);
        let mut command = node.command("env");
        command
            .args(words(WITHOUT_DAEMON))
            .env("QUORATE_RUN_DIR", "/run/open");
        assert_eq!(
            run_program(node, command, Library::Ours).1,
            printed,
            "{script}"
        );
    }
}
