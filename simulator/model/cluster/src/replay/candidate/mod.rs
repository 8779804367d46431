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

/// The minimum pause between two events in the scenario that a replay generates from a real node's
/// log. It counts from when the simulated cluster has finished reacting to the first event.
///
/// The pause keeps the events in order when the scenario later runs with programs, whose activity
/// changes the simulation's random decisions.
const STEP_GAP: Duration = Duration::from_millis(300);
/// The delay before each check of votes and members in the scenario that a replay generates from a
/// real node's log. It counts from when the simulated cluster has finished reacting to the event
/// whose result is checked.
const VIEW_DELAY: Duration = Duration::from_millis(250);
/// How long past the recorded time a replay waits for a change that no operation explains. Such a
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

/// The scenario steps, and the differences from the recording, that all explanations (candidates)
/// of a replay have accumulated. They are kept outside the candidates so that cloning a candidate
/// stays cheap. Candidates with a common ancestor share its entries.
#[derive(Debug, Default)]
pub(super) struct Archive(Vec<ArchiveEntry>);

/// What one attempt to reproduce a recording (a candidate) has added for one recorded event: the
/// scenario steps that cause the event, and the differences from the recording that remained.
/// Entries are chained, so that attempts with a common beginning share them.
#[derive(Debug)]
struct ArchiveEntry {
    /// The index in the `Archive` of the preceding entry, which holds the scenario steps for the
    /// previous event of the real node's log. `None` for the first event. The entries thus form a
    /// linked list with all steps of one attempt to reproduce that log.
    parent: Option<usize>,
    steps: Vec<Step>,
    deviations: Vec<Deviation>,
}

/// The part of a simulated node's state that can affect how the rest of a recording is reproduced.
/// Two explanations (candidates) whose nodes have equal summaries are equally good from here on, so
/// only one is kept.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct NodeSummary {
    daemon: Option<DaemonState>,
    /// Identifies the network partition that this node is in, by the lowest node id in it. `None`
    /// if the node is in the same partition as the node on which the recording was made.
    side: Option<u32>,
    /// What the node's votequorum reports, without the ring's id.
    view: Option<View>,
    /// The sequence number of the simulated node's ring modulo 4, or `None` if the node is down. A
    /// replay can raise that number by any multiple of 4 to match the real node's log. So two
    /// simulations with the same remainder can match the log equally well.
    seq: Option<u64>,
}

/// One possible explanation of a recording so far: a simulated cluster, and the operations that
/// have led to its state.
#[derive(Clone, Debug)]
pub(super) struct Candidate {
    pub(super) cluster: Cluster,
    /// The node on which the recording was made.
    node: NodeId,
    /// Converts the recording's timestamps to the simulated cluster's time. `None` until the
    /// cluster has been set up to match the first state in the recording.
    offset: Option<TimeOffset>,
    /// The earliest virtual time for the operations that reproduce the next recorded event. It lies
    /// `STEP_GAP` after the cluster has finished reacting to the previous event.
    earliest: Duration,
    /// The nodes that the simulation has cut off from the node on which the recording was made.
    /// Each id maps to the number of the network partition that the node is in.
    separated: BTreeMap<u32, usize>,
    /// How many network partitions this simulation has created so far. It supplies a fresh
    /// partition number for each set of nodes that is cut off, which is stored in `separated`.
    partition_count: usize,
    /// The simulated stand-in for `quorate record`: a votequorum client on the recorded node, whose
    /// notifications are compared with the recording. `None` while that node is down.
    observer: Option<ClientId>,
    /// The operations that produce the state in which the recording begins.
    pub(super) setup: Vec<Operation>,
    /// The scenario steps, such as a kill, by which this simulation reproduces the latest event of
    /// the real node's log. [`archive`](Self::archive) moves them to shared storage after each
    /// event.
    steps: Vec<Step>,
    /// The newest differences between this simulation and the recording. [`archive`](Self::archive)
    /// moves them out after each recorded event.
    deviations: Vec<Deviation>,
    /// The head of a linked list in the shared [`Archive`]: the index of this simulation's newest
    /// entry, or `None` if it has none. The list holds the scenario steps that it has generated for
    /// earlier events of the real node's log, and its differences from that log.
    last_entry: Option<usize>,
    /// How many differences between this simulation and the recording have been moved to the
    /// [`Archive`]. They still count when the candidates are ranked.
    archived_deviations: usize,
    /// How many simulated rings could not be given the sequence number that the real ring had.
    /// Among candidates that reproduce the recording equally well otherwise, the lowest count wins.
    mismatched_rings: usize,
}

impl Candidate {
    /// Creates the starting point for all attempts (candidates) to reproduce a recording: a
    /// simulated cluster with all nodes down and no operations. `node` is the node on which the
    /// recording was made, and `added` lists the nodes that reloads of corosync.conf will add.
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

    /// Returns a score by which the attempts to reproduce a recording are ranked, the lowest being
    /// best. It is the number of differences from the recording, and then the number of rings with
    /// a wrong sequence number.
    pub(super) fn cost(&self) -> (usize, usize) {
        let deviations = self.archived_deviations + self.deviations.len();
        (deviations, self.mismatched_rings)
    }

    /// Returns a summary of each simulated node's state, by which the replay recognizes
    /// explanations that have reached the same state in different ways.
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

    /// Moves this candidate's newest scenario steps, and its newest differences from the recording,
    /// to the `archive` that all candidates share. Also discards its cluster's log. A candidate is
    /// cloned for every cause that is tried, so it must not grow with the recording.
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

    /// Collects from the `archive` all scenario steps by which this candidate reproduces the
    /// recording, and all differences that remain between its simulation and the recording. Both
    /// lists have the oldest first.
    pub(super) fn history(&self, archive: &Archive) -> (Vec<Step>, Vec<Deviation>) {
        let entries = std::iter::successors(self.last_entry, |at| archive.0[*at].parent);
        let entries: Vec<_> = entries.map(|at| &archive.0[at]).collect();
        let entries = entries.iter().rev();
        let steps = entries.clone().flat_map(|entry| entry.steps.clone());
        let deviations = entries.flat_map(|entry| entry.deviations.clone());
        (steps.collect(), deviations.collect())
    }

    /// Tries each plausible cause of the next recorded `event`, such as a kill or a partition, on a
    /// copy of this candidate's simulated cluster, and returns the copies. There is always at least
    /// one. `rest` is the remaining recording, beginning with `event`.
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

    /// Returns what votequorum reports on the simulated counterpart of the recorded node, or `None`
    /// if that node is down.
    fn view(&self) -> Option<View> {
        self.cluster.engine(self.node).map(View::of)
    }

    /// Tries out a guess that `operations` have caused an `event` in a real node's log. Returns a
    /// copy of this simulation in which they have run, and have been added to the generated
    /// scenario.
    ///
    /// They run early enough for their effect to show at the event's time, which `offset` converts
    /// to virtual time. `observation` is what the real node saw. If it is given, the copy notes how
    /// the simulation differs from it.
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
    /// cluster. The caller can then start them early enough to match a real node's log.
    ///
    /// Returns the time until votequorum notifies its client on the node whose log is replayed, and
    /// the sequence number of that node's ring afterwards.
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

    /// Subscribes a simulated client to votequorum's notifications, on the node whose log is being
    /// replayed. `quorate record` did the same on the real node, so the client's notifications can
    /// be compared with those in the log.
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

    /// Compares the simulated node's notifications and votes with those that the real node had in
    /// one recorded change (`observation`), and stores the differences. If the recording has
    /// votequorum's state after that change, also adds a step to the generated scenario that
    /// expects the simulated state.
    fn compare_view(&mut self, event: &RecordedEvent, observation: &Observation) {
        let now = self.cluster.now();
        // Collect the notifications of the client that stands in for `quorate record`, as the same
        // texts that a recording contains.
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
        // Compare them, and the simulated votequorum's state, with the recording.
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
