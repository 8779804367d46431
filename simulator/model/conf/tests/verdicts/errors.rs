//! Errors in corosync.conf files, by the checks of corosync that find them.

use quorate_testkit::Random;
use quorate_testkit::conf_files::{Section, valid};

/// An error: changes a file so that it is mostly invalid.
type Break = fn(&mut Section, &mut Random);

const BREAKS: &[Break] = &[
    // Lines and sections.
    |file, random| {
        let length = 506 + random.below(10);
        file.any(random).add(&format!("# {}", "x".repeat(length)));
    },
    |file, random| {
        let line = random.pick(&["{", " {", "{ x", "\t{", "{ # comment"]);
        file.any(random).add(line);
    },
    |file, random| {
        let line = random.pick(&["x { y", "x {}", "node { # first", "totem { { ", "x {{"]);
        file.any(random).add(line);
    },
    |file, random| {
        let name = "x".repeat(240 + random.below(20));
        file.any(random).add(&format!("{name} {{"));
    },
    |file, random| {
        let name = "x".repeat(240 + random.below(20));
        file.any(random).add(&format!("{name}: 1"));
    },
    |file, random| {
        let line = random.pick(&["} x", "x }", "} }", "} # end", "}}"]);
        file.any(random).add(line);
    },
    |file, random| {
        file.add(random.pick(&["}", " }", "\t}", "} ", "}\r"]));
    },
    |file, random| {
        let line = random.pick(&["x", "version 2", "=", "nodelist", "\u{a0}", "yes;"]);
        file.any(random).add(line);
    },
    |file, random| {
        file.any(random)
            .add(random.pick(&["x {", "node {", "a{", "{a {"]));
    },
    // Keys and values.
    |file, random| {
        const KEYS: &[(&str, &str)] = &[
            ("totem", "token"),
            ("totem", "knet_compression_level"),
            ("totem", "knet_mtu"),
            ("quorum", "two_node"),
            ("quorum", "expected_votes"),
            ("quorum.device", "timeout"),
            ("totem.interface", "mcastport"),
            ("totem.interface", "ttl"),
            ("totem.interface", "linknumber"),
            ("nodelist.node", "nodeid"),
            ("nodelist.node", "quorum_votes"),
            ("pload", "size"),
            ("resources", "watchdog_timeout"),
        ];
        let (section, key) = random.pick(KEYS);
        let values = [
            "",
            "x",
            "1 2",
            "1.5",
            "0x10",
            "-1",
            "256",
            "65536",
            "4294967296",
            "1\u{a0}",
            "+1",
            "99999999999999999999",
            "-129",
            "- 1",
            "\u{b}7",
            "-0",
        ];
        file.at(section).set(key, random.pick(&values));
    },
    |file, random| {
        const KEYS: &[(&str, &str)] = &[
            ("totem", "config_version"),
            ("resources.system", "poll_period"),
            ("resources.process.memory_used", "poll_period"),
        ];
        let (section, key) = random.pick(KEYS);
        let value = random.pick(&["x", "", "1 s", "99999999999999999999", "-", "-1", "--1"]);
        file.at(section).set(key, value);
    },
    |file, random| {
        let line = random.pick(&[
            "a b: 1",
            "é: 1",
            "a=b: 1",
            "\u{a0}x: 1",
            "x[0]: 1",
            "#a#b: c",
        ]);
        file.any(random).add(line);
    },
    |file, random| {
        file.add(random.pick(&["a: 1", ": v", ":v", " : v", "ab: 1", "abc: 1"]));
    },
    |file, random| {
        choice(
            file,
            random,
            "totem",
            "ip_version",
            &["4", "ipv5", "IPv4", ""],
        )
    },
    |file, random| {
        choice(
            file,
            random,
            "totem",
            "crypto_model",
            &["none", "gnutls", "NSS", ""],
        )
    },
    |file, random| {
        choice(
            file,
            random,
            "totem",
            "crypto_cipher",
            &["3des", "aes", "AES256", ""],
        )
    },
    |file, random| {
        choice(
            file,
            random,
            "totem",
            "crypto_hash",
            &["sha3", "SHA1", "md4", ""],
        )
    },
    |file, random| {
        choice(
            file,
            random,
            "totem",
            "knet_compression_model",
            &["none", "gzip", "lz5", ""],
        );
    },
    |file, random| choice(file, random, "system", "qb_ipc_type", &["tcp", "SHM", ""]),
    |file, random| choice(file, random, "system", "sched_rr", &["on", "1", "YES"]),
    |file, random| {
        choice(
            file,
            random,
            "system",
            "move_to_root_cgroup",
            &["on", "1", "never"],
        )
    },
    |file, random| {
        choice(
            file,
            random,
            "system",
            "allow_knet_handle_fallback",
            &["on", "true"],
        )
    },
    |file, random| {
        let line = random.pick(&["debug: on", "subsystem: CPG", "name: corosync"]);
        let logger = Section::new("logger_subsys", &[line]);
        file.at("logging").sections.push(logger);
    },
    |file, random| {
        let line = random.pick(&["debug: on", "subsys: CPG", "to_syslog: yes"]);
        let logger = Section::new("logging_daemon", &[line]);
        file.at("logging").sections.push(logger);
    },
    |file, random| {
        choice(
            file,
            random,
            "uidgid",
            "uid",
            &["no-such-user", "", "-5", "1x"],
        )
    },
    |file, random| {
        choice(
            file,
            random,
            "uidgid",
            "gid",
            &["no-such-group", "", "-5", "1x"],
        )
    },
    |file, random| {
        let key = random.pick(&["pid", "user", "UID"]);
        choice(file, random, "uidgid", key, &["1"]);
    },
    |file, random| {
        let key = random.pick(&["address", "member", "ring0_addr"]);
        choice(file, random, "totem.interface.member", key, &["10.0.0.1"]);
    },
    // Logging.
    |file, random| choice(file, random, "logging", "fileline", &["yes", "1", "ON", ""]),
    |file, random| {
        choice(
            file,
            random,
            "logging",
            "function_name",
            &["yes", "1", "ON", ""],
        )
    },
    |file, random| {
        choice(
            file,
            random,
            "logging",
            "timestamp",
            &["yes", "iso", "low", ""],
        )
    },
    |file, random| choice(file, random, "logging", "blackbox", &["yes", "1", "none"]),
    |file, random| {
        let count = 14 + random.below(8);
        for number in 0..count {
            let logger = Section::new("logger_subsys", &[&format!("subsys: S{number}")]);
            file.at("logging").sections.push(logger);
        }
    },
    |file, random| {
        let name = format!("subsys: {}", "s".repeat(60 + random.below(8)));
        file.at("logging")
            .sections
            .push(Section::new("logger_subsys", &[&name]));
    },
    |file, random| {
        let key = random.pick(&["to_stderr", "to_syslog", "to_logfile", "to_file"]);
        logging(file, random, key, &["maybe", "1", "Yes", "true"]);
    },
    |file, random| {
        logging(
            file,
            random,
            "syslog_facility",
            &["local8", "LOCAL0", "security"],
        )
    },
    |file, random| logging(file, random, "syslog_level", &["warn", "none", "7"]),
    |file, random| logging(file, random, "syslog_priority", &["warn", "panic", "7", ""]),
    |file, random| logging(file, random, "logfile_priority", &["warn", "trace", "7"]),
    |file, random| {
        logging(
            file,
            random,
            "logfile",
            &["/no-such-directory/x.log", "/tmp", ""],
        )
    },
    |file, random| logging(file, random, "debug", &["maybe", "yes", "1", "ON"]),
    // Files and crypto.
    |file, random| {
        choice(
            file,
            random,
            "system",
            "state_dir",
            &["/no-such-directory", "/etc/passwd", ""],
        );
    },
    |file, random| {
        choice(
            file,
            random,
            "totem",
            "transport",
            &["tcp", "KNET", "iba", ""],
        )
    },
    |file, random| {
        let totem = file.at("totem");
        totem.set(
            "crypto_cipher",
            random.pick(&["aes256", "aes192", "aes128"]),
        );
        if random.below(2) == 0 {
            totem.remove("crypto_hash");
        } else {
            totem.set("crypto_hash", "none");
        }
    },
    |file, random| {
        let totem = file.at("totem");
        totem.set("crypto_hash", random.pick(&["sha1", "sha256"]));
        totem.set(
            "keyfile",
            random.pick(&["/no-such-file", "@DIR@/missing", ""]),
        );
    },
    |file, random| {
        file.at("totem")
            .set("secauth", "on")
            .set("keyfile", random.pick(&["/", "/etc", "@DIR@"]));
    },
    |file, random| {
        let hash = random.pick(&["sha1", "md5"]);
        file.at("totem")
            .set("crypto_hash", hash)
            .set("keyfile", "@DIR@/short-key");
    },
    |file, random| {
        let key = "k".repeat(random.pick(&[1, 100, 125, 126, 127, 128]));
        let totem = file.at("totem");
        totem.remove("keyfile");
        totem.set("crypto_hash", "sha1").set("key", &key);
    },
    |file, random| {
        let totem = file.at("totem");
        totem.remove("keyfile");
        totem.set("secauth", random.pick(&["on", "on", "yes"]));
    },
    |file, random| {
        let mode = "x".repeat(61 + random.below(8));
        file.at("totem").set("link_mode", &mode);
    },
    // Links and nodes.
    |file, random| {
        let link = random.pick(&["8", "10", "255"]);
        if random.below(2) == 0 {
            file.at("totem.interface")
                .set("linknumber", link)
                .set("mcastport", "5000");
        } else {
            file.node(random)
                .set(&format!("ring{link}_addr"), "10.0.8.1");
        }
    },
    |file, random| {
        let address = random.pick(&["no-such-host", "10.0.0.256", "", "fd00::x", "1.2.3.4.5"]);
        file.node(random).set("ring0_addr", address);
    },
    |file, random| {
        let address = random.pick(&["no-such-host", "10.0.0.256", "239.1.1.1:5"]);
        file.at("totem.interface")
            .set("mcastaddr", address)
            .set("bindnetaddr", "10.0.0.0");
    },
    |file, random| {
        choice(
            file,
            random,
            "totem.interface",
            "knet_transport",
            &["tcp", "UDP", ""],
        )
    },
    |file, random| {
        file.at("totem").set("transport", "knet");
        if let Some(node) = file.nodes().last_mut() {
            node.remove("nodeid");
        }
        file.node(random).remove("name");
    },
    |file, _| {
        file.nodes().first_mut().map(|node| node.remove("nodeid"));
    },
    |file, random| {
        file.at("totem").set("transport", "knet");
        file.node(random)
            .set("nodeid", random.pick(&["0", "65536", "167772161", "65535"]));
    },
    |file, random| {
        // IPv6 and generated ids.
        file.at("totem").set("transport", "udpu");
        for (number, node) in (1..).zip(file.nodes()) {
            node.remove("nodeid");
            node.set("ring0_addr", &format!("fd00::{number}"));
        }
        if random.below(2) == 0 {
            file.nodes()[0].set("nodeid", "7");
        }
    },
    |file, _| {
        for node in file.nodes() {
            for link in 0..3 {
                node.remove(&format!("ring{link}_addr"));
            }
        }
        file.at("totem").sections.clear();
    },
    |file, random| {
        file.sections.retain(|section| section.name != "nodelist");
        if random.below(3) > 0 {
            let address = random.pick(&["10.0.0.0", "10.0.0.1"]);
            file.at("totem.interface").set("bindnetaddr", address);
        }
    },
    |file, random| {
        file.at("totem")
            .set("transport", "udp")
            .remove("cluster_name");
        file.at("totem.interface")
            .set("mcastport", random.pick(&["5405", "0"]));
    },
    |file, random| {
        let link = random.pick(&["0", "1", "2", "3"]);
        file.at("totem.interface")
            .set("linknumber", link)
            .set("mcastport", "0");
    },
    |file, random| {
        file.at("totem")
            .set("transport", random.pick(&["knet", "udpu"]));
        choice(file, random, "totem.interface", "ttl", &["0", "2", "255"]);
    },
    |file, random| {
        file.at("totem")
            .set("transport", random.pick(&["knet", "udpu", "udpu"]));
        choice(
            file,
            random,
            "totem.interface",
            "knet_link_priority",
            &["0", "2", "255"],
        );
    },
    |file, random| {
        // Families of the multicast address and of the nodes.
        file.at("totem")
            .set("transport", "udp")
            .set("ip_version", random.pick(&["ipv6-4", "ipv4-6"]));
        file.at("totem.interface")
            .set("mcastaddr", random.pick(&["ff15::1", "239.1.1.1"]));
    },
    |file, random| {
        file.at("totem").set("transport", "udp");
        let address = random.pick(&["10.0.0.9", "240.0.0.1", "223.255.255.255", "239.255.1.1"]);
        file.at("totem.interface").set("mcastaddr", address);
    },
    |file, random| match random.pick(&["", "1", "3", "0"]) {
        "" => {
            file.at("totem").remove("version");
        }
        version => {
            file.at("totem").set("version", version);
        }
    },
    // Timeouts.
    |file, random| timeout(file, random, "max_network_delay"),
    |file, random| {
        file.at("totem").set("token_coefficient", "0");
        timeout(file, random, "token");
    },
    |file, random| {
        choice(
            file,
            random,
            "totem",
            "token_warning",
            &["101", "4294967295", "200", "100"],
        )
    },
    |file, random| timeout(file, random, "token_retransmit"),
    |file, random| {
        file.at("totem")
            .set("token", random.pick(&["100", "125", "126", "127", "1000"]));
        file.at("totem").set(
            "token_retransmits_before_loss_const",
            random.pick(&["4", "40"]),
        );
    },
    |file, random| choice(file, random, "totem", "hold", &["1", "5", "13", "14"]),
    |file, random| timeout(file, random, "join"),
    |file, random| timeout(file, random, "consensus"),
    |file, random| {
        file.at("totem")
            .set("consensus", "500")
            .set("join", random.pick(&["499", "500", "501", "700"]));
    },
    |file, random| timeout(file, random, "merge"),
    |file, random| timeout(file, random, "downcheck"),
    // Links against each other.
    |file, random| {
        for (number, node) in (1..).zip(file.nodes()) {
            node.set("ring1_addr", &format!("10.0.1.{number}"));
        }
        file.node(random).remove("name");
    },
    |file, random| {
        // A link that not every node has.
        file.at("totem")
            .set("transport", "knet")
            .remove("ip_version");
        for (number, node) in (1..).zip(file.nodes()) {
            node.set("name", &format!("n{number}"))
                .set("nodeid", &number.to_string());
            node.set("ring2_addr", &format!("10.0.2.{number}"));
        }
        file.node(random).remove("ring2_addr");
    },
    |file, random| {
        let address = random.pick(&["fd00::9", "10.0.0.9", "six-one", "both-one"]);
        file.node(random).set("ring0_addr", address);
    },
    |file, random| {
        let id = file.node(random).get("nodeid").unwrap_or("1").to_owned();
        file.node(random).set("nodeid", &id);
    },
    |file, random| {
        choice(
            file,
            random,
            "totem",
            "link_mode",
            &["none", "Active", "", "round"],
        )
    },
    |file, random| {
        file.at("totem")
            .set("transport", random.pick(&["udpu", "udp"]));
    },
    |file, random| {
        file.at("totem")
            .set("transport", "udpu")
            .set("keyfile", "@DIR@/key");
        let (key, value) = random.pick(&[("secauth", "on"), ("crypto_hash", "sha1")]);
        file.at("totem").set(key, value);
    },
    // What only the daemon finds.
    |file, random| {
        choice(
            file,
            random,
            "system",
            "priority",
            &["high", "1x", "9999999999", "max"],
        )
    },
    |file, random| {
        let name = random.pick(&["corosync_quorum_ykd", "votequorum", "", "none"]);
        file.at("quorum").set("provider", name);
    },
    |file, random| {
        let window = random.pick(&["16384", "16300", "20000", "4294967295"]);
        file.at("totem")
            .set("window_size", window)
            .set("max_messages", random.pick(&["17", "90"]));
    },
    |file, _| {
        with_device(file).set("two_node", "1");
    },
    |file, _| {
        with_device(file).set("last_man_standing", "1");
    },
    |file, _| {
        let quorum = with_device(file);
        quorum.set("auto_tie_breaker", "1").set("wait_for_all", "1");
    },
    |file, _| {
        with_device(file).set("allow_downscale", "1");
    },
    |file, random| {
        with_device(file).set("expected_votes", random.pick(&["3", "5"]));
        file.at("quorum.device").remove("votes");
    },
    |file, random| {
        with_device(file);
        file.at("quorum.device").remove("votes");
        file.node(random)
            .set("quorum_votes", random.pick(&["0", "2"]));
    },
    |file, random| {
        with_device(file).set("expected_votes", "3");
        file.at("quorum.device")
            .set("votes", random.pick(&["1", "2", "3", "4"]));
    },
    |file, _| {
        let quorum = file.at("quorum");
        quorum.remove("wait_for_all");
        quorum
            .set("provider", "corosync_votequorum")
            .set("auto_tie_breaker", "1");
        quorum.set("last_man_standing", "1");
    },
];

fn choice(file: &mut Section, random: &mut Random, section: &str, key: &str, values: &[&str]) {
    file.at(section).set(key, random.pick(values));
}

/// Sets a key of `logging` or of a subsystem.
fn logging(file: &mut Section, random: &mut Random, key: &str, values: &[&str]) {
    let line = format!("{key}: {}", random.pick(values));
    let logging = file.at("logging");
    if random.below(3) == 0 {
        let subsystem = random.pick(&["subsys: CPG", "subsys: mine"]);
        logging
            .sections
            .push(Section::new("logger_subsys", &[subsystem, &line]));
    } else {
        logging.remove(key);
        logging.add(&line);
    }
}

/// Sets a timeout to a value near the lowest one.
fn timeout(file: &mut Section, random: &mut Random, key: &str) {
    choice(
        file,
        random,
        "totem",
        key,
        &["1", "5", "10", "28", "29", "30", "31", "0"],
    );
}

/// Adds a quorum device, and returns the section `quorum` without other options.
fn with_device(file: &mut Section) -> &mut Section {
    let quorum = file.at("quorum");
    *quorum = Section::new("quorum", &["provider: corosync_votequorum"]);
    let device = Section::new("device", &["model: net", "votes: 1"]);
    quorum.sections.push(device);
    quorum
}

/// The number of different errors.
pub(crate) const ERRORS: usize = BREAKS.len();

/// A valid file with these errors, by their numbers below [`ERRORS`].
pub(crate) fn with_errors(random: &mut Random, errors: &[usize]) -> Section {
    let mut file = valid(random);
    for &error in errors {
        BREAKS[error](&mut file, random);
    }
    file
}
