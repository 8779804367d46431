//! `quorate check`: the premises of its statements, and its advice.

use quorate_testkit::Random;
use quorate_testkit::check_files::{self, DEVICE, File, LMS, check, incidents, list, texts};
use quorate_testkit::random::rounds;
use serde_json::{Value, json};

/// Values with which corosync-qdevice exits at its start.
pub(crate) const REFUSED: [&str; 14] = [
    "quorum.device.model=disk",
    "quorum.device.votes=",
    "quorum.device.net.tls=enabled",
    "quorum.device.net.host=",
    "quorum.device.net.port=65536",
    "quorum.device.net.algorithm=LMS",
    "quorum.device.net.tie_breaker=n1",
    "quorum.device.net.connect_timeout=999",
    "quorum.device.net.force_ip_version=5",
    "quorum.device.net.keep_active_partition_tie_breaker=true",
    "quorum.device.heuristics.mode=always",
    "quorum.device.heuristics.timeout=5s",
    "quorum.device.heuristics.sync_timeout=120001",
    "quorum.device.heuristics.interval=10",
];

fn survives(verdict: &Value) -> &Value {
    &verdict["failures"]["survives"]["at_once"]["nodes"]
}

#[quorate_testkit::test]
fn refused_device_has_no_votes() {
    let file = File::of(2).with(DEVICE);
    let accepted = file.clone().with("quorum.device.net.tls=Required").json();
    assert_eq!(
        (survives(&accepted), &accepted["advice"]),
        (&json!(1), &json!([]))
    );
    for change in REFUSED
        .iter()
        .chain(&["totem.cluster_name=", "quorum.device.net.host=127.0.0.1"])
    {
        let verdict = file.clone().with(change).json();
        let key = change.split('=').next();
        assert_eq!(texts(&verdict["advice"], "key").first().copied(), key);
        assert_eq!(survives(&verdict), 0, "{change}");
        assert!(
            texts(&verdict["summary"], "text").contains(&"the loss of any node stops the cluster"),
            "{change}"
        );
    }
}

#[quorate_testkit::test]
fn server_on_node_fails_with_it() {
    for host in ["10.0.0.2", "10.0.1.2"] {
        let verdict = File::of(2)
            .with(DEVICE)
            .with(&format!("quorum.device.net.host={host}"))
            .json();
        assert_eq!(texts(&verdict["advice"], "key"), ["quorum.device.net.host"]);
        assert!(texts(&verdict["summary"], "text").contains(&"the loss of n2 stops the cluster"));
    }
}

#[quorate_testkit::test]
fn missing_links_name_their_nodes() {
    let refused = File::of(4)
        .with("nodelist.node.1.ring1_addr= nodelist.node.3.ring1_addr=")
        .json();
    assert!(texts(&refused["errors"], "reason")[0].starts_with("link 1: missing on n2, n4;"));
    let first = File::of(3).with("nodelist.node.0.ring1_addr=").json();
    assert!(texts(&first["errors"], "reason")[0].starts_with("link 1: missing on n1;"));
    // Each link has two nodes, which is all that corosync compares.
    let file = File::of(3).with("nodelist.node.0.ring1_addr= nodelist.node.2.ring0_addr=");
    let section = |link| {
        format!("totem {{\ninterface {{\nlinknumber: {link}\nknet_link_priority: 1\n}}\n}}\n")
    };
    let without_port = check_files::json(&(file.text() + &section(1)), &[]);
    assert_eq!(
        without_port["failures"]["cases"][0]["quorate"],
        json!([[1, 2]])
    );
    let accepted = check_files::json(&(file.text() + &section(0) + &section(1)), &[]);
    assert!(texts(&accepted["advice"], "reason")[0].starts_with("missing on n3:"));
    assert_eq!(list(&accepted["failures"]["not_simulated"]).len(), 1);
    assert_eq!(accepted["rows"], json!([]));
}

#[quorate_testkit::test]
fn two_quorate_sides_name_their_key() {
    for (file, key) in [
        (File::of(2).with("quorum.two_node=1"), "quorum.two_node"),
        (File::of(5).with("quorum.two_node=1"), "quorum.two_node"),
        (
            File::with_votes(&[200, 200, 200]),
            "nodelist.node.quorum_votes",
        ),
        (
            File::with_votes(&[2, 3]).with("quorum.auto_tie_breaker=1 quorum.wait_for_all=1"),
            "quorum.auto_tie_breaker",
        ),
    ] {
        let verdict = file.json();
        assert!(
            texts(&verdict["rows"], "effect").contains(&"split_brain"),
            "{key}"
        );
        assert!(texts(&verdict["advice"], "key").contains(&key), "{key}");
        assert_eq!(check(&file.text(), &["--strict"]).status.code(), Some(1));
    }
}

fn weaknesses(verdict: &Value) -> Vec<String> {
    let advice = &verdict["advice"];
    let both = texts(advice, "key")
        .into_iter()
        .zip(texts(advice, "reason"));
    both.map(|(key, reason)| format!("{key}: {reason}"))
        .collect()
}

#[quorate_testkit::test]
fn followed_advice_removes_weakness_and_announces_new_ones() {
    let mut files = incidents();
    files.extend([
        File::of(5).with(DEVICE),
        File::of(4)
            .with(DEVICE)
            .with(LMS)
            .with("quorum.device.votes=1"),
        File::of(2)
            .with(DEVICE)
            .with("quorum.device.sync_timeout=1000"),
        File::of(5).with("quorum.two_node=1 quorum.auto_tie_breaker=1 quorum.last_man_standing=1"),
        File::of(4).with("quorum.expected_votes=2"),
        File::of(3).with("quorum.expected_votes=9 totem.consensus=500"),
        File::of(32).with("totem.token= totem.token_coefficient="),
        File::with_votes(&[200, 200, 200]),
    ]);
    let mut random = Random::new(1);
    files.extend((0..rounds(200)).map(|_| File::random(&mut random)));
    for file in files {
        let verdict = file.json();
        let before = weaknesses(&verdict);
        let has_two_sides = texts(&verdict["rows"], "effect").contains(&"split_brain");
        let explains = |advice: &Value| advice["split_brain"] == true;
        assert!(
            !has_two_sides || list(&verdict["advice"]).iter().any(explains),
            "{file:?}"
        );
        for (advice, weakness) in list(&verdict["advice"]).iter().zip(&before) {
            let fix = advice["fix"].as_object().expect("a table");
            if fix.is_empty() {
                continue;
            }
            let fixed = fix.iter().fold(file.clone(), |file, (key, value)| {
                file.with(&format!("{key}={}", value.as_str().unwrap_or_default()))
            });
            let (fixed, context) = (fixed.json(), format!("{advice:#}\n{file:?}"));
            assert_eq!(fixed["valid"], true, "{context}");
            let after = weaknesses(&fixed);
            assert!(!after.contains(weakness), "{context}");
            for new in after.iter().filter(|new| !before.contains(new)) {
                assert!(
                    list(&advice["brings"]).contains(&json!(new)),
                    "{new}\n{context}"
                );
            }
        }
    }
}

#[quorate_testkit::test]
fn keys_without_effect_name_line_and_meant_key() {
    let file = File::of(3).text();
    for (lines, kind, key, change) in [
        (
            "quorum {\ntwo_nodes: 1",
            "advice",
            "quorum.two_nodes",
            "quorum.two_node was",
        ),
        (
            "totem {\nwait_for_all: 1",
            "advice",
            "totem.wait_for_all",
            "quorum.wait_for_all was",
        ),
        (
            "totem {\nToken: 9000",
            "advice",
            "totem.Token",
            "totem.token was",
        ),
        (
            "Totem {\njoin: 60",
            "advice",
            "Totem.join",
            "totem.join was",
        ),
        (
            "totem {\ntoken_timeout: 9000",
            "advice",
            "totem.token_timeout",
            "totem.token was",
        ),
        (
            "totem {\ntoken: 9000",
            "advice",
            "totem.token",
            "remove one",
        ),
        ("totem {\ntoken: 1000", "notes", "totem.token", "remove one"),
        (
            "logging {\nto_sylog: yes",
            "notes",
            "logging.to_sylog",
            "logging.to_syslog was",
        ),
        (
            "totem {\nrrp_mode: none",
            "notes",
            "totem.rrp_mode",
            "corosync 3 has totem.link_mode",
        ),
        (
            "totem {\nip_dscp: 46",
            "notes",
            "totem.ip_dscp",
            "remove it",
        ),
        (
            "totem {\nsecauth: off",
            "notes",
            "totem.secauth",
            "turn encryption on",
        ),
    ] {
        let text = format!("{lines}\n}}\n{file}");
        let verdict = check_files::json(&text, &[]);
        let found = &verdict[kind][0];
        assert_eq!((&found["key"], &found["line"]), (&json!(key), &json!(2)));
        assert!(
            texts(&verdict[kind], "change")[0].starts_with(change),
            "{found}"
        );
        let status = check(&text, &["--strict"]).status.code();
        assert_eq!(status, Some(i32::from(kind == "advice")), "{key}");
    }
}

#[quorate_testkit::test]
fn stall_near_watchdog_is_advice() {
    let advice = |nodes, options: &[&str]| {
        let file = File::of(nodes).with("totem.token= totem.token_coefficient=");
        let verdict = check_files::json(&file.text(), options);
        (
            verdict["rows"][0]["stall_ms"].clone(),
            list(&verdict["advice"]).len(),
        )
    };
    assert_eq!(advice(31, &[]), (json!(48070), 1));
    assert_eq!(advice(31, &["--watchdog", "2m"]).1, 0);
    assert_eq!(advice(3, &[]), (json!(8030), 0));
    assert_eq!(advice(3, &["--watchdog", "10s"]).1, 1);
    assert_eq!(check("", &["--watchdog", "soon"]).status.code(), Some(64));
}

#[quorate_testkit::test]
fn file_for_corosync_2_has_table_and_upgrade_steps() {
    let old = File::of(3).with("totem.token= totem.token_coefficient= nodelist.node.name=");
    let one_ring = old.clone().with("nodelist.node.ring1_addr=");
    let multicast = "nodelist= totem.interface.bindnetaddr=10.0.0.0 quorum.expected_votes=3";
    for file in [
        old.clone()
            .with("totem.transport=udpu totem.rrp_mode=passive"),
        one_ring
            .clone()
            .with("totem.transport=udpu totem.secauth=on"),
        one_ring.with("totem.interface.ringnumber=0 nodelist.node.nodeid="),
        old.with(multicast),
    ] {
        let verdict = file.json();
        assert_eq!(verdict["written_for"], 2, "{file:?}");
        let reasons = texts(&verdict["errors"], "reason");
        assert!(
            reasons.iter().all(|reason| reason.contains("corosync 3")),
            "{reasons:?}"
        );
        assert_eq!(survives(&verdict), 1, "{file:?}");
        // Its default token timeout is 1000 ms.
        assert_eq!(verdict["rows"][0]["stall_ms"], 3630);
        assert_eq!(check(&file.text(), &[]).status.code(), Some(2));
    }
    assert_eq!(
        File::of(3).with("totem.transport=udpu").json()["written_for"],
        3
    );
}
