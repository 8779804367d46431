//! What it takes to change a key outside the node list, with corosync 3.1.7 and corosync-qdevice 3.0.
//!
//! `tests/simulator/conformance/check_edits.rs` compares these tables with real daemons. Any other key is unknown, even if
//! corosync's source suggests an answer.

use super::changes::Need;

pub(super) const CONFIG_VERSION: &str = "totem.config_version";
pub(super) const CLUSTER_NAME: &str = "totem.cluster_name";

/// The keys that decide how packets are encrypted. A reload applies them.
pub(super) const ENCRYPTION: [&str; 6] = [
    "totem.secauth",
    "totem.crypto_cipher",
    "totem.crypto_hash",
    "totem.crypto_model",
    "totem.keyfile",
    "totem.key",
];

/// Other keys and sections that a reload applies.
const APPLIED: [&str; 22] = [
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

/// The keys of `totem.interface` that a reload applies.
const APPLIED_TO_LINK: [&str; 4] = [
    "knet_link_priority",
    "knet_ping_interval",
    "knet_ping_timeout",
    "knet_pong_count",
];

/// Keys that corosync reads only at its start, and in which running nodes may differ.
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

/// Divides `totem.interface.1.mcastport` into the link's number and the name.
pub(super) fn link_key(key: &str) -> Option<(usize, &str)> {
    let (link, name) = key.strip_prefix("totem.interface.")?.split_once('.')?;
    Some((link.parse().ok()?, name))
}

/// Whether a key is `path` itself, or is in the section `path`.
pub(super) fn is_within(key: &str, path: &str) -> bool {
    let rest = key.strip_prefix(path);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}
