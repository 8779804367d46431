//! Reacts to the cmap keys that change corosync's behaviour when a client sets them, and compares
//! `totem.config_version` between the members of a ring.

use std::sync::Arc;

use quorate_conf::Value;
use quorate_engine::Input;
use quorate_scenario::log::LogEvent;

use super::Corosync;
use crate::node::Node;
use crate::services::{Exit, TotemMessage};

/// The cmap key that a client sets to 1 so that votequorum stops waiting for all nodes.
const CANCEL_WAIT_FOR_ALL: &str = "quorum.cancel_wait_for_all";
/// The cmap key by which a client makes a node form a new ring, as if the node had lost the token.
///
/// The key is a command: any value other than `no` triggers the new ring, and the node then resets
/// the key to `no`.
pub const FORCE_GATHER: &str = "runtime.force_gather";

impl Corosync<'_> {
    /// Sets a cmap key, or removes it if `value` is `None`, and lets the affected service react.
    /// Fails if the key's name is invalid.
    pub(crate) fn set_key(
        &mut self,
        key: &str,
        value: Option<Value>,
    ) -> Result<(), quorate_conf::KeyError> {
        // Two keys are commands, and return to their resting value at once. Clients that track such
        // a key see both changes.
        let reset = match key {
            CANCEL_WAIT_FOR_ALL if value == Some(Value::U8(1)) => Some(Value::U8(0)),
            FORCE_GATHER if value != Some(Value::from("no")) => Some(Value::from("no")),
            _ => None,
        };
        let keys = Arc::make_mut(&mut self.state.config.keys);
        match reset.clone().or(value.clone()) {
            Some(value) => keys.set(key, value)?,
            None => {
                keys.remove(key);
            }
        }
        self.record(LogEvent::Key {
            key: key.to_owned(),
            value: value.as_ref().map(Value::to_string),
        });
        self.publish_key(key.to_owned(), value);
        let is_command = reset.is_some();
        if is_command {
            self.publish_key(key.to_owned(), reset);
        }
        match key {
            CANCEL_WAIT_FOR_ALL if is_command => self.handle(Input::CancelWaitForAll),
            CANCEL_WAIT_FOR_ALL => {}
            FORCE_GATHER if is_command => {
                self.log("error", "Forcing into GATHER state".to_owned());
                self.outbox.is_gather_forced = true;
            }
            _ if key.starts_with("totem.") => self.read_totem_keys(),
            _ if key.starts_with("quorum.") || key.starts_with("nodelist.") => {
                self.handle(Input::Reload(Box::new(self.state.config.quorum())));
            }
            _ => {}
        }
        Ok(())
    }

    /// Multicasts the node's `totem.config_version` if it differs from the version that the node
    /// has last sent. A node that has sent nothing counts as having sent 0.
    pub(super) fn send_config_version(&mut self) {
        let version = match self.state.config.keys.get("totem.config_version") {
            Some(Value::U64(version)) => *version,
            _ => 0,
        };
        if self.state.process.sent_config_version != version {
            self.state.process.sent_config_version = version;
            self.multicast(TotemMessage::ConfigVersion(version));
        }
    }

    /// Publishes in cmap the `totem.config_version` that the member `from` has multicast, and
    /// remembers the highest version, by which a starting node finds that its own file is outdated.
    pub(super) fn on_config_version(&mut self, from: Node, version: u64) {
        let highest = &mut self.state.process.highest_config_version;
        *highest = version.max(*highest);
        self.publish_key(
            format!("runtime.members.{}.config_version", from.id()),
            Some(Value::U64(version)),
        );
    }

    /// Makes a newly started node exit if its corosync.conf is outdated, because another member has
    /// a higher `totem.config_version`. As in corosync's `cmap.c`, this is checked only once, in
    /// the node's second ring. That is normally the first ring that it shares with other nodes.
    pub(super) fn compare_config_versions(&mut self) {
        let process = &mut self.state.process;
        if !process.has_had_ring || process.has_compared_config_versions {
            return;
        }
        process.has_compared_config_versions = true;
        let (own, highest) = (process.sent_config_version, process.highest_config_version);
        if own != 0 && highest > own {
            let text = format!(
                "Received config version ({highest}) is different than my config version ({own})! Exiting"
            );
            self.log("error", text);
            self.outbox.exits.push((self.node, Exit::Clean));
        }
    }

    /// Applies the `totem.*` keys after a client has changed one, and reports the keys that change
    /// as a result.
    fn read_totem_keys(&mut self) {
        self.send_config_version();
        let running = &mut self.state.config;
        let changed = Arc::make_mut(&mut running.config).set_totem_parameters(&running.keys);
        for (key, value) in changed {
            self.publish_key(key, Some(value));
        }
    }
}
