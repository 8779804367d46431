//! Generates random histories.

use std::sync::Arc;
use std::time::Duration;

use quorate_conf::Transport;
use quorate_engine::NodeId;
use quorate_ipc::Service;
use quorate_random::Rng;
use quorate_scenario::fault::Function;
use quorate_scenario::{
    ClockStep, Coverage, Cut, DaemonState, DiskError, Errno, ExpectedVotes, FlowControl, Losses,
    Offset, Operation, Program, RingSeq, Signal, Signalling, Step, Votes,
};

use super::base::BaseScenario;
use super::faults;
use super::history::History;
use super::kind::StepKind;
use super::state::{State, programs_on, start_programs, thaw};
use super::timing::Timing;

/// More than there are kinds of failures.
const ALL_FAILURES: usize = 16;

/// The sizes of steps of a date, in milliseconds: below and above common timeouts, and a wrong time zone.
const CLOCK_STEPS: [i64; 6] = [500, 5000, 30_000, 60_000, 600_000, 7_200_000];

/// A generator of random histories.
#[derive(Clone, Debug)]
pub struct Generator {
    base: Arc<BaseScenario>,
    kinds: Vec<StepKind>,
    steps: usize,
    /// The functions that programs call; the more often, the more often they are listed.
    functions: Vec<Function>,
    /// The services that they connect to.
    services: Vec<Service>,
    is_for_real_daemons: bool,
}

impl Generator {
    /// Adds up to `steps` steps of these kinds to a scenario. With administrative changes,
    /// violations of invariants are permitted by default: lower expected votes in one partition
    /// make two partitions quorate.
    #[must_use]
    pub fn new(mut base: BaseScenario, kinds: &[StepKind], steps: usize) -> Self {
        if !base.has_safe_votes && kinds.iter().any(|kind| kind.changes_votes()) {
            base.allow_violations();
        }
        Generator {
            base: Arc::new(base),
            kinds: kinds.to_vec(),
            steps,
            functions: Vec::new(),
            services: Vec::new(),
            is_for_real_daemons: false,
        }
    }

    /// The scenario to which it adds steps.
    #[must_use]
    pub fn scenario(&self) -> &quorate_scenario::Scenario {
        self.base.scenario()
    }

    /// Times all steps by the clock, and also cuts a node from only some of the others.
    pub fn use_real_daemons(&mut self) {
        self.is_for_real_daemons = true;
    }

    /// Takes what programs did in [the history without steps](Self::nothing). Steps wait for the functions that they
    /// called there, and hold the events of their services.
    pub fn learn(&mut self, coverage: &Coverage) {
        for (name, times) in &coverage.calls.0 {
            let Some(function) = Function::named(name) else {
                continue;
            };
            // Only the order of magnitude counts, which stays if threads race.
            let weight = match *times / self.base.scenario().config.nodes().len().max(1) as u64 {
                _ if !function.has_reply() => 8,
                0..10 => 1,
                _ => 4,
            };
            self.functions.extend(std::iter::repeat_n(function, weight));
            self.services
                .extend(function.connects().then_some(function.service));
        }
    }

    /// Its kinds of steps.
    #[must_use]
    pub fn kinds(&self) -> &[StepKind] {
        &self.kinds
    }

    /// The names in [`History::operations`] that its kinds of steps stand for.
    pub fn operations(&self) -> impl Iterator<Item = String> {
        self.kinds.iter().map(|kind| match kind {
            StepKind::Fault => "fault_on".to_owned(),
            kind => kind.to_string(),
        })
    }

    /// The history without random steps.
    #[must_use]
    pub fn nothing(&self) -> History {
        History {
            base: Arc::clone(&self.base),
            seed: self.base.scenario().seed,
            stalls: false,
            losses: None,
            steps: Vec::new(),
        }
    }

    /// The history of a seed, which is also the cluster's seed.
    #[must_use]
    pub fn history(&self, seed: u64) -> History {
        let scenario = self.base.scenario();
        let mut random = RandomSteps {
            rng: Rng::new(seed),
            programs: &scenario.programs,
            services: &self.services,
            is_swarm: scenario.options.swarm,
            cuts_partly: self.is_for_real_daemons,
            cuts_one_way: self.is_for_real_daemons
                || scenario.config.transport() == Transport::Knet,
            target: None,
            keeps_target: false,
            all_kinds: &self.kinds,
            has_raised_ring: false,
        };
        let (mut kinds, mut timing) = (self.kinds.clone(), Timing::BY_CLOCK);
        if scenario.options.swarm {
            kinds = random.swarm(&kinds);
        }
        if scenario.options.swarm && !self.is_for_real_daemons {
            let totem = scenario.config.timing();
            timing = Timing::draw(
                &mut random.rng,
                &self.functions,
                totem.token + totem.consensus,
            );
        }
        let mut history = self.nothing();
        let loses_writes = self.kinds.contains(&StepKind::LoseWrites) || history.loses_writes();
        timing.aims_at_syncs = loses_writes && scenario.options.swarm;
        // TOML's integers are signed.
        history.seed = seed >> 1;
        // In half of the histories: other bugs need programs to be quick.
        history.stalls =
            scenario.options.lockstep && !self.is_for_real_daemons && Rng::new(!seed).one_in(2);
        let mut state = self.base.state();
        let steps = 1 + random.rng.below(self.steps.max(1));
        let mut last_kind = None;
        // Some kinds of steps may not be possible.
        for _ in 0..100 * steps {
            if history.steps.len() == steps {
                break;
            }
            let kind = random.next_kind(&kinds, last_kind);
            let operation = kind.and_then(|kind| random.operation(kind, &state));
            if let Some(operation) = operation.and_then(|operation| state.possible(&operation)) {
                let previous = history
                    .steps
                    .last()
                    .and_then(|step| step.operation.as_ref());
                let when = timing.when(&mut random.rng, previous, &operation);
                state.carry_out(&operation);
                history.steps.push(Step::new(0, when, Some(operation)));
                last_kind = kind;
            }
        }
        let cuts_power = |step: &Step| matches!(step.operation, Some(Operation::PowerOff(_)));
        let mut steps = scenario.steps.iter().chain(&history.steps);
        if loses_writes && steps.any(cuts_power) && !history.loses_writes() {
            history.losses = Some(Losses::All(true));
        }
        history.possible()
    }
}

struct RandomSteps<'a> {
    rng: Rng,
    /// The kinds of the search, of which a history of a swarm has only some.
    all_kinds: &'a [StepKind],
    programs: &'a [Program],
    services: &'a [Service],
    is_swarm: bool,
    /// Which cuts the daemons can do.
    cuts_partly: bool,
    cuts_one_way: bool,
    /// The node that the last step chose.
    target: Option<NodeId>,
    /// Whether the next step chooses it again.
    keeps_target: bool,
    has_raised_ring: bool,
}

impl RandomSteps<'_> {
    fn one<T: Copy>(&mut self, list: &[T]) -> Option<T> {
        list.get(self.rng.below(list.len())).copied()
    }

    fn kind(&mut self, kinds: &[StepKind]) -> Option<StepKind> {
        let total: u64 = kinds.iter().map(|kind| kind.weight()).sum();
        let mut left = self.rng.below(total);
        kinds.iter().copied().find(|kind| {
            let found = left < kind.weight();
            left = left.saturating_sub(kind.weight());
            found
        })
    }

    /// The kinds of one history: a few failures, sometimes all, and each handicap in every third history.
    fn swarm(&mut self, kinds: &[StepKind]) -> Vec<StepKind> {
        let is_failure = |kind: &StepKind| *kind != StepKind::Up && !kind.is_handicap();
        let (mut failures, mut chosen): (Vec<_>, Vec<_>) =
            kinds.iter().copied().partition(is_failure);
        chosen.retain(|kind| *kind == StepKind::Up || failures.is_empty() || self.rng.one_in(3));
        // The user has asked for these by name, or for all.
        let asked = kinds.iter().filter(|kind| kind.concerns_machine());
        let count = asked.clone().count() as u64;
        chosen.extend(asked.filter(|_| self.rng.below(count + 2) < 2));
        // A lease by the date fails on a node that is frozen while its date steps.
        if chosen.contains(&StepKind::ClockStep)
            && failures.contains(&StepKind::Pause)
            && self.rng.one_in(2)
        {
            chosen.push(StepKind::Pause);
        }
        failures.retain(|kind| !matches!(kind, StepKind::DiskError | StepKind::ClockStep));
        for _ in 0..self.rng.pick(&[1, 1, 2, 2, 2, 3, 4, ALL_FAILURES]) {
            failures.retain(|kind| !chosen.contains(kind));
            chosen.extend(self.kind(&failures));
        }
        chosen
    }

    /// The kind of the next step. In a history of a swarm the ring number is raised first, so that the following rings pass
    /// 2^32, and a handicap is seldom followed by another.
    fn next_kind(&mut self, kinds: &[StepKind], previous: Option<StepKind>) -> Option<StepKind> {
        if self.is_swarm && !self.has_raised_ring && kinds.contains(&StepKind::RingSeq) {
            return Some(StepKind::RingSeq);
        }
        // A wrong date matters most from the start, and while a node has no contact with the others.
        let is_aimed = previous.is_none_or(|kind| {
            matches!(
                kind,
                StepKind::Pause | StepKind::Sigstop | StepKind::Partition
            )
        });
        if self.is_swarm && is_aimed && kinds.contains(&StepKind::ClockStep) && self.rng.one_in(2) {
            self.keeps_target = true;
            return Some(StepKind::ClockStep);
        }
        // What a failing disk has done shows when its program reads the files again.
        let restarts = [StepKind::Sigkill, StepKind::PowerOff].into_iter();
        let restarts = Vec::from_iter(restarts.filter(|kind| self.all_kinds.contains(kind)));
        if previous == Some(StepKind::DiskError) && !restarts.is_empty() && self.rng.one_in(3) {
            self.keeps_target = true;
            return self.one(&restarts);
        }
        let kind = self.kind(kinds)?;
        let repeats = kind.is_handicap() && previous.is_some_and(StepKind::is_handicap);
        (!(self.is_swarm && repeats) || self.rng.one_in(4)).then_some(kind)
    }

    /// One of these nodes. Failures often hit the same node again, while it recovers.
    fn node(&mut self, nodes: &[NodeId]) -> Option<NodeId> {
        let again = self
            .target
            .filter(|node| self.is_swarm && nodes.contains(node));
        let is_kept = std::mem::take(&mut self.keeps_target);
        let node = match again {
            Some(again) if is_kept || self.rng.chance(35) => again,
            _ => self.one(nodes)?,
        };
        self.target = Some(node);
        Some(node)
    }

    /// One of these nodes, sometimes several or all.
    fn some(&mut self, nodes: &[NodeId]) -> Option<Vec<NodeId>> {
        let first = self.node(nodes)?;
        let percent = match self.rng.below(8_usize) {
            0 if self.is_swarm => 100,
            0 | 1 => 50,
            _ => 0,
        };
        let chosen = nodes.iter().copied();
        Some(
            chosen
                .filter(|node| *node == first || self.rng.chance(percent))
                .collect(),
        )
    }

    /// Whether to undo a failure of these nodes, not to cause another one.
    fn undoes(&mut self, failed: &[NodeId]) -> bool {
        !failed.is_empty() && !self.rng.one_in(3)
    }

    fn operation(&mut self, kind: StepKind, state: &State) -> Option<Operation> {
        let up = state.nodes_in(DaemonState::Up);
        let paused = state.nodes_in(DaemonState::Paused);
        let [off, frozen, ended] = [&state.powered_off, &state.frozen, &state.ended]
            .map(|nodes| Vec::from_iter(nodes.iter().copied()));
        Some(match kind {
            StepKind::Up => Operation::Up(self.some(&state.nodes_in(DaemonState::Down))?),
            StepKind::Kill => Operation::Kill(self.some(&up)?),
            StepKind::Leave => Operation::Leave(vec![self.node(&up)?]),
            StepKind::Restart => Operation::Restart(vec![self.node(&up)?]),
            StepKind::Pause if self.undoes(&paused) => Operation::Resume(vec![self.node(&paused)?]),
            StepKind::Pause => Operation::Pause(vec![self.node(&up)?]),
            StepKind::Partition | StepKind::Cut if state.partitioned && !self.rng.one_in(3) => {
                Operation::Heal
            }
            StepKind::Partition => self.partition(&state.all())?,
            StepKind::Cut => self.cut(state.all())?,
            _ if kind.requires_programs() && self.programs.is_empty() => return None,
            StepKind::PowerOff | StepKind::LoseWrites if self.undoes(&off) => {
                Operation::PowerOn(self.some(&off)?)
            }
            // A replicated service repairs the losses of a few nodes.
            StepKind::LoseWrites if self.rng.one_in(3) => Operation::PowerOff(state.powered()),
            StepKind::PowerOff | StepKind::LoseWrites => {
                Operation::PowerOff(self.some(&state.powered())?)
            }
            StepKind::DiskError => Operation::DiskError(DiskError {
                node: self.node(&state.powered())?,
                error: self.rng.pick(&[Errno::NoSpace, Errno::Io]),
                time: Duration::from_millis(self.rng.pick(&[50, 2000, 5000, 12_000, 30_000])),
            }),
            StepKind::ClockStep => Operation::ClockStep(ClockStep {
                node: self.node(&state.powered())?,
                by: Offset {
                    micros: self.rng.pick(&CLOCK_STEPS) * self.rng.pick(&[-1000, 1000]),
                },
            }),
            StepKind::Sigkill => self.end_or_start(Signal::Kill, state, &ended)?,
            StepKind::Sigterm => self.end_or_start(Signal::Term, state, &ended)?,
            StepKind::Sigstop if self.undoes(&frozen) => thaw(self.node(&frozen)?),
            StepKind::Sigstop => self.signal(Signal::Stop, state)?,
            StepKind::FlowControl if !self.services.contains(&Service::Cpg) => return None,
            StepKind::FlowControl => Operation::FlowControl(FlowControl {
                node: self.some(&up)?,
                time: Duration::from_millis(self.rng.pick(&[50, 2000, 12_000, 30_000])),
            }),
            StepKind::LateReader => {
                let mut held = state
                    .faults
                    .iter()
                    .filter(|name| faults::as_late_reader(name).is_some());
                match held.next().filter(|_| self.rng.chance(50)) {
                    Some(name) => Operation::FaultOff(name.clone()),
                    None => Operation::FaultOn(faults::late_reader(
                        self.one(self.services)?,
                        self.node(&up)?,
                    )),
                }
            }
            StepKind::RingSeq if std::mem::replace(&mut self.has_raised_ring, true) => return None,
            // The number of a ring is higher by 4 than that of the one before.
            StepKind::RingSeq => Operation::RingSeq(RingSeq {
                node: self.one(&up)?,
                seq: (1 << 32) - 4 * (1 + self.rng.below(4_u64)),
            }),
            StepKind::SetVotes => Operation::SetVotes(Votes {
                on: Some(self.one(&up)?),
                node: self.one(&up)?,
                votes: self.rng.below(4),
            }),
            StepKind::SetExpected => Operation::SetExpected(ExpectedVotes {
                node: self.one(&up)?,
                votes: 1 + self.rng.below(2 * state.nodes.len() as u32),
            }),
            StepKind::Fault => match self.rng.pick(&faults::BUSY).0.to_owned() {
                name if state.faults.contains(&name) => Operation::FaultOff(name),
                name => Operation::FaultOn(name),
            },
        })
    }

    fn cut(&mut self, mut others: Vec<NodeId>) -> Option<Operation> {
        let node = self.node(&others)?;
        others.retain(|other| *other != node);
        let one = self.one(&others)?;
        if self.cuts_partly && self.rng.chance(50) {
            others = vec![one];
        }
        let (from, to) = match self.rng.chance(50) {
            true => (vec![node], others),
            false => (others, vec![node]),
        };
        let both_ways = !self.cuts_one_way || self.rng.one_in(3);
        Some(Operation::Cut(Cut {
            from,
            to,
            both_ways,
        }))
    }

    /// A signal that ends a program, or the start of one that does not restart by itself.
    fn end_or_start(
        &mut self,
        signal: Signal,
        state: &State,
        ended: &[NodeId],
    ) -> Option<Operation> {
        let stays_ended = |node: &NodeId| {
            let mut programs = programs_on(self.programs, *node);
            programs.any(|program| program.restart_after.is_none() || signal == Signal::Term)
        };
        let ended: Vec<_> = ended.iter().copied().filter(stays_ended).collect();
        match !ended.is_empty() && self.rng.chance(50) {
            true => self.node(&ended).map(start_programs),
            false => self.signal(signal, state),
        }
    }

    fn signal(&mut self, signal: Signal, state: &State) -> Option<Operation> {
        let node = self.node(&state.powered())?;
        let programs = programs_on(self.programs, node);
        let names: Vec<_> = programs.map(|program| &program.name).collect();
        let name = self.one(&names)?;
        let program = (names.len() > 1).then(|| name.clone());
        Some(Operation::Signal(Signalling {
            node,
            signal,
            program,
        }))
    }

    fn partition(&mut self, all: &[NodeId]) -> Option<Operation> {
        let count = 2 + usize::from(self.rng.one_in(4));
        let mut groups = vec![Vec::new(); count];
        for &node in all {
            groups[self.rng.below(count)].push(node);
        }
        groups.retain(|group| !group.is_empty());
        groups.sort();
        (groups.len() > 1).then_some(Operation::Partition(groups))
    }
}
