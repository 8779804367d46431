//! The growth of the CPU time with the length of a recording, a log and a scenario.

use std::fmt::Write as _;
use std::fs;
use std::process::Stdio;

use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike as _;
use quorate_testkit::Scratch;
use serde_json::{Value, json};

use crate::figures::{Ratio, digits, median};
use crate::startup::quorate;

/// The argument that selects this measurement.
pub(crate) const MODE: &str = "files";

const ROUNDS: usize = 5;

/// The file's description, the arguments before its name, its text by length, and the shorter length.
type Case = (
    &'static str,
    &'static [&'static str],
    fn(u64) -> String,
    u64,
);

const CASES: [Case; 5] = [
    (
        "lines of a recording with a flapping link",
        &["run", "-q", "--replay"],
        recording,
        1000,
    ),
    (
        "lines of a recording with a flapping link",
        &["timeline"],
        recording,
        10_000,
    ),
    (
        "different calls, a second apart",
        &["timeline"],
        |count| calls(count, 1_000_000),
        10_000,
    ),
    (
        "different calls, a millisecond apart",
        &["timeline"],
        |count| calls(count, 1000),
        10_000,
    ),
    ("steps", &["run", "-q", "--scenario"], scenario, 1000),
];

/// Adds a line of node 1 to a log.
fn record(log: &mut String, micros: u64, mut event: Value) {
    (event["time_us"], event["node"]) = (micros.into(), 1.into());
    writeln!(log, "{event}").expect("a string can be extended");
}

/// Node 3 is lost and returns every minute.
fn recording(lines: u64) -> String {
    let mut keys = json!({"totem.version": "2", "totem.cluster_name": "bench", "quorum.provider": "corosync_votequorum"});
    for id in 1..=3 {
        keys[format!("nodelist.node.{}.nodeid", id - 1)] = id.to_string().into();
        keys[format!("nodelist.node.{}.ring0_addr", id - 1)] = format!("10.0.0.{id}").into();
    }
    let mut log = String::new();
    record(
        &mut log,
        0,
        json!({"event": "recording", "version": 1, "began": "2026-01-01T00:00:00Z"}),
    );
    record(&mut log, 0, json!({"event": "connected"}));
    record(&mut log, 0, json!({"event": "configured", "keys": keys}));
    for change in 0..lines / 3 - 1 {
        let (members, list, state) = match change % 2 {
            0 => (&[1, 2, 3][..], "1 2 3", 1),
            _ => (&[1, 2][..], "1 2", 2),
        };
        let (micros, ring) = (change * 30_000_000, format!("1.{:x}", 9 + 4 * change));
        for text in [
            format!("nodelist {ring}: {list}"),
            format!("quorum 1: 2/1 3/{state} 1/1"),
        ] {
            record(
                &mut log,
                micros,
                json!({"event": "notification", "client": 1, "notification": text}),
            );
        }
        let nodes = [(1, 1), (2, 1), (3, state)]
            .map(|(id, state)| json!({"id": id, "state": state, "votes": 1, "expected": 3}));
        let view = json!({
            "event": "view", "ring": ring, "members": members, "quorate": true, "votes": members.len(),
            "expected": 3, "highest_expected": 3, "quorum": 2, "flags": 2, "nodes": nodes,
        });
        record(&mut log, micros, view);
    }
    log
}

/// A program sets another key at each interval.
fn calls(count: u64, micros: u64) -> String {
    let mut log = String::new();
    record(
        &mut log,
        0,
        json!({"event": "client_connected", "client": 1, "service": "cmap"}),
    );
    for number in 1..count {
        let request = format!("cmap_set job.{number}");
        record(
            &mut log,
            number * micros,
            json!({"event": "request", "client": 1, "request": request}),
        );
    }
    log
}

/// Node 3 crashes and returns.
fn scenario(steps: u64) -> String {
    let step =
        |operation| format!("[[step]]\n{operation} = 3\nexpect = {{ node = 1, quorate = true }}\n");
    let pair = step("kill") + &step("up");
    "[cluster]\nnodes = 3\n".to_owned() + &pair.repeat(steps as usize / 2)
}

/// Milliseconds of CPU time of all children that have ended.
pub(crate) fn children_time() -> f64 {
    let usage = getrusage(UsageWho::RUSAGE_CHILDREN).expect("getrusage succeeds");
    (usage.user_time() + usage.system_time()).num_microseconds() as f64 / 1e3
}

/// A table of CPU times for each length and for ten times as much.
pub(crate) fn measure() -> String {
    let scratch = Scratch::new("bench");
    let mut text = String::from(
        "| command | file | CPU time | with ten times as many | ratio |\n|---|---|---|---|---|\n",
    );
    for (what, arguments, content, length) in CASES {
        let files = [length, 10 * length].map(|length| {
            let file = scratch.path().join(length.to_string());
            fs::write(&file, content(length)).expect("a file can be written");
            file
        });
        let mut times = [Vec::new(), Vec::new()];
        for _ in 0..ROUNDS {
            for (file, times) in files.iter().zip(&mut times) {
                let before = children_time();
                let status = quorate()
                    .args(arguments)
                    .arg(file)
                    .stdout(Stdio::null())
                    .status();
                assert!(status.expect("quorate can be run").success());
                times.push(children_time() - before);
            }
        }
        let ratio = Ratio::of(&times[1], &times[0]);
        let [short, long] = times.map(|times| digits(median(&times)));
        let command = arguments.join(" ").replace(" -q", "");
        writeln!(
            text,
            "| `quorate {command}` | {length} {what} | {short} ms | {long} ms | {ratio} |"
        )
        .expect("a string can be extended");
    }
    text
}
