//! The `quorum` and `nodelist` sections of corosync.conf, and errors in them.

use thiserror::Error;

use crate::compat::Compat;
use crate::effect::LogLevel;
use crate::ids::NodeId;

/// The part of corosync.conf that votequorum reads. Fields are named after the keys; see
/// votequorum(5).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct QuorumConfig {
    /// `quorum.expected_votes`: overrides the sum of the node list's votes; 0 means unset.
    pub expected_votes: Option<u32>,
    /// `quorum.votes`: the local node's votes (default 1); only used without a node list.
    pub votes: Option<u32>,
    /// `nodelist`: ignored if the local node is not in it.
    pub nodelist: Vec<NodelistEntry>,
    /// `quorum.two_node`.
    pub two_node: bool,
    /// `quorum.wait_for_all`; defaults to the value of `two_node`.
    pub wait_for_all: Option<bool>,
    /// `quorum.last_man_standing`.
    pub last_man_standing: bool,
    /// `quorum.last_man_standing_window`, in milliseconds.
    pub last_man_standing_window: u32,
    /// `quorum.auto_tie_breaker`.
    pub auto_tie_breaker: bool,
    /// `quorum.auto_tie_breaker_node`: `lowest` (the default), `highest`, or node ids separated
    /// by blanks.
    pub auto_tie_breaker_node: Option<String>,
    /// `quorum.allow_downscale`; implies `expected_votes_tracking`.
    pub allow_downscale: bool,
    /// `quorum.expected_votes_tracking`.
    pub expected_votes_tracking: bool,
    /// `quorum.device`; ignored without a model.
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

/// One `nodelist.node.N`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NodelistEntry {
    /// `nodeid`.
    pub node: NodeId,
    /// `quorum_votes` (default 1).
    pub quorum_votes: Option<u32>,
}

/// `quorum.device`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DeviceConfig {
    /// `model`, normally `net`; empty if no device is configured.
    pub model: String,
    /// `votes`; defaults to the number of nodes minus one if every node has one vote.
    pub votes: Option<u32>,
    /// `timeout`: how long a poll is valid, in milliseconds.
    pub timeout: u32,
    /// `sync_timeout`: how long a membership change waits for a poll, in milliseconds.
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

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct NodelistVotes {
    /// Votes of the local node.
    pub(crate) local: u32,
    /// Number of nodes.
    pub(crate) count: u32,
    /// Votes of all nodes.
    pub(crate) sum: u32,
}

impl QuorumConfig {
    /// A node list of these nodes with one vote each, and defaults for everything else.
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

    /// Returns `None` if the local node is not in the node list, which is then ignored.
    pub(crate) fn nodelist_votes(
        &self,
        local_node: NodeId,
        compat: Compat,
    ) -> Option<NodelistVotes> {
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
            .fold(0, |a, b| compat.add_votes(a, b));
        let count = u32::try_from(self.nodelist.len()).unwrap_or(u32::MAX);
        Some(NodelistVotes { local, count, sum })
    }

    /// Changes the option that causes an error, to find the next one. Returns `false` if no option
    /// does.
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

/// An invalid configuration. corosync does not start with it; a reload mostly disables the quorum
/// device instead.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum ConfigError {
    /// Neither `expected_votes` nor a node list with the local node is set.
    #[error("{}: required unless nodelist contains the local node", self.key())]
    NoExpectedVotes,
    /// Id 0 denotes the quorum device.
    #[error("{}: 0 is reserved; node ids start at 1", self.key())]
    NodeIdZero,
    /// `two_node` with a device.
    #[error("{}: cannot be combined with quorum.device; remove one of them", self.key())]
    TwoNodeWithDevice,
    /// `auto_tie_breaker` and `last_man_standing` with an odd sum of votes and no `wait_for_all`.
    #[error(
        "{}: cannot be combined with quorum.last_man_standing if the number of votes is odd; set \
         quorum.wait_for_all or remove one of them",
        self.key()
    )]
    OddTieBreakerWithLastManStanding,
    /// `last_man_standing` with a device.
    #[error("{}: cannot be combined with quorum.device; remove one of them", self.key())]
    LastManStandingWithDevice,
    /// `auto_tie_breaker` with a device.
    #[error("{}: cannot be combined with quorum.device; remove one of them", self.key())]
    TieBreakerWithDevice,
    /// `allow_downscale` with a device.
    #[error("{}: cannot be combined with quorum.device; remove one of them", self.key())]
    DownscaleWithDevice,
    /// `expected_votes` without the device's votes.
    #[error("{}: required because quorum.expected_votes is set", self.key())]
    DeviceVotesWithExpectedVotes,
    /// A node with other than one vote, without the device's votes.
    #[error("{}: required unless every node has one vote", self.key())]
    DeviceVotesWithUnequalVotes,
    /// The device has all votes, or all but one.
    #[error("{}: too high; quorum.expected_votes must exceed it by at least 2", self.key())]
    DeviceVotesTooHigh,
}

impl ConfigError {
    /// All errors that corosync 3.1 reports; it has no check for [`NodeIdZero`](Self::NodeIdZero).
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

    /// corosync 3.1.7's message.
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

    /// The corosync.conf key to correct.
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

/// A valid configuration of which an option is ignored.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum ConfigWarning {
    /// `auto_tie_breaker_node` without `auto_tie_breaker`.
    #[error("quorum.auto_tie_breaker_node: ignored because quorum.auto_tie_breaker is off")]
    TieBreakerNodeUnused,
    /// `auto_tie_breaker_node` has an invalid value.
    #[error(
        "quorum.auto_tie_breaker_node: neither 'lowest', 'highest' nor a list of node ids; the tie breaker is disabled"
    )]
    TieBreakerNodeInvalid,
    /// `two_node` with `auto_tie_breaker`.
    #[error(
        "quorum.two_node: cannot be combined with quorum.auto_tie_breaker; two_node is disabled"
    )]
    TwoNodeOff,
    /// `auto_tie_breaker` with an odd sum of votes and no `wait_for_all`.
    #[error(
        "quorum.auto_tie_breaker: an odd number of votes requires quorum.wait_for_all; the tie breaker is disabled"
    )]
    TieBreakerOff,
    /// `last_man_standing` when a node with more than one vote joins.
    #[error("quorum.last_man_standing: requires one vote per node; last_man_standing is disabled")]
    LastManStandingOff,
}

impl ConfigWarning {
    /// Critical if a configured option is disabled.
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
