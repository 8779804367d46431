//! Defines what a run reports to a search, so that the search can derive new lists of steps from
//! it.
//!
//! Many bugs show only if a failure strikes at a certain call or message, which random times rarely
//! hit. So a run reports when its steps ran and which calls and events followed them. The search
//! can then repeat the run with a further step at exactly such a [`Point`].

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::trigger::ClusterEvent;

/// The timing and the activity of one run, from which a search derives further runs.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Observations {
    /// For each step that has run, the time since the previous step. As the key `after`, this value
    /// gives the step the same time again.
    pub waits: Vec<Duration>,
    /// The virtual time of each step that has run.
    pub step_times: Vec<Duration>,
    /// The calls and events that have followed changes of the cluster, up to the last step.
    pub points: Vec<Point>,
    /// Hashes of what the nodes' programs have done, by which a search tells whether the run has
    /// reached anything new.
    pub behaviours: Vec<Behaviour>,
}

/// The hash of a short sequence of calls, errors, events or memberships on one node.
pub type Behaviour = u32;

/// A call or event that a run has observed, and at which a search can insert a further step with
/// `on_call` or `on_event`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Point {
    /// The number of steps that had run before the call or event.
    pub steps: usize,
    /// The virtual time from the previous step to the call or event.
    pub wait: Duration,
    /// The id of the node on which the call or event has happened.
    pub node: u32,
    /// Which function was called, or which event has happened.
    pub kind: PointKind,
    /// The position of this call or event among those of the same kind and node since the previous
    /// step, counted from 1. A step uses this value as its `nth`.
    pub nth: u64,
    /// The position of this call or event among those of the same kind and node since the last
    /// change, counted from 1. A change is a step, a new membership, or a program that connects.
    pub rank: u64,
    /// The number of the round of messages, counted from 0 at the last step, new membership or new
    /// connection. A short time without calls and events begins a new round.
    pub round: u32,
    /// Whether this is one of the calls by which a program sets up its connection to corosync.
    pub is_setup: bool,
    /// Whether this is the first call on any node since the last step, new membership or new
    /// connection, apart from calls that set up a connection.
    pub opens_round: bool,
}

/// The call or event that a step with `on_call` or `on_event` would wait for.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum PointKind {
    /// A call of the function with this name.
    Call(String),
    /// An event on a node, such as a new membership.
    Event(ClusterEvent),
}
