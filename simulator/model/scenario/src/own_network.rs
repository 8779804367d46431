//! Decides which nodes have a network of their own, and whether `own_network` can serve a scenario.

use quorate_conf::ClusterConfig;
use quorate_engine::NodeId;

use crate::check::Place;
use crate::operation::Operation;
use crate::program::Private;
use crate::scenario::Scenario;

#[derive(Debug, thiserror::Error)]
#[error("{place}: own_network: {reason}")]
pub struct OwnNetworkError {
    place: Place,
    reason: String,
}

impl Scenario {
    #[must_use]
    pub fn has_own_network(&self, node: NodeId) -> bool {
        self.own_network.is_some() || Private::of_node(&self.programs, node).is_some()
    }

    /// Checks that the nodes can reach each other with `own_network`. Real daemons ignore the key,
    /// so the validation of a scenario cannot make this check.
    ///
    /// # Errors
    ///
    /// If a node has no address, or only those of its loopback interface.
    pub fn validate_own_network(&self) -> Result<(), OwnNetworkError> {
        for config in self.configs() {
            for node in config.nodes() {
                if node.links().next().is_none() {
                    self.refuse_own_network(format!("node {} has no address", node.id))?;
                }
                if config.nodes().len() > 1 && node.links().all(|(_, it)| it.is_loopback()) {
                    self.refuse_own_network(format!(
                        "no other node can reach the loopback address of node {}; give it another",
                        node.id
                    ))?;
                }
            }
        }
        Ok(())
    }

    /// Lets a find run on the shared network if its nodes could not reach each other on their own.
    /// Before release 0.2.0, `own_network` gave all nodes one network, and needed no addresses.
    pub fn migrate_own_network(&mut self) {
        if self.found_by.is_some() && self.validate_own_network().is_err() {
            self.own_network = None;
        }
    }

    /// Checks that a test in C or Rust can run the scenario.
    ///
    /// # Errors
    ///
    /// If the scenario has `own_network`.
    pub fn ensure_shared_network(&self) -> Result<(), OwnNetworkError> {
        let reason = "the programs that this test starts would be outside that network; \
                      use 'quorate run', 'search' or 'serve', or pytest";
        self.refuse_own_network(reason.to_owned())
    }

    fn refuse_own_network(&self, reason: String) -> Result<(), OwnNetworkError> {
        match self.own_network.clone() {
            Some(place) => Err(OwnNetworkError { place, reason }),
            None => Ok(()),
        }
    }

    fn configs(&self) -> impl Iterator<Item = &ClusterConfig> {
        let later = self.operations().filter_map(|operation| match operation {
            Operation::Reload(reload) => reload.loaded.as_ref().map(|(_, config)| &**config),
            Operation::OwnConfig(own) => own.loaded.as_deref(),
            _ => None,
        });
        std::iter::once(&self.config).chain(later)
    }
}
