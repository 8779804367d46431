//! Compares our libvotequorum with the original on private corosync clusters.

use std::process::ExitCode;

use quorate_testkit::compile::{c_files, tests_in};
use quorate_testkit::{Cluster, Library, Requirements, SharedClusters, Suite};

mod bindings;
mod callbacks;
mod calls;
mod compare;
mod daemon;
mod model;
mod page_size;

fn main() -> ExitCode {
    let mut suite = Suite::from_arguments();
    calls::run_all(&mut suite);
    add_c_tests(&mut suite);
    model::run_all(&mut suite);
    page_size::run_all(&mut suite);
    callbacks::run_all(&mut suite);
    daemon::run_all(&mut suite);
    bindings::run_all(&mut suite);
    suite.run()
}

/// Each `TEST` in a C file of this directory runs with both libraries (`manual_pages.h`).
fn add_c_tests(suite: &mut Suite) {
    let needs = Requirements::cluster().ours();
    let device = "device {\nmodel: net\nvotes: 1\ntimeout: 1000\nsync_timeout: 10000\n\
                  net {\nhost: 127.0.0.1\n}\n}";
    let cluster = SharedClusters::new(Cluster::on_any_transport().nodes(3).quorum(device));
    for (file, text) in c_files("tests/dropin/votequorum") {
        for name in tests_in(&text).map(str::to_owned) {
            let file = file.clone();
            suite.test_on(
                &cluster,
                &format!("{file}/{name}"),
                &needs,
                move |cluster| {
                    let program = compare::program(&file);
                    let command = || cluster.node(1).command(&program).with_args([&name]);
                    let [original, ours] =
                        Library::BOTH.map(|library| cluster.outcome(library, command()));
                    assert!(
                        original.is_good() && ours.is_good(),
                        "original: {original}\nours: {ours}"
                    );
                },
            );
        }
    }
}
