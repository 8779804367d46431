//! The configurations of the compared clusters.

use quorate_scenario::{DeviceAction, Operation};

/// The configuration of a compared cluster.
#[derive(Clone, Copy)]
pub(crate) struct Configuration {
    pub(crate) name: &'static str,
    /// Votes of each node.
    pub(crate) votes: &'static [u32],
    /// Lines of the quorum section.
    pub(crate) quorum: &'static [&'static str],
    /// The number of nodes at the start. Reloads add the others, and remove nodes; 0 if all nodes are
    /// always in the list.
    pub(crate) first: u32,
}

/// Token timeout of the real and the simulated clusters, in milliseconds.
pub(crate) const TOKEN: u32 = 600;
/// `last_man_standing_window` in milliseconds.
const WINDOW: u64 = 1000;
/// Timeout and sync timeout of the quorum device, in milliseconds.
const DEVICE_TIMEOUT: u64 = 3000;

const LAST_MAN: [&str; 2] = ["last_man_standing: 1", "last_man_standing_window: 1000"];

impl Configuration {
    pub(crate) fn nodes(&self) -> u32 {
        u32::try_from(self.votes.len()).expect("few nodes")
    }

    /// The node list at the start.
    pub(crate) fn first_nodes(&self) -> Vec<u32> {
        let first = match self.first {
            0 => self.nodes(),
            first => first,
        };
        (1..=first).collect()
    }

    /// The quorum section for this number of nodes: `two_node` is for two.
    pub(crate) fn quorum_section(&self, nodes: usize) -> String {
        let lines = self.quorum.iter().copied();
        let permitted = lines.filter(|line| nodes == 2 || !line.starts_with("two_node"));
        permitted.collect::<Vec<_>>().join("\n")
    }

    pub(crate) fn has_device(&self) -> bool {
        self.quorum.iter().any(|line| line.starts_with("device"))
    }

    /// Milliseconds without a change after which the cluster counts as stable. Longer than any timer
    /// that can still change its state.
    pub(crate) fn settle(&self, after: &[Operation]) -> u64 {
        let waits_for_device = matches!(after, [Operation::Qdevice(device), ..] if device.action == DeviceAction::Stop);
        let margin = 300;
        if waits_for_device {
            2 * DEVICE_TIMEOUT + margin
        } else if self.quorum.contains(&LAST_MAN[0]) {
            WINDOW + 500
        } else {
            margin
        }
    }
}

const fn configuration(
    name: &'static str,
    votes: &'static [u32],
    quorum: &'static [&'static str],
) -> Configuration {
    Configuration {
        name,
        votes,
        quorum,
        first: 0,
    }
}

/// A cluster of up to four nodes, at first two.
const fn growing(name: &'static str, quorum: &'static [&'static str]) -> Configuration {
    Configuration {
        first: 2,
        ..configuration(name, ONE_EACH, quorum)
    }
}

const HIGHEST_AND_LAST_MAN: &[&str] = &[
    "auto_tie_breaker: 1",
    "auto_tie_breaker_node: highest",
    "wait_for_all: 1",
    LAST_MAN[0],
    LAST_MAN[1],
];
const ONE_EACH: &[u32] = &[1, 1, 1, 1];
const DEVICE: &str = "device {\nmodel: net\ntimeout: 3000\nsync_timeout: 3000\n}";
const TWO_VOTES: &str = "device {\nmodel: net\nvotes: 2\ntimeout: 3000\nsync_timeout: 3000\n}";

pub(crate) const CONFIGURATIONS: [Configuration; 27] = [
    configuration("plain", &[1, 1, 1], &[]),
    configuration("wait_for_all", &[1, 1, 1], &["wait_for_all: 1"]),
    configuration(
        "last_man_standing",
        &[1, 1, 1],
        &["wait_for_all: 1", LAST_MAN[0], LAST_MAN[1]],
    ),
    configuration("auto_tie_breaker", ONE_EACH, &["auto_tie_breaker: 1"]),
    configuration(
        "auto_tie_breaker_and_wait_for_all",
        ONE_EACH,
        &["auto_tie_breaker: 1", "wait_for_all: 1"],
    ),
    configuration(
        "auto_tie_breaker_and_last_man_standing",
        ONE_EACH,
        HIGHEST_AND_LAST_MAN,
    ),
    // When the partitions merge, the order of the nodes' first messages decides which values they keep.
    configuration(
        "merge_of_different_expected_votes",
        ONE_EACH,
        HIGHEST_AND_LAST_MAN,
    ),
    configuration("two_node", &[1, 1], &["two_node: 1"]),
    configuration("votes", &[3, 1, 2], &[]),
    configuration("device", &[1, 1, 1], &[TWO_VOTES]),
    configuration("device_votes_by_default", ONE_EACH, &[DEVICE]),
    configuration("device_and_votes", &[3, 1, 2], &[TWO_VOTES]),
    configuration(
        "device_and_wait_for_all",
        &[1, 1, 1],
        &["wait_for_all: 1", DEVICE],
    ),
    configuration(
        "device_and_expected_votes",
        &[1, 1],
        &["expected_votes: 4", TWO_VOTES],
    ),
    configuration(
        "device_and_tracking",
        &[1, 1, 1],
        &["expected_votes_tracking: 1", TWO_VOTES],
    ),
    configuration("downscale", ONE_EACH, &["allow_downscale: 1"]),
    configuration(
        "downscale_and_wait_for_all",
        ONE_EACH,
        &["allow_downscale: 1", "wait_for_all: 1"],
    ),
    configuration(
        "downscale_and_last_man_standing",
        ONE_EACH,
        &[
            "allow_downscale: 1",
            "wait_for_all: 1",
            "auto_tie_breaker: 1",
            "auto_tie_breaker_node: 2 3",
            LAST_MAN[0],
            LAST_MAN[1],
        ],
    ),
    configuration("tracking", &[1, 1, 1], &["expected_votes_tracking: 1"]),
    configuration(
        "tracking_and_votes",
        &[2, 1, 2, 1],
        &["expected_votes_tracking: 1", "auto_tie_breaker: 1"],
    ),
    growing("growth", &[]),
    growing("growth_two_node", &["two_node: 1"]),
    growing("growth_wait_for_all", &["wait_for_all: 1"]),
    growing("growth_auto_tie_breaker", &["auto_tie_breaker: 1"]),
    growing(
        "growth_last_man_standing",
        &["wait_for_all: 1", LAST_MAN[0], LAST_MAN[1]],
    ),
    growing("growth_downscale", &["allow_downscale: 1"]),
    growing("growth_device", &[DEVICE]),
];
