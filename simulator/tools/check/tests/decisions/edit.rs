//! Tests the plan and the verdict for an edit (`--from`).

use quorate_check::Procedure::{Nothing, Reload, Restart, Stages, Stop, Unknown};
use quorate_check::ReloadEffect::{Applied, Ignored, Refused};
use quorate_testkit::check_files::{DEVICE, File};

use crate::Check;

const RELOAD: &str = "corosync-cfgtool -R";
const ONE_LINK: &str = "nodelist.node.ring1_addr=";
const NEW_ADDRESS: &str = "nodelist.node.2.ring0_addr=10.0.0.13";

fn steps(old: &File, new: &File) -> String {
    let edit = Check::of_edit(old, new).verdict().edit.unwrap();
    edit.steps.join("\n")
}

#[test]
fn change_listed_in_manual_gets_its_usual_procedure() {
    for (before, change, effect, procedure) in [
        ("", "nodelist.node.0.name=m1", Applied, Reload),
        ("", "totem.token=2000", Applied, Reload),
        ("", ONE_LINK, Applied, Reload),
        ("", "nodelist.node.ring0_addr=", Applied, Stages),
        (DEVICE, "quorum.device.net.host=10.0.0.101", Ignored, Reload),
        ("", "quorum.wait_for_all=1", Ignored, Restart),
        ("", "totem.cluster_name=other", Ignored, Restart),
        ("", NEW_ADDRESS, Refused, Restart),
        (ONE_LINK, NEW_ADDRESS, Refused, Stages),
        ("", "totem.interface.1.mcastport=5415", Ignored, Stages),
        (ONE_LINK, "totem.transport=udpu", Ignored, Stop),
    ] {
        let old = File::of(3).with(before);
        let edit = Check::of_changes(&old, change).verdict().edit.unwrap();
        assert_eq!(edit.changes[0].reload, effect, "{change}");
        assert_eq!(edit.procedure, procedure, "{change}");
    }
}

#[test]
fn growth_that_outvotes_running_nodes_takes_stages() {
    // Three running nodes are a majority of five, but not of six or seven.
    for (nodes, procedure) in [(5, Reload), (6, Stages), (7, Stages)] {
        let verdict = Check::of_edit(&File::of(3), &File::of(nodes)).verdict();
        assert_eq!(verdict.edit.unwrap().procedure, procedure, "{nodes}");
    }
}

#[test]
fn node_with_as_many_votes_as_the_others_comes_and_goes_in_stages() {
    let two = File::of(2);
    for votes in [3, 10] {
        let heavy = File::of(3).with(&format!("nodelist.node.2.quorum_votes={votes}"));
        for (old, new) in [(&two, &heavy), (&heavy, &two)] {
            let verdict = Check::of_edit(old, new).verdict();
            assert_eq!(verdict.edit.unwrap().procedure, Stages, "{votes}");
        }
    }
}

#[test]
fn name_of_removed_node_is_quoted_in_command() {
    let old = File::of(4).with("nodelist.node.3.name=n4;reboot");
    let steps = steps(&old, &File::of(3));
    assert!(steps.contains("--remove 'n4;reboot'"), "{steps}");
}

#[test]
fn edit_not_known_to_keep_quorum_is_unsafe() {
    let three = File::of(3);
    let udpu = File::of(3).with(ONE_LINK).with("totem.transport=udpu");
    let edit = |changes| Check::of_changes(&three, changes);
    for (check, procedure, is_safe) in [
        (edit(""), Nothing, true),
        (edit("totem.join=60"), Reload, true),
        (edit("totem.join=60").down("n2,n3"), Reload, false),
        // Two running nodes are a majority afterwards, but not at the start.
        (
            Check::of_edit(&File::of(5), &three).down("n3,n4,n5"),
            Reload,
            false,
        ),
        (edit("totem.join=60 totem.netmtu=1400"), Unknown, false),
        (edit(NEW_ADDRESS).down("link0,link1"), Stop, false),
        (Check::of_edit(&udpu, &three), Stop, false),
    ] {
        let verdict = check.verdict();
        assert_eq!(verdict.advice, []);
        assert_eq!(verdict.is_safe(), is_safe, "{:#?}", verdict.edit);
        let plan = verdict.edit.unwrap();
        assert_eq!(plan.procedure, procedure);
        assert_eq!(
            plan.steps.is_empty(),
            matches!(procedure, Nothing | Unknown)
        );
    }
}

#[test]
fn version_too_low_for_each_stage_gets_advice() {
    const KEY: &str = "totem.config_version";
    // Proxmox writes the votes of every node. A new address takes one intermediate file.
    let old = File::with_votes(&[1; 3]).with(&format!("{ONE_LINK} {KEY}=7"));
    for (change, version, advised) in [
        ("", 7, None),
        ("totem.join=60", 6, Some("8")),
        ("totem.join=60", 7, Some("8")),
        ("totem.join=60", 8, None),
        (NEW_ADDRESS, 8, Some("9")),
        (NEW_ADDRESS, 9, None),
    ] {
        let changes = format!("{change} {KEY}={version}");
        let verdict = Check::of_changes(&old, &changes).verdict();
        let advice = verdict.advice.iter().find(|advice| advice.key == KEY);
        let fix = advice.map(|advice| advice.fix[KEY].as_deref().unwrap());
        assert_eq!(fix, advised, "{changes}");
    }
}

#[test]
fn preconditions_of_edit_precede_reload() {
    let encrypted = |nodes| File::of(nodes).with("totem.secauth=on");
    for (old, new, precondition) in [
        (
            File::of(3),
            encrypted(3),
            "copy the same key to /etc/corosync/authkey",
        ),
        (
            encrypted(3),
            encrypted(3).with("totem.keyfile=/etc/next"),
            "copy the same key to /etc/next",
        ),
        (encrypted(3), encrypted(4), "copy the cluster's key"),
        (File::of(3).with(ONE_LINK), File::of(3), "UDP port 5406"),
        (
            File::of(4),
            File::of(4).with(DEVICE).with("quorum.device.net.tls=on"),
            "certificates",
        ),
    ] {
        let steps = steps(&old, &new);
        let (before, _) = steps.split_once(RELOAD).unwrap();
        assert!(before.contains(precondition), "{steps}");
    }
}

#[test]
fn reload_of_encryption_is_preceded_by_warning() {
    let old = File::of(3).with(ONE_LINK).with("totem.secauth=on");
    for (change, is_warned) in [
        ("totem.crypto_cipher=aes128", true),
        ("totem.keyfile=/etc/next", true),
        ("totem.secauth=off", true),
        ("totem.secauth=off totem.transport=udpu", false),
        ("totem.token=2000", false),
    ] {
        let edit = Check::of_changes(&old, change).verdict().edit.unwrap();
        let (precautions, _) = edit.precautions_and_rest();
        let has_warning = precautions
            .iter()
            .any(|it| it.text.contains("drops a node"));
        assert_eq!(has_warning, is_warned, "{change}");
    }
}

#[test]
fn new_token_with_knet_takes_second_reload() {
    let growing = |nodes| File::of(nodes).with("totem.token_coefficient=");
    let udpu = || File::of(3).with("nodelist.node.ring1_addr= totem.transport=udpu");
    for (old, new, reloads) in [
        (File::of(3), File::of(3).with("totem.token=2000"), 2),
        (growing(3), growing(4), 2),
        (File::of(3), File::of(3).with("totem.join=60"), 1),
        (udpu(), udpu().with("totem.token=2000"), 1),
    ] {
        let steps = steps(&old, &new);
        assert_eq!(steps.matches(RELOAD).count(), reloads, "{steps}");
    }
}
