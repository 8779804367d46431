//! What administrators do with corosync's tools: votes, reload, cmap keys, remote kill and shutdown.

use std::sync::Arc;
use std::time::Duration;

use quorate_conf::{ClusterConfig, Keys, Value, is_read_only};
use quorate_engine::{NodeId, Reply, Request};
use quorate_proto::CsError;
use quorate_scenario::{ProgramAction, Target};

use super::{Cluster, DaemonState, OperationError, OutputKind};
use crate::services::{ConfigFile, TotemMessage, Refusal};

impl Cluster {
    /// `corosync-quorumtool -n NODE -v VOTES` on node `at`; node 0 is the quorum device. Returns
    /// votequorum's result.
    ///
    /// # Errors
    ///
    /// If `at` is unknown, down or paused.
    pub fn set_votes(
        &mut self,
        at: NodeId,
        node: NodeId,
        votes: u32,
    ) -> Result<CsError, OperationError> {
        self.request_once(at, Request::SetVotes { node, votes })
    }

    /// `corosync-quorumtool -e VOTES` on node `at`. Returns votequorum's result.
    ///
    /// # Errors
    ///
    /// If `at` is unknown, down or paused.
    pub fn set_expected(&mut self, at: NodeId, votes: u32) -> Result<CsError, OperationError> {
        let expected_votes = votes;
        self.request_once(at, Request::SetExpected { expected_votes })
    }

    /// Sends a request over a connection of its own, as `corosync-quorumtool` does, and returns
    /// votequorum's result.
    fn request_once(&mut self, node: NodeId, request: Request) -> Result<CsError, OperationError> {
        self.active(node)?;
        let client = self.connect(node)?;
        self.request(client, request)?;
        let outputs = &mut self.services.outbox.to_clients;
        let mut result = None;
        outputs.retain(|output| match output.kind {
            OutputKind::Reply {
                client: to,
                reply: Reply::Status(status),
            } if to == client => {
                result = Some(status);
                false
            }
            _ => true,
        });
        self.disconnect(client);
        // votequorum replies to these requests at once, with a status.
        result.ok_or(OperationError::State(node, DaemonState::Down))
    }

    /// Replaces corosync.conf on all nodes and runs `corosync-cfgtool -R` on node `at`. The nodes
    /// of its ring reload; others read the file when they start. Nodes
    /// that the file adds can be [started](Self::up); those that it removes lose the others.
    /// Returns the number for [`OutputKind::Reloaded`].
    ///
    /// # Errors
    ///
    /// If `at` is unknown, down or paused.
    pub fn reload(&mut self, at: NodeId, config: ClusterConfig) -> Result<u64, OperationError> {
        self.active(at)?;
        self.replace_config(config);
        self.multicast_reload(at, None)
    }

    /// As [`reload`](Self::reload) with a corosync.conf that the nodes refuse with this error. They
    /// keep their configuration, but as in corosync 3.1.7 they lose the keys in cmap that the file
    /// does not have. `keys` are those of the file, or `None` if it can't be read.
    ///
    /// # Errors
    ///
    /// If `at` is unknown, down or paused.
    pub fn reload_invalid(
        &mut self,
        at: NodeId,
        error: String,
        keys: Option<Keys>,
    ) -> Result<u64, OperationError> {
        let keys = keys.map(Arc::new);
        self.multicast_reload(at, Some(Refusal { error, keys }))
    }

    fn multicast_reload(
        &mut self,
        at: NodeId,
        refusal: Option<Refusal>,
    ) -> Result<u64, OperationError> {
        self.active(at)?;
        let number = self.events.new_number();
        self.multicast(at, TotemMessage::Reload { number, refusal })?;
        Ok(number)
    }

    /// Replaces corosync.conf on all nodes, which read it when they start.
    pub fn replace_config(&mut self, config: ClusterConfig) {
        self.invariants.suspend();
        let file = ConfigFile::new(config);
        let ids = Arc::clone(&file.ids);
        let is_down = |node: &_| self.network.state(*node) == DaemonState::Down;
        self.services
            .replace_file(file, self.network.nodes().filter(is_down));
        self.add_nodes(ids.iter().copied());
        for node in Vec::from_iter(self.known_nodes()) {
            self.act_on_programs(Target::all(node), ProgramAction::Configure);
        }
    }

    /// Replaces corosync.conf on one node, which reads it at its next start or reload.
    ///
    /// # Errors
    ///
    /// If the node is unknown, or could not talk to the others with this file.
    pub fn set_own_config(
        &mut self,
        node: NodeId,
        config: ClusterConfig,
    ) -> Result<(), OperationError> {
        let node = self.known(node)?;
        for name in [
            "transport",
            "cluster_name",
            "secauth",
            "crypto_cipher",
            "crypto_hash",
            "key",
            "keyfile",
        ] {
            let key = format!("totem.{name}");
            if config.keys().get(&key) != self.config().keys().get(&key) {
                return Err(OperationError::NotSimulated(format!(
                    "nodes that differ in {key}"
                )));
            }
        }
        self.invariants.suspend();
        self.services
            .own_files
            .insert(node, ConfigFile::new(config));
        if self.network.state(node) == DaemonState::Down {
            self.services.read_file(node);
        }
        self.act_on_programs(Target::all(node.id()), ProgramAction::Configure);
        Ok(())
    }

    /// The next [`replace_config`](Self::replace_config) also concerns nodes with their own file.
    pub(crate) fn remove_own_configs(&mut self) {
        self.services.own_files.clear();
    }

    /// Sets a cmap key on a node, as `corosync-cmapctl -s` does, or removes it (`None`). votequorum
    /// and totem apply their keys at once. `quorum.cancel_wait_for_all` and `runtime.force_gather`
    /// are commands, which reset their key.
    ///
    /// # Errors
    ///
    /// If the node is unknown, down or paused, or cmap rejects the key.
    pub fn set_key(
        &mut self,
        node: NodeId,
        key: &str,
        value: Option<Value>,
    ) -> Result<(), OperationError> {
        let node = self.active(node)?;
        if is_read_only(key) {
            return Err(OperationError::ReadOnlyKey(key.to_owned()));
        }
        let result = self.on(node, |corosync| corosync.set_key(key, value));
        result.map_err(|error| OperationError::KeyName(error.to_string()))?;
        self.invariants.suspend();
        if std::mem::take(&mut self.services.outbox.is_gather_forced) {
            self.membership.force_gather(node);
            self.update_rings();
        }
        self.check_invariants();
        Ok(())
    }

    /// `corosync-cfgtool -k NODE` on node `at`: kills the node's corosync when the message is
    /// delivered. Does nothing if the node is in another ring.
    ///
    /// # Errors
    ///
    /// If `at` is unknown, down or paused.
    pub fn kill_over_ring(
        &mut self,
        at: NodeId,
        node: NodeId,
        reason: &str,
    ) -> Result<(), OperationError> {
        let reason = reason.to_owned();
        self.multicast(at, TotemMessage::Kill { node, reason })
    }

    /// `corosync-cfgtool -H` on a node: it [leaves](Self::leave) when its message is delivered.
    ///
    /// # Errors
    ///
    /// If the node is unknown, down or paused.
    pub fn shut_down(&mut self, node: NodeId) -> Result<(), OperationError> {
        self.multicast(node, TotemMessage::ShutDown)
    }

    fn multicast(&mut self, at: NodeId, message: TotemMessage) -> Result<(), OperationError> {
        self.on(self.active(at)?, |corosync| corosync.multicast(message));
        Ok(())
    }
}

/// What the cfg service asks of the cluster. Functions that send fail if the node is down or paused.
pub trait Totem {
    fn running_config(&self, node: NodeId) -> &ClusterConfig;
    /// Whether the link is up, and how often it has gone down and come up.
    fn link_status(&self, one: NodeId, other: NodeId, link: usize) -> (bool, u32, u32);
    fn send_kill(&mut self, at: NodeId, node: NodeId, reason: &str) -> bool;
    fn send_shutdown(&mut self, at: NodeId);
    /// Reloads this file, or the one on the disks, and returns the number of the reload.
    fn send_reload(&mut self, at: NodeId, file: Option<FileRead>) -> Option<u64>;
    fn start_timer(&mut self, node: NodeId, after: Duration) -> Option<u64>;
    fn cancel_timer(&mut self, node: NodeId, number: u64);
}

/// A configuration, or the error and the keys of a file that corosync refuses.
pub type FileRead = Result<ClusterConfig, (String, Option<Keys>)>;

impl Totem for Cluster {
    fn running_config(&self, node: NodeId) -> &ClusterConfig {
        Cluster::running_config(self, node)
    }

    fn link_status(&self, one: NodeId, other: NodeId, link: usize) -> (bool, u32, u32) {
        let both = self.network.node(one).zip(self.network.node(other));
        both.map_or((false, 0, 0), |(one, other)| {
            self.network.link_status([one, other], link, self.now())
        })
    }

    fn send_kill(&mut self, at: NodeId, node: NodeId, reason: &str) -> bool {
        self.kill_over_ring(at, node, reason).is_ok()
    }

    fn send_shutdown(&mut self, at: NodeId) {
        // Fails only if the node has stopped already.
        drop(self.shut_down(at));
    }

    fn send_reload(&mut self, at: NodeId, file: Option<FileRead>) -> Option<u64> {
        match file.unwrap_or_else(|| Ok(self.config().clone())) {
            Ok(config) => self.reload(at, config).ok(),
            Err((error, keys)) => self.reload_invalid(at, error, keys).ok(),
        }
    }

    fn start_timer(&mut self, node: NodeId, after: Duration) -> Option<u64> {
        Cluster::start_timer(self, node, after).ok()
    }

    fn cancel_timer(&mut self, node: NodeId, number: u64) {
        Cluster::cancel_timer(self, node, number);
    }
}
