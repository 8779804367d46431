//! Unusual host programs with the original library and with ours: both must behave as
//! `docs/differences.md` documents.
//!
//! Each `TEST` in a C file of this directory is a test. The modules here run the programs of `programs/`, which need more
//! than a node: a faulty daemon, another user, a sandbox.
//!
//! Each `TEST` also runs under a seccomp filter that allows everything. Every container has a filter,
//! and our libraries avoid some system calls when they see one.

use std::path::PathBuf;

use quorate_testkit::{
    CProgram, Cluster, Ended, HostTest, Library, Node, NodeCommand, ProgramOutcome, Requirements,
    Suite,
};

mod cpg_messages;
mod credentials;
mod descriptor;
mod hostile;
mod malformed_replies;
mod plugins;
mod runtimes;
mod sandboxes;
mod shared_files;
mod soak;
mod sockets;
mod variables;

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let needs = Requirements::of("cluster dropin");
    // services/cfg.h defines only what this test needs.
    let cfg = HostTest::named("failed_allocations_return_no_memory", Some("cfg"));
    for test in HostTest::all().iter().cloned().chain([cfg]) {
        let service = test.service.map(|name| format!("/{name}"));
        let name = format!("{}/{}{}", test.file, test.name, service.unwrap_or_default());
        let filtered = test.clone();
        suite.test_on(&name, &needs, move |cluster| test.run(cluster));
        // Under a filter the files keep their names, as `docs/differences.md` says.
        if filtered.name == "truncated_ring_file_does_no_harm" {
            continue;
        }
        suite.test_on(&format!("filtered/{name}"), &needs, move |cluster| {
            let allow_all = program("allow_all").build();
            filtered.run_ours_under(cluster, &[allow_all.to_str().expect("text")]);
        });
    }
}

/// A program of `programs/`.
fn program(name: &str) -> CProgram {
    CProgram::new(name).source(&format!("tests/dropin/host_programs/programs/{name}.c"))
}

/// The node, with its daemon up again if a test has killed it.
fn running(cluster: &Cluster) -> &Node {
    let node = cluster.node(1);
    if !node.is_running() {
        node.start();
    }
    node
}

/// How the program ended, what it printed, and its errors.
fn run_program(node: &Node, command: NodeCommand, library: Library) -> (Ended, String, String) {
    let outcome = ProgramOutcome::of(node, command, library);
    (outcome.ended, outcome.printed, outcome.errors)
}

/// The command line of a `TEST`.
fn words(test: &str) -> [PathBuf; 2] {
    [HostTest::named(test, None).program().build(), test.into()]
}

/// Runs a command in the node and returns what it printed.
fn shell(node: &Node, script: &str) -> String {
    let output = node
        .command("/bin/sh")
        .with_args(["-ec", script])
        .output()
        .expect("sh runs");
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(
        output.status.success(),
        "{script}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    text
}
