//! The conditions of a step, `connected` and `check`, which must hold before the next step.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_engine::NodeId;
use quorate_scenario::{COMMAND_TIMEOUT, Check, CheckCommand, CommandResult, ConditionKind, Nodes};

use super::{Attempt, Due, Player, State};

impl<'a> Player<'a> {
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
            _ if now < self.times.previous + condition.within => {
                // At the first attempt, a program may still have been busy with the step.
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
            self.times.previous = now;
        }
    }

    /// Ends a condition whose time is over, or makes its command due again.
    pub(super) fn retry(&mut self, now: Duration) {
        let State::Condition(condition, attempt, _) = &mut self.state else {
            return;
        };
        let failure = match (&condition.kind, *attempt) {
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
            (ConditionKind::Command(_), Attempt::Running(_)) => {
                format!("it was still running{}", after(COMMAND_TIMEOUT))
            }
            (ConditionKind::Connected(_), _) => {
                format!("there was no connection{}", after(condition.within))
            }
        };
        self.end_condition(now, Some(failure), None);
    }
}

fn after(time: Duration) -> String {
    match time {
        Duration::ZERO => String::new(),
        time => format!(" after {time:?}"),
    }
}
