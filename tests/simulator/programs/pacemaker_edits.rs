//! Follows each kind of procedure of `quorate check --from` while Pacemaker runs.
//!
//! The rehearsal that `--scenarios` writes has each printed step as a comment. The test does to
//! Pacemaker what those sentences say, and nothing else.

use indoc::formatdoc;
use quorate_testkit::random::is_long;
use quorate_testkit::{Requirements, Shell, Suite, source_root};

/// A corosync.conf: its nodes, the network of their addresses, and a line of the section `totem`.
#[derive(Clone, Copy)]
struct Config(u32, &'static str, &'static str);

const THREE: Config = Config(3, "192.0.2", "");
const TWO: Config = Config(2, "192.0.2", "");
const MOVED: Config = Config(3, "198.51.100", "");

/// The name, the old and the new file, further options, and the procedure.
#[rustfmt::skip]
const EDITS: [(&str, Config, Config, &str, &str); 8] = [
    ("restart", THREE, Config(3, "192.0.2", "link_mode: active"), "", "restart"),
    ("reload", THREE, Config(3, "192.0.2", "token: 4000"), "", "reload"),
    ("node_added", THREE, Config(4, "192.0.2", ""), "", "reload"),
    ("node_removed", THREE, TWO, "", "reload"),
    ("dead_node_removed", TWO, Config(1, "192.0.2", ""), "--down node2", "reload"),
    ("stages", THREE, MOVED, "", "stages"),
    ("stop", THREE, Config(3, "192.0.2", "transport: udpu"), "", "stop"),
    ("network_gone", THREE, MOVED, "--down link0", "stop"),
];

/// Nothing restarts Pacemaker, and the run fails if it loses corosync.
const PACEMAKER: &str = r#"
[[program]]
name = "pacemaker"
command = "mkdir -p /var/lib/pacemaker/cib /var/lib/pacemaker/cores /var/log/pacemaker; cp -n cib.xml /var/lib/pacemaker/cib; exec pacemakerd"
private = ["/run", "/var/lib/pacemaker", "/var/log"]
users = ["hacluster"]
stop_timeout = "2m"
"#;

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let needs = Requirements::of("user-namespaces corosync pacemakerd crm_mon");
    let count = if is_long() { EDITS.len() } else { 1 };
    for (name, old, new, options, procedure) in EDITS.into_iter().take(count) {
        suite.test_with(
            &format!("resource_runs_afterwards/{name}"),
            &needs,
            move || resource_runs_afterwards(old, new, options, procedure),
        );
    }
}

impl Config {
    fn text(self, version: u32) -> String {
        let Self(nodes, network, setting) = self;
        let node =
            |id| format!("node {{\nname: node{id}\nnodeid: {id}\nring0_addr: {network}.{id}\n}}\n");
        format!(
            "totem {{\nversion: 2\ncluster_name: edits\nconfig_version: {version}\n{setting}\n}}\n\
             quorum {{\nprovider: corosync_votequorum\n}}\nnodelist {{\n{}}}\n",
            String::from_iter((1..=nodes).map(node))
        )
    }
}

fn resource_runs_afterwards(old: Config, new: Config, options: &str, procedure: &str) {
    let shell = Shell::new("edits");
    shell.write("old.conf", old.text(1));
    shell.write("new.conf", new.text(9));
    let cib = source_root().join("examples/pacemaker/cib.xml");
    let plan = format!(
        "sed '/<node id=\"[{}-9]/d' {cib:?} > cib.xml
         quorate check --other-machine new.conf --from old.conf --json --scenarios rows {options}",
        old.0 + 1
    );
    shell.expect(
        &plan,
        0,
        &[&format!("\n    \"procedure\": \"{procedure}\"")],
    );

    let rehearsal = shell.read("rows/00-edit.toml");
    let (head, steps) = rehearsal.split_once("\n# 1. ").expect("there are steps");
    let mut scenario = head.to_owned() + PACEMAKER;
    if options == "--down node2" {
        // A program that never starts would cost the run its verdict.
        scenario += "nodes = 1\n";
    }
    scenario += &check(1, "crm_mon -1 | grep 'Online:.* node1'");
    scenario.extend(steps.split("\n# ").map(with_pacemaker));
    let names = Vec::from_iter((1..=new.0).map(|id| format!("node{id}"))).join(" ");
    scenario += &check(
        1,
        &format!("crm_mon -1 | grep -F 'Online: [ {names} ]' && ! crm_mon -1 | grep -i offline"),
    );
    scenario += &check(
        1,
        "crm_resource --resource service --locate | grep 'is running on'",
    );
    for node in 1..=new.0 {
        scenario += &check(node, "grep 'config_version: 9' /etc/corosync/corosync.conf");
    }
    // Pacemaker records a harmless assertion by a child that aborts, as when all nodes stop at once.
    scenario += "\n[expect]\nallow = ['abort']\n";
    shell.write("rows/followed.toml", scenario);
    let real = if is_long() { "--real" } else { "" };
    let shown = shell.expect(
        &format!("quorate run --scenario rows/followed.toml {real}"),
        0,
        &[],
    );
    assert!(!shown.contains("powered on"), "a node was fenced: {shown}");
}

/// The tables of one printed step, with those that its words about Pacemaker stand for.
fn with_pacemaker(step: &str) -> String {
    let (sentence, tables) = step.split_once('\n').unwrap_or((step, ""));
    let nodes = |key: &str| {
        let list = tables
            .lines()
            .find_map(|line| line.strip_prefix(key))
            .expect(sentence);
        Vec::from_iter(list.chars().filter_map(|digit| digit.to_digit(10)))
    };
    let mut text = String::new();
    if sentence.contains("first stop Pacemaker") {
        for node in nodes("leave = ") {
            text += &formatdoc! {"
                [[step]]
                after = '0s'
                signal = {{ node = {node}, signal = 'TERM' }}
            "};
        }
        for node in nodes("leave = ") {
            text += &check(node, "! grep -sx pacemakerd /proc/[0-9]*/comm");
        }
    }
    text += tables;
    if sentence.contains("then start Pacemaker") {
        for node in nodes("up = ") {
            text += &formatdoc! {"
                [[step]]
                after = '0s'
                start_program = {{ node = {node} }}
            "};
        }
        for node in nodes("up = ") {
            text += &check(node, &format!("crm_mon -1 | grep 'Online:.* node{node}'"));
        }
    }
    if let Some((_, quoted)) = sentence.split_once("with Pacemaker, run '") {
        text += &check(1, quoted.split('\'').next().unwrap_or_default());
    }
    text
}

fn check(node: u32, command: &str) -> String {
    formatdoc! {"

        [[step]]
        after = '0s'
        node = {node}
        check = {command:?}
        within = '2m'
    "}
}
