//! `quorate check`.

pub(crate) mod advice;
mod down;
pub(crate) mod from;
mod table;
mod texts;

use std::fs;
use std::process::Output;

use quorate_testkit::Shell;
use quorate_testkit::command::{config_with, printed, quorate_command};

/// Runs the command on a cluster of equal nodes.
fn check(nodes: usize, quorum: &str, options: &[&str]) -> Output {
    let shell = Shell::new("check");
    let file = config_with(&shell, nodes, quorum);
    let file = file.to_str().expect("a scratch directory is UTF-8");
    quorate_command("check", &[options, &[file]].concat())
}

/// The lines after the name of the file.
fn text(output: &Output) -> String {
    let text = printed(output);
    let long = text.lines().skip(1).find(|line| line.chars().count() > 80);
    assert_eq!(long, None);
    let (first, rest) = text.split_once('\n').expect("several lines");
    assert!(
        first.ends_with("corosync.conf: valid, corosync 3.1.7 starts with it"),
        "{first}"
    );
    rest.to_owned()
}

const FFSPLIT: &str =
    "device {\nmodel: net\nvotes: 1\nnet {\nhost: 10.77.0.100\nalgorithm: ffsplit\n}\n}";

#[quorate_testkit::test]
fn file_with_errors_lists_all_of_them() {
    let shell = Shell::new("check");
    let file = shell.path("corosync.conf");
    let config = "totem {\n    version: 3\n    token: 5s\n}\nnodelist {\n    node {\n        \
                  ring0_addr: 10.0.0.1\n        nodeid: 1\n    }\n}\nquorum {\n    \
                  provider: corosync_votequorum\n    two_node: 1\n    device {\n        \
                  model: net\n    }\n}\n";
    fs::write(&file, config).expect("it can be written");
    let name = file.to_str().expect("a scratch directory is UTF-8");
    let output = quorate_command("check", &[name]);
    assert_eq!(output.status.code(), Some(2));
    let expected = "\
FILE: corosync 3.1.7 refuses it: 3 errors
  3:12: totem.token: expected a number from 0 to 4294967295, found '5s'
      corosync: Value of key \"totem.token\" is expected to be integer in range
      (0..4294967295), but \"5s\" was given
  2:14: totem.version: expected 2
      corosync: This totem parser can only parse version 2 configurations.
  13:15: quorum.two_node: cannot be combined with quorum.device; remove one of
         them
      corosync -t accepts it, but the daemon says: configuration error: two_node
      and quorum device cannot be configured at the same time!
";
    let found = String::from_utf8_lossy(&output.stdout).replace(name, "FILE");
    assert_eq!(found, expected);
}

#[quorate_testkit::test]
fn four_nodes_with_ffsplit_survive_two_nodes() {
    let expected = "
Cluster quorate
    4 nodes, 5 votes, 1 of them from the quorum device; quorum is 3
  + survives any 2 nodes, at once or one after another
    the loss of a node stalls the cluster for about 12 s
  + a split 2 | 2 keeps the side with node1, if both sides reach the server
  + any other split keeps the larger side
  ? if the server stands at one of two sites, the loss of that site can stop the
    cluster
  ! the loss of the only link stops the cluster
  + without the quorum device, survives any 1 node
  ? unless a row says otherwise, the server accepts the nodes, and they reach it
    outside of the cluster's links
  ? both sides of a split can be quorate for some seconds if the winner's
    corosync-qdevice dies, or if the server has just returned; only fencing
    covers that
    for a cold start, any 2 of the 4 nodes must boot, if the quorum device's
    server is running
    the token timeout is 1000 ms: 1000 ms from token, and token_coefficient is 0

Advice
  ! nodelist.node.ring1_addr: with a single link, one switch or cable can split
    the cluster; add a second network, unless the first is redundant by itself

Notes
  - totem.crypto_cipher (line 7): corosync 3.2.0 refuses a cluster without
    encryption unless it is built with --enable-unencrypted; turn encryption on,
    with a key from corosync-keygen
  - totem.token (line 5): a failure stalls the cluster for up to 16 s, above
    sbd's default watchdog timeout of 5 s; if the nodes run sbd, state its
    timeout with --watchdog

Failure                              Quorate             Without quorum    Stall
any 1 node                           3 nodes             -                  12 s
uneven split, server at a third      the larger side     the smaller side  2.2 s
 site
uneven split, server at the larger   the larger side     the smaller side   16 s
 side
uneven split, server at the smaller  the larger side     the smaller side   16 s
 side
split into halves, server at a       the side with node1 the other side    2.2 s
 third site
split into halves, server at either  the server's side   the other side     16 s
 side
the only link                        -                   4 single nodes    2.2 s
the quorum device                    4 nodes             -                   0 s
any 2 nodes                          2 nodes             -                  12 s
any 1 node and the only link         -                   3 single nodes     12 s
any 1 node and the quorum device     3 nodes             -                  16 s
the only link and the quorum device  -                   4 single nodes     16 s
the worst 3 nodes at once            -                   1 node             12 s
";
    assert_eq!(text(&check(4, FFSPLIT, &[])), expected);
}

#[quorate_testkit::test]
fn two_node_cluster_has_two_quorate_sides() {
    let text = text(&check(2, "two_node: 1", &["--color", "never"]));
    for line in [
        "  + survives any 1 node\n",
        "  ! a split 1 | 1 can leave TWO quorate sides\n",
        "split into halves                    both sides          SPLIT BRAIN       2.2 s\n",
    ] {
        assert!(text.contains(line), "{text}");
    }
}

#[quorate_testkit::test]
fn json_has_every_case() {
    let json = printed(&check(3, "", &["--json"]));
    let verdict: serde_json::Value = serde_json::from_str(&json).expect("JSON");
    assert_eq!(verdict["valid"], true);
    let failures = &verdict["failures"];
    assert_eq!(
        (&failures["votes"], &failures["quorum"]),
        (&3.into(), &2.into())
    );
    let cases = failures["cases"].as_array().expect("a list");
    let has = |failures: serde_json::Value, at_once: bool, quorate: serde_json::Value| {
        let is_it =
            |case: &&serde_json::Value| case["failures"] == failures && case["at_once"] == at_once;
        let case = cases.iter().find(is_it).expect("every case is there");
        assert_eq!(case["quorate"], quorate);
    };
    has(
        serde_json::json!([{"node": 2}]),
        false,
        serde_json::json!([[1, 3]]),
    );
    has(
        serde_json::json!([{"node": 2}, {"node": 3}]),
        true,
        serde_json::json!([]),
    );
    has(
        serde_json::json!([{"node": 3}, {"node": 2}]),
        false,
        serde_json::json!([]),
    );
    has(
        serde_json::json!([{"split": [1, 3]}]),
        false,
        serde_json::json!([[1, 3]]),
    );
}

#[quorate_testkit::test]
fn strict_fails_with_advice() {
    let status = |options: &[&str]| check(4, "", options).status.code();
    assert_eq!((status(&[]), status(&["--strict"])), (Some(0), Some(1)));
}
