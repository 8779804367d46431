//! Reads corosync.conf, accepts exactly the files that corosync 3.1.7 accepts, and gives advice on
//! dangerous settings.
//!
//! Internal to Quorate: any release may change its interface.
//!
//! corosync does not work with the file itself, but with *cmap keys*: the typed entries of its
//! configuration database, such as `totem.token` or `nodelist.node.0.nodeid`. This crate turns a
//! file into the same keys with the same types. Everything else is derived from these keys, at
//! startup and when a key is changed at runtime.
//!
//! A file passes through these modules:
//!
//! 1. `parser` turns the text into [`Keys`].
//! 2. `logging`, `totem` and `daemon_checks` validate the keys. corosync stops at its first error,
//!    so the checks must run in corosync's order for the first error to be the same.
//!    `error_messages` lists the errors in that order. The result is a [`ClusterConfig`].
//! 3. [`Review`] adds [`Advice`] on settings that are valid but dangerous, unused or deprecated.
//!
//! The readers of scenarios and logs also use this crate, to [read a file](input), to [point at a
//! place](SourceSpan) in a file, and to [quote](escape()) untrusted text.
#![forbid(unsafe_code)]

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
pub use advice::{Advice, SplitHistory};
pub use dangerous_settings::closest_to_half;
pub use error::{ConfigError, KeyError};
pub use escape::{escape, shell_word};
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
use std::net::IpAddr;
use std::sync::Arc;

use quorate_engine::NodeId;

use error::Rejection;
use totem::{Totem, crypto};

/// The most errors that the parser reports for one corosync.conf, and the most that the later
/// checks add. The limits of some kinds of warnings and advice also follow from this number.
const MAX_ERRORS: usize = 100;

/// A cluster's configuration that corosync accepts: the cmap keys of a corosync.conf, and the
/// nodes, links and timeouts that follow from the keys. The node list must be present.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ClusterConfig {
    /// The machine (known host names and existing files) on which this file was validated, and on
    /// which a reloaded file is validated too.
    machine: Arc<Machine>,
    /// The file's settings as cmap keys, plus the node ids that corosync derives from addresses.
    pub keys: Keys,
    /// The keys below `totem.interface` that are not in the file, but that corosync adds when it
    /// starts on the first node of the node list.
    generated: Vec<(String, Value)>,
    nodes: Vec<NodeConfig>,
    totem: Totem,
    /// Whether the nodes' addresses were invented by [`Self::with_nodes`]. A reload may replace
    /// invented addresses, although corosync refuses a change of real addresses.
    made_up: bool,
}

impl ClusterConfig {
    /// Parses and validates a corosync.conf. Errors refer to the text by the name `file`.
    ///
    /// # Errors
    ///
    /// Fails if corosync would not start with the file on the first node of the node list.
    pub fn parse(file: &str, text: impl AsRef<[u8]>) -> Result<Self, ConfigError> {
        Self::parse_on(&Machine::default(), file, text)
    }

    /// Like [`parse`](Self::parse), but looks up the host names and files that the text mentions on
    /// `machine`.
    ///
    /// # Errors
    ///
    /// Fails if corosync would not start with the file on the first node of the node list.
    pub fn parse_on(
        machine: &Machine,
        file: &str,
        text: impl AsRef<[u8]>,
    ) -> Result<Self, ConfigError> {
        Self::read(machine, file, text.as_ref(), |keys| {
            Self::check_startup(keys, machine)
        })
    }

    /// Parses and validates a new corosync.conf for a cluster that is running with the
    /// configuration `self`. A reload has fewer checks than a start, but must not change a node's
    /// address.
    ///
    /// # Errors
    ///
    /// Fails if corosync would refuse the reload.
    pub fn reload(&self, file: &str, text: impl AsRef<[u8]>) -> Result<Self, ConfigError> {
        Self::read(&self.machine, file, text.as_ref(), |keys| {
            self.check_reload(keys)
        })
    }

    /// Parses a corosync.conf into cmap keys, without validating the configuration as a whole.
    /// Returns `None` if a line or a single value is invalid.
    pub fn parse_keys(&self, text: &[u8]) -> Option<Keys> {
        // The file's name can be empty, because no error is shown.
        let parsed = parser::parse(&self.machine, "", text).ok()?;
        parsed.errors.is_empty().then_some(parsed.keys)
    }

    /// Parses a corosync.conf, and validates its keys with `check`, which applies corosync's rules
    /// for a start or for a reload. Reports the errors of the parser and of `check` together, each
    /// with its place in the text.
    fn read(
        machine: &Machine,
        file: &str,
        text: &[u8],
        check: impl FnOnce(&mut Keys) -> Result<Self, Rejection>,
    ) -> Result<Self, ConfigError> {
        let text = &without_secret_key(text);
        // Add the likely cause to an error: text that was pasted by mistake, or invisible
        // characters.
        let explain = |error| {
            let mut error = pasted_text::explain(error, text);
            if let Some(cause) = input::describe_invisible(text) {
                error.reason = format!("{}; {cause}", error.reason);
            }
            error
        };
        let mut parsed = parser::parse(machine, file, text).map_err(explain)?;
        let checked = check(&mut parsed.keys);
        let into_error = |rejection: Rejection| {
            let place = parsed.place_of(file, text, &rejection.key);
            rejection.into_error(Some(place))
        };
        let mut errors = parsed.errors.clone();
        let rejections = checked.as_ref().err().map_or_default(Rejection::all);
        for error in rejections.into_iter().take(MAX_ERRORS).map(&into_error) {
            // Report one error for each line. Otherwise a value that the parser has refused would
            // be reported again as missing.
            if !errors.iter().any(|other| other.line() == error.line()) {
                errors.push(error);
            }
        }
        match ConfigError::join(errors) {
            Some(error) => Err(explain(error)),
            None => checked.map_err(into_error).map_err(explain),
        }
    }

    /// Validates the keys of a new file as corosync does at a reload, and returns the new
    /// configuration.
    fn check_reload(&self, keys: &mut Keys) -> Result<Self, Rejection> {
        // The daemons keep the old values of keys that require a restart, so check those values.
        let mut checked = self.keys.reloaded(keys).0;
        let totem = Totem::reload(&mut checked, &self.machine)?;
        match self.totem.changed_address(&totem) {
            Some(rejection) if !self.made_up => return Err(rejection),
            _ => {}
        }
        // Keep the node ids that the check has derived from addresses.
        for (name, value) in checked.below("nodelist.") {
            // The name is valid.
            let _ = keys.set(&format!("nodelist.{name}"), value.clone());
        }
        let config = Self::with_totem(std::mem::take(keys), totem)?;
        Ok(ClusterConfig {
            machine: Arc::clone(&self.machine),
            generated: self.generated.clone(),
            ..config
        })
    }

    /// Validates the keys of a file as corosync does when it starts, and returns the configuration.
    fn check_startup(keys: &mut Keys, machine: &Machine) -> Result<Self, Rejection> {
        let mut rejections = logging::check(keys, machine);
        rejections.extend(daemon_checks::check_state_dir(keys, machine).err());
        let mut all = keys.clone();
        let totem = Totem::start(&mut all, machine, &mut rejections);
        daemon_checks::check_daemon(&all, &totem, &mut rejections);
        if let Some(rejection) = Rejection::join(rejections) {
            return Err(rejection);
        }
        // The check has added keys to `totem.interface` that hold for the first node only. Keep
        // these keys apart from the keys that all nodes share.
        let interfaces = all.below("totem.interface.");
        let new =
            interfaces.map(|(name, value)| (format!("totem.interface.{name}"), value.clone()));
        let generated: Vec<_> = new.filter(|(key, _)| keys.get(key).is_none()).collect();
        for (key, _) in &generated {
            all.remove(key);
        }
        let config = Self::with_totem(all, totem)?;
        Ok(ClusterConfig {
            machine: Arc::new(machine.clone()),
            generated,
            ..config
        })
    }

    /// Assembles a configuration from validated keys and from `totem`, which has their links and
    /// timeouts. Fails if the node list is empty or has duplicate ids.
    fn with_totem(keys: Keys, totem: Totem) -> Result<Self, Rejection> {
        let nodes = nodelist::nodes(&keys, &totem)?;
        Ok(ClusterConfig {
            keys,
            nodes,
            totem,
            ..Self::default()
        })
    }

    /// Builds a configuration from the cmap keys of a running corosync. Each item is a key's name
    /// and the key's value as text.
    ///
    /// # Errors
    ///
    /// Fails if a key is invalid, or if the keys do not describe a cluster with a node list.
    pub fn from_texts<'a>(
        texts: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Self, KeyError> {
        let mut keys = Keys::default();
        for (key, text) in texts {
            keys.set_typed(key, text)?;
        }
        // The keys may have been recorded on another machine.
        let totem = Totem::running(&mut keys, &Machine::default().other());
        let config = totem.and_then(|totem| Self::with_totem(keys, totem));
        config.map_err(KeyError::from)
    }

    /// Returns a configuration with these node ids, and defaults for everything else. Each node has
    /// one vote, an invented address, and a name such as `node1` for the id 1.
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

    /// Sets the key `quorum.NAME`. `text` is the value as it would stand in corosync.conf.
    ///
    /// # Errors
    ///
    /// Fails if the name or the value is invalid.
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

    fn has_single_votes(&self) -> bool {
        self.nodes.iter().all(|node| self.votes(node) == 1)
    }

    /// Returns a node's `quorum_votes`, which default to 1.
    #[must_use]
    pub fn votes(&self, node: &NodeConfig) -> u32 {
        let key = format!("nodelist.node.{}.quorum_votes", node.position);
        self.keys.u32(&key).unwrap_or(1)
    }

    /// Returns the nodes in the order of the node list.
    #[must_use]
    pub fn nodes(&self) -> &[NodeConfig] {
        &self.nodes
    }

    #[must_use]
    pub fn node(&self, id: NodeId) -> Option<&NodeConfig> {
        self.nodes.iter().find(|node| node.id == id)
    }

    /// Returns the links on which `node` has different addresses in the configurations `self` and
    /// `other`, as a mask with bit N for link N. A link that only one configuration has does not
    /// count, and neither do the addresses that [`Self::with_nodes`] invents.
    #[must_use]
    pub fn moved_links(&self, other: &Self, node: NodeId) -> u8 {
        if self.made_up || other.made_up {
            return 0;
        }
        let Some((one, other)) = self.node(node).zip(other.node(node)) else {
            return 0;
        };
        let has_moved = |&(link, address): &(usize, IpAddr)| {
            let other_address = other.addresses.get(link).copied().flatten();
            other_address.is_some_and(|other_address| other_address != address)
        };
        let moved = one.links().filter(has_moved);
        moved.fold(0, |bits, (link, _)| bits | 1 << link)
    }

    /// Returns the `Machine` on which this configuration's host names and paths were looked up.
    pub fn machine(&self) -> &Machine {
        &self.machine
    }

    #[must_use]
    pub fn keys(&self) -> &Keys {
        &self.keys
    }

    /// Returns `totem.cluster_name`, if the key is set.
    #[must_use]
    pub fn cluster_name(&self) -> Option<&str> {
        self.keys.str("totem.cluster_name")
    }

    /// Returns totem's effective timeouts.
    #[must_use]
    pub fn timing(&self) -> Timing {
        Timing::of(&self.totem.parameters)
    }

    /// Returns the cmap keys below `totem.interface` that corosync adds when it starts on `node`,
    /// such as `bindnetaddr` with the node's own address.
    pub fn interface_keys(&self, node: &NodeConfig) -> Vec<(String, Value)> {
        let mut keys = self.generated.clone();
        keys.extend(totem::bind_addresses(&self.keys, node.position));
        keys
    }

    /// Returns the cmap keys `runtime.config.totem.*`, in which corosync publishes the effective
    /// values of totem's parameters.
    pub fn runtime_keys(&self) -> Vec<(String, Value)> {
        self.totem.runtime_keys()
    }

    /// Returns whether `two_node` is in effect, so that each of two nodes can be quorate alone.
    #[must_use]
    pub fn has_two_node(&self) -> bool {
        let quorum = quorum_config(&self.keys);
        self.nodes.len() == 2 && quorum.two_node && quorum.device.is_none()
    }

    /// Returns a sentence for users that says how the effective token timeout is calculated.
    #[must_use]
    pub fn explain_token(&self) -> String {
        self.explain_token_from(match self.keys.u32("totem.token") {
            None | Some(0) => "the default of token",
            Some(_) => "token",
        })
    }

    /// Like `explain_token`, but inserts `origin` into the sentence to say where the base timeout
    /// `totem.token` comes from, for example "the default of token".
    pub(crate) fn explain_token_from(&self, origin: &str) -> String {
        self.totem.parameters.explain_token(&self.keys, origin)
    }

    /// Updates the timeouts and other tunables of the section `totem` from the cmap keys of a
    /// running corosync, and returns the new values of `runtime.config.totem.*`. corosync does this
    /// when a client sets a key, and does not validate the values then.
    pub fn set_totem_parameters(&mut self, keys: &Keys) -> Vec<(String, Value)> {
        self.totem.update_parameters(keys);
        self.totem.parameters.runtime_keys()
    }

    /// Returns a copy of `self` with the ping timers that it has after a reload from `before`, or
    /// `None` if the copy would equal `self`.
    ///
    /// Up to version 3.1.10, corosync computes knet's ping timers before it reads the new token
    /// timeout. After one reload, the timers therefore still follow from the old token timeout.
    #[must_use]
    pub fn with_ping_timers_after(&self, before: &Self) -> Option<Self> {
        let token = before.totem.parameters.get("token");
        (token != self.totem.token_of_pings).then(|| {
            let mut reloaded = self.clone();
            reloaded.totem.token_of_pings = token;
            reloaded
        })
    }

    /// Returns the numbers of the links on which at least one node has an address.
    #[must_use]
    pub fn links(&self) -> BTreeSet<usize> {
        self.totem.links_with_members().collect()
    }

    /// Returns the port and the protocol (`knet_transport`: `udp` or `sctp`) of the link with this
    /// number, or `None` if there is no such link.
    #[must_use]
    pub fn socket(&self, link: usize) -> Option<(u16, &str)> {
        self.totem.socket(link)
    }

    /// Returns the file from which corosync reads the cluster's secret key. Returns `None` if
    /// corosync needs no key, or if the key stands in `totem.key`.
    #[must_use]
    pub fn key_file(&self) -> Option<String> {
        if !crypto::needs_key(&self.keys) {
            return None;
        }
        let is_inline = self.keys.get("totem.key").is_some();
        let default = (!is_inline).then(|| crypto::DEFAULT_KEY_FILE.to_owned());
        self.keys.text("totem.keyfile").or(default)
    }

    pub fn transport(&self) -> Transport {
        self.totem.transport
    }
}
