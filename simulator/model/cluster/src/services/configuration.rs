//! Holds corosync.conf as it is on the disks, and the configuration that each node runs with.
//!
//! The two differ because a running corosync reads the file only at a reload, ignores some changes
//! even then, and lets clients change its keys through cmap.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_conf::{ClusterConfig, Keys, NodeConfig, quorum_config};
use quorate_engine::{NodeId, QuorumConfig};

/// A parsed corosync.conf on the nodes' disks. Its parts are computed once, and shared by all nodes
/// that read the file.
#[derive(Clone, Debug)]
pub(crate) struct ConfigFile {
    pub(crate) config: Arc<ClusterConfig>,
    /// The ids in the file's node list.
    pub(crate) ids: Arc<BTreeSet<NodeId>>,
    pub(crate) keys: Arc<Keys>,
    pub(crate) quorum: QuorumConfig,
}

impl ConfigFile {
    pub(crate) fn new(config: ClusterConfig) -> Self {
        ConfigFile {
            ids: Arc::new(config.nodes().iter().map(|node| node.id).collect()),
            keys: Arc::new(config.keys().clone()),
            quorum: quorum_config(config.keys()),
            config: Arc::new(config),
        }
    }
}

/// The configuration that one node runs with. While the node is down, this follows the file on the
/// node's disk.
#[derive(Clone, Debug, Default)]
pub(crate) struct RunningConfig {
    id: NodeId,
    pub(crate) config: Arc<ClusterConfig>,
    /// The cmap keys of the configuration, including the changes that clients have made.
    pub(crate) keys: Arc<Keys>,
    /// The nodes to which this node has configured links.
    pub(crate) known: Arc<BTreeSet<NodeId>>,
    /// This node's entry in the node list, with its addresses. If a reload removes the entry, the
    /// previous entry is kept.
    own: NodeConfig,
}

impl RunningConfig {
    pub(super) fn new(id: NodeId, file: &ConfigFile) -> Self {
        let mut new = RunningConfig {
            id,
            ..RunningConfig::default()
        };
        new.read(file);
        new
    }

    /// Adopts all of `file`, as corosync does when it starts.
    pub(super) fn read(&mut self, file: &ConfigFile) {
        self.config = Arc::clone(&file.config);
        self.keys = Arc::clone(&file.keys);
        self.known = Arc::clone(&file.ids);
        if let Some(own) = file.config.node(self.id) {
            self.own = own.clone();
        }
    }

    /// Adopts `file` as corosync does at a reload. `keys` are the node's cmap keys after the
    /// reload.
    pub(super) fn reload(&mut self, file: &ConfigFile, keys: Keys) {
        let (before, known) = (Arc::clone(&self.config), Arc::clone(&self.known));
        self.read(file);
        self.keys = Arc::new(keys);
        if let Some(reloaded) = file.config.with_ping_timers_after(&before) {
            self.config = Arc::new(reloaded);
        }
        // Without its own entry, corosync 3.1.7 does not know the addresses of its links. It keeps
        // its existing links, but links to nodes that are added meanwhile never work, not even when
        // its own entry is back.
        let is_listed = file.ids.contains(&self.id);
        let is_new = |node: NodeId| before.node(node).is_none();
        let works = |node: &NodeId| known.contains(node) || (is_listed && is_new(*node));
        if !is_listed || !file.ids.iter().all(works) {
            let working = file.ids.iter().copied().filter(works);
            self.known = Arc::new(working.chain([self.id]).collect());
        }
    }

    /// Returns the node's own entry in the node list. corosync finds that entry by its address, so
    /// after a reload the entry may have another id, which the node adopts when it starts again.
    pub(crate) fn entry(&self) -> Option<&NodeConfig> {
        let first = |entry: &NodeConfig| entry.links().next().map(|(_, address)| address);
        let address = first(&self.own);
        let mut entries = self.config.nodes().iter();
        let own = entries.find(|entry| address.is_some() && first(entry) == address);
        own.or_else(|| self.config.node(self.id))
    }

    /// Returns a mask in which bit N is set if the node has link N.
    pub(crate) fn links(&self) -> u8 {
        self.own.links().fold(0, |bits, (link, _)| bits | 1 << link)
    }

    /// Returns the part of the configuration that the node's votequorum reads.
    pub(super) fn quorum(&self) -> QuorumConfig {
        let mut config = quorum_config(&self.keys);
        let mut positions = self.config.nodes().iter().map(|entry| entry.position);
        // A reload may have changed the id in the node's own entry, but the node keeps its id.
        let own = self
            .entry()
            .and_then(|own| positions.position(|position| position == own.position));
        if let Some(entry) = own.and_then(|own| config.nodelist.get_mut(own)) {
            entry.node = self.id;
        }
        config
    }
}
