//! Implements what administrators do with corosync's tools: changing votes, reloading the
//! configuration, setting cmap keys, and killing or shutting down a node.

use std::sync::Arc;
use std::time::Duration;

use quorate_conf::{ClusterConfig, Keys, Value, is_read_only};
use quorate_engine::{NodeId, Reply, Request};
use quorate_proto::CsError;
use quorate_scenario::{ProgramAction, Target};

use super::{Cluster, DaemonState, OperationError, OutputKind};
use crate::services::{ConfigFile, Refusal, TotemMessage};

impl Cluster {
    /// Sets the votes of `node`, as `corosync-quorumtool -n NODE -v VOTES` does on the node `at`.
    /// Node 0 is the quorum device. Returns votequorum's result.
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

    /// Sets the expected votes, as `corosync-quorumtool -e VOTES` does on the node `at`. Returns
    /// votequorum's result.
    ///
    /// # Errors
    ///
    /// If `at` is unknown, down or paused.
    pub fn set_expected(&mut self, at: NodeId, votes: u32) -> Result<CsError, OperationError> {
        let expected_votes = votes;
        self.request_once(at, Request::SetExpected { expected_votes })
    }

    /// Sends one request to votequorum on a connection of its own, as `corosync-quorumtool` does,
    /// and returns votequorum's result.
    fn request_once(&mut self, node: NodeId, request: Request) -> Result<CsError, OperationError> {
        self.active(node)?;
        let client = self.connect(node)?;
        self.request(client, request)?;
        // Take the reply out of the outputs, because the cluster's owner does not know this client.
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

    /// Replaces corosync.conf on all nodes, and runs `corosync-cfgtool -R` on the node `at`.
    /// Returns the number that [`OutputKind::Reloaded`] will carry.
    ///
    /// The nodes in the ring of `at` reload the file, and the other nodes read it when they start.
    /// Nodes that the file adds can then be [started](Self::up). Nodes that it removes lose contact
    /// with the others.
    ///
    /// # Errors
    ///
    /// If `at` is unknown, down or paused.
    pub fn reload(&mut self, at: NodeId, config: ClusterConfig) -> Result<u64, OperationError> {
        self.active(at)?;
        self.replace_config(config);
        self.multicast_reload(at, None)
    }

    /// Requests a [reload](Self::reload) of a corosync.conf that the nodes refuse with `error`.
    /// `keys` are the cmap keys of that file, or `None` if the file can't be read.
    ///
    /// The nodes keep their configuration. But as in corosync 3.1.7, they lose the keys in cmap
    /// that the file does not have.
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

    /// Replaces corosync.conf on the nodes' disks without a reload, so that each node reads the new
    /// file when it starts. Adds the file's new nodes to the cluster.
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

    /// Gives one node a corosync.conf of its own, which the node reads at its next start or reload.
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

    /// Removes the files that [`set_own_config`](Self::set_own_config) has given to nodes, so that
    /// the next [`replace_config`](Self::replace_config) applies to all nodes.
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

    /// Kills the corosync of `node` by a message, as `corosync-cfgtool -k NODE` does on the node
    /// `at`. The kill happens when the message is delivered, so a node in another ring is not
    /// affected.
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

    /// Shuts a node down, as `corosync-cfgtool -H` does. The node multicasts its intent, and [stops
    /// cleanly](Self::leave) when that message is delivered.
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

/// The operations that the cfg service in `quorate-daemon` needs from the layers below it: the
/// status of links, commands that travel over the ring, and timers.
///
/// The `send_` methods send nothing if the node `at` is unknown, down or paused.
pub trait Totem {
    /// Returns the configuration that a node runs with, or the configuration on the disks if the
    /// node is down.
    fn running_config(&self, node: NodeId) -> &ClusterConfig;
    /// Returns the status of a link from the node `one` to the node `other`: whether the link is
    /// up, how often it has gone down, and how often it has come up since `one` started.
    fn link_status(&self, one: NodeId, other: NodeId, link: usize) -> (bool, u32, u32);
    /// Multicasts from the node `at` that `node` must exit at once, and log `reason`. Returns
    /// whether the message was queued.
    fn send_kill(&mut self, at: NodeId, node: NodeId, reason: &str) -> bool;
    /// Multicasts that the node `at` is shutting down. The node stops cleanly when that message is
    /// delivered.
    fn send_shutdown(&mut self, at: NodeId);
    /// Multicasts from the node `at` that all members must reload corosync.conf. `file` is the
    /// file's new content, or `None` if the file is unchanged.
    ///
    /// Returns the number that [`OutputKind::Reloaded`] will carry, or `None` if nothing was sent.
    fn send_reload(&mut self, at: NodeId, file: Option<FileRead>) -> Option<u64>;
    /// Starts a timer on a node, and returns the number that [`OutputKind::TimerExpired`] will
    /// carry. Returns `None` if the node is unknown or down.
    fn start_timer(&mut self, node: NodeId, after: Duration) -> Option<u64>;
    /// Cancels the timer for which [`start_timer`](Self::start_timer) returned `number`, if that
    /// timer is still running.
    fn cancel_timer(&mut self, node: NodeId, number: u64);
}

/// The result of reading a corosync.conf for a reload. If corosync refuses the file, the error
/// contains corosync's message, and the file's keys if the file could be read at all.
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
