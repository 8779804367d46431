//! Compares our libcmap with the original on private corosync clusters. `host_programs` has what all client libraries
//! have in common.

use std::path::PathBuf;

use quorate_testkit::compare::run_with_both;
use quorate_testkit::{CProgram, Cluster};

mod cmapctl;

/// Compiles a program of `tests/dropin/cmap`.
fn program(name: &str) -> CProgram {
    CProgram::new(&format!("cmap-{name}"))
        .source(&format!("tests/dropin/cmap/{name}.c"))
        .link("cmap")
}

fn calls() -> PathBuf {
    program("calls").build()
}

#[quorate_testkit::test("cluster dropin corosync/cmap.h")]
fn calls_return_same_results() {
    let cluster = Cluster::builder().nodes(3).start();
    let text = run_with_both(cluster.node(1), &calls(), &[]);
    assert!(
        text.contains("  one: test.key event 4 new type 6"),
        "{text}"
    );
}

#[quorate_testkit::test("cluster dropin corosync/cmap.h")]
fn calls_over_socket_ipc_return_same_results() {
    let cluster = Cluster::builder().system("qb_ipc_type: socket").start();
    run_with_both(cluster.node(1), &calls(), &[]);
}

#[quorate_testkit::test("cluster dropin corosync/cmap.h corosync/sam.h")]
fn original_libsam_works_on_our_libraries() {
    let cluster = Cluster::builder().start();
    let program = program("sam").link("sam").link("quorum").build();
    for (service, part) in [("quorum", "instance 2\n"), ("cmap", ".state running\n")] {
        let text = run_with_both(cluster.node(1), &program, &[service]);
        assert!(text.contains(part), "{text}");
    }
}
