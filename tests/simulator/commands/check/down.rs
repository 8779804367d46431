//! `quorate check --down`.

use std::fs;

use quorate_testkit::check_files::{DEVICE, File, LMS, check, texts};
use quorate_testkit::command::{errors, printed, quorate};

use super::from::{assert_procedure, edit_json, with_edit};

#[quorate_testkit::test]
fn table_starts_from_failures() {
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
        let rows = fs::read_dir(shell.path("rows")).unwrap();
        for row in rows
            .map(|row| row.unwrap().path())
            .filter(|row| row.extension().unwrap() == "toml")
        {
            printed(&quorate(&["--scenario".as_ref(), row.as_os_str()]));
        }
    }
}

#[quorate_testkit::test]
fn procedure_starts_from_failures() {
    let pair = || File::of(2).with(DEVICE);
    for (old, change, down, procedure, keeps_quorum) in [
        (File::of(3), "totem.token=2000", "n3", "reload", true),
        (File::of(3), "totem.link_mode=active", "n3", "repair", false),
        (File::of(5), "totem.link_mode=active", "n3", "restart", true),
        (File::of(3), "nodelist.node.2=", "n3", "reload", true),
        (File::of(3), "nodelist.node.1=", "n3", "repair", false),
        (
            File::of(3),
            "nodelist.node.1= nodelist.node.2=",
            "n2,n3",
            "reload",
            false,
        ),
        (
            File::of(3),
            "nodelist.node.ring1_addr=",
            "link1",
            "reload",
            true,
        ),
        (
            File::of(3),
            "nodelist.node.ring0_addr=",
            "link1",
            "repair",
            false,
        ),
        (
            File::of(3),
            "nodelist.node.2.ring0_addr=10.0.0.13",
            "link1",
            "stages",
            true,
        ),
        (
            File::of(3),
            "nodelist.node.2.ring0_addr=10.0.0.13",
            "link0,link1",
            "stop",
            false,
        ),
        (
            pair(),
            "quorum.device.net.host=10.0.0.101",
            "device",
            "reload",
            true,
        ),
        (
            pair(),
            "quorum.device.net.host=10.0.0.101",
            "n2",
            "repair",
            false,
        ),
    ] {
        let shell = with_edit(&old, &old.clone().with(change));
        assert_procedure(&shell, &["--down", down], procedure, Some(keeps_quorum));
    }
}

/// pmxcfs takes a file only with quorum, and takes it even if its version is unchanged.
#[quorate_testkit::test]
fn steps_give_proxmox_the_file() {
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
