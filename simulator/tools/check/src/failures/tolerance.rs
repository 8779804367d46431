//! Finds the fault tolerance of a cluster: how many nodes or links may fail, whichever they are.
//!
//! Nodes can fail at once or one after another. The limits differ with `last_man_standing`, which
//! lowers the quorum between two losses.
//!
//! A small cluster is simulated with the loss of every set of nodes, in every order. A large
//! cluster loses only the nodes with the most votes, and among equal nodes those that decide a tie.
//! That is the worst case, because no other choice leaves fewer votes, unless a node runs the
//! quorum device's server. For failures at once, losing that node first is tried too.

use std::collections::BTreeSet;

use quorate_cluster::{Cluster, OperationError};
use quorate_engine::NodeId;
use serde::Serialize;

use super::baseline::Baseline;
use super::case::{Case, SimulatedFailure};
use super::sampling::{MAX_EXHAUSTIVE, heaviest_first};

/// How many nodes a cluster may lose, with an example on either side of that limit.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Limit {
    /// The number of nodes that may fail, whichever they are, while some part of the cluster stays
    /// quorate.
    pub nodes: usize,
    /// A case in which the cluster survives the loss of `nodes` nodes. `None` if `nodes` is 0.
    pub survived: Option<Case>,
    /// A case that loses one node more than `nodes`, and in which no node keeps quorum. `None` if
    /// that many losses would leave no node at all.
    pub fatal: Option<Case>,
}

/// How many nodes a cluster may lose at once, and how many one after another.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Survives {
    /// The limit if all nodes fail before the cluster has detected the first loss.
    pub at_once: Limit,
    /// The limit if the cluster has time to adapt to each loss before the next. `None` if that was
    /// not simulated.
    pub one_after_another: Option<Limit>,
}

impl Limit {
    /// Updates the limit with `case`, and returns whether any node has kept quorum in it. If so,
    /// the limit rises to the number of nodes that the case loses, unless it is that high already.
    /// Otherwise the case is stored in `fatal`.
    fn add(&mut self, case: &Case) -> bool {
        let lost = case.failures.len();
        let survives = !case.quorate.is_empty();
        if !survives {
            self.fatal = Some(case.clone());
        } else if lost > self.nodes {
            (self.nodes, self.survived) = (lost, Some(case.clone()));
        }
        survives
    }

    /// Returns the limit raised by one if all `cases` keep quorum, and otherwise the same limit
    /// with a `fatal` case. Each case must lose one node more than the limit.
    fn raised(self, cases: impl Iterator<Item = Case>) -> Self {
        let mut higher = self.clone();
        for case in cases {
            if !higher.add(&case) {
                let fatal = Some(case);
                return Limit { fatal, ..self };
            }
        }
        higher
    }
}

/// Returns how many nodes may fail at the same moment, whichever they are.
pub(super) fn at_once(baseline: &Baseline<'_>) -> Result<Limit, OperationError> {
    let mut nodes = heaviest_first(baseline);
    if nodes.len() <= MAX_EXHAUSTIVE {
        return limit_by_all_sets(baseline, &nodes);
    }
    let limit = limit_by_bisection(baseline, &nodes)?;
    let Some(server) = baseline.server() else {
        return Ok(limit);
    };
    // The node with the quorum device's server takes the device's votes with it, so losing that
    // node first may be worse.
    nodes.sort_by_key(|node| *node != server);
    Ok(std::cmp::min_by_key(
        limit,
        limit_by_bisection(baseline, &nodes)?,
        |limit| limit.nodes,
    ))
}

/// Returns how many of `links` may fail, whichever they are, while all nodes still reach each other
/// and the quorum device's server.
pub(super) fn links(baseline: &Baseline<'_>, links: &BTreeSet<u8>) -> usize {
    let links = Vec::from_iter(links.iter().copied().map(SimulatedFailure::Link));
    // Try each set of links as a bit mask. The limit is one less than the smallest fatal set.
    let sets = (1..1_u32 << links.len()).map(|set| subset(&links, set));
    let fatal = sets.filter(|lost| !baseline.stays_whole(lost));
    fatal.map(|lost| lost.len() - 1).min().unwrap_or(0)
}

/// Returns how many nodes may fail at once, and how many one after another.
pub(super) fn survives(baseline: &Baseline<'_>) -> Result<Survives, OperationError> {
    let nodes = heaviest_first(baseline);
    let at_once = at_once(baseline)?;
    let last_man_standing = baseline.config.keys().u8("quorum.last_man_standing");
    let one_after_another = if nodes.len() <= MAX_EXHAUSTIVE {
        Some(limit_in_turn(baseline, &nodes, usize::MAX)?)
    } else if last_man_standing.is_none_or(|on| on == 0) {
        // The quorum stays the same, so the timing of the losses does not matter.
        Some(at_once.clone())
    } else if baseline.members.values().all(|votes| *votes == 1) {
        Some(limit_in_turn(baseline, &nodes, 1)?)
    } else {
        // With last_man_standing and unequal votes, the worst order is not that of the votes.
        None
    };
    Ok(Survives {
        at_once,
        one_after_another,
    })
}

/// Returns the items whose indexes are the bits that are set in `set`.
fn subset<T: Clone>(items: &[T], set: u32) -> Vec<T> {
    let indexes = (0..items.len()).filter(|index| set >> index & 1 == 1);
    indexes.map(|index| items[index].clone()).collect()
}

/// Simulates the simultaneous loss of `nodes`.
fn lose(baseline: &Baseline<'_>, nodes: &[u32]) -> Result<Case, OperationError> {
    let (case, _) =
        baseline.at_once(nodes.iter().copied().map(SimulatedFailure::Node).collect())?;
    Ok(case)
}

/// Finds how many nodes may fail at once, by simulating the loss of every single node, then of
/// every two nodes, and so on until a loss stops the cluster.
fn limit_by_all_sets(baseline: &Baseline<'_>, nodes: &[u32]) -> Result<Limit, OperationError> {
    let mut limit = Limit::default();
    while limit.fatal.is_none() && limit.nodes + 1 < nodes.len() {
        // Each set of nodes is a bit mask. Take the sets with one node more than the limit.
        let sets =
            (0..1_u32 << nodes.len()).filter(|set| set.count_ones() as usize == limit.nodes + 1);
        let case = |set| lose(baseline, &subset(nodes, set));
        let cases: Vec<Case> = sets.map(case).collect::<Result<_, _>>()?;
        limit = limit.raised(cases.into_iter());
    }
    Ok(limit)
}

/// Finds the highest N for which the cluster keeps quorum if the first N of `nodes` fail at once.
fn limit_by_bisection(baseline: &Baseline<'_>, nodes: &[u32]) -> Result<Limit, OperationError> {
    let mut limit = Limit::default();
    let mut fatal = nodes.len();
    while limit.nodes + 1 < fatal {
        // With two_node, the last two nodes are quorate although the last three are not. That would
        // mislead the bisection, so fewer than three nodes are left only at its end.
        let lost = ((limit.nodes + fatal) / 2)
            .min(nodes.len() - 3)
            .max(limit.nodes + 1);
        if !limit.add(&lose(baseline, &nodes[..lost])?) {
            fatal = lost;
        }
    }
    Ok(limit)
}

/// Finds how many of `nodes` may fail one after another, by simulating the orders breadth-first.
/// Only the first `choices` of the nodes that still run are tried as the next to fail.
fn limit_in_turn(
    baseline: &Baseline<'_>,
    nodes: &[u32],
    choices: usize,
) -> Result<Limit, OperationError> {
    let mut limit = Limit::default();
    let mut states = vec![baseline.at_once(Vec::new())?];
    while limit.fatal.is_none() && limit.nodes + 1 < nodes.len() {
        let mut next = Vec::new();
        let mut seen = BTreeSet::new();
        for state in &states {
            let (before, _) = state;
            let losses = nodes.iter().map(|node| SimulatedFailure::Node(*node));
            let possible = losses.filter(|loss| !before.failures.contains(loss));
            for failure in possible.take(choices) {
                let (case, cluster) = baseline.then(state, failure)?;
                if seen.insert(quorum_fingerprint(&cluster, nodes)) {
                    next.push((case, cluster));
                }
            }
        }
        limit = limit.raised(next.iter().map(|(case, _)| case.clone()));
        states = next;
    }
    Ok(limit)
}

/// Summarizes votequorum's state on each of `nodes` as a text, which is empty where corosync is
/// down. Two clusters with equal fingerprints react alike to further failures, so only one of them
/// needs to be simulated further.
fn quorum_fingerprint(cluster: &Cluster, nodes: &[u32]) -> Vec<String> {
    let of = |&node: &u32| {
        let engine = cluster.engine(NodeId(node))?;
        let info = engine.node_info(NodeId(node))?;
        let (quorate, keys) = (engine.is_quorate(), engine.runtime_keys());
        Some(format!(
            "{quorate} {} {} {keys:?}",
            info.highest_expected, info.quorum
        ))
    };
    nodes
        .iter()
        .map(|node| of(node).unwrap_or_default())
        .collect()
}
