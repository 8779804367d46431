//! Generates the short procedures by which an administrator adds a node or changes quorum votes.

use quorate_engine::NodeId;
use quorate_random::Rng;
use quorate_scenario::{DaemonState, ExpectedVotes, Operation, Reload, Votes};

use super::base::ADDED_NODE;
use super::kind::StepKind;
use super::state::PredictedState;

/// Returns a random sequence of operations by which an administrator adds a node or changes votes,
/// for the `kind` `reload`, `set_votes` or `set_expected`. Any node failure in the sequence is of a
/// kind listed in `kinds`. Returns `None` if `state` has no suitable node.
///
/// Corosync refuses a change of votes that takes quorum away. So most vote sequences first make the
/// cluster need more of its nodes, then fail some nodes, and then restore quorum by a second
/// change.
pub(super) fn procedure(
    rng: &mut Rng,
    kind: StepKind,
    kinds: &[StepKind],
    state: &PredictedState,
) -> Option<Vec<Operation>> {
    if kind == StepKind::Reload {
        let start = Operation::PowerOn(vec![state.node_to_add?]);
        return Some(vec![Operation::Reload(Reload::of(ADDED_NODE)), start]);
    }
    // `node` is the target of the change of votes, and only the `others` may fail.
    let mut others = state.nodes_in(DaemonState::Up);
    let node = take(rng, &mut others)?;
    let total = state.nodes.len() as u32;
    let expect = |votes| Operation::SetExpected(ExpectedVotes { node, votes });
    let give = |votes| {
        Operation::SetVotes(Votes {
            node,
            votes,
            on: None,
        })
    };
    let fail = |rng: &mut Rng, count| {
        let mut left = others.clone();
        let mut victims = Vec::from_iter((0..count).map_while(|_| take(rng, &mut left)));
        victims.sort_unstable();
        failure(kinds, victims, state)
    };
    let minority = (total - 1) / 2;
    // Forcing quorum risks a split brain, so it is ruled out if votes must stay safe.
    let may_override = state.votes.is_none();
    // One procedure in four is a single change to a random number of votes.
    let steps = match (kind, rng.below(4_u32)) {
        (StepKind::SetVotes, 0) => {
            let on = Some(take(rng, &mut state.nodes_in(DaemonState::Up))?);
            let votes = rng.below(4);
            vec![Some(Operation::SetVotes(Votes { on, node, votes }))]
        }
        // Take the node's vote away, fail a minority, and give the node one vote again.
        (StepKind::SetVotes, _) => vec![Some(give(0)), fail(rng, minority), Some(give(1))],
        (_, 0) => vec![Some(expect(1 + rng.below(2 * total)))],
        // Imitate an administrator who forces quorum on the last surviving node, as with Proxmox's
        // `pvecm expected 1`.
        (_, 1) if may_override => vec![failure(kinds, others.clone(), state), Some(expect(1))],
        // Raise the expected votes until quorum needs a vote from every node, fail one node, and
        // lower them again.
        _ => vec![
            Some(expect(2 * total - 1)),
            fail(rng, 1),
            Some(expect(total)),
        ],
    };
    Some(steps.into_iter().flatten().collect())
}

/// Removes a random node from `nodes`, and returns that node.
fn take(rng: &mut Rng, nodes: &mut Vec<NodeId>) -> Option<NodeId> {
    (!nodes.is_empty()).then(|| nodes.remove(rng.below(nodes.len())))
}

/// Returns an operation that kills, powers off or isolates `victims`, if `kinds` allows any of
/// these failures.
fn failure(kinds: &[StepKind], victims: Vec<NodeId>, state: &PredictedState) -> Option<Operation> {
    if victims.is_empty() {
        None
    } else if kinds.contains(&StepKind::Kill) {
        Some(Operation::Kill(victims))
    } else if kinds.contains(&StepKind::PowerOff) {
        Some(Operation::PowerOff(victims))
    } else if kinds.contains(&StepKind::Partition) {
        state.separation(victims)
    } else {
        None
    }
}
