//! The clocks and timeouts of programs follow the cluster's virtual time.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use indoc::{formatdoc, indoc};
use quorate_testkit::command::{
    errors, executable, finish, printed, quorate, quorate_command, spawn, unprivileged,
};
use quorate_testkit::random::is_long;
use quorate_testkit::{CProgram, Process, Shell, wait_until};

use crate::commands::serve::ServedCluster;

/// Runs of which each must be equal to the first.
const RUNS: usize = 5;

fn scenario(shell: &Shell, steps: &str) -> PathBuf {
    let file = shell.path("scenario.toml");
    // Programs that only wait need no corosync.
    let allow = indoc! {r#"
        [expect]
        allow = ["no-connection"]
    "#};
    let text = formatdoc! {"
        [cluster]
        nodes = 3
        {allow}{steps}"};
    fs::write(&file, text).expect("a file can be written");
    file
}

fn arguments<'a>(file: &'a Path, program: &[&'a str]) -> Vec<&'a str> {
    let file = file.to_str().expect("text");
    [&["--quiet", "--scenario", file, "--"], program].concat()
}

#[quorate_testkit::test("cc")]
fn every_wait_takes_three_virtual_seconds() {
    let program = waits("waits", &[]);
    let program = program.to_str().expect("text");
    let list = Command::new(program)
        .arg("--list")
        .output()
        .expect("it runs");
    let list = printed(&list);
    let shell = Shell::new("waits");
    let file = scenario(&shell, "");
    // `turns.rs` repeats the waits with the seeded schedule, whose turns take time.
    shell.write(
        "scenario.toml",
        format!("schedule = 'plain'\n{}", shell.read("scenario.toml")),
    );
    let wrong: Vec<_> = list
        .lines()
        .map(|function| {
            let words = arguments(&file, &[program, function]);
            let output = unprivileged(&[&["--timeout", "120"], &words[..]].concat());
            format!("{function}: {}", String::from_utf8_lossy(&output.stdout))
        })
        .filter(|result| !result.ends_with(": 3.000\n"))
        .collect();
    assert!(!list.is_empty() && wrong.is_empty(), "{wrong:#?}");
}

#[quorate_testkit::test("cc corosync/votequorum.h")]
fn daemon_reconnects_after_restart() {
    let program = CProgram::new("reconnects")
        .source("tests/simulator/virtual_time/reconnects.c")
        .link("votequorum")
        .build();
    let shell = Shell::new("reconnects");
    let file = scenario(
        &shell,
        indoc! {r#"
            [[step]]
            pace = "idle"
            restart = 1
        "#},
    );
    let output = quorate(&arguments(&file, &[program.to_str().expect("text")]));
    let text = printed(&output);
    assert_eq!(text.matches("connected\n").count(), 2, "{text}");
}

/// Programs that compete for the processors until they are dropped. In the short form, the other tests of the suite do that.
pub(crate) fn keep_processors_busy() -> Vec<Process> {
    if !is_long() {
        return Vec::new();
    }
    let processors = std::thread::available_parallelism().map_or(2, |count| count.get());
    let busy = |_| {
        let mut loops = Command::new("sh");
        loops.args(["-c", "while :; do :; done"]);
        Process::new(loops.stdin(Stdio::null()).spawn().expect("a shell"))
    };
    (0..processors).map(busy).collect()
}

const POLLING_SCRIPT: &str =
    "for i in 1 2 3 4 5 6 7 8 9 10; do corosync-quorumtool -s | grep Quorate:; sleep 1; done";

#[quorate_testkit::test("corosync-quorumtool")]
fn polling_script_is_deterministic_on_busy_machine() {
    let shell = Shell::new("polling");
    let steps = indoc! {r#"
        [[step]]
        at = "2s"
        kill = [2, 3]
    "#};
    let file = scenario(&shell, steps);
    let _busy = keep_processors_busy();
    let run = |number: usize| {
        let log = shell.path(format!("log{number}"));
        let script = ["sh", "-c", POLLING_SCRIPT];
        let mut all = vec!["--log", log.to_str().expect("text")];
        all.extend(arguments(&file, &script));
        let printed = printed(&quorate(&all));
        (printed, fs::read_to_string(&log).expect("a log"))
    };
    let first = run(0);
    assert_eq!(first.0.matches("Yes").count(), 10, "{}", first.0);
    for number in 1..RUNS {
        assert!(run(number) == first, "run {number} differs");
    }
}

/// `quorate serve --pace manual`, as libquorate starts it.
#[quorate_testkit::test("cc")]
fn advance_ends_waits_of_served_program() {
    let program = waits("served_waits", &[]);
    let name = format!("virtual-time-{}", std::process::id());
    let owner = std::process::id().to_string();
    let serve = [
        "--detach", "--owner", &owner, "--name", &name, "--pace", "manual",
    ];
    printed(&quorate_command("serve", &serve));
    let mut exec = Command::new(executable());
    exec.args(["exec", "--name", &name, "--node", "1", "--"]);
    let mut child = spawn(exec.arg(program).arg("sleep"));
    let advance = |time| printed(&quorate_command("ctl", &["--name", &name, "advance", time]));
    // It may not have started to sleep before the first one.
    let ended = (0..100).any(|_| {
        advance("3s");
        std::thread::sleep(Duration::from_millis(10));
        child.try_wait().expect("it is a child").is_some()
    });
    let output = ended.then(|| printed(&finish(child)));
    printed(&quorate_command("ctl", &["--name", &name, "stop"]));
    assert_eq!(output.as_deref(), Some("3.000\n"));
}

fn waits(name: &str, flags: &[&str]) -> PathBuf {
    let program = CProgram::new(name).source("tests/simulator/virtual_time/waits.c");
    let program = program.flag("-pthread");
    let program = flags
        .iter()
        .fold(program, |program, flag| program.flag(flag));
    program.build()
}

/// Runs a command as nobody, and says with what reason time slowed down. No step was skipped.
fn assert_slows_time_down(command: &str, reason: &str) {
    let shell = Shell::new("real-time");
    let file = scenario(
        &shell,
        indoc! {r#"
            [[step]]
            at = "100s"
            kill = 1
        "#},
    );
    let script = format!("{command}; corosync-quorumtool -s");
    let output = unprivileged(&arguments(&file, &["sh", "-c", &script]));
    assert!(printed(&output).contains("Quorate:          Yes"));
    let errors = errors(&output);
    assert_eq!(errors.matches(reason).count(), 1, "{errors}");
}

#[quorate_testkit::test("cc corosync-quorumtool")]
fn static_program_slows_time_down() {
    let program = waits("static_waits", &["-static"]);
    let reason = "waits in real time, by clock_nanosleep: it is statically linked";
    // Reported once, although there are two processes.
    let command = format!("{0} sleep; {0} sleep", program.display());
    assert_slows_time_down(&command, reason);
}

#[quorate_testkit::test("cc corosync-quorumtool")]
fn served_static_program_is_reported() {
    let program = waits("served", &["-static"]);
    let shell = Shell::new("served");
    let programs = formatdoc! {"
        [[program]]
        nodes = 1
        command = 'while {} sleep; do :; done'
    ", program.display()};
    let file = scenario(&shell, &programs);
    let name = format!("static-{}", std::process::id());
    let mut serve = Command::new(executable());
    serve.args(["serve", "-q", "--pace", "manual", "--name", &name]);
    serve.args(["--owner", &std::process::id().to_string(), "--scenario"]);
    let server = spawn(serve.arg(file));
    let cluster = ServedCluster { name };
    wait_until("the server", || {
        let status = cluster.ctl(&["status"]);
        status.status.success().then_some(()).ok_or(errors(&status))
    });
    cluster.run_ctl("advance 1s");
    cluster.run_ctl("stop");
    let errors = errors(&finish(server));
    assert_eq!(
        errors.matches("it is statically linked").count(),
        1,
        "{errors}"
    );
}

#[quorate_testkit::test("cc corosync-quorumtool")]
fn determinism_check_names_program_in_real_time() {
    let program = waits("real_time", &["-static"]);
    let shell = Shell::new("determinism");
    let file = scenario(&shell, "");
    let script = format!("{} sleep; corosync-quorumtool -s", program.display());
    let mut words = vec!["--check-determinism"];
    words.extend(arguments(&file, &["sh", "-c", &script]));
    let output = unprivileged(&words);
    assert_eq!(output.status.code(), Some(123));
    let cause = "the cause: real_time waits in real time, by clock_nanosleep";
    let errors = errors(&output);
    assert!(errors.contains(cause), "{errors}");
}

#[quorate_testkit::test("cc corosync-quorumtool")]
fn busy_program_slows_time_down() {
    let script = "trap end=1 USR1; (sleep 3; kill -USR1 $$) & while test -z \"$end\"; do :; done";
    assert_slows_time_down(
        script,
        "has used the processor for a second without a pause",
    );
}

/// Here the preload library lets time pass.
#[quorate_testkit::test("cc corosync-quorumtool")]
fn polling_program_slows_time_down() {
    let program = waits("polling", &[]);
    let reason = "has used the processor for a second without a pause";
    assert_slows_time_down(&format!("{} busy_clock", program.display()), reason);
}

#[quorate_testkit::test("cc corosync-quorumtool")]
fn busy_program_does_not_delay_idle_steps() {
    let shell = Shell::new("idle-steps");
    let steps = indoc! {r#"
        [[step]]
        pace = "idle"
        leave = 3
        [[step]]
        pace = "idle"
        expect = { quorate = true }
    "#};
    let file = scenario(&shell, steps);
    // Time follows the wall clock.
    let text = fs::read_to_string(&file).expect("the scenario was written");
    fs::write(
        &file,
        formatdoc! {"
            settle = '200ms'
            {text}"},
    )
    .expect("a file can be written");
    let mut words = vec!["--stop-at-end"];
    words.extend(arguments(&file, &["sh", "-c", "while :; do :; done"]));
    printed(&unprivileged(&words));
}

#[quorate_testkit::test("root cc corosync-quorumtool setpriv")]
fn set_user_id_program_slows_time_down() {
    let shell = Shell::new("set-user-id");
    let program = shell.path("waits");
    fs::copy(waits("set_user_id_waits", &[]), &program).expect("it can be copied");
    fs::set_permissions(&program, Permissions::from_mode(0o4755)).expect("it is ours");
    let reason = "waits in real time: it runs with another user's rights";
    assert_slows_time_down(&format!("{} sleep", program.display()), reason);
}
