//! The tools of corosync and programs that call libcmap and libquorum print the same in a real and a simulated cluster.

use std::ffi::OsStr;

use quorate_testkit::any_cluster::without_date_and_ring;
use quorate_testkit::command::{config, printed, simulated};
use quorate_testkit::compare::assert_same;
use quorate_testkit::{CProgram, Cluster, Library, Requirements, Scratch, Suite, add_tests};

pub(crate) fn run_all(suite: &mut Suite) {
    let needs = Requirements::cluster()
        .program("corosync-quorumtool")
        .program("corosync-cmapctl")
        .program("setpriv");
    add_tests!(suite, &needs, [corosync_tools_print_same_output]);
    let needs = needs
        .ours()
        .header("corosync/cmap.h")
        .header("corosync/quorum.h");
    add_tests!(
        suite,
        &needs,
        [libcmap_calls_return_same, libquorum_calls_return_same]
    );
}

fn libcmap_calls_return_same() {
    compare_calls("cmap", "tests/cmap/calls.c", "  one: test.key event 4");
}

fn libquorum_calls_return_same() {
    compare_calls("quorum", "tests/quorum/calls.c", "event nodelist");
}

/// Runs a program on a real cluster, and with both libraries in a simulated one. `part` must be in its output.
fn compare_calls(service: &str, source: &str, part: &str) {
    let program = CProgram::new(&format!("{service}-calls"))
        .source(source)
        .link(service)
        .build();
    let scratch = Scratch::new(service);
    let config = config(&scratch, 3);
    let cluster = Cluster::builder().nodes(3).start();
    let real = printed(&cluster.node(1).command(&program).output().expect("it runs"));
    assert!(real.contains(part), "{real}");
    for library in Library::BOTH {
        let directory = library.find().expect("checked before");
        let path = format!("LD_LIBRARY_PATH={}", directory.display());
        let command = [OsStr::new("env"), path.as_ref(), program.as_ref()];
        let simulated = printed(&simulated(&config, &command));
        assert_same(&format!("{service}, {library:?}"), &real, &simulated);
    }
}

fn corosync_tools_print_same_output() {
    let scratch = Scratch::new("same");
    let config = config(&scratch, 3);
    let cluster = Cluster::builder().nodes(3).start();
    let real = |words: &[&str]| {
        let command = cluster
            .node(1)
            .command(words[0])
            .with_args(&words[1..])
            .output();
        printed(&command.expect("it runs"))
    };
    for words in [
        &["corosync-quorumtool", "-s"][..],
        &["corosync-quorumtool", "-l"],
        &["corosync-quorumtool", "-i", "-s"],
        &["corosync-quorumtool", "-e", "3"],
        &["corosync-quorumtool", "-n", "2", "-v", "1"],
        &["corosync-cfgtool", "-a", "2"],
    ] {
        let [real, simulated] =
            [real(words), printed(&simulated(&config, words))].map(|t| without_date_and_ring(&t));
        assert_eq!(real, simulated, "{words:?}");
    }
    // Compares keys and types, and all values except counters. The excluded sections are settings
    // of the real test cluster.
    let keys = |text: String| {
        let lines = text.lines().filter(|line| {
            !["resources.", "logging.", "system."]
                .iter()
                .any(|p| line.starts_with(p))
        });
        let counts = |line: &str| line.contains(".rx (") || line.contains(".tx (");
        let key = |line: &str| match counts(line) {
            true => line.split(" = ").next().unwrap_or_default().to_owned(),
            false => line.to_owned(),
        };
        lines.map(key).collect::<Vec<_>>()
    };
    let words = ["corosync-cmapctl"];
    assert_eq!(
        keys(real(&words)),
        keys(printed(&simulated(&config, &words)))
    );
}
