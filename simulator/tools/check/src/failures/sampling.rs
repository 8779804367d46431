//! The nodes and splits that stand for all in a large cluster.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use quorate_conf::{closest_to_half, quorum_config};

use super::baseline::Subject;

/// The largest cluster of which every node is a class of its own.
pub(super) const EXHAUSTIVE: usize = 8;
/// A larger cluster with more classes is represented by the nodes with the most and the fewest votes.
const CLASSES_MAX: usize = 6;
/// A larger cluster with more than half of this number of different splits is represented by a few.
const SPLITS_MAX: usize = 130;

/// The members in the order in which they decide a tie, and how many of them the configuration names.
fn ranked(subject: &Subject<'_>) -> (Vec<u32>, usize) {
    let keys = [
        "quorum.auto_tie_breaker_node",
        "quorum.device.net.tie_breaker",
    ];
    let texts = Vec::from_iter(keys.iter().filter_map(|key| subject.config.keys().str(key)));
    let words = texts.iter().flat_map(|text| text.split([' ', '\t', ',']));
    let named = Vec::from_iter(words.filter_map(|word| word.parse::<u32>().ok()));
    let mut nodes = Vec::from_iter(subject.members.keys().copied());
    if texts.contains(&"highest") {
        nodes.reverse();
    }
    nodes.sort_by_key(|node| named.iter().position(|id| id == node).unwrap_or(usize::MAX));
    (nodes, named.len())
}

/// The members by falling votes; of equal ones, those that decide a tie come first.
pub(super) fn heaviest_first(subject: &Subject<'_>) -> Vec<u32> {
    let (mut nodes, _) = ranked(subject);
    nodes.sort_by_key(|node| Reverse(subject.members[node]));
    nodes
}

/// The members by classes of those that differ only in their id.
pub(super) fn classes(subject: &Subject<'_>) -> Vec<Vec<u32>> {
    let quorum = quorum_config(subject.config.keys());
    let (nodes, named) = ranked(subject);
    // The second node takes over the role of the first one.
    let has_tie_breaker = quorum.auto_tie_breaker || subject.device.is_some();
    let deciding = if has_tie_breaker { named.max(2) } else { 0 };
    let mut classes: BTreeMap<_, Vec<u32>> = BTreeMap::new();
    for (rank, &id) in nodes.iter().enumerate() {
        let is_unique =
            nodes.len() <= EXHAUSTIVE || rank < deciding || subject.server() == Some(id);
        let key = (
            is_unique.then_some(id),
            subject.members[&id],
            subject.links(id, &[]),
        );
        classes.entry(key).or_default().push(id);
    }
    let mut classes = Vec::from_iter(classes.into_values());
    classes.iter_mut().for_each(|class| class.sort_unstable());
    classes
}

/// The classes whose failures are simulated.
pub(super) fn simulated_classes(subject: &Subject<'_>, classes: &[Vec<u32>]) -> Vec<Vec<u32>> {
    if subject.members.len() <= EXHAUSTIVE || classes.len() <= CLASSES_MAX {
        return classes.to_vec();
    }
    let nodes = heaviest_first(subject);
    let deciding = subject.server().unwrap_or(ranked(subject).0[0]);
    let chosen = [nodes[0], nodes[1], nodes[nodes.len() - 1], deciding];
    let is_chosen = |class: &&Vec<u32>| chosen.iter().any(|node| class.contains(node));
    classes.iter().filter(is_chosen).cloned().collect()
}

/// A part of the cluster for every split into two; `None` if there are too many.
pub(super) fn all_splits(classes: &[Vec<u32>]) -> Option<Vec<Vec<u32>>> {
    let mut sizes = classes.iter().map(|class| class.len() + 1);
    let count = sizes.try_fold(1, usize::checked_mul)?;
    if count > SPLITS_MAX && classes.concat().len() > EXHAUSTIVE {
        return None;
    }
    let mut counts = vec![vec![]];
    for class in classes {
        let longer = |count: &Vec<usize>| {
            let count = count.clone();
            (0..=class.len()).map(move |more| [&count[..], &[more]].concat())
        };
        counts = counts.iter().flat_map(longer).collect();
    }
    let rest = |counts: &[usize]| {
        let counts = counts.iter().zip(classes);
        Vec::from_iter(counts.map(|(count, class)| class.len() - count))
    };
    // A split is the same from its other side.
    counts.retain(|count| *count >= rest(count) && rest(count).iter().any(|count| *count > 0));
    let part = |counts: &Vec<usize>| {
        let counts = counts.iter().zip(classes);
        let mut part = Vec::from_iter(counts.flat_map(|(count, class)| class[..*count].to_vec()));
        part.sort_unstable();
        part
    };
    Some(counts.iter().map(part).collect())
}

/// The closest splits by votes, and those that leave one node alone.
pub(super) fn some_splits(subject: &Subject<'_>) -> Vec<Vec<u32>> {
    let nodes = heaviest_first(subject);
    let votes = Vec::from_iter(nodes.iter().map(|node| subject.members[node]));
    let half = Vec::from_iter(
        closest_to_half(&votes)
            .into_iter()
            .map(|index| nodes[index]),
    );
    let less = &half[..half.len().saturating_sub(1)];
    let mut parts =
        Vec::from([&half[..], less, &nodes[..1], &nodes[nodes.len() - 1..]].map(<[u32]>::to_vec));
    parts.retain(|part| (1..nodes.len()).contains(&part.len()));
    parts.iter_mut().for_each(|part| part.sort_unstable());
    parts.sort();
    parts.dedup();
    parts
}
