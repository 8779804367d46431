//! What a run shows a search, so that it can derive further histories from the run's own.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::trigger::ClusterEvent;

/// What Quorate has seen of one run.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Observations {
    /// For each step that has run, the `after` that would have given it the same time.
    pub waits: Vec<Duration>,
    /// The virtual time of each step that has run.
    pub step_times: Vec<Duration>,
    /// The calls and events that follow changes, until the steps are over.
    pub points: Vec<Point>,
    /// The behaviours of the nodes.
    pub behaviours: Vec<Behaviour>,
}

/// The hash of a short sequence of calls, errors, events or memberships on one node.
pub type Behaviour = u32;

/// A call or an event that a further step could wait for.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Point {
    /// The number of steps that had run.
    pub steps: usize,
    /// The time since the last of them.
    pub wait: Duration,
    /// The id of its node.
    pub node: u32,
    /// What has happened there.
    pub kind: PointKind,
    /// Its number among those of this kind and node since the last step, from 1.
    pub nth: u64,
    /// The same since the last change: a step, a new membership, or a program that connects.
    pub rank: u64,
    /// The number of quiet periods since that change.
    pub round: u32,
    /// Whether it is one of the calls by which a program connects.
    pub is_setup: bool,
    /// Whether it is the first other call since the change, on any node.
    pub opens_round: bool,
}

/// What a step can wait for.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum PointKind {
    /// A call of the function with this name.
    Call(String),
    /// An event of the cluster.
    Event(ClusterEvent),
}
