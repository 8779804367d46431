//! The state of one node: persistent data and the running daemon.

pub use quorate_scenario::DaemonState;
use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_engine::{ClientId, Engine, Input, NodeId, Timer};

use super::device::Device;
use super::send_queue::SendQueue;
use crate::config::{ClusterConfig, Keys, NodeConfig};
use crate::services::cpg;

/// Identifies a ring within the simulation; ring ids are not always unique.
pub(super) type RingKey = u64;

/// What totem counts since a node's start.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Counters {
    pub(crate) sent: u64,
    /// Messages of all members, as in corosync.
    pub(crate) received: u64,
    /// Tokens received on rings that were not idle.
    pub(crate) tokens: u64,
    pub(crate) rings: u64,
    /// Rings whose first token this node sent.
    pub(crate) rings_as_representative: u64,
}

#[derive(Clone, Debug, Default)]
pub(super) struct SimNode {
    pub(super) id: NodeId,
    pub(super) running: DaemonState,
    /// The partition of the network.
    pub(super) partition: usize,
    /// Nodes reach each other if they are in the same group.
    pub(super) group: usize,
    /// A bit for each link that is cut.
    pub(super) cut_links: u8,
    pub(super) ring: Option<RingKey>,
    /// The members of its ring that come from the same ring as this node.
    pub(super) stayed: Vec<u32>,
    pub(super) engine: Option<Engine>,
    pub(super) cpg: Option<cpg::Node>,
    /// The configuration that it runs with.
    pub(super) config: Arc<ClusterConfig>,
    /// The nodes to which it has links.
    pub(super) known: Arc<BTreeSet<NodeId>>,
    /// Its last entry in the node list, with its addresses.
    pub(super) own: NodeConfig,
    /// The cmap keys of its configuration.
    pub(super) keys: Arc<Keys>,
    pub(super) send_queue: SendQueue,
    pub(super) counters: Counters,
    /// The generation of each armed timer.
    timers: [Option<u64>; 2],
    /// Inputs received while it is paused.
    pub(super) deferred_inputs: Vec<Input>,
    /// Running timers of services.
    pub(super) service_timers: BTreeSet<u64>,
    /// Service timers that expired while it is paused.
    pub(super) missed_timers: Vec<u64>,
    pub(super) clients: BTreeSet<ClientId>,
    /// The client that sent the last `votequorum_qdevice_poll`.
    pub(super) polling_client: Option<ClientId>,
    pub(super) device: Option<Device>,
    pub(super) subscribed: bool,
    /// The generation of its clean stop.
    pub(super) stopping: u64,
    /// On disk: the ring sequence number and the barrier of `expected_votes_tracking`.
    pub(super) stored_seq: u64,
    pub(super) stored_barrier: u32,
}

fn slot(timer: Timer) -> usize {
    match timer {
        Timer::LastManStanding => 0,
        Timer::Qdevice => 1,
    }
}

impl SimNode {
    pub(super) fn new(id: NodeId, subscribed: bool) -> Self {
        SimNode {
            id,
            subscribed,
            ..SimNode::default()
        }
    }

    /// Its entry in the node list. corosync finds it by the address: after a reload it may have
    /// another id, which the node takes when it starts again.
    pub(super) fn entry(&self) -> Option<&NodeConfig> {
        let first = |entry: &NodeConfig| entry.links().next().map(|(_, address)| address);
        let address = first(&self.own);
        let mut entries = self.config.nodes().iter();
        let own = entries.find(|entry| address.is_some() && first(entry) == address);
        own.or_else(|| self.config.node(self.id))
    }

    /// Reads a configuration at the start.
    pub(super) fn read(&mut self, config: &Arc<ClusterConfig>, node_list: &Arc<BTreeSet<NodeId>>) {
        self.config = Arc::clone(config);
        self.known = Arc::clone(node_list);
        if let Some(own) = config.node(self.id) {
            self.own = own.clone();
        }
    }

    /// Reads a configuration at a reload.
    pub(super) fn reload(
        &mut self,
        config: &Arc<ClusterConfig>,
        node_list: &Arc<BTreeSet<NodeId>>,
    ) {
        let before = Arc::clone(&self.config);
        let known = Arc::clone(&self.known);
        self.read(config, node_list);
        // Without its own entry corosync 3.1.7 does not know the addresses of its links. It keeps
        // those to other nodes, but those to new nodes do not work, also when its entry is back.
        let is_listed = node_list.contains(&self.id);
        let is_new = |node: NodeId| before.node(node).is_none();
        let works = |node: &NodeId| known.contains(node) || (is_listed && is_new(*node));
        if !is_listed || !node_list.iter().all(works) {
            let working = node_list.iter().copied().filter(works);
            self.known = Arc::new(working.chain([self.id]).collect());
        }
    }

    /// A bit for each link that is up.
    pub(super) fn links_up(&self) -> u8 {
        let links = self.own.links().map(|(link, _)| 1 << link);
        links.fold(0, std::ops::BitOr::bitor) & !self.cut_links
    }

    pub(super) fn arm(&mut self, timer: Timer, generation: u64) {
        self.timers[slot(timer)] = Some(generation);
    }

    pub(super) fn disarm(&mut self, timer: Timer) {
        self.timers[slot(timer)] = None;
    }

    /// Returns whether the timer is armed with this generation, and disarms it.
    pub(super) fn expires(&mut self, timer: Timer, generation: u64) -> bool {
        let armed = &mut self.timers[slot(timer)];
        let expires = *armed == Some(generation);
        if expires {
            *armed = None;
        }
        expires
    }

    /// Whether a timeout is running that nothing will restart: that of a quorum device whose
    /// process has disconnected, or that of a service.
    pub(super) fn awaits_timeout(&self) -> bool {
        let polls = |client: &ClientId| self.clients.contains(client);
        let device_lost =
            self.is_armed(Timer::Qdevice) && !self.polling_client.as_ref().is_some_and(polls);
        self.running != DaemonState::Paused && (device_lost || !self.service_timers.is_empty())
    }

    /// Whether `last_man_standing_window` is running.
    pub(super) fn awaits_last_man_standing(&self) -> bool {
        self.running != DaemonState::Paused && self.is_armed(Timer::LastManStanding)
    }

    fn is_armed(&self, timer: Timer) -> bool {
        self.timers[slot(timer)].is_some()
    }

    /// Drops everything that is lost with the process.
    pub(super) fn clear_process_state(&mut self) {
        *self = SimNode {
            id: self.id,
            partition: self.partition,
            group: self.group,
            cut_links: self.cut_links,
            subscribed: self.subscribed,
            stored_seq: self.stored_seq,
            stored_barrier: self.stored_barrier,
            ..SimNode::default()
        };
    }

    pub(super) fn is_quorate(&self) -> bool {
        self.engine.as_ref().is_some_and(Engine::is_quorate)
    }
}
