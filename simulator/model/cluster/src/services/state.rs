//! The state of the services that exchange messages, on all nodes.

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

/// votequorum, cpg and the configuration of all nodes. [`on`](Self::on) calls those of one node.
/// They know neither rings nor each other: what they send waits here until it is taken.
#[derive(Clone, Debug)]
pub(crate) struct Services {
    pub(crate) compat: Compat,
    pub(super) file: ConfigFile,
    /// The nodes that have another file than that.
    pub(crate) own_files: BTreeMap<Node, ConfigFile>,
    pub(super) nodes: PerNode<NodeServices>,
    pub(super) clients: BTreeMap<ClientId, Node>,
    /// Examines what the nodes receive.
    pub(crate) checker: Option<Checker>,
    pub(crate) outbox: Outbox,
}

#[derive(Clone, Debug)]
pub(super) struct NodeServices {
    pub(super) config: RunningConfig,
    pub(super) process: CorosyncProcess,
    pub(super) is_subscribed: bool,
    /// On disk: the barrier of `expected_votes_tracking`.
    pub(super) stored_barrier: u32,
    /// The number of its last [`TotemMessage::Cpg`]. It continues after a restart.
    pub(super) cpg_sent: u64,
    pub(super) progress: Progress,
}

/// What has happened on a node. The numbers only rise, also over restarts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Progress {
    /// Messages of cpg's clients on any node: multicasts, joins and leaves.
    pub deliveries: u64,
    /// Rings that it has entered.
    pub membership_changes: u64,
    /// Completed phases of synchronizations. A ring has three: the lists of services, cpg, and
    /// votequorum. The last two send their clients the new membership.
    pub sync_phases: u64,
    /// Syncs of files that its programs have begun.
    pub fsyncs: u64,
    /// Long stalls that the threads of its programs have begun.
    pub stalls: u64,
}

impl Progress {
    /// How often an event has happened.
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

/// The results of calls, by their receivers.
#[derive(Clone, Debug, Default)]
pub(crate) struct Outbox {
    pub(crate) to_totem: Vec<(Node, TotemMessage)>,
    pub(crate) to_clients: Vec<Output>,
    pub(crate) to_devices: Vec<(Node, OutputKind)>,
    /// Nodes that a delivered message tells to exit.
    pub(crate) exits: Vec<(Node, Exit)>,
    /// The nodes whose quorum devices have yet to see a reloaded configuration.
    pub(crate) reconfigured: Vec<Node>,
    /// The node that asked for the last reload.
    pub(crate) reloaded_by: Option<Node>,
    pub(crate) has_quorum_changed: bool,
    pub(crate) is_gather_forced: bool,
    /// The names of all groups that have ever been too large for a real corosync.
    pub(crate) oversized_groups: BTreeSet<Vec<u8>>,
    pub(crate) violation: Option<synchrony::Error>,
}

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

    /// A new node is subscribed if the first one is.
    pub(crate) fn add(&mut self, id: NodeId) {
        let state = NodeServices {
            config: RunningConfig::new(id, &self.file),
            process: CorosyncProcess::default(),
            is_subscribed: self.nodes.values().take(1).any(|first| first.is_subscribed),
            stored_barrier: 0,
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

    /// Replaces corosync.conf, which these nodes will read when they start.
    pub(crate) fn replace_file(&mut self, file: ConfigFile, down: impl Iterator<Item = Node>) {
        self.file = file;
        down.for_each(|node| self.read_file(node));
    }

    /// Lets the configuration of a node that is down follow its file.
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

    /// The node of a client whose connection is open.
    pub(crate) fn node_of(&self, client: ClientId) -> Option<Node> {
        self.clients.get(&client).copied()
    }

    /// Whether a node is stopping, or waits for a lost quorum device or for a shutdown vote.
    pub(crate) fn awaits_timeout(&self) -> bool {
        self.nodes
            .values()
            .any(|node| node.process.awaits_timeout())
    }

    /// Whether a `last_man_standing_window` is running.
    pub(crate) fn awaits_last_man_standing(&self) -> bool {
        self.nodes
            .values()
            .any(|node| node.process.awaits(Timer::LastManStanding))
    }
}
