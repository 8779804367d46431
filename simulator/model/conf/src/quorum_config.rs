//! Derives votequorum's configuration from cmap keys.

use quorate_engine::{DeviceConfig, NodeId, NodelistEntry, QuorumConfig};

use crate::keys::Keys;

/// Reads votequorum's configuration from the cmap keys below `quorum` and `nodelist`. A key of the
/// wrong type counts as unset.
pub fn quorum_config(keys: &Keys) -> QuorumConfig {
    // These read a switch and a number of the section `quorum`.
    let on = |name: &str| keys.u8(&format!("quorum.{name}")).map(|value| value != 0);
    let number = |name: &str| keys.u32(&format!("quorum.{name}"));
    let default = QuorumConfig::default();
    // Reads the id and the votes of the node at one position of the node list.
    let entry = |position: usize| {
        let number = |name: &str| keys.u32(&format!("nodelist.node.{position}.{name}"));
        NodelistEntry {
            node: NodeId(number("nodeid").unwrap_or(0)),
            quorum_votes: number("quorum_votes"),
        }
    };
    // The other keys of `quorum.device` count only if the device has a model.
    let device = keys.str("quorum.device.model").map(|model| {
        let default = DeviceConfig::default();
        DeviceConfig {
            model: model.to_owned(),
            votes: number("device.votes"),
            timeout: number("device.timeout").unwrap_or(default.timeout),
            sync_timeout: number("device.sync_timeout").unwrap_or(default.sync_timeout),
        }
    });
    // `wait_for_all` stays `None` if it is not set, because its default depends on `two_node`.
    QuorumConfig {
        expected_votes: number("expected_votes"),
        votes: number("votes"),
        nodelist: keys.node_positions().into_iter().map(entry).collect(),
        two_node: on("two_node").unwrap_or(false),
        wait_for_all: on("wait_for_all"),
        last_man_standing: on("last_man_standing").unwrap_or(false),
        last_man_standing_window: number("last_man_standing_window")
            .unwrap_or(default.last_man_standing_window),
        auto_tie_breaker: on("auto_tie_breaker").unwrap_or(false),
        auto_tie_breaker_node: keys.str("quorum.auto_tie_breaker_node").map(str::to_owned),
        allow_downscale: on("allow_downscale").unwrap_or(false),
        expected_votes_tracking: on("expected_votes_tracking").unwrap_or(false),
        device,
    }
}
