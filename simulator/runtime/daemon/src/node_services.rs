//! The sockets and the services cfg, cmap and quorum of one running node.
//!
//! The cluster model reports new rings, quorum decisions and reloads. This module applies them to
//! the services, and sets the cmap keys that corosync would set, in corosync's order.

use quorate_conf::{ClusterConfig, Keys, RELOADED, Value};
use quorate_proto::CsError::*;
use quorate_scenario::api::SERVICES;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use quorate_engine::{Compat, NodeId, RingId};
use quorate_ipc::Error;
use quorate_ipc::server::{ListenerId, Server};

use crate::services::cfg::Cfg;
use crate::services::cmap::Cmap;
use crate::services::cmap::runtime_keys as keys;
use crate::services::quorum::Quorum;

/// The sockets and services of a running node. The state of votequorum and cpg belongs to the
/// cluster model.
#[derive(Debug, Default)]
pub(crate) struct NodeServices {
    pub(crate) cmap: Cmap,
    pub(crate) quorum: Quorum,
    pub(crate) cfg: Cfg,
    listeners: Vec<ListenerId>,
    /// The number of connections that have ended since the node's start, for cmap's map `stats`.
    pub(crate) closed_connections: u64,
    /// The virtual time at which the node completed its first synchronization. Until then,
    /// connecting fails with `EAGAIN`.
    pub(crate) ready_since: Option<Duration>,
    /// The members of the node's latest ring, even if the services have not yet synchronized on
    /// that ring.
    pub(crate) members: Vec<NodeId>,
    /// How often each node has joined this node's ring, for the cmap key
    /// `runtime.members.N.join_count`.
    join_counts: BTreeMap<NodeId, u32>,
}

impl NodeServices {
    /// Opens the sockets of the node `local` in `dir`, and fills its cmap with the `configured`
    /// keys and the keys that corosync sets at its start.
    pub(crate) fn start(
        server: &mut Server,
        dir: &Path,
        config: &ClusterConfig,
        configured: &Keys,
        compat: Compat,
        local: NodeId,
    ) -> Result<Self, Error> {
        let mut services = Self::default();
        for service in SERVICES {
            services.listeners.push(server.bind_dir(dir, service)?);
        }
        let configured = configured.iter();
        let configured = configured.map(|(key, value)| (key.to_owned(), value.clone()));
        for (key, value) in configured.chain(keys::at_start(config, compat, local)) {
            services.cmap.map.set(server, key.as_bytes(), Some(value));
        }
        Ok(services)
    }

    /// Closes the node's listening sockets. The caller closes the connections.
    pub(crate) fn stop(self, server: &mut Server) {
        for listener in self.listeners {
            server.unbind(listener);
        }
    }

    pub(crate) fn owns(&self, listener: ListenerId) -> bool {
        self.listeners.contains(&listener)
    }

    /// Stops reading from the node's sockets while its corosync is paused, or resumes reading.
    pub(crate) fn pause(&self, server: &mut Server, paused: bool) -> Result<(), Error> {
        let mut listeners = self.listeners.iter();
        listeners.try_for_each(|listener| server.set_paused(*listener, paused))
    }

    /// Updates `runtime.members` in cmap for a new ring, as `confchg_fn` in corosync's `main.c`
    /// does. `stayed` lists the members that come directly from this node's previous ring. Any
    /// other member of both rings first leaves and then joins.
    pub(crate) fn install_ring(
        &mut self,
        server: &mut Server,
        config: &ClusterConfig,
        members: Vec<NodeId>,
        stayed: &[u32],
    ) {
        let has_moved = |node: &&NodeId| !stayed.contains(&node.0);
        for node in self.members.iter().filter(has_moved) {
            let (key, value) = keys::left(*node);
            self.cmap.map.set(server, key.as_bytes(), Some(value));
        }
        for node in members.iter().filter(has_moved) {
            let times = self.join_counts.entry(*node).or_default();
            *times += 1;
            for (key, value) in keys::joined(config, *node, *times) {
                self.cmap.map.set(server, key.as_bytes(), Some(value));
            }
        }
        self.members = members;
    }

    /// Passes votequorum's decision whether the `members` of a ring are quorate on to the quorum
    /// service. After the first decision with members, the node accepts connections.
    pub(crate) fn update_quorum(
        &mut self,
        server: &mut Server,
        ring: RingId,
        members: &[NodeId],
        quorate: bool,
        now: Duration,
    ) {
        if members.is_empty() {
            // votequorum is starting.
            return;
        }
        self.ready_since.get_or_insert(now);
        for node in members {
            // By now each member has sent its `config_version`, unless that version is 0.
            let (key, value) = keys::default_config_version(*node);
            if self.cmap.map.get(key.as_bytes()).is_none() {
                self.cmap.map.set(server, key.as_bytes(), Some(value));
            }
        }
        self.quorum.update(server, ring, members, quorate);
    }

    /// Updates cmap after a reload of corosync.conf.
    ///
    /// `keys` are the keys of the file, or `None` if the node could not parse it. `accepted` says
    /// whether the node has accepted the file, and `position` is then the node's own index in the
    /// nodelist.
    pub(crate) fn update_config(
        &mut self,
        server: &mut Server,
        config: &ClusterConfig,
        position: Option<usize>,
        keys: Option<&Keys>,
        accepted: bool,
    ) {
        const RELOADING: &str = "config.reload_in_progress";
        const TOTEM: &str = "config.totemconfig_reload_in_progress";
        // Clients that track keys see each write, so the flags that mark a reload in progress are
        // set first, and cleared last.
        let map = &mut self.cmap.map;
        map.set(server, TOTEM.as_bytes(), Some(Value::U8(1)));
        // As in corosync 3.1.7, the key `TOTEM` stays 1 if the file cannot be parsed.
        let Some(keys) = keys else { return };
        map.set(server, RELOADING.as_bytes(), Some(Value::U8(1)));
        let new = keys::reloaded(keys, config);
        // Remove the keys that the file no longer has, under the prefixes that a reload replaces.
        for prefix in RELOADED {
            let mut last: Option<Vec<u8>> = None;
            while let Some((name, _)) = map.after(prefix.as_bytes(), last.as_deref()) {
                let name = name.to_vec();
                let stays = |key: &str| new.contains_key(key);
                if !std::str::from_utf8(&name).is_ok_and(stays) {
                    map.set(server, &name, None);
                }
                last = Some(name);
            }
        }
        // Set the new keys and the node's position, and then the result of the reload.
        let status = if accepted {
            CS_OK
        } else {
            CS_ERR_INVALID_PARAM
        };
        let done = [
            ("config.reload_status", Value::I32(status as i32)),
            (TOTEM, Value::U8(0)),
            (RELOADING, Value::U8(0)),
        ];
        let done = done.map(|(key, value)| (key.to_owned(), value));
        let position = position.map(keys::local_node_pos);
        for (key, value) in new.into_iter().chain(position).chain(done) {
            map.set(server, key.as_bytes(), Some(value));
        }
    }
}
