//! The steps of a procedure, each as an instruction for the user and as operations of the
//! simulation.
//!
//! Each constructor writes a step's sentence and its operations side by side. Nothing else creates
//! either, so the printed steps, the simulated steps and the scenario cannot differ.

use quorate_conf::{ClusterConfig, escape};
use quorate_engine::NodeId;
use quorate_scenario::{Device, DeviceAction, Link, Operation, OwnConfig, Reload};

use super::config_file::ConfigFile;

#[derive(Clone, Debug)]
pub(super) struct EditStep {
    /// The instruction for the user. If it lists commands, each command has its own line.
    pub(super) text: String,
    /// The operations that simulate the step. They run together, once the cluster is idle after the
    /// previous step.
    pub(super) operations: Vec<Operation>,
}

impl EditStep {
    fn new(text: impl AsRef<str>, operations: impl IntoIterator<Item = Operation>) -> Self {
        Self {
            text: Vec::from_iter(text.as_ref().lines().map(escape)).join("\n"),
            operations: operations.into_iter().collect(),
        }
    }

    /// Returns a step in which the user prepares or observes the machines. It has no operations.
    pub(super) fn manual(text: impl AsRef<str>) -> Self {
        Self::new(text, [])
    }

    /// Returns the step that shuts corosync down cleanly on `nodes`.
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

    /// Returns the step that stops corosync for good on a node that leaves the cluster.
    pub(super) fn retire(config: &ClusterConfig, node: NodeId) -> Self {
        let mut step = Self::stop(config, &[node]);
        step.text += ", and make sure that it never starts with the old file again";
        step
    }

    /// Returns the step that starts corosync on `nodes`, with corosync-qdevice if the cluster has a
    /// quorum device. The text names each daemon, because systemd stops corosync-qdevice and
    /// Pacemaker with corosync, but starts neither with corosync.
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

    /// Returns the step that copies a file to all nodes, and requests a reload on the node `on`.
    pub(super) fn reload(file: &ConfigFile, on: NodeId) -> Self {
        let text = format!(
            "{}, then run 'corosync-cfgtool -R' on one running node",
            copy(file)
        );
        Self::new(text, [install(file, on)])
    }

    /// Returns the step that reloads the installed file once more, to update knet's ping timers.
    pub(super) fn reload_again(file: &ConfigFile, on: NodeId) -> Self {
        let text = "run 'corosync-cfgtool -R' a second time: up to corosync 3.1.10, a reload computes knet's ping \
                    timers from the previous token timeout";
        Self::new(text, [install(file, on)])
    }

    /// Returns the step that copies a file to all nodes while corosync runs on none of them.
    /// `stopped` is any node of the cluster.
    pub(super) fn copy_while_stopped(file: &ConfigFile, stopped: NodeId) -> Self {
        Self::new(copy(file), [install(file, stopped)])
    }

    /// Returns the step that copies a file to all nodes of a running cluster. Each node reads the
    /// file only at its next start.
    pub(super) fn copy_without_reload(file: &ConfigFile) -> Self {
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

    /// Returns the step in which the user makes sure that `link` works with its new addresses. The
    /// link was down only because the machines had left the old addresses, so the simulation brings
    /// it up on all nodes.
    pub(super) fn move_link(config: &ClusterConfig, link: u8) -> Self {
        let nodes = config.nodes().iter().map(|node| node.id);
        Self::new(
            format!(
                "make sure that the nodes reach each other on link {link} with their new addresses"
            ),
            nodes.map(|node| Operation::LinkUp(Link { node, link })),
        )
    }

    /// Returns the step that starts a new server for the quorum device, in place of a server that
    /// is down.
    pub(super) fn start_server() -> Self {
        Self::new(
            "make sure that the new corosync-qnetd runs",
            [Operation::QnetdUp],
        )
    }
}

fn copy(file: &ConfigFile) -> String {
    format!("copy {} to corosync.conf on all nodes", file.name)
}

/// Returns the operation that replaces the file on all nodes, and reloads the file if corosync runs
/// on the node `on`.
fn install(file: &ConfigFile, on: NodeId) -> Operation {
    Operation::Reload(Reload {
        file: file.stored_name.clone(),
        loaded: Some((on, Box::new(file.config.clone()))),
    })
}

/// Returns the operations that start or stop corosync-qdevice on `nodes`.
fn set_devices(nodes: &[NodeId], is_enabled: bool) -> impl Iterator<Item = Operation> {
    let action = DeviceAction::Enabled(is_enabled);
    nodes
        .iter()
        .map(move |&node| Operation::Qdevice(Device { node, action }))
}

/// Lists the names of nodes, such as `pve1, pve2`, or returns `all nodes` for a whole cluster of
/// several nodes.
pub(super) fn names(config: &ClusterConfig, nodes: &[NodeId]) -> String {
    if nodes.len() > 1 && nodes.len() == config.nodes().len() {
        return "all nodes".to_owned();
    }
    let names = nodes.iter().filter_map(|node| config.node(*node));
    Vec::from_iter(names.map(|node| &node.name[..])).join(", ")
}
