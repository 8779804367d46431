//! The highest number of nodes whose loss a cluster survives, whichever they are.
//!
//! A small cluster loses every set of nodes, in every order. A large one loses those with the most votes, and of equal ones
//! those that decide a tie: no other nodes leave fewer votes.

use std::collections::BTreeSet;

use quorate_cluster::{Cluster, OperationError};
use quorate_engine::NodeId;
use serde::Serialize;

use super::case::{Case, SimulatedFailure};
use super::sampling::{EXHAUSTIVE, heaviest_first};
use super::baseline::Subject;

/// How many nodes may fail.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Limit {
    /// After the loss of any nodes up to this number, the others are quorate.
    pub nodes: usize,
    /// The loss of that many nodes, unless it is 0.
    pub survived: Option<Case>,
    /// A loss of one more that stops the cluster, unless no node would be left.
    pub fatal: Option<Case>,
}

/// The limits for both kinds of loss.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Survives {
    /// Before the cluster has detected the first loss.
    pub at_once: Limit,
    /// Each after the cluster has become idle; `None` if it was not simulated.
    pub one_after_another: Option<Limit>,
}

impl Limit {
    /// Takes a case into account, and returns whether the cluster has survived it.
    fn add(&mut self, case: &Case) -> bool {
        let (lost, survives) = (case.failures.len(), !case.quorate.is_empty());
        if !survives {
            self.fatal = Some(case.clone());
        } else if lost > self.nodes {
            (self.nodes, self.survived) = (lost, Some(case.clone()));
        }
        survives
    }

    /// The limit of cases that all have one failure more than this one permits.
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

pub(super) fn at_once(subject: &Subject<'_>) -> Result<Limit, OperationError> {
    let mut nodes = heaviest_first(subject);
    if nodes.len() <= EXHAUSTIVE {
        return every_set(subject, &nodes);
    }
    let limit = worst_set(subject, &nodes)?;
    let Some(server) = subject.server() else {
        return Ok(limit);
    };
    nodes.sort_by_key(|node| *node != server);
    Ok(std::cmp::min_by_key(
        limit,
        worst_set(subject, &nodes)?,
        |limit| limit.nodes,
    ))
}

/// The highest number of these links that may fail.
pub(super) fn links(subject: &Subject<'_>, links: &BTreeSet<u8>) -> usize {
    let sets = (1..1_u32 << links.len()).map(|set| {
        let lost = links
            .iter()
            .enumerate()
            .filter(|(bit, _)| set >> bit & 1 == 1);
        Vec::from_iter(lost.map(|(_, link)| SimulatedFailure::Link(*link)))
    });
    let fatal = sets.filter(|lost| !subject.stays_whole(lost));
    fatal.map(|lost| lost.len() - 1).min().unwrap_or(0)
}

pub(super) fn survives(subject: &Subject<'_>) -> Result<Survives, OperationError> {
    let (nodes, at_once) = (heaviest_first(subject), at_once(subject)?);
    if nodes.len() <= EXHAUSTIVE {
        let one_after_another = Some(in_turn(subject, &nodes, usize::MAX)?);
        return Ok(Survives {
            at_once,
            one_after_another,
        });
    }
    let keys = subject.config.keys();
    let lowers_quorum = keys
        .u8("quorum.last_man_standing")
        .is_some_and(|on| on != 0);
    let one_after_another = match (
        lowers_quorum,
        subject.members.values().all(|votes| *votes == 1),
    ) {
        (false, _) => Some(at_once.clone()),
        (true, true) => Some(in_turn(subject, &nodes, 1)?),
        // The worst order then is not that of the votes.
        (true, false) => None,
    };
    Ok(Survives {
        at_once,
        one_after_another,
    })
}

fn lose(subject: &Subject<'_>, nodes: &[u32]) -> Result<Case, OperationError> {
    let (case, _) = subject.at_once(nodes.iter().copied().map(SimulatedFailure::Node).collect())?;
    Ok(case)
}

fn every_set(subject: &Subject<'_>, nodes: &[u32]) -> Result<Limit, OperationError> {
    let mut limit = Limit::default();
    while limit.fatal.is_none() && limit.nodes + 1 < nodes.len() {
        let sets =
            (0..1_u32 << nodes.len()).filter(|set| set.count_ones() as usize == limit.nodes + 1);
        let case = |set: u32| {
            let lost = nodes
                .iter()
                .enumerate()
                .filter(|(bit, _)| set >> bit & 1 == 1);
            lose(subject, &Vec::from_iter(lost.map(|(_, node)| *node)))
        };
        let cases: Vec<Case> = sets.map(case).collect::<Result<_, _>>()?;
        limit = limit.raised(cases.into_iter());
    }
    Ok(limit)
}

/// Loses the first of these nodes at once.
fn worst_set(subject: &Subject<'_>, nodes: &[u32]) -> Result<Limit, OperationError> {
    let mut limit = Limit::default();
    let mut fatal = nodes.len();
    while limit.nodes + 1 < fatal {
        // With two_node the last two nodes are quorate although three are not, so they come last.
        let lost = ((limit.nodes + fatal) / 2)
            .min(nodes.len() - 3)
            .max(limit.nodes + 1);
        if !limit.add(&lose(subject, &nodes[..lost])?) {
            fatal = lost;
        }
    }
    Ok(limit)
}

/// Loses one node after another: each time, any of the first `choices` that still run.
fn in_turn(subject: &Subject<'_>, nodes: &[u32], choices: usize) -> Result<Limit, OperationError> {
    let mut limit = Limit::default();
    let mut states = vec![subject.at_once(Vec::new())?];
    while limit.fatal.is_none() && limit.nodes + 1 < nodes.len() {
        let (mut next, mut seen) = (Vec::new(), BTreeSet::new());
        for state in &states {
            let running = nodes.iter().map(|node| SimulatedFailure::Node(*node));
            for failure in running
                .filter(|node| !state.0.failures.contains(node))
                .take(choices)
            {
                let (case, cluster) = subject.then(state, failure)?;
                if seen.insert(memory(&cluster, nodes)) {
                    next.push((case, cluster));
                }
            }
        }
        limit = limit.raised(next.iter().map(|(case, _)| case.clone()));
        states = next;
    }
    Ok(limit)
}

/// What decides about later failures; orders that lead to the same are followed once.
fn memory(cluster: &Cluster, nodes: &[u32]) -> Vec<String> {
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
