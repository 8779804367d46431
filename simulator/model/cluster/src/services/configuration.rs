//! corosync.conf on the disks, and the configuration that each node runs with.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_conf::{ClusterConfig, Keys, NodeConfig, quorum_config};
use quorate_engine::{NodeId, QuorumConfig};

/// The corosync.conf on every node's disk.
#[derive(Clone, Debug)]
pub(crate) struct ConfigFile {
    pub(crate) config: Arc<ClusterConfig>,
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

/// The configuration that a node runs with; that of the file while it is down.
#[derive(Clone, Debug, Default)]
pub(crate) struct RunningConfig {
    id: NodeId,
    pub(crate) config: Arc<ClusterConfig>,
    /// The cmap keys of the configuration.
    pub(crate) keys: Arc<Keys>,
    /// The nodes to which it has links.
    pub(crate) known: Arc<BTreeSet<NodeId>>,
    /// Its last entry in the node list, with its addresses.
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

    /// Reads the file at a start.
    pub(super) fn read(&mut self, file: &ConfigFile) {
        self.config = Arc::clone(&file.config);
        self.keys = Arc::clone(&file.keys);
        self.known = Arc::clone(&file.ids);
        if let Some(own) = file.config.node(self.id) {
            self.own = own.clone();
        }
    }

    /// Reads the file at a reload, which results in these keys.
    pub(super) fn reload(&mut self, file: &ConfigFile, keys: Keys) {
        let (before, known) = (Arc::clone(&self.config), Arc::clone(&self.known));
        self.read(file);
        self.keys = Arc::new(keys);
        if let Some(reloaded) = file.config.with_ping_timers_after(&before) {
            self.config = Arc::new(reloaded);
        }
        // Without its own entry corosync 3.1.7 does not know the addresses of its links. It keeps
        // those to other nodes, but those to new nodes do not work, also when its entry is back.
        let is_listed = file.ids.contains(&self.id);
        let is_new = |node: NodeId| before.node(node).is_none();
        let works = |node: &NodeId| known.contains(node) || (is_listed && is_new(*node));
        if !is_listed || !file.ids.iter().all(works) {
            let working = file.ids.iter().copied().filter(works);
            self.known = Arc::new(working.chain([self.id]).collect());
        }
    }

    /// Its entry in the node list. corosync finds it by the address: after a reload it may have
    /// another id, which the node takes when it starts again.
    pub(crate) fn entry(&self) -> Option<&NodeConfig> {
        let first = |entry: &NodeConfig| entry.links().next().map(|(_, address)| address);
        let address = first(&self.own);
        let mut entries = self.config.nodes().iter();
        let own = entries.find(|entry| address.is_some() && first(entry) == address);
        own.or_else(|| self.config.node(self.id))
    }

    /// A bit for each of its links.
    pub(crate) fn links(&self) -> u8 {
        self.own.links().fold(0, |bits, (link, _)| bits | 1 << link)
    }

    /// votequorum's configuration.
    pub(super) fn quorum(&self) -> QuorumConfig {
        let mut config = quorum_config(&self.keys);
        let mut positions = self.config.nodes().iter().map(|entry| entry.position);
        // The id in the file may have changed.
        let own = self
            .entry()
            .and_then(|own| positions.position(|position| position == own.position));
        if let Some(entry) = own.and_then(|own| config.nodelist.get_mut(own)) {
            entry.node = self.id;
        }
        config
    }
}
