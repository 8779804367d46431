//! `quorate check --from`. `conformance/check_edits.rs` compares its answers with real daemons.

use std::fs;
use std::process::{Command, Output};

use quorate_testkit::command::{errors, executable, printed, quorate};
use quorate_testkit::{Scratch, Suite, add_tests};
use serde_json::{Value, json};

use super::check_files::{DEVICE, File, texts};

pub(crate) fn run_all(suite: &mut Suite) {
    add_tests!(
        suite,
        [
            procedure_and_quorum_follow_from_changes,
            key_that_was_not_compared_is_unknown,
            version_that_has_not_risen_gets_advice,
            restart_warns_of_fencing,
            refused_files_are_named,
        ]
    );
}

/// `old.conf` and `new.conf` in a directory.
pub(crate) struct Files {
    pub(crate) scratch: Scratch,
}

impl Files {
    pub(crate) fn new(old: &File, new: &File) -> Self {
        let scratch = Scratch::new("edit");
        for (name, file) in [("old.conf", old), ("new.conf", new)] {
            fs::write(scratch.path().join(name), file.text()).expect("the file can be written");
        }
        Self { scratch }
    }

    fn check(&self, options: &[&str]) -> Output {
        let mut command = Command::new(executable());
        command
            .args(["check", "--other-machine", "new.conf", "--from", "old.conf"])
            .args(options);
        command
            .current_dir(self.scratch.path())
            .output()
            .expect("quorate starts")
    }

    pub(crate) fn json(&self, options: &[&str]) -> Value {
        let output = self.check(&[options, &["--json"]].concat());
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{}", errors(&output)))
    }

    /// The text in one line.
    fn words(&self) -> String {
        Vec::from_iter(printed(&self.check(&[])).split_whitespace()).join(" ")
    }
}

fn procedure_and_quorum_follow_from_changes() {
    let three = || File::of(3).with("totem.secauth=on");
    let edited = |changes| (three(), three().with(changes));
    let sized = |nodes| File::of(nodes).with("totem.secauth=on");
    let single = || three().with("nodelist.node.ring1_addr=");
    let renumbered = "nodelist.node.2.ring0_addr=10.0.0.13";
    for ((old, new), procedure, keeps_quorum) in [
        (edited(""), "nothing", None),
        (edited("nodelist.node.0.quorum_votes=1"), "nothing", None),
        (edited("totem.token=2000"), "reload", Some(true)),
        ((three(), sized(5)), "reload", Some(true)),
        ((three(), sized(7)), "reload", Some(false)),
        ((sized(5), three()), "reload", Some(true)),
        ((sized(7), three()), "reload", Some(false)),
        ((sized(4), sized(4).with(DEVICE)), "reload", Some(true)),
        (edited("quorum.wait_for_all=1"), "restart", Some(true)),
        (edited(renumbered), "restart", Some(true)),
        (
            (sized(2), sized(2).with("quorum.wait_for_all=1")),
            "restart",
            Some(false),
        ),
        ((three(), sized(5).with(renumbered)), "stop", Some(false)),
        ((single(), single().with(renumbered)), "stop", Some(false)),
        (
            (
                single(),
                single().with("totem.secauth= totem.transport=udpu logging.debug=on"),
            ),
            "stop",
            Some(false),
        ),
    ] {
        let files = Files::new(&old, &new);
        let verdict = files.json(&["--scenarios", "rows"]);
        let edit = &verdict["edit"];
        assert_eq!(
            (&edit["procedure"], &edit["keeps_quorum"]),
            (&json!(procedure), &json!(keeps_quorum)),
            "{edit}"
        );
        let is_safe = verdict["advice"] == json!([]) && keeps_quorum != Some(false);
        assert_eq!(
            files.check(&["--strict"]).status.code(),
            Some(i32::from(!is_safe)),
            "{edit}"
        );
        let scenario = files.scratch.path().join("rows/00-edit.toml");
        assert_eq!(scenario.exists(), keeps_quorum.is_some());
        if scenario.exists() {
            printed(&quorate(&["--scenario".as_ref(), scenario.as_os_str()]));
        }
    }
}

fn key_that_was_not_compared_is_unknown() {
    let old = File::of(4).with(DEVICE);
    for change in [
        "totem.netmtu=1400",
        "totem.cluster_name=other",
        "nodelist.node.0.name=m1",
        "quorum.device.timeout=5000",
        "totem.new=1",
    ] {
        let files = Files::new(&old, &old.clone().with(change).with("totem.token=2000"));
        let edit = &files.json(&[])["edit"];
        let mut effects = texts(&edit["changes"], "reload");
        effects.sort_unstable();
        assert_eq!(
            (effects, &edit["procedure"]),
            (vec!["applied", "unknown"], &json!("unknown")),
            "{change}"
        );
        assert!(files.words().contains("What to do: unknown"), "{change}");
    }
}

fn version_that_has_not_risen_gets_advice() {
    let file = |version| File::of(3).with(&format!("totem.config_version={version}"));
    for (version, has_risen) in [(8, true), (7, false), (6, false)] {
        let verdict = Files::new(&file(7), &file(version).with("totem.token=2000")).json(&[]);
        assert_eq!(
            verdict["edit"]["config_version"],
            json!({"old": 7, "new": version, "has_risen": has_risen})
        );
        assert_eq!(
            texts(&verdict["advice"], "key").contains(&"totem.config_version"),
            !has_risen
        );
    }
    // A node with the lower version does not stay.
    let lower = Files::new(
        &file(7),
        &file(6).with("nodelist.node.2.ring0_addr=10.0.0.13"),
    );
    assert_eq!(lower.json(&[])["edit"]["keeps_quorum"], false);
}

fn restart_warns_of_fencing() {
    let words = |change| Files::new(&File::of(3), &File::of(3).with(change)).words();
    let restart = words("quorum.wait_for_all=1");
    for part in [
        "quorum.wait_for_all is set to 1: a reload ignores it",
        "can fence",
        "pcs cluster stop",
        "pve-ha-lrm",
        "survives any 1 node",
    ] {
        assert!(restart.contains(part), "{part}: {restart}");
    }
    assert!(!words("totem.token=2000").contains("can fence"));
}

fn refused_files_are_named() {
    let (good, bad) = (File::of(3), File::of(3).with("totem.token=soon"));
    let output = Files::new(&bad, &good).check(&[]);
    assert_eq!(output.status.code(), Some(64));
    assert!(errors(&output).contains("old.conf:"), "{}", errors(&output));
    let files = Files::new(&good, &bad);
    assert_eq!(files.check(&[]).status.code(), Some(2));
    assert_eq!(files.json(&[]).get("edit"), None);
}
