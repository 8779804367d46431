//! `quorate ctl`: all commands and their errors.

mod reload;

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::process::Command;

use quorate_testkit::command::{errors, executable, printed, spawn};
use quorate_testkit::{Library, Load, Process, Shell, Signal};

use crate::commands::serve::{ServedCluster, quorate};

#[quorate_testkit::test("corosync-cmapctl")]
fn commands_change_cluster() {
    let shell = Shell::new("verbs");
    let file = shell.path("new.conf");
    let node =
        |n: u32| format!("node {{\nnodeid: {n}\nring0_addr: 10.0.0.{n}\nquorum_votes: 2\n}}\n");
    let list: String = (1..=3).map(node).collect();
    let quorum = "quorum {\nprovider: corosync_votequorum\n}\n";
    fs::write(&file, format!("nodelist {{\n{list}}}\n{quorum}")).expect("it can be written");
    let cluster = ServedCluster::start("verbs", &["--pace", "manual"]);
    let state = |id| cluster.node(id)["running"].clone();
    cluster.run_ctl("kill 3");
    assert_eq!(state(3), "down");
    cluster.run_ctl("up 3");
    cluster.run_ctl("pause 2 3");
    assert_eq!([state(2), state(3)], ["paused", "paused"]);
    cluster.run_ctl("resume 3 2");
    cluster.run_ctl("leave 3");
    assert_eq!(state(3), "leaving");
    cluster.run_ctl("wait");
    assert_eq!(state(3), "down");
    cluster.run_ctl("partition 1,2 3");
    assert_eq!(cluster.status()["groups"], serde_json::json!([[1, 2], [3]]));
    cluster.run_ctl("heal");
    cluster.run_ctl("up 3");
    cluster.run_ctl("restart 2");
    cluster.run_ctl("power-off 1");
    assert_eq!([state(1), state(2)], ["down", "up"]);
    cluster.run_ctl("up 1");
    cluster.run_ctl("wait");
    cluster.run_ctl("setvotes 2 4");
    cluster.run_ctl("wait");
    assert_eq!(cluster.node(1)["total_votes"], 6);
    cluster.run_ctl("setexpected 9");
    cluster.run_ctl("wait");
    assert_eq!(cluster.node(3)["expected_votes"], 9);
    cluster.run_ctl("set-key 1 quorum.expected_votes 11");
    cluster.run_ctl("wait");
    assert_eq!(cluster.node(1)["expected_votes"], 11);
    cluster.run_ctl("set-key 1 my.key --delete");
    printed(&cluster.ctl(&[
        "do",
        "set_key = { node = 2, key = \"my.key\", value = \"a b\" }",
    ]));
    let text = printed(&cluster.exec("2", &["corosync-cmapctl", "-g", "my.key"]));
    assert_eq!(text, "my.key (str) = a b\n");
    printed(&cluster.ctl(&["reload", file.to_str().expect("text")]));
    cluster.run_ctl("wait");
    assert_eq!(cluster.node(2)["votes"], 2);
    printed(&cluster.ctl(&["list"]))
        .lines()
        .find(|line| *line == cluster.name)
        .expect("listed");
    cluster.run_ctl("stop");
    assert!(!cluster.directory().exists());
    assert_eq!(cluster.ctl(&["status"]).status.code(), Some(69));
}

#[quorate_testkit::test]
fn invalid_commands_change_nothing() {
    let cluster = ServedCluster::start("refusals", &["--pace", "manual"]);
    cluster.run_ctl("kill 3");
    cluster.run_ctl("pause 2");
    for (words, code, reason) in [
        ("kill 3", 1, "kill 3: node 3 is down at this point"),
        ("up 1 3", 1, "up 1 3: node 1 is up at this point"),
        ("setvotes 2 1", 1, "node 2 is paused at this point"),
        ("qdevice 1 stop", 1, "no quorum device runs on node 1"),
        ("setexpected 1", 1, "CS_ERR_INVALID_PARAM"),
        ("kill 9", 64, "kill 9: node 9 is not in the cluster"),
        ("kill 1 1", 64, "node 1 is listed twice"),
        ("partition 1,2 2", 64, "node 2 is listed twice"),
        ("partition 1;2", 64, "1;2"),
        ("setvotes 0 1", 64, "--on"),
        ("set-key 1 no!name 1", 64, "no!name"),
        (
            "reload /nonexistent",
            64,
            "reload /nonexistent: No such file",
        ),
        ("do nonsense", 64, "do nonsense: "),
        ("wait --connected 9", 64, "node 9 is not in the cluster"),
        ("wait --connections 1", 64, "--connected"),
        ("advance 1", 64, "500ms"),
        ("advance 25h", 64, "a day at most"),
        ("fly", 64, "fly"),
    ] {
        let before = cluster.status();
        let output = cluster.ctl(&words.split(' ').collect::<Vec<_>>());
        assert_eq!(
            output.status.code(),
            Some(code),
            "{words}: {}",
            errors(&output)
        );
        assert!(
            errors(&output).contains(reason),
            "{words}: {}",
            errors(&output)
        );
        assert_eq!(before["nodes"], cluster.status()["nodes"], "{words}");
    }
    for arguments in [&["exec", "--node", "9", "--", "true"][..], &["env", "9"]] {
        let (verb, rest) = arguments.split_first().expect("a verb");
        let output = quorate(&[&[verb, "--name", &cluster.name], rest].concat());
        assert_eq!(output.status.code(), Some(64));
        assert!(errors(&output).contains("node 9"), "{}", errors(&output));
    }
    assert_eq!(
        cluster.exec("1", &["/nonexistent"]).status.code(),
        Some(127)
    );
}

#[quorate_testkit::test("corosync-quorumtool")]
fn wait_connected_waits_for_program() {
    let cluster = ServedCluster::start("connected", &["--pace", "manual"]);
    let script = "sleep 0.2; exec corosync-quorumtool -m";
    let start = ["exec", "--name", &cluster.name, "--node", "2", "--"];
    let mut command = Command::new(executable());
    command.args(start).args(["sh", "-c", script]);
    let program = Process::new(spawn(&mut command));
    // The program has not connected yet.
    cluster.run_ctl("wait");
    cluster.run_ctl("wait --connected 2");
    let waits = [
        "wait",
        "--connected",
        "2",
        "--connections",
        "9",
        "--limit",
        "10ms",
    ];
    let output = cluster.ctl(&waits);
    assert_eq!(output.status.code(), Some(1));
    let reason = "of 9 connections to node 2";
    assert!(errors(&output).contains(reason), "{}", errors(&output));
    let connected = cluster.status()["connections"].clone();
    assert_eq!(connected[0]["node"], 2, "{connected}");
    assert_eq!(connected[0]["program"], "corosync-quorum", "{connected}");
    program.signal(Signal::SIGTERM);
    let _ = program.output();
}

/// Our libraries must not wait for a timeout in virtual time while they block signals.
#[quorate_testkit::test("dropin corosync-quorumtool")]
fn signal_ends_call_while_time_stands() {
    let cluster = ServedCluster::start("signal", &["--pace", "manual"]);
    cluster.run_ctl("pause 1");
    let mut command = Command::new(executable());
    Library::Ours.apply(&mut command, Load::Path);
    command.args(["exec", "--name", &cluster.name, "--node", "1", "--"]);
    command.args(["sh", "-c", "echo $$; exec corosync-quorumtool -s"]);
    let mut program = Process::new(spawn(&mut command));
    let output = BufReader::new(program.stdout.as_mut().expect("it is piped"));
    let id = output.lines().next().expect("the shell prints").unwrap();
    quorate_testkit::wait_until("the program to wait for the paused node", || {
        let status = std::fs::read_to_string(format!("/proc/{id}/stat")).unwrap();
        if status.contains("(corosync-quorum) S") {
            Ok(())
        } else {
            Err(status)
        }
    });
    program.signal(Signal::SIGTERM);
    assert_eq!(program.output().status.code(), Some(143));
}

/// Output that is closed or full causes an error, not a panic.
#[quorate_testkit::test]
fn closed_output_does_not_panic() {
    let cluster = ServedCluster::start("unread", &["--pace", "manual"]);
    let name = &cluster.name;
    for words in ["ctl status --json", "ctl list", "watch --once", "env"] {
        let command = format!("{quorate} {words} --name {name}", quorate = executable());
        for (script, expected) in [
            (
                format!("{command} 2>&1 >&- | cat; exit ${{PIPESTATUS[0]}}"),
                1,
            ),
            (
                format!("{{ sleep 0.1; {command}; }} 2>&1 | true; exit ${{PIPESTATUS[0]}}"),
                0,
            ),
            (format!("{command} >/dev/full"), 1),
        ] {
            let output = Command::new("bash")
                .args(["-c", &script])
                .output()
                .expect("it runs");
            let text = String::from_utf8_lossy(&output.stderr).into_owned()
                + &String::from_utf8_lossy(&output.stdout);
            let code = output.status.code();
            assert!(!text.contains("panicked"), "{script}: {text}");
            assert!(
                code == Some(expected) || code == Some(0),
                "{script}: {code:?} {text}"
            );
        }
    }
}
