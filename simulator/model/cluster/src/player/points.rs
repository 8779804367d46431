//! Records *points*: the calls and events after each change of the cluster, at which a search can
//! insert a failure.
//!
//! Points are counted exactly as a step's [trigger](super::trigger) counts calls and events. A
//! seeded run repeats up to the inserted step, so that step runs at exactly the recorded point.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::{Cluster, Progress};
use quorate_engine::NodeId;
use quorate_scenario::fault::Call;
use quorate_scenario::{ClusterEvent, Point, PointKind};

/// Calls and events belong to one round of messages until there is a gap of this length.
const ROUND_GAP: Duration = Duration::from_millis(20);

/// Only the first rounds and calls after a change are recorded, because the later ones are ordinary
/// traffic.
const LAST_ROUND: u32 = 3;
const LAST_RANK: u64 = 24;

const MAX_POINTS: usize = 4000;

/// The progress of a scenario at a moment when it waits for its next step.
#[derive(Clone, Copy, Debug)]
pub(super) struct Position {
    pub(super) steps: usize,
    /// The virtual time of the previous step, from which the key `after` counts.
    pub(super) previous: Duration,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Points {
    pub(super) all: Vec<Point>,
    /// Each node's counts of events when the cluster was last observed.
    totals: BTreeMap<NodeId, Progress>,
    since_step: BTreeMap<(NodeId, PointKind), u64>,
    since_change: BTreeMap<(NodeId, PointKind), u64>,
    round: u32,
    /// The time of the latest call or event since the cluster last changed.
    last: Option<Duration>,
    /// The nodes on which a program has connected during the present round of messages.
    connecting: BTreeSet<NodeId>,
    /// Whether a program has made a call since the last change, apart from calls that set up a
    /// connection.
    is_round_open: bool,
}

impl Points {
    pub(super) fn step(&mut self) {
        self.since_step.clear();
        self.change();
    }

    fn change(&mut self) {
        self.since_change.clear();
        (self.round, self.last, self.is_round_open) = (0, None, false);
    }

    /// Counts a program's call, and records it as a point if `position` says that a step could run
    /// now.
    pub(super) fn call(&mut self, now: Duration, call: &Call, position: Option<Position>) {
        self.pass_time(now);
        if call.function.connects() {
            self.change();
            self.connecting.insert(call.node);
        }
        let is_setup = call.function.has_reply() && self.connecting.contains(&call.node);
        let kind = PointKind::Call(call.function.name.to_owned());
        self.count(now, (call.node, kind), is_setup, position);
    }

    /// Counts the cluster's new events, and records them as points. They are ignored if `position`
    /// says that no step could run now.
    pub(super) fn observe(&mut self, cluster: &Cluster, position: Option<Position>) {
        for node in cluster.nodes() {
            let progress = cluster.progress(node);
            let before = self.totals.insert(node, progress).unwrap_or(progress);
            if position.is_none() || before == progress {
                continue;
            }
            // A stall is the scheduler's delay of a thread, and so is no part of a round of
            // messages.
            for event in ClusterEvent::ALL
                .into_iter()
                .filter(|event| *event != ClusterEvent::Stall)
            {
                for _ in before.count(event)..progress.count(event) {
                    self.pass_time(cluster.now());
                    if event == ClusterEvent::Membership {
                        self.change();
                    }
                    self.count(
                        cluster.now(),
                        (node, PointKind::Event(event)),
                        false,
                        position,
                    );
                }
            }
        }
    }

    fn pass_time(&mut self, now: Duration) {
        if self
            .last
            .replace(now)
            .is_some_and(|last| now > last + ROUND_GAP)
        {
            self.round += 1;
            self.connecting.clear();
        }
    }

    fn count(
        &mut self,
        now: Duration,
        key: (NodeId, PointKind),
        is_setup: bool,
        position: Option<Position>,
    ) {
        let [nth, rank] = [&mut self.since_step, &mut self.since_change].map(|counts| {
            let count = counts.entry(key.clone()).or_default();
            *count += 1;
            *count
        });
        let is_work = matches!(key.1, PointKind::Call(_)) && !is_setup;
        let opens_round = is_work && !std::mem::replace(&mut self.is_round_open, true);
        let is_wanted = self.round <= LAST_ROUND && rank <= LAST_RANK && (!is_setup || rank == 1);
        if let (Some(position), true) = (position, is_wanted && self.all.len() < MAX_POINTS) {
            self.all.push(Point {
                steps: position.steps,
                wait: now - position.previous,
                node: key.0.0,
                kind: key.1,
                nth,
                rank,
                round: self.round,
                is_setup,
                opens_round,
            });
        }
    }
}
