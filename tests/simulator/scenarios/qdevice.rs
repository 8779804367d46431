//! `qdevice`: a run reports that a quorum device has let two partitions be quorate at once.

use indoc::indoc;
use quorate_testkit::{Shell, source_root};

const OVERLAP: &str = "not examined: only one side acts: two partitions were quorate at once";

fn shell() -> Shell {
    let shell = Shell::new("unexamined");
    let examples = source_root().join("examples/device-overlap");
    shell.expect(&format!("cp {examples:?}/* ."), 0, &[]);
    shell
}

#[quorate_testkit::test]
fn search_reaches_overlaps() {
    let shell = shell();
    shell.write(
        "s.toml",
        indoc! {"
            cluster.config = 'corosync.conf'
            expect.allow = ['no-connection']"},
    );
    shell.expect("quorate search --scenario s.toml --seed 1 --runs 100 --operations partition,qdevice -- sleep 1d", 0, &[OVERLAP]);
}

#[quorate_testkit::test("cluster corosync-qdevice corosync-qnetd corosync-quorumtool setpriv")]
fn real_daemons_report_overlap_and_rules() {
    let rules = [
        OVERLAP,
        "each program connects",
        "each program reconnects",
        "each program reads its events",
    ];
    shell().expect(
        "quorate run -q --real --stop-at-end --scenario device-dies.toml -- sleep 1d",
        0,
        &rules,
    );
}
