//! Compares our libcmap with the original on private corosync clusters. `host_programs` has what all client libraries
//! have in common.

use std::path::PathBuf;
use std::process::ExitCode;

use quorate_testkit::compare::run_with_both;
use quorate_testkit::{CProgram, Cluster, Requirements, Suite, add_tests};

mod cmapctl;

fn main() -> ExitCode {
    let mut suite = Suite::from_arguments();
    let needs = Requirements::cluster().ours().header("corosync/cmap.h");
    add_tests!(
        suite,
        &needs,
        [
            calls_return_same_results,
            calls_over_socket_ipc_return_same_results
        ]
    );
    let sam = needs.clone().header("corosync/sam.h");
    add_tests!(suite, &sam, [original_libsam_works_on_our_libraries]);
    cmapctl::run_all(&mut suite, &needs);
    suite.run()
}

/// Compiles a program of `tests/dropin/cmap`.
fn program(name: &str) -> CProgram {
    CProgram::new(&format!("cmap-{name}"))
        .source(&format!("tests/dropin/cmap/{name}.c"))
        .link("cmap")
}

fn calls() -> PathBuf {
    program("calls").build()
}

fn calls_return_same_results() {
    let cluster = Cluster::builder().nodes(3).start();
    let text = run_with_both(cluster.node(1), &calls(), &[]);
    assert!(
        text.contains("  one: test.key event 4 new type 6"),
        "{text}"
    );
}

fn calls_over_socket_ipc_return_same_results() {
    let cluster = Cluster::builder().system("qb_ipc_type: socket").start();
    run_with_both(cluster.node(1), &calls(), &[]);
}

fn original_libsam_works_on_our_libraries() {
    let cluster = Cluster::builder().start();
    let program = program("sam").link("sam").link("quorum").build();
    for (service, part) in [("quorum", "instance 2\n"), ("cmap", ".state running\n")] {
        let text = run_with_both(cluster.node(1), &program, &[service]);
        assert!(text.contains(part), "{text}");
    }
}
