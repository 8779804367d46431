//! Runs a scenario step by step, so that programs can take part.

mod conditions;
mod expectations;

use std::time::Duration;

use quorate_cluster::Cluster;
use quorate_scenario::fault::Call;
use quorate_scenario::{
    Behaviour, COMMAND_TIMEOUT, Check, Condition, ConditionKind, Counts, EventTrigger, Nodes,
    Observations, Operation, RETRY_INTERVAL, Scenario, Step, Trigger, When,
};

use crate::points::{Points, Position};
use crate::trigger::Counter;
use expectations::ExpectedEvents;

/// When the next step is due.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Due {
    /// At this virtual time.
    At(Duration),
    /// When the cluster and all programs are idle.
    Idle,
    /// When a program calls the function that the step waits for; see [`Player::on_call`].
    Call,
    /// When the caller has run a command, before anything else happens; see [`Player::start_command`].
    Command,
    /// There are no more steps.
    Finished,
}

/// What the player waits for.
#[derive(Clone, Copy, Debug)]
enum State<'a> {
    /// The next step, if there is one.
    Step,
    /// An idle cluster, in which it examines the expectations of this step. Such a step has no conditions.
    Idle(&'a Step),
    /// A condition of the last step, after which the others follow.
    Condition(&'a Condition, Attempt, &'a [Condition]),
}

impl<'a> State<'a> {
    fn of(conditions: &'a [Condition]) -> Self {
        let split = conditions.split_first();
        split.map_or(Self::Step, |(first, others)| {
            Self::Condition(first, Attempt::Due, others)
        })
    }
}

/// The last attempt of a condition's command, with its virtual time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Attempt {
    Due,
    Running(Duration),
    /// Nothing has happened since, so that another attempt would fail too.
    Failed(Duration),
    /// The cluster or a program may have been active since it failed.
    Outdated(Duration),
}

/// Runs a scenario. The caller advances virtual time and serves programs until a step is
/// [due](Self::due), then [runs](Self::run_step) it.
#[derive(Clone, Debug)]
pub struct Player<'a> {
    scenario: &'a Scenario,
    /// The index of the next step.
    next: usize,
    state: State<'a>,
    times: Times,
    /// The calls or events that the next step waits for.
    counter: Counter,
    events: ExpectedEvents<'a>,
    notes: SearchNotes,
    /// Whether a step leaves out the nodes that are not in the state that it requires.
    is_lenient: bool,
    checks: Vec<Check>,
}

/// The virtual times from which the time of a step follows.
#[derive(Clone, Debug, Default)]
struct Times {
    /// No step is due earlier.
    begin: Duration,
    /// What `at` counts from.
    origin: Duration,
    /// What `after` counts from: the last step, or the end of its last condition.
    previous: Duration,
    /// A step that runs at this time is not late.
    excused: Option<Duration>,
}

/// What a search learns from the run. Nothing in the run depends on it.
#[derive(Clone, Debug, Default)]
struct SearchNotes {
    triggers: Counts,
    /// How long each step that has run has waited.
    waits: Vec<Duration>,
    step_times: Vec<Duration>,
    /// Present if a search needs them.
    points: Option<Points>,
    are_steps_over: bool,
}

impl<'a> Player<'a> {
    /// Starts before the first step.
    #[must_use]
    pub fn new(scenario: &'a Scenario) -> Self {
        Player {
            scenario,
            next: 0,
            state: State::Step,
            times: Times::default(),
            counter: Counter::default(),
            events: ExpectedEvents::default(),
            notes: SearchNotes::default(),
            is_lenient: false,
            checks: Vec::new(),
        }
    }

    /// Delays steps to this time, when the cluster has formed.
    pub fn begin(&mut self, now: Duration) {
        self.times.begin = now;
        self.counter = Counter::default();
    }

    /// Counts the times of steps from now. Real daemons take seconds to start, in which all early steps would fall due at once.
    pub fn count_from(&mut self, now: Duration) {
        self.times.origin = now;
        self.times.previous = now;
    }

    /// The checks until now.
    #[must_use]
    pub fn checks(&self) -> &[Check] {
        &self.checks
    }

    /// Adds a check of the caller.
    pub fn add_check(&mut self, check: Check) {
        self.checks.push(check);
    }

    /// Something else changes the cluster too. In a scenario with programs that may be their fence agent, which the
    /// steps cannot foresee.
    pub fn expect_interference(&mut self) {
        self.is_lenient = !self.scenario.programs.is_empty();
    }

    /// When the next step is due.
    #[must_use]
    pub fn due(&self) -> Due {
        let (condition, attempt) = match self.state {
            State::Step => return self.step_due(),
            State::Idle(_) => return Due::Idle,
            State::Condition(condition, attempt, _) => (condition, attempt),
        };
        let end = self.times.previous + condition.within;
        match (&condition.kind, attempt) {
            (ConditionKind::Connected(_), _) => Due::At(end),
            (_, Attempt::Due) => Due::Command,
            (_, Attempt::Running(since)) => Due::At(since + COMMAND_TIMEOUT),
            (_, Attempt::Failed(at) | Attempt::Outdated(at)) => {
                Due::At(end.min(at + RETRY_INTERVAL))
            }
        }
    }

    fn step_due(&self) -> Due {
        match self.scenario.steps.get(self.next).map(|step| &step.when) {
            None => Due::Finished,
            Some(When::At(at)) => Due::At(self.times.begin.max(self.times.origin + *at)),
            Some(When::After(wait)) => Due::At(self.times.begin.max(self.times.previous + *wait)),
            Some(When::Idle) => Due::Idle,
            Some(When::Call(trigger)) => {
                let due = self
                    .counter
                    .call_due(trigger, self.times.begin.max(self.times.previous));
                due.map_or(Due::Call, Due::At)
            }
            Some(When::Event(trigger)) => Due::At(
                self.counter
                    .event_due(trigger, self.times.begin.max(self.times.previous)),
            ),
        }
    }

    /// The number of steps that have run.
    #[must_use]
    pub fn position(&self) -> usize {
        self.next
    }

    /// The step that waits and what it waits for, as text; `None` after the last step.
    #[must_use]
    pub fn waits_for(&self) -> Option<String> {
        let (line, what) = match self.state {
            State::Idle(step) => (step.line, "when the cluster is idle".to_owned()),
            State::Condition(condition, ..) => match condition.kind {
                ConditionKind::Connected(_) => (condition.line, format!("when {condition}")),
                ConditionKind::Command(_) => {
                    (condition.line, format!("when '{condition}' succeeds"))
                }
            },
            State::Step => {
                let step = self.scenario.steps.get(self.next)?;
                let what = match (&step.when, self.due()) {
                    (When::Call(Trigger { function, nth, .. }), _) => {
                        let (name, calls) = (function.name, self.counter.count());
                        format!("at call {nth} of {name}, and there have been {calls}")
                    }
                    (When::Event(EventTrigger { event, nth, .. }), _) => {
                        format!(
                            "at {event} {nth}, and there have been {}",
                            self.counter.count()
                        )
                    }
                    (_, Due::At(at)) => format!("at {at:?}"),
                    _ => "when the cluster is idle and programs have settled".to_owned(),
                };
                (step.line, what)
            }
        };
        Some(format!(
            "the step at {} is due {what}",
            self.scenario.place(line)
        ))
    }

    /// What is left of the scenario, as text; `None` after the last step.
    #[must_use]
    pub fn unfinished(&self) -> Option<String> {
        let left = match self.steps_left() {
            0 => "the last step was not completed".to_owned(),
            1 => "1 step was not reached".to_owned(),
            steps => format!("{steps} steps were not reached"),
        };
        Some(format!("{left}; {}", self.waits_for()?))
    }

    /// The absolute time of a later step, before which the next one has to run.
    #[must_use]
    pub fn latest(&self) -> Option<Duration> {
        let mut later = self.scenario.steps.iter().skip(self.next + 1);
        later.find_map(|step| match step.when {
            When::At(at) => Some(at),
            _ => None,
        })
    }

    /// The number of remaining steps in the file.
    #[must_use]
    pub fn steps_left(&self) -> usize {
        let left = &self.scenario.steps[self.next..];
        let second = |two: &&[Step]| {
            let (first, second) = (&two[0], &two[1]);
            first.line == second.line && first.operation.is_some() && second.operation.is_none()
        };
        left.len() - left.windows(2).filter(second).count()
    }

    /// Counts a program's call. Returns `true` if the next step has to [run](Self::run_step) now.
    pub fn on_call(&mut self, cluster: &mut Cluster, call: &Call) -> bool {
        let position = self.open_position();
        if let Some(points) = &mut self.notes.points {
            points.call(cluster.now(), call, position);
        }
        let when = self.scenario.steps.get(self.next).map(|step| &step.when);
        let Some(When::Call(trigger)) = when else {
            return false;
        };
        match self.state {
            State::Step => self.counter.call(trigger, call, cluster),
            // The previous step lasts while the cluster changes.
            State::Idle(_) if !cluster.is_stable() => false,
            State::Idle(_) => {
                let is_due = self.counter.call(trigger, call, cluster);
                if is_due {
                    self.run_step(cluster);
                }
                is_due
            }
            State::Condition(..) => {
                self.counter.call(trigger, call, cluster);
                false
            }
        }
    }

    /// Counts the events that the next step waits for. Must be called after each event of the cluster.
    pub fn observe(&mut self, cluster: &Cluster) {
        let position = self.open_position();
        if let Some(points) = &mut self.notes.points {
            points.observe(cluster, position);
        }
        let when = self.scenario.steps.get(self.next).map(|step| &step.when);
        match (self.state, when) {
            (State::Step, Some(When::Event(trigger))) => self.counter.observe(trigger, cluster),
            (_, Some(When::Call(_))) => self.counter.remember_rings(cluster),
            _ => {}
        }
    }

    /// Where the scenario is, if a further step could run now.
    fn open_position(&self) -> Option<Position> {
        let steps = self.next;
        let previous = self.times.previous;
        let is_open = matches!(self.state, State::Step) && !self.notes.are_steps_over;
        is_open.then_some(Position { steps, previous })
    }

    /// Records the points of [`Self::observations`] from now on.
    pub fn record_points(&mut self) {
        self.notes.points = Some(Points::default());
    }

    /// Takes note that the caller repairs the cluster or ends its programs, which a further step would postpone.
    pub fn end_steps(&mut self) {
        self.notes.are_steps_over = true;
    }

    /// What a search learns from this run, which has shown these behaviours.
    pub fn observations(&self, behaviours: impl Iterator<Item = Behaviour>) -> Observations {
        Observations {
            waits: self.notes.waits.clone(),
            step_times: self.notes.step_times.clone(),
            points: self.notes.points.clone().unwrap_or_default().all,
            behaviours: behaviours.collect(),
        }
    }

    /// How often steps ran at the call or event that they waited for.
    #[must_use]
    pub fn triggers(&self) -> &Counts {
        &self.notes.triggers
    }

    /// Skips a step whose call will not come, and reports a failure.
    pub fn skip_call(&mut self, cluster: &dyn Nodes) {
        self.advance(cluster);
    }

    fn advance(&mut self, cluster: &dyn Nodes) {
        let Some(step) = self.scenario.steps.get(self.next) else {
            return;
        };
        let counter = std::mem::take(&mut self.counter);
        if let Some(trigger) = counter.came(&step.when) {
            self.notes.triggers.add(trigger, 1);
        }
        if let Some((name, failure)) = counter.missed(&step.when) {
            self.check(cluster, step.line, &name, Some(failure));
        }
        if let Some(points) = &mut self.notes.points {
            points.step();
        }
        let now = cluster.now();
        self.notes
            .waits
            .push(now.saturating_sub(self.times.previous));
        self.notes.step_times.push(now);
        self.next += 1;
        self.times.previous = now;
    }

    /// Advances the cluster until the next step is due and runs the step. A step that waits for a
    /// call runs at once.
    pub fn run_step(&mut self, cluster: &mut Cluster) {
        if self.due() == Due::Idle {
            cluster.run_until_idle();
        }
        self.start_step(cluster);
        if let State::Idle(_) = self.state {
            cluster.run_until_idle();
            self.verify(cluster);
        }
    }

    /// As [`run_step`](Self::run_step), but does not advance until the cluster is idle, which would skip the timeouts of
    /// programs. The caller does, and calls [`verify_if_idle`](Self::verify_if_idle) after each event.
    pub fn start_step(&mut self, cluster: &mut Cluster) {
        let when = self.scenario.steps.get(self.next).map(|step| &step.when);
        if let (State::Step, Some(When::Event(_))) = (self.state, when) {
            self.run_until_event(cluster);
        }
        if let Some(step) = self.reach_step(cluster) {
            cluster.steps_begun = self.next;
            // The events that the operation causes count for the next step.
            self.observe(cluster);
            self.carry_out(cluster, step);
        }
    }

    /// Suppresses the late-step failure at `now`. The scheduler caused the delay by letting runnable threads finish.
    pub fn excuse(&mut self, now: Duration) {
        self.times.excused = Some(now);
    }

    /// As [`start_step`](Self::start_step), for nodes whose calls and events cannot be observed.
    pub fn start_unobserved_step(&mut self, nodes: &mut dyn Nodes) {
        if let Some(step) = self.reach_step(nodes) {
            self.carry_out(nodes, step);
        }
    }

    /// Continues with what is left of the last step, or else advances to the next one and returns it.
    fn reach_step(&mut self, cluster: &mut dyn Nodes) -> Option<&'a Step> {
        if let State::Idle(_) = self.state {
            self.verify(cluster);
            return None;
        }
        let late = match self.due() {
            Due::At(at) => {
                (!cluster.reach(at) && Some(cluster.now()) != self.times.excused).then_some(at)
            }
            Due::Idle | Due::Call | Due::Command | Due::Finished => None,
        };
        if let State::Condition(..) = self.state {
            self.retry(cluster.now());
            return None;
        }
        let step = self.scenario.steps.get(self.next)?;
        if let (Some(at), When::At(_) | When::After(_)) = (late, &step.when) {
            let text = format!("this was due at {at:?} and it is {:?}", cluster.now());
            self.check(cluster, step.line, "the step is on time", Some(text));
        }
        self.advance(cluster);
        self.state = State::of(&step.conditions);
        self.events.unchecked = &step.received;
        Some(step)
    }

    /// Runs the cluster's events one by one, until none is left before the next step.
    fn run_until_event(&mut self, cluster: &mut Cluster) {
        self.observe(cluster);
        while matches!((cluster.next_event_at(), self.due()), (Some(next), Due::At(at)) if next <= at)
        {
            cluster.run_event();
            self.observe(cluster);
        }
    }

    fn carry_out(&mut self, cluster: &mut dyn Nodes, step: &'a Step) {
        self.state = State::Idle(step);
        if let Some(operation) = &step.operation {
            self.events.window.step = self.next;
            let is_link =
                |it: &Operation| matches!(it, Operation::LinkDown(_) | Operation::LinkUp(_));
            let next = self
                .scenario
                .steps
                .get(self.next)
                .filter(|next| next.when == When::After(Duration::ZERO));
            let is_followed = next
                .and_then(|next| next.operation.as_ref())
                .is_some_and(is_link);
            let result = if is_link(operation) && is_followed && step.expect.is_empty() {
                cluster.apply_passing(operation)
            } else if self.is_lenient {
                cluster.apply_where_possible(operation)
            } else {
                cluster.apply(operation)
            };
            if let Err(error) = result {
                let failure = Some(error.to_string());
                self.check(cluster, step.line, "the step is carried out", failure);
            }
            if step.when == When::Idle && !step.expect.is_empty() {
                self.counter = Counter::default();
                return;
            }
        }
        self.verify(cluster);
    }
}
