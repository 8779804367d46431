//! Checks the section `quorum.device`, which configures the quorum device.
//!
//! corosync-qdevice runs on every node and asks a server, corosync-qnetd, which partition gets the
//! device's votes. corosync does not validate most of these keys, so a cluster can start while its
//! device exits at once or never reaches the server. This module finds the settings that
//! corosync-qdevice 3.0 refuses, locates the server, and warns about dangerous settings.

use std::net::IpAddr;

use quorate_engine::{DeviceConfig, NodeId};

use crate::ClusterConfig;
use crate::addresses::is_host_only;
use crate::advice::Advice;
use crate::key_types::strtoll;
use crate::machine::{IpVersion, is_host_name};
use crate::nodelist::NodeConfig;
use crate::quorum_config::quorum_config;

/// A quorum device whose configuration works: corosync-qdevice starts, and can reach its server.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Device {
    /// The node that also runs the server, or `None` if the server is outside the cluster.
    pub server: Option<NodeId>,
    /// The link over which a server on a cluster node is reached: the N of that node's `ringN_addr`
    /// that equals the server's address. It is `None` if no node has the address.
    pub server_link: Option<u8>,
    /// Whether heuristics are active: commands that each node runs, and whose results influence the
    /// server's decision.
    pub has_heuristics: bool,
}

const HOST: &str = "quorum.device.net.host";
const ALGORITHM: &str = "quorum.device.net.algorithm";
const VOTES: &str = "quorum.device.votes";
const MODE: &str = "quorum.device.heuristics.mode";
/// The most heuristics commands (`exec_NAME`). With more commands, corosync-qdevice disables
/// heuristics.
const COMMANDS_MAX: usize = 32;

/// The numeric keys of `quorum.device`, each with the lowest and the highest value that
/// corosync-qdevice accepts.
const RANGES: [(&str, i64, i64); 5] = [
    ("heuristics.timeout", 1000, 120_000),
    ("heuristics.sync_timeout", 1000, 120_000),
    ("heuristics.interval", 1000, 3_600_000),
    ("net.port", 1, 65535),
    ("net.connect_timeout", 1000, 120_000),
];

/// The on/off keys of `quorum.device`, each with its third permitted value, if any:
/// `heuristics.mode` also accepts `sync`.
const SWITCHES: [(&str, Option<&str>); 3] = [
    ("heuristics.mode", Some("sync")),
    ("net.tls", Some("required")),
    ("net.keep_active_partition_tie_breaker", None),
];

/// Parses a boolean value as corosync-qdevice does. Returns `None` if the text is neither on nor
/// off.
#[must_use]
pub fn is_on(text: &str) -> Option<bool> {
    match &text.to_lowercase()[..] {
        "on" | "yes" | "1" => Some(true),
        "off" | "no" | "0" => Some(false),
        _ => None,
    }
}

impl ClusterConfig {
    /// Returns votequorum's settings for the quorum device, or `None` if `quorum.device.model` is
    /// missing or empty.
    fn device_config(&self) -> Option<DeviceConfig> {
        let device = quorum_config(&self.keys).device;
        device.filter(|device| !device.model.is_empty())
    }

    /// Returns whether the file configures a quorum device, even if the device [does not
    /// work](Self::device).
    #[must_use]
    pub fn has_device(&self) -> bool {
        self.keys.get("quorum.device.model").is_some()
    }

    /// Returns the value of a key of any type as text.
    fn text(&self, key: &str) -> Option<String> {
        self.keys.get(key).map(ToString::to_string)
    }

    /// Returns the reasons why corosync-qdevice would exit at its start. The list is empty if the
    /// device starts, or if no device is configured.
    #[must_use]
    pub fn device_refusals(&self) -> Vec<Advice> {
        let Some(device) = self.device_config() else {
            return Vec::new();
        };
        let mut found = Vec::new();
        // Check the model, and that the numeric and boolean keys have valid values.
        if device.model != "net" {
            let (key, reason) = ("quorum.device.model", "its only model is net");
            found.push(Advice::new(key, reason, "set it to net").sets(key, "net"));
        }
        self.validate_device_values(&mut found);
        // The device needs the server's host and the cluster's name to connect.
        if self.text(HOST).is_none_or(|host| host.is_empty()) {
            let change = "set it to the host of corosync-qnetd";
            found.push(Advice::new(HOST, "it requires this key", change));
        }
        if self.keys.get("totem.cluster_name").is_none() {
            let change = "set it to a name that no other cluster of the server has";
            found.push(Advice::new(
                "totem.cluster_name",
                "it requires this key",
                change,
            ));
        }
        // Each algorithm has its own requirements. The default is ffsplit.
        match self.text(ALGORITHM).as_deref() {
            None | Some("ffsplit") => {
                if device.votes != Some(1) {
                    let reason = "ffsplit requires one vote of the device";
                    found.push(Advice::new(VOTES, reason, "set it to 1").sets(VOTES, 1));
                }
                if !self.has_single_votes() {
                    let reason = "ffsplit requires one vote of every node";
                    found.push(Advice::removal(
                        "nodelist.node.quorum_votes",
                        reason,
                        "remove it",
                    ));
                }
            }
            Some("lms") => {}
            Some("2nodelms") if self.nodes.len() == 2 => {}
            Some(other) => {
                let reason = format!("'{other}' is not an algorithm for this cluster");
                found.push(use_ffsplit(reason));
            }
        }
        for advice in &mut found {
            advice.reason = format!("corosync-qdevice does not start: {}", advice.reason);
        }
        found
    }

    /// Adds advice to `found` for each key of `quorum.device` whose value corosync-qdevice can't
    /// parse or finds out of range.
    fn validate_device_values(&self, found: &mut Vec<Advice>) {
        let mut validate = |name: &str, expected: String, is_valid: &dyn Fn(&str) -> bool| {
            let key = format!("quorum.device.{name}");
            if let Some(text) = self.text(&key).filter(|text| !is_valid(text)) {
                let reason = format!("expected {expected}, found '{text}'");
                found.push(Advice::removal(&key, reason, "correct or remove it"));
            }
        };
        let is_in = |text: &str, min, max| {
            strtoll(text.as_bytes()).is_some_and(|number| (min..=max).contains(&number))
        };
        for (name, min, max) in RANGES {
            validate(name, format!("{min} to {max}"), &|text| {
                is_in(text, min, max)
            });
        }
        for (name, third) in SWITCHES {
            let expected =
                third.map_or("on or off".to_owned(), |word| format!("on, off or {word}"));
            validate(name, expected, &|text| {
                is_on(text).is_some() || third.is_some_and(|word| word.eq_ignore_ascii_case(text))
            });
        }
        validate("net.force_ip_version", "0, 4 or 6".to_owned(), &|text| {
            matches!(strtoll(text.as_bytes()), Some(0 | 4 | 6))
        });
        validate(
            "net.tie_breaker",
            "lowest, highest or a node id".to_owned(),
            &|text| matches!(text, "lowest" | "highest") || is_in(text, 1, u32::MAX.into()),
        );
    }

    /// Returns a warning if the devices start, but can never reach a common server at
    /// `quorum.device.net.host`.
    fn unreachable_server(&self) -> Option<Advice> {
        let host = self.text(HOST)?;
        let address = self.machine.listed_address(&host);
        if host == "localhost" || address.is_some_and(is_host_only) {
            let reason = format!("{host} is a loopback address: the nodes reach no common server");
            let change = "write the server's address in the network";
            return Some(Advice::new(HOST, reason, change));
        }
        if address.is_none() && !is_host_name(&host) {
            let reason =
                format!("'{host}' is not a host name or address: no device finds the server");
            let change = "correct it, and write nothing else in the line";
            return Some(Advice::new(HOST, reason, change));
        }
        // The last possibility is a literal address of one IP version while the other is forced.
        let key = "quorum.device.net.force_ip_version";
        let address: IpAddr = host.parse().ok()?;
        let other = if address.is_ipv4() { 6 } else { 4 };
        let forced = strtoll(self.text(key)?.as_bytes())?;
        let reason = format!("{host} is not an IPv{other} address: no device finds the server");
        (forced == other).then(|| Advice::removal(key, reason, "remove it"))
    }

    /// Returns where the quorum device's server runs, and whether the device has heuristics.
    /// Returns `None` if no device is configured, or if the device does not start or can't reach
    /// its server.
    #[must_use]
    pub fn device(&self) -> Option<Device> {
        self.device_config()?;
        if !self.device_refusals().is_empty() || self.unreachable_server().is_some() {
            return None;
        }
        // The server runs on a cluster node if that node has the server's address or its name.
        let host = self.text(HOST)?.to_lowercase();
        let versions = [IpVersion::PreferV4, IpVersion::PreferV6];
        let addresses = versions.map(|version| self.machine.resolve(&host, version));
        let link_of = |node: &NodeConfig| {
            let mut links = node.links();
            let (link, _) = links.find(|(_, address)| addresses.contains(&Some(*address)))?;
            Some(link as u8)
        };
        let is_named = |node: &NodeConfig| is_same_host(&node.name.to_lowercase(), &host);
        let mut nodes = self.nodes.iter();
        let server = nodes.find(|node| link_of(node).is_some() || is_named(node));
        Some(Device {
            server: server.map(|node| node.id),
            server_link: server.and_then(link_of),
            has_heuristics: self.wants_heuristics()
                && (1..=COMMANDS_MAX).contains(&self.command_count()),
        })
    }

    /// Returns whether `quorum.device.heuristics.mode` is set to anything but off.
    fn wants_heuristics(&self) -> bool {
        self.text(MODE)
            .is_some_and(|mode| is_on(&mode) != Some(false))
    }

    /// Returns the number of heuristics commands, which are the keys
    /// `quorum.device.heuristics.exec_NAME`.
    fn command_count(&self) -> usize {
        let commands = self.keys.below("quorum.device.heuristics.exec_");
        commands
            .filter(|(name, _)| !name.is_empty() && !name.contains('.'))
            .count()
    }

    pub(super) fn advise_on_device(&self, advice: &mut Vec<Advice>) {
        let Some(device) = self.device_config() else {
            return;
        };
        advice.extend(self.device_refusals());
        advice.extend(self.unreachable_server());
        let server = self.device().and_then(|device| self.node(device.server?));
        if let Some(NodeConfig { name, .. }) = server {
            let reason =
                format!("the server runs on {name}, whose loss takes the device's votes with it");
            let change = "run corosync-qnetd on a machine outside of the cluster";
            advice.push(Advice::new(HOST, reason, change));
        }
        advice.extend(self.advise_on_sync_timeout(&device));
        if self.keys.u8("quorum.wait_for_all").unwrap_or(0) != 0 {
            advice.push(Advice::removal(
                "quorum.wait_for_all",
                "with a quorum device, a short loss of the device while a node is down stops the \
                 others until every node is back",
                "remove it",
            ));
        }
        advice.extend(self.advise_on_tie_breaker());
        advice.extend(self.advise_on_algorithm());
        advice.extend(self.advise_on_heuristics());
    }

    /// Warns if, after a node's failure, the other nodes stop waiting for the device's vote before
    /// corosync-qnetd has noticed the failure.
    fn advise_on_sync_timeout(&self, device: &DeviceConfig) -> Option<Advice> {
        let timing = self.timing();
        let detected = (timing.token + timing.consensus).as_millis();
        // corosync-qnetd declares a silent node dead after 1.5 heartbeat intervals, each of which
        // is 80 % of the timeout.
        let given_up = u128::from(device.timeout) * 6 / 5;
        if detected + u128::from(device.sync_timeout) >= given_up {
            return None;
        }
        let (key, least) = ("quorum.device.sync_timeout", given_up - detected);
        let reason = "too short: when a node loses power, the others stop waiting for the device \
                      before corosync-qnetd notices, lose quorum, and may be fenced as well";
        Some(Advice::new(key, reason, format!("set it to at least {least}")).sets(key, least))
    }

    /// Warns if the tie-breaker is a node id that no node has.
    fn advise_on_tie_breaker(&self) -> Option<Advice> {
        let key = "quorum.device.net.tie_breaker";
        let id: u32 = self.text(key)?.parse().ok()?;
        // `validate_device_values` reports the id 0.
        if id == 0 || self.node(NodeId(id)).is_some() {
            return None;
        }
        let reason =
            format!("no node has the id {id}, so a tie is decided by chance or for neither side");
        Some(Advice::removal(key, reason, "correct or remove it"))
    }

    /// Warns if the algorithm does not suit the number of nodes, or is not meant for production.
    fn advise_on_algorithm(&self) -> Option<Advice> {
        let nodes = self.nodes.len();
        match self.text(ALGORITHM).as_deref() {
            None | Some("ffsplit") if nodes % 2 == 1 && self.has_single_votes() => {
                let reason = "ffsplit, the default, only helps an even number of nodes; here its vote raises quorum, \
                              and without the device fewer failures are survived";
                let change = "remove quorum.device: an odd number of nodes has no tie";
                Some(Advice::new(ALGORITHM, reason, change).removes("quorum.device"))
            }
            Some("2nodelms") if nodes == 2 => Some(use_ffsplit("not an algorithm for production")),
            _ => None,
        }
    }

    /// Warns if the heuristics have commands but no mode, or are on with no commands or too many.
    fn advise_on_heuristics(&self) -> Option<Advice> {
        match (self.keys.get(MODE), self.command_count()) {
            (None, 1..) => {
                let reason = "missing, so the commands of the heuristics never run";
                Some(Advice::new(MODE, reason, "set it to on").sets(MODE, "on"))
            }
            (_, commands) if self.wants_heuristics() && !(1..=COMMANDS_MAX).contains(&commands) => {
                let reason = format!(
                    "no effect with {commands} commands; expected 1 to {COMMANDS_MAX} keys exec_NAME"
                );
                Some(Advice::new(MODE, reason, "correct them, or set it to off").sets(MODE, "off"))
            }
            _ => None,
        }
    }
}

/// Returns whether a node's name and the server's host, both in lower case, mean the same machine.
/// A host name with a domain equals the same name without a domain.
fn is_same_host(name: &str, host: &str) -> bool {
    let adds_domain =
        |long: &str, short: &str| !short.contains('.') && long.split('.').next() == Some(short);
    let is_address = host.parse::<IpAddr>().is_ok();
    name == host || (!is_address && (adds_domain(name, host) || adds_domain(host, name)))
}

/// Returns advice to change to the algorithm ffsplit, with the one vote that it requires.
fn use_ffsplit(reason: impl Into<String>) -> Advice {
    let change = "set it to ffsplit, with quorum.device.votes: 1";
    Advice::new(ALGORITHM, reason, change)
        .sets(ALGORITHM, "ffsplit")
        .sets(VOTES, 1)
}
