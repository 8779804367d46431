//! Records *points*: the calls and events of a run at which a search can insert a failure.
//!
//! Cluster software tends to break when a failure interrupts its reaction to an earlier *change*,
//! which is a step of the scenario, a new ring, or a program that connects. A run makes thousands
//! of calls, so only the first few after each change are recorded. Traffic without a pause of 20 ms
//! forms one *round*. For example, node 1 may see this after a step has killed node 3:
//!
//! ```text
//! 0.500 s  cpg_mcast_joined   nth 1, rank 1
//! 6.600 s  a new ring         a change: ranks and rounds start again
//! 6.601 s  cpg_mcast_joined   nth 2, rank 1, round 0
//! 6.900 s  cpg_mcast_joined   nth 3, rank 2, round 1
//! ```
//!
//! `nth` counts since the last step, as a step's [trigger](super::trigger) does. A seeded run
//! repeats up to the inserted step, so that step runs at exactly the recorded point. It can run
//! later if the last step awaits the idle cluster, because a trigger then ignores calls until the
//! cluster is stable. `rank` counts since the last change, and tells the search how early in a
//! reaction the point is.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::{Cluster, Progress};
use quorate_engine::NodeId;
use quorate_scenario::fault::Call;
use quorate_scenario::{ClusterEvent, Point, PointKind};

/// The pause that separates one round from the next.
const ROUND_GAP: Duration = Duration::from_millis(20);

/// The last round after a change in which points are recorded. Later rounds are ordinary traffic,
/// where a failure is less interesting.
const LAST_ROUND: u32 = 3;
/// The highest rank at which a point is recorded.
const LAST_RANK: u64 = 24;

/// The most points that one run records.
const MAX_POINTS: usize = 4000;

/// The place in a scenario at which a search would insert a step for the present moment.
#[derive(Clone, Copy, Debug)]
pub(super) struct Position {
    /// The number of steps that have run, which is the index that an inserted step would get.
    pub(super) steps: usize,
    /// The time of the previous step, from which an inserted step would measure its `after`.
    pub(super) previous: Duration,
}

/// Collects the points of a run.
#[derive(Clone, Debug, Default)]
pub(super) struct Points {
    pub(super) all: Vec<Point>,
    /// Each node's counts of deliveries, rings and other events at the last call of `observe`.
    totals: BTreeMap<NodeId, Progress>,
    /// The latest `nth` of each function or kind of event on each node, such as 3 after the third
    /// `cpg_join` on node 2.
    since_step: BTreeMap<(NodeId, PointKind), u64>,
    /// The latest `rank` of each function or kind of event on each node.
    since_change: BTreeMap<(NodeId, PointKind), u64>,
    /// The present round, counted from 0 at the last change.
    round: u32,
    /// The time of the latest call or event, or `None` if there has been none since the last
    /// change.
    last: Option<Duration>,
    /// The nodes on which a program has connected in the present round. On these nodes, calls that
    /// await a reply count as setting up the connection, where a failure is less interesting.
    connecting: BTreeSet<NodeId>,
    /// Whether a program has made a call since the last change, other than to set up a connection.
    /// A search prefers to insert a failure at the first such call.
    has_reacted: bool,
}

impl Points {
    /// Restarts all counts. Must be called when a step has run, because the trigger of an inserted
    /// step counts from there.
    pub(super) fn step(&mut self) {
        self.since_step.clear();
        self.change();
    }

    /// Restarts the ranks and rounds after a change, so that the next few calls and events become
    /// points again.
    fn change(&mut self) {
        self.since_change.clear();
        self.round = 0;
        self.last = None;
        self.has_reacted = false;
    }

    /// Counts a program's call, which may become a point. `position` is `None` if no step could run
    /// now.
    pub(super) fn call(&mut self, now: Duration, call: &Call, position: Option<Position>) {
        self.pass_time(now);
        if call.function.connects() {
            self.change();
            self.connecting.insert(call.node);
        }
        // A program that has just connected first asks questions, which are no reaction yet.
        let is_setup = call.function.has_reply() && self.connecting.contains(&call.node);
        let kind = PointKind::Call(call.function.name.to_owned());
        self.count(now, (call.node, kind), is_setup, position);
    }

    /// Counts the nodes' deliveries, new rings and other events since the last call, which may
    /// become points. The events are ignored if `position` is `None`.
    pub(super) fn observe(&mut self, cluster: &Cluster, position: Option<Position>) {
        for node in cluster.nodes() {
            let progress = cluster.progress(node);
            let before = self.totals.insert(node, progress).unwrap_or(progress);
            if position.is_none() || before == progress {
                continue;
            }
            // A stall comes from the scheduler, and so is no part of a round of messages.
            for event in ClusterEvent::ALL
                .into_iter()
                .filter(|event| *event != ClusterEvent::Stall)
            {
                for _ in before.count(event)..progress.count(event) {
                    self.pass_time(cluster.now());
                    if event == ClusterEvent::Membership {
                        self.change();
                    }
                    let key = (node, PointKind::Event(event));
                    self.count(cluster.now(), key, false, position);
                }
            }
        }
    }

    /// Notes that a call or event happens at `now`, which begins a new round if it follows a pause.
    fn pass_time(&mut self, now: Duration) {
        let last = self.last.replace(now);
        if last.is_some_and(|last| now > last + ROUND_GAP) {
            self.round += 1;
            self.connecting.clear();
        }
    }

    /// Counts a call or an event, and records it as a point if it comes soon after a change and has
    /// a `position`.
    ///
    /// `is_setup` marks a call by which a program sets up its connection.
    fn count(
        &mut self,
        now: Duration,
        key: (NodeId, PointKind),
        is_setup: bool,
        position: Option<Position>,
    ) {
        let nth = increment(&mut self.since_step, &key);
        let rank = increment(&mut self.since_change, &key);
        let (node, kind) = key;
        let is_reaction = matches!(kind, PointKind::Call(_)) && !is_setup;
        let opens_round = is_reaction && !self.has_reacted;
        self.has_reacted |= is_reaction;
        // Of the calls that set up a connection, the first of each function is enough.
        let is_early = self.round <= LAST_ROUND && rank <= LAST_RANK && (!is_setup || rank == 1);
        let Some(position) = position else { return };
        if is_early && self.all.len() < MAX_POINTS {
            self.all.push(Point {
                steps: position.steps,
                wait: now - position.previous,
                node: node.0,
                kind,
                nth,
                rank,
                round: self.round,
                is_setup,
                opens_round,
            });
        }
    }
}

fn increment(counts: &mut BTreeMap<(NodeId, PointKind), u64>, key: &(NodeId, PointKind)) -> u64 {
    let count = counts.entry(key.clone()).or_default();
    *count += 1;
    *count
}
