//! The statements of corosync's manual pages `votequorum_*(3)` hold with both libraries.

use quorate_testkit::compile::tests_in;
use quorate_testkit::{Cluster, Library, Requirements, SharedClusters, Suite};

use crate::compare::program;

pub(crate) fn run_all(suite: &mut Suite) {
    let needs = Requirements::cluster().ours();
    let device = "device {\nmodel: net\nvotes: 1\ntimeout: 1000\nsync_timeout: 10000\n\
                  net {\nhost: 127.0.0.1\n}\n}";
    let cluster = SharedClusters::new(Cluster::builder().nodes(3).quorum(device));
    for name in tests_in(include_str!("manual_pages.c")) {
        suite.test_on(&cluster, name, &needs, move |cluster| {
            let program = program("manual_pages");
            let command = || cluster.node(1).command(&program).with_args([name]);
            let [original, ours] = Library::BOTH.map(|library| cluster.outcome(library, command()));
            assert!(
                original.is_good() && ours.is_good(),
                "original: {original}\nours: {ours}"
            );
        });
    }
}
