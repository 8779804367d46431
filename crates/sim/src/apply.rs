//! Applies an [`Operation`] to a cluster.

use quorate_scenario::{DaemonState, Operation, Situation};

use crate::cluster::{Cluster, OperationError};

impl Cluster {
    /// What decides which operations are possible now.
    #[must_use]
    pub fn situation(&self) -> Situation {
        let state = |node| Some((node, self.daemon_state(node)?));
        Situation {
            nodes: self.nodes().filter_map(state).collect(),
            config: self.config().clone(),
            faults: self.faults.list(),
        }
    }

    /// Runs an operation.
    ///
    /// # Errors
    ///
    /// If it is not possible in the cluster's state. A request that votequorum rejects is not an
    /// error.
    pub fn operate(&mut self, operation: &Operation) -> Result<(), OperationError> {
        match operation {
            Operation::Up(nodes) => nodes.iter().try_for_each(|&node| self.up(node)),
            Operation::Kill(nodes) => nodes.iter().try_for_each(|&node| self.kill(node)),
            Operation::Leave(nodes) => nodes.iter().try_for_each(|&node| self.leave(node)),
            Operation::Restart(nodes) => nodes.iter().try_for_each(|&node| self.restart(node)),
            Operation::PowerOff(nodes) => nodes.iter().try_for_each(|&node| self.power_off(node)),
            Operation::Pause(nodes) => nodes.iter().try_for_each(|&node| self.pause(node)),
            Operation::Resume(nodes) => nodes.iter().try_for_each(|&node| self.resume(node)),
            Operation::Partition(groups) => self.partition(groups),
            Operation::Heal => {
                self.heal();
                Ok(())
            }
            Operation::Link { node, link, up } => self.set_link(*node, *link, *up),
            Operation::SetVotes { on, node, votes } => self.set_votes(*on, *node, *votes).map(drop),
            Operation::SetExpected { on, votes } => self.set_expected(*on, *votes).map(drop),
            Operation::Device(node, action) => self.device(*node, *action),
            Operation::Reload(node, config) => {
                let config = (**config).clone();
                if self.daemon_state(*node) == Some(DaemonState::Down) {
                    self.replace_config(config);
                    return Ok(());
                }
                self.reload(*node, config).map(|_| ())
            }
            Operation::SetKey { node, key, value } => self.set_key(*node, key, value.clone()),
            Operation::RingSeq { node, seq } => {
                self.raise_ring_seq(*node, *seq);
                Ok(())
            }
            Operation::Fault { name, on } => {
                self.switch_fault(name, *on);
                Ok(())
            }
        }
    }
}
