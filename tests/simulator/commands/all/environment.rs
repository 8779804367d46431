//! Unusual environments: FIFOs, full disks, stopped servers, other users, fakeroot, small stacks.

use std::fs;
use std::io::Read as _;
use std::os::unix::fs::{MetadataExt as _, chown};
use std::os::unix::process::ExitStatusExt as _;
use std::process::Command;
use std::thread;
use std::time::Duration;

use nix::fcntl::{FcntlArg, fcntl};
use nix::sys::signal::kill;
use quorate_testkit::command::{as_nobody, errors, executable, finish, printed, spawn};
use quorate_testkit::{CProgram, Library, Outcome, Process, Shell, Signal, wait_until};

use crate::commands::serve::{ServedCluster, quorate};

/// The kernel's page size, which the size of the rings depends on, is that of both sides.
#[quorate_testkit::test("dropin cc corosync/votequorum.h")]
fn programs_work_with_pages_of_any_size() {
    let program = |name: &str| CProgram::new(name).source("tests/dropin/votequorum/page_size.c");
    let preload = program("page_size.so").shared().build();
    let wrap = CProgram::new("wrap")
        .source("tests/dropin/votequorum/wrap.c")
        .link("votequorum")
        .build();
    for size in ["4096", "16384", "65536"] {
        for library in Library::BOTH {
            let mut command = Command::new(executable());
            command
                .args(["run", "--quiet", "--nodes", "1", "--"])
                .arg(&wrap)
                .env("LD_LIBRARY_PATH", library.find().expect("it is there"))
                .env("LD_PRELOAD", &preload)
                .env("PAGE_SIZE", size);
            let output = finish(spawn(&mut command));
            assert_eq!(printed(&output), "expected 1\n", "{library:?}, {size}");
            let _ = library.check_first_line(&errors(&output));
        }
    }
}

fn fifo(shell: &Shell) -> String {
    let fifo = shell.path("fifo");
    let made = Command::new("mkfifo").arg(&fifo).status();
    assert!(made.expect("it runs").success());
    fifo.to_str().expect("text").to_owned()
}

/// Neither opening the FIFO nor writing to a full one ignores the signal.
#[quorate_testkit::test("mkfifo")]
fn log_fifo_without_reader_ends_by_sigterm() {
    let shell = Shell::new("fifo");
    let fifo = &*fifo(&shell);
    let start = || {
        let mut run = Command::new(executable());
        run.args([
            "run", "--quiet", "--nodes", "100", "--log", fifo, "--", "sleep", "600",
        ]);
        Process::new(spawn(&mut run))
    };
    let run = start();
    thread::sleep(Duration::from_millis(300));
    run.signal(Signal::SIGTERM);
    assert_eq!(run.output().status.signal(), Some(Signal::SIGTERM as i32));
    let run = start();
    let mut reader = fs::File::open(fifo).expect("a FIFO");
    reader.read_exact(&mut [0]).expect("the log has begun");
    run.signal(Signal::SIGTERM);
    let output = run.output();
    assert_eq!(output.status.code(), Some(125), "{output:?}");
    let message = "the event log is incomplete";
    assert!(errors(&output).contains(message), "{}", errors(&output));
}

/// The report is written after the program has ended. A signal before that ends the run, but not the report.
#[quorate_testkit::test("mkfifo")]
fn report_fifo_without_reader_ends_by_sigterm() {
    let shell = Shell::new("report");
    let fifo = fifo(&shell);
    let begun = shell.path("begun");
    let mut run = Command::new(executable());
    run.args(["run", "--quiet", "--junit", &fifo, "--", "touch"]);
    let mut run = Process::new(spawn(run.arg(&begun)));
    wait_until("the program to run", || {
        begun.exists().then_some(()).ok_or("it does not".into())
    });
    let ended = (0..100).any(|_| {
        run.signal(Signal::SIGTERM);
        run.wait_for(Duration::from_millis(100)).is_ok()
    });
    assert!(ended);
}

#[quorate_testkit::test]
fn stderr_without_reader_ends_by_sigterm() {
    let mut run = Command::new(executable());
    let mut run = spawn(run.args(["run", "--nodes", "100", "--", "sleep", "600"]));
    let unread = run.stderr.take().expect("a pipe");
    fcntl(&unread, FcntlArg::F_SETPIPE_SZ(4096)).expect("a smaller pipe");
    let run = Process::new(run);
    thread::sleep(Duration::from_millis(300));
    run.signal(Signal::SIGTERM);
    assert!(!run.output().status.success());
}

#[quorate_testkit::test]
fn full_disk_leaves_cluster_running() {
    let cluster = ServedCluster::start("full", &["--pace", "manual", "--log", "/dev/full"]);
    cluster.run_ctl("kill 3");
    cluster.run_ctl("wait");
    assert_eq!(cluster.node(1)["members"], serde_json::json!([1, 2]));
    let status = printed(&cluster.ctl(&["status"]));
    assert!(
        status.contains("/dev/full: No space left on device"),
        "{status}"
    );
    assert!(status.contains("the event log is incomplete"), "{status}");
    let json = printed(&cluster.ctl(&["status", "--json"]));
    let json: serde_json::Value = serde_json::from_str(&json).unwrap();
    let error = json["log_error"].as_str().unwrap_or_default();
    assert!(error.contains("No space left on device"), "{json}");
    let run = quorate(&["run", "--log", "/dev/full", "--", "true"]);
    assert_eq!(run.status.code(), Some(125), "{}", errors(&run));
}

#[quorate_testkit::test]
fn stopped_server_is_reported() {
    let cluster = ServedCluster::start("stopped", &[]);
    let server = cluster.pid();
    let signal = |signal| kill(server, signal).expect("it runs");
    signal(Signal::SIGSTOP);
    let commands = [
        &["ctl", "status"][..],
        &["ctl", "advance", "1s"],
        &["watch", "--once"],
    ];
    let outputs = commands.map(|words| {
        let mut command = Command::new(executable());
        command.args(words).args(["--name", &cluster.name]);
        // A command that hangs is killed, so that the server is resumed in any case.
        command.env("QUORATE_TIMEOUT_MS", "200");
        let child = spawn(&mut command);
        thread::spawn(|| finish(child)).join()
    });
    signal(Signal::SIGCONT);
    for output in outputs {
        let output = output.expect("it exits");
        assert_eq!(output.status.code(), Some(1), "{}", errors(&output));
        let message = "no reply from the cluster within";
        assert!(errors(&output).contains(message), "{}", errors(&output));
    }
}

/// Any user can create a directory of this name in /dev/shm.
#[quorate_testkit::test]
fn name_taken_by_other_user_is_usable() -> Outcome {
    let own = fs::metadata("/proc/self").expect("it exists").uid();
    if own != 0 {
        return Outcome::Skipped("only root can create another user's directory".to_owned());
    }
    let name = format!("taken-{}", std::process::id());
    let directory = crate::commands::serve::directory(&name);
    // The servers of other tests remove abandoned directories of root and of the user nobody.
    let prepared = directory.with_file_name(&name);
    fs::create_dir(&prepared).expect("a directory");
    chown(&prepared, Some(65533), Some(65533)).expect("root can");
    fs::rename(&prepared, &directory).expect("the name is free");
    {
        let cluster = ServedCluster::named(name.clone(), &["--pace", "manual"]);
        assert_ne!(cluster.directory(), directory);
        assert_eq!(cluster.node(1)["running"], "up");
        assert!(
            printed(&cluster.ctl(&["list"]))
                .lines()
                .any(|line| line == name)
        );
        let again = quorate(&["serve", "--name", &name]);
        assert!(
            errors(&again).contains("already served"),
            "{}",
            errors(&again)
        );
    }
    fs::remove_dir(&directory).expect("it is still there");
    Outcome::Passed
}

#[quorate_testkit::test("fakeroot corosync-quorumtool")]
fn fakeroot_program_is_admitted() {
    let mut command = as_nobody("fakeroot");
    let words = ["run", "--quiet", "--", "corosync-quorumtool", "-s"];
    let text = printed(&finish(spawn(command.arg(executable()).args(words))));
    assert!(text.contains("Quorate:          Yes"), "{text}");
}

/// As libquorate starts it from a program with a limited stack.
#[quorate_testkit::test]
fn small_stack_is_enough() {
    let name = format!("stack-{}", std::process::id());
    let serve = format!(
        "{quorate} serve --detach --pace manual --name {name}",
        quorate = executable()
    );
    let script = format!(
        "ulimit -s 64; {serve} && {quorate} ctl --name {name} kill 3",
        quorate = executable()
    );
    let output = Command::new("sh")
        .args(["-c", &script])
        .output()
        .expect("it runs");
    printed(&output);
    let cluster = ServedCluster { name };
    assert_eq!(cluster.node(3)["running"], "down");
    // Signals reach the thread that serves.
    kill(cluster.pid(), Signal::SIGTERM).expect("it runs");
}
