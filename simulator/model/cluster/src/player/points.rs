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
//! `nth` counts since the last step, exactly as a step's [trigger](super::trigger) does. A seeded
//! run repeats up to the inserted step, so that step runs at exactly the recorded point. `rank`
//! counts since the last change, and tells the search how early in a reaction the point is.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::{Cluster, Progress};
use quorate_engine::NodeId;
use quorate_scenario::fault::Call;
use quorate_scenario::{ClusterEvent, Point, PointKind};

/// The pause in programs' calls and the cluster's events that separates one burst of traffic,
/// called a round, from the next.
const ROUND_GAP: Duration = Duration::from_millis(20);

/// The number of the last burst of activity in which `quorate search` may inject a failure.
///
/// A burst is a series of programs' calls and cluster events without a pause. Bursts count from 0
/// after a scenario's step, a new ring or a program's new connection. Later bursts are ordinary
/// traffic, where a failure is less interesting.
const LAST_ROUND: u32 = 3;
/// The most calls of one function, or events of one kind, on one node that are recorded as moments
/// at which `quorate search` may inject a failure. The count restarts at each step of the scenario,
/// new ring or new connection of a program.
const LAST_RANK: u64 = 24;

/// The most calls and events that one run records for `quorate search`, which injects failures at
/// those moments in later runs. Further ones are ignored.
const MAX_POINTS: usize = 4000;

/// The place in a scenario's list of steps at which `quorate search` would insert a step that
/// injects a failure at the present moment. It consists of how many steps have run, and when the
/// last of them ran.
#[derive(Clone, Copy, Debug)]
pub(super) struct Position {
    /// The number of the scenario's steps that have run, which is the index that an inserted step
    /// would get.
    pub(super) steps: usize,
    /// The virtual time of the scenario's previous step. An inserted step would measure its delay
    /// (`after`) from this time.
    pub(super) previous: Duration,
}

/// Collects the moments of a run at which `quorate search` may inject a failure in a later run.
/// These are the programs' first calls and the nodes' first events after each scenario step, new
/// ring or new connection, when programs are in the middle of reacting.
#[derive(Clone, Debug, Default)]
pub(super) struct Points {
    pub(super) all: Vec<Point>,
    /// How many deliveries, rings and other events each node had had at the last call of `observe`.
    /// The difference from the present counts shows the new events.
    totals: BTreeMap<NodeId, Progress>,
    /// How often each corosync function was called, and each kind of cluster event has happened, on
    /// each node since the scenario's previous step. `quorate search` names a moment for a failure
    /// by this count, such as the third `cpg_join` on node 2.
    since_step: BTreeMap<(NodeId, PointKind), u64>,
    /// How often each function was called, and each kind of event has happened, on each node since
    /// the last scenario step, new ring or new connection of a program. Only the first few are
    /// recorded as moments for a failure.
    since_change: BTreeMap<(NodeId, PointKind), u64>,
    /// The number of the present burst of calls and events, counted from 0 since the last scenario
    /// step, new ring or new connection. A pause of more than 20 ms begins the next burst.
    round: u32,
    /// The time of the latest call or event, by which a pause in the traffic is recognized. `None`
    /// if there has been none since the last scenario step, new ring or new connection.
    last: Option<Duration>,
    /// The nodes on which a program has just connected to corosync. The set is emptied at the next
    /// pause in calls and events. Until then, calls on these nodes that await a reply count as
    /// setting up the connection, where injecting a failure is less interesting.
    connecting: BTreeSet<NodeId>,
    /// Whether a program has called corosync in reaction to the latest scenario step, new ring or
    /// new connection. Calls that set up a connection do not count. It serves to mark the first
    /// such call, because `quorate search` prefers to inject a failure there.
    has_reacted: bool,
}

impl Points {
    /// Resets the counts of programs' calls and cluster events to zero. Called when a step of the
    /// scenario has run.
    ///
    /// `quorate search` times an injected failure as the nth call or event since the previous step,
    /// so these counts must begin there too.
    pub(super) fn step(&mut self) {
        self.since_step.clear();
        self.change();
    }

    /// Makes the next few calls and events eligible again as moments at which `quorate search` may
    /// inject a failure, by resetting the counters that limit this. Called when programs have
    /// something new to react to: a scenario's step, a new ring or a new connection.
    fn change(&mut self) {
        self.since_change.clear();
        self.round = 0;
        self.last = None;
        self.has_reacted = false;
    }

    /// Counts a program's call of a corosync function. If it is among the first calls after a
    /// scenario's step, a new ring or a new connection, records it as a moment at which
    /// `quorate search` may inject a failure. `position` is where in the scenario the step for that
    /// failure would go, or `None` if no step could run now.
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

    /// Counts the message deliveries, new rings and other events that the nodes have had since the
    /// last call. The first few after a scenario's step, a new ring or a new connection are
    /// recorded as moments at which `quorate search` may inject a failure. The events are ignored
    /// if `position` is `None`, which means that no step of the scenario could run now.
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
                    let key = (node, PointKind::Event(event));
                    self.count(cluster.now(), key, false, position);
                }
            }
        }
    }

    /// Notes that a call or event happens at `now`. If more than 20 ms have passed since the
    /// previous one, it begins a new burst of traffic, so `round` is incremented.
    fn pass_time(&mut self, now: Duration) {
        let last = self.last.replace(now);
        if last.is_some_and(|last| now > last + ROUND_GAP) {
            self.round += 1;
            self.connecting.clear();
        }
    }

    /// Counts a program's call or a cluster event on one node (`key`), and may record it as a
    /// moment at which `quorate search` can inject a failure. It is recorded in `all` if it comes
    /// soon after a scenario's step, a new ring or a new connection.
    ///
    /// `is_setup` marks a call by which a program sets up its connection. `position` is where in
    /// the scenario the failure would be inserted. If it is `None`, nothing is recorded.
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

/// Adds one to the counter for `key` in `counts`, which starts at 0, and returns the new value.
/// `key` is a node with a corosync function or a kind of cluster event.
fn increment(counts: &mut BTreeMap<(NodeId, PointKind), u64>, key: &(NodeId, PointKind)) -> u64 {
    let count = counts.entry(key.clone()).or_default();
    *count += 1;
    *count
}
