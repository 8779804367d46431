//! The results of a history's steps and their comparison.

use std::collections::{BTreeMap, BTreeSet};

use quorate_scenario::Operation;
use serde::{Deserialize, Serialize};

use super::history::numbers;
use super::rings::Ring;

/// For every running node: quorum state and members, then the result of `votequorum_getinfo` for each
/// node of the cluster.
pub(crate) type Answers = BTreeMap<u32, Vec<String>>;

/// One step of a history and its results.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Step {
    /// They follow each other at once.
    pub(crate) operations: Vec<Operation>,
    /// Of the last operation: `done`, `refused`, or the number of votequorum's `cs_error_t`.
    pub(crate) result: String,
    /// The rings that formed in a real cluster. Empty for a simulated one.
    pub(crate) rings: Vec<Ring>,
    /// Nodes that a reload removed before they received it. They keep their configuration.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) missed_reload: Vec<u32>,
    pub(crate) answers: Answers,
}

/// The text of a recording: a step on each line, as JSON.
pub(crate) fn recording(steps: &[Step]) -> String {
    let line = |step| serde_json::to_string(step).expect("a step can be written as JSON") + "\n";
    steps.iter().map(line).collect()
}

/// Describes the differences between two runs of the same history. Empty if there are none. Leaves out nodes
/// that missed a reload, until they restart.
pub(crate) fn differences(real: &[Step], simulated: &[Step]) -> String {
    let mut report = String::new();
    let mut left_out: BTreeSet<u32> = BTreeSet::new();
    for (number, (real, simulated)) in real.iter().zip(simulated).enumerate() {
        let operation = &real.operations[0];
        left_out.extend(&real.missed_reload);
        if let Operation::Up(nodes) = operation {
            left_out.retain(|node| !numbers(nodes).contains(node));
        }
        let mut compare = |what: String, real: &str, simulated: &str| {
            report.push_str(&format!(
                "step {number}, {operation}, {what}:\n  real       {real}\n  \
                 simulated  {simulated}\n"
            ));
        };
        let asked = match operation {
            Operation::SetExpected(set) => Some(set.node),
            Operation::SetVotes(set) => Some(set.sender()),
            _ => None,
        };
        let is_left_out = asked.is_some_and(|node| left_out.contains(&node.0));
        if real.result != simulated.result && !is_left_out {
            compare("result".into(), &real.result, &simulated.result);
        }
        let nodes = |step: &Step| step.answers.keys().copied().collect::<Vec<u32>>();
        if nodes(real) != nodes(simulated) {
            let [real, simulated] = [real, simulated].map(|step| format!("{:?}", nodes(step)));
            compare("running nodes".into(), &real, &simulated);
            continue;
        }
        let answers = real.answers.iter();
        for (node, lines) in answers.filter(|(node, _)| !left_out.contains(node)) {
            for (real, simulated) in lines.iter().zip(&simulated.answers[node]) {
                if real != simulated {
                    compare(format!("node {node} says"), real, simulated);
                }
            }
        }
    }
    report
}
