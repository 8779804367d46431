//! The summary with which the report of a find begins: its steps in words, and the last lines that
//! its programs printed.

use std::time::Duration;

use quorate_scenario::{ClusterEvent, ConditionKind, NodeId, Operation, Since, Step, When};

use crate::timeline::names;

/// The summary of a find, which the terminal and the web pages both show.
#[derive(Clone, Debug, Default)]
pub struct Synopsis {
    pub steps: Vec<ListedStep>,
    /// A sentence for each kind of artificial delay that the scenario uses, such as a stalled
    /// thread.
    pub delays: Vec<String>,
    /// The last lines that programs have printed before the failure.
    pub last_words: String,
}

/// One entry in the printed list of a scenario's steps: a table `[[step]]`, or a repair that the
/// run has made after the last step.
#[derive(Clone, Debug)]
pub struct ListedStep {
    /// When the step runs and what it does: `after 2s, kill corosync on node 1`.
    pub text: String,
    /// The virtual time at which the step has run, if that is known.
    pub at: Option<Duration>,
}

impl ListedStep {
    /// Describes the steps of a scenario, with one entry for each table `[[step]]`.
    ///
    /// `times` contains the time at which each step has run, as far as that is known. The steps
    /// from the index `before_failure` on are marked as coming after the failure.
    #[must_use]
    pub fn list(steps: &[Step], times: &[Duration], before_failure: usize) -> Vec<Self> {
        let mut listed = Vec::new();
        let mut index = 0;
        // The parser makes two steps of a table that has both an operation and a check.
        let is_reaction =
            |step: &Step, next: &Step| step.line == next.line && next.operation.is_none();
        for parts in steps.chunk_by(is_reaction) {
            let actions = Vec::from_iter(parts.iter().flat_map(actions));
            let mut text = trigger_text(&parts[0].when) + &actions.join(", and ");
            if index >= before_failure {
                text += " (after the failure)";
            }
            let at = times.get(index).copied();
            listed.push(Self { text, at });
            index += parts.len();
        }
        listed
    }

    /// Describes a repair that the run has made by itself after the last step.
    #[must_use]
    pub fn of_repair(at: Duration, repair: &Operation) -> Self {
        Self {
            text: format!("{} (final repair)", operation(repair)),
            at: Some(at),
        }
    }
}

/// Returns the words that say when a step runs, such as `after 2s, `. They are empty for a step
/// that just waits for an idle cluster.
fn trigger_text(when: &When) -> String {
    // Helpers for the optional parts: the nodes whose calls or events count, and the time limit.
    let on = |ids: &[NodeId]| match ids {
        [] => String::new(),
        ids => format!(" on {}", nodes(ids)),
    };
    let at_latest =
        |limit: Option<Duration>| limit.map_or_default(|limit| format!(" (or after {limit:?})"));
    match when {
        When::Idle => String::new(),
        When::At(time) => format!("at {time:?}, "),
        When::After(Duration::ZERO) => "at once, ".to_owned(),
        When::After(wait) => format!("after {wait:?}, "),
        // For example: `at call 2 of cpg_mcast_joined on node 1 since a cpg_join (or after 8s), `.
        When::Call(call) => {
            let since = match call.since {
                None => "",
                Some(Since::Membership) => " since the new membership",
                Some(Since::Join) => " since a cpg_join",
            };
            format!(
                "at call {} of {}{}{since}{}, ",
                call.nth,
                call.function.name,
                on(&call.nodes),
                at_latest(call.or_after)
            )
        }
        // For example: `1ms after membership change 2 on node 1 (or after 8s), `.
        When::Event(trigger) => {
            let relation = match trigger.delay {
                Duration::ZERO => "at".to_owned(),
                delay => format!("{delay:?} after"),
            };
            let event = match trigger.event {
                ClusterEvent::Membership => "membership change".to_owned(),
                ClusterEvent::SyncPhase => "synchronization phase".to_owned(),
                other => other.to_string(),
            };
            format!(
                "{relation} {event} {}{}{}, ",
                trigger.nth,
                on(&trigger.nodes),
                at_latest(trigger.or_after)
            )
        }
    }
}

/// Returns a phrase for each thing that a step does: its operation, its expectations and its
/// conditions.
fn actions(step: &Step) -> Vec<String> {
    let mut actions = Vec::from_iter(step.operation.iter().map(operation));
    if !(step.expect.is_empty() && step.received.is_empty()) {
        actions.push("check the step's expectations".to_owned());
    }
    actions.extend(
        step.conditions
            .iter()
            .map(|condition| match &condition.kind {
                ConditionKind::Command(check) => format!("run the check '{}'", check.command),
                ConditionKind::Connected(ids) => format!("wait for connections on {}", nodes(ids)),
            }),
    );
    actions
}

/// Words an operation as an instruction, such as `kill corosync on node 1`. Operations that
/// searches rarely choose keep the syntax of the scenario file.
fn operation(operation: &Operation) -> String {
    let program = |name: &Option<String>| name.clone().unwrap_or("the programs".to_owned());
    match operation {
        Operation::Up(ids) => format!("start corosync on {}", nodes(ids)),
        Operation::Leave(ids) => format!("stop corosync on {}", nodes(ids)),
        Operation::Kill(ids)
        | Operation::Restart(ids)
        | Operation::Pause(ids)
        | Operation::Resume(ids) => {
            format!("{} corosync on {}", operation.key(), nodes(ids))
        }
        Operation::PowerOff(ids) => format!("power off {}", nodes(ids)),
        Operation::PowerOn(ids) => format!("power on {}", nodes(ids)),
        Operation::Partition(groups) if !groups.concat().contains(&NodeId::QDEVICE) => {
            let groups = Vec::from_iter(groups.iter().map(|group| nodes(group)));
            format!("partition the network: {}", groups.join(" | "))
        }
        Operation::Heal => "heal the network".to_owned(),
        Operation::Signal(sent) => format!(
            "send {} to {} on node {}",
            sent.signal,
            program(&sent.program),
            sent.node
        ),
        Operation::StartProgram(target) => {
            format!("start {} on node {}", program(&target.program), target.node)
        }
        Operation::FlowControl(fault) => format!(
            "turn on flow control on {} for {:?}",
            nodes(&fault.node),
            fault.time
        ),
        Operation::FaultOn(name) => format!("turn on the fault '{name}'"),
        Operation::FaultOff(name) => format!("turn off the fault '{name}'"),
        other => other.to_string(),
    }
}

fn nodes(ids: &[NodeId]) -> String {
    let mut ids = Vec::from_iter(ids.iter().map(|id| id.0));
    ids.sort_unstable();
    names(&ids)
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_scenario::Scenario;

    #[test]
    fn list_has_one_entry_for_each_table() {
        let text = "cluster.nodes = 3\nstep = [{ kill = [2, 1], check = 'true' },\n\
            { on_call = { function = 'cpg_join', nth = 2, node = 3 }, up = 1 },\n\
            { after = '1.5s', heal = true }]";
        let scenario = Scenario::parse("", text, &|name| Err(name.to_owned())).unwrap();
        let steps = ListedStep::list(&scenario.steps, &[1, 2, 3].map(Duration::from_secs), 3);
        assert_eq!(
            Vec::from_iter(
                steps
                    .iter()
                    .map(|step| (&*step.text, step.at.map(|at| at.as_secs())))
            ),
            [
                (
                    "kill corosync on nodes 1 2, and run the check 'true'",
                    Some(1)
                ),
                (
                    "at call 2 of cpg_join on node 3, start corosync on node 1",
                    Some(3)
                ),
                ("after 1.5s, heal the network (after the failure)", None),
            ]
        );
    }
}
