//! Clusters whose node list changes while they run behave as real ones.

use std::fs;
use std::path::PathBuf;

use quorate_testkit::any_cluster::{AnyCluster, without_date_and_ring};
use quorate_testkit::command::{config_of, printed};
use quorate_testkit::compare::assert_same;
use quorate_testkit::{Cluster, Shell};

const NEEDS: &str = "cluster corosync-quorumtool corosync-cfgtool corosync-cmapctl";

/// What the node's tools print, without the counters of this node's own history.
fn state(cluster: &AnyCluster, node: u32) -> String {
    if let AnyCluster::Real(cluster) = cluster {
        cluster.node(node).wait_links_measured(1);
    }
    let script = "corosync-quorumtool -s; corosync-cfgtool -n; \
        corosync-cmapctl | grep -E '^(nodelist|runtime.members.*status)'";
    let text = printed(&cluster.run(node, &["sh", "-c", script]));
    format!("node {node}:\n{}", without_date_and_ring(&text))
}

/// Two nodes become three; then node 2 is removed.
fn play(cluster: &AnyCluster, write: &dyn Fn(&str)) -> String {
    let mut text = String::new();
    let mut reload = |nodes: &str, on| {
        write(nodes);
        text += &printed(&cluster.run(on, &["corosync-cfgtool", "-R"]));
    };
    cluster.wait_members(&[1, 2], true);
    reload("1 2 3", 1);
    cluster.up(3);
    cluster.wait_members(&[1, 2, 3], true);
    reload("1 3", 3);
    cluster.wait_members(&[1, 3], true);
    cluster.wait_status(2, &["Quorate:          No\n"]);
    // Node 3 may have dropped its link to node 2 before knet sent the request there.
    reload("1 3", 2);
    let grown = [1, 3].map(|node| state(cluster, node)).concat();
    let removed = cluster.wait_status(2, &["Nodes:            1\n"]);
    text + &grown + &removed
}

#[quorate_testkit::test(NEEDS)]
fn reload_has_same_effect() {
    let ids = |nodes: &str| -> Vec<u32> {
        let ids = nodes.split(' ').map(str::parse);
        ids.collect::<Result<_, _>>().expect("numbers")
    };
    let real = Cluster::builder().nodes(3).prepare();
    real.write_node_list(&[1, 2], "");
    for node in [1, 2] {
        real.node(node).start();
    }
    let real = AnyCluster::Real(real);
    let AnyCluster::Real(cluster) = &real else {
        return;
    };
    let expected = play(&real, &|nodes| cluster.write_node_list(&ids(nodes), ""));

    let shell = Shell::new("growth");
    let config = config_of(&shell, &[1, 2], "");
    let simulated = AnyCluster::simulated("growth", &config);
    let played = play(&simulated, &|nodes| {
        drop(config_of(&shell, &ids(nodes), ""))
    });
    assert!(
        expected.contains("nodelist.node.1.nodeid (u32) = 3"),
        "{expected}"
    );
    assert_same("a cluster that grows and shrinks", &expected, &played);
}

/// Edits of corosync.conf: a name, the old text, and the new text.
const REFUSED: [(&str, &str, &str); 6] = [
    ("peer's address", "addr: 10.77.0.2", "addr: 10.77.0.7"),
    ("own address", "addr: 10.77.0.1", "addr: 10.77.0.9"),
    ("unknown cipher", "cipher: none", "cipher: 3des"),
    (
        "link on one node",
        "nodeid: 1\n",
        "nodeid: 1\nring1_addr: 10.77.1.1\n",
    ),
    ("short token", "token: 1000", "token: 10"),
    (
        "short consensus beside a new node",
        "token: 1000",
        "token: 1000\nconsensus: 20\n}\nnodelist {\nnode {\nnodeid: 3\nname: n3\nring0_addr: 10.77.0.3\n}",
    ),
];

/// corosync accepts this reload, but keeps its old name.
const IGNORED: (&str, &str, &str) = ("cluster name", "name: quorate", "name: other");

#[quorate_testkit::test(NEEDS)]
fn refused_reload_has_same_effect() {
    let play = |cluster: &AnyCluster, files: &[PathBuf]| {
        let texts = files
            .iter()
            .map(|file| fs::read_to_string(file).expect("text"));
        let texts: Vec<String> = texts.collect();
        let mut printed = String::new();
        let run = |script: &str| {
            // A pipe of the script's own is buffered as without Quorate.
            let output = cluster.run(1, &["sh", "-c", &format!("{{ {script}; }} 2>&1 | cat")]);
            without_date_and_ring(&String::from_utf8_lossy(&output.stdout))
        };
        let mut reloads = 0;
        let mut reload = |edit: &dyn Fn(&str) -> String| {
            for (file, text) in files.iter().zip(&texts) {
                fs::write(file, edit(text)).expect("corosync.conf can be written");
            }
            let output = run("corosync-cfgtool -R; echo status $?");
            reloads += 1;
            // The tool waits only for node 1. If node 2 reads its file during the next edit, it
            // finds no node list, and drops its link for good.
            if let AnyCluster::Real(cluster) = cluster {
                cluster.node(2).wait_reloads(reloads);
            }
            output
        };
        for (name, from, to) in [IGNORED].into_iter().chain(REFUSED) {
            let answer = reload(&|text| {
                assert!(text.contains(from), "{text}");
                // The loss of `two_node` shows whether any part of the file was applied.
                text.replace(from, to).replace("two_node: 1", "")
            });
            if name == IGNORED.0 {
                // The quorum changes only when votequorum's next message has gone around the ring.
                cluster.wait_status(1, &["Quorum:           2"]);
            }
            let state = run("corosync-quorumtool -s; \
                corosync-cmapctl | grep -E '^(totem|nodelist|quorum)' | grep -v bindnetaddr");
            printed += &format!("{name}:\n{answer}{state}");
            reload(&str::to_owned);
        }
        printed
    };
    let real = Cluster::builder().nodes(2).quorum("two_node: 1").start();
    let files = [1, 2].map(|node| real.node(node).config_path());
    let expected = play(&AnyCluster::Real(real), &files);
    // Not the exit status, which is 0 with the tool of corosync 3.1.9.
    assert_eq!(
        expected.matches("Could not reload").count(),
        REFUSED.len(),
        "{expected}"
    );
    let shell = Shell::new("refused");
    let file = config_of(&shell, &[1, 2], "two_node: 1");
    let simulated = AnyCluster::simulated("refused", &file);
    assert_same("refused reloads", &expected, &play(&simulated, &[file]));
}
