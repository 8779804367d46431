//! Generates steps as a series of short episodes: a few failures, followed by their repairs.
//!
//! If failures pile up, most of them hit a cluster without quorum, whose programs do nothing. In an
//! episode, failures hit programs that are working. Three rules come from known bugs in programs
//! that use corosync:
//!
//! * Each cluster change starts an exchange of messages, called a round. The next failure is often
//!   aimed at the round, that is, timed to interrupt it.
//! * Nodes tend to return one at a time and in the order in which they failed, so that quorum
//!   depends on a node with stale state.
//! * Most histories end with an aimed failure in a fully repaired cluster, because a further change
//!   would cure a hang.
//!
//! A history with two episodes might be:
//!
//! ```text
//! kill node 3                                    failure
//! pause node 1 at its first multicast            failure, aimed at the round after the kill
//! start node 3                                   repair
//! resume node 1                                  repair
//! power off node 1 at its second multicast       final failure, aimed at the round after that
//! ```

use std::time::Duration;

use quorate_engine::NodeId;
use quorate_scenario::{Operation, Signal, Since, Step, When};

use super::generator::Generator;
use super::history::History;
use super::kind::StepKind;
use super::random_steps::RandomSteps;
use super::state::{PredictedState, victims};

/// The maximum number of draws per step, since a drawn failure may be impossible in the cluster's
/// current state.
const ATTEMPTS: usize = 20;

/// The chance that a history is planned to end with an aimed failure.
const AIMED_ENDING_PERCENT: usize = 85;

/// The chance that a failure is aimed, apart from the final failure.
const FAILURE_IN_ROUND_PERCENT: usize = 55;

/// The chance that an aimed failure of a returning node is of the same kind as the previous
/// failure, such as a second power cut.
const RELAPSE_PERCENT: usize = 25;

/// The chance that a repair waits for an idle cluster instead of getting a random timing.
const REPAIR_WHEN_IDLE_PERCENT: usize = 80;

/// The chance that the next step is a repair when no majority of nodes is connected.
const REPAIR_WITHOUT_MAJORITY_PERCENT: usize = 90;

/// The chance that the next step is a repair if the latest failure was SIGSTOP or a mild fault,
/// such as flow control.
const REPAIR_AFTER_MILD_FAULT_PERCENT: usize = 30;

/// The chance that the next step is a repair if nodes are already lost, but a majority would remain
/// after losing one more.
const REPAIR_BELOW_TOLERANCE_PERCENT: usize = 30;

/// The chance that the next step is a repair when no special case applies.
const REPAIR_PERCENT: usize = 60;

/// The chance that all peers of a returning node fail while the node rejoins.
const LOSS_OF_PEERS_ONE_IN: u64 = 3;

/// The chance that a partition is replaced by a partition with a different majority, instead of
/// healing.
const OTHER_MAJORITY_ONE_IN: u64 = 3;

/// The chance that a repair undoes a random outstanding failure instead of the oldest.
const RANDOM_REPAIR_ONE_IN: u64 = 3;

/// The chance that one step may repair both failures when exactly two are outstanding. With more
/// failures, a step may always repair several.
const JOINT_REPAIR_ONE_IN: u64 = 4;

/// The chance that a failed node is left out of a step that repairs several nodes.
const OMIT_FROM_REPAIR_ONE_IN: u64 = 3;

/// The exchange of messages by which the programs react to the latest step, such as a state
/// transfer after a node returns.
#[derive(Clone, Copy)]
struct Round {
    /// The event that begins the round: a new membership or a `cpg_join`. An aimed failure counts
    /// calls from this event. `None` means that the round begins when the step runs.
    since: Option<Since>,
    /// The node that the latest step brings back into the cluster, if any.
    returning: Option<NodeId>,
}

/// Appends episodes to one history, and tracks the failures that still need a repair.
struct Episodes<'a, 'b> {
    generator: &'a Generator,
    history: &'b mut History,
    random: &'b mut RandomSteps<'a>,
    state: PredictedState,
    /// The operations that undo the outstanding failures, oldest first, with one entry per node
    /// where a failure hit several nodes.
    repairs: Vec<Operation>,
    /// The round that the latest step causes, if any.
    round: Option<Round>,
    last_failure: Option<StepKind>,
    /// The node that the latest failure or repair has affected, or the first node if it has
    /// affected several. After a repair, this tells which node is returning.
    victim: Option<NodeId>,
}

/// Fills a history with episodes. The last episode's repairs are left to the end of the run.
pub(super) fn add_episodes<'a>(
    generator: &'a Generator,
    history: &mut History,
    random: &mut RandomSteps<'a>,
) {
    let state = history.state_after(history.len());
    // If no steps of the user come first, the programs are just starting, and the first failure can
    // interrupt their initial round.
    let round = (history.first_step() == 0).then_some(Round {
        since: None,
        returning: None,
    });
    Episodes {
        generator,
        history,
        random,
        state,
        repairs: Vec::new(),
        round,
        last_failure: None,
        victim: None,
    }
    .fill();
}

impl Episodes<'_, '_> {
    /// Appends failures and repairs. Stops at the limit of steps, or after an aimed failure that is
    /// meant to be the last step.
    fn fill(&mut self) {
        let ends_aimed = self.random.rng.chance(AIMED_ENDING_PERCENT);
        for _ in 0..ATTEMPTS * self.generator.steps {
            let room = self.generator.steps.saturating_sub(self.history.len());
            if room == 0 {
                return;
            }
            // Begin the ending once another failure and its repair would leave no step for the
            // final failure.
            let is_ending = ends_aimed && room < self.repairs.len() + 3;
            let percent = self.repair_percent(is_ending);
            if self.random.rng.chance(percent) {
                self.repair();
            } else if is_ending {
                // An aimed failure ends the history. If none is possible, add an ordinary failure,
                // whose round the next attempt may interrupt.
                if self.silence_coordinator() || self.fail_in_round(true) {
                    return;
                }
                self.fail();
            } else {
                let is_aimed = self.random.rng.chance(FAILURE_IN_ROUND_PERCENT);
                if !(is_aimed && self.fail_in_round(false)) {
                    self.fail();
                }
            }
        }
    }

    /// Returns the chance that the next step is a repair. `is_ending` says that the history is
    /// nearly out of steps. All earlier failures are then repaired first, so that only the final
    /// failure stays in effect.
    fn repair_percent(&self, is_ending: bool) -> usize {
        match self.last_failure {
            _ if self.repairs.is_empty() || self.random.has_plan() => 0,
            _ if is_ending => 100,
            _ if !self.state.has_majority() => REPAIR_WITHOUT_MAJORITY_PERCENT,
            Some(kind) if kind.is_mild_fault() || kind == StepKind::Sigstop => {
                REPAIR_AFTER_MILD_FAULT_PERCENT
            }
            // Repair less often while the cluster can lose another node and keep its majority.
            _ if self.state.is_below_tolerance() => REPAIR_BELOW_TOLERANCE_PERCENT,
            _ => REPAIR_PERCENT,
        }
    }

    /// Appends a step, and updates the outstanding repairs. If `when` is `None`, the timing is
    /// random.
    fn add(&mut self, when: Option<When>, operation: Operation) {
        let rng = &mut self.random.rng;
        let previous = self.history.last_operation();
        let when =
            when.unwrap_or_else(|| self.generator.timing(rng).when(rng, previous, &operation));
        self.state.carry_out(&operation);
        self.state.forget_repaired(&operation);
        self.victim = victims(&operation).first().copied().or(self.victim);
        self.round = self.round_after(&operation);
        // Keep the older repairs in their order. Append the new repairs from a random start, so
        // that any of the nodes that have failed together may return first.
        let due = self.due_repairs();
        self.repairs.retain(|repair| due.contains(repair));
        let mut new = Vec::from_iter(due.into_iter().filter(|it| !self.repairs.contains(it)));
        let first = self.random.rng.below(new.len());
        new.rotate_left(first);
        self.repairs.append(&mut new);
        self.history.steps.push(Step::new(0, when, Some(operation)));
    }

    fn round_after(&self, operation: &Operation) -> Option<Round> {
        // `since` is the event that begins the round, and `returns` says whether the operation
        // brings a node or program back.
        let (since, returns) = match operation {
            Operation::Up(_)
            | Operation::PowerOn(_)
            | Operation::Restart(_)
            | Operation::Resume(_)
            | Operation::Heal => (Some(Since::Membership), true),
            Operation::Kill(_)
            | Operation::Leave(_)
            | Operation::PowerOff(_)
            | Operation::Pause(_)
            | Operation::Partition(_)
            | Operation::Cut(_) => (Some(Since::Membership), false),
            Operation::StartProgram(_) => (Some(Since::Join), true),
            Operation::Signal(sent) => match sent.signal {
                Signal::Kill if self.restart_themselves() => (Some(Since::Join), true),
                Signal::Kill | Signal::Term => (None, false),
                Signal::Stop | Signal::Cont => return None,
            },
            _ => return None,
        };
        Some(Round {
            since,
            returning: if returns { self.victim } else { None },
        })
    }

    /// Returns whether every program restarts by itself after SIGKILL. Clients only drive the test,
    /// and are ignored.
    fn restart_themselves(&self) -> bool {
        let mut programs = self.generator.scenario().programs.iter();
        programs.all(|it| it.is_client || it.restart_after.is_some())
    }

    /// Returns the repairs of all outstanding failures, with one operation per node. Programs that
    /// restart by themselves get no repair.
    fn due_repairs(&self) -> Vec<Operation> {
        let programs = &self.generator.scenario().programs;
        let mut all = Vec::new();
        for mut repair in self.state.repairs(programs, true) {
            let is_needless = matches!(&repair, Operation::StartProgram(target)
                if self.restart_themselves() && !self.state.terminated.contains(&target.node));
            // Take the list of nodes out of the repair, and make a copy of the repair for each
            // node. A repair without such a list stays whole.
            let Some(nodes) = repair.nodes_mut().map(std::mem::take) else {
                all.extend((!is_needless).then_some(repair));
                continue;
            };
            for node in nodes {
                let mut single = repair.clone();
                if let Some(own) = single.nodes_mut() {
                    own.push(node);
                }
                all.push(single);
            }
        }
        all
    }

    /// Tries to add a final failure that keeps the programs' likely coordinator from sending its
    /// first message of the round. The coordinator is the lowest node id in the largest connected
    /// group. Returns whether a failure was added.
    ///
    /// Only histories with an even seed get this ending, and successive even seeds cycle through
    /// `KINDS`. A history has only one final failure, so with random choices a short search would
    /// miss some of these kinds.
    fn silence_coordinator(&mut self) -> bool {
        const KINDS: [StepKind; 4] = [
            StepKind::Pause,
            StepKind::Sigkill,
            StepKind::FlowControl,
            StepKind::PowerOff,
        ];
        // Seeds 0, 2, 4 and 6 get the four kinds in order, and so on.
        let seed = self.history.seed;
        let kind = KINDS[(seed / 2 % 4) as usize];
        if !seed.is_multiple_of(2)
            || !self.generator.kinds().contains(&kind)
            || self.random.has_plan()
        {
            return false;
        }
        let Some(round) = self.round else {
            return false;
        };
        let Some(&node) = self.state.largest_group().first() else {
            return false;
        };
        let Some((kind, operation)) = self.random.aimed_failure(Some(kind), node, &self.state)
        else {
            return false;
        };
        let timing = self.generator.timing(&mut self.random.rng);
        let when = timing.before_first_message(kind, node, round.since);
        self.add(when, operation);
        true
    }

    /// Tries to add an aimed failure, and returns whether it has. `is_last` marks the history's
    /// final step, which is never a loss of a returning node's peers.
    fn fail_in_round(&mut self, is_last: bool) -> bool {
        if self.random.has_plan() {
            return false;
        }
        let Some(round) = self.round else {
            return false;
        };
        let random = &mut *self.random;
        let members = self.state.largest_group();
        let Some(&lowest) = members.first() else {
            return false;
        };
        if round.returning.is_some() {
            // Begin at once, so that the refusals meet the calls by which the returning programs
            // subscribe, and the state transfer of whichever node sends it.
            if let Some((kind, operation)) = random.refusals(&self.state) {
                self.last_failure = Some(kind);
                self.add(Some(When::After(Duration::ZERO)), operation);
                return true;
            }
        }
        let loses_peers = !is_last && random.rng.one_in(LOSS_OF_PEERS_ONE_IN);
        if let Some(node) = round.returning.filter(|_| loses_peers) {
            // Fail all peers, so that the returning node must take over before it has their state.
            if let Some((kind, operation)) = random.loss_of_peers(node, &self.state) {
                self.add_in_round(round, node, kind, operation);
                return true;
            }
        }
        // Half of the failures hit the lowest id, which programs commonly make their coordinator.
        // A further 30 percent hit the returning node, if there is one.
        let percentile = random.rng.below(100_u32);
        let node = match round.returning {
            _ if percentile < 50 => lowest,
            Some(returning) if percentile < 80 => returning,
            _ => random.rng.pick(&members),
        };
        // A node that has just recovered often fails again in the same way.
        let relapses = Some(node) == round.returning && random.rng.chance(RELAPSE_PERCENT);
        let mut wanted_kind = if relapses { self.last_failure } else { None };
        for _ in 0..ATTEMPTS {
            if let Some((kind, operation)) = random.aimed_failure(wanted_kind, node, &self.state) {
                self.add_in_round(round, node, kind, operation);
                return true;
            }
            // Only the first attempt repeats the previous kind.
            wanted_kind = None;
        }
        false
    }

    /// Adds a failure that is timed at a call or event of `node` in `round`.
    fn add_in_round(&mut self, round: Round, node: NodeId, kind: StepKind, operation: Operation) {
        let rng = &mut self.random.rng;
        let timing = self.generator.timing(rng);
        let when = timing.when_in_round(rng, kind, node, round.since);
        self.last_failure = Some(kind);
        self.add(Some(when), operation);
    }

    /// Adds a failure that is not aimed, or nothing if the drawn failure is impossible.
    fn fail(&mut self) {
        let drawn = self.random.next_failure(self.last_failure, &self.state);
        let Some((kind, operation)) = drawn else {
            return;
        };
        let is_unnoticed = self
            .round
            .is_some_and(|round| round.returning.is_none() && round.since.is_some());
        // Sometimes fail before the cluster has detected the previous failure, so that both
        // failures cause a single membership change.
        let follows_at_once = self.random.rng.below(100_u32) < 40;
        let when = (follows_at_once && is_unnoticed).then_some(When::After(Duration::ZERO));
        self.last_failure = kind;
        self.add(when, operation);
    }

    /// Appends a step that undoes an earlier failure, usually the oldest that is still in effect.
    /// Sometimes a network partition is replaced by another partition instead of healing.
    fn repair(&mut self) {
        if self.repairs == [Operation::Heal]
            && self.random.rng.one_in(OTHER_MAJORITY_ONE_IN)
            && let Some(partition) = self.random.other_majority(&self.state)
        {
            return self.add(Some(When::Idle), partition);
        }
        let rng = &mut self.random.rng;
        let at = if rng.one_in(RANDOM_REPAIR_ONE_IN) {
            rng.below(self.repairs.len())
        } else {
            0
        };
        let mut repair = self.repairs.remove(at);
        let is_joint = self.repairs.len() > 1 || rng.one_in(JOINT_REPAIR_ONE_IN);
        if is_joint {
            // Repair several nodes in one step, because separate repairs would use up the step
            // limit.
            let key = repair.key();
            if let Some(nodes) = repair.nodes_mut() {
                for alike in self.repairs.iter().filter(|other| other.key() == key) {
                    let is_omitted = rng.one_in(OMIT_FROM_REPAIR_ONE_IN);
                    if !is_omitted {
                        nodes.extend(victims(alike));
                    }
                }
                nodes.sort_unstable();
            }
        }
        // Usually delay the repair until the cluster is idle and has noticed the previous step.
        let when = rng.chance(REPAIR_WHEN_IDLE_PERCENT).then_some(When::Idle);
        self.add(when, repair);
    }
}
