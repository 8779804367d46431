//! `quorate record`: recordings of simulated and paused nodes, and their errors.

use std::fs;
use std::path::Path;
use std::process::Command;

use indoc::indoc;
use quorate_testkit::command::{errors, executable, printed, quorate, spawn};
use quorate_testkit::{Process, Shell, Signal, source_root, wait_until};

fn read(file: &Path) -> String {
    fs::read_to_string(file).expect("it was written")
}

/// Node 1 of `split-brain.toml` loses node 3, then node 2, regains both, and ends. In a notification of
/// quorum, `2/1` is node 2 in the state 1, a member; state 2 is dead.
#[quorate_testkit::test]
fn simulated_node_is_recorded() {
    let shell = Shell::new("record");
    let log = shell.path("log.jsonl");
    let log_name = log.to_str().expect("text");
    let scenario = source_root().join("examples/split-brain.toml");
    let scenario = scenario.to_str().expect("text");
    let start = [
        "--quiet",
        "--pace",
        "idle",
        "--stop-at-end",
        "--scenario",
        scenario,
        "--",
    ];
    let record = [executable(), "record", "--log", log_name];
    printed(&quorate(&[&start[..], &record].concat()));
    let text = read(&log);
    let mut rest = text.as_str();
    for part in [
        "\"event\":\"recording\",\"version\":1,",
        "\"node\":1,\"event\":\"connected\"}",
        "\"nodelist.node.2.nodeid\":\"3\"",
        "\"notification\":\"nodelist 1.9: 1 2 3\"",
        "\"notification\":\"quorum 1: 2/1 3/1 1/1\"",
        "\"service\":\"quorum\",\"notification\":\"quorum 1 ring 1.9: 1 2 3\"",
        "\"members\":[1,2,3],\"quorate\":true,\"votes\":3,\"expected\":3,\"highest_expected\":3,\
         \"quorum\":2,\"flags\":2,\"nodes\":[{\"id\":1,\"state\":1,\"votes\":1,\"expected\":3},",
        "\"notification\":\"nodelist 1.d: 1 2; joined; left 3\"",
        "\"notification\":\"quorum 0: 2/2 3/2 1/1\"",
        "\"members\":[1],\"quorate\":false,\"votes\":1,",
        "\"notification\":\"quorum 1: 2/1 3/1 1/1\"",
        "\"event\":\"disconnected\",\"reason\":\"the daemon closed the connection\"}\n",
    ] {
        let Some(at) = rest.find(part) else {
            panic!("{part} is missing in the rest of\n{text}");
        };
        rest = &rest[at + part.len()..];
    }
    assert_eq!(rest, "", "the end of a daemon is reported once");
}

#[quorate_testkit::test]
fn existing_log_is_not_overwritten() {
    let shell = Shell::new("record");
    let log = shell.path("log.jsonl");
    fs::write(&log, "an incident").expect("it can be written");
    let mut command = Command::new(executable());
    let output = command
        .args(["record", "--log"])
        .arg(&log)
        .output()
        .expect("it runs");
    assert_eq!(output.status.code(), Some(1));
    assert!(
        errors(&output).contains("log.jsonl: File exists"),
        "{}",
        errors(&output)
    );
    assert_eq!(read(&log), "an incident");
}

#[quorate_testkit::test]
fn signal_ends_wait_for_corosync() {
    for signal in [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP] {
        let shell = Shell::new("record");
        let log = shell.path("log.jsonl");
        let mut command = Command::new(executable());
        command
            .args(["record", "--log"])
            .arg(&log)
            .env("QUORATE_RUN_DIR", shell.directory());
        let recorder = Process::new(spawn(&mut command));
        wait_until("the recorder to say so", || {
            let text = fs::read_to_string(&log).unwrap_or_default();
            let there = text.contains("\"event\":\"disconnected\"") && text.ends_with('\n');
            there.then_some(()).ok_or(text)
        });
        recorder.signal(signal);
        let output = recorder.output();
        assert_eq!(
            output.status.code(),
            Some(0),
            "{signal}: {}",
            errors(&output)
        );
        assert_eq!(read(&log).lines().count(), 2, "the header and that event");
        let errors = errors(&output);
        let reported = errors.starts_with("quorate: cannot connect to corosync: ");
        assert!(reported && errors.ends_with("; trying again\n"), "{errors}");
    }
}

#[quorate_testkit::test]
fn paused_daemon_is_not_disconnected() {
    let shell = Shell::new("record");
    let [log, scenario] = ["log.jsonl", "scenario.toml"].map(|name| shell.path(name));
    let steps = indoc! {r#"
        [cluster]
        nodes = 1
        [[step]]
        at = "1s"
        pause = 1
        [[step]]
        at = "3s"
        resume = 1
    "#};
    fs::write(&scenario, steps).expect("it can be written");
    // The recorder's calls time out during the pause of two seconds.
    let script = format!(
        "QUORATE_TIMEOUT_MS=200 {quorate} record --interval 20 --log {log} & \
         until grep -qs resumed {log}; do sleep 0.05; done; kill -TERM $!; wait $!",
        quorate = executable(),
        log = log.display()
    );
    let scenario = scenario.to_str().expect("text");
    printed(&quorate(&[
        "--quiet",
        "--scenario",
        scenario,
        "--",
        "sh",
        "-c",
        &script,
    ]));
    let text = read(&log);
    let [paused, resumed] = ["paused", "resumed"].map(|word| {
        text.find(&format!("\"event\":\"{word}\""))
            .unwrap_or_else(|| panic!("{word}: {text}"))
    });
    assert!(paused < resumed && !text.contains("disconnected"), "{text}");
}
