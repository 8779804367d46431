//! Lists what it takes to change each key outside the node list, with corosync 3.1.7 and
//! corosync-qdevice 3.0.
//!
//! `tests/simulator/conformance/check_edits.rs` compares these tables with real daemons. Any other
//! key of the quorum device needs a restart of the device, and `changes` decides some keys itself,
//! such as the transport and a link's port. The effect of the remaining keys counts as unknown,
//! even if corosync's source suggests an answer.

use quorate_engine::NodeId;

/// What an administrator must do so that one change of corosync.conf takes effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Need {
    Reload,
    /// The file must be reloaded while corosync-qdevice is stopped on all nodes.
    DeviceRestart,
    /// corosync must restart, on one node at a time.
    Restart,
    /// A node's address on a link changes, so the node or the link must be removed and added again.
    /// Restarts also work while another link connects the nodes.
    NewAddress {
        node: NodeId,
        link: usize,
    },
    /// A link's port or protocol changes, so the link must be removed and added again.
    NewSocket {
        link: usize,
    },
    /// corosync must stop on all nodes before it starts again on any node.
    Stop,
    /// What is needed depends on the address of a host name that does not resolve on this machine.
    Hosts,
    /// The effect of the change has not been tested on real daemons.
    Unknown,
}

pub(super) const CONFIG_VERSION: &str = "totem.config_version";
pub(super) const CLUSTER_NAME: &str = "totem.cluster_name";

/// The keys that decide how packets are encrypted. A reload applies changes of these keys.
pub(super) const ENCRYPTION: [&str; 6] = [
    "totem.secauth",
    "totem.crypto_cipher",
    "totem.crypto_hash",
    "totem.crypto_model",
    "totem.keyfile",
    "totem.key",
];

/// The keys and sections whose changes a reload applies, apart from those for encryption and links.
const APPLIED: [&str; 23] = [
    "totem.cluster_uuid",
    "totem.token",
    "totem.token_coefficient",
    "totem.token_retransmit",
    "totem.token_retransmits_before_loss_const",
    "totem.token_warning",
    "totem.hold",
    "totem.consensus",
    "totem.join",
    "totem.send_join",
    "totem.merge",
    "totem.max_messages",
    "totem.window_size",
    "totem.knet_mtu",
    "totem.knet_pmtud_interval",
    "totem.knet_compression_model",
    "totem.knet_compression_level",
    "totem.knet_compression_threshold",
    "quorum.two_node",
    "quorum.expected_votes",
    "quorum.device.votes",
    "quorum.device.heuristics",
    "logging",
];

/// The keys in a section `totem.interface` whose changes a reload applies.
const APPLIED_TO_LINK: [&str; 4] = [
    "knet_link_priority",
    "knet_ping_interval",
    "knet_ping_timeout",
    "knet_pong_count",
];

/// The keys that corosync reads only at its start. Running nodes may differ in these keys, so the
/// nodes can restart one at a time.
pub(super) const READ_AT_START: [&str; 7] = [
    CLUSTER_NAME,
    "totem.link_mode",
    "quorum.wait_for_all",
    "quorum.last_man_standing",
    "quorum.last_man_standing_window",
    "quorum.auto_tie_breaker",
    "quorum.auto_tie_breaker_node",
];

pub(super) fn need_of(key: &str) -> Need {
    let is_listed = |paths: &[&str]| paths.iter().any(|path| is_within(key, path));
    let is_of_link = link_key(key).is_some_and(|(_, name)| APPLIED_TO_LINK.contains(&name));
    if is_listed(&ENCRYPTION) || is_listed(&APPLIED) || is_of_link {
        Need::Reload
    } else if is_listed(&READ_AT_START) {
        Need::Restart
    } else if is_within(key, "quorum.device") {
        Need::DeviceRestart
    } else {
        Need::Unknown
    }
}

/// Divides a key such as `totem.interface.1.mcastport` into the link's number and the last name.
/// Returns `None` for a key outside `totem.interface`.
pub(super) fn link_key(key: &str) -> Option<(usize, &str)> {
    let (link, name) = key.strip_prefix("totem.interface.")?.split_once('.')?;
    Some((link.parse().ok()?, name))
}

/// Returns whether `key` equals `path`, or is inside the section `path`.
pub(super) fn is_within(key: &str, path: &str) -> bool {
    let rest = key.strip_prefix(path);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}
