//! Every way to wait or to read a clock is virtual, or takes real time with one notice.

use std::ffi::OsStr;
use std::fs;
use std::process::{Command, Output};

use indoc::formatdoc;
use quorate_testkit::command::{errors, finish, printed, quorate, spawn};
use quorate_testkit::{CProgram, Outcome, Shell};

/// A program that takes this long, although it waits for seconds, has been passed by virtual time.
const SCENARIO_SECONDS: f64 = 600.0;

/// Builds a source of this directory under a name of its own.
pub(crate) fn build(source: &str, name: &str, flags: &[&str]) -> String {
    let program = CProgram::new(name).source(&format!("tests/simulator/virtual_time/{source}.c"));
    let program = flags
        .iter()
        .fold(program.flag("-pthread"), |program, flag| program.flag(flag));
    program
        .build()
        .into_os_string()
        .into_string()
        .expect("the path is text")
}

/// Runs a command in a scenario whose only step is far away. `turns.rs` repeats the ways with the
/// seeded schedule, whose turns take time.
pub(super) fn run<S: AsRef<OsStr>>(command: &[S]) -> Output {
    let shell = Shell::new("ways");
    let file = shell.path("scenario.toml");
    let text = formatdoc! {r#"
        schedule = "plain"
        [cluster]
        nodes = 1
        [expect]
        allow = ["no-connection"]
        [[step]]
        at = "{SCENARIO_SECONDS}s"
        heal = true
    "#};
    fs::write(&file, text).expect("the scenario can be written");
    let options = ["--quiet", "--timeout", "120", "--scenario"].map(OsStr::new);
    let rest = [file.as_os_str(), OsStr::new("--")]
        .into_iter()
        .chain(command.iter().map(AsRef::as_ref));
    quorate(&Vec::from_iter(options.into_iter().chain(rest)))
}

/// As [`run`], for a program whose own clock is real: the output is the virtual seconds that it took.
pub(super) fn run_timed(command: &[&str]) -> Output {
    let script = "start=$(date +%s); \"$@\" > /dev/null && echo $(($(date +%s) - start))";
    run(&[&["sh", "-c", script, "sh"], command].concat())
}

/// Each way of a program passes its checks on the kernel, and takes exactly three virtual seconds without a notice.
fn assert_virtual(source: &str) {
    let program = build(source, source, &["-O2", "-D_FORTIFY_SOURCE=2"]);
    let start = |way: &str| spawn(Command::new(&program).arg(way));
    let list = printed(&finish(start("--list")));
    assert!(!list.is_empty());
    let on_kernel = Vec::from_iter(list.lines().map(start));
    let mut wrong = Vec::new();
    for (way, on_kernel) in list.lines().zip(on_kernel) {
        let (simulated, on_kernel) = (run(&[program.as_str(), way]), finish(on_kernel));
        if !on_kernel.status.success() {
            wrong.push(format!("{way} without Quorate: {on_kernel:?}"));
        }
        if simulated.stdout != b"3.000\n" || !simulated.stderr.is_empty() {
            wrong.push(format!("{way}: {simulated:?}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// The output is that of a wait which virtual time has not passed, with one notice.
pub(super) fn assert_reported(output: &Output, notice: &str) {
    let (seconds, errors) = (printed(output), errors(output));
    let is_in_time = |seconds: f64| seconds < SCENARIO_SECONDS / 2.0;
    assert!(seconds.trim().parse().is_ok_and(is_in_time), "{seconds}");
    assert_eq!(errors.matches("as real time does").count(), 1, "{errors}");
    assert!(errors.contains(notice), "{errors}");
}

#[quorate_testkit::test("cc")]
fn timers_report_as_the_kernels_do() {
    assert_virtual("timers");
}

#[quorate_testkit::test("cc")]
fn socket_timeouts_are_virtual() {
    assert_virtual("sockets");
}

#[quorate_testkit::test("cc")]
fn rare_clocks_and_waits_are_virtual() {
    assert_virtual("rare_waits");
}

#[quorate_testkit::test("cc")]
fn waits_of_thread_pools_are_virtual() {
    assert_virtual("pools");
}

#[quorate_testkit::test("root cc")]
fn waits_after_setuid_and_chroot_are_virtual() {
    assert_virtual("daemon_waits");
}

#[quorate_testkit::test("root cc")]
fn waits_without_access_to_cluster_are_reported() {
    let program = build("daemon_waits", "cut_off_waits", &[]);
    for way in ["real_sleep", "real_alarm"] {
        assert_reported(&run(&[program.as_str(), way]), "waits in real time");
    }
}

#[quorate_testkit::test("cc")]
fn unseen_socket_timeouts_are_reported() {
    let program = build("sockets", "unseen_sockets", &[]);
    assert_reported(
        &run(&[program.as_str(), "real_stream"]),
        "by read: this call is not known",
    );
    assert_reported(
        &run(&[program.as_str(), "real_inherited"]),
        "by readv: this call is not known",
    );
}

#[quorate_testkit::test("cc")]
fn raw_timers_are_reported() {
    let program = build("rare_waits", "raw_timers", &[]);
    assert_reported(&run(&[program.as_str(), "real_timerfd"]), "by a timerfd:");
    assert_reported(&run(&[program.as_str(), "real_timer"]), "by a timer:");
}

#[quorate_testkit::test("cc")]
fn terminal_timeout_is_reported() {
    let program = build("rare_waits", "terminal_timeout", &[]);
    assert_reported(&run(&[program.as_str(), "real_terminal"]), "by read:");
}

#[quorate_testkit::test("cc")]
fn io_uring_is_reported() -> Outcome {
    let program = build("rare_waits", "io_uring", &[]);
    let output = run(&[program.as_str(), "real_io_uring"]);
    if output.status.code() == Some(77) {
        return Outcome::Skipped("the kernel refuses io_uring".into());
    }
    assert_reported(&output, "by io_uring_enter:");
    assert_reported(
        &run(&[program.as_str(), "real_io_uring_polled"]),
        "by io_uring:",
    );
    Outcome::Passed
}

#[quorate_testkit::test("cc")]
fn alarm_of_static_program_is_reported() {
    let program = build("waits", "static_alarm", &["-static"]);
    let notice = "by an alarm that it may have set: it is statically linked";
    assert_reported(&run_timed(&[&program, "alarm"]), notice);
    // Without a handler, only the program's code shows the alarm.
    if cfg!(target_arch = "x86_64") {
        assert_reported(&run_timed(&[&program, "alarm_blocked"]), notice);
        let program = build("static_waits", "static_itimer", &["-static", "-DITIMER"]);
        let script =
            format!("mkfifo $QUORATE_RUN_DIR/input; ! {program} <> $QUORATE_RUN_DIR/input");
        assert_reported(&run_timed(&["sh", "-c", &script]), notice);
    }
}

#[quorate_testkit::test("cc")]
fn static_program_without_timer_lets_time_skip() {
    let program = build("static_waits", "static_reader", &["-static"]);
    let output = run_timed(&["sh", "-c", &format!("sleep 300 | {program}")]);
    assert_eq!(printed(&output), "300\n");
    assert!(!errors(&output).contains("real time"), "{output:?}");
}

#[quorate_testkit::test("flock")]
fn flock_gives_up_after_its_timeout() {
    let shell = Shell::new("flock");
    let script = "exec 3>\"$0\"; flock 3; start=$(date +%s); flock -w 30 \"$0\" true; echo $? $(($(date +%s) - start))";
    let file = shell.path("lock");
    let output = run(&["sh", "-c", script, file.to_str().expect("the path is text")]);
    assert_eq!(printed(&output), "1 30\n");
}
