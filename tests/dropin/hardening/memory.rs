//! Runs C programs with our libvotequorum on a real cluster, under valgrind and with AddressSanitizer and
//! UndefinedBehaviorSanitizer.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_testkit::compare::assert_same;
use quorate_testkit::{CProgram, Cluster, Library, Load, Node};

/// Timeout of a program under valgrind.
const LIMIT: Duration = Duration::from_mins(5);
const SECTIONS: [&str; 7] = [
    "handles",
    "contexts",
    "infos",
    "tracking",
    "dispatches",
    "expectations",
    "device",
];

#[quorate_testkit::test("cluster dropin valgrind")]
fn valgrind() {
    under_valgrind(&Cluster::on_any_transport().start());
}

#[quorate_testkit::test("cluster dropin valgrind")]
fn valgrind_with_socket_transport() {
    under_valgrind(
        &Cluster::on_any_transport()
            .system("qb_ipc_type: socket")
            .start(),
    );
}

/// Runs a program. Returns whether it succeeded, its standard output and its standard error.
fn run(node: &Node, program: &Path, arguments: &[&str]) -> (bool, String, String) {
    let outputs = ["stdout", "stderr"].map(|name| node.directory().join(name));
    let mut command = node.command(program).with_args(arguments);
    Library::Ours.apply(&mut command, Load::Path);
    command.env("UBSAN_OPTIONS", "halt_on_error=1:print_stacktrace=1");
    command.write_to(&outputs[0], &outputs[1]);
    let mut process = command.spawn().expect("the program starts");
    let status = process.wait_for(LIMIT).expect("the program ends");
    let [stdout, stderr] = outputs.map(|path| fs::read_to_string(path).expect("text"));
    (status.success(), stdout, stderr)
}

fn under_valgrind(cluster: &Cluster) {
    let calls = calls();
    let node = cluster.node(1);
    let (_, plain, _) = run(node, &calls, &SECTIONS);
    let calls = calls.to_str().expect("a plain path");
    // Since version 3.24, valgrind counts descriptors that the test has inherited as leaks.
    let script =
        r#"for fd in $(ls /proc/$$/fd); do ((fd < 3)) || exec {fd}>&-; done; exec "$0" "$@""#;
    let options = [
        "-c",
        script,
        "valgrind",
        "--error-exitcode=99",
        "--leak-check=full",
        "--show-leak-kinds=definite,possible",
        "--errors-for-leak-kinds=definite,possible",
        "--track-fds=yes",
        "-q",
        calls,
    ];
    let arguments: Vec<&str> = options.into_iter().chain(SECTIONS).collect();
    let (success, stdout, stderr) = run(node, Path::new("bash"), &arguments);
    assert!(success, "{stderr}");
    assert_same("valgrind changes nothing", &plain, &stdout);
}

const CALLS: &str = "tests/dropin/votequorum/calls.c";

fn calls() -> PathBuf {
    CProgram::new("calls")
        .source(CALLS)
        .link("votequorum")
        .build()
}

fn sanitized(name: &str, source: &str) -> PathBuf {
    CProgram::new(&format!("{name}-sanitized"))
        .source(source)
        .ours()
        .flag("-fsanitize=address,undefined")
        .flag("-fno-omit-frame-pointer")
        .link("votequorum")
        .link("corosync_common")
        .build()
}

#[quorate_testkit::test("cluster dropin")]
fn c_sanitizers() {
    let cluster = Cluster::on_any_transport().start();
    let node = cluster.node(1);
    let (_, plain, _) = run(node, &calls(), &SECTIONS);
    let calls = sanitized("calls", CALLS);
    let (success, stdout, stderr) = run(node, &calls, &SECTIONS);
    assert!(success, "{stderr}");
    assert_same("the sanitizers change nothing", &plain, &stdout);
    let watcher = sanitized("watcher", "examples/watcher.c");
    let outputs = ["stdout", "stderr"].map(|name| node.directory().join(name));
    let mut command = node.command(&watcher);
    Library::Ours.apply(&mut command, Load::Path);
    command.write_to(&outputs[0], &outputs[1]);
    let _ended_with_the_test = command.spawn().expect("the program starts");
    let [printed, errors] = outputs.map(|path| move || fs::read_to_string(&path).expect("text"));
    let wait_for = |what: &str| {
        quorate_testkit::wait_until(what, || {
            printed().contains(what).then_some(()).ok_or_else(&errors)
        });
    };
    wait_for("QUORATE: 1 of 1");
    node.kill();
    wait_for("no corosync");
    assert!(!errors().contains("Sanitizer"), "{}", errors());
}

/// Without this test a build without sanitizers would pass unnoticed.
#[quorate_testkit::test("cluster dropin")]
fn sanitizers_detect_invalid_read() {
    let cluster = Cluster::on_any_transport().start();
    let broken = sanitized("broken", "tests/dropin/hardening/broken.c");
    let (success, _, stderr) = run(cluster.node(1), &broken, &[]);
    assert!(!success && stderr.contains("AddressSanitizer"), "{stderr}");
}
