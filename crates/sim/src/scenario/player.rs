//! Runs a scenario step by step, so that programs can take part.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_engine::NodeId;

use quorate_scenario::condition::{COMMAND_TIMEOUT, RETRY_INTERVAL};
use quorate_scenario::{
    Check, CheckCommand, CommandResult, Condition, ConditionKind, Counts, EventExpectation,
    EventTrigger, Nodes, Report, Scenario, Step, Trigger, When,
};

use super::compare::{differences, nodes_in};
use super::trigger::Counter;
use crate::client_event::ClientTrace;
use crate::cluster::{Cluster, ViolationKind};
use crate::fault::Call;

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

/// The last attempt of a condition's command, with its virtual time.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
enum Attempt {
    #[default]
    Due,
    Running(Duration),
    Failed(Duration),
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
    /// The last step, if its expectations are examined once the cluster is idle.
    unverified: Option<&'a Step>,
    /// The conditions of the last step that have not held.
    conditions: &'a [Condition],
    attempt: Attempt,
    /// Whether the command may succeed now although it has failed.
    retries: bool,
    /// Expected events of the last step that have not been checked.
    unchecked: &'a [EventExpectation],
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
            unverified: None,
            conditions: &[],
            attempt: Attempt::Due,
            retries: false,
            unchecked: &[],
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
        if self.unverified.is_some() {
            return Due::Idle;
        }
        if let Some(condition) = self.conditions.first() {
            let end = self.previous + condition.within;
            return match (&condition.kind, &self.attempt) {
                (ConditionKind::Connected(_), _) => Due::At(end),
                (ConditionKind::Command(_), Attempt::Due) => Due::Command,
                (ConditionKind::Command(_), Attempt::Running(since)) => {
                    Due::At(*since + COMMAND_TIMEOUT)
                }
                (ConditionKind::Command(_), Attempt::Failed(at)) => {
                    Due::At(end.min(*at + RETRY_INTERVAL))
                }
            };
        }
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
        let (line, what) = match (self.unverified, self.conditions.first()) {
            (Some(step), _) => (step.line, "when the cluster is idle".to_owned()),
            (None, Some(condition)) => match condition.kind {
                ConditionKind::Connected(_) => (condition.line, format!("when {condition}")),
                ConditionKind::Command(_) => {
                    (condition.line, format!("when '{condition}' succeeds"))
                }
            },
            (None, None) => {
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

    /// The failed checks so far, as text.
    #[must_use]
    pub fn failures(&self) -> Vec<String> {
        let failed = self.checks.iter().filter(|check| check.failure.is_some());
        failed.map(ToString::to_string).collect()
    }

    /// Counts a program's call. Returns `true` if the next step has to [run](Self::run_step) now.
    pub fn on_call(&mut self, cluster: &mut Cluster, call: &Call) -> bool {
        let when = self.scenario.steps.get(self.next).map(|step| &step.when);
        let Some(When::Call(trigger)) = when else {
            return false;
        };
        // The previous step lasts while the cluster changes.
        if self.unverified.is_some() && !cluster.is_stable() {
            return false;
        }
        let is_due = self.counter.call(trigger, call) && self.conditions.is_empty();
        if is_due && self.unverified.is_some() {
            self.run_step(cluster);
        }
        is_due
    }

    /// Counts the events that the next step waits for. Must be called after each event of the cluster.
    pub fn observe(&mut self, cluster: &Cluster) {
        let when = self.scenario.steps.get(self.next).map(|step| &step.when);
        let is_next = self.conditions.is_empty() && self.unverified.is_none();
        if let Some(When::Event(trigger)) = when.filter(|_| is_next) {
            self.counter.observe(trigger, cluster);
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

    /// The command that has to run now, if one is due. The caller reports its end to
    /// [`command_ended`](Self::command_ended).
    pub fn start_command(&mut self, now: Duration) -> Option<&'a CheckCommand> {
        let due = self.due() == Due::Command;
        match &self.conditions.first().filter(|_| due)?.kind {
            ConditionKind::Command(command) => {
                self.attempt = Attempt::Running(now);
                Some(command)
            }
            ConditionKind::Connected(_) => None,
        }
    }

    /// Whether a command runs. If not, its time is over and the caller ends it.
    #[must_use]
    pub fn expects_command(&self) -> bool {
        !self.conditions.is_empty() && matches!(self.attempt, Attempt::Running(_))
    }

    /// Takes the result of the command.
    pub fn command_ended(&mut self, now: Duration, result: CommandResult) {
        let Some(condition) = self.conditions.first() else {
            return;
        };
        let failure = match result.status {
            0 => None,
            _ if now < self.previous + condition.within => {
                // A program may still have been busy with the step.
                self.retries = self.attempt == Attempt::Running(self.previous);
                self.attempt = Attempt::Failed(now);
                return;
            }
            status => Some(format!("it ended with {status}{}", after(condition.within))),
        };
        self.end_condition(now, failure, Some(result));
    }

    /// The cluster or a program has been active since the command failed. Otherwise it is not repeated until
    /// its time is over.
    pub fn activity(&mut self) {
        self.retries = true;
    }

    /// Skips a command that cannot run, and reports a failure.
    pub fn skip_command(&mut self, cluster: &dyn Nodes) {
        let failure = "commands only run in 'quorate run' and 'quorate search'".to_owned();
        self.end_condition(cluster.now(), Some(failure), None);
    }

    /// Whether the scenario waits until programs have connected to nodes.
    #[must_use]
    pub fn expects_connection(&self) -> bool {
        let mut first = self.conditions.iter().take(1);
        first.any(|condition| matches!(condition.kind, ConditionKind::Connected(_)))
    }

    /// Takes the nodes to which programs are connected.
    pub fn connected(&mut self, now: Duration, connected: &BTreeSet<NodeId>) {
        while let Some(condition) = self.conditions.first() {
            match &condition.kind {
                ConditionKind::Connected(nodes)
                    if nodes.iter().all(|id| connected.contains(id)) =>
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
        if let Some((condition, others)) = self.conditions.split_first() {
            self.checks.push(Check {
                place: Some(self.scenario.place(condition.line)),
                command,
                ..Check::new(condition.to_string(), now, failure)
            });
            self.conditions = others;
            self.attempt = Attempt::Due;
            self.previous = now;
        }
    }

    /// Ends a condition whose time is over, or makes its command due again.
    fn retry(&mut self, now: Duration, condition: &Condition) {
        let failure = match (&condition.kind, &self.attempt) {
            (ConditionKind::Command(_), Attempt::Failed(_))
                if !self.retries && now < self.previous + condition.within =>
            {
                self.attempt = Attempt::Failed(now);
                return;
            }
            (ConditionKind::Command(_), Attempt::Due | Attempt::Failed(_)) => {
                self.attempt = Attempt::Due;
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
        self.next += 1;
        self.previous = cluster.now();
    }

    /// Advances the cluster until the next step is due and runs the step. A step that waits for a
    /// call runs at once.
    pub fn run_step(&mut self, cluster: &mut Cluster) {
        if self.due() == Due::Idle {
            cluster.run_until_idle();
        }
        self.start_step(cluster);
        if self.unverified.is_some() {
            cluster.run_until_idle();
            self.verify(cluster);
        }
    }

    /// As [`run_step`](Self::run_step), but does not advance until the cluster is idle, which would skip the timeouts of
    /// programs. The caller does, and calls [`verify_if_idle`](Self::verify_if_idle) after each event.
    pub fn start_step(&mut self, cluster: &mut Cluster) {
        let when = self.scenario.steps.get(self.next).map(|step| &step.when);
        if self.unverified.is_none()
            && self.conditions.is_empty()
            && matches!(when, Some(When::Event(_)))
        {
            self.run_until_event(cluster);
        }
        if let Some(step) = self.reach_step(cluster) {
            // The events that the operation causes count for the next step.
            self.observe(cluster);
            self.carry_out(cluster, step);
        }
    }

    /// As [`start_step`](Self::start_step), for nodes whose calls and events cannot be observed.
    pub fn start_unobserved_step(&mut self, nodes: &mut dyn Nodes) {
        if let Some(step) = self.reach_step(nodes) {
            self.carry_out(nodes, step);
        }
    }

    /// Continues with what is left of the last step, or else advances to the next one and returns it.
    fn reach_step(&mut self, cluster: &mut dyn Nodes) -> Option<&'a Step> {
        if self.unverified.is_some() {
            self.verify(cluster);
            return None;
        }
        let late = match self.due() {
            Due::At(at) => (!cluster.reach(at)).then_some(at),
            Due::Idle | Due::Call | Due::Command | Due::Finished => None,
        };
        if let Some(condition) = self.conditions.first() {
            self.retry(cluster.now(), condition);
            return None;
        }
        let step = self.scenario.steps.get(self.next)?;
        if let (Some(at), When::At(_) | When::After(_)) = (late, &step.when) {
            let text = format!("this was due at {at:?} and it is {:?}", cluster.now());
            self.check(cluster, step.line, "the step is on time", Some(text));
        }
        self.advance(cluster);
        self.conditions = &step.conditions;
        self.unchecked = &step.received;
        self.attempt = Attempt::Due;
        Some(step)
    }

    /// Runs the cluster's events one by one, until none is left before the next step.
    fn run_until_event(&mut self, cluster: &mut Cluster) {
        self.observe(cluster);
        while matches!((cluster.next_event_at(), self.due()), (Some(next), Due::At(at)) if next <= at)
        {
            cluster.step();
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
        self.unverified = Some(step);
        if let Some(operation) = &step.operation {
            let result = match self.is_lenient {
                true => cluster.apply_where_possible(operation),
                false => cluster.apply(operation),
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
        if self.unverified.is_some() && cluster.is_idle() {
            self.verify(cluster);
        }
    }

    fn verify(&mut self, cluster: &dyn Nodes) {
        for expectation in self.unverified.take().iter().flat_map(|step| &step.expect) {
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
    pub fn finish(self, cluster: &Cluster, exit_code: Option<i32>) -> Report {
        self.finish_on(cluster, cluster, exit_code)
    }

    /// As [`finish`](Self::finish), if the steps have run on other `nodes`.
    #[must_use]
    pub fn finish_on(
        mut self,
        cluster: &Cluster,
        nodes: &dyn Nodes,
        exit_code: Option<i32>,
    ) -> Report {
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
                self.checks.push(Check::new(name, now, failure));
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
        for violation in cluster.violations() {
            if let ViolationKind::Synchrony(error) = &violation.kind {
                let name = "the nodes keep extended virtual synchrony".to_owned();
                self.checks
                    .push(Check::new(name, violation.at, Some(error.to_string())));
            }
        }
        if let Some(expected) = self.scenario.violations {
            let violations = nodes.violations();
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
            seed: cluster.seed(),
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
