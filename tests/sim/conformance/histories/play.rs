//! The results of a history's steps and their comparison.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::history::Operation;
use super::rings::Ring;

/// For every running node: quorum state and members, then the result of `votequorum_getinfo` for each
/// node of the cluster.
pub(crate) type Answers = BTreeMap<u32, Vec<String>>;

/// One step of a history and its results.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Step {
    pub(crate) operation: Operation,
    pub(crate) result: String,
    /// The rings that formed in a real cluster. Empty for a simulated one.
    pub(crate) rings: Vec<Ring>,
    /// Nodes that a reload removed before they received it. They keep their configuration.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) missed_reload: Vec<u32>,
    pub(crate) answers: Answers,
}

pub(crate) fn operations(steps: &[Step]) -> Vec<Operation> {
    steps.iter().map(|step| step.operation.clone()).collect()
}

/// Describes the differences between two runs of the same history. Empty if there are none. Leaves out nodes
/// that missed a reload, until they restart.
pub(crate) fn differences(real: &[Step], simulated: &[Step]) -> String {
    let mut report = String::new();
    let mut left_out: BTreeSet<u32> = BTreeSet::new();
    for (number, (real, simulated)) in real.iter().zip(simulated).enumerate() {
        let operation = &real.operation;
        left_out.extend(&real.missed_reload);
        if let Operation::Start(node) = operation {
            left_out.remove(node);
        }
        let mut compare = |what: String, real: &str, simulated: &str| {
            report.push_str(&format!(
                "step {number}, {operation:?}, {what}:\n  real       {real}\n  \
                 simulated  {simulated}\n"
            ));
        };
        let asked = match operation {
            Operation::SetExpected { on, .. } | Operation::SetVotes { on, .. } => Some(on),
            _ => None,
        };
        let is_left_out = asked.is_some_and(|node| left_out.contains(node));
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
