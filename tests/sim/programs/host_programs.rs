//! The cases of `tests/host_programs` with a simulated daemon, whose rings are accessed by system
//! calls on the program's descriptors.

use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use quorate_testkit::command::{as_nobody, config, executable};
use quorate_testkit::{Library, Requirements, Scratch, Suite, wait};

#[path = "../../host_programs/cases.rs"]
#[allow(dead_code, reason = "the original is not run here")]
mod cases;
use cases::{CASES, Ends};

/// The cases that concern the connection and require no changes of the cluster.
const HERE: [&str; 17] = [
    "getinfo_from_two_threads_answers_each",
    "finalize_ends_blocking_dispatch",
    "finalize_in_callback_ends_dispatch",
    "callback_may_call_every_function",
    "calls_work_on_64_kib_stack",
    "calls_use_at_most_16_kib_of_stack",
    "cancelled_dispatch_loses_nothing",
    "forked_child_exit_leaves_parent_usable",
    "forked_child_finalize_leaves_parent_usable",
    "forked_child_call_on_inherited_handle",
    "forked_child_opens_own_connection",
    "fork_while_threads_call_never_blocks_child",
    "fork_in_callback_child_returns_to_dispatch",
    "initialize_interrupted_by_signals_succeeds",
    "calls_interrupted_by_signals_succeed",
    "initialize_without_descriptors_returns_library",
    "initialize_without_address_space_returns_no_memory",
];

static PROGRAM: LazyLock<PathBuf> =
    LazyLock::new(|| cases::program("cases-simulated").ours().build());

pub(crate) fn run_all(suite: &mut Suite) {
    let needs = Requirements::none().program("cc").ours();
    for name in HERE {
        let case = CASES.iter().find(|case| case.name == name);
        let Some(Ends::With(expected)) = case.map(|case| case.ours) else {
            panic!("{name} is a case, and ends");
        };
        suite.test_with(name, &needs, move || {
            assert_eq!(printed(name), expected);
        });
    }
    // Cases whose result differs, because the rings are not mapped.
    for (name, expected) in [
        ("connection_maps_three_rings", "data 0, usable 1\n"),
        (
            "initialize_with_file_size_limit_0_succeeds",
            "initialize CS_ERR_LIBRARY, usable 0, descriptors lost 0\n",
        ),
    ] {
        suite.test_with(name, &needs, move || {
            assert_eq!(printed(name), expected);
        });
    }
}

/// Returns the output of a case that runs as nobody.
fn printed(case: &str) -> String {
    let scratch = Scratch::new("hosts");
    let path = Library::Ours.find().expect("checked before");
    let output = as_nobody(executable())
        .args(["run", "--quiet", "--compat", "corosync-3.1", "--config"])
        .arg(config(&scratch, 1))
        .args(["--", "env", &library(&path)])
        .arg(&*PROGRAM)
        // The seconds after which it ends itself by SIGALRM.
        .args([case, &wait::LIMIT.as_secs().to_string()])
        .output()
        .expect("it runs");
    let errors = String::from_utf8_lossy(&output.stderr);
    let errors = Library::Ours.check_first_line(&errors);
    assert!(output.status.success(), "{}: {errors}", output.status);
    String::from_utf8_lossy(&output.stdout).into_owned()
}

fn library(path: &Path) -> String {
    format!("LD_LIBRARY_PATH={}", path.display())
}
