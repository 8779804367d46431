//! Runs the commands of the properties `invariant`, `progress` and `eventually`.
//!
//! An invariant must hold whenever it is checked. `progress` and `eventually` are *goals*: after
//! the last step they are retried until they hold, or until the scenario's `within` is over.
//!
//! A command starts while virtual time stands still and all programs are blocked, so it sees one
//! moment of the cluster. Time passes only if the command itself waits.
//!
//! Commands run one after another, so one that waits delays the others. The invariants of the
//! [further nodes](super::property_task) therefore run in the *background*: they start only while
//! no other command runs, and no other command waits for them. With more nodes, the main node is
//! thus examined as often, and a goal still fails when `within` is over.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::time::Duration;

use quorate_event_loop::Testbed;
use quorate_event_loop::evidence::crash_of;
use quorate_scenario::COMMAND_TIMEOUT;
use quorate_scenario::{Check, CommandResult, Failure, Property, Scenario};

use super::check_delay::CheckDelay;
use super::command::RunningCommand;
use super::invariant_times::InvariantTimes;
use super::options::RunOptions;
use super::property_task::{Coverage, CoveredNodes, Task};
use crate::supervisor::Supervisor;

/// The first interval between attempts of a goal. Later intervals are longer.
const FIRST_RETRY: Duration = Duration::from_millis(500);
/// The virtual time after which a command that has not ended is polled again. Later intervals are
/// longer.
const FIRST_POLL: Duration = Duration::from_millis(1);
/// How long the main node's invariants go before those in the background. Without a limit, one that
/// is due again whenever it ends would starve the further nodes. With a limit of zero, two quick
/// steps would make the commands of several nodes overlap.
const BACKGROUND_PATIENCE: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Goal {
    /// The commands must succeed on the nodes that have quorum, while partitions remain and lost
    /// nodes stay down.
    Progress,
    /// The commands must succeed after the run has repaired the whole cluster.
    Eventually,
}

impl Goal {
    /// Returns the key under which a scenario lists this kind of property.
    pub(super) fn key(self) -> &'static str {
        match self {
            Self::Progress => "progress",
            Self::Eventually => "eventually",
        }
    }
}

/// Runs the commands of a scenario's properties, and records whether each has succeeded in time.
#[derive(Debug)]
pub(super) struct Properties<'a> {
    scenario: &'a Scenario,
    options: RunOptions,
    nodes: CoveredNodes,
    invariant_times: InvariantTimes,
    /// The number of examinations so far, which decides whose turn it is.
    examinations: usize,
    /// The invariants that are to run now.
    due: VecDeque<Task<'a>>,
    due_in_background: VecDeque<Task<'a>>,
    /// The virtual time since which `due_in_background` has not been empty.
    background_since: Duration,
    /// The goals that the run has not begun to try.
    goals: VecDeque<Goal>,
    /// The tasks of the present goal that have not held yet.
    unmet: VecDeque<Task<'a>>,
    attempts: Attempts,
    running: Option<RunningTask<'a>>,
    running_in_background: Option<RunningTask<'a>>,
    /// The earliest virtual time at which the next command may start. It is moved ahead while
    /// threads are ready, so that the command does not see a half-finished reaction.
    not_before: Duration,
    check_delay: CheckDelay,
    /// The last command that has ended. Its launcher can run the next command too, which is faster
    /// than starting a new launcher.
    ended: Option<RunningCommand>,
    /// Maps the name of each property that has been due to whether it has run on any node. A node
    /// may be skipped, for example for lack of quorum.
    examined: BTreeMap<String, bool>,
    /// Whether the run is to end now, because a property has failed for good, or because of
    /// `ends_after_progress`.
    ends_run: bool,
}

/// The virtual times at which the run began to try the present goal, and at which it tries next.
#[derive(Debug, Default)]
struct Attempts {
    began: Duration,
    next: Duration,
}

#[derive(Debug)]
struct RunningTask<'a> {
    task: Task<'a>,
    command: RunningCommand,
    since: Duration,
    /// The virtual time at which the run next checks whether the command has ended.
    poll: Duration,
    /// Whether the result does not count, because a further node has lost power under the command.
    is_excused: bool,
}

impl<'a> Properties<'a> {
    pub(super) fn new(
        scenario: &'a Scenario,
        options: &RunOptions,
        programs: &Supervisor<'_>,
        testbed: &Testbed<'_>,
    ) -> Self {
        let all = &scenario.properties;
        let goals = [
            (!all.progress.is_empty()).then_some(Goal::Progress),
            all.follow_repairs().then_some(Goal::Eventually),
        ];
        Self {
            scenario,
            options: *options,
            nodes: CoveredNodes::new(options.node, scenario.nodes(), programs),
            invariant_times: InvariantTimes::new(scenario, testbed),
            examinations: 0,
            due: VecDeque::new(),
            due_in_background: VecDeque::new(),
            background_since: testbed.now(),
            goals: goals.into_iter().flatten().collect(),
            unmet: VecDeque::new(),
            attempts: Attempts::default(),
            running: None,
            running_in_background: None,
            not_before: testbed.now(),
            check_delay: CheckDelay::default(),
            ended: None,
            examined: BTreeMap::new(),
            ends_run: false,
        }
    }

    pub(super) fn ends_run(&self) -> bool {
        self.ends_run
    }

    /// Returns whether any property's command has been started, which shows that the run has tested
    /// something.
    pub(super) fn has_examined(&self) -> bool {
        self.examined.values().any(|has_run| *has_run)
    }

    pub(super) fn commands(&self) -> impl Iterator<Item = &RunningCommand> {
        let running = self.running.iter().chain(&self.running_in_background);
        running.map(|running| &running.command)
    }

    /// Reads a command's exit status if its launcher has sent it. Does not block.
    pub(super) fn collect(&mut self) {
        self.running
            .iter_mut()
            .chain(&mut self.running_in_background)
            .map(|running| &mut running.command)
            .chain(&mut self.ended)
            .for_each(RunningCommand::receive);
    }

    /// Returns whether the command of a property is running, or an invariant is due. The background
    /// does not count.
    pub(super) fn is_busy(&self) -> bool {
        self.running.is_some() || !self.due.is_empty()
    }

    pub(super) fn is_busy_in_background(&self) -> bool {
        self.running_in_background.is_some() || !self.due_in_background.is_empty()
    }

    pub(super) fn is_unmet(&self) -> bool {
        !self.unmet.is_empty()
    }

    /// Returns the goal that the run is trying or will try next, or `None` if all have held.
    pub(super) fn awaited(&self) -> Option<Goal> {
        let present = self.unmet.front().and_then(|task| task.goal);
        present.or(self.goals.front().copied())
    }

    /// Schedules a check of the invariants if a step has run or the membership has changed since
    /// the last call, and excuses the command in the background if its node has lost power.
    pub(super) fn observe(&mut self, programs: &Supervisor<'_>, testbed: &Testbed<'_>) {
        if let Some(running) = &mut self.running_in_background
            && !running.task.applies(programs, testbed)
        {
            running.is_excused |= !running.command.poll_exit();
        }
        if !self.scenario.properties.invariants.is_empty() {
            self.invariant_times.observe(self.scenario, testbed);
        }
    }

    fn list(&self, goal: Option<Goal>) -> &'a [Property] {
        let all = &self.scenario.properties;
        match goal {
            None => &all.invariants,
            Some(Goal::Progress) => &all.progress,
            Some(Goal::Eventually) => &all.eventually,
        }
    }

    /// Returns a task for each command of `goal` on each of its nodes. `None` selects the
    /// invariants.
    fn tasks(&self, goal: Option<Goal>) -> VecDeque<Task<'a>> {
        let of_property = |property: &'a Property| self.nodes.tasks(property, goal);
        self.list(goal).iter().flat_map(of_property).collect()
    }

    /// Returns the tasks of an examination before the last.
    fn next_examination(
        &mut self,
        programs: &Supervisor<'_>,
        testbed: &Testbed<'_>,
    ) -> VecDeque<Task<'a>> {
        if !self.options.invariants_in_turn {
            return self.tasks(None);
        }
        let turn = self.examinations;
        self.examinations += 1;
        let in_turn = |property: &'a Property| {
            let mut tasks = self.nodes.tasks(property, None);
            tasks.retain(|task| task.applies(programs, testbed));
            Some(tasks[turn.checked_rem(tasks.len())?])
        };
        self.list(None).iter().filter_map(in_turn).collect()
    }

    /// Queues invariants to run now. A task that still waits in the background keeps its place, so
    /// that each node gets its turn.
    fn examine_invariants(&mut self, tasks: VecDeque<Task<'a>>) {
        for task in tasks {
            if !task.is_in_background() {
                self.due.push_back(task);
            } else if !self.due_in_background.contains(&task) {
                self.due_in_background.push_back(task);
            }
        }
    }

    /// Queues the last examination of the invariants.
    pub(super) fn conclude(&mut self) {
        self.invariant_times.next = None;
        self.examine_invariants(self.tasks(None));
    }

    /// Queues the tasks of the next goal, and starts its `within`. They are scheduled for the end
    /// of that time, unless [`Self::attempt`] brings them forward.
    pub(super) fn begin_attempts(&mut self, now: Duration) {
        if let Some(goal) = self.goals.pop_front() {
            let next = now + self.scenario.properties.within;
            self.unmet = self.tasks(Some(goal));
            self.attempts = Attempts { began: now, next };
        }
    }

    /// Lets the goal's tasks run now. Call this once the programs have settled after the repairs.
    pub(super) fn attempt(&mut self, now: Duration) {
        self.attempts.next = self.attempts.next.min(now);
    }

    /// Returns the virtual time at which a command next has to be started or polled.
    pub(super) fn due(&self, now: Duration) -> Option<Duration> {
        if self.ends_run {
            return None;
        }
        let times = [self.next_action(now), self.next_background_action(now)];
        times.into_iter().flatten().min()
    }

    fn next_action(&self, now: Duration) -> Option<Duration> {
        let attempt = self.is_unmet().then_some(self.attempts.next);
        let next = match &self.running {
            Some(running) => return Some(running.poll),
            None if !self.due.is_empty() => now,
            None => self.invariant_times.next.into_iter().chain(attempt).min()?,
        };
        Some(next.max(self.not_before))
    }

    fn next_background_action(&self, now: Duration) -> Option<Duration> {
        if let Some(running) = &self.running_in_background {
            return Some(running.poll);
        }
        let can_start = self.running.is_none() && !self.due_in_background.is_empty();
        can_start.then(|| now.max(self.not_before))
    }

    /// Collects the result of a running command, or starts the next command. All programs must be
    /// blocked.
    pub(super) fn act(
        &mut self,
        programs: &mut Supervisor<'_>,
        testbed: &mut Testbed<'_>,
    ) -> io::Result<()> {
        if self.ends_run {
            return Ok(());
        }
        let now = testbed.now();
        let background = self
            .running_in_background
            .take_if(|running| running.poll <= now);
        match background.or_else(|| self.running.take()) {
            Some(running) => self.poll_command(running, programs, testbed),
            None => self.start_next_command(programs, testbed),
        }
    }

    fn keep_running(&mut self, running: RunningTask<'a>) {
        if running.task.is_in_background() {
            self.running_in_background = Some(running);
        } else {
            self.running = Some(running);
        }
    }

    /// Judges the result of the command in `running` if it has ended or timed out. Otherwise
    /// schedules its next poll, after a growing interval.
    fn poll_command(
        &mut self,
        mut running: RunningTask<'a>,
        programs: &mut Supervisor<'_>,
        testbed: &mut Testbed<'_>,
    ) -> io::Result<()> {
        let now = testbed.now();
        let deadline = running.since + COMMAND_TIMEOUT;
        let environments = &mut programs.environments;
        let result = running.command.result(environments, testbed)?;
        if result.is_none() && now < deadline {
            let interval = FIRST_POLL.max(now - running.since);
            running.poll = deadline.min(now + interval);
            self.keep_running(running);
            return Ok(());
        }
        let task = running.task;
        if result.is_some() {
            self.ended = Some(running.command);
        }
        if !running.is_excused {
            self.judge(testbed, task, result);
        }
        Ok(())
    }

    /// Starts or skips the next command that is due, once no thread is ready.
    fn start_next_command(
        &mut self,
        programs: &mut Supervisor<'_>,
        testbed: &mut Testbed<'_>,
    ) -> io::Result<()> {
        let now = testbed.now();
        if let Some(later) = self.check_delay.postpone(testbed) {
            self.not_before = later;
            return Ok(());
        }
        let Some(task) = self.take_next_task(programs, testbed) else {
            return Ok(());
        };
        // While a search shrinks a history, it may skip the invariants of the first steps.
        if task.goal.is_none() && testbed.player().position() < self.options.invariants_from {
            return Ok(());
        }
        // Skip a node on which the property need not hold, but remember whether it has applied
        // anywhere.
        let applies = task.applies(programs, testbed);
        let name = check_name(task.property, task.goal);
        *self.examined.entry(name).or_default() |= applies;
        if !applies {
            if task.goal.is_some() {
                self.unmet.pop_front();
                self.ends_run = self.was_last(task);
            }
            return Ok(());
        }
        // Start the command, with the previous command's launcher if possible.
        let (node, text) = (task.node, task.property.command.as_str());
        let caller = task.caller();
        let ended = self.ended.take();
        let environments = &mut programs.environments;
        let command = match ended
            .and_then(|ended| ended.reuse(environments, testbed, node, caller, text))
        {
            Some(command) => command,
            None => RunningCommand::start_repeatable(environments, testbed, node, caller, text)?,
        };
        self.keep_running(RunningTask {
            task,
            command,
            since: now,
            poll: now,
            is_excused: false,
        });
        Ok(())
    }

    /// Invariants go first, and the background last, unless it has waited for
    /// `BACKGROUND_PATIENCE`. A goal's task stays in its queue until it has held.
    fn take_next_task(
        &mut self,
        programs: &Supervisor<'_>,
        testbed: &Testbed<'_>,
    ) -> Option<Task<'a>> {
        let now = testbed.now();
        if self.due.is_empty() && self.invariant_times.next.is_some_and(|next| next <= now) {
            if self.due_in_background.is_empty() {
                self.background_since = now;
            } else if now >= self.background_since + BACKGROUND_PATIENCE
                && let Some(task) = self.take_background_task()
            {
                return Some(task);
            }
            let tasks = self.next_examination(programs, testbed);
            self.examine_invariants(tasks);
            self.invariant_times.choose(now);
        }
        if !self.due.is_empty() {
            self.due.pop_front()
        } else if self.is_unmet() && self.attempts.next <= now {
            self.unmet.front().copied()
        } else {
            self.take_background_task()
        }
    }

    fn take_background_task(&mut self) -> Option<Task<'a>> {
        let is_free = self.running_in_background.is_none();
        self.due_in_background.pop_front_if(|_| is_free)
    }

    /// Returns whether the run should end now that `task` has held or was skipped.
    fn was_last(&self, task: Task<'_>) -> bool {
        self.options.ends_after_progress
            && task.goal == Some(Goal::Progress)
            && self.unmet.is_empty()
    }

    /// Handles the result of a task's command, which is `None` if the command has timed out. A
    /// failed invariant fails the run at once. A goal's task is retried at growing intervals, and
    /// fails only when `within` is over.
    fn judge(&mut self, testbed: &mut Testbed<'_>, task: Task<'_>, result: Option<CommandResult>) {
        let (now, within) = (testbed.now(), self.scenario.properties.within);
        let mut failure = describe_failure(result.as_ref());
        // An invariant is recorded only if it fails.
        if let Some(goal) = task.goal {
            let began = self.attempts.began;
            let deadline = began + within;
            match &mut failure {
                None => _ = self.unmet.pop_front(),
                Some(_) if now < deadline => {
                    let interval = FIRST_RETRY.max((now - began) / 4);
                    self.attempts.next = deadline.min(now + interval);
                    return;
                }
                Some(text) if goal == Goal::Progress => {
                    *text += &format!(", {within:?} after the faults had ended");
                }
                Some(text) => *text += &format!(", {within:?} after the cluster was whole again"),
            }
        } else if failure.is_none() {
            return;
        }
        self.ends_run = failure.is_some() || self.was_last(task);
        let mut name = check_name(task.property, task.goal);
        let cause = Some(Failure::Property {
            key: task.goal.map_or("invariant", Goal::key).to_owned(),
            command: task.property.command.clone(),
        });
        if task.coverage != Coverage::MainNode {
            name = format!("node {}: {name}", task.node);
        }
        testbed.add_check(Check {
            place: task.property.place.clone(),
            command: result,
            cause,
            ..Check::new(name, now, failure)
        });
    }

    /// Returns a check for each invariant that has always held, and for each property that was
    /// skipped on all its nodes. The list is empty if a property has ended the run early.
    pub(super) fn checks(&self, now: Duration) -> Vec<Check> {
        if self.ends_run {
            return Vec::new();
        }
        let mut checks = Vec::new();
        for goal in [None, Some(Goal::Progress), Some(Goal::Eventually)] {
            for property in self.list(goal) {
                let name = check_name(property, goal);
                let check = match self.examined.get(&name) {
                    Some(true) if goal.is_none() => Check::new(name, now, None),
                    Some(false) => Check::untested(name, now, self.skip_reason(goal)),
                    // `judge` has recorded a goal that has held. `None` means never due.
                    Some(true) | None => continue,
                };
                let place = property.place.clone();
                checks.push(Check { place, ..check });
            }
        }
        checks
    }

    /// Says why a property has run on none of its nodes. `goal` is `None` for an invariant.
    fn skip_reason(&self, goal: Option<Goal>) -> &'static str {
        if goal != Some(Goal::Progress) {
            "none of its nodes had power"
        } else if self.scenario.progress_while_ended {
            "each of its nodes lacked quorum or a program"
        } else if self.scenario.progress_while_stopped {
            "each of its nodes lacked quorum or had a stopped program"
        } else {
            "none of its nodes was quorate"
        }
    }
}

/// Says how a command has failed, or returns `None` if it has succeeded. `result` is `None` if the
/// command has timed out.
fn describe_failure(result: Option<&CommandResult>) -> Option<String> {
    let Some(&CommandResult { status, .. }) = result else {
        return Some(format!("it was still running after {COMMAND_TIMEOUT:?}"));
    };
    if status == 0 {
        return None;
    }
    match crash_of(status) {
        Some(signal) => Some(format!("it ended with {status} ({signal})")),
        None => Some(format!("it ended with {status}")),
    }
}

/// Returns the name of a property in the verdict: its key in the scenario, and its command.
fn check_name(property: &Property, goal: Option<Goal>) -> String {
    format!(
        "{} {}",
        goal.map_or("invariant", Goal::key),
        property.command
    )
}
