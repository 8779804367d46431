//! Runs a scenario step by step, so that programs can take part.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_cluster::Cluster;
use quorate_engine::NodeId;
use quorate_scenario::client_event::ClientTrace;
use quorate_scenario::fault::Call;
use quorate_scenario::{
    Behaviour, Check, CheckCommand, CommandResult, Condition, ConditionKind, Counts,
    EventExpectation, EventTrigger, Nodes, Observations, Operation, Report, Scenario, Step,
    Trigger, When,
};
use quorate_scenario::{COMMAND_TIMEOUT, RETRY_INTERVAL};

use super::compare::{differences, nodes_in};
use super::points::{Points, Position};
use super::trigger::Counter;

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
    next: usize,
    previous: Duration,
    /// No step is due earlier.
    begin: Duration,
    /// What `at` counts from.
    origin: Duration,
    counter: Counter,
    triggers: Counts,
    /// How long each step that has run has waited.
    waits: Vec<Duration>,
    /// Present if a search needs them.
    points: Option<Points>,
    are_steps_over: bool,
    state: State<'a>,
    /// Expected events of the last step that have not been checked.
    unchecked: &'a [EventExpectation],
    /// A step that runs at this time is not late.
    excused: Option<Duration>,
    /// The number of events that have been checked.
    checked_events: usize,
    final_events_checked: bool,
    /// Whether a step leaves out the nodes that are not in the state that it requires.
    is_lenient: bool,
    checks: Vec<Check>,
}

impl<'a> Player<'a> {
    /// Starts before the first step.
    #[must_use]
    pub fn new(scenario: &'a Scenario) -> Self {
        Player {
            scenario,
            next: 0,
            previous: Duration::ZERO,
            begin: Duration::ZERO,
            origin: Duration::ZERO,
            counter: Counter::default(),
            triggers: Counts::default(),
            waits: Vec::new(),
            points: None,
            are_steps_over: false,
            state: State::Step,
            unchecked: &[],
            excused: None,
            checked_events: 0,
            final_events_checked: false,
            is_lenient: false,
            checks: Vec::new(),
        }
    }

    /// Delays steps to this time, when the cluster has formed.
    pub fn begin(&mut self, now: Duration) {
        self.begin = now;
        self.counter = Counter::default();
    }

    /// Counts the times of steps from now. Real daemons take seconds to start, in which all early steps would fall due at once.
    pub fn count_from(&mut self, now: Duration) {
        (self.origin, self.previous) = (now, now);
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
        let end = self.previous + condition.within;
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
            Some(When::At(at)) => Due::At(self.begin.max(self.origin + *at)),
            Some(When::After(wait)) => Due::At(self.begin.max(self.previous + *wait)),
            Some(When::Idle) => Due::Idle,
            Some(When::Call(trigger)) => {
                let due = self
                    .counter
                    .call_due(trigger, self.begin.max(self.previous));
                due.map_or(Due::Call, Due::At)
            }
            Some(When::Event(trigger)) => Due::At(
                self.counter
                    .event_due(trigger, self.begin.max(self.previous)),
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
        if let Some(points) = &mut self.points {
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
        if let Some(points) = &mut self.points {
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
        let (steps, previous) = (self.next, self.previous);
        let is_open = matches!(self.state, State::Step) && !self.are_steps_over;
        is_open.then_some(Position { steps, previous })
    }

    /// Records the points of [`Self::observations`] from now on.
    pub fn record_points(&mut self) {
        self.points = Some(Points::default());
    }

    /// Takes note that the caller repairs the cluster or ends its programs, which a further step would postpone.
    pub fn end_steps(&mut self) {
        self.are_steps_over = true;
    }

    /// What a search learns from this run, which has shown these behaviours.
    pub fn observations(&self, behaviours: impl Iterator<Item = Behaviour>) -> Observations {
        Observations {
            waits: self.waits.clone(),
            points: self.points.clone().unwrap_or_default().all,
            behaviours: behaviours.collect(),
        }
    }

    /// How often steps ran at the call or event that they waited for.
    #[must_use]
    pub fn triggers(&self) -> &Counts {
        &self.triggers
    }

    /// Skips a step whose call will not come, and reports a failure.
    pub fn skip_call(&mut self, cluster: &dyn Nodes) {
        self.advance(cluster);
    }

    /// Whether a command has to run now.
    #[must_use]
    pub fn is_command_due(&self) -> bool {
        self.due() == Due::Command
    }

    /// The command that has to run now, if one is due. The caller reports its end to
    /// [`command_ended`](Self::command_ended).
    pub fn start_command(&mut self, now: Duration) -> Option<&'a CheckCommand> {
        let State::Condition(condition, attempt @ Attempt::Due, _) = &mut self.state else {
            return None;
        };
        let ConditionKind::Command(command) = &condition.kind else {
            return None;
        };
        *attempt = Attempt::Running(now);
        Some(command)
    }

    /// Whether a command runs. If not, its time is over and the caller ends it.
    #[must_use]
    pub fn expects_command(&self) -> bool {
        matches!(self.state, State::Condition(_, Attempt::Running(_), _))
    }

    /// Takes the result of the command.
    pub fn command_ended(&mut self, now: Duration, result: CommandResult) {
        let State::Condition(condition, attempt, _) = &mut self.state else {
            return;
        };
        let failure = match result.status {
            0 => None,
            _ if now < self.previous + condition.within => {
                // At the first attempt, a program may still have been busy with the step.
                *attempt = if *attempt == Attempt::Running(self.previous) {
                    Attempt::Outdated(now)
                } else {
                    Attempt::Failed(now)
                };
                return;
            }
            status => Some(format!("it ended with {status}{}", after(condition.within))),
        };
        self.end_condition(now, failure, Some(result));
    }

    /// Takes note that the cluster or a program has been active. Without that, a command that has failed is not repeated
    /// until its time is over.
    pub fn activity(&mut self) {
        if let State::Condition(condition, Attempt::Failed(at), others) = self.state {
            self.state = State::Condition(condition, Attempt::Outdated(at), others);
        }
    }

    /// Skips a command that cannot run, and reports a failure.
    pub fn skip_command(&mut self, cluster: &dyn Nodes) {
        let failure = "commands only run in 'quorate run' and 'quorate search'".to_owned();
        self.end_condition(cluster.now(), Some(failure), None);
    }

    /// Continues a scenario that waits until programs have connected. `connected` lists the nodes on which they have.
    pub fn check_connections(&mut self, now: Duration, connected: impl Fn() -> BTreeSet<NodeId>) {
        while let State::Condition(condition, ..) = self.state {
            match &condition.kind {
                ConditionKind::Connected(nodes)
                    if connected().is_superset(&nodes.iter().copied().collect()) =>
                {
                    self.end_condition(now, None, None);
                }
                _ => return,
            }
        }
    }

    fn end_condition(
        &mut self,
        now: Duration,
        failure: Option<String>,
        command: Option<CommandResult>,
    ) {
        if let State::Condition(condition, _, others) = self.state {
            self.checks.push(Check {
                place: Some(self.scenario.place(condition.line)),
                command,
                ..Check::new(condition.to_string(), now, failure)
            });
            self.state = State::of(others);
            self.previous = now;
        }
    }

    /// Ends a condition whose time is over, or makes its command due again.
    fn retry(&mut self, now: Duration) {
        let State::Condition(condition, attempt, _) = &mut self.state else {
            return;
        };
        let failure = match (&condition.kind, *attempt) {
            (_, Attempt::Failed(_)) if now < self.previous + condition.within => {
                *attempt = Attempt::Failed(now);
                return;
            }
            (
                ConditionKind::Command(_),
                Attempt::Due | Attempt::Failed(_) | Attempt::Outdated(_),
            ) => {
                *attempt = Attempt::Due;
                return;
            }
            (ConditionKind::Command(_), Attempt::Running(_)) => {
                format!("it was still running{}", after(COMMAND_TIMEOUT))
            }
            (ConditionKind::Connected(_), _) => {
                format!("there was no connection{}", after(condition.within))
            }
        };
        self.end_condition(now, Some(failure), None);
    }

    fn advance(&mut self, cluster: &dyn Nodes) {
        let Some(step) = self.scenario.steps.get(self.next) else {
            return;
        };
        let counter = std::mem::take(&mut self.counter);
        if let Some(trigger) = counter.came(&step.when) {
            self.triggers.add(trigger, 1);
        }
        if let Some((name, failure)) = counter.missed(&step.when) {
            self.check(cluster, step.line, &name, Some(failure));
        }
        if let Some(points) = &mut self.points {
            points.step();
        }
        let now = cluster.now();
        self.waits.push(now.saturating_sub(self.previous));
        self.next += 1;
        self.previous = now;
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
            // The events that the operation causes count for the next step.
            self.observe(cluster);
            self.carry_out(cluster, step);
        }
    }

    /// Takes note that the scenario has waited for the turns of programs until now, which makes no step late.
    pub fn excuse(&mut self, now: Duration) {
        self.excused = Some(now);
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
                (!cluster.reach(at) && Some(cluster.now()) != self.excused).then_some(at)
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
        self.unchecked = &step.received;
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

    /// Whether [`check_events`](Self::check_events) has to be called before anything else happens.
    #[must_use]
    pub fn expects_events(&self) -> bool {
        !self.unchecked.is_empty()
    }

    /// Checks the events that programs have received since the beginning against the last step.
    pub fn check_events(&mut self, at: Duration, received: &ClientTrace) {
        let unchecked = std::mem::take(&mut self.unchecked);
        if unchecked.is_empty() {
            return;
        }
        let checked = std::mem::replace(&mut self.checked_events, received.events.len());
        self.compare(unchecked, at, received, checked);
    }

    /// Checks them against the section `[expect]`.
    pub fn check_final_events(&mut self, at: Duration, received: &ClientTrace) {
        self.final_events_checked = true;
        self.compare(&self.scenario.received, at, received, 0);
    }

    /// Ignores the first `checked` events.
    fn compare(
        &mut self,
        expected: &[EventExpectation],
        at: Duration,
        received: &ClientTrace,
        checked: usize,
    ) {
        let new = received.events.get(checked..).unwrap_or_default();
        self.checks.extend(expected.iter().map(|expected| Check {
            place: Some(self.scenario.place(expected.line)),
            ..Check::new(
                expected.to_string(),
                at,
                expected.difference(new, &received.connected),
            )
        }));
    }

    fn carry_out(&mut self, cluster: &mut dyn Nodes, step: &'a Step) {
        self.state = State::Idle(step);
        if let Some(operation) = &step.operation {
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

    /// Examines the expectations that wait for an idle cluster, if it is idle.
    pub fn verify_if_idle(&mut self, cluster: &dyn Nodes) {
        if matches!(self.state, State::Idle(_)) && cluster.is_idle() {
            self.verify(cluster);
        }
    }

    fn verify(&mut self, cluster: &dyn Nodes) {
        let State::Idle(step) = self.state else {
            return;
        };
        self.state = State::of(&step.conditions);
        for expectation in &step.expect {
            let nodes = nodes_in(expectation, cluster);
            if nodes.is_empty() {
                let reason =
                    "it applies to no node, because none is up; name the nodes with the key node";
                self.checks.push(Check {
                    place: Some(self.scenario.place(expectation.line)),
                    ..Check::skipped(format!("expect {expectation}"), cluster.now(), reason)
                });
            }
            for node in nodes {
                let differences = differences(expectation, cluster, node);
                let failure = (!differences.is_empty()).then(|| differences.join("; "));
                let name = format!("node {node}: {expectation}");
                self.check(cluster, expectation.line, &name, failure);
            }
        }
    }

    fn check(&mut self, cluster: &dyn Nodes, line: usize, name: &str, failure: Option<String>) {
        self.checks.push(Check {
            place: Some(self.scenario.place(line)),
            ..Check::new(name.to_owned(), cluster.now(), failure)
        });
    }

    /// Returns the report, with the exit code of the program if there was one.
    #[must_use]
    pub fn finish(mut self, cluster: &dyn Nodes, exit_code: Option<i32>) -> Report {
        // Without programs there are no events.
        let nothing = ClientTrace::default();
        self.check_events(cluster.now(), &nothing);
        if !self.final_events_checked {
            self.check_final_events(cluster.now(), &nothing);
        }
        let now = cluster.now();
        if let Some(reason) = self.unfinished() {
            self.checks
                .push(Check::skipped("every step runs", now, reason));
        }
        match (self.scenario.exit_code, exit_code) {
            (Some(expected), Some(code)) => {
                let failure = (expected != code).then(|| format!("it ended with {code}"));
                let name = format!("the program ends with {expected}");
                self.checks.push(Check {
                    summary: Some(format!(
                        "expected the exit status {expected}, but the program ended with {code}"
                    )),
                    ..Check::new(name, now, failure)
                });
            }
            (Some(expected), None) => {
                let name = format!("exit_code = {expected}");
                self.checks
                    .push(Check::skipped(name, now, "no program has run to its end"));
            }
            (None, None) if self.scenario.main.is_some() => {
                self.checks
                    .push(Check::skipped("[main]", now, "it has not run to its end"));
            }
            (None, _) => {}
        }
        // No scenario can allow these.
        for (at, error) in cluster.synchrony_errors() {
            let name = "the nodes keep extended virtual synchrony".to_owned();
            self.checks.push(Check::new(name, at, Some(error)));
        }
        if let Some(expected) = self.scenario.violations {
            let violations = cluster.violations();
            let found = violations.len();
            let failure =
                (expected != found).then(|| format!("found {found}: {}", violations.join("; ")));
            let name = format!("{expected} violations of the invariants");
            self.checks.push(Check {
                summary: Some("the invariants are violated".to_owned()),
                ..Check::new(name, now, failure)
            });
        }
        Report {
            name: self.scenario.name.clone(),
            seed: self.scenario.seed,
            checks: self.checks,
            output: String::new(),
        }
    }
}

fn after(time: Duration) -> String {
    match time {
        Duration::ZERO => String::new(),
        time => format!(" after {time:?}"),
    }
}
