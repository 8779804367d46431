//! Plays a scenario one step at a time, so that the caller can run programs between the steps.
//!
//! A *step* is one `[[step]]` of the scenario. It is due at a time (`at`, `after`), when the
//! cluster is idle, or at its *trigger*: a program's call (`on_call`) or an event of the cluster
//! (`on_event`). It may then apply an operation, compare the nodes with its `expect`, and wait for
//! its *conditions* (`connected`, `check`). `Awaiting` says how far the player has got:
//!
//! ```text
//! Step       wait until the next step is due, and apply its operation
//! Idle       if that step was due at an idle cluster, wait until the cluster is idle again;
//!            then compare its `expect`
//! Condition  wait for each of its conditions, and go back to Step
//! ```
//!
//! For a search, the player also notes when the steps ran, and the points at which a further step
//! could insert a failure.

mod conditions;
mod expectations;

use std::time::Duration;

use crate::Cluster;
use quorate_scenario::fault::Call;
use quorate_scenario::{
    Behaviour, COMMAND_TIMEOUT, Check, Condition, ConditionKind, Counts, EventTrigger, Nodes,
    NotApplied, Observations, Operation, RETRY_INTERVAL, Scenario, Step, Trigger, Voids, When,
};

use super::points::{Points, Position};
use super::split_brain::Splits;
use super::trigger::TriggerCounter;
use expectations::ExpectedEvents;

/// Says when the scenario continues, so that the caller knows how far to advance virtual time, or
/// what else to wait for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Due {
    /// The scenario continues at this virtual time, with its next step or with a retry or timeout
    /// of what its current step waits for.
    At(Duration),
    /// The scenario continues when the cluster is idle. A step that is due then also waits until
    /// programs have settled.
    Idle,
    /// The next step waits for the call that its `on_call` names.
    Call,
    /// The caller must first run the shell command of a `check`; see
    /// [`ScenarioPlayer::start_command`].
    Command,
    Finished,
}

#[derive(Clone, Copy, Debug)]
enum Awaiting<'a> {
    Step,
    /// The step has applied its operation, and its `expect` will be checked once the cluster is
    /// idle. Such a step has no conditions.
    Idle(&'a Step),
    /// The step waits for one of its conditions. The fields are the awaited condition, the progress
    /// of its command, and the step's further conditions.
    Condition(&'a Condition, Attempt, &'a [Condition]),
}

impl<'a> Awaiting<'a> {
    /// Returns the state that waits for the first of `conditions`, or for the next step if there
    /// are none.
    fn of(conditions: &'a [Condition]) -> Self {
        let split = conditions.split_first();
        split.map_or(Self::Step, |(first, others)| {
            Self::Condition(first, Attempt::Due, others)
        })
    }
}

/// The progress of the command of a step's `check`.
///
/// Each `Duration` says when the running command began, or when the wait for the retry began.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Attempt {
    Due,
    Running(Duration),
    /// The command has failed, and neither the cluster nor a program has done anything since.
    /// Another attempt would fail too, so it is put off.
    Failed(Duration),
    /// The command has failed, but the cluster or a program may have been active since. The command
    /// therefore runs again after the retry interval.
    Outdated(Duration),
}

/// Plays the steps of a scenario, and collects the results of its expectations. The caller advances
/// virtual time and serves programs until a step is [due](Self::due), and then
/// [runs](Self::run_step) the step.
#[derive(Clone, Debug)]
pub struct ScenarioPlayer<'a> {
    scenario: &'a Scenario,
    /// The index of the next step.
    next: usize,
    state: Awaiting<'a>,
    times: Times,
    /// Counts the calls or events that the next step waits for.
    counter: TriggerCounter,
    events: ExpectedEvents<'a>,
    notes: SearchNotes,
    /// Whether operations skip unsuitable nodes instead of failing; see `expect_interference`.
    is_lenient: bool,
    checks: Vec<Check>,
    /// The periods in which both nodes of a `two_node` cluster were quorate alone. They decide the
    /// verdict of a scenario that [relies on fencing](Scenario::relies_on_fencing).
    pub splits: Splits,
}

/// The times from which the steps' `at` and `after` count, and by which a step is judged to be
/// late.
#[derive(Clone, Debug, Default)]
struct Times {
    /// When the scenario's setup was done. No step is due earlier.
    begin: Duration,
    /// The time to which the key `at` of a scenario's step is added. It is zero, unless
    /// `count_from` has moved it past the startup of real daemons.
    origin: Duration,
    /// When the previous step ran, or when its last condition ended. The next step's `after` counts
    /// from here.
    previous: Duration,
    /// The time passed to the last call of `ScenarioPlayer::excuse`. A step that runs at exactly
    /// this time does not count as late.
    excused: Option<Duration>,
}

/// What a run notes for a search, which derives further histories from it: when the steps ran, and
/// where a failure could be inserted. The notes never influence the run itself.
#[derive(Clone, Debug, Default)]
struct SearchNotes {
    /// How many steps have run because their trigger came, by names such as `on_call cpg_join`.
    triggers: Counts,
    /// For each step that has run, the time since the previous step.
    waits: Vec<Duration>,
    step_times: Vec<Duration>,
    /// The points so far, or `None` unless `record_points` has turned the recording on.
    points: Option<Points>,
    /// Whether the run has begun to repair the cluster or to end its programs (`end_steps`). No
    /// points are recorded from then on.
    are_steps_over: bool,
}

impl<'a> ScenarioPlayer<'a> {
    #[must_use]
    pub fn new(scenario: &'a Scenario) -> Self {
        ScenarioPlayer {
            scenario,
            next: 0,
            state: Awaiting::Step,
            times: Times::default(),
            counter: TriggerCounter::default(),
            events: ExpectedEvents::default(),
            notes: SearchNotes::default(),
            is_lenient: false,
            checks: Vec::new(),
            splits: Splits::default(),
        }
    }

    /// Tells the player that the nodes have started and the scenario's setup is done. Steps whose
    /// time has already passed run at `now`, and do not count as late.
    pub fn begin(&mut self, now: Duration) {
        self.times.begin = now;
        self.counter = TriggerCounter::default();
    }

    /// Makes the keys `at` and `after` of the scenario's steps count from `now`. Real daemons take
    /// seconds to start, after which all early steps would otherwise be due at once.
    pub fn count_from(&mut self, now: Duration) {
        self.times.origin = now;
        self.times.previous = now;
    }

    /// Returns the checks that have been made so far.
    #[must_use]
    pub fn checks(&self) -> &[Check] {
        &self.checks
    }

    /// Adds a check that the caller has made, such as that of a property.
    pub fn add_check(&mut self, check: Check) {
        self.checks.push(check);
    }

    /// Makes the scenario's remaining operations skip unsuitable nodes instead of failing. For
    /// example, a kill then skips a node that a fence agent has already powered off.
    ///
    /// Call it when something besides the scenario changes the cluster. It has no effect in a
    /// scenario without a `[[program]]`, even if there is a main program.
    pub fn expect_interference(&mut self) {
        self.is_lenient = !self.scenario.programs.is_empty();
    }

    /// Returns when the scenario can continue: with its next step, or with the `expect` or the
    /// condition that its last step still waits for.
    #[must_use]
    pub fn due(&self) -> Due {
        let (condition, attempt) = match self.state {
            Awaiting::Step => return self.step_due(),
            Awaiting::Idle(_) => return Due::Idle,
            Awaiting::Condition(condition, attempt, _) => (condition, attempt),
        };
        let end = self.times.previous + condition.within;
        match (&condition.kind, attempt) {
            (ConditionKind::Connected(_), _) => Due::At(end),
            (_, Attempt::Due) => Due::Command,
            (_, Attempt::Running(since)) => Due::At(end.max(since + COMMAND_TIMEOUT)),
            (_, Attempt::Failed(at) | Attempt::Outdated(at)) => {
                Due::At(end.min(at + RETRY_INTERVAL))
            }
        }
    }

    fn next_step(&self) -> Option<&'a Step> {
        self.scenario.steps.get(self.next)
    }

    fn step_due(&self) -> Due {
        let waiting_since = self.times.begin.max(self.times.previous);
        match self.next_step().map(|step| &step.when) {
            None => Due::Finished,
            Some(When::At(at)) => Due::At(self.times.begin.max(self.times.origin + *at)),
            Some(When::After(wait)) => Due::At(self.times.begin.max(self.times.previous + *wait)),
            Some(When::Idle) => Due::Idle,
            Some(When::Call(trigger)) => {
                let due = self.counter.call_due(trigger, waiting_since);
                due.map_or(Due::Call, Due::At)
            }
            Some(When::Event(trigger)) => Due::At(self.counter.event_due(trigger, waiting_since)),
        }
    }

    /// Returns the number of steps that have run.
    #[must_use]
    pub fn position(&self) -> usize {
        self.next
    }

    /// Describes for the user which step is waiting, and for what. Returns `None` once the last
    /// step is complete.
    #[must_use]
    pub fn waits_for(&self) -> Option<String> {
        // Find the line of the scenario that is waiting, and the words that complete "is due".
        let (line, what) = match self.state {
            // In the first two states, the step that ran last is still unfinished.
            Awaiting::Idle(step) => (step.line, "when the cluster is idle".to_owned()),
            Awaiting::Condition(condition, ..) => match condition.kind {
                ConditionKind::Connected(_) => (condition.line, format!("when {condition}")),
                ConditionKind::Command(_) => {
                    (condition.line, format!("when '{condition}' succeeds"))
                }
            },
            Awaiting::Step => {
                let step = self.next_step()?;
                // For a step that waits for calls or events, also say how many have come so far.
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

    /// Describes for the user how many steps were not reached, and why. Returns `None` once the
    /// last step is complete.
    #[must_use]
    pub fn unfinished(&self) -> Option<String> {
        let left = match self.steps_left() {
            0 => "the last step was not completed".to_owned(),
            1 => "1 step was not reached".to_owned(),
            steps => format!("{steps} steps were not reached"),
        };
        Some(format!("{left}; {}", self.waits_for()?))
    }

    /// Returns a deadline for running the next step: the first `at` among the steps after it, if
    /// any has one. Waiting longer would delay that later step.
    #[must_use]
    pub fn latest(&self) -> Option<Duration> {
        let mut later = self.scenario.steps.iter().skip(self.next + 1);
        later.find_map(|step| match step.when {
            When::At(at) => Some(self.times.origin + at),
            _ => None,
        })
    }

    /// Returns how many of the `[[step]]` tables in the scenario's file have yet to run. The parser
    /// may have split one table into two steps, which count as one here.
    #[must_use]
    pub fn steps_left(&self) -> usize {
        let left = &self.scenario.steps[self.next..];
        // The halves of a split table have the same line, and only the first has the operation.
        let second = |two: &&[Step]| {
            let (first, second) = (&two[0], &two[1]);
            first.line == second.line && first.operation.is_some() && second.operation.is_none()
        };
        left.len() - left.windows(2).filter(second).count()
    }

    /// Tells the player of a program's call. Returns true if the call triggers the next step, which
    /// the caller must then [run](Self::run_step) at once.
    pub fn on_call(&mut self, cluster: &mut Cluster, call: &Call) -> bool {
        let position = self.open_position();
        if let Some(points) = &mut self.notes.points {
            points.call(cluster.now(), call, position);
        }
        let when = self.next_step().map(|step| &step.when);
        let Some(When::Call(trigger)) = when else {
            return false;
        };
        match self.state {
            Awaiting::Step => self.counter.call(trigger, call, cluster),
            // While the cluster still reacts to the previous step, calls do not count for the next
            // step.
            Awaiting::Idle(_) if !cluster.is_stable() => false,
            Awaiting::Idle(_) => {
                let is_due = self.counter.call(trigger, call, cluster);
                // This only lets the cluster become idle, and checks the previous step's `expect`.
                // The caller then runs the step that the call has triggered.
                if is_due {
                    self.run_step(cluster);
                }
                is_due
            }
            // The call counts, but the next step must wait for the last step's conditions.
            Awaiting::Condition(..) => {
                self.counter.call(trigger, call, cluster);
                false
            }
        }
    }

    /// Counts the nodes' new deliveries, rings and other events, for the next step's trigger and as
    /// points. Must be called after each event of the cluster.
    pub fn observe(&mut self, cluster: &Cluster) {
        let position = self.open_position();
        if let Some(points) = &mut self.notes.points {
            points.observe(cluster, position);
        }
        let when = self.next_step().map(|step| &step.when);
        match (self.state, when) {
            (Awaiting::Step, Some(When::Event(trigger))) => self.counter.observe(trigger, cluster),
            (_, Some(When::Call(_))) => self.counter.remember_rings(cluster),
            _ => {}
        }
    }

    /// Returns where a search could insert a step for this moment. Returns `None` if no step could
    /// run now, because the previous step is unfinished or the run is ending.
    fn open_position(&self) -> Option<Position> {
        let steps = self.next;
        let previous = self.times.previous;
        let is_open = matches!(self.state, Awaiting::Step) && !self.notes.are_steps_over;
        is_open.then_some(Position { steps, previous })
    }

    /// Turns on the recording of points, which `observations` returns.
    pub fn record_points(&mut self) {
        self.notes.points = Some(Points::default());
    }

    /// Stops recording points. Call it when the run begins to repair the cluster or to end its
    /// programs. That phase begins only after the last step, so an added step would wait in vain
    /// for a call or event from that phase.
    pub fn end_steps(&mut self) {
        self.notes.are_steps_over = true;
    }

    /// Returns the data from which a search derives new histories: when each step ran, and the
    /// points. `behaviours` are hashes of short sequences of calls and events, which show whether
    /// the run did anything new.
    pub fn observations(&self, behaviours: impl Iterator<Item = Behaviour>) -> Observations {
        Observations {
            waits: self.notes.waits.clone(),
            step_times: self.notes.step_times.clone(),
            points: self.notes.points.clone().unwrap_or_default().all,
            behaviours: behaviours.collect(),
            ..Observations::default()
        }
    }

    /// Returns how many steps have run because their trigger came, by names such as
    /// `on_call cpg_join`. The counts go into the run's coverage.
    #[must_use]
    pub fn triggers(&self) -> &Counts {
        &self.notes.triggers
    }

    /// Skips the next step, which waits for a call, and records a failed check. Call it when no
    /// program will make that call.
    pub fn skip_call(&mut self, cluster: &dyn Nodes) {
        self.advance(cluster);
    }

    /// Moves on by one step, without applying that step's operation. Notes the step's time for a
    /// search, and records a failed check if the step's trigger was required and has not come.
    fn advance(&mut self, cluster: &dyn Nodes) {
        let Some(step) = self.next_step() else {
            return;
        };
        let counter = std::mem::take(&mut self.counter);
        if let Some(trigger) = counter.fired(&step.when) {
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

    /// Advances the cluster until the next step is due, runs the step, and checks its `expect`, for
    /// which the cluster may advance further. A step that waits for a call runs at once.
    pub fn run_step(&mut self, cluster: &mut Cluster) {
        if self.due() == Due::Idle {
            cluster.run_until_idle();
        }
        self.start_step(cluster);
        if let Awaiting::Idle(_) = self.state {
            cluster.run_until_idle();
            self.verify(cluster);
        }
    }

    /// Runs the next step, but does not wait for the cluster to finish reacting to it. Jumping
    /// ahead in virtual time, as `run_step` does, would skip the timeouts of programs. Instead the
    /// caller advances time, and calls [`verify_if_idle`](Self::verify_if_idle) after each event.
    pub fn start_step(&mut self, cluster: &mut Cluster) {
        let when = self.next_step().map(|step| &step.when);
        if let (Awaiting::Step, Some(When::Event(_))) = (self.state, when) {
            self.run_until_event(cluster);
        }
        if let Some(step) = self.reach_step(cluster) {
            cluster.steps_begun = self.next;
            // Start counting before the operation, so that the events which it causes can trigger
            // the next step.
            self.observe(cluster);
            self.carry_out(cluster, step);
        }
    }

    /// Exempts the step that runs at `now` from the check "the step is on time". Call it after
    /// postponing a step on purpose, to let the programs' runnable threads finish.
    pub fn excuse(&mut self, now: Duration) {
        self.times.excused = Some(now);
    }

    /// Runs the next step on real daemons. Unlike `start_step`, it does not count events for
    /// `on_event`, because the player cannot observe the calls and events of real daemons.
    pub fn start_unobserved_step(&mut self, nodes: &mut dyn Nodes) {
        if let Some(step) = self.reach_step(nodes) {
            self.carry_out(nodes, step);
        }
    }

    /// Advances the cluster to the time of the next step, and returns that step for the caller to
    /// apply. Returns `None` after the last step.
    ///
    /// If the previous step is unfinished, it continues that step instead and returns `None`. It
    /// then checks that step's `expect`, or retries or fails its condition.
    fn reach_step(&mut self, cluster: &mut dyn Nodes) -> Option<&'a Step> {
        if let Awaiting::Idle(_) = self.state {
            self.verify(cluster);
            return None;
        }
        // `reach` advances the cluster to the due time, and returns false if that time had passed.
        // `late` is then the time that was missed.
        let late = match self.due() {
            Due::At(at) => {
                (!cluster.reach(at) && Some(cluster.now()) != self.times.excused).then_some(at)
            }
            Due::Idle | Due::Call | Due::Command | Due::Finished => None,
        };
        if let Awaiting::Condition(..) = self.state {
            self.retry(cluster.now());
            return None;
        }
        let step = self.next_step()?;
        if let Some(at) = late
            && self.must_be_on_time(step)
        {
            let text = format!("this was due at {at:?} and it is {:?}", cluster.now());
            self.check(cluster, step.line, "the step is on time", Some(text));
        }
        self.advance(cluster);
        self.state = Awaiting::of(&step.conditions);
        self.events.unchecked = &step.received;
        Some(step)
    }

    /// A search times its steps by `after`, without knowing how long the step before them takes.
    fn must_be_on_time(&self, step: &Step) -> bool {
        let is_of_search = self.scenario.is_in_search || self.scenario.found_by.is_some();
        match step.when {
            When::At(_) => true,
            When::After(_) => !is_of_search || !step.expect.is_empty(),
            When::Idle | When::Call(_) | When::Event(_) => false,
        }
    }

    /// Advances the cluster until the next step is due. It counts after each event, because that
    /// event may be the step's trigger.
    fn run_until_event(&mut self, cluster: &mut Cluster) {
        self.observe(cluster);
        while matches!((cluster.next_event_at(), self.due()), (Some(next), Due::At(at)) if next <= at)
        {
            cluster.run_event();
            self.observe(cluster);
        }
    }

    /// Applies a step's operation, such as a kill or a partition, and checks its `expect`, normally
    /// at once. If the step has waited for an idle cluster to apply its operation, the check waits
    /// until the cluster is idle again.
    fn carry_out(&mut self, cluster: &mut dyn Nodes, step: &'a Step) {
        self.state = Awaiting::Idle(step);
        if let Some(operation) = &step.operation {
            self.events.window.step = self.next;
            // Changes of links at one instant count as one change, so the state between them need
            // not be one that the simulation models.
            let is_link =
                |it: &Operation| matches!(it, Operation::LinkDown(_) | Operation::LinkUp(_));
            let next = self
                .next_step()
                .filter(|next| next.when == When::After(Duration::ZERO));
            let is_followed = next
                .and_then(|next| next.operation.as_ref())
                .is_some_and(is_link);
            let result = if is_link(operation) && is_followed && step.expect.is_empty() {
                cluster.apply_transient(operation)
            } else if self.is_lenient {
                cluster.apply_where_possible(operation)
            } else {
                cluster.apply(operation)
            };
            match result {
                Ok(_) => {}
                Err(NotApplied::Unmodelled(error)) => self.checks.push(Check {
                    place: Some(self.scenario.place(step.line)),
                    ..Check::skipped("the step", cluster.now(), error.text)
                        .voiding(Voids::PassAndFailure)
                }),
                Err(NotApplied::Refused(error)) => self.check(
                    cluster,
                    step.line,
                    "the step is carried out",
                    Some(error.text),
                ),
            }
            // Stay in `Awaiting::Idle`, so that `expect` sees the operation's final result.
            if step.when == When::Idle && !step.expect.is_empty() {
                self.counter = TriggerCounter::default();
                return;
            }
        }
        self.verify(cluster);
    }
}
