//! Corosync's long-running clients go through scenarios in virtual time with both libraries, most of them also beside
//! programs that keep all processors busy.

use std::fs::{self, Permissions};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Stdio;

use indoc::{formatdoc, indoc};
use quorate_testkit::command::{as_nobody, config_with, errors, executable, printed};
use quorate_testkit::{CProgram, Library, Shell};

use crate::virtual_time::waits::keep_processors_busy;

/// Runs programs with one of the libraries through a scenario, in a directory that they can write to. Returns `result`
/// of the directory and the standard error.
fn play(
    library: Library,
    cluster: &str,
    steps: &str,
    programs: &[&str],
    result: impl Fn(&Shell, String) -> String,
) -> String {
    let shell = Shell::new("client-scenario");
    fs::set_permissions(shell.directory(), Permissions::from_mode(0o777)).expect("it is ours");
    config_with(&shell, 2, cluster);
    let file = shell.path("scenario.toml");
    fs::write(&file, steps).expect("it can be written");
    let mut command = as_nobody(executable());
    command.current_dir(shell.directory()).stdin(Stdio::null());
    command.env("LD_LIBRARY_PATH", library.find().expect("checked before"));
    command.args(["run", "--quiet", "--stop-at-end", "--timeout", "300"]);
    command.args(["--scenario", "scenario.toml"]).args(programs);
    let output = command.output().expect("quorate starts");
    printed(&output);
    result(&shell, errors(&output))
}

/// The result of [`play`] with the first library, which must be the same with the second one on a busy machine.
fn play_twice(
    [quiet, busy]: [Library; 2],
    cluster: &str,
    steps: &str,
    programs: &[&str],
    result: impl Fn(&Shell, String) -> String,
) -> String {
    let first = play(quiet, cluster, steps, programs, &result);
    let _busy = keep_processors_busy();
    let second = play(busy, cluster, steps, programs, &result);
    assert_eq!(second, first);
    first
}

#[quorate_testkit::test("dropin setpriv corosync-notifyd")]
fn notifyd_reports_events() {
    let steps = indoc! {r#"
        [cluster]
        config = "corosync.conf"
        [[step]]
        connected = 1
        [[step]]
        kill = 2
        [[step]]
        up = 2
        [[step]]
        partition = [[1], [2]]
        [[step]]
        heal = true
    "#};
    let program = ["--", "corosync-notifyd", "-f", "-o", "-n"];
    // Members and quorum come from two connections, so that their order is undefined.
    let text = play_twice(Library::BOTH, "", steps, &program, |_, text| {
        let about = |part: &'static str| {
            let lines = text.lines().filter(move |line| line.contains(part));
            let printed = lines.filter(|line| !line.contains(" syslog: "));
            printed.map(|line| format!("{line}\n"))
        };
        about(" ip:").chain(about(" quor")).collect()
    });
    for (part, times) in [(" left", 2), (" joined", 2), ("has lost quorum", 2)] {
        assert_eq!(text.matches(part).count(), times, "{part}: {text}");
    }
}

/// It asks for the quorum state every second, and connects again to a restarted corosync.
#[quorate_testkit::test("dropin setpriv sbd unshare cc corosync/votequorum.h")]
fn sbd_polls_every_second() {
    let logger = CProgram::new("log_calls.so")
        .source("tests/simulator/programs/log_calls.c")
        .flag("-shared")
        .flag("-fPIC")
        .build();
    let script = format!(
        "LD_PRELOAD=\"{} $LD_PRELOAD\" QUORATE_CALL_LOG=calls SBD_SYNC_RESOURCE_STARTUP=no \
         SBD_PACEMAKER=no sbd -w /dev/null -Z -Z -P -P -c -n node1 watch",
        logger.display()
    );
    let steps = indoc! {r#"
        [cluster]
        config = "corosync.conf"
        [[step]]
        connected = 1
        [[step]]
        at = "30s"
        partition = [[1], [2]]
        [[step]]
        at = "60s"
        heal = true
        [[step]]
        at = "90s"
        restart = 1
        [[step]]
        at = "120s"
        expect = { node = 1, quorate = true }
    "#};
    let program = ["--", "unshare", "-r", "sh", "-c", &script];
    // After the restart, the original needs 40 ms to disconnect, and its later calls differ.
    for library in Library::BOTH {
        let votes = "wait_for_all: 0";
        let calls = play_twice([library; 2], votes, steps, &program, |shell, _| {
            shell.read("calls")
        });
        assert_eq!(calls.matches("initialize").count(), 2, "{calls}");
        let polls = calls.matches("getinfo(0) = CS_OK").count();
        assert!((120..130).contains(&polls), "{calls}");
        assert!(calls.contains("total=1 flags=0\n"), "{calls}");
    }
}

/// Two nodes are partitioned, and `corosync-qnetd` decides for the first.
#[quorate_testkit::test("dropin setpriv corosync-qdevice corosync-qnetd corosync-quorumtool")]
fn qdevice_keeps_node_quorate() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let port = listener
        .local_addr()
        .expect("it has one")
        .port()
        .to_string();
    drop(listener);
    let device = format!(
        "device {{\nmodel: net\nvotes: 1\ntimeout: 3000\nsync_timeout: 5000\n\
         net {{\nhost: 127.0.0.1\nport: {port}\ntls: off\nalgorithm: ffsplit\n}}\n}}"
    );
    let votes = |votes: u32| {
        let check = format!("corosync-quorumtool -s | grep -q 'Total votes: *{votes}'");
        formatdoc! {r#"
            [[step]]
            check = "{check}"
            within = "60s"
        "#}
    };
    let steps = formatdoc! {r#"
        [cluster]
        config = "corosync.conf"
        [expect]
        allow = ["no-connection", "uncut-traffic"]
        {three}[[step]]
        partition = [[1], [2]]
        {two}[[step]]
        expect = {{ node = 1, quorate = true }}
        [[step]]
        heal = true
        {three}"#, two = votes(2), three = votes(3)};
    let arguments =
        |number: u32| format!("lock_file=lock{number},local_socket_file=socket{number}");
    let [server, first, second] = [0, 1, 2].map(arguments);
    let qnetd = [
        "corosync-qnetd",
        "-f",
        "-s",
        "off",
        "-c",
        "off",
        "-l",
        "127.0.0.1",
        "-p",
        &port,
        "-S",
    ];
    let programs = [
        &["--on", "1", "--"][..],
        &qnetd,
        &[
            &server,
            "--on",
            "2",
            "--",
            "corosync-qdevice",
            "-f",
            "-S",
            &second,
        ],
        &["--", "corosync-qdevice", "-f", "-S", &first],
    ]
    .concat();
    play_twice(Library::BOTH, &device, &steps, &programs, |_, _| {
        String::new()
    });
}
