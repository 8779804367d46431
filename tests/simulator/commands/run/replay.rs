//! `quorate run --replay` repeats the events of a recorded node.

use std::fs;
use std::path::{Path, PathBuf};

use quorate_testkit::command::{errors, executable, printed, quorate};
use quorate_testkit::compare::assert_same;
use quorate_testkit::wait::LIMIT;
use quorate_testkit::{
    CProgram, Cluster, Library, Load, Node, Process, Shell, Signal, source_root, wait_until,
};

/// The recorder, and a program of `tests/dropin/votequorum` that prints every callback, on one real node.
struct Observers {
    recorder: Process,
    watcher: Process,
    log: PathBuf,
    events: PathBuf,
}

impl Observers {
    fn start(node: &Node, program: &Path) -> Self {
        let [log, events, errors] =
            ["log.jsonl", "events", "errors"].map(|name| node.directory().join(name));
        let mut record = node.command(executable()).with_args(["record", "--log"]);
        record.arg(&log);
        let recorder = record.spawn().expect("it starts");
        let mut watch = node.command(program).with_args(["blocking"]);
        Library::Original.apply(&mut watch, Load::Path);
        watch.write_to(&events, &errors);
        let watcher = watch.spawn().expect("it starts");
        let observers = Self {
            recorder,
            watcher,
            log,
            events,
        };
        observers.wait("event quorum", "\"event\":\"view\"");
        observers
    }

    /// Waits until the program has printed this text that often and the recording contains that
    /// one.
    fn wait_times(&self, times: usize, events: &str, recorded: &str) {
        let read = |file: &Path| fs::read_to_string(file).unwrap_or_default();
        wait_until(&format!("{events}, {recorded}"), || {
            let texts = [read(&self.events), read(&self.log)];
            let seen = texts[0].matches(events).count() >= times && texts[1].contains(recorded);
            seen.then_some(()).ok_or_else(|| texts.concat())
        });
    }

    fn wait(&self, events: &str, recorded: &str) {
        self.wait_times(1, events, recorded);
    }

    /// Returns the recording, and the program's output until its daemon ended.
    fn finish(mut self) -> (PathBuf, String) {
        self.watcher.wait_for(LIMIT).expect("it ends");
        self.wait("finalize", "\"event\":\"disconnected\"");
        self.recorder.signal(Signal::SIGTERM);
        let status = self.recorder.wait_for(LIMIT).expect("it ends");
        assert!(status.success(), "{status}");
        (self.log, fs::read_to_string(self.events).expect("text"))
    }
}

/// Partition, kill, restart, clean stop and changed votes.
#[quorate_testkit::test("cluster corosync-quorumtool")]
fn recorded_node_causes_same_callbacks() {
    let program = CProgram::new("watch-replay")
        .source("tests/dropin/votequorum/watch.c")
        .link("votequorum")
        .build();
    let cluster = Cluster::builder().nodes(3).start();
    let observers = Observers::start(cluster.node(1), &program);
    let view = |members: &str, votes: u32| {
        format!(
            "\"members\":[{members}],\"quorate\":{},\"votes\":{votes}",
            votes > 1
        )
    };
    cluster.node(3).kill();
    cluster.wait_members(&[1, 2], true);
    observers.wait("3:2", &view("1,2", 2));
    cluster.node(3).start();
    cluster.wait_all_members();
    cluster.partition(&[&[1], &[2, 3]]);
    cluster.wait_members(&[1], false);
    observers.wait("quorate=0", &view("1", 1));
    cluster.heal();
    cluster.wait_all_members();
    let changes: [(&[&str], &str, &str); 2] = [
        (
            &["-n", "2", "-v", "3"],
            "votes=5",
            "\"votes\":5,\"expected\":5",
        ),
        (&["-e", "7"], "votes=7", "\"expected\":7"),
    ];
    for (arguments, events, recorded) in changes {
        let mut tool = cluster
            .node(2)
            .command("corosync-quorumtool")
            .with_args(arguments);
        printed(&tool.output().expect("it runs"));
        observers.wait(events, recorded);
    }
    cluster.node(3).stop();
    cluster.wait_members(&[1, 2], true);
    observers.wait_times(2, "3:2,1:1\n", &view("1,2", 4));
    cluster.node(1).kill();
    let (log, events) = observers.finish();
    let log = log.to_str().expect("text");
    let replay = ["--quiet", "--pace", "idle", "--replay", log, "--"];
    let program = program.to_str().expect("text");
    let output = quorate(&[&replay[..], &[program, "blocking"]].concat());
    assert_same("the replay", &events, &printed(&output));
}

fn recording(shell: &Shell, lines: &[&str]) -> PathBuf {
    let file = shell.path("log.jsonl");
    let began = "{\"time_us\":0,\"event\":\"recording\",\"version\":1,\"began\":\"\"}";
    let keys = "{\"time_us\":1,\"node\":1,\"event\":\"configured\",\"keys\":{\
        \"quorum.provider\":\"corosync_votequorum\",\"nodelist.node.0.nodeid\":\"1\"}}";
    let connected = "{\"time_us\":1,\"node\":1,\"event\":\"connected\"}";
    let text = [&[began, connected, keys], lines].concat().join("\n");
    fs::write(&file, text + "\n").expect("it can be written");
    file
}

/// A node with one vote of one is quorate; any other recording deviates.
#[quorate_testkit::test]
fn deviation_from_recording_is_reported() {
    let shell = Shell::new("replay");
    let view = |votes: u32| {
        format!(
            "{{\"time_us\":3,\"node\":1,\"event\":\"view\",\"ring\":\"1.5\",\"members\":[1],\
             \"quorate\":true,\"votes\":{votes},\"expected\":1,\"highest_expected\":1,\
             \"quorum\":1,\"flags\":2,\"nodes\":[{{\"id\":1,\"state\":1,\"votes\":1,\
             \"expected\":1}}]}}"
        )
    };
    let events = |what: &str| {
        format!(
            "{{\"time_us\":2,\"node\":1,\"event\":\"notification\",\"client\":1,\
             \"notification\":\"{what}\"}}"
        )
    };
    let nodes = events("nodelist 1.5: 1");
    for (quorum, votes, expected) in [
        ("quorum 1: 1/1", 1, None),
        (
            "quorum 0: 1/1",
            1,
            Some(
                ":5: the simulation reproduces the recording: notification: \
            recorded quorum 0: 1/1, simulated quorum 1: 1/1",
            ),
        ),
        (
            "quorum 1: 1/1",
            7,
            Some(
                ":6: the simulation reproduces the recording: votes: recorded 7, \
            simulated 1",
            ),
        ),
    ] {
        let file = recording(&shell, &[&nodes, &events(quorum), &view(votes)]);
        let file = file.to_str().expect("text");
        let connects = format!(
            "until {quorate} status; do sleep 0.01; done",
            quorate = executable()
        );
        let program = ["sh", "-c", &connects];
        let options = ["--quiet", "--pace", "idle", "--replay", file, "--"];
        let output = quorate(&[&options[..], &program].concat());
        let code = if expected.is_some() { 123 } else { 0 };
        assert_eq!(output.status.code(), Some(code), "{}", errors(&output));
        assert!(
            errors(&output).contains(expected.unwrap_or("")),
            "{}",
            errors(&output)
        );
    }
}

#[quorate_testkit::test("corosync-quorumtool")]
fn clocks_show_recorded_date() {
    let file = source_root().join("tests/simulator/commands/run/recordings/restart.jsonl");
    let file = file.to_str().expect("text");
    let program = "corosync-quorumtool -s > /dev/null; date -u +%FT%T";
    let output = quorate(&["--quiet", "--replay", file, "--", "sh", "-c", program]);
    assert_eq!(printed(&output), "2026-12-17T16:14:14\n");
}

#[quorate_testkit::test]
fn invalid_recording_is_rejected() {
    let shell = Shell::new("replay");
    let file = recording(&shell, &["{\"time_us\":0,\"event\":\"healed\"}"]);
    let log = shell.path("run.jsonl");
    let log = log.to_str().expect("text");
    printed(&quorate(&["--quiet", "--log", log, "--", "true"]));
    for (file, expected) in [
        (
            file.to_str().expect("text"),
            "log.jsonl:4: time is earlier than in the previous line",
        ),
        (log, "run.jsonl:1: not a recording"),
        ("/nonexistent", "/nonexistent: "),
    ] {
        let output = quorate(&["--replay", file, "--", "true"]);
        assert_eq!(output.status.code(), Some(64), "{}", errors(&output));
        assert!(errors(&output).contains(expected), "{}", errors(&output));
    }
}

/// Corosync restarted, restarted with another configuration, a third node was added to two, a peer
/// restarted within the token timeout, and votes changed before the recorder had queried a new ring.
/// A deviation from the recording is a failure, and so is a program that does not connect again.
#[quorate_testkit::test("corosync-quorumtool")]
fn restarts_and_growth_are_reproduced() {
    let recordings = source_root().join("tests/simulator/commands/run/recordings");
    for (name, expected) in [
        ("restart", "Quorate:          Yes"),
        ("restart_with_new_config", "Quorate:          No"),
        ("growth", "Nodes:            3"),
        ("quick_restart", "Nodes:            3"),
        ("late_recorder", "Expected votes:   7"),
    ] {
        let file = recordings.join(format!("{name}.jsonl"));
        let file = file.to_str().expect("text");
        let polls = "while :; do corosync-quorumtool -s; sleep 0.2; done";
        let options = ["--quiet", "--stop-at-end", "--replay", file, "--"];
        let text = printed(&quorate(&[&options[..], &["sh", "-c", polls]].concat()));
        assert!(text.contains(expected), "{name}: {text}");
    }
}
