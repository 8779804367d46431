//! A candidate explanation of the recording.

mod expand;

use std::collections::BTreeMap;
use std::mem::take;
use std::time::Duration;

use quorate_conf::ClusterConfig;
use quorate_engine::{ClientId, Compat, NodeId, Request, track};
use quorate_scenario::log::View;
use quorate_scenario::{DaemonState, Expectation, Operation, RingSeq, Step, When};

use super::events::{EventKind, Observation, RecordedEvent};
use super::{Deviation, compare};
use crate::cluster::{Cluster, Output, OutputKind};
use crate::node::ids;
use crate::services::notifications::notification_text;

/// The time between steps. Programs that act in between change random decisions, but not the order
/// of events.
const STEP_GAP: Duration = Duration::from_millis(300);
/// The time between an idle cluster and the check of the node's state.
const VIEW_DELAY: Duration = Duration::from_millis(250);
/// How late a recorded change by a timer of votequorum may occur.
const TIMER_TOLERANCE: Duration = Duration::from_millis(500);

/// Maps recorded times to virtual times.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct TimeOffset {
    recorded: Duration,
    simulated: Duration,
}

impl TimeOffset {
    fn simulated(self, recorded: Duration) -> Duration {
        self.simulated + recorded.saturating_sub(self.recorded)
    }
}

/// The steps and deviations of candidates for one event, each with the index of the entry before.
#[derive(Debug, Default)]
pub(super) struct Archive(Vec<(Option<usize>, Vec<Step>, Vec<Deviation>)>);

/// What a node contributes to later observations.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct NodeSummary {
    daemon: Option<DaemonState>,
    /// The lowest node of its partition, if it is separated from the recorded one.
    side: Option<u32>,
    /// Without the ring's id.
    view: Option<View>,
    /// The ring's sequence number modulo 4: a replay can raise the number, but only in steps of 4.
    seq: Option<u64>,
}

/// A simulated cluster and the operations that led to its state.
#[derive(Clone, Debug)]
pub(super) struct Candidate {
    pub(super) cluster: Cluster,
    /// The recorded node.
    node: NodeId,
    /// `None` before the node's first observation.
    offset: Option<TimeOffset>,
    /// The earliest time of the next operation.
    earliest: Duration,
    /// Nodes that are separated from the recorded one, with the number of their partition.
    separated: BTreeMap<u32, usize>,
    /// The number of partitions so far.
    partition_count: usize,
    /// A client of the recorded node that tracks votequorum.
    observer: Option<ClientId>,
    pub(super) setup: Vec<Operation>,
    /// Those since the last [`archive`](Self::archive).
    steps: Vec<Step>,
    deviations: Vec<Deviation>,
    /// The last entry in the archive, and the number of deviations up to it.
    archived: (Option<usize>, usize),
    /// The number of rings whose sequence numbers do not match.
    mismatched_rings: usize,
}

impl Candidate {
    /// `added`: nodes of later configurations.
    pub(super) fn new(
        config: ClusterConfig,
        compat: Compat,
        node: NodeId,
        added: Vec<NodeId>,
    ) -> Self {
        let mut cluster = Cluster::new(config, compat, 0);
        cluster.set_instant_links(true);
        cluster.add_nodes(added);
        Self {
            cluster,
            node,
            offset: None,
            earliest: Duration::ZERO,
            separated: BTreeMap::new(),
            partition_count: 0,
            observer: None,
            setup: Vec::new(),
            steps: Vec::new(),
            deviations: Vec::new(),
            archived: (None, 0),
            mismatched_rings: 0,
        }
    }

    /// Lower is better.
    pub(super) fn cost(&self) -> (usize, usize) {
        (
            self.archived.1 + self.deviations.len(),
            self.mismatched_rings,
        )
    }

    /// The state of each node, without the history that led to it.
    pub(super) fn state(&self) -> Vec<NodeSummary> {
        let mut lowest = BTreeMap::new();
        for (node, partition) in &self.separated {
            lowest.entry(partition).or_insert(*node);
        }
        let state = |node: NodeId| {
            let engine = self.cluster.engine(node);
            let ring = String::new();
            NodeSummary {
                daemon: self.cluster.daemon_state(node),
                side: self
                    .separated
                    .get(&node.0)
                    .map(|partition| lowest[partition]),
                view: engine.map(|engine| View {
                    ring,
                    ..View::of(engine)
                }),
                seq: engine.map(|engine| engine.ring().seq % 4),
            }
        };
        self.cluster.nodes().map(state).collect()
    }

    /// Moves the past out of the candidate, so that the cost of a copy does not grow with the recording.
    pub(super) fn archive(&mut self, archive: &mut Archive) {
        self.cluster.forget_past();
        let before = self.archived.0;
        self.archived = (Some(archive.0.len()), self.cost().0);
        archive
            .0
            .push((before, take(&mut self.steps), take(&mut self.deviations)));
    }

    /// All archived steps and deviations.
    pub(super) fn history(&self, archive: &Archive) -> (Vec<Step>, Vec<Deviation>) {
        let entries = std::iter::successors(self.archived.0, |at| archive.0[*at].0);
        let entries: Vec<_> = entries.map(|at| &archive.0[at]).collect();
        let entries = entries.iter().rev();
        let steps = entries.clone().flat_map(|entry| entry.1.clone()).collect();
        (steps, entries.flat_map(|entry| entry.2.clone()).collect())
    }

    /// The candidates after this event, at least one. `rest` begins with the event.
    pub(super) fn after(&self, event: &RecordedEvent, rest: &[RecordedEvent]) -> Vec<Self> {
        let Some(offset) = self.offset else {
            return match &event.event {
                EventKind::Up(observation) => self.begin(event, observation, rest),
                _ => vec![self.clone()],
            };
        };
        match &event.event {
            EventKind::Up(observation) => self.observe_start(offset, (event, observation), rest),
            EventKind::Observation(observation) => {
                self.observe_change(offset, (event, observation), rest)
            }
            EventKind::Operation(Operation::Kill(_)) if self.view().is_none() => vec![self.clone()],
            EventKind::Operation(operation) => {
                vec![self.perform(offset, event, vec![operation.clone()], None)]
            }
        }
    }

    fn view(&self) -> Option<View> {
        self.cluster.engine(self.node).map(View::of)
    }

    /// Runs operations early enough for the node to observe them at the recorded time.
    fn perform(
        &self,
        offset: TimeOffset,
        event: &RecordedEvent,
        mut operations: Vec<Operation>,
        observation: Option<&Observation>,
    ) -> Self {
        let mut next = self.clone();
        let at = offset.simulated(event.at);
        let (delay, simulated_seq) = self.probe(&operations);
        let begin = self.earliest.max(at.saturating_sub(delay));
        next.cluster.run_until(begin);
        if let Some(number) = observation.and_then(|observation| observation.number) {
            next.mismatched_rings += usize::from(number.abs_diff(simulated_seq) % 4 != 0);
            let distance = match self.observer {
                Some(_) => 4,
                None if observation.is_some_and(|seen| seen.members.len() > 1) => 9,
                None => 5,
            };
            if number > simulated_seq && !operations.is_empty() {
                let (node, seq) = (self.node, number.saturating_sub(distance));
                operations.insert(0, Operation::RingSeq(RingSeq { node, seq }));
            }
        }
        for operation in operations.iter().cloned() {
            if let Err(error) = next.cluster.operate(&operation) {
                let (line, text) = (event.line, error.to_string());
                next.deviations.push(Deviation {
                    line,
                    at: begin,
                    text,
                });
            }
            next.steps
                .push(Step::new(event.line, When::At(begin), Some(operation)));
        }
        if operations.is_empty() {
            next.cluster.run_until(at + TIMER_TOLERANCE);
        }
        next.cluster.run_until_quiescent();
        if next.view().is_none() {
            next.observer = None;
        } else if next.observer.is_none() {
            next.observe();
        }
        match observation {
            Some(observation) => next.compare_view(event, observation),
            None => next.earliest = next.cluster.now() + STEP_GAP,
        }
        next
    }

    /// The time until the node observes the operations, and its ring's sequence number then.
    fn probe(&self, operations: &[Operation]) -> (Duration, u64) {
        let mut cluster = self.cluster.clone();
        cluster.run_until(self.earliest);
        cluster.take_outputs();
        let begin = cluster.now();
        for operation in operations {
            // `perform` reports errors.
            let _ = cluster.operate(operation);
        }
        cluster.run_until_quiescent();
        let is_notified = |output: &Output| match output.kind {
            OutputKind::Notify { client, .. } => Some(client) == self.observer,
            _ => false,
        };
        let notified = cluster.take_outputs().into_iter().find(is_notified);
        let notified = notified.map_or(cluster.now(), |output| output.at);
        let number = cluster
            .engine(self.node)
            .map_or(0, |engine| engine.ring().seq);
        (notified.saturating_sub(begin), number)
    }

    /// Connects a client that tracks votequorum.
    fn observe(&mut self) {
        self.cluster.take_outputs();
        self.observer = self.cluster.connect(self.node).ok();
        if let Some(client) = self.observer {
            let (context, flags) = (0, track::CHANGES);
            // The connection has just been opened.
            let _ = self
                .cluster
                .request(client, Request::TrackStart { context, flags });
        }
    }

    /// Compares the node's state with the recording.
    fn compare_view(&mut self, event: &RecordedEvent, observation: &Observation) {
        let now = self.cluster.now();
        let outputs = self.cluster.take_outputs().into_iter();
        let notifications = outputs.filter_map(|output| match output.kind {
            OutputKind::Notify {
                client,
                context,
                notification,
            } if Some(client) == self.observer => Some(notification_text(context, &notification)),
            _ => None,
        });
        let notifications: Vec<String> = notifications.collect();
        let view = self.view();
        let found = (now, notifications.as_slice(), view.as_ref());
        self.deviations
            .extend(compare::deviations(event, observation, found));
        self.earliest = now + STEP_GAP;
        if let (Some((line, _)), Some(view)) = (&observation.view, view) {
            self.steps.push(Step {
                expect: vec![Expectation {
                    line: *line,
                    nodes: vec![self.node],
                    quorate: Some(view.quorate),
                    votes: Some(view.votes),
                    expected: Some(view.expected),
                    quorum: Some(view.quorum),
                    members: Some(ids(&view.members)),
                    state: None,
                }],
                ..Step::new(*line, When::At(now + VIEW_DELAY), None)
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A replay copies its candidates for each event, so anything that they accumulate makes it quadratic.
    #[test]
    fn archived_candidate_does_not_grow() {
        let config = ClusterConfig::with_nodes(1..=3);
        let mut candidate = Candidate::new(config, Compat::default(), NodeId(1), Vec::new());
        candidate.cluster.start_all().unwrap();
        let mut size_after = |flaps: usize| {
            for _ in 0..flaps {
                candidate.cluster.partition(&[ids(&[3])]).unwrap();
                candidate.cluster.run_until_idle();
                candidate.cluster.heal();
                candidate.cluster.run_until_idle();
            }
            candidate.cluster.take_outputs();
            candidate.archive(&mut Archive::default());
            format!("{candidate:?}").len()
        };
        let (early, late) = (size_after(10), size_after(200));
        assert!(late < early + early / 10, "{early} bytes, then {late}");
    }
}
