//! The configurations of the compared clusters.

use super::history::Operation;

/// The configuration of a compared cluster, and the seed of its recorded history.
#[derive(Clone, Copy)]
pub(crate) struct Configuration {
    pub(crate) name: &'static str,
    /// Seed of the recorded history, chosen so that the configured option takes effect.
    pub(crate) seed: u64,
    /// Votes of each node.
    pub(crate) votes: &'static [u32],
    /// Lines of the quorum section.
    pub(crate) quorum: &'static [&'static str],
    /// The number of nodes at the start. Reloads add the others, and remove nodes; 0 if all nodes are
    /// always in the list.
    pub(crate) first: u32,
    /// A fixed history instead of random ones.
    pub(crate) fixed: Option<fn() -> Vec<Operation>>,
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
    pub(crate) fn settle(&self, after: &Operation) -> u64 {
        let waits_for_device = matches!(after, Operation::LoseDevice { .. });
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
    seed: u64,
    votes: &'static [u32],
    quorum: &'static [&'static str],
) -> Configuration {
    Configuration {
        name,
        seed,
        votes,
        quorum,
        first: 0,
        fixed: None,
    }
}

/// A cluster of up to four nodes, at first two.
const fn growing(name: &'static str, seed: u64, quorum: &'static [&'static str]) -> Configuration {
    Configuration {
        first: 2,
        ..configuration(name, seed, ONE_EACH, quorum)
    }
}

/// Merges partitions with different expected votes. The order of the nodes' first messages then decides
/// which values the nodes keep.
fn merge_of_different_expected_votes() -> Vec<Operation> {
    vec![
        Operation::StartAll,
        Operation::Partition(vec![vec![2, 3], vec![1, 4]]),
        Operation::Kill(1),
        Operation::Start(1),
        Operation::Kill(4),
        Operation::Start(4),
        Operation::Heal,
    ]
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
    configuration("plain", 0, &[1, 1, 1], &[]),
    configuration("wait_for_all", 0, &[1, 1, 1], &["wait_for_all: 1"]),
    configuration(
        "last_man_standing",
        0,
        &[1, 1, 1],
        &["wait_for_all: 1", LAST_MAN[0], LAST_MAN[1]],
    ),
    configuration("auto_tie_breaker", 1669, ONE_EACH, &["auto_tie_breaker: 1"]),
    configuration(
        "auto_tie_breaker_and_wait_for_all",
        333,
        ONE_EACH,
        &["auto_tie_breaker: 1", "wait_for_all: 1"],
    ),
    configuration(
        "auto_tie_breaker_and_last_man_standing",
        1005,
        ONE_EACH,
        HIGHEST_AND_LAST_MAN,
    ),
    Configuration {
        fixed: Some(merge_of_different_expected_votes),
        ..configuration(
            "merge_of_different_expected_votes",
            0,
            ONE_EACH,
            HIGHEST_AND_LAST_MAN,
        )
    },
    configuration("two_node", 5, &[1, 1], &["two_node: 1"]),
    configuration("votes", 1, &[3, 1, 2], &[]),
    configuration("device", 2395, &[1, 1, 1], &[TWO_VOTES]),
    configuration("device_votes_by_default", 1925, ONE_EACH, &[DEVICE]),
    configuration("device_and_votes", 5148, &[3, 1, 2], &[TWO_VOTES]),
    configuration(
        "device_and_wait_for_all",
        1971,
        &[1, 1, 1],
        &["wait_for_all: 1", DEVICE],
    ),
    configuration(
        "device_and_expected_votes",
        2134,
        &[1, 1],
        &["expected_votes: 4", TWO_VOTES],
    ),
    configuration(
        "device_and_tracking",
        3613,
        &[1, 1, 1],
        &["expected_votes_tracking: 1", TWO_VOTES],
    ),
    configuration("downscale", 92, ONE_EACH, &["allow_downscale: 1"]),
    configuration(
        "downscale_and_wait_for_all",
        1015,
        ONE_EACH,
        &["allow_downscale: 1", "wait_for_all: 1"],
    ),
    configuration(
        "downscale_and_last_man_standing",
        1016,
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
    configuration("tracking", 184, &[1, 1, 1], &["expected_votes_tracking: 1"]),
    configuration(
        "tracking_and_votes",
        17,
        &[2, 1, 2, 1],
        &["expected_votes_tracking: 1", "auto_tie_breaker: 1"],
    ),
    growing("growth", 1439, &[]),
    growing("growth_two_node", 1439, &["two_node: 1"]),
    growing("growth_wait_for_all", 1439, &["wait_for_all: 1"]),
    growing("growth_auto_tie_breaker", 1439, &["auto_tie_breaker: 1"]),
    growing(
        "growth_last_man_standing",
        1439,
        &["wait_for_all: 1", LAST_MAN[0], LAST_MAN[1]],
    ),
    growing("growth_downscale", 1439, &["allow_downscale: 1"]),
    growing("growth_device", 411, &[DEVICE]),
];
