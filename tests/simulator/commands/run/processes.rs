//! No process of a program remains after a run.

use std::fs;
use std::process::Child;

use indoc::indoc;
use nix::sys::signal::kill;
use nix::unistd::Pid;
use quorate_testkit::command::{
    errors, executable, finish, printed, quorate, quorate_command, spawn, start,
};
use quorate_testkit::{Shell, Signal, wait_until};

use crate::commands::serve::ServedCluster;

/// A daemon that has forked away: its parent has ended, and it has a session of its own.
struct Daemon(Shell);

impl Daemon {
    fn new(name: &str) -> Self {
        Self(Shell::new(name))
    }

    /// A shell command that starts it, does `on_sigterm` and waits until it runs.
    fn script(&self, on_sigterm: &str) -> String {
        let directory = self.0.directory().display();
        format!(
            "cd {directory}; (setsid sh -c 'trap \"{on_sigterm}\" TERM; echo $$ >started; mv started pid; \
             while :; do sleep 0.05; done' >/dev/null 2>&1 &); until test -e pid; do sleep 0.01; done"
        )
    }

    fn process(&self) -> Option<String> {
        let text = fs::read_to_string(self.0.path("pid")).ok()?;
        Some(format!("/proc/{}", text.trim()))
    }

    fn wait_started(&self) {
        wait_until("the start of the daemon", || {
            self.process().map(drop).ok_or_else(|| "no file".to_owned())
        });
    }

    fn runs(&self) -> bool {
        fs::read_link(self.process().expect("it has started") + "/exe").is_ok()
    }

    fn received_sigterm(&self) -> bool {
        self.0.path("terminated").exists()
    }
}

const WRITES_FILE: &str = "touch terminated; exit";

#[quorate_testkit::test("setsid")]
fn daemon_ends_with_program() {
    let daemon = Daemon::new("forked");
    printed(&quorate(&[
        "--quiet",
        "--",
        "sh",
        "-c",
        &daemon.script(WRITES_FILE),
    ]));
    assert!(daemon.received_sigterm() && !daemon.runs());

    let daemon = Daemon::new("forked-exec");
    let cluster = ServedCluster::start("forked", &[]);
    let script = daemon.script(WRITES_FILE) + "; exit 7";
    let output = quorate_command(
        "exec",
        &["--name", &cluster.name, "--", "sh", "-c", &script],
    );
    assert_eq!(output.status.code(), Some(7), "{}", errors(&output));
    assert!(daemon.received_sigterm() && !daemon.runs());

    let daemon = Daemon::new("forked-search");
    let script = daemon.script(WRITES_FILE) + "; exit 7";
    let output = quorate_command("search", &["--runs", "1", "--", "sh", "-c", &script]);
    assert_eq!(output.status.code(), Some(123), "{}", errors(&output));
    assert!(daemon.received_sigterm() && !daemon.runs());
}

#[quorate_testkit::test("setsid")]
fn daemon_ends_with_killed_quorate() {
    let cluster = ServedCluster::start("processes", &[]);
    let exec = |script: &str| {
        spawn(std::process::Command::new(executable()).args([
            "exec",
            "--name",
            &cluster.name,
            "--",
            "sh",
            "-c",
            script,
        ]))
    };
    let run = |script: &str| start(&["--quiet", "--", "sh", "-c", script]);
    let search = |script: &str| {
        spawn(
            std::process::Command::new(executable())
                .args(["search", "--runs", "1", "--", "sh", "-c", script]),
        )
    };
    type Start<'a> = (&'a str, &'a dyn Fn(&str) -> Child);
    let starts: [Start<'_>; 3] = [("run", &run), ("exec", &exec), ("search", &search)];
    let signals = [Signal::SIGKILL, Signal::SIGTERM].into_iter();
    for (signal, (name, start)) in signals.flat_map(|signal| starts.map(|start| (signal, start))) {
        let daemon = Daemon::new(&format!("{signal}-{name}"));
        let quorate = start(&(daemon.script(WRITES_FILE) + "; exec sleep 600"));
        daemon.wait_started();
        kill(Pid::from_raw(quorate.id() as i32), signal).expect("it runs");
        wait_until("the end of the daemon", || match daemon.runs() {
            true => Err(name.to_owned()),
            false => Ok(()),
        });
        let _ = finish(quorate);
    }
}

#[quorate_testkit::test("setsid")]
fn daemon_ignoring_sigterm_is_killed() {
    let daemon = Daemon::new("stubborn");
    printed(&quorate(&["--quiet", "--", "sh", "-c", &daemon.script("")]));
    assert!(!daemon.runs());
}

#[quorate_testkit::test("setsid corosync-quorumtool")]
fn sigterm_goes_to_program_not_wrapper_or_helper() {
    let shell = Shell::new("order");
    let scenario = shell.path("scenario.toml");
    fs::write(
        &scenario,
        indoc! {"
            [cluster]
            nodes = 3
        "},
    )
    .expect("a file can be written");
    let scenario = scenario.to_str().expect("text");
    let script =
        "trap 'echo wrapper' TERM; corosync-quorumtool -m >/dev/null; echo program $?; exit 5";
    let options = [
        "--quiet",
        "--pace",
        "idle",
        "--stop-at-end",
        "--scenario",
        scenario,
    ];
    let output = quorate(&[&options[..], &["--", "sh", "-c", script]].concat());
    assert_eq!(output.status.code(), Some(5), "{}", errors(&output));
    assert_eq!(String::from_utf8_lossy(&output.stdout), "program 143\n");
}
