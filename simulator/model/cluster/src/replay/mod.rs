//! Turns a recording of one real node into a scenario that reproduces what that node observed.
//!
//! A recording shows effects, but not their causes: a node that vanishes may have crashed, or may
//! have been cut off. The replay therefore runs a beam search. For each recorded event it tries all
//! plausible causes on simulated clusters, and keeps the candidates that differ least from the
//! recording. The operations of the best candidate become the scenario.
//!
//! # What a recording determines
//!
//! The clients of a node observe its rings, its quorum state, and the votes and state of every
//! known node. They do not observe nodes in other partitions. The replay fills the gaps by these
//! rules:
//!
//! - Nodes that report LEAVING stop cleanly. corosync 3.1 reports that only with `allow_downscale`.
//! - Nodes that are lost and do not return are killed.
//! - Nodes that are lost and return were either partitioned or restarted. Both causes are
//!   simulated, and the cause that matches the recording is chosen: a restarted node has its
//!   configured votes, and its start adds 1 to the ring sequence number, which otherwise rises in
//!   steps of 4. If both match, the nodes were partitioned.
//! - Members that libquorum reports as both left and joined have restarted. Any other new ring of
//!   the same nodes is forced with `runtime.force_gather`.
//! - Changes of votes are requested on the recorded node, because the requesting node is unknown.
//! - A loss happens one detection time before the node observed it. If two events are too close for
//!   the simulation, the later event is delayed, and their order is kept.
//! - Nothing is known about the time in which the recorded daemon was down or stopped by SIGSTOP.
//!
//! # What is checked
//!
//! Each candidate is compared with the recording while it is simulated, without programs. The
//! recorded node must receive the same notifications in the same order, and report the same state
//! of all nodes. Every difference is a [`Deviation`] that names the line of the recording. Ring
//! sequence numbers are reproduced if possible, but are not compared.

mod candidate;
mod causes;
mod compare;
mod events;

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
    /// The line of the recording that the simulation does not reproduce.
    pub line: usize,
    /// The virtual time at which the simulation differs.
    pub at: Duration,
    pub text: String,
}

impl Deviation {
    /// Converts this deviation into a failed check that points to its line of the recording `file`.
    #[must_use]
    pub fn check(&self, file: &str) -> Check {
        Check {
            place: Some(Place {
                file: file.to_owned(),
                line: Some(self.line),
            }),
            ..Check::new(
                "the simulation reproduces the recording".to_owned(),
                self.at,
                Some(self.text.clone()),
            )
        }
    }
}

/// The result of [`replay`]: a scenario that reproduces a recording, and where it fails to do so.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Replay {
    /// The scenario, whose steps carry the line numbers of the recording.
    pub scenario: Scenario,
    /// The node on which the recording was made.
    pub node: NodeId,
    pub deviations: Vec<Deviation>,
}

/// The most candidates that are kept after each recorded event. Each is a simulation that has
/// guessed other causes for the events so far.
const MAX_CANDIDATES: usize = 24;

/// Makes a scenario from the `lines` of a recording. `file` names the recording in errors and in
/// the scenario.
///
/// # Errors
///
/// If the lines are not a recording, show no running corosync, or have an unusable configuration.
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
        // No `corosync-qnetd` is simulated, because the steps repeat the devices' recorded votes.
        ..Scenario::default()
    };
    Ok(Replay {
        scenario,
        node,
        deviations,
    })
}

/// Keeps only the best of the candidates whose clusters are in the same state, and at most
/// [`MAX_CANDIDATES`] in all. `sorted` has the best candidates first.
///
/// Different operations that lead to one state reproduce the rest of the recording equally well, so
/// keeping them all would only crowd out other candidates.
fn best_of_each_state(sorted: Vec<Candidate>) -> Vec<Candidate> {
    let mut states = Vec::new();
    // The filter also remembers each state that it lets through.
    let is_new = |candidate: &Candidate| {
        let state = candidate.state();
        let is_new = !states.contains(&state);
        states.extend(is_new.then_some(state));
        is_new
    };
    sorted
        .into_iter()
        .filter(is_new)
        .take(MAX_CANDIDATES)
        .collect()
}

/// Returns the node on which a recording was made, and that node's first configuration.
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
    let config = events::parse_config(file, line.number, keys)?;
    match line.record.node.filter(|node| config.node(*node).is_some()) {
        Some(node) => Ok((node, config)),
        None => {
            let reason = "nodelist does not contain the recorded node";
            Err(LogError::new(file, line.number, reason))
        }
    }
}
