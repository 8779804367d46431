//! Messages on the control socket.

use std::collections::BTreeMap;

use quorate_engine::NodeId;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::operation::{Operation, OwnConfig, Reload};
use crate::daemon_state::DaemonState;

/// A request.
///
/// Programs may `match` on all variants, so this enum is frozen, and `tests/stable_types.rs` checks that. A new operation
/// needs no variant, because [`Self::Change`] carries it as text. Any other new request belongs in an internal enum of
/// `quorate-control-protocol`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "request", rename_all = "snake_case", deny_unknown_fields)]
pub enum Request {
    /// Changes the cluster.
    Change {
        /// The operation, in the syntax of a scenario step: `kill = 3`.
        step: String,
        /// The content of each file that the step names.
        #[serde(default)]
        files: BTreeMap<String, Vec<u8>>,
    },
    /// Powers a node off and on, also if that ends the requesting process.
    Reboot {
        /// The node.
        node: u32,
    },
    /// Requests the [`Status`].
    Status {
        /// Return only events with a higher number than this.
        #[serde(default)]
        events_after: u64,
    },
    /// Advances to the next scheduled event.
    Step,
    /// Advances virtual time. The reply is sent afterwards.
    Advance {
        /// Microseconds, at most a day.
        us: u64,
    },
    /// Waits until the cluster and all programs are idle, except the requesting process and its
    /// ancestors. With manual pace, virtual time passes meanwhile.
    Wait {
        /// Timeout in real time, in milliseconds.
        limit_ms: u64,
    },
    /// Waits until programs have a number of connections to a node, then as [`Request::Wait`]. The
    /// requesting process and its ancestors are not counted.
    WaitConnected {
        /// The node.
        node: u32,
        /// The minimum over all services of the node.
        connections: u32,
        /// Timeout in real time, in milliseconds.
        limit_ms: u64,
    },
    /// Makes a child of the requesting process a program of a node. Virtual time waits for it and its descendants, and
    /// they are killed when a request powers the node off or the cluster stops. The reply is sent when all programs are
    /// blocked.
    Attach {
        /// The node.
        node: u32,
        /// The process id.
        process: u32,
    },
    /// As [`Request::Advance`], but replies only when all programs are blocked.
    AdvanceUntil {
        /// Microseconds, at most a day.
        us: u64,
        /// An attached process whose exit ends the request early.
        #[serde(default)]
        exit: Option<u32>,
    },
    /// Makes a manual pace advance with real time as well, until this connection is closed. There is no reply.
    FollowRealTime,
    /// Stops the cluster. The connection is closed when all its files are removed.
    Stop,
}

/// The request for an operation that names no file.
impl From<&Operation> for Request {
    fn from(operation: &Operation) -> Self {
        let (step, files) = (operation.to_string(), BTreeMap::new());
        Self::Change { step, files }
    }
}

impl Request {
    /// Replaces corosync.conf on one node.
    #[must_use]
    pub fn own_config(node: NodeId, file: &str, content: Vec<u8>) -> Self {
        let files = [(file.to_owned(), content)].into();
        let (file, loaded) = (file.to_owned(), None);
        let step = Operation::OwnConfig(OwnConfig { node, file, loaded }).to_string();
        Self::Change { step, files }
    }

    /// The request to reload a corosync.conf with this name and content.
    #[must_use]
    pub fn reload(file: &str, content: Vec<u8>) -> Self {
        Self::Change {
            step: Operation::Reload(Reload::of(file)).to_string(),
            files: [(file.to_owned(), content)].into(),
        }
    }
}

/// A reply.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(tag = "reply", rename_all = "snake_case")]
pub enum Reply {
    /// The request was carried out.
    Done {
        /// Virtual time since the cluster was created, in microseconds.
        time_us: u64,
        /// For [`Request::Step`]: whether there was an event. For [`Request::AdvanceUntil`]: whether the process has exited.
        happened: bool,
    },
    /// The cluster's state.
    Status(Box<Status>),
    /// The request failed and changed nothing.
    Refused(Refusal),
}

impl Reply {
    /// A [`Refusal`].
    pub fn refused(kind: ErrorKind, text: impl Into<String>) -> Self {
        Self::Refused(Refusal::new(kind, text))
    }
}

/// Why a request failed.
#[derive(Clone, PartialEq, Eq, Debug, Error, Serialize, Deserialize)]
#[error("{text}")]
pub struct Refusal {
    /// The kind of error.
    pub kind: ErrorKind,
    /// The message. Quoted text of files is escaped, since programs print it.
    pub text: String,
}

impl Refusal {
    /// Escapes the text.
    pub fn new(kind: ErrorKind, text: impl Into<String>) -> Self {
        let text = quorate_conf::escape(&text.into()).into_owned();
        Self { kind, text }
    }
}

/// Kinds of errors.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ErrorKind {
    /// The request is invalid: an unknown node or operation.
    Invalid,
    /// The cluster's state does not permit it: the node is down.
    State,
    /// The timeout expired.
    Timeout,
    /// The operating system or the server failed.
    System,
}

/// The state of a cluster.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Status {
    /// The cluster's name.
    pub name: String,
    /// The server's process id.
    pub process: u32,
    /// Virtual time since the cluster was created, in microseconds.
    pub time_us: u64,
    /// Virtual seconds per real second; 0 with manual pace.
    pub speed: f64,
    /// The random seed.
    pub seed: u64,
    /// Whether the cluster is idle: all rings have formed, no message or timeout is pending.
    pub idle: bool,
    /// The network partitions; one group if there is no partition.
    pub groups: Vec<Vec<u32>>,
    /// All nodes, ascending.
    pub nodes: Vec<NodeStatus>,
    /// The connections of programs, oldest first.
    pub connections: Vec<Connection>,
    /// The number of violated quorum invariants.
    pub violations: usize,
    /// The number of scenario steps that have not run.
    pub steps_left: usize,
    /// The scenario's expectations that did not hold.
    pub failures: Vec<String>,
    /// Why the event log is incomplete, if it is.
    pub log_error: Option<String>,
    /// The most recent events, oldest first: at most 256.
    pub events: Vec<Event>,
}

/// A node as it sees itself and its partition.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct NodeStatus {
    /// The node id.
    pub id: u32,
    /// The node's name.
    pub name: String,
    /// Whether it is down because it has lost power, and so has no programs either.
    #[serde(default)]
    pub powered_off: bool,
    /// `up`, `down`, `leaving` or `paused`. The following fields are empty or 0 if it is down.
    pub running: String,
    /// Whether its partition is quorate.
    pub quorate: bool,
    /// The ring's id.
    pub ring: RingId,
    /// The members of the ring.
    pub members: Vec<u32>,
    /// The node's votes.
    pub votes: u32,
    /// The node's expected votes.
    pub expected_votes: u32,
    /// The highest expected votes of all members.
    pub highest_expected: u32,
    /// The votes present.
    pub total_votes: u32,
    /// The votes required for quorum.
    pub quorum: u32,
    /// The node's flags, as in `struct votequorum_info`.
    pub flags: u32,
    /// The quorum device, if one is registered.
    pub qdevice: Option<Qdevice>,
}

impl NodeStatus {
    /// [`Self::running`] as a type. A state that this release does not know counts as down.
    #[must_use]
    pub fn state(&self) -> DaemonState {
        DaemonState::named(&self.running).unwrap_or_default()
    }
}

/// The id of a ring.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct RingId {
    /// The ring's representative.
    pub node: u32,
    /// The sequence number.
    pub seq: u64,
}

/// A registered quorum device.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Qdevice {
    /// The node's name.
    pub name: String,
    /// The votes that it can cast.
    pub votes: u32,
    /// Whether it polls within its timeout.
    pub alive: bool,
    /// Whether it votes for its node.
    pub casts_vote: bool,
}

/// A program's connection to a node.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Connection {
    /// The node.
    pub node: u32,
    /// The service.
    pub service: String,
    /// The program's process id.
    pub process: u32,
    /// The program's name, empty if unknown.
    pub program: String,
}

/// An event of the cluster.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Event {
    /// The event's number, counted from 1.
    pub number: u64,
    /// Virtual time in microseconds.
    pub time_us: u64,
    /// The node, if it concerns one.
    pub node: Option<u32>,
    /// The description.
    pub text: String,
}
