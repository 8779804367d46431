//! Expands a candidate into its successors: one for each combination of operations that could have
//! caused the next recorded observation.
//!
//! A *candidate* is a simulated cluster with the operations that explain a recording so far. An
//! *observation* is what the recorded node has seen of one change, and its *view* is votequorum's
//! state afterwards. In all functions, `rest` is the remaining recording, which shows whether lost
//! nodes return.
//!
//! For example, node 1 observes that its ring {1, 2, 3} has become {1, 2}, and node 3 returns
//! later. One successor kills node 3, and another partitions it off. Both are simulated, and the
//! later observations show which fits better.

use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::{NodeId, NodeState};
use quorate_scenario::{DaemonState, Key, Operation, RingSeq};

use super::{Candidate, TimeOffset};
use crate::node::ids;
use crate::replay::causes;
use crate::replay::events::{Observation, RecordedEvent};

impl Candidate {
    /// Sets up the cluster to match the first observation of a recording. Returns one candidate for
    /// each guess at how that state came about.
    ///
    /// The recorded node may know nodes that are not members. They must have run before, and have
    /// then been killed or cut off.
    pub(super) fn begin(
        &self,
        event: &RecordedEvent,
        observation: &Observation,
        rest: &[RecordedEvent],
    ) -> Vec<Self> {
        let known = observation.nodes().iter().map(|node| node.id);
        let members: BTreeSet<u32> = observation.members.iter().copied().collect();
        let all: BTreeSet<u32> = known.chain(members.iter().copied()).collect();
        let lost = all.difference(&members).copied().collect();
        let mut candidates = Vec::new();
        for loss in causes::node_losses(&lost, rest) {
            candidates.extend(self.begin_with(&loss, &all, false, (event, observation)));
            if !lost.is_empty() {
                candidates.extend(self.begin_with(&loss, &all, true, (event, observation)));
            }
        }
        if candidates.is_empty() {
            candidates.push(self.clone());
        }
        candidates
    }

    /// Sets up the cluster for one guess at why nodes are missing from the first observation:
    /// starts the nodes `all`, and then kills or cuts off some as `loss` describes. Returns one
    /// candidate for each way to reach the observed votes.
    ///
    /// With `early`, the nodes' votes are set before that loss, so that the missing nodes can have
    /// changed votes too.
    fn begin_with(
        &self,
        loss: &causes::NodeLoss,
        all: &BTreeSet<u32>,
        early: bool,
        (event, observation): (&RecordedEvent, &Observation),
    ) -> Vec<Self> {
        let mut start = self.clone();
        start.prepare(&[Operation::Up(ids(all))]);
        if early {
            let view = start.view();
            let votes = view.map(|view| causes::set_votes(self.node, &view, observation));
            start.prepare(&votes.unwrap_or_default());
        }
        let lose_nodes = start.lose_nodes(loss);
        start.prepare(&lose_nodes);
        let Some(view) = start.view() else {
            return Vec::new();
        };
        // If the recorded ring has a higher sequence number, run the setup again with a raised one.
        let simulated_seq = start
            .cluster
            .engine(self.node)
            .map_or(0, |engine| engine.ring().seq);
        let recorded_seq = observation.ring_seq.unwrap_or(0);
        let seq = recorded_seq.saturating_sub(simulated_seq);
        if seq > 0 {
            // A higher initial sequence number raises all later ones by the same amount.
            let operations = std::mem::take(&mut start.setup);
            start.cluster = self.cluster.clone();
            let node = self.node;
            start.prepare(&[Operation::RingSeq(RingSeq { node, seq })]);
            start.prepare(&operations);
        }
        let candidates = causes::votes(self.node, &view, observation).into_iter();
        let candidates = candidates.map(|votes| {
            let mut candidate = start.clone();
            candidate.prepare(&votes);
            candidate.prepare(&causes::devices(&view, observation));
            candidate.observe();
            let simulated = candidate.cluster.now();
            let recorded = event.at;
            candidate.offset = Some(TimeOffset {
                recorded,
                simulated,
            });
            candidate.compare_view(event, observation);
            candidate
        });
        candidates.collect()
    }

    /// Applies `operations`, and after each runs the cluster until it is quiescent. Also appends
    /// them to the scenario's setup, which produces the state in which the recording begins.
    fn prepare(&mut self, operations: &[Operation]) {
        for operation in operations {
            // An error needs no report here, because a node that does not start causes a deviation.
            let _ = self.cluster.operate(operation);
            self.cluster.run_until_quiescent();
            self.setup.push(operation.clone());
        }
    }

    /// Reproduces a restart of corosync on the recorded node. Other nodes may have been lost or
    /// have returned while it was down, so one candidate is returned for each way in which that can
    /// have happened.
    pub(super) fn observe_start(
        &self,
        offset: TimeOffset,
        (event, observation): (&RecordedEvent, &Observation),
        rest: &[RecordedEvent],
    ) -> Vec<Self> {
        let members: BTreeSet<u32> = observation.members.iter().copied().collect();
        let is_up_here = |node: &NodeId| {
            *node != self.node
                && self.cluster.daemon_state(*node) == Some(DaemonState::Up)
                && !self.separated.contains_key(&node.0)
        };
        let up = self.cluster.nodes().filter(is_up_here).map(|node| node.0);
        let lost = up.filter(|node| !members.contains(node)).collect();
        let candidates = causes::node_losses(&lost, rest).into_iter().map(|loss| {
            let mut candidate = self.clone();
            let mut operations = candidate.change(&loss, &members);
            if candidate.cluster.daemon_state(candidate.node) == Some(DaemonState::Down) {
                // The recorded node starts last, together with any other nodes that start.
                match operations.last_mut() {
                    Some(Operation::Up(nodes)) if nodes.contains(&self.node) => {}
                    Some(Operation::Up(nodes)) => nodes.push(self.node),
                    _ => operations.push(Operation::Up(vec![self.node])),
                }
            }
            candidate.perform(offset, event, operations, Some(observation))
        });
        candidates.collect()
    }

    /// Returns one candidate for each set of operations that could have caused the observed change
    /// of ring, quorum or votes, with those operations applied.
    pub(super) fn observe_change(
        &self,
        offset: TimeOffset,
        (event, observation): (&RecordedEvent, &Observation),
        rest: &[RecordedEvent],
    ) -> Vec<Self> {
        // The change may have happened without an operation: by a timer of votequorum, or a clean
        // stop.
        let mut alone = self.clone();
        alone
            .cluster
            .run_until(self.earliest.max(offset.simulated(event.at)));
        let Some(view) = alone.view() else {
            return vec![self.perform(offset, event, Vec::new(), Some(observation))];
        };
        // Collect the causes that the observation shows directly: clean stops, changes of quorum
        // devices, and restarts.
        let before: BTreeSet<u32> = view.members.iter().copied().collect();
        let members: BTreeSet<u32> = observation.members.iter().copied().collect();
        let is_up = |node: u32| self.cluster.daemon_state(NodeId(node)) == Some(DaemonState::Up);
        let was_leaving = |node: &u32| {
            let state = view.nodes.iter().find(|known| known.id == *node);
            state.is_some_and(|known| known.state == NodeState::Leaving.code())
        };
        let leaving = observation.leaving().into_iter();
        let leaving: BTreeSet<u32> = leaving
            .filter(|node| is_up(*node) && !was_leaving(node))
            .collect();
        let devices = causes::devices(&view, observation);
        let is_other = |node: &u32| is_up(*node) && *node != self.node.0 && before.contains(node);
        let restarted = BTreeSet::from_iter(observation.restarted.iter().copied().filter(is_other));
        let restart =
            Vec::from_iter((!restarted.is_empty()).then(|| Operation::Restart(ids(&restarted))));
        // If the members are unchanged, the causes can only be restarts, a forced ring, votes and
        // quorum devices.
        if before == members && leaving.is_empty() {
            let mut rings = vec![restart.clone()];
            // A ring of the same nodes, none of which has restarted, follows a lost token.
            if observation.ring_seq.is_some() && restart.is_empty() {
                let gather = Key::new(self.node, "runtime.force_gather", Some("yes"));
                rings.push(vec![Operation::SetKey(gather)]);
            }
            let votes = causes::votes(self.node, &view, observation);
            // Combine one cause of the ring with each guess at the votes, and add `devices`.
            let with_votes = |ring: &Vec<Operation>| {
                Vec::from_iter(
                    votes
                        .iter()
                        .map(|votes| [&ring[..], votes, &devices].concat()),
                )
            };
            return rings
                .iter()
                .flat_map(with_votes)
                .map(|candidate| self.perform(offset, event, candidate, Some(observation)))
                .collect();
        }
        // Otherwise try each way in which the missing members can have been lost.
        let lost = before
            .difference(&members)
            .filter(|node| !leaving.contains(node));
        let lost = lost.copied().collect();
        let candidates = causes::node_losses(&lost, rest).into_iter().map(|loss| {
            let mut candidate = self.clone();
            let mut operations = restart.clone();
            if !leaving.is_empty() {
                operations.push(Operation::Leave(ids(&leaving)));
            }
            operations.extend(candidate.change(&loss, &members));
            operations.extend(devices.clone());
            candidate.perform(offset, event, operations, Some(observation))
        });
        candidates.collect()
    }

    /// Returns the operations that give the recorded node a ring of exactly `members`.
    ///
    /// They kill and cut off nodes as `loss` describes, reconnect the members that were cut off,
    /// and start the members that are down. Also updates `separated`.
    fn change(&mut self, loss: &causes::NodeLoss, members: &BTreeSet<u32>) -> Vec<Operation> {
        let separated = self.separated.clone();
        self.separated.retain(|node, _| !members.contains(node));
        let mut operations = self.lose_nodes(loss);
        // If nodes are newly cut off, the partition from `lose_nodes` also reconnects the members.
        if self.separated != separated && loss.cut.is_empty() {
            operations.push(self.partition());
        }
        let down = |node: &u32| self.cluster.daemon_state(NodeId(*node)) == Some(DaemonState::Down);
        let start: BTreeSet<u32> = members.iter().copied().filter(down).collect();
        if !start.is_empty() {
            operations.push(Operation::Up(ids(&start)));
        }
        operations
    }

    /// Returns the kill and the partition that cause `loss`, and adds the nodes that it cuts off to
    /// `separated`.
    pub(super) fn lose_nodes(&mut self, loss: &causes::NodeLoss) -> Vec<Operation> {
        let mut operations = Vec::new();
        if !loss.killed.is_empty() {
            operations.push(Operation::Kill(ids(&loss.killed)));
        }
        for part in &loss.cut {
            self.partition_count += 1;
            self.separated
                .extend(part.iter().map(|&node| (node, self.partition_count)));
        }
        if !loss.cut.is_empty() {
            operations.push(self.partition());
        }
        operations
    }

    /// Returns the operation that cuts the nodes in `separated` off from the recorded node, or
    /// `Heal` if there are none.
    fn partition(&self) -> Operation {
        let mut groups: BTreeMap<usize, Vec<NodeId>> = BTreeMap::new();
        for (&node, &part) in &self.separated {
            groups.entry(part).or_default().push(NodeId(node));
        }
        if groups.is_empty() {
            return Operation::Heal;
        }
        Operation::Partition(groups.into_values().collect())
    }
}
