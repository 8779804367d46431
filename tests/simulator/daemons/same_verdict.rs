//! Every shape of program gets the same verdict, however it is started.

use std::path::{Path, PathBuf};

use quorate_testkit::{Requirements, Suite, source_root};

/// The ways of `start.sh`, each with its status for a crash during the steps and at SIGTERM.
const WAYS: [(&str, i32, i32); 11] = [
    ("after_dashes", 134, 134),
    ("all_nodes", 134, 134),
    ("on", 134, 134),
    ("main", 134, 134),
    ("program", 134, 134),
    // This scenario also expects callbacks.
    ("preload", 123, 134),
    ("search", 123, 123),
    ("pytest", 1, 1),
    ("rust", 101, 101),
    ("real", 134, 134),
    ("real_pytest", 1, 1),
];

/// The ways in which a test controls a cluster, each with its status for a failure.
const TESTS: [(&str, i32); 4] = [
    ("strict_pytest", 1),
    ("rust", 101),
    ("c", 123),
    ("serve", 123),
];

/// The bugs of `service.c`, each with a part of the message.
const BUGS: [(&str, &str); 9] = [
    ("loss", "#0 "),
    ("stop", "SIGABRT"),
    ("overflow", "sanitizer's report"),
    ("error", "ended with 3"),
    ("minus", "ended with 255"),
    ("pipe", "ended with 141"),
    ("hang", "had not stopped 90s after SIGTERM"),
    (
        "resigns",
        "did not connect again; if it only retries slowly, raise `settle`",
    ),
    ("deaf", "read none of the events"),
];

/// The six front ends, each with its status without a verdict.
const FRONT_ENDS: [(&str, i32); 6] = [
    ("run_steps", 125),
    ("search_steps", 125),
    ("serve", 125),
    ("strict_pytest", 1),
    ("rust", 101),
    ("c", 125),
];

#[derive(Clone, Copy)]
enum Outcome {
    Passes,
    Fails(&'static str),
    Untested,
}

const UNUSED_FAULT: &str = r#"fault = [{ function = "cpg_join", error = "CS_ERR_TRY_AGAIN" }]"#;

/// A bug or habit of `service.c`, further keys of the scenario, a word of `allow`, and the outcome.
#[rustfmt::skip]
const PROGRAMS: [(&str, &str, &str, Outcome); 15] = [
    ("none", "", "", Outcome::Passes),
    ("follows", "", "", Outcome::Passes),
    ("slow", "", "", Outcome::Passes),
    ("lingers", "", "", Outcome::Passes),
    ("loss", "", "", Outcome::Fails("SIGABRT")),
    ("error", "", "", Outcome::Fails("ended with 3")),
    ("worker", "", "", Outcome::Fails("worker-crash")),
    ("worker", "", "worker-crash", Outcome::Passes),
    ("resigns", "", "", Outcome::Fails("lost-connection")),
    ("resigns", "", "lost-connection", Outcome::Passes),
    ("deaf", "", "", Outcome::Fails("unread-events")),
    ("deaf", "", "unread-events", Outcome::Passes),
    ("none", UNUSED_FAULT, "", Outcome::Untested),
    ("none", UNUSED_FAULT, "untested", Outcome::Passes),
    ("error", UNUSED_FAULT, "", Outcome::Fails("ended with 3")),
];

const SHAPES: [(&str, &str); 6] = [
    ("foreground", "./service foreground"),
    ("daemon", "./service detaches"),
    ("connected_daemon", "./service connects-first"),
    ("double_fork", "./service forks-twice"),
    ("master_with_workers", "./service master"),
    ("start_script", "./script.sh"),
];

/// What else a test does with a program in the foreground: the way, its variables for `start.sh`, the
/// bug, the status, and a part of the message.
#[rustfmt::skip]
const HABITS: [(&str, &str, &str, i32, &str); 11] = [
    ("pytest", "TIDIES=1", "none", 0, ""),
    ("pytest", "TIDIES=1", "loss", 1, "SIGABRT"),
    ("pytest", "TIDIES=1", "stop", 1, "SIGABRT"),
    ("rust", "TIDIES=1", "none", 0, ""),
    ("rust", "TIDIES=1", "loss", 101, "SIGABRT"),
    ("rust", "TIDIES=1", "stop", 101, "SIGABRT"),
    ("real_pytest", "TIDIES=1", "loss", 1, "SIGABRT"),
    ("pytest", "", "error", 1, "cluster(allow="),
    ("serve", "", "dozes", 123, "stopped reading its events; if it is only slow, raise `settle`"),
    ("serve", "RESTARTS=1 PROGRAM_KEYS='client = true'", "resigns", 0, ""),
    ("serve", "PROGRAM_KEYS='client = true'", "deaf", 0, ""),
];

fn rust_test() -> PathBuf {
    Path::new(env!("CARGO_TARGET_TMPDIR")).with_file_name("debug/examples/lose_node")
}

fn requirements(way: &str) -> Requirements {
    let mut needs = Requirements::of("cc corosync/votequorum.h");
    if way.contains("real") {
        needs = needs.and("user-namespaces corosync ip");
    }
    if way.contains("pytest") {
        needs = needs.file(source_root().join("build/venv/bin/pytest"));
    }
    if way == "rust" {
        needs = needs.file(rust_test());
    }
    needs
}

fn command(way: &str, program: &str) -> String {
    let (source, rust_test) = (source_root(), rust_test());
    format!("SOURCE={source:?} RUST_TEST={rust_test:?} ./start.sh {way} {program}")
}

#[quorate_testkit::test_table]
fn tests(suite: &mut Suite) {
    for (way, at_failure) in TESTS {
        for (shape, program) in SHAPES {
            let start = format!("RESTARTS=1 {}", command(way, program));
            let name = format!("{shape}_by_{way}_passes_in_silence_only_if_correct");
            suite.test_with(&name, &requirements(way), move || {
                let shell = super::inputs();
                let output = shell.expect(&start, 0, &[]);
                assert!(!output.contains("warning"), "{output}");
                shell.expect(
                    "cc -fsanitize=undefined -o checked service.c -lvotequorum",
                    0,
                    &[],
                );
                for (bug, message) in BUGS {
                    // A test in C ends its children itself.
                    if way == "c" && ["stop", "hang"].contains(&bug) {
                        continue;
                    }
                    let swap = "mv service spare; mv checked service; mv spare checked";
                    let swap = if bug == "overflow" { swap } else { ":" };
                    let script =
                        format!("{swap}; {start} -b {bug}; status=$?; {swap}; exit $status");
                    shell.expect(&script, at_failure, &[message]);
                }
            });
        }
    }
}

#[quorate_testkit::test_table]
fn habits(suite: &mut Suite) {
    for (way, variables, bug, status, message) in HABITS {
        let start = format!(
            "{variables} {} -b {bug}",
            command(way, "./service foreground")
        );
        let name = format!("bug_{bug}_by_{way}_ends_with_{status}");
        suite.test_with(&name, &requirements(way), move || {
            let output = super::inputs().expect(&start, status, &[message]);
            assert!(!output.contains("warning"), "{output}");
        });
    }
}

#[quorate_testkit::test_table]
fn front_ends(suite: &mut Suite) {
    for (way, without_verdict) in FRONT_ENDS {
        let name = format!("{way}_gives_the_common_verdict");
        suite.test_with(&name, &requirements(way), move || {
            let shell = super::inputs();
            for (bug, keys, word, outcome) in PROGRAMS {
                let allow = if word.is_empty() {
                    String::new()
                } else {
                    format!("ALLOW={word}")
                };
                let start = format!(
                    "printf '%s\\n' '{keys}' cluster.nodes=3 > case.toml
                    RESTARTS=1 SCENARIO=case.toml {allow} {} -b {bug}",
                    command(way, "./service foreground")
                );
                match outcome {
                    Outcome::Passes => shell.expect(&start, 0, &[]),
                    Outcome::Untested => shell.expect(&start, without_verdict, &["no verdict"]),
                    Outcome::Fails(message) => {
                        let script = format!("{start} && exit 1; test $? != 125");
                        shell.expect(&script, 0, &[message])
                    }
                };
            }
        });
    }
}

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    for (way, at_loss, at_stop) in WAYS {
        let needs = requirements(way);
        for (shape, program) in SHAPES {
            // The variables start a cluster for a linked program, and not for its script, which
            // therefore has to wait for the result.
            let program = if (way, shape) == ("preload", "start_script") {
                "sh -c '. ./script.sh; wait $!' sh"
            } else {
                program
            };
            let start = command(way, program);
            let name = format!("{shape}_by_{way}_fails_only_if_broken");
            suite.test_with(&name, &needs, move || {
                let shell = super::inputs();
                let output = shell.expect(&start, 0, &[]);
                assert!(!output.contains("not examined"), "{output}");
                shell.expect(&format!("{start} -b loss"), at_loss, &["SIGABRT"]);
                shell.expect(&format!("{start} -b stop"), at_stop, &["SIGABRT"]);
            });
        }
    }
}
