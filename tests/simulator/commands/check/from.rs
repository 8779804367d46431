//! `quorate check --from`. `conformance/check_edits.rs` compares its answers with real daemons.

use std::fs;
use std::process::{Command, Output};

use quorate_testkit::Shell;
use quorate_testkit::check_files::{DEVICE, File, list, texts};
use quorate_testkit::command::{errors, executable, printed, quorate};
use serde_json::{Value, json};

/// `old.conf` and `new.conf` in a directory.
pub(crate) fn with_edit(old: &File, new: &File) -> Shell {
    let shell = Shell::new("edit");
    for (name, file) in [("old.conf", old), ("new.conf", new)] {
        shell.write(name, file.text());
    }
    shell
}

pub(crate) fn check_edit(shell: &Shell, options: &[&str]) -> Output {
    let mut command = Command::new(executable());
    command
        .args(["check", "--other-machine", "new.conf", "--from", "old.conf"])
        .args(options);
    command
        .current_dir(shell.directory())
        .output()
        .expect("quorate starts")
}

pub(crate) fn edit_json(shell: &Shell, options: &[&str]) -> Value {
    let output = check_edit(shell, &[options, &["--json"]].concat());
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{}", errors(&output)))
}

/// Also requires that the text, the JSON and the scenario have the same steps, and that the scenario passes.
pub(crate) fn assert_procedure(
    shell: &Shell,
    options: &[&str],
    procedure: &str,
    keeps_quorum: Option<bool>,
) {
    let verdict = edit_json(shell, &[options, &["--scenarios", "rows"]].concat());
    let edit = &verdict["edit"];
    assert_eq!(
        (&edit["procedure"], &edit["keeps_quorum"]),
        (&json!(procedure), &json!(keeps_quorum)),
        "{edit:#}"
    );
    let is_safe =
        verdict["advice"] == json!([]) && (keeps_quorum == Some(true) || procedure == "nothing");
    let strict = check_edit(shell, &[options, &["--strict"]].concat());
    assert_eq!(strict.status.code(), Some(i32::from(!is_safe)), "{edit:#}");

    let scenario = shell.path("rows/00-edit.toml");
    let written = fs::read_to_string(&scenario).unwrap_or_default();
    let comments = Vec::from_iter(written.lines().filter_map(|line| line.strip_prefix("# ")));
    let steps = (1..).zip(list(&edit["steps"]));
    assert_eq!(
        comments,
        Vec::from_iter(
            steps.map(|(number, step)| format!("{number}. {}", one_line(step.as_str().unwrap())))
        )
    );
    assert_eq!(
        comments.is_empty(),
        ["nothing", "repair", "unknown"].contains(&procedure)
    );
    if let Some(last) = comments.last() {
        assert!(last.contains("corosync-quorumtool -s"), "{last}");
        assert!(one_line(&String::from_utf8_lossy(&strict.stdout)).contains(&comments.join(" ")));
        printed(&quorate(&["--scenario".as_ref(), scenario.as_os_str()]));
    }
}

/// The text in one line.
fn edit_text(shell: &Shell) -> String {
    one_line(&printed(&check_edit(shell, &[])))
}

fn one_line(text: &str) -> String {
    Vec::from_iter(text.split_whitespace()).join(" ")
}

#[quorate_testkit::test]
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
        (edited("totem.crypto_model=openssl"), "reload", Some(false)),
        (edited("totem.crypto_cipher=aes128"), "reload", Some(false)),
        ((three(), sized(5)), "reload", Some(true)),
        ((three(), sized(7)), "stages", Some(true)),
        ((sized(5), three()), "reload", Some(true)),
        ((sized(7), three()), "stages", Some(true)),
        ((sized(4), sized(4).with(DEVICE)), "reload", Some(true)),
        (edited("quorum.wait_for_all=1"), "restart", Some(true)),
        (edited(renumbered), "restart", Some(true)),
        (
            (sized(2), sized(2).with("quorum.wait_for_all=1")),
            "stop",
            Some(false),
        ),
        ((three(), sized(5).with(renumbered)), "stages", Some(true)),
        ((single(), single().with(renumbered)), "stages", Some(true)),
        (
            (File::of(3), three().with(renumbered)),
            "stages",
            Some(false),
        ),
        ((sized(1), sized(2)), "stages", Some(true)),
        (
            (
                sized(2).with(DEVICE),
                sized(2).with("quorum.two_node=1 nodelist.node.1.ring0_addr=10.0.0.12"),
            ),
            "stages",
            Some(true),
        ),
        (
            (
                sized(4).with("quorum.auto_tie_breaker=1"),
                sized(4).with(DEVICE),
            ),
            "stages",
            Some(true),
        ),
        (edited("nodelist.node.ring1_addr="), "reload", Some(true)),
        (edited("nodelist.node.ring0_addr="), "stages", Some(true)),
        (edited("totem.netmtu=1400"), "unknown", None),
        (edited("quorum.provider="), "unknown", None),
        (
            (
                single(),
                single().with("totem.secauth= totem.transport=udpu logging.debug=on"),
            ),
            "stop",
            Some(false),
        ),
    ] {
        assert_procedure(&with_edit(&old, &new), &[], procedure, keeps_quorum);
    }
}

#[quorate_testkit::test]
fn common_edits_get_procedure() {
    let old = File::of(4).with(DEVICE).with("totem.secauth=on");
    for (change, procedure) in [
        ("totem.interface.1.knet_link_priority=9", "reload"),
        ("totem.interface.0.mcastport=5405", "reload"),
        ("totem.interface.0.mcastport=5415", "stages"),
        ("logging.debug=on logging.to_syslog=no", "reload"),
        ("nodelist.node.0.name=m1", "reload"),
        ("quorum.device.net.host=10.0.0.101", "reload"),
        ("totem.cluster_name=other", "stages"),
        ("totem.cluster_name=other quorum.device=", "restart"),
    ] {
        assert_procedure(
            &with_edit(&old, &old.clone().with(change)),
            &[],
            procedure,
            Some(true),
        );
    }
}

#[quorate_testkit::test]
fn intermediate_file_keeps_layout_and_gets_own_version() {
    let extra = b"# caf\xe9 {\nuidgid {\n\tuid: only-there\n}\nlogging {\n\tlogger_subsys {\n\t\tsubsys: QUORUM\n\t}\n}\n";
    let text = |file: &File| [&extra[..], file.text().as_bytes()].concat();
    let old = File::with_votes(&[1; 3])
        .with("nodelist.node.ring1_addr= totem.config_version=7 quorum.expected_votes=3");
    let moved = |version| {
        old.clone().with(&format!(
            "nodelist.node.1.ring0_addr=10.0.0.12 totem.config_version={version}"
        ))
    };
    let shell = with_edit(&old, &old);
    shell.write("old.conf", text(&old));
    shell.write("new.conf", text(&moved(9)));
    assert_procedure(&shell, &[], "stages", Some(true));
    let without = old
        .clone()
        .with("nodelist.node.1= totem.config_version=8 quorum.expected_votes=2");
    assert_eq!(
        fs::read(shell.path("rows/stage-1.conf")).unwrap(),
        text(&without)
    );

    let verdict = edit_json(&with_edit(&old, &moved(8)), &[]);
    assert!(
        texts(&verdict["advice"], "change").contains(&"set it to 9"),
        "{verdict}"
    );
}

#[quorate_testkit::test]
fn made_up_address_is_neither_shown_nor_compared() {
    let pair = |first, second| {
        File::of(2).with(&format!(
            "nodelist.node.0.ring0_addr={first} nodelist.node.1.ring0_addr={second}"
        ))
    };
    let old = pair("n1.invalid", "n2.invalid");
    for (new, says) in [
        (pair("10.0.0.1", "10.0.0.2"), "--hosts FILE"),
        (pair("n1.invalid", "m2.invalid"), "--hosts FILE"),
        (pair("n1.invalid", "fd00::2"), "--hosts FILE"),
        (
            pair("n1.invalid", "n1.invalid"),
            "both have the address n1.invalid",
        ),
        (
            pair("N1.invalid", "n2.invalid").with("totem.join=60"),
            "What to do: reload",
        ),
    ] {
        let shell = with_edit(&old, &new);
        let all = format!("{} {}", edit_text(&shell,), edit_json(&shell, &[]));
        assert!(
            all.contains(says) && !all.contains("198.1") && !all.contains("is refused"),
            "{all}"
        );
    }
    let shell = with_edit(
        &old,
        &pair("10.0.0.1", "10.0.0.2").with("totem.config_version=2"),
    );
    shell.write("hosts", "10.0.0.1 n1.invalid\n10.0.0.2 n2.invalid\n");
    assert_procedure(&shell, &["--hosts", "hosts"], "reload", Some(true));
}

#[quorate_testkit::test]
fn key_that_was_not_compared_is_unknown() {
    let old = File::of(4).with(DEVICE);
    for change in ["totem.netmtu=1400", "totem.new=1"] {
        let shell = with_edit(&old, &old.clone().with(change).with("totem.token=2000"));
        let edit = &edit_json(&shell, &[])["edit"];
        let mut effects = texts(&edit["changes"], "reload");
        effects.sort_unstable();
        assert_eq!(
            (effects, &edit["procedure"]),
            (vec!["applied", "unknown"], &json!("unknown")),
            "{change}"
        );
        assert!(
            edit_text(&shell,).contains("What to do: unknown"),
            "{change}"
        );
    }
}

#[quorate_testkit::test]
fn version_that_has_not_risen_gets_advice() {
    let file = |version| File::of(3).with(&format!("totem.config_version={version}"));
    for (version, has_risen) in [(8, true), (7, false), (6, false)] {
        let verdict = edit_json(
            &with_edit(&file(7), &file(version).with("totem.token=2000")),
            &[],
        );
        assert_eq!(
            verdict["edit"]["config_version"],
            json!({"old": 7, "new": version, "has_risen": has_risen})
        );
        assert_eq!(
            texts(&verdict["advice"], "key").contains(&"totem.config_version"),
            !has_risen
        );
    }
    // A node that restarted with the lower version would not stay.
    let lower = with_edit(
        &file(7),
        &file(6).with("nodelist.node.2.ring0_addr=10.0.0.13"),
    );
    assert_eq!(edit_json(&lower, &[])["edit"]["procedure"], "stages");
}

#[quorate_testkit::test]
fn restart_warns_of_fencing() {
    let words = |change| edit_text(&with_edit(&File::of(3), &File::of(3).with(change)));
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

#[quorate_testkit::test]
fn refused_files_are_named() {
    let (good, bad) = (File::of(3), File::of(3).with("totem.token=soon"));
    let output = check_edit(&with_edit(&bad, &good), &[]);
    assert_eq!(output.status.code(), Some(64));
    assert!(errors(&output).contains("old.conf:"), "{}", errors(&output));
    let shell = with_edit(&good, &bad);
    assert_eq!(check_edit(&shell, &[]).status.code(), Some(2));
    assert_eq!(edit_json(&shell, &[]).get("edit"), None);
}
