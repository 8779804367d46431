//! Decides whether the key `own_network` can serve a scenario, and which addresses it needs.

use std::collections::BTreeSet;
use std::net::IpAddr;

use quorate_conf::{Address, ClusterConfig};

use crate::check::Place;
use crate::operation::Operation;
use crate::scenario::Scenario;

#[derive(Debug, thiserror::Error)]
#[error("{place}: own_network: {reason}")]
pub struct OwnNetworkError {
    place: Place,
    reason: String,
}

impl Scenario {
    /// Returns every address that a node ever has, on any link, or `None` without `own_network`.
    /// Real daemons ignore the key, so the validation of a scenario cannot make these checks.
    ///
    /// # Errors
    ///
    /// If a node is private, or its address is unknown.
    pub fn own_addresses(&self) -> Result<Option<BTreeSet<IpAddr>>, OwnNetworkError> {
        if let Some(program) = self.programs.iter().find(|it| it.private.is_some()) {
            self.refuse_own_network(format!(
                "the program '{}' makes its nodes private, and a private node reaches no other; \
                 remove `private` and `users`, or pass --real",
                program.name
            ))?;
        }
        let mut addresses = BTreeSet::new();
        for config in self.configs() {
            for node in config.nodes() {
                if node.links().next().is_none() {
                    self.refuse_own_network(format!("node {} has no address", node.id))?;
                }
                for (link, address) in node.links() {
                    if let Some(Address::Unresolved(name)) = config.address(node, link) {
                        self.refuse_own_network(format!(
                            "the host name {name} of node {} does not resolve; \
                             write its address in corosync.conf, or pass --real",
                            node.id
                        ))?;
                    }
                    addresses.insert(address.to_canonical());
                }
            }
        }
        Ok(self.own_network.is_some().then_some(addresses))
    }

    /// Checks that a served cluster, whose programs may start anywhere, can run the scenario.
    ///
    /// # Errors
    ///
    /// If the scenario has `own_network`.
    pub fn ensure_shared_network(&self) -> Result<(), OwnNetworkError> {
        let reason = "the programs that a test starts would be outside that network; \
                      use 'quorate run' or 'quorate search', or real daemons";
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
