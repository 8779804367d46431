//! Defines the operations that can be applied to a cluster, and the states of nodes that they
//! require.
//!
//! Scenarios, `quorate ctl`, the control socket, libquorate and `quorate search` all read and write
//! operations. They share one syntax, which serde derives from [`Operation`]: a variant's name is a
//! key of a step, and the variant's content is that key's value.
//!
//! ```text
//! kill = [2, 3]                        Operation::Kill
//! link_down = { node = 2, link = 1 }   Operation::LinkDown
//! heal = true                          Operation::Heal
//! ```

use std::fmt;
use std::time::Duration;

use quorate_conf::{ClusterConfig, Value, key_value};
use quorate_engine::NodeId;
use serde::{Deserialize, Serialize};

use crate::daemon_state::DaemonState::{self, Down, Leaving, Paused, Up};
use crate::disk_and_date::{ClockStep, DiskError, Losses};
use crate::error::ScenarioErrorKind;
use crate::network_faults::{Cut, Link, PacketLoss};
use crate::program::{Signalling, Target};
use crate::quorum_device::{Device, Heuristics};
use crate::toml_values::{self, Literal, groups, node, nodes, only_true, optional_node};

/// What a step does to the cluster or its programs, such as killing a node or splitting the
/// network. `Display` writes the operation as in a scenario, like `kill = 3`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Operation {
    /// Starts corosync on these nodes.
    Up(#[serde(with = "nodes")] Vec<NodeId>),
    /// Kills corosync on these nodes (SIGKILL). Their programs keep running.
    Kill(#[serde(with = "nodes")] Vec<NodeId>),
    /// Stops corosync cleanly on these nodes (SIGTERM).
    Leave(#[serde(with = "nodes")] Vec<NodeId>),
    /// Kills corosync on these nodes, and starts it again at once.
    Restart(#[serde(with = "nodes")] Vec<NodeId>),
    /// Cuts the power of these nodes, which kills corosync and the programs at the same instant.
    PowerOff(#[serde(with = "nodes")] Vec<NodeId>),
    /// Starts corosync and the programs on these nodes.
    PowerOn(#[serde(with = "nodes")] Vec<NodeId>),
    /// Pauses corosync on these nodes (SIGSTOP).
    Pause(#[serde(with = "nodes")] Vec<NodeId>),
    /// Resumes a paused corosync on these nodes (SIGCONT).
    Resume(#[serde(with = "nodes")] Vec<NodeId>),
    /// Splits the network into these groups of nodes. [`NodeId::QDEVICE`] stands for
    /// `corosync-qnetd`. If no group contains that server, all nodes can reach it.
    Partition(#[serde(with = "groups")] Vec<Vec<NodeId>>),
    /// Drops the packets from some nodes to others.
    Cut(Cut),
    /// Drops a share of a node's packets.
    PacketLoss(PacketLoss),
    /// Undoes all earlier `partition`, `cut` and `packet_loss` operations.
    #[serde(with = "only_true")]
    Heal,
    LinkDown(Link),
    LinkUp(Link),
    /// Changes the votes of a node, as `votequorum_setvotes` does.
    SetVotes(Votes),
    /// Changes the cluster's expected votes, as `votequorum_setexpected` does.
    SetExpected(ExpectedVotes),
    Qdevice(Device),
    /// Kills `corosync-qnetd`.
    #[serde(with = "only_true")]
    QnetdDown,
    /// Starts `corosync-qnetd`, the server of the quorum devices, again.
    #[serde(with = "only_true")]
    QnetdUp,
    /// Makes the health checks (heuristics) of a node's quorum device pass or fail.
    Heuristics(Heuristics),
    /// Replaces corosync.conf on one node, without a reload.
    OwnConfig(OwnConfig),
    /// Replaces corosync.conf on all nodes and reloads it.
    Reload(Reload),
    /// Sets or removes a cmap key.
    SetKey(Key),
    /// Raises the ring sequence number that a node's corosync has stored on disk, so that the
    /// node's next ring gets a higher id.
    #[serde(alias = "ring_number")]
    RingSeq(RingSeq),
    /// Sends a signal such as SIGKILL to one or all of a node's programs.
    Signal(Signalling),
    /// Starts one or all of a node's programs again after they have ended.
    StartProgram(Target),
    /// Makes the corosync of some nodes behave for some time as if its send queue were full, so
    /// that multicasts fail with `CS_ERR_TRY_AGAIN`.
    FlowControl(FlowControl),
    /// Selects the files in which a later power cut may discard the writes that were not synced to
    /// disk. A scenario sets this with the top-level key `lose_writes`.
    LoseWrites(Losses),
    /// Makes the programs' writes and syncs to a node's disk fail for some time, with `ENOSPC` or
    /// `EIO`.
    DiskError(DiskError),
    /// Makes a node's date jump forwards or backwards.
    ClockStep(ClockStep),
    /// Switches on the `[[fault]]` tables with this name, which inject errors or delays.
    FaultOn(String),
    FaultOff(String),
}

/// The precondition and the effect of an operation on the daemons of its nodes. For example,
/// `pause` requires the state `Up`, and leaves the state `Paused`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Transition {
    pub nodes: Vec<NodeId>,
    /// The operation is possible only if each of its nodes is in one of these states.
    pub from: &'static [DaemonState],
    /// The state of the nodes after the operation, or `None` if their states do not change.
    pub to: Option<DaemonState>,
}

impl Operation {
    /// Returns the operation's nodes, with the states that it requires and leaves. Validation, the
    /// search and the clusters all take these rules from here.
    #[must_use]
    pub fn transition(&self) -> Transition {
        // The sets of permitted states. A paused corosync still runs, but answers no request.
        const ANY: &[DaemonState] = DaemonState::ALL;
        const RUNNING: &[DaemonState] = &[Up, Leaving, Paused];
        const ANSWERING: &[DaemonState] = &[Up, Leaving];
        // Each case gives the nodes, the states that they must be in, and their new state if any.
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
                // `NodeId::QDEVICE` stands for corosync-qnetd, which is no node.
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

    /// Returns the nodes of an operation that treats each node alike, such as `kill = [2, 3]`.
    /// Returns `None` for other operations, such as `partition`.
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

    /// Returns whether the operation needs the programs to run in virtual time, as `lose_writes`,
    /// `disk_error` and `clock_step` do. Programs that run in real time would not notice these
    /// faults of disks and dates.
    #[must_use]
    pub fn requires_virtual_time(&self) -> bool {
        matches!(
            self,
            Self::LoseWrites(_) | Self::DiskError(_) | Self::ClockStep(_)
        )
    }

    /// Returns the operation's key in a scenario, such as `kill`.
    #[must_use]
    pub fn key(&self) -> String {
        self.to_string().chars().take_while(|c| *c != ' ').collect()
    }

    /// Returns the programs that the operation signals or starts.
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

/// The argument of `set_votes`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { node = 1, votes = 2 }"
)]
pub struct Votes {
    /// The node whose votes are changed. The id 0 stands for the quorum device.
    #[serde(with = "node")]
    pub node: NodeId,
    pub votes: u32,
    /// The node that calls `votequorum_setvotes`, or `None` if `node` makes the call itself.
    #[serde(
        default,
        with = "optional_node",
        skip_serializing_if = "Option::is_none"
    )]
    pub on: Option<NodeId>,
}

impl Votes {
    /// Returns the node that calls `votequorum_setvotes`.
    #[must_use]
    pub fn sender(&self) -> NodeId {
        self.on.unwrap_or(self.node)
    }
}

/// The argument of `set_expected`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { node = 1, votes = 2 }"
)]
pub struct ExpectedVotes {
    /// The node that sends the request to votequorum.
    #[serde(with = "node")]
    pub node: NodeId,
    pub votes: u32,
}

/// The argument of `ring_seq`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table like { node = 1, seq = 96 }")]
pub struct RingSeq {
    #[serde(with = "node")]
    pub node: NodeId,
    /// The new ring sequence number on the node's disk. A stored number that is already higher is
    /// not lowered.
    #[serde(alias = "number")]
    pub seq: u64,
}

/// The argument of `flow_control`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { node = 1, for = \"10s\" }"
)]
pub struct FlowControl {
    /// The nodes whose flow control is turned on. The key is `node`, although it can be a list.
    #[serde(with = "nodes")]
    pub node: Vec<NodeId>,
    /// How long flow control lasts, in virtual time.
    #[serde(rename = "for", with = "crate::time")]
    pub time: Duration,
}

/// The argument of `own_config`, which gives one node a different corosync.conf from the others.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { node = 3, file = \"old.conf\" }"
)]
pub struct OwnConfig {
    #[serde(with = "node")]
    pub node: NodeId,
    pub file: String,
    /// The parsed content of the file. It is `None` until the operation has been validated.
    #[serde(skip)]
    pub loaded: Option<Box<ClusterConfig>>,
}

/// The argument of `reload`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Reload {
    pub file: String,
    /// The node that requests the reload, and the parsed file. This is `None` until the operation
    /// has been validated. If that node is down, the file is replaced but nothing is reloaded.
    #[serde(skip)]
    pub loaded: Option<(NodeId, Box<ClusterConfig>)>,
}

impl Reload {
    /// Creates a reload of `file`. The file is read only when the operation is validated.
    #[must_use]
    pub fn of(file: impl Into<String>) -> Self {
        let file = file.into();
        Self { file, loaded: None }
    }

    /// Returns the nodes that the new file lists, or nothing if the file has not been read yet.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> {
        let nodes = self.loaded.iter().flat_map(|(_, config)| config.nodes());
        nodes.map(|node| node.id)
    }
}

/// The argument of `set_key`, which sets or deletes a cmap key on one node.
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
    /// Creates a change that sets a cmap key to `value`, or with `None` deletes the key. A value
    /// that can be parsed as an integer becomes a number.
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

    /// Returns the node, the key's name, and the value converted to the type that cmap uses for
    /// this key. The value is `None` if the key is to be deleted.
    ///
    /// # Errors
    ///
    /// If the value does not fit the key, or if not exactly one of `value` and `delete` is given.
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
