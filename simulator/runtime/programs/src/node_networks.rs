//! Keeps the network namespaces of the nodes that have their own network without being private.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io;
use std::path::Path;

use quorate_machines::{Namespaces, OwnNetworks};
use quorate_preload_protocol::programs::NETWORK;
use quorate_scenario::NodeId;

#[derive(Debug)]
pub(crate) struct NodeNetworks {
    boots: BTreeMap<NodeId, Namespaces>,
    creator: OwnNetworks,
}

impl NodeNetworks {
    pub(crate) fn new() -> io::Result<Self> {
        Ok(Self {
            boots: BTreeMap::new(),
            creator: OwnNetworks::new()?,
        })
    }

    /// Returns the network of a node's present boot. A new one is announced in the node's `run_dir`.
    pub(crate) fn of(&mut self, node: NodeId, run_dir: &Path) -> io::Result<&Namespaces> {
        Ok(match self.boots.entry(node) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(entry) => {
                let namespaces = entry.insert(self.creator.create()?);
                std::fs::write(run_dir.join(NETWORK), namespaces.network_address())?;
                namespaces
            }
        })
    }

    pub(crate) fn power_off(&mut self, node: NodeId) {
        self.boots.remove(&node);
    }
}
