//! `quorate check` on slips in a file, and on texts that are not a corosync.conf.

use std::fs;
use std::process::Command;

use quorate_testkit::Shell;
use quorate_testkit::check_files::{DEVICE, File, json, texts};
use quorate_testkit::command::{errors, executable, printed, quorate};
use serde_json::json;

fn with_address(address: &str) -> String {
    File::of(3).text().replace("10.0.0.3", address)
}

#[quorate_testkit::test("cluster")]
fn text_that_is_no_host_name_is_refused_as_by_corosync() {
    let shell = Shell::new("address");
    let file = shell.path("corosync.conf");
    for address in [
        "192.0.2.313",
        "192.0.2.13/24",
        "192.0.2,13",
        "192.0.2..13",
        "192.0.2.13.5",
        "192.0.2.13 # the new one",
        "192.0.2.13:5405",
        "[2001:db8::3]",
        "2001:db8:::3",
        "2001:db8::3%eth0",
        "\"n3\"",
        "<address>",
    ] {
        let text = with_address(address) + "logging {\nto_stderr: yes\n}\n";
        let verdict = json(&text, &[]);
        assert!(
            texts(&verdict["errors"], "reason")[0].contains("cannot be a host name"),
            "{address}: {verdict}"
        );
        fs::write(&file, text).expect("the file can be written");
        // Without a network, no name server is asked.
        let mut judge = Command::new("unshare");
        judge
            .args([
                "--net",
                "--uts",
                "sh",
                "-c",
                "hostname n1 && corosync -t -c \"$0\"",
            ])
            .arg(&file);
        let said = errors(&judge.output().expect("unshare starts"));
        assert!(
            said.contains(texts(&verdict["errors"], "corosync")[0]),
            "{address}: {said}"
        );
    }
}

#[quorate_testkit::test]
fn host_names_get_addresses_and_placeholders_advice() {
    for (name, is_slip) in [
        ("n3.invalid", false),
        ("pve_3.invalid.", false),
        ("100.x.x.x", true),
        ("10.0.0.1O", true),
    ] {
        let verdict = json(&with_address(name), &[]);
        assert_eq!(verdict["valid"], true, "{name}");
        assert_eq!(
            texts(&verdict["advice"], "key").contains(&"nodelist.node.2.ring0_addr"),
            is_slip,
            "{name}"
        );
    }
    let device = File::of(2)
        .with(DEVICE)
        .with("quorum.device.net.host=10.0.0.300")
        .json();
    assert_eq!(device["failures"]["device_votes"], 0);
}

fn link_local(file: &File) -> String {
    let mut text = file.text();
    for id in 1..=3 {
        text = text.replace(&format!("10.0.0.{id}"), &format!("fe80::{id}%eno1"));
        text = text.replace(&format!("10.0.1.{id}"), &format!("fe80::1:{id}%eno2"));
    }
    text
}

#[quorate_testkit::test]
fn link_local_addresses_share_first_interface() {
    let verdict = json(&link_local(&File::of(3)), &[]);
    assert!(
        texts(&verdict["advice"], "reason")[0].contains("first interface"),
        "{verdict}"
    );
    let summary = texts(&verdict["summary"], "text");
    assert!(
        summary.contains(&"the loss of link 0 stops the cluster"),
        "{summary:?}"
    );
}

#[quorate_testkit::test("cluster")]
fn link_local_cluster_forms_on_real_daemons() {
    let shell = Shell::new("link-local");
    let file = shell.path("corosync.conf");
    fs::write(
        &file,
        link_local(&File::of(3).with("nodelist.node.ring1_addr=")),
    )
    .expect("the file can be written");
    let file = file.to_str().expect("a scratch directory is UTF-8");
    for daemons in ["--pace=idle", "--real"] {
        let program = [
            "--",
            "sh",
            "-c",
            "corosync-quorumtool -s && corosync-cfgtool -s",
        ];
        let text = printed(&quorate(
            &[
                &["-q", daemons, "--other-machine", "--config", file][..],
                &program,
            ]
            .concat(),
        ));
        assert!(
            text.contains("= fe80::1") && text.contains("Total votes:      3"),
            "{daemons}: {text}"
        );
    }
}

#[quorate_testkit::test("cluster")]
fn output_of_tools_is_named() {
    let of = |words: &[&str]| printed(&quorate(&[&["-q", "--"], words].concat()));
    let status = of(&["corosync-quorumtool", "-s"]);
    for (text, tool) in [
        (of(&["corosync-cmapctl"]), "corosync-cmapctl"),
        (of(&["corosync-cfgtool", "-s"]), "corosync-cfgtool"),
        (
            format!("Cluster information\n---\nName: prod\n\n{status}"),
            "of pvecm status",
        ),
        (status, "corosync-quorumtool"),
    ] {
        let verdict = json(&text, &[]);
        let [reason] = texts(&verdict["errors"], "reason")[..] else {
            panic!("{verdict}");
        };
        assert!(
            reason.contains(tool) && reason.contains("/etc/corosync/corosync.conf"),
            "{reason}"
        );
    }
}

#[quorate_testkit::test]
fn lines_around_file_are_named() {
    for (before, after, what) in [
        (
            "root@n1:~# cat /etc/pve/corosync.conf",
            "root@n1:~#",
            "shell prompt",
        ),
        ("[root@n1 ~]# cat corosync.conf", "", "shell prompt"),
        ("$ cat corosync.conf", "$", "shell prompt"),
        ("n1:~ # cat corosync.conf", "", "shell prompt"),
        ("```text", "```", "Markdown fence"),
        ("[CODE]", "[/CODE]", "forum"),
    ] {
        let verdict = json(&format!("{before}\n{}{after}\n", File::of(3).text()), &[]);
        let reasons = texts(&verdict["errors"], "reason");
        assert!(
            !reasons.is_empty() && reasons.iter().all(|reason| reason.contains(what)),
            "{before}: {reasons:?}"
        );
    }
}

#[quorate_testkit::test]
fn remark_after_value_gets_hint() {
    let text = File::of(3).with("totem.secauth=on").text();
    for (line, list, field) in [
        ("token: 1000", "errors", "reason"),
        ("totem {", "errors", "reason"),
        ("secauth: on", "advice", "change"),
    ] {
        let verdict = json(&text.replace(line, &format!("{line} # as advised")), &[]);
        assert!(
            texts(&verdict[list], field)[0].contains("a line of its own"),
            "{line}: {verdict}"
        );
    }
}

/// sbd's command returns once it trusts the cluster. It has no watchdog device, and with `-Z -Z` only logs what it would do.
#[quorate_testkit::test("cluster corosync-qdevice corosync-qnetd corosync-quorumtool setpriv sbd")]
fn sync_timeout_gets_advice_if_sbd_refuses_it() {
    const SBD: &str = "SBD_SYNC_RESOURCE_STARTUP=no SBD_PACEMAKER=no SBD_MOVE_TO_ROOT_CGROUP=no \
        timeout $0 sbd -R -w /dev/null -Z -Z -P -P -c -1 25 -n n1 -p $QUORATE_NODE_DIR/pid watch > /dev/null 2>&1; echo sbd: $?";
    let shell = Shell::new("sbd");
    let path = shell.path("corosync.conf");
    let verdicts = ["", "26000", "25999"].map(|timeout| {
        let file = File::of(2)
            .with(DEVICE)
            .with(&format!("quorum.device.sync_timeout={timeout}"));
        let verdict = json(&file.text(), &["--watchdog", "25s"]);
        let reasons = texts(&verdict["advice"], "reason");
        let is_refused = reasons
            .iter()
            .any(|reason| reason.contains("sbd without a disk"));
        fs::write(&path, file.text()).expect("the file can be written");
        let (seconds, status) = if is_refused {
            ("4", "sbd: 124")
        } else {
            ("60", "sbd: 0")
        };
        let config = path.to_str().expect("a scratch directory is UTF-8");
        let output = quorate(&[
            "-q",
            "--real",
            "--other-machine",
            "--config",
            config,
            "--",
            "sh",
            "-c",
            SBD,
            seconds,
        ]);
        assert!(printed(&output).contains(status), "{timeout}: {output:?}");
        is_refused
    });
    assert_eq!(verdicts, [true, true, false]);
}

#[quorate_testkit::test]
fn proxmox_file_gets_no_word_of_sbd() {
    for changes in [
        format!("totem.token=3000 {DEVICE}"),
        "totem.token=30000".to_owned(),
    ] {
        let plain = File::with_votes(&[1, 1]).with(&changes);
        let has_sbd =
            |file: &File, options: &[&str]| json(&file.text(), options).to_string().contains("sbd");
        assert!(has_sbd(&plain, &[]), "{changes}");
        let proxmox = plain.with("totem.config_version=3");
        assert!(
            !has_sbd(&proxmox, &[]) && !has_sbd(&proxmox, &["--watchdog", "20s"]),
            "{changes}"
        );
    }
}

/// The command sees an `/etc` of the test's own.
#[quorate_testkit::test("cluster")]
fn without_file_the_installed_one_is_checked() {
    let etc = Shell::new("etc");
    let check = || {
        let mut command = Command::new("unshare");
        let script = "mount --bind \"$0\" /etc && exec \"$1\" check --json --other-machine";
        command
            .args(["--mount", "sh", "-c", script])
            .arg(etc.directory())
            .arg(executable());
        command.output().expect("unshare starts")
    };
    let output = check();
    assert_eq!(output.status.code(), Some(64));
    assert!(
        errors(&output).contains("neither /etc/pve/corosync.conf nor"),
        "{}",
        errors(&output)
    );
    for directory in ["corosync", "pve"] {
        fs::create_dir(etc.path(directory)).expect("the directory can be created");
        fs::write(
            etc.path(directory).join("corosync.conf"),
            File::of(3).text(),
        )
        .expect("the file can be written");
        let verdict: serde_json::Value =
            serde_json::from_str(&printed(&check())).expect("the output is JSON");
        assert_eq!(
            verdict["file"],
            json!(format!("/etc/{directory}/corosync.conf"))
        );
    }
}
