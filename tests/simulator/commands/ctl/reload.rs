//! `quorate ctl reload` decides which nodes may run.

use std::fs;

use quorate_testkit::Shell;
use quorate_testkit::command::{config_of, errors, printed};
use serde_json::json;

use crate::commands::serve::ServedCluster;

fn serve(name: &str, shell: &Shell, nodes: &[u32]) -> ServedCluster {
    let file = config_of(shell, nodes, "");
    let options = ["--pace", "manual", "--config", file.to_str().expect("text")];
    ServedCluster::start(name, &options)
}

fn reload(cluster: &ServedCluster, shell: &Shell, nodes: &[u32]) {
    let file = config_of(shell, nodes, "");
    printed(&cluster.ctl(&["reload", file.to_str().expect("text")]));
    cluster.run_ctl("wait");
}

fn assert_node_3_cannot_start(cluster: &ServedCluster) {
    let errors = errors(&cluster.ctl(&["up", "3"]));
    assert!(errors.contains("node 3 is not in the cluster"), "{errors}");
}

#[quorate_testkit::test]
fn node_starts_once_it_is_added() {
    let shell = Shell::new("reload");
    let cluster = serve("reload-adds", &shell, &[1, 2]);
    assert_node_3_cannot_start(&cluster);
    reload(&cluster, &shell, &[1, 2, 3, 7]);
    cluster.run_ctl("up 3 7");
    cluster.run_ctl("wait");
    assert_eq!(cluster.node(7)["members"], json!([1, 2, 3, 7]));
    printed(&cluster.exec("7", &["true"]));
}

#[quorate_testkit::test]
fn removed_node_is_alone_and_cannot_restart() {
    let shell = Shell::new("reload");
    let cluster = serve("reload-removes", &shell, &[1, 2, 3, 7]);
    reload(&cluster, &shell, &[1, 2, 7]);
    assert_eq!(cluster.node(3)["members"], json!([3]));
    assert_eq!(cluster.node(1)["expected_votes"], 3);
    cluster.run_ctl("kill 3");
    assert_node_3_cannot_start(&cluster);
}

#[quorate_testkit::test]
fn invalid_file_is_usage_error_and_changes_nothing() {
    let shell = Shell::new("reload");
    let cluster = serve("reload-invalid", &shell, &[1, 2]);
    let file = shell.path("invalid.conf");
    fs::write(&file, "nonsense").expect("it can be written");
    let output = cluster.ctl(&["reload", file.to_str().expect("text")]);
    assert_eq!(output.status.code(), Some(64));
    assert_eq!(cluster.status()["groups"], json!([[1, 2]]));
}
