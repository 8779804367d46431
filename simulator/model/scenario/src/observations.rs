//! Defines what a run reports to a search, so that the search can derive new histories from it.
//!
//! Many bugs show only if a failure strikes at a certain call or message, which random times rarely
//! hit. So a run reports when its steps ran and which calls and events followed them. The search
//! can then repeat the run with a further step at exactly such a [`Point`].
//!
//! The search prefers points early in the programs' reaction to a *change*, which is a step, a new
//! ring or a program that connects. A burst of traffic without a pause is a *round*. After a step
//! has killed a node, another node may report these points:
//!
//! ```text
//! 0.500 s  cpg_mcast_joined   nth 1, rank 1
//! 6.600 s  a new ring         a change: rank and round start again, but nth does not
//! 6.601 s  cpg_mcast_joined   nth 2, rank 1, round 0
//! 6.900 s  cpg_mcast_joined   nth 3, rank 2, round 1
//! ```

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::trigger::ClusterEvent;

/// When the steps of one run ran, and which calls and events followed them.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Observations {
    /// For each step that has run, the time since the previous step. A step with this value as its
    /// `after` runs at the same time again.
    pub waits: Vec<Duration>,
    /// The virtual time of each step that has run.
    pub step_times: Vec<Duration>,
    /// The points at which a later run could add a failure, such as a killed node. Only the first
    /// few after each change are recorded, and none once the run has begun to repair the cluster or
    /// to end its programs.
    pub points: Vec<Point>,
    pub behaviours: Vec<Behaviour>,
    pub quiet: QuietTime,
    /// Whether a program has connected to corosync, or had one of its libraries at the end.
    pub has_loaded_corosync: bool,
}

/// What a run has spent on the times in which the cluster did not change. That is what a longer wait
/// between two steps would cost.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct QuietTime {
    pub time: Duration,
    /// How often a thread has continued in that time.
    pub turns: u64,
    /// Whether a program has made virtual time follow the wall clock.
    pub follows_wall_clock: bool,
}

/// The hash of a short sequence of calls, errors, events or rings on one node. A hash that no
/// earlier run had tells a search that the programs have done something new.
pub type Behaviour = u32;

/// A call or an event on a node, for which a new step can wait with `on_call` or `on_event`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Point {
    /// The number of steps that had run before this point. A step that waits for the point is
    /// inserted after that many steps.
    pub steps: usize,
    /// The virtual time since the previous step.
    pub wait: Duration,
    pub node: u32,
    pub kind: PointKind,
    /// How often this call or event had happened on this node since the previous step, including
    /// this time. A step that waits for the point uses the value as its `nth`.
    pub nth: u64,
    /// How early the point came in the programs' reaction: the same count as `nth`, but since the
    /// latest change. A search prefers low ranks.
    pub rank: u64,
    /// The number of the point's round. Rounds count from 0 at each change, and a pause of more
    /// than 20 ms begins the next round. A search prefers early rounds, because late ones are
    /// ordinary traffic.
    pub round: u32,
    /// Whether this is a call by which a program initializes, right after it has connected. A
    /// search seldom puts a failure there.
    pub is_setup: bool,
    /// Whether this is the first call on any node after a change, apart from those with `is_setup`.
    /// A search prefers to put a failure there.
    pub opens_round: bool,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum PointKind {
    /// A call of the function with this name.
    Call(String),
    /// An event on a node, such as a new ring.
    Event(ClusterEvent),
}
