//! Programs with the original libcpg receive the same events in the same order in a real and a
//! simulated cluster.

mod stream;

use std::path::PathBuf;

use quorate_testkit::command::{config, printed, simulated};
use quorate_testkit::compare::assert_same;
use quorate_testkit::{CProgram, Cluster, Shell};

use super::start_steady;

const NEEDS: &str = "cluster user-namespaces corosync/cpg.h";

fn program(name: &str) -> PathBuf {
    CProgram::new(&format!("cpg-{name}"))
        .source(&format!("tests/dropin/cpg/{name}.c"))
        .link("cpg")
        .build()
}

/// Every function, with success and errors.
#[quorate_testkit::test(NEEDS)]
fn calls_return_same() {
    let program = program("calls");
    let shell = Shell::new("groups");
    for nodes in [1, 3] {
        let config = config(&shell, nodes);
        let cluster = start_steady(Cluster::builder().nodes(nodes));
        // The last section leaves state in the real cluster.
        for section in [
            "handles",
            "names",
            "states",
            "fragments",
            "iterations",
            "two_connections",
            "stale_members",
        ] {
            let command = cluster.node(1).command(&program).with_args([section]);
            let real = printed(&{ command }.output().expect("it runs"));
            let simulated = printed(&simulated(
                &config,
                &[program.as_os_str(), section.as_ref()],
            ));
            assert_same(&format!("{section}, {nodes} nodes"), &real, &simulated);
            assert!(real.lines().count() > 8, "{section} printed {real}");
        }
    }
}
