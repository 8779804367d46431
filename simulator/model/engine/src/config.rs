//! votequorum's configuration, which comes from the sections `quorum` and `nodelist` of
//! corosync.conf, and the errors and warnings that votequorum reports about it.

use thiserror::Error;

use crate::effect::LogLevel;
use crate::ids::NodeId;

/// The part of corosync.conf that votequorum reads. The fields are named after the keys of the
/// section `quorum`, which votequorum(5) describes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct QuorumConfig {
    /// The total of votes in the whole cluster. It overrides the sum of the node list's votes. The
    /// value 0 counts as unset.
    pub expected_votes: Option<u32>,
    /// The local node's votes, by default 1. The value is used only if the node list lacks the
    /// local node.
    pub votes: Option<u32>,
    /// The nodes of the section `nodelist`. The whole list is ignored if it lacks the local node.
    pub nodelist: Vec<NodelistEntry>,
    /// Lowers quorum to 1 in a cluster of two nodes, so that each node is quorate alone.
    pub two_node: bool,
    /// Keeps a partition from becoming quorate until all nodes are present at once. `None` means
    /// that the option has the value of `two_node`.
    pub wait_for_all: Option<bool>,
    /// Lets a quorate partition that has lost nodes lower its expected votes, so that it survives
    /// further losses.
    pub last_man_standing: bool,
    /// The milliseconds that `last_man_standing` waits after a loss of nodes before it lowers the
    /// expected votes.
    pub last_man_standing_window: u32,
    /// Keeps one half of an even split quorate: the half with the node that `auto_tie_breaker_node`
    /// selects.
    pub auto_tie_breaker: bool,
    /// The node that decides a tie: `lowest` (the default), `highest`, or node ids separated by
    /// blanks.
    pub auto_tie_breaker_node: Option<String>,
    /// Lowers the expected votes when a node stops cleanly. This option implies
    /// `expected_votes_tracking`.
    pub allow_downscale: bool,
    /// Stores the highest expected votes ever seen, as a minimum for the node's next start.
    pub expected_votes_tracking: bool,
    /// The section `quorum.device`, which is ignored if its model is empty.
    pub device: Option<DeviceConfig>,
}

impl Default for QuorumConfig {
    fn default() -> Self {
        QuorumConfig {
            expected_votes: None,
            votes: None,
            nodelist: Vec::new(),
            two_node: false,
            wait_for_all: None,
            last_man_standing: false,
            last_man_standing_window: 10_000,
            auto_tie_breaker: false,
            auto_tie_breaker_node: None,
            allow_downscale: false,
            expected_votes_tracking: false,
            device: None,
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NodelistEntry {
    pub node: NodeId,
    /// The node's votes. `None` means the default of 1.
    pub quorum_votes: Option<u32>,
}

/// The section `quorum.device`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DeviceConfig {
    /// The kind of quorum device, normally `net`.
    pub model: String,
    /// The quorum device's votes. If every node has one vote, the default is the number of nodes
    /// minus one.
    pub votes: Option<u32>,
    /// The milliseconds for which a poll of the quorum device stays valid. Without another poll,
    /// the device's vote is then withdrawn.
    pub timeout: u32,
    /// The milliseconds for which a membership change waits for the quorum device's poll.
    pub sync_timeout: u32,
}

impl Default for DeviceConfig {
    fn default() -> Self {
        DeviceConfig {
            model: "net".to_owned(),
            votes: None,
            timeout: 10_000,
            sync_timeout: 30_000,
        }
    }
}

/// A summary of the votes in the node list.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct NodelistVotes {
    /// The local node's votes.
    pub(crate) local: u32,
    /// The number of nodes in the list.
    pub(crate) count: u32,
    pub(crate) sum: u32,
}

impl QuorumConfig {
    /// Returns a configuration that lists these node ids with one vote each.
    pub fn with_nodes(nodes: impl IntoIterator<Item = u32>) -> Self {
        let nodelist = nodes
            .into_iter()
            .map(|id| NodelistEntry {
                node: NodeId(id),
                quorum_votes: None,
            })
            .collect();
        QuorumConfig {
            nodelist,
            ..QuorumConfig::default()
        }
    }

    /// Sums up the votes of the node list. Returns `None` if the list lacks the local node, because
    /// votequorum then ignores the list.
    pub(crate) fn nodelist_votes(&self, local_node: NodeId) -> Option<NodelistVotes> {
        let votes_of = |entry: &NodelistEntry| entry.quorum_votes.unwrap_or(1);
        let local = self
            .nodelist
            .iter()
            .find(|entry| entry.node == local_node)
            .map(votes_of)?;
        let sum = self
            .nodelist
            .iter()
            .map(votes_of)
            .fold(0, u32::wrapping_add);
        let count = u32::try_from(self.nodelist.len()).unwrap_or(u32::MAX);
        Some(NodelistVotes { local, count, sum })
    }

    /// Removes the mistake `error` from this configuration, by turning off the conflicting option
    /// or setting the quorum device's votes to 0. A start reports only one error, so a caller can
    /// find all by correcting each and starting again. Returns `false` if no such change removes
    /// the error.
    pub fn correct(&mut self, error: ConfigError) -> bool {
        match error {
            ConfigError::NoExpectedVotes | ConfigError::NodeIdZero => return false,
            ConfigError::TwoNodeWithDevice => self.two_node = false,
            ConfigError::OddTieBreakerWithLastManStanding | ConfigError::TieBreakerWithDevice => {
                self.auto_tie_breaker = false;
            }
            ConfigError::LastManStandingWithDevice => self.last_man_standing = false,
            ConfigError::DownscaleWithDevice => self.allow_downscale = false,
            ConfigError::DeviceVotesWithExpectedVotes
            | ConfigError::DeviceVotesWithUnequalVotes
            | ConfigError::DeviceVotesTooHigh => {
                if let Some(device) = &mut self.device {
                    device.votes = Some(0);
                }
            }
        }
        true
    }

    pub(crate) fn configured_device(&self) -> Option<&DeviceConfig> {
        self.device
            .as_ref()
            .filter(|device| !device.model.is_empty())
    }

    pub(crate) fn explicit_expected_votes(&self) -> Option<u32> {
        self.expected_votes.filter(|&votes| votes > 0)
    }
}

/// A mistake in votequorum's configuration with which corosync does not start. At a reload, most of
/// these mistakes disable the quorum device instead.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum ConfigError {
    #[error("{}: required unless nodelist contains the local node", self.key())]
    NoExpectedVotes,
    /// The local node has the id 0, which is reserved for the quorum device.
    #[error("{}: 0 is reserved; node ids start at 1", self.key())]
    NodeIdZero,
    #[error("{}: cannot be combined with quorum.device; remove one of them", self.key())]
    TwoNodeWithDevice,
    #[error(
        "{}: cannot be combined with quorum.last_man_standing if the number of votes is odd; set \
         quorum.wait_for_all or remove one of them",
        self.key()
    )]
    OddTieBreakerWithLastManStanding,
    #[error("{}: cannot be combined with quorum.device; remove one of them", self.key())]
    LastManStandingWithDevice,
    #[error("{}: cannot be combined with quorum.device; remove one of them", self.key())]
    TieBreakerWithDevice,
    #[error("{}: cannot be combined with quorum.device; remove one of them", self.key())]
    DownscaleWithDevice,
    #[error("{}: required because quorum.expected_votes is set", self.key())]
    DeviceVotesWithExpectedVotes,
    #[error("{}: required unless every node has one vote", self.key())]
    DeviceVotesWithUnequalVotes,
    #[error("{}: too high; quorum.expected_votes must exceed it by at least 2", self.key())]
    DeviceVotesTooHigh,
}

impl ConfigError {
    /// All errors that corosync 3.1 reports. [`NodeIdZero`](Self::NodeIdZero) is not listed,
    /// because corosync has no such check.
    pub const ALL: &'static [ConfigError] = &[
        ConfigError::NoExpectedVotes,
        ConfigError::TwoNodeWithDevice,
        ConfigError::OddTieBreakerWithLastManStanding,
        ConfigError::LastManStandingWithDevice,
        ConfigError::TieBreakerWithDevice,
        ConfigError::DownscaleWithDevice,
        ConfigError::DeviceVotesWithExpectedVotes,
        ConfigError::DeviceVotesWithUnequalVotes,
        ConfigError::DeviceVotesTooHigh,
    ];

    /// Returns the message that corosync 3.1.7 prints for this error, or an empty string if
    /// corosync has no such check.
    #[must_use]
    pub const fn corosync_message(&self) -> &'static str {
        match self {
            ConfigError::NoExpectedVotes => {
                "configuration error: nodelist or quorum.expected_votes must be configured!"
            }
            ConfigError::NodeIdZero => "",
            ConfigError::TwoNodeWithDevice => {
                "configuration error: two_node and quorum device cannot be configured at the same \
                 time!"
            }
            ConfigError::OddTieBreakerWithLastManStanding => {
                "configuration error: auto_tie_breaker & last_man_standing not available in odd \
                 sized cluster"
            }
            ConfigError::LastManStandingWithDevice => {
                "configuration error: quorum.device is not compatible with last_man_standing"
            }
            ConfigError::TieBreakerWithDevice => {
                "configuration error: quorum.device is not compatible with auto_tie_breaker"
            }
            ConfigError::DownscaleWithDevice => {
                "configuration error: quorum.device is not compatible with allow_downscale"
            }
            ConfigError::DeviceVotesWithExpectedVotes => {
                "configuration error: quorum.device.votes must be specified when \
                 quorum.expected_votes is set"
            }
            ConfigError::DeviceVotesWithUnequalVotes => {
                "configuration error: quorum.device.votes must be specified when not all nodes \
                 votes 1"
            }
            ConfigError::DeviceVotesTooHigh => {
                "configuration error: quorum.device.votes is too high or expected_votes is too low"
            }
        }
    }

    /// Returns the key of corosync.conf that the user must correct.
    #[must_use]
    pub const fn key(&self) -> &'static str {
        match self {
            ConfigError::NoExpectedVotes => "quorum.expected_votes",
            ConfigError::NodeIdZero => "nodelist.node.nodeid",
            ConfigError::TwoNodeWithDevice => "quorum.two_node",
            ConfigError::OddTieBreakerWithLastManStanding | ConfigError::TieBreakerWithDevice => {
                "quorum.auto_tie_breaker"
            }
            ConfigError::LastManStandingWithDevice => "quorum.last_man_standing",
            ConfigError::DownscaleWithDevice => "quorum.allow_downscale",
            ConfigError::DeviceVotesWithExpectedVotes
            | ConfigError::DeviceVotesWithUnequalVotes
            | ConfigError::DeviceVotesTooHigh => "quorum.device.votes",
        }
    }
}

/// The reason why votequorum ignores an option of an otherwise valid configuration.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum ConfigWarning {
    #[error("quorum.auto_tie_breaker_node: ignored because quorum.auto_tie_breaker is off")]
    TieBreakerNodeUnused,
    #[error(
        "quorum.auto_tie_breaker_node: neither 'lowest', 'highest' nor a list of node ids; the tie breaker is disabled"
    )]
    TieBreakerNodeInvalid,
    #[error(
        "quorum.two_node: cannot be combined with quorum.auto_tie_breaker; two_node is disabled"
    )]
    TwoNodeOff,
    #[error(
        "quorum.auto_tie_breaker: an odd number of votes requires quorum.wait_for_all; the tie breaker is disabled"
    )]
    TieBreakerOff,
    /// `last_man_standing` is disabled, because a member has announced more than one vote.
    #[error("quorum.last_man_standing: requires one vote per node; last_man_standing is disabled")]
    LastManStandingOff,
}

impl ConfigWarning {
    #[must_use]
    pub const fn level(&self) -> LogLevel {
        match self {
            ConfigWarning::TwoNodeOff | ConfigWarning::TieBreakerOff => LogLevel::Critical,
            ConfigWarning::TieBreakerNodeUnused
            | ConfigWarning::TieBreakerNodeInvalid
            | ConfigWarning::LastManStandingOff => LogLevel::Warning,
        }
    }
}
