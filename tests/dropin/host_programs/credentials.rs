//! Who may connect to corosync, and what a set-user-ID or set-group-ID program ignores.

use std::io::{BufRead as _, BufReader};
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::LazyLock;

use quorate_testkit::compare::assert_same;
use quorate_testkit::{CProgram, Cluster, Ended, Library, source_root};

use super::{run_program, running, shell, words};

/// Linked statically, because the loader ignores LD_LIBRARY_PATH in set-user-ID programs.
static STATIC_PROGRAM: LazyLock<PathBuf> = LazyLock::new(|| {
    super::program("initialize")
        .ours()
        .link(":libvotequorum.a")
        .build()
});

const INITIALIZE: &str = "initialize_succeeds";
const NOBODY: [&str; 3] = ["--reuid=65534", "--regid=65534", "--clear-groups"];

fn admitting_nobody() -> Cluster {
    let builder = Cluster::on_any_transport().section("uidgid {\n    uid: nobody\n}\n");
    builder.start()
}

#[quorate_testkit::test("cluster dropin setpriv")]
fn initialize_unauthorized_user_returns_access(cluster: &Cluster) {
    let node = running(cluster);
    for library in Library::BOTH {
        let mut command = node.command("setpriv");
        command.args(NOBODY);
        command.args(words(INITIALIZE));
        let (_, printed, _) = run_program(node, command, library);
        assert_eq!(printed, "CS_ERR_ACCESS\n", "{library:?}");
    }
}

/// The daemon gives a connection's files to the real user, and the effective user opens them.
#[quorate_testkit::test("cluster dropin setpriv")]
fn real_and_effective_user_have_access_as_with_original() {
    let cluster = admitting_nobody();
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
    listening.args(NOBODY).arg(daemon);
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
    let obeying = "connect: Connection refused\nNCS_Register: NCS_NOT_MEMBER\n\
        quorate_start: /bin/false: exited immediately\n";
    let ignoring = "connect: Success\nNCS_Register: NCS_SUCCESS\n\
        quorate_start: a set-user-ID program cannot start clusters\n";
    assert_eq!(printed, [obeying, ignoring].concat());
}

/// The program reports each look-up, so this also covers variables without a visible effect.
#[quorate_testkit::test("cluster dropin setpriv")]
fn privileged_program_reads_no_variable() {
    let cluster = admitting_nobody();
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
