//! Tests of the client libraries beside the originals, and of libncssdk, on private clusters.

use std::process::ExitCode;

use quorate_testkit::compile::{c_files, tests_in};
use quorate_testkit::{Cluster, Requirements, SharedClusters, Suite};

mod c_test;
mod cfg;
mod clients;
mod cmap;
mod cpg;
mod hardening;
mod host_programs;
mod ncssdk;
mod quorum;
mod votequorum;

/// Three nodes have this quorum device, which no daemon serves, so that a test can register it.
const DEVICE: &str = "device {
    model: net
    votes: 1
    timeout: 1000
    sync_timeout: 10000
    net {
        host: 127.0.0.1
    }
}";

fn main() -> ExitCode {
    // Some tests start this program again on a node.
    let mut arguments = std::env::args().skip(1);
    match arguments.next().as_deref() {
        Some(ncssdk::sessions::ROLE) => {
            ncssdk::sessions::use_all();
            ExitCode::SUCCESS
        }
        Some(clients::rust_api::ROLE) => {
            clients::rust_api::run_on_node(&arguments.next().unwrap_or_default());
            ExitCode::SUCCESS
        }
        Some(hardening::original::ATTACK) => {
            hardening::original::attack(&arguments.next().unwrap_or_default())
        }
        _ => Suite::declared().run(),
    }
}

/// Adds each `TEST` in the directory of a library.
#[quorate_testkit::test_table]
fn tests_in_c(suite: &mut Suite) {
    for library in c_test::LIBRARIES {
        let mut needs = Requirements::of("cluster dropin");
        let mut builder = Cluster::on_any_transport();
        if library != "ncssdk" {
            needs = needs.and(&format!("corosync/{library}.h"));
            builder = builder.nodes(3).quorum(DEVICE);
        }
        let clusters = SharedClusters::new(builder);
        for (file, text) in c_files(&format!("tests/dropin/{library}")) {
            for test in tests_in(&text).map(str::to_owned) {
                let file = file.clone();
                let clusters = clusters.clone();
                suite.test_with(&format!("{library}/{file}/{test}"), &needs, move || {
                    clusters.with(|cluster| c_test::run(cluster, library, &file, &test));
                });
            }
        }
    }
}
