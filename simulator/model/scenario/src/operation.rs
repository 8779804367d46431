//! What can be done to a cluster, and in which state of its nodes.
//!
//! One definition reads and writes an operation for scenarios, `quorate ctl`, the control socket, libquorate and
//! `quorate search`: a variant is a key of a step, and its content is the key's value.

use std::fmt;
use std::time::Duration;

use quorate_conf::{ClusterConfig, Value, key_value};
use quorate_engine::NodeId;
use serde::{Deserialize, Serialize};

use crate::disk_and_date::{ClockStep, DiskError, Losses};
use crate::error::ScenarioErrorKind;
use crate::network_faults::{Cut, Link, PacketLoss};
use crate::quorum_device::{Device, Heuristics};
use crate::program::{Signalling, Target};
use crate::daemon_state::DaemonState::{self, Down, Leaving, Paused, Up};
use crate::toml_values::{self, Literal, groups, node, nodes, only_true, optional_node};

/// An operation of a step. `Display` writes it as in a scenario: `kill = 3`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Operation {
    /// Starts corosync.
    Up(#[serde(with = "nodes")] Vec<NodeId>),
    /// Kills corosync (SIGKILL).
    Kill(#[serde(with = "nodes")] Vec<NodeId>),
    /// Stops corosync cleanly (SIGTERM).
    Leave(#[serde(with = "nodes")] Vec<NodeId>),
    /// Kills corosync and starts it at once.
    Restart(#[serde(with = "nodes")] Vec<NodeId>),
    /// Kills corosync and the programs on the nodes.
    PowerOff(#[serde(with = "nodes")] Vec<NodeId>),
    /// Starts corosync and the programs on the nodes.
    PowerOn(#[serde(with = "nodes")] Vec<NodeId>),
    /// Pauses corosync (SIGSTOP).
    Pause(#[serde(with = "nodes")] Vec<NodeId>),
    /// Resumes corosync (SIGCONT).
    Resume(#[serde(with = "nodes")] Vec<NodeId>),
    /// Splits the network into these groups. [`NodeId::QDEVICE`] is `corosync-qnetd`, which all nodes reach if no group has it.
    Partition(#[serde(with = "groups")] Vec<Vec<NodeId>>),
    /// Drops the packets from some nodes to others.
    Cut(Cut),
    /// Drops a share of a node's packets.
    PacketLoss(PacketLoss),
    /// Ends all partitions, cuts and packet losses.
    #[serde(with = "only_true")]
    Heal,
    /// Cuts a link of a node.
    LinkDown(Link),
    /// Restores a link of a node.
    LinkUp(Link),
    /// Changes the votes of a node.
    SetVotes(Votes),
    /// Changes the expected votes.
    SetExpected(ExpectedVotes),
    /// Controls a node's quorum device.
    Qdevice(Device),
    /// Kills `corosync-qnetd`.
    #[serde(with = "only_true")]
    QnetdDown,
    /// Starts it again.
    #[serde(with = "only_true")]
    QnetdUp,
    /// Sets the result of a quorum device's heuristics.
    Heuristics(Heuristics),
    /// Replaces corosync.conf on one node, without a reload.
    OwnConfig(OwnConfig),
    /// Replaces corosync.conf on all nodes and reloads it.
    Reload(Reload),
    /// Sets or removes a cmap key.
    SetKey(Key),
    /// Raises a node's stored ring sequence number.
    #[serde(alias = "ring_number")]
    RingSeq(RingSeq),
    /// Sends a signal to programs.
    Signal(Signalling),
    /// Starts programs that have ended.
    StartProgram(Target),
    /// Refuses multicasts by flow control for some time.
    FlowControl(FlowControl),
    /// Says which files lose writes in later power cuts. A scenario has it as a key of the file.
    LoseWrites(Losses),
    /// Lets the writes and syncs of a node fail for some time.
    DiskError(DiskError),
    /// Steps the date of a node.
    ClockStep(ClockStep),
    /// Switches the faults of this name on.
    FaultOn(String),
    /// Switches them off.
    FaultOff(String),
}

/// Which state of its nodes an operation requires and leaves.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Transition {
    /// The nodes.
    pub nodes: Vec<NodeId>,
    /// Each must be in one of these states.
    pub from: &'static [DaemonState],
    /// Their state afterwards; `None` if it stays.
    pub to: Option<DaemonState>,
}

impl Operation {
    /// The table that the validator, the search and the cluster follow.
    #[must_use]
    pub fn transition(&self) -> Transition {
        const ANY: &[DaemonState] = DaemonState::ALL;
        const RUNNING: &[DaemonState] = &[Up, Leaving, Paused];
        const ANSWERING: &[DaemonState] = &[Up, Leaving];
        let (nodes, from, to): (_, &[_], _) = match self {
            Self::Up(nodes) | Self::PowerOn(nodes) => (nodes.clone(), &[Down], Some(Up)),
            Self::Kill(nodes) => (nodes.clone(), RUNNING, Some(Down)),
            Self::PowerOff(nodes) => (nodes.clone(), ANY, Some(Down)),
            Self::Leave(nodes) => (nodes.clone(), &[Up], Some(Down)),
            Self::Restart(nodes) => (nodes.clone(), RUNNING, Some(Up)),
            Self::Pause(nodes) => (nodes.clone(), &[Up], Some(Paused)),
            Self::Resume(nodes) => (nodes.clone(), &[Paused], Some(Up)),
            Self::FlowControl(fault) => (fault.node.clone(), RUNNING, None),
            Self::Partition(groups) => {
                let nodes = groups
                    .iter()
                    .flatten()
                    .filter(|node| **node != NodeId::QDEVICE);
                (nodes.copied().collect(), ANY, None)
            }
            Self::Cut(cut) => ([&cut.from[..], &cut.to].concat(), ANY, None),
            Self::LinkDown(Link { node, .. })
            | Self::LinkUp(Link { node, .. })
            | Self::Signal(Signalling { node, .. })
            | Self::StartProgram(Target { node, .. })
            | Self::PacketLoss(PacketLoss { node, .. })
            | Self::Heuristics(Heuristics { node, .. })
            | Self::OwnConfig(OwnConfig { node, .. })
            | Self::DiskError(DiskError { node, .. })
            | Self::ClockStep(ClockStep { node, .. })
            | Self::RingSeq(RingSeq { node, .. }) => (vec![*node], ANY, None),
            Self::SetVotes(votes) => (vec![votes.sender()], ANSWERING, None),
            Self::SetExpected(ExpectedVotes { node, .. })
            | Self::Qdevice(Device { node, .. })
            | Self::SetKey(Key { node, .. }) => (vec![*node], ANSWERING, None),
            Self::Heal
            | Self::QnetdDown
            | Self::QnetdUp
            | Self::Reload(_)
            | Self::LoseWrites(_)
            | Self::FaultOn(_)
            | Self::FaultOff(_) => (Vec::new(), ANY, None),
        };
        Transition { nodes, from, to }
    }

    /// Its nodes, if it does the same to each node of a list.
    pub fn nodes_mut(&mut self) -> Option<&mut Vec<NodeId>> {
        match self {
            Self::Up(nodes)
            | Self::Kill(nodes)
            | Self::Leave(nodes)
            | Self::Restart(nodes)
            | Self::PowerOff(nodes)
            | Self::PowerOn(nodes)
            | Self::Pause(nodes)
            | Self::Resume(nodes)
            | Self::FlowControl(FlowControl { node: nodes, .. }) => Some(nodes),
            _ => None,
        }
    }

    /// Whether it concerns disks or dates, which only programs in virtual time follow.
    #[must_use]
    pub fn requires_virtual_time(&self) -> bool {
        matches!(
            self,
            Self::LoseWrites(_) | Self::DiskError(_) | Self::ClockStep(_)
        )
    }

    /// Its key in a scenario: `kill`.
    #[must_use]
    pub fn key(&self) -> String {
        self.to_string().chars().take_while(|c| *c != ' ').collect()
    }

    /// The programs that it requires to exist.
    #[must_use]
    pub fn target(&self) -> Option<Target> {
        match self {
            Self::Signal(signalling) => Some(signalling.target()),
            Self::StartProgram(target) => Some(target.clone()),
            _ => None,
        }
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        toml_values::write_key(self, f)
    }
}

/// The votes of a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { node = 1, votes = 2 }"
)]
pub struct Votes {
    /// The node; 0 is the quorum device.
    #[serde(with = "node")]
    pub node: NodeId,
    /// Its votes.
    pub votes: u32,
    /// The node that sends the request, if it is another one.
    #[serde(
        default,
        with = "optional_node",
        skip_serializing_if = "Option::is_none"
    )]
    pub on: Option<NodeId>,
}

impl Votes {
    /// The node that sends the request.
    #[must_use]
    pub fn sender(&self) -> NodeId {
        self.on.unwrap_or(self.node)
    }
}

/// The expected votes of a cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { node = 1, votes = 2 }"
)]
pub struct ExpectedVotes {
    /// The node that sends the request.
    #[serde(with = "node")]
    pub node: NodeId,
    /// The expected votes.
    pub votes: u32,
}

/// A stored ring sequence number.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table like { node = 1, seq = 96 }")]
pub struct RingSeq {
    /// The node.
    #[serde(with = "node")]
    pub node: NodeId,
    /// The sequence number.
    #[serde(alias = "number")]
    pub seq: u64,
}

/// Nodes whose send queues count as full.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { node = 1, for = \"10s\" }"
)]
pub struct FlowControl {
    /// One node or more.
    #[serde(with = "nodes")]
    pub node: Vec<NodeId>,
    /// For how long, in virtual time.
    #[serde(rename = "for", with = "crate::time")]
    pub time: Duration,
}

/// A corosync.conf on the disk of one node.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { node = 3, file = \"old.conf\" }"
)]
pub struct OwnConfig {
    /// The node.
    #[serde(with = "node")]
    pub node: NodeId,
    /// The file's name.
    pub file: String,
    /// Its content, once it is validated.
    #[serde(skip)]
    pub loaded: Option<Box<ClusterConfig>>,
}

/// A new corosync.conf.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Reload {
    /// The file's name.
    pub file: String,
    /// Once it is validated: the node on whose ring it is reloaded unless the node is down, and the content.
    #[serde(skip)]
    pub loaded: Option<(NodeId, Box<ClusterConfig>)>,
}

impl Reload {
    /// A file that has not been read.
    #[must_use]
    pub fn of(file: impl Into<String>) -> Self {
        let (file, loaded) = (file.into(), None);
        Self { file, loaded }
    }

    /// The nodes of its node list.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> {
        let nodes = self.loaded.iter().flat_map(|(_, config)| config.nodes());
        nodes.map(|node| node.id)
    }
}

/// A change of a cmap key.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { node = 1, key = \"quorum.expected_votes\", value = 3 }"
)]
pub struct Key {
    #[serde(with = "node")]
    node: NodeId,
    key: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<Literal>,
    #[serde(skip_serializing_if = "Option::is_none")]
    delete: Option<bool>,
}

impl Key {
    /// Sets a key, or removes it. A value that looks like a number is one.
    #[must_use]
    pub fn new(node: NodeId, key: &str, value: Option<&str>) -> Self {
        let literal = |text: &str| {
            text.parse()
                .map_or(Literal::Text(text.into()), Literal::Number)
        };
        Self {
            node,
            key: key.to_owned(),
            value: value.map(literal),
            delete: value.is_none().then_some(true),
        }
    }

    /// The node, the key, and its value with the key's type; `None` removes the key.
    ///
    /// # Errors
    ///
    /// If the value does not fit the key.
    pub fn typed(&self) -> Result<(NodeId, &str, Option<Value>), ScenarioErrorKind> {
        let value = match (&self.value, self.delete) {
            (None, Some(true)) => None,
            (Some(Literal::Number(number)), None) => Some((number.to_string(), true)),
            (Some(Literal::Text(text)), None) => Some((text.clone(), false)),
            _ => return Err("requires exactly one of value and delete".into()),
        };
        let value = value.map(|(text, is_number)| key_value(&self.key, &text, is_number));
        let value = value
            .transpose()
            .map_err(|error| ScenarioErrorKind::Key(error.to_string()))?;
        Ok((self.node, &self.key, value))
    }
}
