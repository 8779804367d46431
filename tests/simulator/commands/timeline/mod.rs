//! `quorate timeline`: logs of simulated clusters, and invalid logs.

use std::fs;
use std::process::Command;

use quorate_testkit::command::{errors, executable, printed, quorate};
use quorate_testkit::{Shell, source_root};

fn timeline(arguments: &[&str]) -> std::process::Output {
    let mut command = Command::new(executable());
    command.arg("timeline").args(arguments);
    command
        .env_remove("LC_ALL")
        .env_remove("LC_CTYPE")
        .env("LANG", "C.UTF-8");
    command.output().expect("it runs")
}

/// The log of a run is drawn as text, without colors if it is redirected, and as SVG.
#[quorate_testkit::test]
fn run_log_is_drawn() {
    let shell = Shell::new("timeline");
    let path = |name: &str| shell.path(name).to_str().expect("text").to_owned();
    let [log, svg] = ["run.jsonl", "run.svg"].map(path);
    let scenario = source_root().join("examples/split-brain.toml");
    let scenario = scenario.to_str().expect("text");
    printed(&quorate(&[
        "--quiet",
        "--scenario",
        scenario,
        "--log",
        &log,
    ]));
    let text = printed(&timeline(&[&log]));
    let title = "run.jsonl: 3 nodes, simulated, 1:00.000\n";
    assert!(text.starts_with(title), "{text}");
    let row = "\n 20.000 s  ██████║██████║······  network partitioned: {1} {2} {3}\n";
    assert!(text.contains(row), "{text}");
    assert!(!text.contains('\u{1b}'), "{text}");
    assert!(printed(&timeline(&[&log, "--ascii"])).is_ascii());
    assert_eq!(printed(&timeline(&[&log, "--svg", &svg])), "");
    let picture = fs::read_to_string(&svg).expect("it was written");
    let tooltip = "<title>node 2: not quorate 1/3</title>";
    assert!(picture.contains(tooltip), "{picture}");
}

/// The error names file and line, and no file is written.
#[quorate_testkit::test]
fn invalid_log_is_rejected() {
    let shell = Shell::new("timeline");
    let log = shell.path("bad.jsonl");
    let svg = shell.path("bad.svg");
    let [log_name, svg_name] = [&log, &svg].map(|path| path.to_str().expect("text"));
    for (text, expected) in [
        ("", "bad.jsonl:1: the log is empty"),
        (
            "{\"time_us\":1,\"event\":\"healed\"}\nhello\n",
            "bad.jsonl:2: not a log: ",
        ),
    ] {
        fs::write(&log, text).expect("it can be written");
        let output = timeline(&[log_name, "--svg", svg_name]);
        assert_eq!(output.status.code(), Some(1));
        assert!(errors(&output).contains(expected), "{}", errors(&output));
        assert!(!svg.exists());
    }
    let output = timeline(&["/nonexistent"]);
    assert_eq!(output.status.code(), Some(1));
    assert!(
        errors(&output).contains("/nonexistent: "),
        "{}",
        errors(&output)
    );
}
