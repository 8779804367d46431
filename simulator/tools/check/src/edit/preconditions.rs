//! Words the manual steps that prepare the machines for a new corosync.conf.
//!
//! A file can need an encryption key, a plugin, a directory, an address or an open port on every
//! node. corosync checks none of that on the other nodes: a reload prints "Done" if it has
//! succeeded on the local node alone. The simulation cannot check it either, and assumes that the
//! user has followed these steps.

use quorate_conf::{ClusterConfig, Transport};
use quorate_engine::NodeId;

use super::changes::{Edit, addresses};
use super::settings::CLUSTER_NAME;
use super::step::names;
use crate::down::has_same_server;

/// Returns the steps that come before any new file is installed, such as distributing a key or
/// creating a log directory. `down` lists the nodes that have failed.
pub(super) fn of_edit(edit: &Edit<'_>, down: &[NodeId]) -> Vec<String> {
    let mut steps = Vec::new();
    if !down.is_empty() {
        let nodes = names(edit.old, down);
        steps.push(format!(
            "make sure that corosync cannot start on {nodes} with the old file; leave out {nodes} where a step says \
             \"all nodes\", and give a node that returns the new files and settings first"
        ));
    }
    steps.extend(key(edit));
    for key in ["totem.crypto_model", "totem.knet_compression_model"] {
        match edit.new.keys().str(key) {
            Some(model) if model != "none" && edit.changes_key(key) => {
                steps.push(format!("check that 'corosync -v' lists {model} on all nodes, and that knet's plugin for it is installed"));
            }
            _ => {}
        }
    }
    let log_files = edit
        .changes
        .iter()
        .filter(|change| change.key.ends_with(".logfile"));
    for file in log_files.filter_map(|change| edit.new.keys().str(&change.key)) {
        steps.push(format!("create the directory of {file} on all nodes"));
    }
    steps.extend(device(edit));
    steps
}

/// Returns the step that gives all nodes the same encryption key, if the edit changes the
/// encryption or adds a node to an encrypted cluster.
fn key(edit: &Edit<'_>) -> Option<String> {
    let file = edit.new.key_file()?;
    let compare = format!("'sha256sum {file}' must print the same sum on all nodes");
    if edit.old.key_file().as_ref() != Some(&file) {
        Some(format!(
            "copy the same key to {file} on all nodes (corosync-keygen creates a key); {compare}, or the cluster will split"
        ))
    } else if !edit.added().is_empty() {
        Some(format!(
            "copy the cluster's key to {file} on each new node; {compare}"
        ))
    } else if edit.changes_encryption() {
        Some(format!(
            "check that all nodes still have the same key: {compare}"
        ))
    } else {
        None
    }
}

/// Returns the steps that prepare the server, the certificates and the heuristics of the quorum
/// device, as far as the edit affects them.
fn device(edit: &Edit<'_>) -> Vec<String> {
    let mut steps = Vec::new();
    let Some(device) = edit.new.device() else {
        return steps;
    };
    let setting = |name| {
        edit.new
            .keys()
            .get(&format!("quorum.device.net.{name}"))
            .map(ToString::to_string)
    };
    let has_new_clients = !has_same_server(edit.old, edit.new) || !edit.added().is_empty();
    if has_new_clients {
        let host = setting("host").unwrap_or_default();
        let port = setting("port").unwrap_or("5403".to_owned());
        steps.push(format!(
            "make sure that corosync-qnetd runs on {host}, and that all nodes have corosync-qdevice and reach TCP port {port} there"
        ));
    }
    let has_tls = setting("tls").is_none_or(|tls| quorate_conf::is_on(&tls) != Some(false));
    // A node's certificate contains the cluster's name.
    if has_tls
        && (has_new_clients
            || edit.changes_key(CLUSTER_NAME)
            || edit.changes_key("quorum.device.net.tls"))
    {
        let cluster = edit.new.cluster_name().unwrap_or_default();
        steps.push(format!("give all nodes the server's certificates for the cluster {cluster} (corosync-qdevice-net-certutil)"));
    }
    if device.has_heuristics
        && (edit.old.device().is_none() || edit.changes_key("quorum.device.heuristics"))
    {
        steps.push("check that the commands of the heuristics succeed on all nodes".to_owned());
    }
    steps
}

/// Returns the steps that prepare one *stage* (the installation of the next file), such as adding
/// an address or opening a port. They come after stopping the nodes that the stage removes.
///
/// `edit` leads from the previous file to the next. `first` is the original configuration, whose
/// addresses and ports need no preparation.
pub(super) fn of_stage(edit: &Edit<'_>, first: &ClusterConfig) -> Vec<String> {
    let mut steps = Vec::new();
    // Ask for each address that this stage gives a node, unless the node had it before the edit.
    let addresses = edit
        .new_addresses()
        .into_iter()
        .filter(|(node, address)| !addresses(first, node.id).contains(address));
    let addresses =
        Vec::from_iter(addresses.map(|(node, address)| format!("{} has {address}", node.name)));
    if !addresses.is_empty() {
        steps.push(format!(
            "make sure that {}, and that all nodes reach each new address; do not remove an address that a running daemon uses",
            addresses.join(", ")
        ));
    }
    // Ask to open the firewall for each link whose port or protocol is new.
    for link in edit.new.links() {
        let is_new = [first, edit.old]
            .iter()
            .all(|config| config.socket(link) != edit.new.socket(link));
        match edit.new.socket(link) {
            Some((port, protocol)) if is_new => {
                let protocol = protocol.to_uppercase();
                steps.push(format!("make sure that the nodes' firewalls pass {protocol} port {port} for link {link}"));
            }
            _ => {}
        }
    }
    // Without link 0, corosync finds its own entry by the host name. Mention that if this stage
    // removes link 0, or renames a node while there is none.
    let is_renamed = edit.changes_key("nodelist.node.name");
    let lacks_link_0 = edit.new.transport() == Transport::Knet && !edit.new.links().contains(&0);
    if lacks_link_0 && (is_renamed || edit.old.links().contains(&0)) {
        let step = "check that each node's name in the next file is its host name: without ring0_addr, corosync finds its own \
                    entry only by the name";
        steps.push(step.to_owned());
    }
    steps
}
