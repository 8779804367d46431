//! The steps of a procedure.
//!
//! Each constructor writes a step's sentence and its operations side by side. Nothing else creates either, so the printed
//! steps, the simulated steps and the scenario cannot differ.

use quorate_conf::{ClusterConfig, escape};
use quorate_engine::NodeId;
use quorate_scenario::{Device, DeviceAction, Link, Operation, OwnConfig, Reload};

use super::config_file::File;

#[derive(Clone, Debug)]
pub(super) struct EditStep {
    /// A list of commands has a line for each.
    pub(super) text: String,
    /// They run together, once the cluster is idle after the previous step.
    pub(super) operations: Vec<Operation>,
}

impl EditStep {
    fn new(text: impl AsRef<str>, operations: impl IntoIterator<Item = Operation>) -> Self {
        Self {
            text: Vec::from_iter(text.as_ref().lines().map(escape)).join("\n"),
            operations: operations.into_iter().collect(),
        }
    }

    /// A step that prepares or observes the machines, and changes nothing in a running daemon.
    pub(super) fn manual(text: impl AsRef<str>) -> Self {
        Self::new(text, [])
    }

    pub(super) fn stop(config: &ClusterConfig, nodes: &[NodeId]) -> Self {
        let text = format!(
            "stop corosync on {} (with Pacemaker, first stop Pacemaker {})",
            names(config, nodes),
            if nodes.len() == 1 {
                "there"
            } else {
                "on all of them"
            }
        );
        Self::new(text, [Operation::Leave(nodes.to_vec())])
    }

    pub(super) fn retire(config: &ClusterConfig, node: NodeId) -> Self {
        let mut step = Self::stop(config, &[node]);
        step.text += ", and make sure that it never starts with the old file again";
        step
    }

    /// systemd stops corosync-qdevice and Pacemaker with corosync, but starts neither with corosync.
    pub(super) fn start(config: &ClusterConfig, nodes: &[NodeId]) -> Self {
        let mut operations = vec![Operation::Up(nodes.to_vec())];
        let mut daemons = "corosync";
        if config.device().is_some() {
            operations.extend(set_devices(nodes, true));
            daemons = "corosync and corosync-qdevice";
        }
        let (who, whom) = if nodes.len() == 1 {
            ("the node has", "the node")
        } else {
            ("the nodes have", "the nodes")
        };
        let text = format!(
            "start {daemons} on {}, and wait until {who} joined (with Pacemaker, then start Pacemaker there, and wait until \
             'crm_mon -1' shows {whom} online)",
            names(config, nodes)
        );
        Self::new(text, operations)
    }

    pub(super) fn reload(file: &File, on: NodeId) -> Self {
        let text = format!(
            "{}, then run 'corosync-cfgtool -R' on one running node",
            copy(file)
        );
        Self::new(text, [install(file, on)])
    }

    pub(super) fn reload_again(file: &File, on: NodeId) -> Self {
        let text = "run 'corosync-cfgtool -R' a second time: up to corosync 3.1.10, a reload computes knet's ping \
                    timers from the previous token timeout";
        Self::new(text, [install(file, on)])
    }

    /// For a cluster in which no node runs. `stopped` is any of its nodes.
    pub(super) fn copy_while_stopped(file: &File, stopped: NodeId) -> Self {
        Self::new(copy(file), [install(file, stopped)])
    }

    pub(super) fn copy_without_reload(file: &File) -> Self {
        let operations = file.config.nodes().iter().map(|node| {
            Operation::OwnConfig(OwnConfig {
                node: node.id,
                file: file.stored_name.clone(),
                loaded: Some(Box::new(file.config.clone())),
            })
        });
        Self::new(
            format!(
                "{}; do not reload (the reload that Proxmox tries fails)",
                copy(file)
            ),
            operations,
        )
    }

    pub(super) fn disable_devices(nodes: &[NodeId]) -> Self {
        Self::new(
            "stop and disable corosync-qdevice on all nodes",
            set_devices(nodes, false),
        )
    }

    pub(super) fn enable_devices(nodes: &[NodeId]) -> Self {
        Self::new(
            "enable and start corosync-qdevice on all running nodes",
            set_devices(nodes, true),
        )
    }

    /// For a link that has failed only because the machines have left its old addresses.
    pub(super) fn move_link(config: &ClusterConfig, link: u8) -> Self {
        let nodes = config.nodes().iter().map(|node| node.id);
        Self::new(
            format!(
                "make sure that the nodes reach each other on link {link} with their new addresses"
            ),
            nodes.map(|node| Operation::LinkUp(Link { node, link })),
        )
    }

    /// For a server that replaces one that is down.
    pub(super) fn start_server() -> Self {
        Self::new(
            "make sure that the new corosync-qnetd runs",
            [Operation::QnetdUp],
        )
    }
}

fn copy(file: &File) -> String {
    format!("copy {} to corosync.conf on all nodes", file.name)
}

/// Replaces the file on all nodes, and reloads it if corosync runs on the given node.
fn install(file: &File, on: NodeId) -> Operation {
    Operation::Reload(Reload {
        file: file.stored_name.clone(),
        loaded: Some((on, Box::new(file.config.clone()))),
    })
}

fn set_devices(nodes: &[NodeId], is_enabled: bool) -> impl Iterator<Item = Operation> {
    let action = DeviceAction::Enabled(is_enabled);
    nodes
        .iter()
        .map(move |&node| Operation::Qdevice(Device { node, action }))
}

/// `pve1, pve2`, or `all nodes`.
pub(super) fn names(config: &ClusterConfig, nodes: &[NodeId]) -> String {
    if nodes.len() > 1 && nodes.len() == config.nodes().len() {
        return "all nodes".to_owned();
    }
    let names = nodes.iter().filter_map(|node| config.node(*node));
    Vec::from_iter(names.map(|node| &node.name[..])).join(", ")
}
