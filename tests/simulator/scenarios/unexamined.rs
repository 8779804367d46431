//! A green run says what it has not examined, such as the overlaps of a quorum device.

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
        "cluster.config = 'corosync.conf'\nexpect.allow = ['no-connection']",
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

#[quorate_testkit::test("corosync-cmapctl")]
fn client_alone_is_reported() {
    let shell = shell();
    shell.write("s.toml", "cluster.nodes = 1\nprogram = [{ command = 'sleep 1d' }, { command = 'corosync-cmapctl >/dev/null', client = true }]");
    shell.expect(
        "quorate run -q --scenario s.toml",
        0,
        &["only a program with `client = true` connected"],
    );
}

#[quorate_testkit::test]
fn phase_has_date_of_node() {
    let shell = shell();
    let scenario = r#"invariant = { command = 'sh recent.sh', nodes = [1, 2] }
        progress = 'sh recent.sh'
        cluster.nodes = 2
        setup = [{ clock_step = { node = 1, by = '-10m' } }]
        step = [{ after = '1s', clock_step = { node = 2, by = '+10m' } }]"#;
    shell.write("s.toml", scenario);
    shell.write("recent.sh", "read -r _ since < $QUORATE_PHASE_FILE; age=$(($(date +%s) - ${since%.*})); [ ${age#-} -lt 100 ]");
    assert_eq!(shell.expect("quorate run -q --scenario s.toml", 0, &[]), "");
}
