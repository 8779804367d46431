//! Generates the short procedures by which an administrator adds a node or changes quorum votes.

use quorate_engine::NodeId;
use quorate_random::Rng;
use quorate_scenario::{DaemonState, ExpectedVotes, Operation, Reload, Votes};

use super::base::ADDED_NODE;
use super::kind::StepKind;
use super::state::PredictedState;

/// Draws a procedure of the given `kind`, which must be `Reload`, `SetVotes` or `SetExpected`. Any
/// node failure in the procedure is of a kind listed in `kinds`. Returns `None` if `state` has no
/// suitable node.
///
/// Corosync refuses a change of votes that takes quorum away. So most procedures for votes first
/// make the cluster need more of its nodes, then fail some nodes, and then restore quorum by a
/// second change.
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
    let node = take_random(rng, &mut others)?;
    let total = state.nodes.len() as u32;
    let expect = |votes| Operation::SetExpected(ExpectedVotes { node, votes });
    let set_votes = |votes| {
        Operation::SetVotes(Votes {
            node,
            votes,
            on: None,
        })
    };
    // Draws a failure of up to `count` of the other nodes.
    let fail = |rng: &mut Rng, count| {
        let mut left = others.clone();
        let mut victims = Vec::from_iter((0..count).map_while(|_| take_random(rng, &mut left)));
        victims.sort_unstable();
        failure(kinds, victims, state)
    };
    let minority = (total - 1) / 2;
    // Forcing quorum risks a split brain, so it is ruled out if votes must stay safe.
    let may_override = state.votes.is_none();
    // One procedure in four is a single change to a random number of votes.
    let variant = rng.below(4_u32);
    let is_single_change = variant == 0;
    // A step is `None` if it is a node failure that is not possible.
    let steps = if kind == StepKind::SetVotes && is_single_change {
        let on = Some(take_random(rng, &mut state.nodes_in(DaemonState::Up))?);
        let votes = rng.below(4);
        vec![Some(Operation::SetVotes(Votes { on, node, votes }))]
    } else if kind == StepKind::SetVotes {
        // Take the node's vote away, fail a minority, and give the node one vote again.
        let loss = fail(rng, minority);
        vec![Some(set_votes(0)), loss, Some(set_votes(1))]
    } else if is_single_change {
        let votes = 1 + rng.below(2 * total);
        vec![Some(expect(votes))]
    } else if variant == 1 && may_override {
        // Imitate an administrator who forces quorum on the last surviving node, as with Proxmox's
        // `pvecm expected 1`.
        vec![failure(kinds, others.clone(), state), Some(expect(1))]
    } else {
        // Raise the expected votes until quorum needs a vote from every node, fail one node, and
        // lower them again.
        let loss = fail(rng, 1);
        vec![Some(expect(2 * total - 1)), loss, Some(expect(total))]
    };
    Some(steps.into_iter().flatten().collect())
}

fn take_random(rng: &mut Rng, nodes: &mut Vec<NodeId>) -> Option<NodeId> {
    if nodes.is_empty() {
        return None;
    }
    let index = rng.below(nodes.len());
    Some(nodes.remove(index))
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
