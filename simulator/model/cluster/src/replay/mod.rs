//! Turns a recording of one node into a scenario that reproduces its observations.
//!
//! # What a recording determines
//!
//! Clients of a node observe its rings, its quorum state, and the votes and state of every known
//! node. They do not observe nodes in other partitions. Therefore:
//!
//! - nodes that report LEAVING (corosync 3.1 does with `allow_downscale` only) stop cleanly;
//! - nodes that are lost and do not return are killed;
//! - nodes that are lost and return were either partitioned or restarted. Both are simulated, and
//!   the one that matches the recording is chosen: a restarted node has its configured votes, and
//!   its rings have odd sequence numbers. If both match, the nodes were partitioned;
//! - members that libquorum reports as left and joined have restarted; other rings of the same nodes are forced;
//! - changes of votes are requested on the recorded node, because the real one is unknown;
//! - a loss happens earlier than its detection by the detection time. If events are too close for
//!   the simulation, the later one is delayed; their order is kept;
//! - nothing is known while the recorded daemon is down or stopped by SIGSTOP.
//!
//! # What is checked
//!
//! The scenario is run once without programs. The recorded node must receive the same notifications
//! in the same order and report the same state of all nodes. Every difference is a [`Deviation`]
//! with the line of the recording. Ring sequence numbers are reproduced if possible, and not
//! compared.

mod candidate;
mod causes;
mod compare;
mod events;

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_conf::ClusterConfig;
use quorate_engine::{Compat, NodeId};
use quorate_scenario::log::{LogError, LogEvent, LogLine};
use quorate_scenario::{Check, Operation, Place, SETTLE, Scenario};

use candidate::{Archive, Candidate};
use events::EventKind;

/// A difference between the simulation and the recording.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Deviation {
    /// The line of the recording.
    pub line: usize,
    /// The virtual time.
    pub at: Duration,
    /// The difference.
    pub text: String,
}

impl Deviation {
    /// The deviation as a failed check of a report.
    #[must_use]
    pub fn check(&self, file: &str) -> Check {
        Check {
            place: Some(Place {
                file: file.to_owned(),
                line: self.line,
            }),
            ..Check::new(
                "the simulation reproduces the recording".to_owned(),
                self.at,
                Some(self.text.clone()),
            )
        }
    }
}

/// A scenario made from a recording.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Replay {
    /// The scenario; its steps have the lines of the recording.
    pub scenario: Scenario,
    /// The recorded node.
    pub node: NodeId,
    /// The differences from the recording.
    pub deviations: Vec<Deviation>,
}

/// The maximum number of candidate explanations that are kept.
const MAX_CANDIDATES: usize = 24;

/// Makes a scenario from a recording; `file` is its name in errors.
///
/// # Errors
///
/// If it is not a recording, contains no running corosync, or has an unusable configuration.
pub fn replay(file: &str, lines: &[LogLine], compat: Compat) -> Result<Replay, LogError> {
    let first = lines.first().map(|line| &line.record.event);
    if !matches!(first, Some(LogEvent::Recording { .. })) {
        let reason = "not a recording; expected a file written by quorate record";
        return Err(LogError::new(file, 1, reason));
    }
    let (node, config) = recorded_node(file, lines)?;
    let recorded_events = events::recorded_events(file, lines, node)?;
    let added = recorded_events.iter().flat_map(|event| match &event.event {
        EventKind::Operation(Operation::Reload(reload)) => reload.nodes().collect(),
        _ => Vec::new(),
    });
    let added = added.collect();
    let first = Candidate::new(config.clone(), compat, node, added);
    let mut candidates = vec![first.clone()];
    let mut archive = Archive::default();
    for (number, event) in recorded_events.iter().enumerate() {
        let rest = &recorded_events[number..];
        let next = candidates
            .iter()
            .flat_map(|candidate| candidate.after(event, rest));
        let mut next: Vec<Candidate> = next.collect();
        // The sort is stable: the first candidate wins a tie.
        next.sort_by_key(Candidate::cost);
        candidates = best_of_each_state(next);
        candidates
            .iter_mut()
            .for_each(|candidate| candidate.archive(&mut archive));
    }
    // `after` always returns at least one candidate.
    let best = candidates.into_iter().next();
    let best = best.unwrap_or(first);
    let (steps, deviations) = best.history(&archive);
    let scenario = Scenario {
        name: file.to_owned(),
        file: file.to_owned(),
        config,
        seed: 0,
        compat,
        setup: best.setup,
        steps,
        violations: Some(best.cluster.violations().len()),
        settle: SETTLE,
        has_instant_links: true,
        // The recording has the votes.
        ..Scenario::default()
    };
    Ok(Replay {
        scenario,
        node,
        deviations,
    })
}

/// The first candidates with different states. Different histories that lead to one state explain the rest of the
/// recording equally well, and would only take the places of other explanations.
fn best_of_each_state(sorted: Vec<Candidate>) -> Vec<Candidate> {
    let mut states = Vec::new();
    let is_new = |candidate: &Candidate| {
        let state = candidate.state();
        let is_new = !states.contains(&state);
        states.extend(is_new.then_some(state));
        is_new
    };
    sorted.into_iter().filter(is_new).take(MAX_CANDIDATES).collect()
}

/// The recorded node and its first configuration.
fn recorded_node(file: &str, lines: &[LogLine]) -> Result<(NodeId, ClusterConfig), LogError> {
    let configured = lines.iter().find_map(|line| match &line.record.event {
        LogEvent::Configured { keys } => Some((line, keys)),
        _ => None,
    });
    let Some((line, keys)) = configured else {
        let last = lines.last().map_or(1, |line| line.number);
        let reason = "corosync did not run during the recording";
        return Err(LogError::new(file, last, reason));
    };
    let config = config(file, line.number, keys)?;
    match line.record.node.filter(|node| config.node(*node).is_some()) {
        Some(node) => Ok((node, config)),
        None => {
            let reason = "nodelist does not contain the recorded node";
            Err(LogError::new(file, line.number, reason))
        }
    }
}

fn config(
    file: &str,
    line: usize,
    keys: &BTreeMap<String, String>,
) -> Result<ClusterConfig, LogError> {
    let texts = keys.iter().map(|(key, text)| (key.as_str(), text.as_str()));
    ClusterConfig::from_texts(texts)
        .map_err(|error| LogError::new(file, line, format!("the configuration: {error}")))
}
