//! Defines the requests and replies on the control socket of a served cluster.
//!
//! `quorate ctl` and the test libraries use this socket to change the cluster, to advance its
//! virtual time and to read its [`Status`].

use std::collections::BTreeMap;

use quorate_engine::NodeId;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::daemon_state::DaemonState;
use crate::operation::{Operation, OwnConfig, Reload};

/// A request to the server of a test cluster, sent on the control socket.
///
/// Programs may `match` on all variants, so this enum is frozen, and `tests/stable_types.rs` checks
/// that. A new operation needs no variant, because [`Self::Change`] carries the operation as text.
/// Any other new request belongs in an internal enum of `quorate-control-protocol`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "request", rename_all = "snake_case", deny_unknown_fields)]
pub enum Request {
    /// Applies one operation to the cluster, such as killing a node.
    Change {
        /// The operation, in the syntax of a scenario step: `kill = 3`.
        step: String,
        /// The files that the operation in `step` needs, such as the new corosync.conf of a
        /// `reload`. Maps each file's name to its content.
        #[serde(default)]
        files: BTreeMap<String, Vec<u8>>,
    },
    /// Powers a node off and on again. The node is powered on even if the power cut kills the
    /// requesting process.
    Reboot {
        /// The id of the node to reboot.
        node: u32,
    },
    /// Asks for the cluster's [`Status`].
    Status {
        /// Limits the log events in the reply to those with a higher number than this. A client
        /// that polls for the status passes the number of the last event that it has seen.
        #[serde(default)]
        events_after: u64,
    },
    /// Advances virtual time to the cluster's next scheduled event.
    Step,
    /// Advances virtual time by a duration. The reply is sent when that time has passed.
    Advance {
        /// The virtual time to advance by, in microseconds. It may be at most a day.
        us: u64,
    },
    /// Waits until the cluster and all programs are idle. The requesting process and its ancestors
    /// need not be idle. If the cluster's clock advances only on request (manual pace), this
    /// request advances it while it waits.
    Wait {
        /// How long to wait at most, in milliseconds of real time.
        limit_ms: u64,
    },
    /// Waits until programs have opened at least `connections` connections to a node's corosync,
    /// and then until the cluster and all programs are idle. Connections of the requesting process
    /// and its ancestors are not counted.
    WaitConnected {
        /// The id of the node whose connections from programs are counted.
        node: u32,
        /// The least number of connections to wait for, summed over all services of the node.
        connections: u32,
        /// How long to wait at most, in milliseconds of real time.
        limit_ms: u64,
    },
    /// Registers a child of the requesting process as a program under test on one of the cluster's
    /// nodes. Virtual time then advances only while that child and its descendants are blocked
    /// (asleep in the kernel). They are killed when a request powers the node off, or when the
    /// cluster stops. The reply is sent once all programs are blocked.
    Attach {
        /// The id of the node on which the process is to count as running.
        node: u32,
        /// The id of the process that is to count as a program on the node. It must be a child of
        /// the requesting process.
        process: u32,
    },
    /// Advances virtual time by a duration, or until the process `exit` has ended. Unlike with
    /// `Request::Advance`, the reply waits until all programs have reacted and are blocked (asleep
    /// in the kernel) again.
    AdvanceUntil {
        /// The virtual time to advance by, in microseconds. It may be at most a day.
        us: u64,
        /// The pid of a process whose exit ends the advance of virtual time early, or `None` to
        /// advance by the whole duration. The process must have been registered with
        /// `Request::Attach`.
        #[serde(default)]
        exit: Option<u32>,
    },
    /// Lets the cluster's virtual clock run with real time, until the requester closes its control
    /// connection. This is for a cluster whose clock otherwise advances only on request (manual
    /// pace). There is no reply.
    FollowRealTime,
    /// Stops the cluster. The server closes the connection when it has removed all the cluster's
    /// files.
    Stop,
}

/// Creates the control request that asks a test cluster to carry out an operation such as
/// `kill = 3`. The request carries no files, so it does not suit an operation that needs one, such
/// as `reload`.
impl From<&Operation> for Request {
    fn from(operation: &Operation) -> Self {
        Self::Change {
            step: operation.to_string(),
            files: BTreeMap::new(),
        }
    }
}

impl Request {
    /// Creates the request that replaces corosync.conf on one node with a file of this name and
    /// content.
    #[must_use]
    pub fn own_config(node: NodeId, file: &str, content: Vec<u8>) -> Self {
        let files = [(file.to_owned(), content)].into();
        let file = file.to_owned();
        let loaded = None;
        let step = Operation::OwnConfig(OwnConfig { node, file, loaded }).to_string();
        Self::Change { step, files }
    }

    /// Creates the request that replaces corosync.conf on all nodes with a file of this name and
    /// content, and reloads it.
    #[must_use]
    pub fn reload(file: &str, content: Vec<u8>) -> Self {
        Self::Change {
            step: Operation::Reload(Reload::of(file)).to_string(),
            files: [(file.to_owned(), content)].into(),
        }
    }
}

/// The answer of a test cluster's server to a [`Request`].
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(tag = "reply", rename_all = "snake_case")]
pub enum Reply {
    /// The request was carried out.
    Done {
        /// Virtual time since the cluster was created, in microseconds.
        time_us: u64,
        /// The outcome of a request that advances virtual time. After `Request::Step`, true means
        /// that the cluster had a scheduled event to advance to. After `Request::AdvanceUntil`,
        /// true means that the watched process (`exit`) has exited.
        happened: bool,
    },
    /// The answer to [`Request::Status`].
    Status(Box<Status>),
    /// The request failed and changed nothing.
    Refused(Refusal),
}

impl Reply {
    /// Creates the reply that refuses a request, with this kind of error and this message.
    pub fn refused(kind: ErrorKind, text: impl Into<String>) -> Self {
        Self::Refused(Refusal::new(kind, text))
    }
}

/// The reason why a test cluster has refused a request.
#[derive(Clone, PartialEq, Eq, Debug, Error, Serialize, Deserialize)]
#[error("{text}")]
pub struct Refusal {
    /// The category of the error, for programs to act on.
    pub kind: ErrorKind,
    /// The message for the user. Text that is quoted from files is escaped, because programs print
    /// the message.
    pub text: String,
}

impl Refusal {
    /// Creates a refusal, and escapes its text so that the text is safe to print on a terminal.
    pub fn new(kind: ErrorKind, text: impl Into<String>) -> Self {
        let text = quorate_conf::escape(&text.into()).into_owned();
        Self { kind, text }
    }
}

/// The categories of reasons for which a test cluster refuses a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ErrorKind {
    /// The request is invalid, for example because it names an unknown node or operation.
    Invalid,
    /// The cluster's state does not permit the request, for example because the node is down.
    State,
    /// The request's timeout expired before the awaited state was reached.
    Timeout,
    /// The operating system or the server failed.
    System,
}

/// A snapshot of a test cluster: its nodes, network, connections and recent events.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Status {
    /// The cluster's name.
    pub name: String,
    /// The process id of the server that runs the cluster.
    pub process: u32,
    /// Virtual time since the cluster was created, in microseconds.
    pub time_us: u64,
    /// The number of virtual seconds that pass in a real second. It is 0 with manual pace, where
    /// time advances only on request.
    pub speed: f64,
    /// The seed of the cluster's random decisions.
    pub seed: u64,
    /// Whether the cluster is idle, which means that the nodes have agreed on their memberships and
    /// no message or timeout is pending.
    pub idle: bool,
    /// The node ids in each partition of the network. A network without a partition is one group.
    pub groups: Vec<Vec<u32>>,
    /// The status of each node, in ascending order of ids.
    pub nodes: Vec<NodeStatus>,
    /// The open connections of programs to the nodes, the oldest first.
    pub connections: Vec<Connection>,
    /// How often the cluster itself has broken a rule of quorum, as by having two quorate
    /// partitions.
    pub violations: usize,
    /// How many steps remain to be run of the test scenario that the cluster was started with.
    pub steps_left: usize,
    /// A message for each of the scenario's expectations that did not hold.
    pub failures: Vec<String>,
    /// The error that has left the event log incomplete, or `None` if the log is complete.
    pub log_error: Option<String>,
    /// The cluster's most recent events, the oldest first. There are at most 256.
    pub events: Vec<Event>,
}

/// The state of one node, and the node's own view of its partition.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct NodeStatus {
    /// The node id.
    pub id: u32,
    /// The node's name.
    pub name: String,
    /// Whether the node is down because it has lost power, in which case its programs have ended
    /// too.
    pub powered_off: bool,
    /// The state of the node's corosync: `up`, `down`, `leaving` or `paused`. If it is `down`, the
    /// fields about the ring, the votes and the quorum device are empty or 0.
    pub running: String,
    /// Whether the node considers its partition quorate.
    pub quorate: bool,
    /// The id of the ring (corosync's membership) that the node is in.
    pub ring: RingId,
    /// The ids of the nodes in this node's ring.
    pub members: Vec<u32>,
    /// The number of votes that the node itself has.
    pub votes: u32,
    /// The number of votes that the node expects the whole cluster to have.
    pub expected_votes: u32,
    /// The highest value of expected votes among the members of the node's ring.
    pub highest_expected: u32,
    /// The sum of the votes that are present in the node's partition.
    pub total_votes: u32,
    /// The number of votes that a partition requires to be quorate.
    pub quorum: u32,
    /// The node's `VOTEQUORUM_INFO_*` flags, as in `struct votequorum_info`.
    pub flags: u32,
    /// The node's quorum device, if one is registered.
    pub qdevice: Option<Qdevice>,
}

impl NodeStatus {
    /// Returns the state of the node's corosync, parsed from [`Self::running`].
    #[must_use]
    pub fn state(&self) -> DaemonState {
        DaemonState::named(&self.running).unwrap_or_default()
    }
}

/// The id of a ring, which is corosync's term for one membership of the cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct RingId {
    /// The id of the ring's representative, which is the node that has formed the ring.
    pub node: u32,
    /// The ring's sequence number, which rises with each new membership.
    pub seq: u64,
}

/// A quorum device that is registered with a node's votequorum.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Qdevice {
    /// The name under which the device has registered.
    pub name: String,
    /// The number of votes that the device can cast.
    pub votes: u32,
    /// Whether the device has polled votequorum within its timeout.
    pub alive: bool,
    /// Whether the device casts its votes for its node.
    pub casts_vote: bool,
}

/// A program's open connection to one service of a node's corosync.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Connection {
    /// The id of the node that the program is connected to.
    pub node: u32,
    /// The name of the service, such as `cpg`.
    pub service: String,
    /// The program's process id.
    pub process: u32,
    /// The program's name, or an empty string if the name is unknown.
    pub program: String,
}

/// An entry of the cluster's event log, as [`Status`] reports it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Event {
    /// The event's position among all events of the cluster, counted from 1.
    pub number: u64,
    /// The virtual time of the event, in microseconds since the cluster was created.
    pub time_us: u64,
    /// The id of the node that the event concerns, or `None` if it concerns the whole cluster.
    pub node: Option<u32>,
    /// A description of the event for people to read.
    pub text: String,
}
