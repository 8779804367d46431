//! What a node answers while it synchronizes.

use quorate_testkit::any_cluster::AnyCluster;
use quorate_testkit::command::config_with;
use quorate_testkit::compare::assert_same;
use quorate_testkit::wait::LIMIT;
use quorate_testkit::{CProgram, Cluster, Shell};

/// The daemon waits for the vote as long as the calls take on a busy machine.
const DEVICE: &str = "device {\nmodel: net\nvotes: 1\ntimeout: 60000\nsync_timeout: 60000\n}";

#[quorate_testkit::test(
    "cluster setpriv corosync/cfg.h corosync/cmap.h corosync/cpg.h corosync/quorum.h"
)]
fn requests_on_open_connections_wait() {
    let mut program =
        CProgram::new("synchronization").source("tests/simulator/conformance/synchronization.c");
    for library in ["votequorum", "quorum", "cmap", "cfg", "cpg"] {
        program = program.link(library);
    }
    let program = program.flag("-pthread").build();
    let play = |cluster: &AnyCluster| {
        let path = program.to_str().expect("text");
        let mut running = cluster.start(1, &["env", path]);
        running.wait_printed("that it is ready", |text| text.contains("ready"));
        cluster.kill(3);
        let status = running.process.wait_for(LIMIT).expect("it ends");
        format!("{}{status}\n", running.text())
    };
    let real = Cluster::builder().nodes(3).quorum(DEVICE).start();
    let real = play(&AnyCluster::Real(real));
    assert!(
        real.contains("quorum_getquorate = CS_OK after the vote"),
        "{real}"
    );
    let shell = Shell::new("synchronization");
    let config = config_with(&shell, 3, DEVICE);
    let simulated = play(&AnyCluster::simulated("synchronization", &config));
    assert_same("calls", &real, &simulated);
}
