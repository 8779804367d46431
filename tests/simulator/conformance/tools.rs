//! Programs that call libcmap and libquorum print the same in a real and a simulated cluster.

use std::ffi::OsStr;

use quorate_testkit::command::{config, printed, simulated};
use quorate_testkit::compare::assert_same;
use quorate_testkit::{CProgram, Cluster, Library, Shell};

use super::start_steady;

const NEEDS: &str = "cluster dropin setpriv corosync/cmap.h corosync/quorum.h";

#[quorate_testkit::test(NEEDS)]
fn libcmap_calls_return_same() {
    compare_calls(
        "cmap",
        "tests/dropin/cmap/calls.c",
        "  one: test.key event 4",
    );
}

#[quorate_testkit::test(NEEDS)]
fn libquorum_calls_return_same() {
    compare_calls("quorum", "tests/dropin/quorum/calls.c", "event nodelist");
}

/// Runs a program on a real cluster, and with both libraries in a simulated one. `part` must be in its output.
fn compare_calls(service: &str, source: &str, part: &str) {
    let program = CProgram::new(&format!("{service}-calls"))
        .source(source)
        .link(service)
        .build();
    let shell = Shell::new(service);
    let config = config(&shell, 3);
    let cluster = start_steady(Cluster::builder().nodes(3));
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
