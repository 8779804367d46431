//! What `quorate check --from` says of an edit, tried on real daemons.

use std::fs;

use quorate_testkit::command::{errors, quorate};
use quorate_testkit::random::is_long;
use quorate_testkit::{Scratch, Suite};
use serde_json::Value;

use crate::commands::check_edit::Files;
use crate::commands::check_files::{DEVICE, File, texts};
use crate::programs::qnetd;

/// An edit, and a command that succeeds on node 1 only while the edit is in effect.
#[derive(Clone)]
struct Edit {
    name: &'static str,
    old: File,
    new: File,
    probe: String,
}

const ONE_LINK: &str = "nodelist.node.ring1_addr=";

fn edits() -> Vec<Edit> {
    let between = |name, old: File, new: File, probe: &str| {
        let (old, new) = (
            old.with("totem.config_version=1"),
            new.with("totem.config_version=2"),
        );
        Edit {
            name,
            old,
            new,
            probe: probe.to_owned(),
        }
    };
    let of = |name, old: File, changes: &str, probe: &str| {
        between(name, old.clone(), old.with(changes), probe)
    };
    let status = |pattern: &str| format!("corosync-quorumtool -s | grep '{pattern}'");
    let runtime = |pairs: &[(&str, u32)]| {
        let one = |(key, value): &(&str, u32)| {
            format!("corosync-cmapctl -g runtime.config.totem.{key} | grep '= {value}$'")
        };
        Vec::from_iter(pairs.iter().map(one)).join(" && ")
    };
    let logged = |pattern: &str| format!("grep '{pattern}' $QUORATE_NODE_DIR/corosync.log");
    // knet counts only what it has encrypted and sent.
    let encrypts = "count() { corosync-cmapctl -m stats -g stats.knet.handle.tx_crypt_packets; }; a=$(count); sleep 1; [ \"$a\" != \"$(count)\" ]";
    let (two, three) = (|| File::of(2), || File::of(3));
    let pair = || two().with("quorum.two_node=1");
    let timeouts = "totem.token=1500 totem.token_coefficient=100 totem.token_retransmits_before_loss_const=6 \
        totem.consensus=2500 totem.join=70 totem.max_messages=20 totem.window_size=60";
    let applied = [
        ("token", 1600),
        ("token_retransmits_before_loss_const", 6),
        ("consensus", 2500),
        ("join", 70),
        ("max_messages", 20),
        ("window_size", 60),
    ];
    let renumbered = "nodelist.node.2.ring0_addr=10.0.0.13";
    let has_address = "corosync-cfgtool -n | grep '>10.0.0.13'";
    vec![
        between(
            "node_added",
            pair(),
            three(),
            &status("^Expected votes: *3"),
        ),
        between("node_removed", three(), pair(), &status("^Flags:.*2Node")),
        between(
            "link_added",
            three().with(ONE_LINK),
            three(),
            "corosync-cfgtool -n | grep 'LINK: 1.* connected'",
        ),
        of(
            "link_removed",
            three(),
            ONE_LINK,
            "corosync-cfgtool -n > /dev/null && ! corosync-cfgtool -n | grep 'LINK: 1'",
        ),
        of(
            "link_0_removed",
            three(),
            "nodelist.node.ring0_addr=",
            "corosync-cfgtool -n > /dev/null && ! corosync-cfgtool -n | grep 'LINK: 0'",
        ),
        of("address_of_two_links", three(), renumbered, has_address),
        of(
            "address_of_only_link",
            three().with(ONE_LINK),
            renumbered,
            has_address,
        ),
        of(
            "votes",
            three(),
            "nodelist.node.0.quorum_votes=2",
            &status("^Total votes: *4"),
        ),
        of(
            "expected_votes",
            three(),
            "quorum.expected_votes=5",
            &status("^Expected votes: *5"),
        ),
        of("timeouts", three(), timeouts, &runtime(&applied)),
        between(
            "timeouts_removed",
            three().with(timeouts),
            three(),
            &runtime(&[
                ("token", 1000),
                ("consensus", 1200),
                ("join", 50),
                ("window_size", 50),
            ]),
        ),
        between("two_node_set", two(), pair(), &status("^Quorum: *1")),
        between("two_node_removed", pair(), two(), &status("^Quorum: *2")),
        of(
            "wait_for_all",
            three(),
            "quorum.wait_for_all=1",
            &status("^Flags:.*WaitForAll"),
        ),
        of(
            "last_man_standing",
            three(),
            "quorum.last_man_standing=1",
            &status("^Flags:.*LastManStanding"),
        ),
        of(
            "auto_tie_breaker",
            File::of(4),
            "quorum.auto_tie_breaker=1",
            &status("^Flags:.*AutoTieBreaker"),
        ),
        between(
            "device_added",
            pair(),
            two().with(DEVICE),
            &status("^Expected votes: *3"),
        ),
        between(
            "device_removed",
            two().with(DEVICE),
            pair(),
            &status("^Expected votes: *2"),
        ),
        of(
            "transport",
            three().with(ONE_LINK),
            "totem.transport=udpu",
            &logged("Initializing transport (UDP/IP Unicast)"),
        ),
        of("encryption_on", three(), "totem.secauth=on", encrypts),
        of(
            "encryption_off",
            three().with("totem.secauth=on"),
            "totem.secauth=off",
            &format!("! ({encrypts})"),
        ),
        of(
            "cipher",
            three().with("totem.crypto_cipher=aes256 totem.crypto_hash=sha256"),
            "totem.crypto_cipher=aes128 totem.crypto_hash=sha512",
            &logged("nss/aes128/sha512"),
        ),
    ]
}

/// The short form has one edit for each procedure and each effect.
const SHORT: [&str; 5] = [
    "node_added",
    "address_of_two_links",
    "wait_for_all",
    "device_added",
    "transport",
];

pub(crate) fn run_all(suite: &mut Suite) {
    for edit in edits()
        .into_iter()
        .filter(|edit| is_long() || SHORT.contains(&edit.name))
    {
        let (name, other) = (edit.name, edit.clone());
        let needs = qnetd::requirements();
        suite.test_with(
            &format!("reload_has_stated_effect/{name}"),
            &needs,
            move || edit.reload(),
        );
        suite.test_with(&format!("procedure_holds/{name}"), &needs, move || {
            other.follow_procedure()
        });
    }
}

impl Edit {
    /// Gives each node the new file, reloads it, and sees what has become of it.
    fn reload(&self) {
        let files = Files::new(&self.old, &self.new);
        let verdict = files.json(&[]);
        let effects = texts(&verdict["edit"]["changes"], "reload");
        let effect = effects[0];
        assert!(effects.iter().all(|other| *other == effect), "{effects:?}");
        let check = |command: String, within| {
            format!(
                "[[step]]\ncheck = {}\nwithin = '{within}s'\n",
                toml::Value::from(command)
            )
        };
        let lacks = check(format!("! ({})", self.probe), 0);
        let mut text = format!("[cluster]\nconfig = 'old.conf'\nother_machine = true\n{lacks}");
        for node in 1..=self.old.nodes() {
            text += &if node > self.new.nodes() {
                format!("[[step]]\nleave = {node}\n")
            } else {
                format!("[[step]]\nown_config = {{ node = {node}, file = 'new.conf' }}\n")
            };
        }
        let not = if effect == "refused" { "! " } else { "" };
        text += &check(format!("{not}corosync-cfgtool -R && sleep 2"), 0);
        text += &match effect {
            "applied" => check(self.probe.clone(), 15),
            "ignored" | "refused" => lacks,
            other => panic!("{other}"),
        };
        run_on_real_daemons(&files.scratch, "reload.toml", &text);
    }

    /// The written scenario expects the members, votes and quorum of the simulation after each step.
    fn follow_procedure(&self) {
        let files = Files::new(&self.old, &self.new);
        let rows = files.scratch.path().join("rows");
        let verdict: Value = files.json(&[
            "--scenarios",
            rows.to_str().expect("a scratch directory is UTF-8"),
        ]);
        let text = fs::read_to_string(rows.join("00-edit.toml"))
            .unwrap_or_else(|_| panic!("{}", verdict["edit"]));
        let probe = toml::Value::from(self.probe.as_str());
        run_on_real_daemons(
            &files.scratch,
            "rows/real.toml",
            &format!("{text}[[step]]\ncheck = {probe}\nwithin = '15s'\n"),
        );
    }
}

fn run_on_real_daemons(scratch: &Scratch, name: &str, text: &str) {
    let file = scratch.path().join(name);
    fs::write(&file, text).expect("the scenario can be written");
    let keep = scratch.path().join("kept");
    let output = quorate(&[
        "--real".as_ref(),
        "--keep".as_ref(),
        keep.as_os_str(),
        "--scenario".as_ref(),
        file.as_os_str(),
    ]);
    let log = fs::read_to_string(keep.join("node1/corosync.log")).unwrap_or_default();
    assert!(output.status.success(), "{text}{}{log}", errors(&output));
}
