//! Every shape of program gets the same verdict, however it is started.

use std::path::Path;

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

const SHAPES: [(&str, &str); 6] = [
    ("foreground", "./service foreground"),
    ("daemon", "./service detaches"),
    ("connected_daemon", "./service connects-first"),
    ("double_fork", "./service forks-twice"),
    ("master_with_workers", "./service master"),
    ("start_script", "./script.sh"),
];

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let needs = Requirements::of("cc corosync/votequorum.h");
    let rust_test =
        Path::new(env!("CARGO_TARGET_TMPDIR")).with_file_name("debug/examples/lose_node");
    for (way, at_loss, at_stop) in WAYS {
        let mut needs = needs.clone();
        if way.contains("real") {
            needs = needs.and("user-namespaces corosync ip");
        }
        if way.contains("pytest") {
            needs = needs.file(source_root().join("build/venv/bin/pytest"));
        }
        if way == "rust" {
            needs = needs.file(&rust_test);
        }
        for (shape, program) in SHAPES {
            // The variables start a cluster for a linked program, and not for its script, which
            // therefore has to wait for the result.
            let program = if (way, shape) == ("preload", "start_script") {
                "sh -c '. ./script.sh; wait $!' sh"
            } else {
                program
            };
            let start = format!(
                "SOURCE={:?} RUST_TEST={rust_test:?} ./start.sh {way} {program}",
                source_root()
            );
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
