//! Random valid corosync.conf files.
//!
//! `@DIR@` in a file stands for a directory with the files of [`write_files`].

use std::fs;
use std::path::Path;

use crate::Random;

/// A section of a corosync.conf, or the file itself.
#[derive(Clone, Debug, Default)]
pub struct Section {
    pub name: String,
    pub lines: Vec<String>,
    pub sections: Vec<Section>,
}

/// Host names that the generated files use, in the form of `/etc/hosts`.
pub const HOSTS: &str = "\
127.0.0.1 localhost
10.0.0.1 db-one
10.0.0.2 db-two
10.0.0.3 db-three
10.0.0.1 node-one
10.0.0.2 node-two
fd00::1 six-one
fd00::2 six-two
fd00::3 six-three
10.0.0.1 both-one
fd00::1 both-one
";

/// Shell commands that give a machine the addresses of the first node.
pub const ADDRESSES: &str = "\
for link in 0 1 2; do
    for host in 1 9; do
        ip address add 10.0.$link.$host/24 dev lo
        ip address add fd0$link::$host/64 dev lo nodad
    done
done
";

/// Creates the files and directories that the generated files name.
pub fn write_files(directory: &Path) {
    let write = |name: &str, size: usize| {
        fs::write(directory.join(name), vec![b'k'; size]).expect("a file can be written");
    };
    write("key", 128);
    write("short-key", 127);
    fs::write(directory.join("hosts"), HOSTS).expect("a file can be written");
    fs::create_dir_all(directory.join("state")).expect("a directory can be made");
}

impl Section {
    pub fn new(name: &str, lines: &[&str]) -> Self {
        Section {
            name: name.to_owned(),
            lines: lines.iter().map(|line| (*line).to_owned()).collect(),
            sections: Vec::new(),
        }
    }

    /// The section with this path, such as `quorum.device`; it is added if it is missing.
    pub fn at(&mut self, path: &str) -> &mut Self {
        if path.is_empty() {
            return self;
        }
        let (name, rest) = path.split_once('.').unwrap_or((path, ""));
        let found = self
            .sections
            .iter()
            .position(|section| section.name == name);
        let index = found.unwrap_or_else(|| {
            self.sections.push(Section::new(name, &[]));
            self.sections.len() - 1
        });
        self.sections[index].at(rest)
    }

    pub fn set(&mut self, key: &str, value: &str) -> &mut Self {
        self.remove(key);
        self.add(&format!("{key}: {value}"))
    }

    pub fn add(&mut self, line: &str) -> &mut Self {
        self.lines.push(line.to_owned());
        self
    }

    pub fn remove(&mut self, key: &str) -> Option<String> {
        let prefix = format!("{key}:");
        let index = self
            .lines
            .iter()
            .position(|line| line.starts_with(&prefix))?;
        Some(self.lines.remove(index)[prefix.len()..].trim().to_owned())
    }

    pub fn get(&self, key: &str) -> Option<&str> {
        let mut lines = self.lines.iter();
        lines.find_map(|line| Some(line.strip_prefix(key)?.strip_prefix(':')?.trim()))
    }

    pub fn nodes(&mut self) -> &mut Vec<Section> {
        &mut self.at("nodelist").sections
    }

    /// A random node.
    pub fn node(&mut self, random: &mut Random) -> &mut Section {
        let nodes = self.nodes();
        if nodes.is_empty() {
            nodes.push(Section::new("node", &[]));
        }
        let index = random.below(nodes.len());
        &mut nodes[index]
    }

    /// A random section.
    pub fn any(&mut self, random: &mut Random) -> &mut Section {
        if self.sections.is_empty() || random.below(3) == 0 && !self.name.is_empty() {
            return self;
        }
        let index = random.below(self.sections.len());
        self.sections[index].any(random)
    }

    /// The name that the first node's machine has.
    pub fn hostname(&self) -> String {
        let mut lists = self
            .sections
            .iter()
            .filter(|section| section.name == "nodelist");
        let first = lists.find_map(|list| list.sections.first());
        let name = first.and_then(|node| node.get("name"));
        let name = name.filter(|name| name.bytes().all(|b| b.is_ascii_graphic()));
        name.filter(|name| !name.is_empty())
            .unwrap_or("elsewhere")
            .to_owned()
    }

    /// The file's text.
    pub fn text(&self) -> String {
        let mut text = String::new();
        self.write(&mut text, 0);
        text
    }

    pub fn write(&self, text: &mut String, depth: usize) {
        let indent = "    ".repeat(depth);
        for line in &self.lines {
            text.extend([&indent, &line[..], "\n"]);
        }
        for section in &self.sections {
            text.extend([&indent, &section.name[..], " {\n"]);
            section.write(text, depth + 1);
            text.extend([&indent, "}\n"]);
        }
    }
}

/// A valid file.
pub fn valid(random: &mut Random) -> Section {
    let mut file = Section::default();
    let transport = random.pick(&["knet", "knet", "", "udpu", "udp"]);
    let knet = matches!(transport, "knet" | "");
    let totem = file.at("totem");
    totem
        .set("version", "2")
        .set("cluster_name", random.pick(&["test", "prod-1", "a"]));
    if !transport.is_empty() {
        totem.set("transport", transport);
    }
    let options: &[(&str, &[&str])] = &[
        ("token", &["1000", "5000", "30000"]),
        ("token_coefficient", &["0", "650", "1000"]),
        ("token_retransmits_before_loss_const", &["4", "6", "10"]),
        ("join", &["60", "100"]),
        ("consensus", &["6000", "36000"]),
        ("merge", &["200", "300"]),
        ("max_messages", &["20", "17"]),
        ("send_join", &["0", "80"]),
        ("window_size", &["50", "300"]),
        ("config_version", &["1", "17"]),
        ("netmtu", &["1500", "9000"]),
        ("token_warning", &["0", "75", "100"]),
        ("block_unlisted_ips", &["yes", "no", "maybe"]),
        ("rrp_mode", &["none", "passive"]),
        ("ip_dscp", &["ef", "46"]),
        ("unknown_key", &["some value", ""]),
    ];
    for (key, values) in options {
        if random.below(6) == 0 {
            totem.set(key, random.pick(values));
        }
    }
    if knet && random.below(3) == 0 {
        totem.set("crypto_cipher", random.pick(&["aes256", "aes128", "none"]));
        totem.set("crypto_hash", random.pick(&["sha256", "sha1", "sha512"]));
        totem.set("keyfile", "@DIR@/key");
    } else if random.below(3) == 0 {
        totem.set("secauth", "off");
    }
    if knet && random.below(4) == 0 {
        totem.set("link_mode", random.pick(&["active", "passive", "rr"]));
        totem.set("knet_compression_model", random.pick(&["zlib", "zstd"]));
    }
    add_nodes(&mut file, random, knet, transport == "udp");
    add_quorum(&mut file, random);
    let logging = file.at("logging");
    logging.set("to_stderr", "yes").set("to_syslog", "no");
    let options: &[(&str, &[&str])] = &[
        ("timestamp", &["on", "off", "hires"]),
        ("fileline", &["off"]),
        ("to_logfile", &["yes", "no"]),
        ("logfile", &["@DIR@/corosync.log"]),
        ("syslog_facility", &["daemon", "local3"]),
        ("syslog_priority", &["info", "WARNING"]),
        ("logfile_priority", &["debug", "err"]),
    ];
    for (key, values) in options {
        if random.below(5) == 0 {
            logging.set(key, random.pick(values));
        }
    }
    if random.below(4) == 0 {
        let logger = Section::new(
            "logger_subsys",
            &["subsys: QUORUM", "debug: off", "debug: on"],
        );
        file.at("logging").sections.push(logger);
    }
    if random.below(6) == 0 {
        let options = ["uid: root", "gid: root", "uid: 4242"];
        let uidgid = Section::new("uidgid", &[random.pick(&options)]);
        file.sections.push(uidgid);
    }
    if random.below(6) == 0 {
        file.add("# a comment { with : braces }")
            .add("")
            .add("top.level: 1");
    }
    file
}

fn add_nodes(file: &mut Section, random: &mut Random, knet: bool, udp: bool) {
    let nodes = 1 + random.below(5);
    let links = if knet { 1 + random.below(3) } else { 1 };
    let names = ["one", "two", "three"];
    // Addresses, or host names of one family.
    let form = if nodes > 3 || links > 1 {
        0
    } else {
        random.below(4)
    };
    let six = !udp && random.below(4) == 0;
    let generated = !knet && !six && random.below(2) == 0;
    for number in 1..=nodes {
        let mut node = Section::new("node", &[]);
        for link in 0..links {
            let address = match form {
                1 if six => format!("six-{}", names[number - 1]),
                1 => format!("db-{}", names[number - 1]),
                _ if six => format!("fd0{link}::{number}"),
                _ => format!("10.0.{link}.{number}"),
            };
            node.set(&format!("ring{link}_addr"), &address);
        }
        if !generated {
            let id = if random.below(4) == 0 {
                number + 100
            } else {
                number
            };
            node.set("nodeid", &id.to_string());
        }
        if links > 1 || random.below(3) > 0 {
            node.set("name", &format!("n{number}"));
        }
        if random.below(8) == 0 {
            node.set("quorum_votes", random.pick(&["0", "1", "2"]));
        }
        file.nodes().push(node);
    }
    if random.below(4) == 0 {
        let mut interface = Section::new("interface", &[]);
        let link = random.below(links);
        interface.set("linknumber", &link.to_string());
        interface.set("mcastport", random.pick(&["5405", "5505"]));
        if knet {
            interface.set("knet_ping_interval", random.pick(&["200", "1000"]));
            interface.set("knet_link_priority", random.pick(&["0", "1", "255"]));
            interface.set("knet_pong_count", random.pick(&["1", "5"]));
        }
        file.at("totem").sections.push(interface);
    }
}

fn add_quorum(file: &mut Section, random: &mut Random) {
    let nodes = file.nodes().len();
    let quorum = file.at("quorum");
    quorum.set("provider", "corosync_votequorum");
    match random.below(8) {
        0 if nodes == 2 => {
            quorum.set("two_node", "1");
        }
        1 => {
            quorum.set("wait_for_all", random.pick(&["0", "1"]));
        }
        2 => {
            quorum
                .set("auto_tie_breaker", "1")
                .set("auto_tie_breaker_node", "lowest");
        }
        3 => {
            quorum
                .set("last_man_standing", "1")
                .set("wait_for_all", "1");
        }
        4 => {
            quorum.set("expected_votes", random.pick(&["3", "7"]));
        }
        5 => {
            let device = file.at("quorum.device");
            device
                .set("model", "net")
                .set("votes", "1")
                .set("timeout", "9000");
            file.at("quorum.device.net")
                .set("host", "qnetd")
                .set("algorithm", "ffsplit");
        }
        6 => {
            quorum.remove("provider");
        }
        _ => {}
    }
}
