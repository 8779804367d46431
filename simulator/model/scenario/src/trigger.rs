//! Defines the triggers `on_call` and `on_event`, which run a step when something happens and not
//! at a given time.

use std::fmt;
use std::time::Duration;

use quorate_engine::NodeId;
use serde::{Deserialize, Serialize, Serializer};

use crate::fault::{Call, Function};
use crate::time;
use crate::toml_values::nodes;

/// The virtual time after which a step with `on_event` fails if its event has not come. It does not
/// apply to a step with `or_after`.
pub const EVENT_TIMEOUT: Duration = Duration::from_secs(600);

/// The value of a scenario step's key `on_call`, which makes the step wait until a program calls a
/// certain C function, such as `cpg_join`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Trigger {
    /// The function whose call the step waits for.
    pub function: Function,
    /// The number of the call at which the step runs: with 3, it runs at the third matching call
    /// after the previous step.
    #[serde(skip_serializing_if = "is_first")]
    pub nth: u64,
    /// The nodes whose programs' calls count. An empty list means all nodes.
    #[serde(rename = "node", with = "nodes", skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<NodeId>,
    /// The event that must happen before calls are counted for `nth`: a new membership or a
    /// `cpg_join`. With `None`, counting begins at the previous step.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<Since>,
    /// If the call has not come this long after the previous step, the step runs anyway.
    #[serde(serialize_with = "some_time", skip_serializing_if = "Option::is_none")]
    pub or_after: Option<Duration>,
}

impl Trigger {
    /// Returns whether the call is of the awaited function, and on one of the awaited nodes.
    #[must_use]
    pub fn matches(&self, call: &Call) -> bool {
        self.function == call.function && (self.nodes.is_empty() || self.nodes.contains(&call.node))
    }
}

/// The value of `since` in `on_call`: the event from which calls are counted, which is a new
/// membership or a `cpg_join`. Programs react to these events by exchanging messages, so a step can
/// aim at that exchange and skip the ordinary traffic before it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Since {
    /// Calls are counted once the calling program's node has entered a new membership that has
    /// other nodes too.
    Membership,
    /// Calls are counted once a program on any node has called `cpg_join`.
    Join,
}

/// The value of a scenario step's key `on_event`, which makes the step wait until something happens
/// on a node, such as a new membership or the delivery of a message.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct EventTrigger {
    /// The kind of event that the step waits for.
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

/// A kind of event on a node that a step can wait for with `on_event`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ClusterEvent {
    /// A cpg message is delivered on the node.
    Delivery,
    /// The node enters a new ring, which is corosync's term for a membership.
    Membership,
    /// The node ends one of the phases in which corosync's services exchange their state after a
    /// new membership.
    SyncPhase,
    /// A program begins to sync files to disk. This event requires the scenario's key
    /// `lose_writes`.
    Fsync,
    /// Quorate's scheduler begins an artificial delay of a program's thread, which lasts long
    /// enough that other threads can react to a step that runs now. This event requires
    /// `stalls = true` in the scenario.
    Stall,
}

impl ClusterEvent {
    /// Every kind of event that `on_event` can wait for.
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

/// Serializes an optional duration. The field must be skipped if it is `None`.
fn some_time<S: Serializer>(wait: &Option<Duration>, to: S) -> Result<S::Ok, S::Error> {
    time::serialize(&wait.unwrap_or_default(), to)
}

/// Returns whether `nth` has its default value, so that serialization can leave it out.
fn is_first(nth: &u64) -> bool {
    *nth == 1
}
