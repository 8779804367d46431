//! `qdevice`: a quorum device can let two partitions be quorate at once.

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
fn search_tolerates_overlaps() {
    let shell = shell();
    shell.write(
        "s.toml",
        indoc! {"
            cluster.config = 'corosync.conf'
            expect.allow = ['no-connection']"},
    );
    shell.expect("quorate search --scenario s.toml --seed 1 --runs 100 --operations partition,qdevice -- sleep 1d", 0, &["qdevice"]);
    // Without its word, the same overlap is a failure.
    shell.expect("sed s/device-overlap/abort/ device-dies.toml > strict.toml; quorate run -q --stop-at-end --scenario strict.toml -- sleep 1d", 123, &["violations"]);
}

#[quorate_testkit::test("cluster corosync-qdevice corosync-qnetd corosync-quorumtool setpriv")]
fn real_daemons_warn_of_overlap_unless_it_is_allowed() {
    let shell = shell();
    let run = "quorate run -q --real --stop-at-end --scenario device-dies.toml -- sleep 1d";
    assert_eq!(shell.expect(run, 0, &[]), "");
    shell.expect(
        &format!("sed -i s/device-overlap/abort/ device-dies.toml; {run}"),
        0,
        &[OVERLAP],
    );
}
