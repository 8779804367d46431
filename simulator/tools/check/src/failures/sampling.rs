//! Chooses the nodes and splits that are simulated, where a cluster is too large to try them all.
//!
//! A cluster of 32 nodes has two billion splits, but most of them differ only in the ids of their
//! nodes. So the nodes are divided into *classes* of interchangeable nodes, which have the same
//! votes and links and no special role. A split is then defined by how many nodes it takes from
//! each class:
//!
//! ```text
//! 10 equal nodes   one class   the splits 5|5, 6|4, 7|3, 8|2 and 9|1, instead of 511 splits
//! ```
//!
//! If there are still too many classes or splits, only the extreme cases are simulated, and the
//! result says so.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use quorate_conf::{closest_to_half, quorum_config};

use super::baseline::Baseline;

/// The size of the largest cluster in which all combinations of nodes are simulated, so that no
/// node stands for another.
pub(super) const MAX_EXHAUSTIVE: usize = 8;
/// The most classes of a large cluster that each lose a node in the simulation. With more classes,
/// `simulated_classes` chooses a few.
const MAX_CLASSES: usize = 6;
/// The most splits that are all simulated in a large cluster. Each split counts twice, once for
/// either side.
const MAX_SPLITS: usize = 130;

/// Returns the members (the running nodes), beginning with the node whose side wins an even split.
/// The second value is how many node ids `auto_tie_breaker_node` and the quorum device's
/// `tie_breaker` list.
pub(crate) fn tie_break_order(baseline: &Baseline<'_>) -> (Vec<u32>, usize) {
    let keys = [
        "quorum.auto_tie_breaker_node",
        "quorum.device.net.tie_breaker",
    ];
    let settings = baseline.config.keys();
    let texts = Vec::from_iter(keys.iter().filter_map(|key| settings.str(key)));
    let words = texts.iter().flat_map(|text| text.split([' ', '\t', ',']));
    let named = Vec::from_iter(words.filter_map(|word| word.parse::<u32>().ok()));
    let mut nodes = Vec::from_iter(baseline.members.keys().copied());
    if texts.contains(&"highest") {
        nodes.reverse();
    }
    // The listed nodes go first, in their order. The sort is stable, so the others keep theirs.
    nodes.sort_by_key(|node| named.iter().position(|id| id == node).unwrap_or(usize::MAX));
    (nodes, named.len())
}

/// Returns the members by descending votes. Among nodes with equal votes, those that decide a tie
/// come first.
pub(super) fn heaviest_first(baseline: &Baseline<'_>) -> Vec<u32> {
    let (mut nodes, _) = tie_break_order(baseline);
    nodes.sort_by_key(|node| Reverse(baseline.members[node]));
    nodes
}

/// Divides the members into classes. A node is a class of its own if it decides ties, if it runs
/// the quorum device's server, or if the cluster is small.
pub(super) fn classes(baseline: &Baseline<'_>) -> Vec<Vec<u32>> {
    let quorum = quorum_config(baseline.config.keys());
    let (nodes, named) = tie_break_order(baseline);
    // At least two nodes are special, because the second decides ties once the first has failed.
    let has_tie_breaker = quorum.auto_tie_breaker || baseline.device.is_some();
    let deciding = if has_tie_breaker { named.max(2) } else { 0 };
    let mut classes: BTreeMap<_, Vec<u32>> = BTreeMap::new();
    for (rank, &id) in nodes.iter().enumerate() {
        let is_unique =
            nodes.len() <= MAX_EXHAUSTIVE || rank < deciding || baseline.server() == Some(id);
        // Nodes with the same key form a class. A special node has its id in the key, and so stays
        // alone.
        let key = (
            is_unique.then_some(id),
            baseline.members[&id],
            baseline.links(id, &[]),
        );
        classes.entry(key).or_default().push(id);
    }
    let mut classes = Vec::from_iter(classes.into_values());
    classes.iter_mut().for_each(|class| class.sort_unstable());
    classes
}

/// Returns the classes from which the loss of a node is simulated. If there are too many classes,
/// these are only the classes of the two nodes with the most votes, of the node with the fewest,
/// and of the node that runs the quorum device's server or else decides a tie.
pub(super) fn simulated_classes(baseline: &Baseline<'_>, classes: &[Vec<u32>]) -> Vec<Vec<u32>> {
    if baseline.members.len() <= MAX_EXHAUSTIVE || classes.len() <= MAX_CLASSES {
        return classes.to_vec();
    }
    let nodes = heaviest_first(baseline);
    let (tie_winners, _) = tie_break_order(baseline);
    let deciding = baseline.server().unwrap_or(tie_winners[0]);
    let chosen = [nodes[0], nodes[1], nodes[nodes.len() - 1], deciding];
    let is_chosen = |class: &&Vec<u32>| chosen.iter().any(|node| class.contains(node));
    classes.iter().filter(is_chosen).cloned().collect()
}

/// Returns the node ids of one side of each split, or `None` if there are too many splits.
pub(super) fn all_splits(classes: &[Vec<u32>]) -> Option<Vec<Vec<u32>>> {
    // A side can take from each class any number of nodes, from none to all.
    let mut choices = classes.iter().map(|class| class.len() + 1);
    let side_count = choices.try_fold(1, usize::checked_mul)?;
    if side_count > MAX_SPLITS && classes.concat().len() > MAX_EXHAUSTIVE {
        return None;
    }
    // List all sides, each as the numbers of nodes that it takes from the classes.
    let mut sides: Vec<Vec<usize>> = vec![Vec::new()];
    for class in classes {
        let mut longer_sides = Vec::new();
        for side in &sides {
            longer_sides.extend((0..=class.len()).map(|taken| [&side[..], &[taken]].concat()));
        }
        sides = longer_sides;
    }
    let mut splits = Vec::new();
    for side in sides {
        let mut nodes: Vec<u32> = Vec::new();
        let mut other_side: Vec<usize> = Vec::new();
        for (class, &taken) in classes.iter().zip(&side) {
            nodes.extend_from_slice(&class[..taken]);
            other_side.push(class.len() - taken);
        }
        // Keep each split from one of its sides only, and drop the split with an empty side.
        if side >= other_side && other_side.iter().any(|count| *count > 0) {
            nodes.sort_unstable();
            splits.push(nodes);
        }
    }
    Some(splits)
}

/// Returns one side of a few extreme splits: the most even split by votes, that split with one node
/// moved over, and the splits that isolate the node with the most or the fewest votes.
pub(super) fn some_splits(baseline: &Baseline<'_>) -> Vec<Vec<u32>> {
    let nodes = heaviest_first(baseline);
    let votes = Vec::from_iter(nodes.iter().map(|node| baseline.members[node]));
    let half_indexes = closest_to_half(&votes);
    let half = Vec::from_iter(half_indexes.into_iter().map(|index| nodes[index]));
    let half_minus_one = half[..half.len().saturating_sub(1)].to_vec();
    let heaviest = nodes[..1].to_vec();
    let lightest = nodes[nodes.len() - 1..].to_vec();
    let mut parts = vec![half, half_minus_one, heaviest, lightest];
    parts.retain(|part| !part.is_empty() && part.len() < nodes.len());
    parts.iter_mut().for_each(|part| part.sort_unstable());
    parts.sort();
    parts.dedup();
    parts
}
