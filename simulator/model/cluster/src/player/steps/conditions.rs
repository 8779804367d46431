//! Waits for the conditions of a step, `connected` and `check`, which must hold before the next
//! step runs.
//!
//! `connected` waits until programs have connected on certain nodes, and `check` until a shell
//! command succeeds. A condition fails if it does not hold after the time `within`. The player runs
//! no commands itself, so a `check` goes through these states of `Attempt`:
//!
//! ```text
//! Due --start_command--> Running --command_ended--> Failed --activity--> Outdated --retry--> Due
//! ```
//!
//! A success or a timeout ends the condition instead. The failure of an attempt that began as soon
//! as the condition did leads straight to `Outdated`.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_engine::NodeId;
use quorate_scenario::{
    COMMAND_TIMEOUT, Check, CheckCommand, CommandResult, ConditionKind, Failure, Nodes,
};

use super::{Attempt, Awaiting, Due, ScenarioPlayer};

impl<'a> ScenarioPlayer<'a> {
    #[must_use]
    pub fn is_command_due(&self) -> bool {
        self.due() == Due::Command
    }

    /// Returns the command of a `check` if it is due, and marks it as running. The caller runs the
    /// command, and passes the result to [`command_ended`](Self::command_ended).
    pub fn start_command(&mut self, now: Duration) -> Option<&'a CheckCommand> {
        let Awaiting::Condition(condition, attempt @ Attempt::Due, _) = &mut self.state else {
            return None;
        };
        let ConditionKind::Command(command) = &condition.kind else {
            return None;
        };
        *attempt = Attempt::Running(now);
        Some(command)
    }

    /// Returns whether the player waits for a running command. If this turns false while the
    /// command still runs, the command has timed out and the caller must kill it.
    #[must_use]
    pub fn expects_command(&self) -> bool {
        matches!(self.state, Awaiting::Condition(_, Attempt::Running(_), _))
    }

    /// Records the result of a `check` command. A command that fails is retried until `within` has
    /// passed.
    pub fn command_ended(&mut self, now: Duration, result: CommandResult) {
        let Awaiting::Condition(condition, attempt, _) = &mut self.state else {
            return;
        };
        let failure = match result.status {
            0 => None,
            _ if now < self.times.previous + condition.within => {
                // Always retry an attempt that began as soon as the condition did, because a
                // program may still have been reacting to the step.
                *attempt = if *attempt == Attempt::Running(self.times.previous) {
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

    /// Records that the cluster or a program has been active, so that a failed command is worth
    /// retrying. Without activity, the command runs again only when `within` is over.
    pub fn activity(&mut self) {
        if let Awaiting::Condition(condition, Attempt::Failed(at), others) = self.state {
            self.state = Awaiting::Condition(condition, Attempt::Outdated(at), others);
        }
    }

    /// Fails a step's `check` without running it, for callers that cannot run shell commands.
    pub fn skip_command(&mut self, cluster: &dyn Nodes) {
        let failure = "commands only run in 'quorate run' and 'quorate search'".to_owned();
        self.end_condition(cluster.now(), Some(failure), None);
    }

    /// Ends the awaited `connected` conditions that hold. The argument `connected` returns the
    /// nodes on which a program has connected.
    pub fn check_connections(&mut self, now: Duration, connected: impl Fn() -> BTreeSet<NodeId>) {
        while let Awaiting::Condition(condition, ..) = self.state {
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

    /// Adds the check for the awaited condition, and goes on to the step's next condition.
    ///
    /// `failure` is `None` if the condition holds, and `command` is the result of its command, if
    /// one has ended.
    fn end_condition(
        &mut self,
        now: Duration,
        failure: Option<String>,
        command: Option<CommandResult>,
    ) {
        if let Awaiting::Condition(condition, _, others) = self.state {
            self.checks.push(Check {
                place: Some(self.scenario.place(condition.line)),
                command,
                ..Check::new(condition.to_string(), now, failure)
            });
            self.state = Awaiting::of(others);
            self.times.previous = now;
        }
    }

    /// Handles the timeout or the retry interval of the awaited condition.
    ///
    /// Missing connections, or a command that is still running, fail the condition. A command that
    /// has failed becomes due again, unless nothing has happened since the failure and the
    /// condition has time left.
    pub(super) fn retry(&mut self, now: Duration) {
        let Awaiting::Condition(condition, attempt, _) = &mut self.state else {
            return;
        };
        let failure = match (&condition.kind, *attempt) {
            // Nothing has happened since the failure, so wait for another interval.
            (_, Attempt::Failed(_)) if now < self.times.previous + condition.within => {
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
            (ConditionKind::Command(_), Attempt::Running(since)) => {
                let within = condition.within;
                return self.end_overdue_command(now, since, within);
            }
            (ConditionKind::Connected(_), _) => {
                format!("there was no connection{}", after(condition.within))
            }
        };
        self.end_condition(now, Some(failure), None);
    }

    /// Fails a `check` whose command is still running. `since` is when that attempt began.
    fn end_overdue_command(&mut self, now: Duration, since: Duration, within: Duration) {
        let text = |time: Duration| format!("it was still running{}", after(time));
        let waited = since.saturating_sub(self.times.previous);
        let waited = Duration::from_millis(waited.as_millis() as u64);
        let time = within.saturating_sub(waited).max(COMMAND_TIMEOUT);
        self.end_condition(now, Some(text(time)), None);
        // A search compares the causes of failures, which must not depend on when an attempt began.
        if let Some(check) = self.checks.last_mut() {
            check.cause = Some(Failure::Check {
                name: check.name.clone(),
                difference: text(within.max(COMMAND_TIMEOUT)),
            });
        }
    }
}

/// Returns a suffix such as ` after 5s` for a failure message, or an empty string if `time` is
/// zero.
fn after(time: Duration) -> String {
    match time {
        Duration::ZERO => String::new(),
        time => format!(" after {time:?}"),
    }
}
