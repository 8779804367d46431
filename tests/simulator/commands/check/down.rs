//! `quorate check --down`.

use std::fs;

use quorate_testkit::Suite;
use quorate_testkit::check_files::{DEVICE, File, LMS, check, texts};
use quorate_testkit::command::{errors, printed, quorate};

use super::from::{assert_procedure, edit_json, with_edit};

#[quorate_testkit::test]
fn summary_counts_only_running_parts_and_its_scenarios_pass() {
    for (file, down, statement) in [
        (File::of(5), "n5", "survives any 1 node"),
        (
            File::of(5),
            "4,n5",
            "the loss of any node stops the cluster",
        ),
        (File::of(3), "n1,n2", "the cluster has no quorum now"),
        (
            File::of(3),
            "link1",
            "the loss of the only link stops the cluster",
        ),
        (File::of(3), "link0,link1", "the cluster has no quorum now"),
        (
            File::of(2).with("quorum.two_node=1"),
            "n2",
            "after a reboot of n1, or a restart of corosync there, the cluster has no quorum without n2",
        ),
        (File::of(4).with(DEVICE), "n1", "survives any 1 node"),
        (
            File::of(4).with(DEVICE),
            "n1,device",
            "the loss of any node stops the cluster",
        ),
        (
            File::of(3).with(DEVICE).with(LMS),
            "device",
            "the loss of any node stops the cluster",
        ),
        (
            File::of(2).with(DEVICE),
            "n2",
            "without the quorum device, the cluster stops",
        ),
        (
            File::of(2)
                .with(DEVICE)
                .with("quorum.device.net.host=10.0.0.2"),
            "n2",
            "the cluster has no quorum now",
        ),
    ] {
        let shell = with_edit(&file, &file);
        let verdict = edit_json(&shell, &["--down", down, "--scenarios", "rows"]);
        let summary = texts(&verdict["summary"], "text");
        assert!(summary.contains(&statement), "{down}: {summary:#?}");
        let files = fs::read_dir(shell.path("rows")).unwrap();
        let mut rows = Vec::from_iter(files.map(|file| file.unwrap().path()));
        rows.retain(|file| file.extension().unwrap() == "toml");
        let has_quorum = !statement.contains("no quorum now");
        assert!(!has_quorum || !rows.is_empty(), "{down}: no scenario");
        for row in rows {
            printed(&quorate(&["--scenario".as_ref(), row.as_os_str()]));
        }
    }
}

/// The procedure for an edit. "repair" says that the failed part must return first.
#[quorate_testkit::test_table]
fn procedures(suite: &mut Suite) {
    const KEEPS_QUORUM: bool = true;
    const LOSES_QUORUM: bool = false;
    let mut case = |name: &str, old: File, edit: &'static str, down, (procedure, keeps_quorum)| {
        suite.test(&format!("procedure/{name}"), move || {
            let shell = with_edit(&old, &old.clone().with(edit));
            assert_procedure(&shell, &["--down", down], procedure, Some(keeps_quorum));
        });
    };
    let (reload, repair) = (("reload", KEEPS_QUORUM), ("repair", LOSES_QUORUM));
    let three = || File::of(3);
    case("new_token", three(), "totem.token=2000", "n3", reload);

    let mode = "totem.link_mode=active";
    case("no_node_to_spare_for_restart", three(), mode, "n3", repair);
    let restart = ("restart", KEEPS_QUORUM);
    case("node_to_spare", File::of(5), mode, "n3", restart);

    let [drop_n2, drop_n3] = ["nodelist.node.1=", "nodelist.node.2="];
    case("failed_node_is_removed", three(), drop_n3, "n3", reload);
    case("running_node_is_removed", three(), drop_n2, "n3", repair);
    let (both, late) = (
        "nodelist.node.1= nodelist.node.2=",
        ("reload", LOSES_QUORUM),
    );
    case("failed_majority_is_removed", three(), both, "n2,n3", late);

    let [drop_0, drop_1] = ["nodelist.node.ring0_addr=", "nodelist.node.ring1_addr="];
    case("failed_link_is_removed", three(), drop_1, "link1", reload);
    case("working_link_is_removed", three(), drop_0, "link1", repair);

    let moved = "nodelist.node.2.ring0_addr=10.0.0.13";
    let (stages, stop) = (("stages", KEEPS_QUORUM), ("stop", LOSES_QUORUM));
    case("only_working_link_moves", three(), moved, "link1", stages);
    case("no_link_works", three(), moved, "link0,link1", stop);

    let pair = || File::of(2).with(DEVICE);
    let host = "quorum.device.net.host=10.0.0.101";
    case("failed_device_moves", pair(), host, "device", reload);
    case("needed_device_moves", pair(), host, "n2", repair);
}

/// pmxcfs takes a file only with quorum.
#[quorate_testkit::test]
fn steps_restore_quorum_before_proxmox_gets_the_file() {
    let heavy = File::of(2).with("nodelist.node.0.quorum_votes=2");
    for (old, words) in [
        (
            File::of(2),
            [
                "run 'pvecm expected 1' on n1",
                "copy new.conf",
                "crm_node --force --remove n2",
            ],
        ),
        (
            heavy,
            [
                "copy to /etc/corosync/corosync.conf",
                "start corosync",
                "save new.conf as /etc/pve/corosync.conf",
            ],
        ),
    ] {
        let [old, new] = [old, File::of(1)].map(|file| file.with("totem.config_version=1"));
        let verdict = edit_json(&with_edit(&old, &new), &["--down", "n2"]);
        let steps = verdict["edit"]["steps"].to_string();
        assert!(
            words
                .map(|part| steps.find(part).expect(&steps))
                .is_sorted(),
            "{steps}"
        );
        // The version has not risen, but the advice must not claim that Proxmox refuses the file.
        let advice = verdict["advice"].to_string();
        assert!(
            advice.contains("not risen") && !advice.contains("Proxmox"),
            "{advice}"
        );
    }
}

#[quorate_testkit::test]
fn moved_node_is_brought_back() {
    let shell = with_edit(
        &File::of(3),
        &File::of(3).with("nodelist.node.2.ring0_addr=10.0.0.13"),
    );
    let summary = edit_json(&shell, &["--down", "n3"])["edit"]["summary"].to_string();
    for words in ["start corosync on n3", "stonith_admin --confirm"] {
        assert!(summary.contains(words), "{summary}");
    }
}

#[quorate_testkit::test]
fn unknown_name_is_usage_error() {
    for (down, message) in [
        (
            "n4",
            "no 'n4'; expected a node id or one of n1, n2, n3, link0, link1",
        ),
        ("link2", "no 'link2'"),
        ("device", "no 'device'"),
        ("", "no ''"),
        ("1,2,3", "at least one node must run"),
    ] {
        let output = check(&File::of(3).text(), &["--down", down]);
        assert_eq!(output.status.code(), Some(64));
        assert!(errors(&output).contains(message), "{}", errors(&output));
    }
}
