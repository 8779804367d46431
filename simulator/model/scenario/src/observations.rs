//! Defines what a run reports to a search, so that the search can derive new lists of steps from
//! it.
//!
//! Many bugs show only if a failure strikes at a certain call or message, which random times rarely
//! hit. So a run reports when its steps ran and which calls and events followed them. The search
//! can then repeat the run with a further step at exactly such a [`Point`].
//!
//! The search prefers points early in the programs' reaction to a *change*, which is a step, a new
//! membership or a program that connects. A burst of traffic without a pause is a *round*. After a
//! step has killed a node, another node may report these points:
//!
//! ```text
//! 0.500 s  cpg_mcast_joined   nth 1, rank 1
//! 6.600 s  a new membership   a change: rank and round start again, but nth does not
//! 6.601 s  cpg_mcast_joined   nth 2, rank 1, round 0
//! 6.900 s  cpg_mcast_joined   nth 3, rank 2, round 1
//! ```

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::trigger::ClusterEvent;

/// A record of the timing of one test run: when the scenario's steps ran, and which calls of
/// programs and events of the cluster followed. `quorate search` picks one of these calls or
/// events, and repeats the run with an additional failure, such as a killed node, at that moment.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Observations {
    /// For each step that has run, the time since the previous step. A step that is written with
    /// this value as its key `after` runs at the same time again.
    pub waits: Vec<Duration>,
    /// The virtual time at which each executed step of the scenario ran.
    pub step_times: Vec<Duration>,
    /// The moments of this run at which `quorate search` could add a failure, such as a killed
    /// node, in a later run. Each is a program's call or an event on a node. Only the first few
    /// after each scenario step, new membership or new connection are recorded, and none after the
    /// last step.
    pub points: Vec<Point>,
    /// A hash of each short sequence of calls, errors, events or memberships that a node has seen.
    /// `quorate search` compares them with those of earlier runs, to tell whether the programs have
    /// done anything new.
    pub behaviours: Vec<Behaviour>,
}

/// The hash of a short sequence of calls, errors, events or memberships on one node. A hash that no
/// earlier run had tells a search that the programs have done something new.
pub type Behaviour = u32;

/// A moment in a finished run at which `quorate search` could inject a failure when it repeats the
/// run. It is a program's call or an event on a node, for which a new step can wait with `on_call`
/// or `on_event`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Point {
    /// The number of scenario steps that had run before this call or event. A step that waits for
    /// it is inserted after that many steps.
    pub steps: usize,
    /// The virtual time from the previous step to the call or event.
    pub wait: Duration,
    /// The id of the node on which the call or event has happened.
    pub node: u32,
    /// Which function was called, or which event has happened.
    pub kind: PointKind,
    /// How often this function had been called, or this event had happened, on this node since the
    /// previous scenario step, including this time. A step that is to run at this moment uses the
    /// value as its key `nth`.
    pub nth: u64,
    /// How early this call or event came in the programs' reaction to the latest change (a scenario
    /// step, new membership or new connection). It is N for the node's Nth call of this function,
    /// or Nth event of this kind, since that change. `quorate search` prefers to inject failures at
    /// low values.
    pub rank: u64,
    /// The number of the burst of activity to which this call or event belongs. Bursts count from 0
    /// at each scenario step, new membership or new connection, and a pause of more than 20 ms
    /// begins the next one. `quorate search` prefers to inject failures in early bursts, because
    /// later ones are ordinary traffic.
    pub round: u32,
    /// Whether this moment is a call that a program makes while it initializes, right after
    /// connecting to corosync. `quorate search` seldom injects a failure at such a call.
    pub is_setup: bool,
    /// Whether this is the call with which the programs begin to react to a scenario step, a new
    /// membership or a new connection. That is the first call of corosync on any node afterwards,
    /// apart from calls that set up a connection. `quorate search` prefers to inject a failure
    /// there.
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
