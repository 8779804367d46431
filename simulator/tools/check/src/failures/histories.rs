//! Lists the short histories that can end with two quorate sides.
//!
//! Each history ends in a split between a *small* side, which has at most half of the votes, and the
//! rest. What precedes that split is one of the ways in which the small side gets quorum:
//!
//! | before or after the split | gives quorum with |
//! |---|---|
//! | nothing | `two_node`, an overflow, a tie breaker with an odd sum of votes |
//! | a side restarts, and forgets the votes that it has seen | a low `expected_votes` |
//! | the small side first belongs to a larger one | `last_man_standing`, a tie breaker |
//! | the rest is first in pieces | the device's algorithm lms |
//! | the small side restarts while other nodes are stopped | `allow_downscale` |
//!
//! Several options together, or unequal votes, allow further ways. So a small cluster also gets
//! random histories.

use std::collections::BTreeSet;

use quorate_engine::NodeId;
use quorate_scenario::Operation;

use super::baseline::{Baseline, ids};
use super::random_history;
use super::sampling::{MAX_EXHAUSTIVE, some_splits, tie_break_order};

pub(super) type History = Vec<Operation>;

const RANDOM_HISTORIES: u64 = 100;

/// Returns the histories to try on a cluster, the most likely first.
pub(crate) fn candidates(baseline: &Baseline<'_>) -> impl Iterator<Item = History> {
    let is_small = (2..=MAX_EXHAUSTIVE).contains(&baseline.members.len());
    let seeds = 0..if is_small { RANDOM_HISTORIES } else { 0 };
    let finds = seeds.filter_map(|seed| random_history::find(baseline, seed));
    planned(baseline).into_iter().chain(finds)
}

fn planned(baseline: &Baseline<'_>) -> Vec<History> {
    let mut histories = Vec::new();
    for small in small_sides(baseline) {
        let rest = baseline.rest(&small);
        let split = baseline.split_into(&[&small, &rest]);
        for side in [&small, &rest, &baseline.rest(&[])] {
            histories.push(vec![split.clone(), Operation::Restart(ids(side))]);
        }
        for past in pasts(baseline, &small) {
            histories.push([past, vec![split.clone()]].concat());
        }
        for larger in larger_sides(baseline, &small) {
            let absent = ids(&baseline.rest(&larger));
            let mut history = vec![Operation::Leave(absent.clone())];
            history.push(Operation::Restart(ids(&small[..1])));
            history.extend([split.clone(), Operation::Up(absent)]);
            histories.push(history);
        }
    }
    histories.sort_by_key(Vec::len);
    histories
}

/// Returns the splits that may precede the one between `small` and the rest.
fn pasts(baseline: &Baseline<'_>, small: &[u32]) -> Vec<History> {
    let apart = |side: &[u32]| baseline.split_into(&[side, &baseline.rest(side)]);
    let mut pasts = vec![Vec::new()];
    for larger in larger_sides(baseline, small) {
        pasts.push(vec![apart(&larger)]);
        pasts.push(vec![
            apart(&larger),
            Operation::Restart(ids(&baseline.rest(&[]))),
        ]);
        // A node of the small side first takes the place of an absent one.
        let mut earlier = larger.clone();
        earlier.retain(|node| *node != small[0]);
        earlier.push(baseline.rest(&larger)[0]);
        earlier.sort_unstable();
        pasts.push(vec![apart(&earlier), apart(&larger)]);
    }
    let rest = baseline.rest(small);
    if baseline.device.is_some() && rest.len() > small.len() {
        let mut pieces = vec![small];
        pieces.extend(rest.chunks(small.len()));
        pasts.push(vec![baseline.split_into(&pieces)]);
    }
    pasts
}

fn votes_of(baseline: &Baseline<'_>, side: &[u32]) -> u64 {
    side.iter()
        .map(|node| u64::from(baseline.members[node]))
        .sum()
}

fn is_majority(baseline: &Baseline<'_>, side: &[u32]) -> bool {
    2 * votes_of(baseline, side) > votes_of(baseline, &baseline.rest(&[]))
}

/// Returns the small sides that differ in their votes, or in having one of the first two nodes that
/// decide ties. Of a large cluster, only the extreme sides are considered.
fn small_sides(baseline: &Baseline<'_>) -> Vec<Vec<u32>> {
    let (nodes, _) = tie_break_order(baseline);
    let mut sides = Vec::new();
    if nodes.len() <= MAX_EXHAUSTIVE {
        for bits in 1..1_u32 << nodes.len() {
            let chosen = (0..nodes.len()).filter(|index| bits >> index & 1 == 1);
            sides.push(Vec::from_iter(chosen.map(|index| nodes[index])));
        }
    } else {
        sides = some_splits(baseline);
        let half = nodes.len() / 2;
        for part in [0..half, 1..half + 1, 0..nodes.len().div_ceil(3)] {
            sides.push(nodes[part].to_vec());
        }
    }
    sides.retain(|side| side.len() < nodes.len() && !is_majority(baseline, side));
    let mut kinds = BTreeSet::new();
    sides.retain(|side| {
        let deciding = [0, 1].map(|rank| side.contains(&nodes[rank]));
        let mut votes = Vec::from_iter(side.iter().map(|node| baseline.members[node]));
        votes.sort_unstable();
        kinds.insert((deciding, votes))
    });
    sides.iter_mut().for_each(|side| side.sort_unstable());
    sides
}

/// Returns the first majority and the last side that `small` becomes, if it grows from either end of
/// the order in which nodes decide ties. Neither has all nodes.
fn larger_sides(baseline: &Baseline<'_>, small: &[u32]) -> BTreeSet<Vec<u32>> {
    let (mut others, _) = tie_break_order(baseline);
    others.retain(|node| !small.contains(node));
    let mut sides = Vec::new();
    for _ in 0..2 {
        let mut grown = (1..others.len()).map(|count| [small, &others[..count]].concat());
        sides.extend(grown.next_back());
        sides.extend(grown.find(|side| is_majority(baseline, side)));
        others.reverse();
    }
    sides.iter_mut().for_each(|side| side.sort_unstable());
    BTreeSet::from_iter(sides)
}

impl Baseline<'_> {
    /// The server of the quorum device stays with its node, or else reaches all sides.
    pub(super) fn split_into(&self, sides: &[&[u32]]) -> Operation {
        let group = |side: &&[u32]| {
            let mut group = ids(side);
            let has_server = self.server().is_some_and(|server| side.contains(&server));
            group.extend(has_server.then_some(NodeId::QDEVICE));
            group
        };
        Operation::Partition(sides.iter().map(group).collect())
    }
}
