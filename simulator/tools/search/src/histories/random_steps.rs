//! Chooses at random what each generated step does, and to which nodes.
//!
//! Uniformly random steps seldom expose a bug, so the draws favour sequences that do, such as a
//! second failure of a node that is just recovering. The constants below are the odds. A draw that
//! is impossible in the cluster's predicted state returns `None`, and the caller draws again.
//!
//! An *aimed* failure hits a node that the caller has chosen, at a moment that the caller will
//! choose. A mild fault, such as flow control, does little harm alone. A *planned* sequence is a
//! series of operations that belong together, and that are handed out before anything new is drawn.
//! Some draws also set `keeps_target`, which makes the next choice of a node repeat the last one.

use std::collections::VecDeque;
use std::time::Duration;

use quorate_conf::Transport;
use quorate_engine::NodeId;
use quorate_ipc::Service;
use quorate_random::Rng;
use quorate_scenario::fault::Function;
use quorate_scenario::{
    ClockStep, Cut, DaemonState, Device, DeviceAction, DiskError, Errno, FlowControl, Offset,
    Operation, Program, RingSeq, Signal, Signalling,
};

use super::administration;
use super::faults;
use super::generator::Generator;
use super::kind::StepKind;
use super::state::{PredictedState, programs_on, resume_programs, start_programs};

/// Stands for "all" in the draw of how many kinds of failure one history uses. The number only has
/// to be large enough to cover all kinds.
const ALL_FAILURES: usize = 16;

/// The sizes of jumps of a node's wall clock, in milliseconds: values below and above common
/// timeouts, and two hours for a wrong time zone.
const CLOCK_STEPS: [i64; 6] = [500, 5000, 30_000, 60_000, 600_000, 7_200_000];

/// The durations of temporary faults, in milliseconds. The two longest outlast the retries of most
/// programs.
const DURATIONS: [u64; 4] = [50, 2000, 12_000, 30_000];

/// The chance that a step deliberately targets the previous step's node again.
const SAME_TARGET_PERCENT: usize = 35;

/// The chance that a step targets the lowest node id, unless it hits the previous step's node
/// again. Programs commonly give that node a special role.
const LOWEST_NODE_PERCENT: usize = 25;

/// The chance that a `late_reader` step releases the events that an earlier step has withheld.
const RELEASE_EVENTS_PERCENT: usize = 50;

/// The chance that a cut on real daemons separates a node from only one peer instead of from all.
const PARTIAL_CUT_PERCENT: usize = 50;

/// The chance that a one-way cut blocks a node's outgoing traffic, not its incoming traffic.
const OUTGOING_CUT_PERCENT: usize = 50;

/// The chance that a `sigkill` or `sigterm` step starts programs that an earlier step has ended,
/// instead of sending its signal.
const START_PROGRAM_PERCENT: usize = 50;

/// The chance that each further node is included in a step that targets several nodes.
const EXTRA_TARGET_PERCENT: usize = 50;

/// The chance that `next_failure` considers a `ring_seq` step, which raises the ring number to just
/// below 2^32. Once considered, that step is chosen before all others, so without this limit every
/// history would contain it.
const RING_SEQ_ONE_IN: u64 = 8;

/// The chance that a loss of all of a node's peers kills their corosync instead of cutting their
/// power.
const KILL_PEERS_ONE_IN: u64 = 2;

/// The chance that a given mild fault is among the kinds of steps that one history may use.
const MILD_FAULT_ONE_IN: u64 = 3;

/// The chance that a node's corosync is paused before the node's clock jumps back.
const PAUSE_BEFORE_CLOCK_STEP_PERCENT: usize = 60;

/// The chance that a node's clock jumps at the moments when that matters most: as the first step,
/// or right after a pause, SIGSTOP or a partition.
const CLOCK_STEP_ONE_IN: u64 = 2;

/// The chance that SIGKILL or a power cut follows a disk error.
const RESTART_AFTER_DISK_ERROR_ONE_IN: u64 = 3;

/// The chance that the step after `sigstop` or `late_reader` hits the same node, whose program may
/// then lose its unread events.
const HIT_LAGGING_NODE_ONE_IN: u64 = 2;

/// The chance that a mild fault is kept if the previous step was a mild fault too.
const REPEATED_MILD_FAULT_ONE_IN: u64 = 4;

/// The chance that a step that could repair a failure causes another failure instead.
const FURTHER_FAILURE_ONE_IN: u64 = 3;

/// The chance that an aimed power cut hits all nodes.
const AIMED_FULL_POWER_CUT_ONE_IN: u64 = 8;

/// The chance that any other power cut hits all nodes. A replicated service would recover data that
/// only a few nodes have lost.
const FULL_POWER_CUT_ONE_IN: u64 = 3;

/// The chance that a cut blocks both directions although a one-way cut is possible.
const TWO_WAY_CUT_ONE_IN: u64 = 3;

/// The chance that a partition has three groups instead of two.
const THREE_GROUPS_ONE_IN: u64 = 4;

/// The chance that corosync on all nodes refuses requests while a failed node rejoins.
const REFUSALS_ONE_IN: u64 = 6;

/// How long flow control refuses requests while a failed node rejoins. This is enough for the
/// rejoin and a few retries.
///
/// Each further second makes every program retry more, which slows the run. Longer refusals are
/// therefore left to the ordinary `flow_control` step.
const REFUSALS_DURATION: Duration = Duration::from_secs(6);

/// Draws the steps of one history, and remembers what later draws depend on.
pub(super) struct RandomSteps<'a> {
    pub(super) rng: Rng,
    /// All kinds of steps enabled for the search. A single history may use only a subset.
    all_kinds: &'a [StepKind],
    programs: &'a [Program],
    services: &'a [Service],
    /// Whether the schedule is seeded. Only then do the draws favour certain nodes, and most
    /// preferences for sequences of steps apply only then.
    is_seeded: bool,
    /// Whether a cut may separate a node from only some peers, which needs real daemons.
    cuts_partly: bool,
    cuts_one_way: bool,
    /// The node that was most recently chosen to be failed or repaired.
    target: Option<NodeId>,
    /// Whether the next choice of a node must be `target`, as for a SIGKILL on the node whose disk
    /// has just failed. This has an effect only with a seeded schedule.
    keeps_target: bool,
    has_raised_ring: bool,
    /// True during `aimed_failure`. Repairs are then ruled out, and temporary faults last long.
    is_aimed: bool,
    /// The remaining operations of a sequence, such as an administrator's steps to add a node.
    planned: VecDeque<Operation>,
}

impl<'a> RandomSteps<'a> {
    pub(super) fn new(generator: &'a Generator, seed: u64) -> Self {
        let scenario = generator.scenario();
        let is_real = generator.is_for_real_daemons;
        Self {
            rng: Rng::new(seed),
            all_kinds: generator.kinds(),
            programs: &scenario.programs,
            services: &generator.services,
            is_seeded: scenario.schedule.is_seeded(),
            cuts_partly: is_real,
            cuts_one_way: is_real || scenario.config.transport() == Transport::Knet,
            target: None,
            keeps_target: false,
            has_raised_ring: false,
            is_aimed: false,
            planned: VecDeque::new(),
        }
    }

    /// Draws the next operation, such as `kill = 1`, and returns it with its kind. `previous` is
    /// the kind of the step before. Returns `None` if the operation is impossible in `state`. The
    /// remaining operations of a planned sequence come first, and have no kind.
    pub(super) fn next(
        &mut self,
        kinds: &[StepKind],
        previous: Option<StepKind>,
        state: &PredictedState,
    ) -> Option<(Option<StepKind>, Operation)> {
        if let Some(operation) = self.planned.pop_front() {
            return Some((None, state.possible(&operation)?));
        }
        let kind = self.next_kind(kinds, previous)?;
        let operation = state.possible(&self.operation(kind, state)?)?;
        match operation {
            // A lease that is measured by the date breaks if the clock of a frozen node jumps back.
            Operation::ClockStep(ClockStep { node, by })
                if by.micros < 0
                    && self.all_kinds.contains(&StepKind::Pause)
                    && state.nodes_in(DaemonState::Up).contains(&node)
                    && self.rng.chance(PAUSE_BEFORE_CLOCK_STEP_PERCENT) =>
            {
                self.planned.push_back(operation);
                Some((Some(StepKind::Pause), Operation::Pause(vec![node])))
            }
            _ => Some((Some(kind), operation)),
        }
    }

    pub(super) fn has_plan(&self) -> bool {
        !self.planned.is_empty()
    }

    /// Like `next`, but draws from all enabled kinds, and returns `None` for a repair unless it is
    /// planned. `previous` is the kind of the last failure.
    pub(super) fn next_failure(
        &mut self,
        previous: Option<StepKind>,
        state: &PredictedState,
    ) -> Option<(Option<StepKind>, Operation)> {
        let mut kinds = self.all_kinds.to_vec();
        if !self.rng.one_in(RING_SEQ_ONE_IN) {
            kinds.retain(|kind| *kind != StepKind::RingSeq);
        }
        // Double the weight of reloads, because most failures are aimed, and those are never
        // reloads.
        if kinds.contains(&StepKind::Reload) {
            kinds.push(StepKind::Reload);
        }
        let is_planned = self.has_plan();
        self.next(&kinds, previous, state)
            .filter(|(_, it)| is_planned || StepKind::of_failure(it).is_some())
    }

    /// Draws a failure of `node`, never a repair or a brief fault. The kind is `kind`, or a random
    /// kind if that is absent or cannot be aimed. A power cut sometimes hits all nodes.
    pub(super) fn aimed_failure(
        &mut self,
        kind: Option<StepKind>,
        node: NodeId,
        state: &PredictedState,
    ) -> Option<(StepKind, Operation)> {
        let with_weight = |kind: &StepKind| (*kind, kind.aimed_weight());
        let kinds = Vec::from_iter(self.all_kinds.iter().map(with_weight));
        let kind = kind
            .filter(|kind| kind.aimed_weight() > 0.0)
            .or_else(|| weighted(&mut self.rng, &kinds))?;
        // For this one draw, make `operation` choose `node` and never a repair.
        self.target = Some(node);
        self.keeps_target = true;
        self.is_aimed = true;
        let operation = self.operation(kind, state);
        self.keeps_target = false;
        self.is_aimed = false;
        Some((kind, state.possible(&operation?)?))
    }

    /// Draws a kill or a power cut of all running nodes except `node`. Returns `None` if the drawn
    /// failure is disabled or impossible.
    pub(super) fn loss_of_peers(
        &mut self,
        node: NodeId,
        state: &PredictedState,
    ) -> Option<(StepKind, Operation)> {
        let mut peers = state.nodes_in(DaemonState::Up);
        peers.retain(|other| *other != node);
        let (kind, operation) = if self.rng.one_in(KILL_PEERS_ONE_IN) {
            (StepKind::Kill, Operation::Kill(peers))
        } else {
            (StepKind::PowerOff, Operation::PowerOff(peers))
        };
        self.all_kinds
            .contains(&kind)
            .then_some((kind, state.possible(&operation)?))
    }

    /// Sometimes returns a step that makes corosync on all running nodes refuse requests, by flow
    /// control or by a fault.
    pub(super) fn refusals(&mut self, state: &PredictedState) -> Option<(StepKind, Operation)> {
        let mut kinds = vec![StepKind::FlowControl, StepKind::Fault];
        kinds.retain(|kind| self.all_kinds.contains(kind));
        if kinds.is_empty() || !self.rng.one_in(REFUSALS_ONE_IN) {
            return None;
        }
        let kind = self.rng.pick(&kinds);
        let operation = match kind {
            StepKind::Fault => {
                Operation::FaultOn(faults::draw_refusal(&mut self.rng, self.services))
            }
            _ if !self.meets_flow_control() => return None,
            _ => Operation::FlowControl(FlowControl {
                node: state.nodes_in(DaemonState::Up),
                time: REFUSALS_DURATION,
            }),
        };
        Some((kind, state.possible(&operation)?))
    }

    /// Returns whether the programs use a service whose requests flow control refuses.
    fn meets_flow_control(&self) -> bool {
        let refused = Function::all().filter(|it| it.is_flow_controlled());
        refused
            .filter_map(|it| it.service)
            .any(|it| self.services.contains(&it))
    }

    /// Draws a partition that moves the majority to other nodes: it cuts off the largest possible
    /// minority, taken from the nodes of the current majority. Returns `None` if the search may not
    /// partition the network.
    pub(super) fn other_majority(&mut self, state: &PredictedState) -> Option<Operation> {
        let mut leaving = state.largest_group();
        while 2 * leaving.len() >= state.nodes.len() {
            leaving.remove(self.rng.below(leaving.len()));
        }
        self.all_kinds
            .contains(&StepKind::Partition)
            .then_some(state.separation(leaving)?)
    }

    fn pick<T: Copy>(&mut self, list: &[T]) -> Option<T> {
        list.get(self.rng.below(list.len())).copied()
    }

    fn weighted_kind(&mut self, kinds: &[StepKind]) -> Option<StepKind> {
        let total: u64 = kinds.iter().map(|kind| kind.weight()).sum();
        let mut left = self.rng.below(total);
        for &kind in kinds {
            if left < kind.weight() {
                return Some(kind);
            }
            left -= kind.weight();
        }
        None
    }

    /// Draws which of `kinds` one history may use, so that different histories concentrate on
    /// different failures (swarm testing). The result usually has a few kinds of failure, and
    /// sometimes all.
    pub(super) fn swarm(&mut self, kinds: &[StepKind]) -> Vec<StepKind> {
        // `chosen` begins with `up` and some of the mild faults, or all of them if nothing else is
        // enabled.
        let is_failure = |kind: &StepKind| *kind != StepKind::Up && !kind.is_mild_fault();
        let (mut failures, mut chosen): (Vec<_>, Vec<_>) =
            kinds.iter().copied().partition(is_failure);
        chosen.retain(|kind| {
            *kind == StepKind::Up || failures.is_empty() || self.rng.one_in(MILD_FAULT_ONE_IN)
        });
        // Favour disk and clock faults: they are off by default, so the user has asked for them.
        // Each is chosen with a chance of 2 in `count + 2`.
        let asked = kinds.iter().filter(|kind| kind.concerns_machine());
        let count = asked.clone().count() as u64;
        chosen.extend(asked.filter(|_| self.rng.below(count + 2) < 2));
        failures.retain(|kind| !matches!(kind, StepKind::DiskError | StepKind::ClockStep));
        // Add a random number of distinct kinds of failure.
        let failure_count = self.rng.pick(&[1, 1, 2, 2, 2, 3, 4, ALL_FAILURES]);
        for _ in 0..failure_count {
            failures.retain(|kind| !chosen.contains(kind));
            chosen.extend(self.weighted_kind(&failures));
        }
        chosen
    }

    /// Draws the kind of the next step, usually from `kinds`. With a seeded schedule, `ring_seq`
    /// comes first, so that later rings pass 2^32.
    fn next_kind(&mut self, kinds: &[StepKind], previous: Option<StepKind>) -> Option<StepKind> {
        if self.is_seeded && !self.has_raised_ring && kinds.contains(&StepKind::RingSeq) {
            return Some(StepKind::RingSeq);
        }
        let suits_clock_step = previous.is_none_or(|kind| {
            matches!(
                kind,
                StepKind::Pause | StepKind::Sigstop | StepKind::Partition
            )
        });
        if self.is_seeded
            && suits_clock_step
            && kinds.contains(&StepKind::ClockStep)
            && self.rng.one_in(CLOCK_STEP_ONE_IN)
        {
            self.keeps_target = true;
            return Some(StepKind::ClockStep);
        }
        // Damage from a disk error shows when the program restarts and reads its files again.
        let restarts = [StepKind::Sigkill, StepKind::PowerOff].into_iter();
        let restarts = Vec::from_iter(restarts.filter(|kind| self.all_kinds.contains(kind)));
        if previous == Some(StepKind::DiskError)
            && !restarts.is_empty()
            && self.rng.one_in(RESTART_AFTER_DISK_ERROR_ONE_IN)
        {
            self.keeps_target = true;
            return self.pick(&restarts);
        }
        self.keeps_target = matches!(previous, Some(StepKind::Sigstop | StepKind::LateReader))
            && self.rng.one_in(HIT_LAGGING_NODE_ONE_IN);
        let kind = self.weighted_kind(kinds)?;
        // Usually reject a mild fault that follows another. The caller then draws again.
        let repeats = kind.is_mild_fault() && previous.is_some_and(StepKind::is_mild_fault);
        if self.is_seeded && repeats {
            let is_kept = self.rng.one_in(REPEATED_MILD_FAULT_ONE_IN);
            return is_kept.then_some(kind);
        }
        Some(kind)
    }

    /// Draws the node that a step hits. With a seeded schedule, the previous step's node is
    /// favoured, so that a node often fails again while it recovers.
    pub(super) fn node(&mut self, nodes: &[NodeId]) -> Option<NodeId> {
        let again = self
            .target
            .filter(|node| self.is_seeded && nodes.contains(node));
        let is_kept = std::mem::take(&mut self.keeps_target);
        let node = match again {
            Some(again) if is_kept || self.rng.chance(SAME_TARGET_PERCENT) => again,
            _ if self.is_seeded && self.rng.chance(LOWEST_NODE_PERCENT) => *nodes.first()?,
            _ => self.pick(nodes)?,
        };
        self.target = Some(node);
        Some(node)
    }

    /// Draws the targets of a step from `nodes`: usually one node, sometimes several or all.
    fn draw_targets(&mut self, nodes: &[NodeId]) -> Option<Vec<NodeId>> {
        let first = self.node(nodes)?;
        // The chance with which each further node joins the first. Two draws in eight may add
        // nodes, and with a seeded schedule one of these two adds all.
        let percent = match self.rng.below(8_usize) {
            _ if self.is_aimed => 0,
            0 if self.is_seeded => 100,
            0 | 1 => EXTRA_TARGET_PERCENT,
            _ => 0,
        };
        let mut chosen = nodes.to_vec();
        chosen.retain(|node| *node == first || self.rng.chance(percent));
        Some(chosen)
    }

    /// Decides at random whether the next step repairs `failed` nodes or causes another failure.
    fn draws_repair(&mut self, failed: &[NodeId]) -> bool {
        !failed.is_empty() && !self.is_aimed && !self.rng.one_in(FURTHER_FAILURE_ONE_IN)
    }

    /// Draws how long a temporary fault, such as flow control or a disk error, lasts. An aimed
    /// failure must last, so it gets only the two longest durations.
    fn draw_duration(&mut self) -> Duration {
        let first = if self.is_aimed { 2 } else { 0 };
        Duration::from_millis(self.rng.pick(&DURATIONS[first..]))
    }

    /// Draws a failure of `kind`, or the repair of an earlier failure of that kind. Returns `None`
    /// if no node is suitable. The caller must still ask `state` whether the operation is possible.
    fn operation(&mut self, kind: StepKind, state: &PredictedState) -> Option<Operation> {
        let up = state.nodes_in(DaemonState::Up);
        let paused = state.nodes_in(DaemonState::Paused);
        let off = Vec::from_iter(state.powered_off.iter().copied());
        let frozen = Vec::from_iter(state.frozen.iter().copied());
        // The guards draw random numbers: `draws_repair` decides whether the step undoes an earlier
        // failure. Otherwise a later arm for the same kind causes a new failure.
        Some(match kind {
            StepKind::Up => Operation::Up(self.draw_targets(&state.nodes_in(DaemonState::Down))?),
            StepKind::Kill => Operation::Kill(self.draw_targets(&up)?),
            StepKind::Leave => Operation::Leave(vec![self.node(&up)?]),
            StepKind::Restart => Operation::Restart(vec![self.node(&up)?]),
            StepKind::Pause if self.draws_repair(&paused) => {
                Operation::Resume(vec![self.node(&paused)?])
            }
            StepKind::Pause => Operation::Pause(vec![self.node(&up)?]),
            StepKind::Partition if self.is_aimed => {
                state.separation(vec![self.node(&state.all())?])?
            }
            StepKind::Partition | StepKind::Cut
                if state.is_partitioned() && self.draws_repair(&state.all()) =>
            {
                Operation::Heal
            }
            StepKind::Partition => self.draw_partition(&state.all())?,
            StepKind::Cut => self.draw_cut(state.all())?,
            _ if kind.requires_programs() && self.programs.is_empty() => return None,
            StepKind::PowerOff | StepKind::LoseWrites if self.draws_repair(&off) => {
                Operation::PowerOn(self.draw_targets(&off)?)
            }
            StepKind::PowerOff | StepKind::LoseWrites => self.draw_power_cut(state)?,
            StepKind::DiskError => Operation::DiskError(DiskError {
                node: self.node(&state.powered())?,
                error: self.rng.pick(&[Errno::NoSpace, Errno::Io]),
                time: self.draw_duration(),
            }),
            StepKind::ClockStep => Operation::ClockStep(ClockStep {
                node: self.node(&state.powered())?,
                by: Offset {
                    // The second factor chooses the direction, and converts from milliseconds.
                    micros: self.rng.pick(&CLOCK_STEPS) * self.rng.pick(&[-1000, 1000]),
                },
            }),
            StepKind::Sigkill => self.end_or_start(Signal::Kill, state)?,
            StepKind::Sigterm => self.end_or_start(Signal::Term, state)?,
            StepKind::Sigstop if self.draws_repair(&frozen) => resume_programs(self.node(&frozen)?),
            StepKind::Sigstop => self.draw_signal(Signal::Stop, state)?,
            StepKind::FlowControl if !self.meets_flow_control() => return None,
            StepKind::FlowControl => Operation::FlowControl(FlowControl {
                node: self.draw_targets(&up)?,
                time: self.draw_duration(),
            }),
            StepKind::LateReader => self.draw_late_reader(state)?,
            // Raise the ring number only once in a history.
            StepKind::RingSeq if self.has_raised_ring => return None,
            StepKind::RingSeq => {
                self.has_raised_ring = true;
                let node = self.pick(&up)?;
                // Each new membership raises the ring number by 4.
                let memberships_until_overflow = 1 + self.rng.below(4_u64);
                let seq = (1 << 32) - 4 * memberships_until_overflow;
                Operation::RingSeq(RingSeq { node, seq })
            }
            // These kinds are sequences. Return the first operation, and queue the others.
            StepKind::SetVotes | StepKind::SetExpected | StepKind::Reload => {
                self.planned =
                    administration::procedure(&mut self.rng, kind, self.all_kinds, state)?.into();
                self.planned.pop_front()?
            }
            StepKind::Qdevice => self.draw_device(state)?,
            StepKind::Fault => match faults::draw(&mut self.rng, self.services) {
                name if state.damage.faults.contains(&name) => Operation::FaultOff(name),
                name => Operation::FaultOn(name),
            },
        })
    }

    fn draw_power_cut(&mut self, state: &PredictedState) -> Option<Operation> {
        let full_cut_one_in = if self.is_aimed {
            AIMED_FULL_POWER_CUT_ONE_IN
        } else {
            FULL_POWER_CUT_ONE_IN
        };
        if self.rng.one_in(full_cut_one_in) {
            return Some(Operation::PowerOff(state.powered()));
        }
        self.draw_targets(&state.powered()).map(Operation::PowerOff)
    }

    /// Draws an operation that withholds a service's events from a node's programs, or that
    /// releases the events which an earlier step has withheld.
    fn draw_late_reader(&mut self, state: &PredictedState) -> Option<Operation> {
        let mut active = state.damage.faults.iter();
        let held = active.find(|name| faults::as_late_reader(name).is_some());
        let releases = held.is_some() && !self.is_aimed && self.rng.chance(RELEASE_EVENTS_PERCENT);
        if releases {
            return held.cloned().map(Operation::FaultOff);
        }
        let service = self.pick(self.services)?;
        let node = self.node(&state.nodes_in(DaemonState::Up))?;
        Some(Operation::FaultOn(faults::late_reader(service, node)))
    }

    fn draw_device(&mut self, state: &PredictedState) -> Option<Operation> {
        let up = state.nodes_in(DaemonState::Up);
        let hung = Vec::from_iter(state.damage.hung_devices.iter().copied());
        let (node, action) = match self.rng.below(5_u32) {
            _ if state.damage.is_qnetd_down && self.draws_repair(&state.all()) => {
                return Some(Operation::QnetdUp);
            }
            _ if self.draws_repair(&hung) => (self.node(&hung)?, DeviceAction::Hang(false)),
            // Of five failures, two stop corosync-qnetd, one stops a device, and two hang a device.
            0 | 1 => return Some(Operation::QnetdDown),
            2 => (self.node(&up)?, DeviceAction::Stop),
            _ => (self.node(&up)?, DeviceAction::Hang(true)),
        };
        Some(Operation::Qdevice(Device { node, action }))
    }

    /// Draws a cut between one node of `others` and the rest of them. Returns `None` if there are
    /// fewer than two nodes.
    fn draw_cut(&mut self, mut others: Vec<NodeId>) -> Option<Operation> {
        let node = self.node(&others)?;
        others.retain(|other| *other != node);
        let one = self.pick(&others)?;
        if self.cuts_partly && self.rng.chance(PARTIAL_CUT_PERCENT) {
            others = vec![one];
        }
        let (from, to) = if self.rng.chance(OUTGOING_CUT_PERCENT) {
            (vec![node], others)
        } else {
            (others, vec![node])
        };
        let both_ways = !self.cuts_one_way || self.rng.one_in(TWO_WAY_CUT_ONE_IN);
        Some(Operation::Cut(Cut {
            from,
            to,
            both_ways,
        }))
    }

    /// Draws an operation that sends `signal` (SIGKILL or SIGTERM) to a program, or that starts the
    /// ended programs of a node. The start is only chosen if the programs do not restart by
    /// themselves.
    fn end_or_start(&mut self, signal: Signal, state: &PredictedState) -> Option<Operation> {
        let stays_ended = |node: &NodeId| {
            let mut programs = programs_on(self.programs, *node);
            programs.any(|program| program.restart_after.is_none() || signal == Signal::Term)
        };
        let ended: Vec<_> = state.ended.iter().copied().filter(stays_ended).collect();
        if !ended.is_empty() && !self.is_aimed && self.rng.chance(START_PROGRAM_PERCENT) {
            return self.node(&ended).map(start_programs);
        }
        self.draw_signal(signal, state)
    }

    /// Draws an operation that sends `signal` to a program on a node that has power. Programs
    /// marked as `client` only drive the test, and are never chosen.
    fn draw_signal(&mut self, signal: Signal, state: &PredictedState) -> Option<Operation> {
        let node = self.node(&state.powered())?;
        let programs = programs_on(self.programs, node);
        let servers = programs.filter(|program| !program.is_client);
        let name = self.pick(&Vec::from_iter(servers.map(|program| &program.name)))?;
        // The step needs the program's name only if the node has several programs.
        let program = (programs_on(self.programs, node).count() > 1).then(|| name.clone());
        Some(Operation::Signal(Signalling {
            node,
            signal,
            program,
        }))
    }

    /// Distributes the nodes over two or three random groups. Returns `None` if all nodes land in
    /// one group.
    fn draw_partition(&mut self, all: &[NodeId]) -> Option<Operation> {
        let count = 2 + usize::from(self.rng.one_in(THREE_GROUPS_ONE_IN));
        let mut groups = vec![Vec::new(); count];
        for &node in all {
            groups[self.rng.below(count)].push(node);
        }
        groups.retain(|group| !group.is_empty());
        groups.sort();
        (groups.len() > 1).then_some(Operation::Partition(groups))
    }
}

/// Draws an item with a probability proportional to its weight, or `None` if all weights are zero.
pub(super) fn weighted<T: Copy>(rng: &mut Rng, items: &[(T, f64)]) -> Option<T> {
    let total: f64 = items.iter().map(|(_, weight)| weight).sum();
    let mut left = total * f64::from(rng.below(u32::MAX)) / f64::from(u32::MAX);
    for &(item, weight) in items {
        left -= weight;
        if left < 0.0 {
            return Some(item);
        }
    }
    None
}
