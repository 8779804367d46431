//! `tests/ncs_guarantees`: libncssdk keeps its guarantees in random histories, and in those that once broke them.
//!
//! `known_defects/NAME.jsonl` is the log of `regressions/NAME.toml` with the library of 539228f5, without the lines that
//! the checker skips, and only up to the violation. These logs prove that the checker still notices each defect.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

use quorate_testkit::command::executable;
use quorate_testkit::random::rounds;
use quorate_testkit::{Library, Scratch, source_root};

/// A stored log, its cluster, and a rule that the log violates.
const DEFECTS: [(&str, &str, &str); 9] = [
    ("frozen-holder", "three-udpu", "1-not-evicted"),
    (
        "outage-during-device-vote",
        "four-device",
        "2-majority-evicted",
    ),
    ("quick-restart", "three-udpu", "2-callback-missing"),
    (
        "starting-node-dies",
        "three-knet",
        "2-majority-epoch-jumped",
    ),
    (
        "frozen-node-returns-in-broken-ring",
        "three-udpu",
        "3-epoch-went-back",
    ),
    ("stopped-bystander", "three-knet", "4-call-delayed"),
    ("added-node-becomes-master", "four-knet", "5-wrong-master"),
    ("ring-during-register", "three-knet", "6-spin"),
    ("ring-during-register", "three-knet", "nothing-examined"),
];

fn script(name: &str) -> Command {
    let mut command = Command::new("python3");
    command.current_dir(source_root().join("tests/ncs_guarantees"));
    command.args(["-B", name]);
    command
}

fn assert_passes(campaign: &str, arguments: &[&str]) {
    let library = Library::Ours.find().expect("the libraries are built");
    let mut command = script(campaign);
    command.args(["--jobs=1", "--quorate", executable(), "--library"]);
    let output = command.arg(library).args(arguments).output();
    let output = output.expect("python3 starts");
    assert!(
        output.status.success(),
        "{}{}",
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr)
    );
}

#[quorate_testkit::test("dropin python3 cc make")]
fn library_passes_regressions() {
    assert_passes("campaign.py", &["--regressions", "--runs=48"]);
}

#[quorate_testkit::test("dropin python3 cc make")]
fn library_passes_random_histories() {
    assert_passes("campaign.py", &["--runs=44"]);
}

#[quorate_testkit::test("dropin python3 cc make")]
fn library_passes_generated_configurations() {
    assert_passes("campaign.py", &["--generated=10", "--runs=20"]);
}

#[quorate_testkit::test("dropin user-namespaces python3 cc make ip pacemakerd pgrep")]
fn library_passes_histories_with_pacemaker() {
    assert_passes("pacemaker.py", &["--runs=3"]);
}

#[quorate_testkit::test(
    "dropin user-namespaces python3 cc corosync corosync-qdevice corosync-qnetd ip"
)]
fn job_under_ncs_lock_survives_failovers_on_real_daemons() {
    let library = Library::Ours.find().expect("the libraries are built");
    let directory = Path::new(executable()).parent();
    let directory = directory.expect("the command is in a directory").display();
    let path = env::var("PATH").expect("PATH is set");
    let mut command = script("failovers.py");
    command.env("PATH", format!("{directory}:{path}"));
    command.env("PYTHONPATH", source_root().join("python"));
    command.arg(format!("--failovers={}", rounds(20)));
    let output = command.arg("--library").arg(library).output();
    let output = output.expect("python3 starts");
    assert!(output.status.success(), "{output:?}");
}

#[quorate_testkit::test("python3")]
fn checker_rejects_logs_of_known_defects() {
    for (name, cluster, rule) in DEFECTS {
        let log = source_root().join(format!("tests/ncs_guarantees/known_defects/{name}.jsonl"));
        let mut command = script("check.py");
        command.arg(format!("clusters/{cluster}.conf")).arg(log);
        let output = command.output().expect("python3 starts");
        assert_eq!(output.status.code(), Some(1), "{name}: {output:?}");
        let report = String::from_utf8_lossy(&output.stdout);
        assert!(report.contains(rule), "{name} violates {rule}: {output:?}");
    }
}

/// Whether the checker objects if a node that has had quorum since its start refuses `NCS_Register`
/// in these seconds.
fn objects_to_refusals(seconds: &[u32]) -> bool {
    let start = source_root().join("tests/ncs_guarantees/known_defects/frozen-holder.jsonl");
    let start = fs::read_to_string(start).expect("the log is text");
    let is_before_calls = |line: &&str| !line.contains(r#""event":"output""#);
    let mut lines = Vec::from_iter(start.lines().take_while(is_before_calls).map(str::to_owned));
    for second in seconds {
        for text in ["call NCS_Register", "return not-member"] {
            lines.push(format!(
                r#"{{"time_us":{second}000000,"node":1,"event":"output","program":"server","text":"{text}"}}"#
            ));
        }
    }
    let scratch = Scratch::new("refusals");
    let log = scratch.path().join("log.jsonl");
    fs::write(&log, lines.join("\n") + "\n").expect("the directory is writable");
    let mut command = script("check.py");
    let output = command.arg("clusters/three-udpu.conf").arg(log).output();
    let output = output.expect("python3 starts");
    assert!(output.stderr.is_empty(), "{output:?}");
    String::from_utf8_lossy(&output.stdout).contains("4-registration-refused")
}

#[quorate_testkit::test("python3")]
fn checker_excuses_only_first_attempt_of_slow_start() {
    assert!(!objects_to_refusals(&[2]));
    assert!(objects_to_refusals(&[1, 2]));
    assert!(objects_to_refusals(&[4]));
}
