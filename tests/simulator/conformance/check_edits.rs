//! What `quorate check --from` says of an edit, tried on real daemons.

use std::fs;

use indoc::{formatdoc, indoc};
use quorate_testkit::check_files::{DEVICE, File, HEURISTICS, LMS, list, texts};
use quorate_testkit::command::{errors, printed, quorate};
use quorate_testkit::random::is_long;
use quorate_testkit::{Shell, Suite};
use serde_json::Value;

use crate::commands::check::from::{edit_json, with_edit};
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
    let with_device = || two().with(DEVICE).with("quorum.device.timeout=2500");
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
        of(
            "crypto_model",
            three().with("totem.secauth=on"),
            "totem.crypto_model=openssl",
            &logged("openssl/aes256/sha256"),
        ),
        of(
            "key",
            three().with("totem.secauth=on"),
            &format!("totem.key={}", "k".repeat(200)),
            &logged("crypto reconfigured"),
        ),
        of(
            "further_totem_keys",
            three(),
            "totem.token_retransmit=200 totem.token_warning=60 totem.hold=100 totem.send_join=10 totem.merge=300 \
             totem.knet_mtu=1400 totem.knet_pmtud_interval=40",
            &runtime(&[
                ("token_retransmit", 200),
                ("token_warning", 60),
                ("hold", 100),
                ("send_join", 10),
                ("merge", 300),
                ("knet_mtu", 1400),
                ("knet_pmtud_interval", 40),
            ]),
        ),
        of(
            "compression",
            three(),
            "totem.knet_compression_model=zlib totem.knet_compression_level=2 totem.knet_compression_threshold=10",
            "corosync-cmapctl -m stats -g stats.knet.handle.tx_compressed_packets | grep -v '= 0$'",
        ),
        of(
            "link_priority",
            three(),
            "totem.interface.1.knet_link_priority=9",
            &logged("best link: 1 (pri: 9)"),
        ),
        of(
            "pings",
            three().with("logging.debug=on"),
            "totem.interface.1.knet_ping_interval=200 totem.interface.1.knet_ping_timeout=600 totem.interface.1.knet_pong_count=3",
            &format!(
                "{} && {}",
                logged("interval: 200000 timeout: 600000"),
                logged("pong count update: 3")
            ),
        ),
        of(
            "port",
            three(),
            "totem.interface.1.mcastport=5416",
            "ss -uan | grep :5416",
        ),
        of(
            "link_mode",
            three(),
            "totem.link_mode=active",
            &logged("has 2 active links"),
        ),
        of("logging", three(), "logging.debug=on", &logged(" debug ")),
        of(
            "node_name",
            three(),
            "nodelist.node.0.name=renamed",
            &status("renamed (local)"),
        ),
        of(
            "node_id",
            three(),
            "nodelist.node.2.nodeid=9",
            "corosync-cfgtool -s | grep 'nodeid: *9'",
        ),
        of(
            "cluster_name",
            three(),
            "totem.cluster_name=other",
            "corosync-cmapctl -g totem.cluster_name | grep other",
        ),
        of(
            "cluster_uuid",
            three(),
            "totem.cluster_uuid=00112233445566778899aabbccddeeff",
            "corosync-cmapctl -g totem.cluster_uuid | grep ddeeff",
        ),
        of(
            "tie_breaker_node",
            File::of(4).with("quorum.auto_tie_breaker=1"),
            "quorum.auto_tie_breaker_node=highest",
            "corosync-cmapctl -g runtime.votequorum.atb_type | grep '= 2'",
        ),
        of(
            "device_host",
            with_device(),
            "quorum.device.net.host=10.0.0.101",
            "corosync-qdevice-tool -s | grep 10.0.0.101",
        ),
        of(
            "device_algorithm",
            with_device(),
            "quorum.device.net.algorithm=lms",
            "corosync-qdevice-tool -s | grep LMS",
        ),
        of(
            "device_heuristics",
            with_device(),
            HEURISTICS,
            "corosync-qdevice-tool -sv | grep 'Heuristics:.*Enabled'",
        ),
        of(
            "device_votes",
            with_device().with(LMS),
            "quorum.device.votes=2",
            &status("^Total votes: *4"),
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

const NEEDS: &str = "cluster corosync-qdevice corosync-qnetd corosync-quorumtool setpriv";

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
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

const OLD_CLUSTER: &str = indoc! {"
    [cluster]
    config = 'old.conf'
"};

/// The same scenario passes on real and on simulated nodes.
#[quorate_testkit::test(NEEDS)]
fn first_reload_keeps_old_ping_timers() {
    let shell = with_edit(&File::of(2), &File::of(2).with("totem.token=1200"));
    let mut text = OLD_CLUSTER.to_owned();
    for timeout in [500, 600] {
        text += indoc! {"
            [[step]]
            reload = 'new.conf'
        "};
        text += &check_on(
            2,
            &format!(
                "corosync-cmapctl -g runtime.config.totem.interface.0.knet_ping_timeout | grep '= {timeout}$'"
            ),
        );
    }
    run_on_real_daemons(&shell, "timers.toml", &text);
    let scenario = shell.path("timers.toml");
    printed(&quorate(&["--scenario".as_ref(), scenario.as_os_str()]));
}

/// If the old machine kept the address, it would answer each packet by an ICMP error, at which knet takes the link down.
#[quorate_testkit::test(NEEDS)]
fn address_of_removed_node_moves_to_new_machine() {
    let old = File::of(3).with(ONE_LINK);
    let shell = with_edit(&old, &old.clone().with("nodelist.node.2.nodeid=9"));
    let steps = [
        "leave = 3",
        "reload = 'new.conf'",
        indoc! {"
            up = 9
            expect = { members = [1, 2, 9] }"},
    ];
    let steps = steps
        .map(|step| {
            formatdoc! {"
                [[step]]
                {step}
            "}
        })
        .concat();
    let is_quiet = "a=$(grep ^Icmp: /proc/net/snmp) && sleep 3 && [ \"$a\" = \"$(grep ^Icmp: /proc/net/snmp)\" ]";
    run_on_real_daemons(
        &shell,
        "id.toml",
        &[OLD_CLUSTER, &steps, &check_on(1, is_quiet)].concat(),
    );
}

impl Edit {
    /// Gives each node the new file, reloads it, and sees what has become of it.
    fn reload(&self) {
        let shell = with_edit(&self.old, &self.new);
        let verdict = edit_json(&shell, &[]);
        let effects = texts(&verdict["edit"]["changes"], "reload");
        let effect = effects[0];
        assert!(effects.iter().all(|other| *other == effect), "{effects:?}");
        let check = |command: String, within| {
            formatdoc! {"
                [[step]]
                check = {}
                within = '{within}s'
            ", toml::Value::from(command)}
        };
        let lacks = check(format!("! ({})", self.probe), 0);
        let mut text = formatdoc! {"
            [cluster]
            config = 'old.conf'
            other_machine = true
            {lacks}"};
        for node in 1..=self.old.nodes() {
            text += &if !self.new.text().contains(&format!("nodeid: {node}\n")) {
                formatdoc! {"
                    [[step]]
                    leave = {node}
                "}
            } else {
                formatdoc! {"
                    [[step]]
                    own_config = {{ node = {node}, file = 'new.conf' }}
                "}
            };
        }
        let not = if effect == "refused" { "! " } else { "" };
        text += &check(format!("{not}corosync-cfgtool -R && sleep 2"), 0);
        text += &match effect {
            "applied" => check(self.probe.clone(), 15),
            "ignored" | "refused" => lacks,
            other => panic!("{other}"),
        };
        run_on_real_daemons(&shell, "reload.toml", &text);
    }

    /// The written scenario expects the members, votes and quorum of the simulation after each step.
    fn follow_procedure(&self) {
        let shell = with_edit(&self.old, &self.new);
        let rows = shell.path("rows");
        let verdict: Value = edit_json(
            &shell,
            &[
                "--scenarios",
                rows.to_str().expect("a scratch directory is UTF-8"),
            ],
        );
        let text = fs::read_to_string(rows.join("00-edit.toml"))
            .unwrap_or_else(|_| panic!("{}", verdict["edit"]));
        let text = text + &verifications(&verdict);
        let probe = toml::Value::from(self.probe.as_str());
        run_on_real_daemons(
            &shell,
            "rows/real.toml",
            &formatdoc! {"
                {text}[[step]]
                check = {probe}
                within = '15s'
            "},
        );
    }
}

/// A step that runs a command once.
pub(super) fn check_on(node: u64, command: &str) -> String {
    formatdoc! {"
        [[step]]
        node = {node}
        check = {}
        within = '0s'
    ", toml::Value::from(command)}
}

/// The nodes that run after a procedure.
pub(super) fn running_nodes(verdict: &Value) -> Vec<u64> {
    let classes = list(&verdict["failures"]["classes"]).iter();
    classes.flat_map(list).filter_map(Value::as_u64).collect()
}

/// Steps that carry out the last step of a procedure.
pub(super) fn verifications(verdict: &Value) -> String {
    let mut script = "set -e".to_owned();
    for verification in list(&verdict["edit"]["verify"]) {
        let command = verification["command"].as_str().unwrap();
        // `--real` replaces the commands of the heuristics by one that steps can control.
        if command.contains("heuristics.exec_") {
            continue;
        }
        script += &format!("; out=$({command} 2>&1 | tr -s ' \t' ' '); echo \"$out\"");
        for part in list(&verification["prints"]) {
            script += &format!("; echo \"$out\" | grep -qwF -- {part}");
        }
    }
    running_nodes(verdict)
        .into_iter()
        .map(|node| check_on(node, &script))
        .collect()
}

pub(super) fn run_on_real_daemons(shell: &Shell, name: &str, text: &str) {
    let file = shell.path(name);
    fs::write(&file, text).expect("the scenario can be written");
    let keep = shell.path("kept");
    let output = super::until_corosync_starts(|| {
        let _ = fs::remove_dir_all(&keep);
        quorate(&[
            "--real".as_ref(),
            "--keep".as_ref(),
            keep.as_os_str(),
            "--scenario".as_ref(),
            file.as_os_str(),
        ])
    });
    let log = fs::read_to_string(keep.join("node1/corosync.log")).unwrap_or_default();
    assert!(output.status.success(), "{text}{}{log}", errors(&output));
}
