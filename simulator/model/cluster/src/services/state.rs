//! Holds the state of votequorum, cpg and the configuration for all nodes of a cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_conf::Timing;
use quorate_engine::{ClientId, Compat, Engine, NodeId, Timer};
use quorate_scenario::ClusterEvent;

use super::configuration::{ConfigFile, RunningConfig};
use super::message::TotemMessage;
use super::output::{Output, OutputKind};
use super::process::CorosyncProcess;
use crate::node::{Node, PerNode};
use crate::synchrony::{self, Checker};

/// The services and configurations of all nodes. [`on`](Self::on) gives access to the services of
/// one node.
///
/// The services never call totem or another node. What they send waits in the [`Outbox`] until the
/// cluster takes it.
#[derive(Clone, Debug)]
pub(crate) struct Services {
    pub(crate) compat: Compat,
    /// The corosync.conf of all nodes that have no file of their own.
    pub(super) file: ConfigFile,
    /// The corosync.conf of each node whose file differs from the common `file`.
    pub(crate) own_files: BTreeMap<Node, ConfigFile>,
    pub(super) nodes: PerNode<NodeServices>,
    /// The node of each open connection to votequorum or cpg.
    pub(super) clients: BTreeMap<ClientId, Node>,
    /// The checker of virtual synchrony. It is `None` after a violation, and while recorded rings
    /// are replayed.
    pub(crate) checker: Option<Checker>,
    pub(crate) outbox: Outbox,
}

/// All that the simulation keeps of one node apart from networking and membership. Only `process`
/// and `config` are reset when corosync ends.
#[derive(Clone, Debug)]
pub(super) struct NodeServices {
    pub(super) config: RunningConfig,
    pub(super) process: CorosyncProcess,
    /// Whether `Cluster::subscribe` has been called for the node, so that its new rings, quorum
    /// changes and similar events appear in `Cluster::take_outputs`.
    pub(super) is_subscribed: bool,
    /// How many cpg messages ([`TotemMessage::Cpg`]) the node has multicast. Each message carries
    /// this count as its serial number, and the numbering continues after a restart.
    pub(super) cpg_sent: u64,
    pub(super) progress: Progress,
}

/// Counts the events on one node that a scenario's step can wait for with `on_event`. The counts
/// never fall, not even when the node restarts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Progress {
    /// The number of multicasts, joins and leaves that cpg has delivered on this node, from the
    /// clients of any node.
    pub deliveries: u64,
    pub membership_changes: u64,
    /// The number of synchronization phases that the node has completed. Each ring has three
    /// phases: the lists of services, cpg, and votequorum. The last two phases send the new
    /// membership to their service's clients.
    pub sync_phases: u64,
    /// The number of file syncs that the node's programs have begun.
    pub fsyncs: u64,
    /// The number of long stalls (`LONG_STALL` in `quorate-schedule`) that have begun in the node's
    /// programs. Shorter stalls are not counted.
    pub stalls: u64,
}

impl Progress {
    #[must_use]
    pub fn count(self, event: ClusterEvent) -> u64 {
        match event {
            ClusterEvent::Delivery => self.deliveries,
            ClusterEvent::Membership => self.membership_changes,
            ClusterEvent::SyncPhase => self.sync_phases,
            ClusterEvent::Fsync => self.fsyncs,
            ClusterEvent::Stall => self.stalls,
        }
    }
}

/// Collects what the nodes' services have sent or requested, until the responsible part of the
/// cluster takes it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Outbox {
    /// The messages to multicast, each with its sender.
    pub(crate) to_totem: Vec<(Node, TotemMessage)>,
    pub(crate) to_clients: Vec<Output>,
    /// The replies and notifications for the simulated quorum device of each node.
    pub(crate) to_devices: Vec<(Node, OutputKind)>,
    /// The nodes whose corosync must now exit, because of a kill or shutdown by `corosync-cfgtool`,
    /// or another member's higher `totem.config_version`.
    pub(crate) exits: Vec<(Node, Exit)>,
    /// The nodes that have just reloaded corosync.conf, and whose simulated quorum devices have yet
    /// to be told.
    pub(crate) reconfigured: Vec<Node>,
    /// The node that has requested a reload which was just accepted. This value tells the cluster
    /// to apply the new node list to the network.
    pub(crate) reloaded_by: Option<Node>,
    /// Whether some node has decided on quorum, so that the invariants must be checked.
    pub(crate) has_quorum_changed: bool,
    /// Whether a client has asked for a new ring by setting `runtime.force_gather`.
    pub(crate) is_gather_forced: bool,
    /// The names of all cpg groups that have ever been too large for a real corosync.
    pub(crate) oversized_groups: BTreeSet<Vec<u8>>,
    pub(crate) violation: Option<synchrony::Error>,
}

/// How a corosync process ends: at once, or by a clean stop that it announces to its ring.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Exit {
    Killed,
    Clean,
}

impl Services {
    pub(crate) fn new(file: ConfigFile, compat: Compat) -> Self {
        Services {
            compat,
            file,
            own_files: BTreeMap::new(),
            nodes: PerNode::default(),
            clients: BTreeMap::new(),
            checker: Some(Checker::default()),
            outbox: Outbox::default(),
        }
    }

    /// Adds a node whose corosync is down. The node is subscribed (`Cluster::subscribe`) if the
    /// cluster's first node is.
    pub(crate) fn add(&mut self, id: NodeId) {
        let state = NodeServices {
            config: RunningConfig::new(id, &self.file),
            process: CorosyncProcess::default(),
            is_subscribed: self.nodes.values().take(1).any(|first| first.is_subscribed),
            cpg_sent: 0,
            progress: Progress::default(),
        };
        self.nodes.add(id, state);
    }

    pub(crate) fn subscribe(&mut self, node: Node) {
        self.nodes[node].is_subscribed = true;
    }

    pub(crate) fn file(&self) -> &ConfigFile {
        &self.file
    }

    /// Replaces the corosync.conf on the disks of all nodes that have no file of their own. Running
    /// nodes keep their configuration. That of the stopped nodes in `down` is updated at once,
    /// because they will read the file when they start.
    pub(crate) fn replace_file(&mut self, file: ConfigFile, down: impl Iterator<Item = Node>) {
        self.file = file;
        down.for_each(|node| self.read_file(node));
    }

    /// Updates the configuration of a node that is down from the file on its disk.
    pub(crate) fn read_file(&mut self, node: Node) {
        self.nodes[node]
            .config
            .read(self.own_files.get(&node).unwrap_or(&self.file));
    }

    pub(crate) fn config(&self, node: Node) -> &RunningConfig {
        &self.nodes[node].config
    }

    pub(crate) fn engine(&self, node: Node) -> Option<&Engine> {
        self.nodes[node].process.engine.as_ref()
    }

    pub(crate) fn timing(&self, node: Node) -> Timing {
        self.config(node).config.timing()
    }

    pub(crate) fn scheduling_misses(&self, node: Node) -> &[(Duration, Duration)] {
        &self.nodes[node].process.scheduling_misses
    }

    /// Counts an `Fsync` or a `Stall` of a node's programs. Panics for any other event.
    pub(crate) fn count_program_event(&mut self, node: Node, event: ClusterEvent) {
        let progress = &mut self.nodes[node].progress;
        match event {
            ClusterEvent::Fsync => progress.fsyncs += 1,
            ClusterEvent::Stall => progress.stalls += 1,
            _ => unreachable!("the cluster counts {event} itself"),
        }
    }

    pub(crate) fn progress(&self, node: Node) -> Progress {
        self.nodes[node].progress
    }

    /// Returns the node that a client is connected to, or `None` if the connection is closed.
    pub(crate) fn node_of(&self, client: ClientId) -> Option<Node> {
        self.clients.get(&client).copied()
    }

    /// Returns whether a timeout is going to change some node without further input: the node is
    /// stopping, its quorum device has disconnected, or it waits for its cfg clients to agree to a
    /// shutdown. A `last_man_standing_window` does not count.
    pub(crate) fn awaits_timeout(&self) -> bool {
        self.nodes
            .values()
            .any(|node| node.process.awaits_timeout())
    }

    /// Returns whether a `last_man_standing_window` is running on any node that is not paused.
    pub(crate) fn awaits_last_man_standing(&self) -> bool {
        self.nodes
            .values()
            .any(|node| node.process.awaits(Timer::LastManStanding))
    }
}
