//! Steps that are timed by what happens, not by the clock: `on_call` and `on_event`.

use std::fmt;
use std::time::Duration;

use quorate_engine::NodeId;
use serde::{Deserialize, Serialize, Serializer};

use crate::fault::{Call, Function};
use crate::time;
use crate::toml_values::nodes;

/// The virtual time after which `on_event` fails, unless it has `or_after`.
pub const EVENT_TIMEOUT: Duration = Duration::from_secs(600);

/// A call that a step waits for.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Trigger {
    /// The function.
    pub function: Function,
    /// The number of the call, counted from 1 after the previous step.
    #[serde(skip_serializing_if = "is_first")]
    pub nth: u64,
    /// The nodes of the program; empty for all nodes.
    #[serde(rename = "node", with = "nodes", skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<NodeId>,
    /// What has to happen before calls count.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<Since>,
    /// The time since the previous step at which the step runs without the call.
    #[serde(serialize_with = "some_time", skip_serializing_if = "Option::is_none")]
    pub or_after: Option<Duration>,
}

impl Trigger {
    /// Whether the call is of the awaited function, and on one of the awaited nodes.
    #[must_use]
    pub fn matches(&self, call: &Call) -> bool {
        self.function == call.function && (self.nodes.is_empty() || self.nodes.contains(&call.node))
    }
}

/// A change that begins a round of messages. Counting from it leaves out the ordinary traffic before the round.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Since {
    /// The caller's node enters a new ring that has other nodes too.
    Membership,
    /// A program on any node calls `cpg_join`.
    Join,
}

/// An event of the cluster that a step waits for.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct EventTrigger {
    /// The kind of event.
    pub event: ClusterEvent,
    /// Its number, counted from 1 after the previous step.
    #[serde(skip_serializing_if = "is_first")]
    pub nth: u64,
    /// The nodes whose events count; empty for all nodes.
    #[serde(rename = "node", with = "nodes", skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<NodeId>,
    /// The time between the event and the step.
    #[serde(with = "time", skip_serializing_if = "Duration::is_zero")]
    pub delay: Duration,
    /// The time since the previous step at which the step runs without the event.
    #[serde(serialize_with = "some_time", skip_serializing_if = "Option::is_none")]
    pub or_after: Option<Duration>,
}

/// What happens on a node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ClusterEvent {
    /// A message of cpg is delivered.
    Delivery,
    /// The node enters a new ring.
    Membership,
    /// A phase of its ring's synchronization ends.
    SyncPhase,
    /// A program begins to sync files, while power cuts lose writes.
    Fsync,
    /// A thread of a program begins a stall that is long enough for other threads to react to a step.
    Stall,
}

impl ClusterEvent {
    /// All of them.
    pub const ALL: [Self; 5] = [
        Self::Delivery,
        Self::Membership,
        Self::SyncPhase,
        Self::Fsync,
        Self::Stall,
    ];
}

impl fmt::Display for ClusterEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

fn some_time<S: Serializer>(wait: &Option<Duration>, to: S) -> Result<S::Ok, S::Error> {
    time::serialize(&wait.unwrap_or_default(), to)
}

fn is_first(nth: &u64) -> bool {
    *nth == 1
}
