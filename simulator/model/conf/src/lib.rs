//! Reads corosync.conf, and accepts what corosync 3.1.7 accepts.
//!
//! Internal to Quorate: any release may change its interface.
//!
//! The file becomes the same cmap keys as in corosync, with the same types. Everything else is
//! derived from these keys, at startup and when a key is changed at runtime. `error_messages` lists
//! corosync's errors in the order of its checks.
//!
//! Scenarios and logs share its way to [read a file](input), to [name a place](SourceSpan) in one and to [quote](escape) it.
#![forbid(unsafe_code)]

mod accounts;
mod addresses;
mod advice;
mod daemon_checks;
mod dangerous_settings;
mod deprecations;
mod error;
mod error_messages;
mod escape;
mod heartbeats;
pub mod input;
mod key_types;
mod keys;
mod known_keys;
mod logging;
mod machine;
mod nodelist;
mod parser;
mod pasted_text;
mod qdevice;
mod quorum_config;
mod review;
mod secret_key;
mod source_span;
mod timeouts;
mod totem;
mod unused_keys;
mod upgrade;
mod writer;

pub use addresses::{Address, Addresses};
pub use advice::Advice;
pub use dangerous_settings::closest_to_half;
pub use error::{ConfigError, KeyError};
pub use escape::escape;
pub use heartbeats::{Heartbeat, Pings};
pub use key_types::{is_quorum_key, key_value};
pub use keys::{Keys, RELOADED, Value, is_read_only};
pub use machine::{Machine, literal_address};
pub use nodelist::NodeConfig;
pub use qdevice::{Device, is_on};
pub use quorum_config::quorum_config;
pub use review::Review;
pub use secret_key::without_secret_key;
pub use source_span::SourceSpan;
pub use timeouts::Timing;
pub use totem::Transport;
pub use writer::file_text;

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_engine::NodeId;

use error::Rejection;
use totem::Totem;

/// Reading a file stops after this number of errors.
const MAX_ERRORS: usize = 100;

/// A corosync.conf with a node list.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ClusterConfig {
    machine: Arc<Machine>,
    /// The cmap keys.
    pub keys: Keys,
    /// Keys of `totem.interface` that corosync adds at its start on the first node.
    generated: Vec<(String, Value)>,
    nodes: Vec<NodeConfig>,
    totem: Totem,
    /// Whether the addresses are made up. A reload may change these.
    made_up: bool,
}

impl ClusterConfig {
    /// Reads a corosync.conf; `file` is its name in errors.
    ///
    /// # Errors
    ///
    /// If corosync does not start with the file on its first node.
    pub fn parse(file: &str, text: impl AsRef<[u8]>) -> Result<Self, ConfigError> {
        Self::parse_on(&Machine::default(), file, text)
    }

    /// As [`parse`](Self::parse) on another machine than this one.
    ///
    /// # Errors
    ///
    /// As for [`parse`](Self::parse).
    pub fn parse_on(
        machine: &Machine,
        file: &str,
        text: impl AsRef<[u8]>,
    ) -> Result<Self, ConfigError> {
        Self::read(machine, file, text.as_ref(), |keys| {
            Self::start(keys, machine)
        })
    }

    /// Reads a corosync.conf that a running cluster with this configuration reloads.
    ///
    /// # Errors
    ///
    /// If corosync refuses the reload.
    pub fn reload(&self, file: &str, text: impl AsRef<[u8]>) -> Result<Self, ConfigError> {
        Self::read(&self.machine, file, text.as_ref(), |keys| {
            self.check_reload(keys)
        })
    }

    /// The keys of a file that corosync can read, even if it refuses them.
    pub fn parse_keys(&self, text: &[u8]) -> Option<Keys> {
        let parsed = parser::parse(&self.machine, "", text).ok()?;
        parsed.errors.is_empty().then_some(parsed.keys)
    }

    fn read(
        machine: &Machine,
        file: &str,
        text: &[u8],
        check: impl FnOnce(&mut Keys) -> Result<Self, Rejection>,
    ) -> Result<Self, ConfigError> {
        Self::read_keys(machine, file, text, check).map_err(|error| {
            let mut error = pasted_text::explain(error, text);
            if let Some(cause) = crate::input::invisible(text) {
                error.reason = format!("{}; {cause}", error.reason);
            }
            error
        })
    }

    fn read_keys(
        machine: &Machine,
        file: &str,
        text: &[u8],
        check: impl FnOnce(&mut Keys) -> Result<Self, Rejection>,
    ) -> Result<Self, ConfigError> {
        let mut parsed = parser::parse(machine, file, text)?;
        let checked = check(&mut parsed.keys);
        let into_error = |rejection: Rejection| {
            let place = parsed.place_of(file, text, &rejection.key);
            rejection.into_error(Some(place))
        };
        let mut errors = parsed.errors.clone();
        let rejections = checked.as_ref().err().map_or(Vec::new(), Rejection::all);
        for error in rejections.into_iter().take(MAX_ERRORS).map(&into_error) {
            // One error for each line: a value that can't be read is also missing.
            if !errors.iter().any(|other| other.line() == error.line()) {
                errors.push(error);
            }
        }
        match ConfigError::join(errors) {
            Some(error) => Err(error),
            None => checked.map_err(into_error),
        }
    }

    fn check_reload(&self, keys: &mut Keys) -> Result<Self, Rejection> {
        // The daemons keep the values of keys that require a restart.
        let mut checked = self.keys.reloaded(keys).0;
        let totem = Totem::reload(&mut checked, &self.machine)?;
        match self.totem.changed_address(&totem) {
            Some(rejection) if !self.made_up => return Err(rejection),
            _ => {}
        }
        for (name, id) in checked.below("nodelist.") {
            // The name is valid.
            let _ = keys.set(&format!("nodelist.{name}"), id.clone());
        }
        let config = Self::of(std::mem::take(keys), totem)?;
        Ok(ClusterConfig {
            machine: Arc::clone(&self.machine),
            generated: self.generated.clone(),
            ..config
        })
    }

    fn start(keys: &mut Keys, machine: &Machine) -> Result<Self, Rejection> {
        let mut rejections = logging::check(keys, machine);
        rejections.extend(daemon_checks::check_state_dir(keys, machine).err());
        let mut all = keys.clone();
        let totem = Totem::start(&mut all, machine, &mut rejections);
        daemon_checks::check_daemon(&all, &totem, &mut rejections);
        if let Some(rejection) = Rejection::join(rejections) {
            return Err(rejection);
        }
        let interfaces = all.below("totem.interface.");
        let new =
            interfaces.map(|(name, value)| (format!("totem.interface.{name}"), value.clone()));
        let generated: Vec<_> = new.filter(|(key, _)| keys.get(key).is_none()).collect();
        for (key, _) in &generated {
            all.remove(key);
        }
        let config = Self::of(all, totem)?;
        Ok(ClusterConfig {
            machine: Arc::new(machine.clone()),
            generated,
            ..config
        })
    }

    fn of(keys: Keys, totem: Totem) -> Result<Self, Rejection> {
        let nodes = nodelist::nodes(&keys, &totem)?;
        Ok(ClusterConfig {
            keys,
            nodes,
            totem,
            ..Self::default()
        })
    }

    /// Reads the cmap keys of a running corosync, with their values as text.
    ///
    /// # Errors
    ///
    /// If they are not those of a cluster with a node list.
    pub fn from_texts<'a>(
        texts: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Self, KeyError> {
        let mut keys = Keys::default();
        for (key, text) in texts {
            keys.set_typed(key, text)?;
        }
        // The recording may come from another machine.
        let totem = Totem::running(&mut keys, &Machine::default().other());
        let config = totem.and_then(|totem| Self::of(keys, totem));
        config.map_err(KeyError::from)
    }

    /// Nodes `node1`, `node2`, … with one vote each, and defaults for everything else.
    #[must_use]
    pub fn with_nodes(nodes: impl IntoIterator<Item = u32>) -> Self {
        let mut keys = Keys::default();
        nodelist::write_nodes(&mut keys, nodes);
        let totem = Totem::running(&mut keys, &Machine::default()).unwrap_or_default();
        let nodes = nodelist::nodes(&keys, &totem).unwrap_or_default();
        ClusterConfig {
            keys,
            nodes,
            totem,
            made_up: true,
            ..Self::default()
        }
    }

    /// Sets `quorum.NAME` to a value as in the file.
    ///
    /// # Errors
    ///
    /// If the value is invalid.
    pub fn set_quorum(&mut self, name: &str, text: &str) -> Result<(), KeyError> {
        self.keys.set_typed(&format!("quorum.{name}"), text)
    }

    /// Sets a node's `quorum_votes`. Does nothing if the node is unknown.
    pub fn set_votes(&mut self, node: NodeId, votes: u32) {
        if let Some(entry) = self.node(node) {
            let key = format!("nodelist.node.{}.quorum_votes", entry.position);
            // The name is valid.
            let _ = self.keys.set(&key, Value::U32(votes));
        }
    }

    /// Whether every node has one vote.
    fn has_single_votes(&self) -> bool {
        self.nodes.iter().all(|node| self.votes(node) == 1)
    }

    /// The votes of a node.
    #[must_use]
    pub fn votes(&self, node: &NodeConfig) -> u32 {
        let key = format!("nodelist.node.{}.quorum_votes", node.position);
        self.keys.u32(&key).unwrap_or(1)
    }

    /// The nodes in the order of the list.
    #[must_use]
    pub fn nodes(&self) -> &[NodeConfig] {
        &self.nodes
    }

    /// The node with this id.
    #[must_use]
    pub fn node(&self, id: NodeId) -> Option<&NodeConfig> {
        self.nodes.iter().find(|node| node.id == id)
    }

    /// A bit for each link on which another configuration gives a node another address.
    #[must_use]
    pub fn moved_links(&self, other: &Self, node: NodeId) -> u8 {
        if self.made_up || other.made_up {
            return 0;
        }
        let Some((one, other)) = self.node(node).zip(other.node(node)) else {
            return 0;
        };
        let has_moved =
            |(link, address): &_| other.links().any(|it| it.0 == *link && it.1 != *address);
        one.links()
            .filter(has_moved)
            .fold(0, |bits, (link, _)| bits | 1 << link)
    }

    /// Where its files and host names are.
    pub fn machine(&self) -> &Machine {
        &self.machine
    }

    /// The cmap keys.
    #[must_use]
    pub fn keys(&self) -> &Keys {
        &self.keys
    }

    /// `totem.cluster_name`.
    #[must_use]
    pub fn cluster_name(&self) -> Option<&str> {
        self.keys.str("totem.cluster_name")
    }

    /// totem's timeouts.
    #[must_use]
    pub fn timing(&self) -> Timing {
        Timing::of(&self.totem.parameters)
    }

    /// Keys of `totem.interface` that corosync adds at its start on this node.
    pub fn interface_keys(&self, node: &NodeConfig) -> Vec<(String, Value)> {
        let mut keys = self.generated.clone();
        keys.extend(totem::bind_addresses(&self.keys, node.position));
        keys
    }

    /// `runtime.config.totem.*`.
    pub fn runtime_keys(&self) -> Vec<(String, Value)> {
        self.totem.runtime_keys()
    }

    /// Whether `two_node` is in effect, so that each of two nodes can be quorate alone.
    #[must_use]
    pub fn has_two_node(&self) -> bool {
        let quorum = quorum_config(&self.keys);
        self.nodes.len() == 2 && quorum.two_node && quorum.device.is_none()
    }

    /// Says in a sentence how the effective token timeout comes about.
    #[must_use]
    pub fn explain_token(&self) -> String {
        self.explain_token_from(match self.keys.u32("totem.token") {
            None | Some(0) => "the default of token",
            Some(_) => "token",
        })
    }

    /// As [`Self::explain_token`], for a timeout whose first part has this origin.
    pub(crate) fn explain_token_from(&self, origin: &str) -> String {
        self.totem.parameters.explain_token(&self.keys, origin)
    }

    /// Takes totem's parameters from the keys of a running corosync, as it does when one is set: without validating
    /// them. Returns their `runtime.config.totem.*`.
    pub fn set_totem_parameters(&mut self, keys: &Keys) -> Vec<(String, Value)> {
        self.totem.parameters = timeouts::Parameters::read(keys, self.nodes.len());
        self.totem.parameters.runtime_keys()
    }

    /// This configuration as a daemon has it that ran with `before` and has reloaded once; `None` if that makes no difference.
    ///
    /// Up to 3.1.10, corosync computes knet's ping timers before it reads the new token timeout.
    #[must_use]
    pub fn with_ping_timers_after(&self, before: &Self) -> Option<Self> {
        let token = before.totem.parameters.get("token");
        (token != self.totem.token_of_pings).then(|| {
            let mut reloaded = self.clone();
            reloaded.totem.token_of_pings = token;
            reloaded
        })
    }

    /// The numbers of the links on which nodes have addresses.
    #[must_use]
    pub fn links(&self) -> BTreeSet<usize> {
        self.totem.links_with_members().collect()
    }

    /// The port of a link and its `knet_transport`; `None` if there is no such link.
    #[must_use]
    pub fn socket(&self, link: usize) -> Option<(u16, &str)> {
        self.totem.socket(link)
    }

    /// The file from which corosync reads the cluster's key; `None` if corosync needs no key, or `totem.key` contains it.
    #[must_use]
    pub fn key_file(&self) -> Option<String> {
        if Totem::crypto(&self.keys) == (false, false) {
            return None;
        }
        let is_inline = self.keys.get("totem.key").is_some();
        let default = (!is_inline).then(|| machine::KEY_FILE.to_owned());
        self.keys.text("totem.keyfile").or(default)
    }

    /// `totem.transport`.
    pub fn transport(&self) -> Transport {
        self.totem.transport
    }
}
