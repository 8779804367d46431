//! `cpg_finalize` in forked children. `forks.c` explains the steps, and prints those that fail.

use quorate_testkit::compare::run;
use quorate_testkit::{Cluster, Library, Load};

const NEEDS: &str = "cluster dropin mkfifo corosync/cpg.h";

fn failures(cluster: &Cluster, library: Library, steps: &str) -> String {
    let steps = Vec::from_iter(steps.split(' '));
    run(
        cluster.node(1),
        &super::program("forks"),
        &steps,
        library,
        Load::Path,
    )
}

#[quorate_testkit::test(NEEDS)]
fn finalize_in_child_leaves_its_group() {
    let cluster = Cluster::on_any_transport().start();
    for steps in [
        "init ( join members 1 finalize rejoin )",
        "init ( join finalize rejoin )",
        "init fd ( join echo finalize members 0 )",
        "init ( join leave finalize rejoin )",
        "init ( ( join members 1 finalize members 0 rejoin ) )",
        "init ( join members 1 daemon finalize members 0 )",
        "( init join members 1 daemon finalize members 0 )",
        "( init daemon join members 1 finalize rejoin )",
    ] {
        for library in Library::BOTH {
            assert_eq!(
                failures(&cluster, library, steps),
                "",
                "{library:?}: {steps}"
            );
        }
    }
}

/// The original closes the parent's connection.
#[quorate_testkit::test(NEEDS)]
fn finalize_in_child_keeps_parents_handle() {
    let cluster = Cluster::on_any_transport().start();
    let steps = "init ( join members 1 finalize ) members 0 query";
    assert_ne!(failures(&cluster, Library::Original, steps), "");
    for steps in [
        "init ( join finalize ) query join echo leave members 0 finalize",
        "init ( join finalize ) fd join echo finalize members 0",
        "init ( join finalize ) ( join echo finalize ) join ( finalize ) echo",
        "init ( finalize ) join echo",
        "( init join daemon ( finalize ) echo finalize members 0 )",
        "init ( join daemon ( finalize ) echo finalize members 0 )",
        "init join ( ( finalize ) finalize ) echo",
        "init ( join ( finalize ) echo finalize ) members 0 query",
    ] {
        assert_eq!(failures(&cluster, Library::Ours, steps), "", "{steps}");
    }
}

/// The descriptor would never report an event.
#[quorate_testkit::test(NEEDS)]
fn finalize_in_child_prevents_join_with_known_descriptor() {
    let cluster = Cluster::on_any_transport().start();
    let steps = "init fd ( join finalize ) query join rejoin";
    assert_eq!(
        failures(&cluster, Library::Ours, steps),
        "join CS_ERR_EXIST\n"
    );
}
