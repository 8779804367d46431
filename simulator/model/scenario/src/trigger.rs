//! Defines the triggers `on_call` and `on_event`, which run a step when something happens and not
//! at a given time.

use std::fmt;
use std::time::Duration;

use quorate_engine::NodeId;
use serde::{Deserialize, Serialize, Serializer};

use crate::fault::{Call, Function};
use crate::time;
use crate::toml_values::nodes;

/// How long, in virtual time, a step with `on_event` waits for its event before it fails. A step
/// with `or_after` has its own limit, and then runs anyway.
pub const EVENT_TIMEOUT: Duration = Duration::from_mins(10);

/// The value of `on_call`, which makes a step wait until a program calls a function such as
/// `cpg_join`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Trigger {
    pub function: Function,
    /// The number of the call at which the step runs: with 3, it runs at the third matching call
    /// after the previous step.
    #[serde(skip_serializing_if = "is_first")]
    pub nth: u64,
    /// The nodes whose programs' calls count. An empty list means all nodes.
    #[serde(rename = "node", with = "nodes", skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<NodeId>,
    /// The moment from which calls are counted. With `None`, they are counted from the previous
    /// step on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<Since>,
    /// If the call has not come this long after the previous step, the step runs anyway.
    #[serde(serialize_with = "some_time", skip_serializing_if = "Option::is_none")]
    pub or_after: Option<Duration>,
}

impl Trigger {
    #[must_use]
    pub fn matches(&self, call: &Call) -> bool {
        self.function == call.function && (self.nodes.is_empty() || self.nodes.contains(&call.node))
    }
}

/// The moment from which `on_call` counts the calls. Programs react to a new ring and to a
/// `cpg_join` by exchanging messages. A step can thus hit that exchange, and skip the ordinary
/// traffic before it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Since {
    /// Calls are counted once the calling program's node has entered a new ring that has other
    /// nodes too.
    Membership,
    /// Calls are counted once a program on any node has called `cpg_join`.
    Join,
}

/// The value of `on_event`, which makes a step wait until something happens on a node, such as a
/// new ring or a delivery.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct EventTrigger {
    pub event: ClusterEvent,
    /// The number of the event at which the step runs: with 3, it runs at the third matching event
    /// after the previous step.
    #[serde(skip_serializing_if = "is_first")]
    pub nth: u64,
    /// The nodes whose events count. An empty list means all nodes.
    #[serde(rename = "node", with = "nodes", skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<NodeId>,
    /// The virtual time between the event and the step.
    #[serde(with = "time", skip_serializing_if = "Duration::is_zero")]
    pub delay: Duration,
    /// If the event has not come this long after the previous step, the step runs anyway.
    #[serde(serialize_with = "some_time", skip_serializing_if = "Option::is_none")]
    pub or_after: Option<Duration>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ClusterEvent {
    /// A cpg message is delivered on the node.
    Delivery,
    /// The node enters a new ring.
    Membership,
    /// The node completes one phase of the synchronization that corosync's services run in each new
    /// ring.
    SyncPhase,
    /// A program begins to sync files to disk. This event requires `lose_writes`.
    Fsync,
    /// A thread begins a stall that is long enough for other threads to react to a step that runs
    /// at this moment. This event requires `stalls = true`.
    Stall,
}

impl ClusterEvent {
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
        // A `Formatter` is a serde serializer that writes the variant's name, as in `sync_phase`.
        self.serialize(f)
    }
}

/// Serializes an optional duration as text, such as "500ms". `None` would be written as zero, so
/// the field needs `skip_serializing_if`.
fn some_time<S: Serializer>(wait: &Option<Duration>, to: S) -> Result<S::Ok, S::Error> {
    time::serialize(&wait.unwrap_or_default(), to)
}

/// Returns whether `nth` has its default value, so that serde omits the key.
fn is_first(nth: &u64) -> bool {
    *nth == 1
}
