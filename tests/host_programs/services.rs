//! Tests of unusual host programs that apply to the client library of every service (`host.h`).
//!
//! With our library everything that a test checks must hold, and the process must survive, so that no
//! outcome is worse than with the original.

use std::path::PathBuf;

use quorate_testkit::compile::tests_in;
use quorate_testkit::random::is_long;
use quorate_testkit::{
    CProgram, Cluster, Library, Node, NodeCommand, Requirements, SharedClusters, Suite,
};

/// The client libraries: each has a header in `services/` and is linked by this name.
pub(super) const SERVICES: [&str; 4] = ["votequorum", "quorum", "cmap", "cpg"];

/// The tests, by the file that defines them.
const SOURCES: [(&str, &str); 8] = [
    ("execs", include_str!("execs.c")),
    ("exits", include_str!("exits.c")),
    ("inherited", include_str!("inherited.c")),
    ("interrupts", include_str!("interrupts.c")),
    ("jumps", include_str!("jumps.c")),
    ("ordinary", include_str!("ordinary.c")),
    ("refusals", include_str!("refusals.c")),
    ("upgrade", include_str!("upgrade.c")),
];

pub(super) fn run(suite: &mut Suite, needs: &Requirements, cluster: &SharedClusters) {
    for service in SERVICES {
        for name in SOURCES.iter().flat_map(|(_, text)| tests_in(text)) {
            suite.test_on(
                cluster,
                &format!("{service}/{name}"),
                needs,
                move |cluster| {
                    compare(cluster, |node| match name {
                        "library_replaced" => in_overlay(node, service, name),
                        _ => node.command(program(service)).with_args([name]),
                    });
                },
            );
        }
        suite.test_on(
            cluster,
            &format!("{service}/plugins_unloaded"),
            needs,
            move |cluster| {
                let [one, other] = ["one", "other"].map(|name| plugin(service, name));
                let program = CProgram::new("plugins").source("tests/host_programs/plugins.c");
                let program = program.build();
                compare(cluster, |node| {
                    node.command(&program).with_args([&one, &other])
                });
            },
        );
    }
    let sockets = SharedClusters::new(Cluster::builder().system("qb_ipc_type: socket"));
    let name = "delayed_threads_get_their_replies";
    suite.test_on(
        &sockets,
        &format!("sockets/{name}"),
        needs,
        move |cluster| {
            compare(cluster, |node| {
                node.command(program("votequorum")).with_args([name])
            });
        },
    );
    for service in SERVICES.into_iter().chain(["cfg"]) {
        suite.test_on(
            cluster,
            &format!("{service}/failed_allocations_return_no_memory"),
            needs,
            move |cluster| {
                let program = for_service(service, "allocations").flag("-rdynamic");
                let program = program.source("tests/host_programs/allocations.c").build();
                compare(cluster, |node| node.command(&program));
            },
        );
    }
}

/// A program without sources that uses the service's header of `services/` and its library.
fn for_service(service: &str, name: &str) -> CProgram {
    CProgram::new(&format!("{service}-{name}"))
        .flag(&format!("-DSERVICE=\"services/{service}.h\""))
        .link(service)
}

/// A shared object that is linked with the service's library.
fn plugin(service: &str, name: &str) -> PathBuf {
    for_service(service, &format!("plugin-{name}.so"))
        .flag("-shared")
        .flag("-fPIC")
        .source("tests/host_programs/plugin.c")
        .build()
}

/// Runs the program with a writable overlay on the directory of its library, in a mount namespace of its own.
fn in_overlay(node: &Node, service: &str, test: &str) -> NodeCommand {
    const SCRIPT: &str = "set -e
        mkdir -p /run/overlay
        mount -t tmpfs none /run/overlay
        mkdir /run/overlay/upper /run/overlay/work
        mount -t overlay none $LD_LIBRARY_PATH \
            -o lowerdir=$LD_LIBRARY_PATH,upperdir=/run/overlay/upper,workdir=/run/overlay/work
        LIBRARY_IN_OVERLAY=1 exec $0 $1";
    let mut command = node.command("unshare");
    command.args(["--mount", "sh", "-c", SCRIPT]);
    command.arg(program(service)).arg(test);
    command
}

/// The program that has the tests, for this service.
pub(super) fn program(service: &str) -> PathBuf {
    let program = for_service(service, "host").source("tests/host_programs/host.c");
    let sources = SOURCES.iter();
    sources
        .fold(program, |program, (file, _)| {
            program.source(&format!("tests/host_programs/{file}.c"))
        })
        .build()
}

/// Runs a program with our library. The outcome with the original decides nothing and often takes until the time limit,
/// so it is only shown after a failure, and in the long form.
pub(super) fn compare(cluster: &Cluster, command: impl Fn(&Node) -> NodeCommand) {
    let ours = cluster.outcome(Library::Ours, command(cluster.node(1)));
    if ours.is_good() && !is_long() {
        return;
    }
    let mut command = command(cluster.node(1));
    // Seconds: it blocks in some tests.
    command.env("TIME_LIMIT", "15");
    let original = cluster.outcome(Library::Original, command);
    assert!(
        ours.is_good(),
        "with the original: {original}\nwith our library: {ours}"
    );
    if !original.is_good() {
        println!("    with the original: {original}");
    }
}
