//! No control characters from programs, files or peers are printed or written to reports.

use std::fs;
use std::path::Path;
use std::process::Output;

use indoc::formatdoc;
use quorate_client::{Endpoint, Options, VoteQuorum};
use quorate_testkit::Shell;
use quorate_testkit::command::{errors, executable};
use serde_json::json;

use crate::commands::serve::{ServedCluster, quorate};

/// Sets the title and a color, clears the screen with a C1 control, reverses the text.
const HOSTILE: &str = "\u{1b}]0;PWNED\u{7}\u{1b}[31m\u{9b}2J\u{7f}\u{202e}<b>&\"]]>";

/// The escaped beginning of [`HOSTILE`].
const VISIBLE: &str = "\\u001b]0;PWNED";

#[track_caller]
fn assert_clean(what: &str, text: &str) {
    let bad =
        |c: char| (c.is_control() && !"\n\t".contains(c)) || ('\u{202a}'..='\u{202e}').contains(&c);
    assert!(!text.contains(bad), "{what}: {text:?}");
    assert!(text.contains(VISIBLE), "{what}: {text}");
}

#[track_caller]
fn assert_shown(output: &Output) {
    let text = String::from_utf8_lossy(&output.stdout).into_owned() + &errors(output);
    assert_clean("output", &text);
}

fn read(file: &Path) -> String {
    fs::read_to_string(file).expect("it was written")
}

#[quorate_testkit::test]
fn timeline_escapes_control_characters() {
    let shell = Shell::new("escapes");
    let [log, svg] = ["log.jsonl", "log.svg"].map(|name| shell.path(name));
    let lines = [
        json!({"time_us": 0, "node": 1, "event": "started"}),
        json!({"time_us": 0, "event": "ring", "ring": HOSTILE, "members": [1]}),
        json!({"time_us": 1, "node": 1, "event": "disconnected", "reason": HOSTILE}),
        json!({"time_us": 2, "node": 1, "event": "key", "key": HOSTILE, "value": HOSTILE}),
        json!({"time_us": 3, "node": 1, "event": "violation", "text": HOSTILE}),
        json!({"time_us": 3, "node": 1, "event": "request", "client": 1, "request": HOSTILE}),
        json!({"time_us": 3, "node": 1, "event": "qdevice", "action": HOSTILE}),
    ];
    fs::write(&log, lines.map(|line| format!("{line}\n")).concat()).expect("a file");
    let log = log.to_str().expect("text");
    for more in [&["--width", "200"][..], &["--color", "never", "--ascii"]] {
        let output = quorate(&[&["timeline", log], more].concat());
        assert!(output.status.success());
        assert_shown(&output);
    }
    quorate(&["timeline", log, "--svg", svg.to_str().expect("text")]);
    let picture = read(&svg);
    assert_clean("SVG", &picture);
    roxmltree::Document::parse(&picture).expect("XML");
}

#[quorate_testkit::test]
fn run_reports_escape_control_characters() {
    let shell = Shell::new("escapes");
    let files = ["s.toml", "run.tap", "run.xml", "run.jsonl"].map(|name| shell.path(name));
    let [scenario, tap, junit, log] = files.each_ref().map(|file| file.to_str().expect("text"));
    // A JSON string is a TOML string.
    let hostile = json!(HOSTILE);
    let text = formatdoc! {r#"
        name = {hostile}
        cluster.nodes = 1
        [[step]]
        at = "1s"
        set_key = {{ node = 1, key = "a.key", value = {hostile} }}
        [[step]]
        at = "2s"
        expect = {{ quorate = false }}
    "#};
    fs::write(scenario, text.replace('\u{7f}', "\\u007f")).expect("a file");
    let reports = ["--tap", tap, "--junit", junit, "--log", log];
    assert_shown(&quorate(
        &[&["run", "--scenario", scenario][..], &reports].concat(),
    ));
    for file in &files[1..] {
        assert_clean(&file.display().to_string(), &read(file));
    }
    roxmltree::Document::parse(&read(&files[2])).expect("XML");
}

#[quorate_testkit::test]
fn status_escapes_control_characters() {
    let cluster = ServedCluster::start("escapes", &[]);
    let run_dir = cluster.directory().join("node1");
    let options = Options {
        endpoint: Endpoint::RunDir(run_dir.clone()),
        timeout: None,
        busy_poll: true,
    };
    let session = VoteQuorum::connect(&options).expect("it is served");
    session
        .qdevice_register(HOSTILE.as_bytes())
        .expect("a device");
    // The name of a process has at most 15 bytes.
    fs::write("/proc/self/comm", &HOSTILE[..15]).expect("the name can be set");
    for words in [
        &["ctl", "status"][..],
        &["ctl", "status", "--json"],
        &["watch", "--once"],
    ] {
        assert_shown(&quorate(&[words, &["--name", &cluster.name]].concat()));
    }
    for words in [
        &["status"][..],
        &["status", "--json"],
        &["watch", "--once", "--corosync"],
    ] {
        assert_shown(&cluster.exec("1", &[&[executable()], words].concat()));
    }
}

#[quorate_testkit::test]
fn file_errors_escape_control_characters() {
    let shell = Shell::new("escapes");
    let file = shell.path("file");
    let path = file.to_str().expect("text");
    for (text, words) in [
        (
            format!("totem {{\n{HOSTILE}: 1\n}}\n"),
            &["run", "--config"][..],
        ),
        (
            formatdoc! {"
                [cluster]
                {HOSTILE} = 1
            "},
            &["run", "--scenario"],
        ),
        (
            format!("{}\n", json!({"time_us": 0, "event": HOSTILE})),
            &["timeline"],
        ),
        (
            format!("{{\"time_us\": 0, \"event\": {}}}\n", json!(HOSTILE)),
            &["run", "--replay"],
        ),
    ] {
        fs::write(&file, &text).expect("a file");
        let output = quorate(&[words, &[path]].concat());
        assert!(!output.status.success(), "{text}");
        assert_shown(&output);
    }
}

#[quorate_testkit::test]
fn search_escapes_control_characters() {
    let script = "printf %s \"$1\"; exit 1";
    let words = [
        "search", "--runs", "1", "--", "sh", "-c", script, "sh", HOSTILE,
    ];
    assert_shown(&quorate(&words));
}
