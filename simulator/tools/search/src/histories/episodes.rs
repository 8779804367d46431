//! Histories that are a series of short episodes: a few failures, and then their repairs.
//!
//! Where failures pile up, most of them hit a cluster without quorum, whose programs do nothing. In an episode they hit
//! programs that work. Three habits come from the bugs that programs on corosync have had:
//!
//! * Each change begins a round of messages, at which the next failure is often aimed.
//! * Nodes come back one at a time, mostly the first to fail first, so that a node with old state is needed for quorum.
//! * Most histories end with an aimed failure in a whole cluster, because a further change would cure a hang.

use std::time::Duration;

use quorate_engine::NodeId;
use quorate_scenario::{Operation, Signal, Since, Step, When};

use super::generate::Generator;
use super::history::History;
use super::kind::StepKind;
use super::random_steps::RandomSteps;
use super::state::{State, victims};

/// How often a failure is drawn again if it is not possible.
const ATTEMPTS: usize = 20;

/// The round of messages that the last step causes.
#[derive(Clone, Copy)]
struct Round {
    since: Option<Since>,
    /// The node that comes back, if one does.
    returning: Option<NodeId>,
}

struct Episodes<'a, 'b> {
    generator: &'a Generator,
    history: &'b mut History,
    random: &'b mut RandomSteps<'a>,
    state: State,
    /// What undoes the failures so far, for one node each; the oldest first.
    repairs: Vec<Operation>,
    round: Option<Round>,
    /// The kind and the node of the last failure.
    last: Option<StepKind>,
    victim: Option<NodeId>,
}

/// Fills a history with episodes. The repairs of the last one are left to the run.
pub(super) fn add_episodes<'a>(
    generator: &'a Generator,
    history: &mut History,
    random: &mut RandomSteps<'a>,
) {
    let state = history.state_after(history.len());
    // Unless the scenario has steps of its own, all programs start now.
    let round = (history.first_step() == 0).then_some(Round {
        since: None,
        returning: None,
    });
    let (repairs, last, victim) = (Vec::new(), None, None);
    Episodes {
        generator,
        history,
        random,
        state,
        repairs,
        round,
        last,
        victim,
    }
    .fill();
}

impl Episodes<'_, '_> {
    fn fill(&mut self) {
        let ends_aimed = self.random.rng.chance(85);
        for _ in 0..ATTEMPTS * self.generator.steps {
            let room = self.generator.steps.saturating_sub(self.history.len());
            if room == 0 {
                return;
            }
            // A further failure and its repair would leave no room for the last one.
            let is_ending = ends_aimed && room < self.repairs.len() + 3;
            let percent = match self.last {
                _ if self.repairs.is_empty() || self.random.has_plan() => 0,
                _ if is_ending => 100,
                _ if !self.state.has_majority() => 90,
                Some(kind) if kind.is_handicap() || kind == StepKind::Sigstop => 30,
                // A large cluster has not reached what it tolerates.
                _ if self.state.is_below_tolerance() => 30,
                _ => 60,
            };
            if self.random.rng.chance(percent) {
                self.repair();
            } else if is_ending && self.silence_coordinator() {
                return;
            } else if !(is_ending || self.random.rng.chance(55)) || !self.fail_in_round(is_ending) {
                self.fail();
            } else if is_ending {
                return;
            }
        }
    }

    /// Without a time, the step gets a random one.
    fn add(&mut self, when: Option<When>, operation: Operation) {
        let (rng, previous) = (&mut self.random.rng, self.history.steps.last());
        let previous = previous.and_then(|step| step.operation.as_ref());
        let when =
            when.unwrap_or_else(|| self.generator.timing(rng).when(rng, previous, &operation));
        self.state.carry_out(&operation);
        self.state.forget_repaired(&operation);
        self.victim = victims(&operation).first().copied().or(self.victim);
        self.round = self.round_after(&operation);
        let due = self.due_repairs();
        self.repairs.retain(|repair| due.contains(repair));
        let mut new = Vec::from_iter(due.into_iter().filter(|it| !self.repairs.contains(it)));
        let first = self.random.rng.below(new.len());
        new.rotate_left(first);
        self.repairs.append(&mut new);
        self.history.steps.push(Step::new(0, when, Some(operation)));
    }

    fn round_after(&self, operation: &Operation) -> Option<Round> {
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

    fn restart_themselves(&self) -> bool {
        let mut programs = self.generator.scenario().programs.iter();
        programs.all(|it| it.is_client || it.restart_after.is_some())
    }

    fn due_repairs(&self) -> Vec<Operation> {
        let mut all = Vec::new();
        for mut repair in self
            .state
            .repairs(&self.generator.scenario().programs, true)
        {
            let is_needless = matches!(&repair, Operation::StartProgram(target)
                if self.restart_themselves() && !self.state.terminated.contains(&target.node));
            let Some(nodes) = repair.nodes_mut().map(std::mem::take) else {
                all.extend((!is_needless).then_some(repair));
                continue;
            };
            for node in nodes {
                let mut single = repair.clone();
                single
                    .nodes_mut()
                    .into_iter()
                    .for_each(|own| own.push(node));
                all.push(single);
            }
        }
        all
    }

    /// With every other seed, keeps the lowest node from opening the round, and returns whether it has. Only one failure can
    /// be the last, so consecutive seeds take the ways to do that in turn: by chance a short search would miss some.
    fn silence_coordinator(&mut self) -> bool {
        const KINDS: [StepKind; 4] = [
            StepKind::Pause,
            StepKind::Sigkill,
            StepKind::FlowControl,
            StepKind::PowerOff,
        ];
        let seed = self.history.seed;
        let kind = KINDS[(seed / 2 % 4) as usize];
        let is_due =
            seed % 2 == 0 && self.generator.kinds().contains(&kind) && !self.random.has_plan();
        let (true, Some(round), Some(&node)) =
            (is_due, self.round, self.state.largest_group().first())
        else {
            return false;
        };
        let Some((kind, operation)) = self.random.aimed_failure(Some(kind), node, &self.state)
        else {
            return false;
        };
        let when = self
            .generator
            .timing(&mut self.random.rng)
            .before_first_message(kind, node, round.since);
        self.add(when, operation);
        true
    }

    /// Adds a failure within the round that the last step causes, and returns whether there is one.
    fn fail_in_round(&mut self, is_last: bool) -> bool {
        let (Some(round), false) = (self.round, self.random.has_plan()) else {
            return false;
        };
        let (random, members) = (&mut *self.random, self.state.largest_group());
        let Some(&lowest) = members.first() else {
            return false;
        };
        if let (Some(node), true) = (round.returning, !is_last && random.rng.one_in(3)) {
            // It has to take over before it has learned what the others know.
            if let Some((kind, operation)) = random.loss_of_peers(node, &self.state) {
                self.add_in_round(round, node, kind, operation);
                return true;
            }
        }
        let node = match (random.rng.below(100_u32), round.returning) {
            // Programs commonly let it coordinate the round.
            (0..50, _) => lowest,
            (50..80, Some(returning)) => returning,
            _ => random.rng.pick(&members),
        };
        // What has failed once often fails again as soon as it is back.
        let relapses = Some(node) == round.returning && random.rng.chance(25);
        let mut again = if relapses { self.last } else { None };
        let mut drawn =
            (0..ATTEMPTS).filter_map(|_| random.aimed_failure(again.take(), node, &self.state));
        let Some((kind, operation)) = drawn.next() else {
            return false;
        };
        self.add_in_round(round, node, kind, operation);
        true
    }

    /// The failure is timed by what `node` does.
    fn add_in_round(&mut self, round: Round, node: NodeId, kind: StepKind, operation: Operation) {
        let rng = &mut self.random.rng;
        let when = self
            .generator
            .timing(rng)
            .in_round(rng, kind, node, round.since);
        self.last = Some(kind);
        self.add(Some(when), operation);
    }

    fn fail(&mut self) {
        let Some((kind, operation)) = self.random.next_failure(self.last, &self.state) else {
            return;
        };
        let is_unnoticed = self
            .round
            .is_some_and(|round| round.returning.is_none() && round.since.is_some());
        let when = match self.random.rng.below(100_u32) {
            // Both failures become one change.
            0..40 if is_unnoticed => Some(When::After(Duration::ZERO)),
            _ => None,
        };
        self.last = kind;
        self.add(when, operation);
    }

    fn repair(&mut self) {
        if self.repairs == [Operation::Heal] && self.random.rng.one_in(3) {
            if let Some(partition) = self.random.other_majority(&self.state) {
                return self.add(Some(When::Idle), partition);
            }
        }
        let rng = &mut self.random.rng;
        let at = if rng.one_in(3) {
            rng.below(self.repairs.len())
        } else {
            0
        };
        let mut repair = self.repairs.remove(at);
        if self.repairs.len() > 1 || rng.one_in(4) {
            // Many single repairs would use up the steps.
            let key = repair.key();
            let alike = self
                .repairs
                .iter()
                .filter(|it| it.key() == key && !rng.one_in(3));
            if let Some(nodes) = repair.nodes_mut() {
                nodes.extend(alike.flat_map(victims));
                nodes.sort_unstable();
            }
        }
        // Mostly the others have noticed the last step.
        let when = rng.chance(80).then_some(When::Idle);
        self.add(when, repair);
    }
}
