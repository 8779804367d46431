//! libquorate: C programs control simulated clusters and use libvotequorum, the original and ours, in the
//! same process.

mod manual;

use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use quorate_testkit::compare::assert_same;
use quorate_testkit::random::is_long;
use quorate_testkit::{CProgram, Library, Load, Process, Scratch};
use quorate_testkit::{command, source_root, wait_until};

const NAMES: [&str; 2] = ["original", "ours"];

#[quorate_testkit::test("build cc corosync/votequorum.h")]
fn documented_example_succeeds() {
    let path = CProgram::new("documented")
        .source("examples/minimal_test.c")
        .ours()
        .link("quorate")
        .link("votequorum")
        .build();
    for library in Library::BOTH {
        let mut command = Command::new(&path);
        run_with(&mut command, library);
        let output = command.output().expect("it starts");
        assert!(output.status.success(), "{library:?}: {output:?}");
    }
}

#[quorate_testkit::test("build cc")]
fn stop_in_handler_of_atexit_gives_verdict() {
    let program = CProgram::new("at_exit").source("tests/simulator/libquorate/at_exit.c");
    let mut command = Command::new(program.ours().link("quorate").build());
    run_with(&mut command, Library::Ours);
    let output = command.output().expect("at_exit starts");
    assert_eq!(command::printed(&output), "0 ''\n");
}

/// A private daemon with one vote stands for the machine's. Nothing is preloaded.
#[quorate_testkit::test("user-namespaces build cc corosync ip corosync/votequorum.h")]
fn use_node_keeps_test_from_machines_corosync() {
    let program = CProgram::new("use_node").source("tests/simulator/libquorate/use_node.c");
    let program = program.ours().link("quorate").build();
    let ours = build().join("lib");
    for library in Library::BOTH {
        let directory = library.find().expect("checked before");
        let path = format!("LD_LIBRARY_PATH={}:{}", directory.display(), ours.display());
        let command = format!("QUORATE_COMMAND={}", command::executable());
        let options = ["-q", "--real", "--nodes=1", "--", "env", "-u", "LD_PRELOAD"];
        let words = [&*path, &command, program.to_str().expect("a path is text")];
        let run = |mode| command::quorate(&[&options[..], &words, &[mode]].concat());
        let simulated = "test: 3 votes\nchild: 3 votes, node2\n";
        assert_eq!(command::printed(&run("late")), simulated, "{library:?}");
        let expected = format!("before: 1 votes\n{simulated}");
        assert_eq!(command::printed(&run("early")), expected, "{library:?}");
    }
}

/// The ways in which `any_moment.c` starts its daemon, each with a habit and the test's status.
const DAEMONS: [(&str, &str, i32); 10] = [
    ("exec", "prompt", 0),
    ("exec", "ticks", 0),
    ("exec", "careless", 1),
    ("exec", "resigns", 1),
    ("fork", "prompt", 0),
    ("fork", "ticks", 0),
    ("fork", "careless", 1),
    ("bare", "prompt", 0),
    ("bare", "ticks", 0),
    ("bare", "careless", 1),
];

/// A test of this directory on Quorate's libvotequorum, without the preload library.
fn plain_test(name: &str) -> PathBuf {
    let program = CProgram::new(name).source(&format!("tests/simulator/libquorate/{name}.c"));
    program.ours().link("quorate").link("votequorum").build()
}

#[quorate_testkit::test("build cc")]
fn random_test_fails_only_broken_daemons() {
    let program = plain_test("any_moment");
    let scratch = Scratch::new("any-moment");
    let rounds = if is_long() { 50 } else { 4 };
    for (seed, (start, habit, status)) in DAEMONS.repeat(rounds).into_iter().enumerate() {
        let mut command = Command::new("timeout");
        command.arg("300").arg(&program);
        command.args([&seed.to_string(), start, habit]);
        run_with(command.current_dir(scratch.path()), Library::Ours);
        let output = command.output().expect("the test starts");
        assert_eq!(
            output.status.code(),
            Some(status),
            "{command:?}: {output:?}"
        );
    }
}

#[quorate_testkit::test("build cc")]
fn sleeping_child_is_awaited_or_leaves_no_verdict() {
    let mut command = Command::new(plain_test("sleeping_children"));
    run_with(&mut command, Library::Ours);
    let output = command.output().expect("the test starts");
    let expected = "a child's sleep ends with 0\nafter 200 ms\nno verdict: 1\n";
    assert_eq!(String::from_utf8_lossy(&output.stdout), expected);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(errors.contains("has missed a change"), "{errors}");

    let excused = command
        .args(["--nodes=3", "--allow=lost-connection"])
        .output();
    let printed = command::printed(&excused.expect("the test starts"));
    assert!(printed.ends_with("no verdict: 0\n"), "{printed}");
}

fn build() -> PathBuf {
    source_root().join("build")
}

/// `control.c`, set up to load the given libvotequorum.
fn program(library: Library, arguments: &[&str]) -> Command {
    let path = CProgram::new("control")
        .source("tests/simulator/libquorate/control.c")
        .ours()
        .link("quorate")
        .link("votequorum")
        .build();
    let mut command = Command::new(path);
    command.args(arguments);
    run_with(&mut command, library);
    command
}

/// Sets the library path. The original also gets libquorate_preload, and so virtual time.
fn run_with(command: &mut Command, library: Library) {
    library.apply(command, Load::Path);
    if library == Library::Original {
        let directory = library.find().expect("checked before");
        let ours = build().join("lib");
        let path = [directory, ours.clone()].map(|path| path.display().to_string());
        command.env("LD_LIBRARY_PATH", path.join(":"));
        command.env("LD_PRELOAD", ours.join("libquorate_preload.so"));
    }
    command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
}

fn output(command: &mut Command) -> Output {
    Process::new(command.spawn().expect("it starts")).output()
}

/// Runs `control.c`, checks that it succeeds and loaded the given library, and returns its output.
#[track_caller]
fn printed(library: Library, arguments: &[&str]) -> String {
    let output = output(&mut program(library, arguments));
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert_eq!(library.check_first_line(&errors), "");
    assert!(output.status.success(), "{}\n{text}", output.status);
    text
}

#[quorate_testkit::test("build cc corosync/votequorum.h")]
fn control_prints_same_with_both_libraries() {
    let [original, ours] = Library::BOTH.map(|library| printed(library, &["every_function"]));
    assert_same(&NAMES.join(" and "), &original, &ours);
    for line in [
        "same 1",
        "quorate 0 1",
        "members 2: 1 2",
        "dispatch CS_ERR_LIBRARY",
    ] {
        assert!(ours.lines().any(|found| found == line), "{line}:\n{ours}");
    }
    assert!(!ours.contains("same 0"), "{ours}");
}

#[quorate_testkit::test("build cc corosync/votequorum.h")]
fn invalid_arguments_return_errors() {
    let text = printed(Library::Ours, &["invalid_arguments"]);
    for line in [
        "quorate_wait_connected(c, 4, 1, 1): 1, quorate_wait_connected: node 4 is not in the cluster",
        "quorate_wait_connected(c, 1, 1, 1): 4, quorate_wait_connected: after 1ms programs have 0 of \
         1 connections to node 1",
        "quorate_kill(c, 4): 1, quorate_kill: node 4 is not in the cluster",
        "quorate_up(c, 1): 2, quorate_up: node 1 is up at this point",
        "quorate_heal(c): 3, quorate_heal: not a cluster, or it was stopped",
    ] {
        assert!(text.lines().any(|found| found == line), "{line}:\n{text}");
    }
    assert!(text.contains("quorate_start_with: /"), "{text}");
    assert!(text.contains("--name: not allowed here"), "{text}");
    assert!(text.contains("'--foo'"), "{text}");
    // Errors do not show options that only libquorate passes.
    assert!(!text.contains("--owner"), "{text}");
}

/// The cluster's process is stopped: connected clients get no reply, and finally its socket's backlog is
/// full.
#[quorate_testkit::test("build cc corosync/votequorum.h")]
fn calls_to_suspended_server_time_out() {
    let text = printed(Library::Ours, &["suspended_server"]);
    for line in [
        "quorate_heal(c): 1, quorate_heal: QUORATE_TIMEOUT_MS: expected a number of milliseconds, found \"soon\"",
        "quorate_heal(c): 4, quorate_heal: no reply from the cluster within 100ms; its process may be stopped",
        "quorate_wait_idle(c, 50): 4, quorate_wait_idle: no reply from the cluster within 150ms; its process may be stopped",
    ] {
        assert!(text.lines().any(|found| found == line), "{line}:\n{text}");
    }
}

#[quorate_testkit::test("build cc corosync/votequorum.h")]
fn exit_cancel_and_jump_leave_calls() {
    let expected = "lost descriptors 0\nquorate 0\n";
    assert_eq!(printed(Library::Ours, &["leave_calls"]), expected);
}

#[quorate_testkit::test("build cc corosync/votequorum.h")]
fn threads_control_their_own_clusters() {
    assert_eq!(printed(Library::Ours, &["threads"]), "done\n");
}

#[quorate_testkit::test("build cc corosync/votequorum.h")]
fn forked_child_controls_cluster_of_parent() {
    assert_eq!(
        printed(Library::Ours, &["forks"]),
        "child 7\nerrno ECHILD\nquorate 0\n"
    );
}

/// However the program ends.
#[quorate_testkit::test("build cc corosync/votequorum.h")]
fn exited_program_leaves_no_cluster() {
    for way in ["return", "_exit", "abort", "kill", "exec", "ignoring"] {
        let output = output(&mut program(Library::Ours, &[way]));
        let text = String::from_utf8_lossy(&output.stdout);
        let run_dir = Path::new(text.lines().next().expect("it says where").trim());
        if way == "exec" {
            // exec keeps the process, so the cluster continues to run.
            assert_eq!(text.lines().nth(1), run_dir.to_str(), "{text}");
        }
        let directory = run_dir.parent().expect("the cluster's").to_path_buf();
        wait_until("the cluster's end", || match directory.exists() {
            true => Err(format!("after {way}: {} is there", directory.display())),
            false => Ok(()),
        });
    }
}

/// Builds an example with only `pkg-config` and a compiler.
fn example(name: &str, packages: &[&str]) -> PathBuf {
    let variables = [
        format!("--define-variable=libdir={}", build().join("lib").display()),
        format!(
            "--define-variable=includedir={}",
            source_root().join("include").display()
        ),
    ];
    let mut flags = Command::new("pkg-config");
    flags
        .env("PKG_CONFIG_PATH", build().join("pkgconfig"))
        .args(variables)
        .args(["--cflags", "--libs"])
        .args(packages);
    let flags = flags.output().expect("it runs");
    assert!(
        flags.status.success(),
        "{}",
        String::from_utf8_lossy(&flags.stderr)
    );
    let flags = String::from_utf8(flags.stdout).expect("text");
    let path = quorate_testkit::compile::output_directory().join(name);
    let source = source_root().join(format!("examples/{name}.c"));
    let lines = std::fs::read_to_string(&source)
        .expect("it is there")
        .lines()
        .count();
    assert!(lines < 150, "{lines} lines are too many for an example");
    let mut compiler = Command::new("cc");
    compiler
        .args(["-Wall", "-Wextra", "-Werror", "-o"])
        .arg(&path)
        .arg(source);
    let compiled = compiler
        .args(flags.split_whitespace())
        .output()
        .expect("it runs");
    assert!(
        compiled.status.success(),
        "{}",
        String::from_utf8_lossy(&compiled.stderr)
    );
    path
}

#[quorate_testkit::test("build cc pkg-config cmocka.h corosync/votequorum.h")]
fn cmocka_example_passes() {
    let path = example("cmocka_test", &["quorate", "libvotequorum", "cmocka"]);
    for library in Library::BOTH {
        let mut command = Command::new(&path);
        run_with(&mut command, library);
        let output = output(&mut command);
        let text = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{library:?}: {text}");
        assert!(text.contains("3 test(s)"), "{library:?}: {text}");
    }
}

/// `examples/executable_test.c` finds the faults of `examples/guard.c` and none in its corrected version.
/// It waits for programs that start slowly.
#[quorate_testkit::test("build cc pkg-config corosync/votequorum.h")]
fn executable_example_finds_bug() {
    let path = example("executable_test", &["quorate"]);
    let wrong = "\
        no fault: passed\n\
        other nodes crash: FAILED\n\
        partition: FAILED\n\
        partition heals: passed\n\
        corosync restarts: passed\n";
    let right = wrong.replace("FAILED", "passed");
    let guards = [
        ("guard", &[][..], wrong, 1),
        ("guard-corrected", &["-DCORRECTED"], &right, 0),
    ];
    for (name, flags, expected, code) in guards {
        let guard = CProgram::new(name)
            .source("examples/guard.c")
            .link("votequorum");
        let guard = flags.iter().fold(guard, |guard, flag| guard.flag(flag));
        let guard = guard.build();
        for library in Library::BOTH {
            let words = ["sh", "-c", "sleep 0.2; exec $0"];
            let (text, errors, status) = tested(&path, library, &words, &guard);
            let text = text.replace("the service runs, and this node is not quorate\n", "");
            assert_eq!(text, expected, "{library:?}, {name}: {errors}");
            assert_eq!(status, Some(code), "{library:?}, {name}");
        }
    }
    // A program that exits when its corosync stops does not block the test.
    let watch = CProgram::new("watch")
        .source("tests/dropin/votequorum/watch.c")
        .link("votequorum")
        .build();
    let script = "$0 poll >&2 & trap 'kill $!; exit 0' TERM; wait $!; exit 4";
    let expected = right.replace("restarts: passed", "restarts: FAILED");
    for library in Library::BOTH {
        let (text, errors, status) = tested(&path, library, &["sh", "-c", script], &watch);
        assert_eq!(text, expected, "{library:?}: {errors}");
        assert!(
            errors.contains("the program exited with 4\n"),
            "{library:?}: {errors}"
        );
        assert_eq!(status, Some(1), "{library:?}");
    }
}

/// Runs the example on a program. Returns its output, errors and exit status.
fn tested(
    example: &Path,
    library: Library,
    words: &[&str],
    program: &Path,
) -> (String, String, Option<i32>) {
    let mut command = Command::new(example);
    command.args(words).arg(program);
    run_with(&mut command, library);
    let output = output(&mut command);
    let [text, errors] =
        [output.stdout, output.stderr].map(|text| String::from_utf8_lossy(&text).into_owned());
    (text, errors, output.status.code())
}
