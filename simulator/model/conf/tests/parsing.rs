//! Parsing of corosync.conf.

use std::net::IpAddr;
use std::time::Duration;

use proptest::prelude::*;
use quorate_conf::{ClusterConfig, Machine, Review, Value};
use quorate_engine::NodeId;

const FULL: &str = "\
# a comment
totem {
    version: 2
    cluster_name: prod
    transport: knet
    token: 1000
    interface {
        linknumber: 1
        knet_link_priority: 5
        mcastport: 5405
    }
}

nodelist {
    node {
        ring0_addr: 10.0.0.1
        ring1_addr: 10.1.0.1
        name: alpha
        nodeid: 10
    }
    node {
        ring0_addr: 10.0.0.2
        ring1_addr: 10.1.0.2
        name: beta
        nodeid: 7
        quorum_votes: 3
    }
}
quorum {
    provider: corosync_votequorum
    wait_for_all: 0
    device {
        model: net
        votes: 1
        timeout: 2000
        net {
            host: qnet: here
            tls: off
        }
    }
}
logging {
    to_syslog: yes
    logger_subsys {
        subsys: QUORUM
        debug: off
    }
}
uidgid {
    uid: 0
    gid: 77
}
system {
    sched_rr: yes
}
";

#[test]
fn parse_complete_file_sets_all_keys() {
    let config = ClusterConfig::parse("corosync.conf", FULL).unwrap();
    let nodes: Vec<_> = config
        .nodes()
        .iter()
        .map(|node| (node.id.0, &node.name[..]))
        .collect();
    assert_eq!(nodes, [(10, "alpha"), (7, "beta")]);
    let links: Vec<_> = config.nodes()[1].links().collect();
    let address = |text: &str| text.parse::<IpAddr>().unwrap();
    assert_eq!(links, [(0, address("10.0.0.2")), (1, address("10.1.0.2"))]);
    assert_eq!(config.cluster_name(), Some("prod"));
    assert_eq!(config.timing().token, Duration::from_millis(1000));
    assert_eq!(config.timing().consensus, Duration::from_millis(1200));
    let keys = config.keys();
    let text = |text: &str| Value::Str(text.to_owned());
    for (key, value) in [
        ("nodelist.node.0.nodeid", Value::U32(10)),
        ("nodelist.node.1.quorum_votes", Value::U32(3)),
        ("nodelist.node.1.ring1_addr", text("10.1.0.2")),
        ("quorum.wait_for_all", Value::U8(0)),
        ("quorum.device.votes", Value::U32(1)),
        ("quorum.device.net.host", text("qnet: here")),
        ("totem.interface.1.knet_link_priority", Value::U8(5)),
        ("totem.interface.1.mcastport", Value::U16(5405)),
        ("totem.version", Value::U32(2)),
        ("logging.to_syslog", text("yes")),
        ("logging.logger_subsys.QUORUM.debug", text("off")),
        ("logging.logger_subsys.QUORUM.subsys", text("QUORUM")),
        ("uidgid.config.uid.0", Value::U8(1)),
        ("uidgid.config.gid.77", Value::U8(1)),
        ("system.sched_rr", text("yes")),
    ] {
        assert_eq!(keys.get(key), Some(&value), "{key}");
    }
}

#[test]
fn token_timeout_grows_with_number_of_nodes() {
    let config = ClusterConfig::with_nodes(1..=5);
    assert_eq!(config.timing().token, Duration::from_millis(3000 + 3 * 650));
    assert_eq!(config.timing().consensus, Duration::from_millis(5940));
}

#[test]
fn token_timeout_counts_only_nodes_of_link_0_after_key_is_set() {
    let node = |id| format!("node {{\nname: n{id}\nring1_addr: 10.0.1.{id}\nnodeid: {id}\n}}\n");
    let text = file("", &String::from_iter((1..=3).map(node)), "");
    let mut config = ClusterConfig::parse("corosync.conf", &text).unwrap();
    assert_eq!(config.timing().token, Duration::from_secs(3));
    config.set_totem_parameters(&config.keys().clone());
    assert_eq!(config.timing().token, Duration::from_secs(3));
}

/// A valid file with these lines in `totem`, `nodelist` and `quorum`.
fn file(totem: &str, nodes: &str, quorum: &str) -> String {
    format!("totem {{\nversion: 2\n{totem}}}\nnodelist {{\n{nodes}}}\nquorum {{\n{quorum}}}\n")
}

const NODE: &str = "node {\nring0_addr: 192.168.0.1\nnodeid: 1\n}\n";

/// Corosync 3.1.7 starts with each of these files. The results are those of 3.2.0 with knet 1.36.
#[test]
fn notes_name_what_corosync_3_2_refuses() {
    let link = |line: &str| format!("interface {{\nlinknumber: 0\n{line}\n}}");
    let timeout = Some("totem.interface.0.knet_ping_timeout");
    let mut cases = vec![
        (String::new(), None),
        ("secauth: off".into(), Some("totem.secauth")),
        ("crypto_cipher: none".into(), Some("totem.crypto_cipher")),
        ("token: 400".into(), None),
        ("token: 399".into(), timeout),
        (link("knet_ping_timeout: 200"), None),
        (link("knet_ping_timeout: 199"), timeout),
        (link("knet_pong_count: 256"), timeout),
    ];
    for value in ["", "ef", "cs7", "63", "+5", "010", "0x10"] {
        cases.push((format!("ip_dscp: {value}"), None));
    }
    for value in ["EF", "af14", "64", "-1", "09"] {
        cases.push((format!("ip_dscp: {value}"), Some("totem.ip_dscp")));
    }
    for (line, refused) in cases {
        let totem = format!("secauth: on\nkey: {}\n{line}\n", "k".repeat(128));
        let text = file(&totem, NODE, "");
        let review = Review::of(&Machine::default(), "f", text.as_bytes());
        assert!(review.errors.is_empty(), "{line}: {:?}", review.errors);
        let mut notes = review.notes.iter();
        let note = notes.find(|note| note.reason.contains("3.2.0"));
        assert_eq!(note.map(|note| &note.key[..]), refused, "{line}");
    }
}

/// Corosync keeps 254 bytes of a key, and refuses half a character as it does a whole one.
#[test]
fn key_that_is_cut_within_character_is_refused() {
    let key = format!("name: alpha\n{}é: 1", "a".repeat(237));
    assert!(ClusterConfig::parse("f", FULL.replace("name: alpha", &key)).is_err());
}

#[test]
fn udpu_nodes_without_id_use_their_address() {
    let node = "node {\nring0_addr: 192.168.0.1\n}\n";
    let text = file("transport: udpu\nclear_node_high_bit: yes\n", node, "");
    let config = ClusterConfig::parse("f", text).unwrap();
    assert_eq!(config.nodes()[0].id, NodeId(0x40a8_0001));
    let id = Some(&Value::U32(0x40a8_0001));
    assert_eq!(config.keys().get("nodelist.node.0.nodeid"), id);
}

#[test]
fn host_names_are_resolved_with_the_given_file_first() {
    let node = "node {\nring0_addr: db-one\nnodeid: 1\n}\n";
    let text = file("", node, "");
    let machine = Machine::default().with_hosts("# names\n10.9.8.7 other DB-one # first\n");
    let config = ClusterConfig::parse_on(&machine, "f", &text).unwrap();
    let address: IpAddr = "10.9.8.7".parse().unwrap();
    assert_eq!(
        config.nodes()[0].links().collect::<Vec<_>>(),
        [(0, address)]
    );
    let unknown = text.replace("db-one", "no-such-host.invalid");
    let error = ClusterConfig::parse_on(&machine, "f", &unknown).unwrap_err();
    assert_eq!(
        error.corosync,
        "failed to parse bindnet address 'no-such-host.invalid'"
    );
    let config = ClusterConfig::parse_on(&machine.other(), "f", &unknown).unwrap();
    assert_eq!(config.nodes()[0].links().count(), 1);
}

#[test]
fn files_of_other_machines_are_not_required() {
    let text = file("secauth: on\nkeyfile: /no/such/file\n", NODE, "");
    let text = format!("{text}logging {{\nlogfile: /no/such/directory/log\n}}\n");
    let error = ClusterConfig::parse("f", &text).unwrap_err();
    assert!(error.reason.contains("/no/such/directory/log"), "{error}");
    ClusterConfig::parse_on(&Machine::default().other(), "f", &text).unwrap();
}

#[test]
fn errors_name_place_reason_and_corosyncs_message() {
    let missing_name = "node {\nring0_addr: 10.0.0.1\nring1_addr: 10.0.1.1\nnodeid: 1\n}\n";
    let cases = [
        (
            "a\n".to_owned(),
            "f:1:1: expected 'name {', 'name: value' or '}'",
        ),
        (
            "x {\n".to_owned(),
            "f:1:1: section without a closing '}'; add it",
        ),
        (
            "}\n".to_owned(),
            "f:1:1: '}' without an open section; remove it",
        ),
        (
            "quorum {\n\ttwo_node: yes\n}".to_owned(),
            "f:2:12: quorum.two_node: expected a number from 0 to 255, found 'yes'",
        ),
        (
            "\u{a0}a: 1\n".to_owned(),
            "f:1:1: \u{a0}a: invalid key; expected 3 to 255 letters, digits or . _ - / :; line 1 has a no-break space",
        ),
        (
            file("token: 10\n", NODE, ""),
            "f:3:8: totem.token: 10 ms; expected at least 30",
        ),
        (
            file("", missing_name, ""),
            "f:5:1: name: missing; with several links every node requires one",
        ),
        (
            file(
                "",
                NODE,
                "provider: corosync_votequorum\ntwo_node: 1\ndevice {\nmodel: net\n}\n",
            ),
            "f:12:11: quorum.two_node: cannot be combined with quorum.device; remove one of them",
        ),
        (
            String::new(),
            "f:1:1: no node has an address; add ring0_addr to every node",
        ),
    ];
    for (text, message) in cases {
        let error = ClusterConfig::parse("f", &text).unwrap_err();
        let expected = format!("{message} (corosync: \"{}\")", error.corosync);
        assert_eq!(error.to_string(), expected, "{text:?}");
    }
    let error = ClusterConfig::parse("f", "quorum {\n\ttwo_node: \u{e9}\n}").unwrap_err();
    assert_eq!(
        error.render(),
        "f:2:12: quorum.two_node: expected a number from 0 to 255, found '\u{e9}'\n  |\n\
         2 | \ttwo_node: \u{e9}\n  | \t          ^\n  = corosync: Value of key \"quorum.two_node\" is \
         expected to be integer in range (0..255), but \"\u{e9}\" was given"
    );
}

fn all_errors(text: &str) -> Vec<String> {
    let first = ClusterConfig::parse("f", text).unwrap_err();
    let others = first.others.iter().map(ToString::to_string);
    let all = [first.to_string()].into_iter().chain(others);
    let message = |error: String| error.split(" (corosync").next().unwrap().to_owned();
    all.map(message).collect()
}

#[test]
fn parse_finds_all_errors() {
    let text = "\
totem {
    version: 3
    token: 5s
    join: 10
    crypto_hash: md4
    crypto_cipher: aes256
    keyfile: /no-such-file
}
nodelist {
    node {
        ring0_addr: 10.0.0.1
        nodeid: 1
    }
    node {
        ring0_addr: 10.0.0.300
        nodeid: 70000
    }
    node {
        ring0_addr: 10.0.0.3
        nodeid: 1
    }
}
logging {
    debug: maybe
}
quorum {
    provider: corosync_votequorum
    two_node: 1
    last_man_standing: 1
    device {
        model: net
    }
}
";
    let expected = [
        "f:3:12: totem.token: expected a number from 0 to 4294967295, found '5s'",
        "f:5:18: totem.crypto_hash: expected none, md5, sha1, sha256, sha384 or sha512, found 'md4'",
        "f:24:12: logging.debug: expected on, off or trace, found 'maybe'",
        "f:7:14: the authentication key /no-such-file can't be read: No such file or directory; \
         create it with corosync-keygen, turn encryption off, or use --other-machine",
        "f:16:17: nodeid: 70000 is above 65535, the highest id with the transport knet",
        "f:2:14: totem.version: expected 2",
        "f:4:11: totem.join: 10 ms; expected at least 30",
        "f:20:17: nodeid: 1 belongs to an earlier node; give every node its own",
        "f:28:15: quorum.two_node: cannot be combined with quorum.device; remove one of them",
        "f:29:24: quorum.last_man_standing: cannot be combined with quorum.device; remove one of \
         them",
    ];
    assert_eq!(all_errors(text), expected);

    let text = "totem { # first\n version 2\n}\nquorum {\n two_node: x\n} }\n}\n";
    let expected = [
        "f:1:9: text after '{'; expected the end of the line; a comment needs a line of its own \
         that begins with #",
        "f:2:2: expected 'name {', 'name: value' or '}'",
        "f:5:12: quorum.two_node: expected a number from 0 to 255, found 'x'",
        "f:6:1: text next to '}'; expected '}' on a line of its own",
    ];
    assert_eq!(all_errors(text), expected);
}

fn config_like() -> impl Strategy<Value = String> {
    let word = prop_oneof![
        Just("quorum"),
        Just("nodelist"),
        Just("node"),
        Just("totem"),
        Just("interface"),
        Just("member"),
        Just("logging"),
        Just("logging_daemon"),
        Just("name"),
        Just("uidgid"),
        Just("uid"),
        Just("nodeid"),
        Just("linknumber"),
        Just("ip_dscp"),
        Just("\u{a0}"),
        Just(""),
        Just("1"),
        Just("-1"),
        Just("é"),
    ];
    let line = (
        word.clone(),
        prop_oneof![Just(" {"), Just(": "), Just("}"), Just(""), Just("{{")],
        word,
    )
        .prop_map(|(a, b, c)| {
            if b == " {" {
                format!("{a} {{\n")
            } else {
                format!("{a}{b}{c}\n")
            }
        });
    proptest::collection::vec(line, 0..20).prop_map(|lines| lines.concat())
}

proptest! {
    #[test]
    fn parse_any_text_does_not_panic(text in prop_oneof![any::<String>(), config_like()]) {
        match ClusterConfig::parse("f", &text) {
            Ok(config) => prop_assert!(!config.nodes().is_empty()),
            Err(error) => prop_assert!(error.render().contains(&error.corosync)),
        }
    }
}
