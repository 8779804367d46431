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

/// The ways in which a test controls a cluster, each with its status for a failure and a warning.
const TESTS: [(&str, i32, i32); 4] = [
    ("strict_pytest", 1, 1),
    ("rust", 101, 0),
    ("c", 0, 0),
    ("serve", 123, 0),
];

/// The bugs of `service.c`, whether each fails a test, and a part of the message.
const BUGS: [(&str, bool, &str); 9] = [
    ("loss", true, "#0 "),
    ("stop", true, "SIGABRT"),
    ("overflow", true, "sanitizer's report"),
    ("error", false, "ended with 3"),
    ("minus", false, "ended with 255"),
    ("pipe", false, "ended with 141"),
    ("hang", false, "had not stopped 10s after SIGTERM"),
    (
        "resigns",
        false,
        "did not connect again; if it only retries slowly, raise `settle`",
    ),
    ("deaf", false, "read none of the events"),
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
/// bug, and a part of the warning if there must be one.
#[rustfmt::skip]
const HABITS: [(&str, &str, &str, Option<&str>); 9] = [
    ("pytest", "TIDIES=1", "none", None),
    ("pytest", "TIDIES=1", "loss", Some("SIGABRT")),
    ("rust", "TIDIES=1", "none", None),
    ("rust", "TIDIES=1", "loss", Some("SIGABRT")),
    ("real_pytest", "TIDIES=1", "loss", Some("SIGABRT")),
    ("pytest", "", "error", Some("cluster(scenario=FILE)")),
    ("serve", "", "dozes", Some("stopped reading its events; if it is only slow, raise `settle`")),
    ("serve", "RESTARTS=1 PROGRAM_KEYS='client = true'", "resigns", None),
    ("serve", "PROGRAM_KEYS='client = true'", "deaf", None),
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
    for (way, at_failure, at_warning) in TESTS {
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
                for (bug, fails, message) in BUGS {
                    // A test in C ends its children itself.
                    if way == "c" && ["stop", "hang"].contains(&bug) {
                        continue;
                    }
                    let swap = "mv service spare; mv checked service; mv spare checked";
                    let swap = if bug == "overflow" { swap } else { ":" };
                    let script =
                        format!("{swap}; {start} -b {bug}; status=$?; {swap}; exit $status");
                    shell.expect(
                        &script,
                        if fails { at_failure } else { at_warning },
                        &[message],
                    );
                }
            });
        }
    }
}

#[quorate_testkit::test_table]
fn habits(suite: &mut Suite) {
    for (way, variables, bug, warning) in HABITS {
        let start = format!(
            "{variables} {} -b {bug}",
            command(way, "./service foreground")
        );
        let result = warning.map_or("is_silent", |_| "warns");
        let name = format!("bug_{bug}_by_{way}_{result}");
        suite.test_with(&name, &requirements(way), move || {
            let output = super::inputs().expect(&start, 0, warning.as_slice());
            assert_eq!(output.contains("warning"), warning.is_some(), "{output}");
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
                // Real daemons warn of the rules that they cannot examine.
                assert!(
                    way == "real" || !output.contains("not examined"),
                    "{output}"
                );
                shell.expect(&format!("{start} -b loss"), at_loss, &["SIGABRT"]);
                shell.expect(&format!("{start} -b stop"), at_stop, &["SIGABRT"]);
            });
        }
    }
}
