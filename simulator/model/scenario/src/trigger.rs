//! Defines the triggers `on_call` and `on_event`, which run a step when something happens and not
//! at a given time.

use std::fmt;
use std::time::Duration;

use quorate_engine::NodeId;
use serde::{Deserialize, Serialize, Serializer};

use crate::fault::{Call, Function};
use crate::time;
use crate::toml_values::nodes;

/// How long, in virtual time, a scenario step with `on_event` waits for its event, such as a new
/// membership, before it fails. A step with `or_after` has its own limit, and then runs anyway.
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
    /// Postpones the counting of calls, so that the step runs at the `nth` call after a new
    /// membership or after a `cpg_join`. With `None`, calls are counted from the previous step on.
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

/// The moment from which a scenario step that waits for the Nth call of a function (`on_call`)
/// counts the calls: a new membership or a `cpg_join`. Programs react to both by exchanging
/// messages. A step can thus hit that exchange, and skip the ordinary traffic before it.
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
    /// A node completes one phase of corosync's synchronization. After each membership change,
    /// corosync's services exchange their state with the other nodes in several such phases.
    SyncPhase,
    /// A program begins to sync files to disk. This event requires the scenario's key
    /// `lose_writes`.
    Fsync,
    /// The simulator pauses a program's thread on purpose (a stall), to expose races. The pause is
    /// long enough that other threads can react to a scenario step that runs at this moment. Stalls
    /// occur only with `stalls = true` in the scenario.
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
        // A `Formatter` is a serde serializer that writes the variant's name, as in `sync_phase`.
        self.serialize(f)
    }
}

/// Serializes the duration inside an `Option` as scenario text, such as "500ms". `None` would be
/// written as zero, so the field needs `skip_serializing_if`.
fn some_time<S: Serializer>(wait: &Option<Duration>, to: S) -> Result<S::Ok, S::Error> {
    time::serialize(&wait.unwrap_or_default(), to)
}

/// Returns whether `nth`, the number of the call or event that a step waits for, has its default
/// value 1. Serde then omits the key when it writes the step.
fn is_first(nth: &u64) -> bool {
    *nth == 1
}
