//! Defines a *candidate*: one possible explanation of a recording, up to some event.
//!
//! A candidate is a simulated cluster together with the operations that were applied to it. To try
//! a cause for the next event, the replay clones the candidate, applies the cause at the right
//! time, and compares the simulated node with the recording. [`expand`] lists the causes to try.
//!
//! The *recorded node* is the real node on which the *recorder*, `quorate record`, ran. An
//! *observation* is what it saw of one change, a *view* is votequorum's state afterwards, and a
//! *deviation* is a difference between that and the simulation. The operations become the *steps*
//! of the resulting scenario.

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

/// The minimum pause between two events of the resulting scenario. It counts from when the cluster
/// is quiescent after the first event.
///
/// The pause keeps the events in order when the scenario later runs with programs, whose activity
/// changes the simulation's random decisions.
const STEP_GAP: Duration = Duration::from_millis(300);
/// The delay before each step that expects a view. It counts from when the cluster is quiescent
/// after the event.
const VIEW_DELAY: Duration = Duration::from_millis(250);
/// How long past the recorded time the replay waits for a change that no operation explains. Such a
/// change must come from a timer of votequorum, which may expire later in the simulation than on
/// the real node.
const TIMER_TOLERANCE: Duration = Duration::from_millis(500);

/// Maps times of the recording to virtual times, by one moment that is known on both clocks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct TimeOffset {
    recorded: Duration,
    simulated: Duration,
}

impl TimeOffset {
    /// Returns the virtual time that corresponds to a time of the recording.
    fn simulated(self, recorded: Duration) -> Duration {
        self.simulated + recorded.saturating_sub(self.recorded)
    }
}

/// The steps and deviations that all candidates have accumulated. They are kept outside the
/// candidates so that cloning a candidate stays cheap. Candidates with a common ancestor share its
/// entries.
#[derive(Debug, Default)]
pub(super) struct Archive(Vec<ArchiveEntry>);

/// What one candidate has added for one recorded event: the steps that cause the event, and the
/// deviations that remained.
#[derive(Debug)]
struct ArchiveEntry {
    /// The index of the entry for the previous event, or `None` for the first event.
    parent: Option<usize>,
    steps: Vec<Step>,
    deviations: Vec<Deviation>,
}

/// The part of a simulated node's state that can affect how the rest of a recording is reproduced.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct NodeSummary {
    daemon: Option<DaemonState>,
    /// The lowest node id in this node's partition, or `None` if the recorded node is in that
    /// partition.
    side: Option<u32>,
    /// The node's view, without the ring's id.
    view: Option<View>,
    /// The sequence number of the node's ring modulo 4, or `None` if the node is down. The replay
    /// can raise that number by any multiple of 4, so only the remainder matters.
    seq: Option<u64>,
}

#[derive(Clone, Debug)]
pub(super) struct Candidate {
    pub(super) cluster: Cluster,
    /// The node on which the recording was made.
    node: NodeId,
    /// Converts the recording's times to virtual times. `None` until the cluster has been set up to
    /// match the first state in the recording.
    offset: Option<TimeOffset>,
    /// The earliest time for the operations that reproduce the next recorded event. It lies
    /// `STEP_GAP` after the cluster has finished reacting to the previous event.
    earliest: Duration,
    /// The nodes that are cut off from the recorded node, each with the number of its partition.
    separated: BTreeMap<u32, usize>,
    /// How many partitions this candidate has created, which supplies fresh numbers for
    /// `separated`.
    partition_count: usize,
    /// The votequorum client that stands in for the recorder, and whose notifications are compared
    /// with the recording. `None` while the recorded node is down.
    observer: Option<ClientId>,
    /// The operations that produce the state in which the recording begins.
    pub(super) setup: Vec<Operation>,
    /// The steps for the latest event, until [`archive`](Self::archive) moves them out.
    steps: Vec<Step>,
    /// The deviations of the latest event, which are archived with its steps.
    deviations: Vec<Deviation>,
    /// The index of this candidate's newest entry in the [`Archive`].
    last_entry: Option<usize>,
    /// How many deviations have been moved to the [`Archive`]. They still count in the ranking.
    archived_deviations: usize,
    /// How many rings could not be given the sequence number that the real ring had.
    mismatched_rings: usize,
}

impl Candidate {
    /// Creates a candidate with all nodes down. `added` lists the nodes that reloads will add.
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
            last_entry: None,
            archived_deviations: 0,
            mismatched_rings: 0,
        }
    }

    /// Returns the score by which candidates are ranked, the lowest being best: the number of
    /// deviations, and then the number of rings with a wrong sequence number.
    pub(super) fn cost(&self) -> (usize, usize) {
        let deviations = self.archived_deviations + self.deviations.len();
        (deviations, self.mismatched_rings)
    }

    /// Returns a summary of each node's state, by which the replay recognizes candidates that have
    /// reached the same state in different ways.
    pub(super) fn state(&self) -> Vec<NodeSummary> {
        let mut lowest = BTreeMap::new();
        for (node, partition) in &self.separated {
            lowest.entry(partition).or_insert(*node);
        }
        let state = |node: NodeId| {
            let engine = self.cluster.engine(node);
            // The ring's id is blanked, so that it does not tell equal states apart.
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

    /// Moves the newest steps and deviations to the `archive`, and discards the cluster's log. A
    /// candidate is cloned for every cause that is tried, so it must not grow with the recording.
    pub(super) fn archive(&mut self, archive: &mut Archive) {
        self.cluster.forget_past();
        self.archived_deviations += self.deviations.len();
        let parent = self.last_entry.replace(archive.0.len());
        archive.0.push(ArchiveEntry {
            parent,
            steps: take(&mut self.steps),
            deviations: take(&mut self.deviations),
        });
    }

    /// Returns all archived steps and deviations of this candidate, the oldest first.
    pub(super) fn history(&self, archive: &Archive) -> (Vec<Step>, Vec<Deviation>) {
        let entries = std::iter::successors(self.last_entry, |at| archive.0[*at].parent);
        let entries: Vec<_> = entries.map(|at| &archive.0[at]).collect();
        let entries = entries.iter().rev();
        let steps = entries.clone().flat_map(|entry| entry.steps.clone());
        let deviations = entries.flat_map(|entry| entry.deviations.clone());
        (steps.collect(), deviations.collect())
    }

    /// Returns one candidate for each plausible cause of `event`, such as a kill or a partition,
    /// and always at least one. `rest` is the remaining recording, beginning with `event`.
    pub(super) fn after(&self, event: &RecordedEvent, rest: &[RecordedEvent]) -> Vec<Self> {
        // Events before the first observation are ignored, because the cluster's state is unknown.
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

    /// Returns the simulated view of the recorded node, or `None` if that node is down.
    fn view(&self) -> Option<View> {
        self.cluster.engine(self.node).map(View::of)
    }

    /// Returns a copy of this candidate in which `operations` have run as the cause of `event`.
    ///
    /// They run early enough for their effect to show at the event's time. If an `observation` is
    /// given, the copy notes its deviations from that observation.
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
        // Reproduce the ring's sequence number by raising the stored number beforehand. A new ring
        // adds 4 to it. A start adds 5, and 9 if the node then also merges with others.
        if let Some(number) = observation.and_then(|observation| observation.ring_seq) {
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
        // Without an operation, only a timer of votequorum can cause the change, so wait for it.
        if operations.is_empty() {
            next.cluster.run_until(at + TIMER_TOLERANCE);
        }
        next.cluster.run_until_quiescent();
        // The observing client ends with its node's corosync, and connects again after a start.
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

    /// Measures how long `operations` take to have an effect, by running them on a clone of the
    /// cluster. Returns the time until the observer is notified, and the sequence number of the
    /// recorded node's ring afterwards.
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

    /// Connects the observer, and subscribes it to votequorum's notifications as the recorder did.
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

    /// Compares the simulated notifications and view with `observation`, and stores the deviations.
    /// If the observation has a view, also adds a step that expects the simulated view.
    fn compare_view(&mut self, event: &RecordedEvent, observation: &Observation) {
        let now = self.cluster.now();
        // Collect the observer's notifications, as the same texts that a recording contains.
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
        // The step expects the simulated values and not the recorded ones, because any difference
        // between the two has already been noted above.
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

    /// A replay clones its candidates for each event, so anything that they accumulate makes the
    /// replay's time quadratic.
    #[test]
    fn archived_candidate_does_not_grow() {
        let config = ClusterConfig::with_nodes(1..=3);
        let mut candidate = Candidate::new(config, Compat::default(), NodeId(1), Vec::new());
        candidate.cluster.start_all().unwrap();
        let mut size_after = |flaps: usize| {
            for _ in 0..flaps {
                let split = Operation::Partition(vec![ids(&[3])]);
                candidate.cluster.operate(&split).unwrap();
                candidate.cluster.run_until_idle();
                candidate.cluster.operate(&Operation::Heal).unwrap();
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
