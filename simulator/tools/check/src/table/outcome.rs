//! Classifies a simulated case by the kind of its failures and by its effect, and words its
//! outcome.
//!
//! The table and the summary share these functions. They speak of "the larger side" or "3 nodes"
//! and not of node ids, so that cases which differ only in their nodes get the same words, and can
//! share a row.

use quorate_timeline::text::plural;
use serde::Serialize;

use crate::failures::{Case, Failures, SimulatedFailure};

/// The effect of a failure on the nodes that still run, from the mildest to the most severe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Effect {
    /// All running nodes are quorate.
    None,
    /// One part of the cluster is quorate, and other nodes run without quorum.
    Part,
    /// No node is quorate.
    Stop,
    /// Several parts of the cluster are quorate, and do not reach each other.
    SplitBrain,
}

impl Effect {
    pub(crate) fn of(case: &Case) -> Self {
        match (case.quorate.len(), case.inquorate.len()) {
            (0, _) => Effect::Stop,
            (1, 0) => Effect::None,
            (1, _) => Effect::Part,
            _ => Effect::SplitBrain,
        }
    }
}

/// The kind of a simulated failure. The table lists the kinds in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FailureKind {
    Node,
    /// A split of the network into two sides with different numbers of votes.
    Uneven(Favored),
    /// A split into two sides with equal votes.
    Halves(Favored),
    Link,
    Device,
}

/// Which side of a split, if any, has an advantage in getting the quorum device's vote. The numbers
/// are indexes into [`Split::sides`], where 0 is the larger or favored side.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Favored {
    Neither,
    /// Only this side reaches the quorum device's server.
    Server(usize),
    /// The quorum device's heuristics pass only on this side.
    Heuristics(usize),
}

pub(super) struct Split {
    /// The node ids of each side. The side with more votes comes first. If the votes are equal, the
    /// side that the quorum device favors comes first.
    pub(super) sides: [Vec<u32>; 2],
    pub(super) kind: FailureKind,
}

/// Formats milliseconds as seconds, such as `0 s`, `2.2 s` or `50 s`. Only times below 10 s get a
/// decimal.
#[must_use]
pub fn seconds(milliseconds: u64) -> String {
    match milliseconds {
        1..9950 if !milliseconds.is_multiple_of(1000) => {
            format!("{:.1} s", milliseconds as f64 / 1e3)
        }
        _ => format!("{} s", milliseconds.saturating_add(500) / 1000),
    }
}

/// Returns the name of the node `id`, with control characters escaped.
pub(crate) fn name(failures: &Failures, id: u32) -> String {
    let node = failures.nodes.iter().find(|node| node.id == id);
    node.map_or(id.to_string(), |node| {
        quorate_conf::escape(&node.name).to_string()
    })
}

/// Lists the names of nodes, such as `a, b or c`. A long list ends with a count, as in `and 3
/// others`.
pub(super) fn names(failures: &Failures, ids: &[u32], conjunction: &str) -> String {
    const NAMED: usize = 5;
    let mut names = Vec::from_iter(ids.iter().take(NAMED).map(|id| name(failures, *id)));
    if ids.len() > NAMED {
        names[NAMED - 1] = format!("{} others", ids.len() + 1 - NAMED);
    }
    match names.split_last() {
        Some((last, first)) if !first.is_empty() => {
            format!("{} {conjunction} {last}", first.join(", "))
        }
        _ => names.concat(),
    }
}

/// Returns the sum of the votes of the nodes `ids`.
pub(super) fn votes(failures: &Failures, ids: &[u32]) -> u64 {
    let nodes = failures.nodes.iter().filter(|node| ids.contains(&node.id));
    nodes.map(|node| u64::from(node.votes)).sum()
}

/// Returns the ids of the nodes that lose power in a case.
pub(super) fn lost(case: &Case) -> Vec<u32> {
    let nodes = case.failures.iter().filter_map(SimulatedFailure::node);
    nodes.map(|node| node.0).collect()
}

/// Returns the two sides of the network split in a case, or `None` if the case has no split.
pub(super) fn split(failures: &Failures, case: &Case) -> Option<Split> {
    let part = case.failures.iter().find_map(|failure| match failure {
        SimulatedFailure::Split(part) => Some(part.clone()),
        _ => None,
    })?;
    let mut rest = failures.classes.concat();
    rest.retain(|node| !part.contains(node));
    let favored = |sides: &[Vec<u32>; 2]| {
        // A failure names the side with the disadvantage, so the other side is the favored one.
        let other = |side: &Vec<u32>| usize::from(sides[0].contains(&side[0]));
        let favored = case.failures.iter().find_map(|failure| match failure {
            SimulatedFailure::CutFromServer(side) => Some(Favored::Server(other(side))),
            SimulatedFailure::Heuristics(side) => Some(Favored::Heuristics(other(side))),
            _ => None,
        });
        favored.unwrap_or(Favored::Neither)
    };
    // Put the side with more votes first, or of equal halves the favored one.
    let order = votes(failures, &part).cmp(&votes(failures, &rest));
    let mut sides = [part, rest];
    if order.is_lt()
        || order.is_eq() && matches!(favored(&sides), Favored::Server(1) | Favored::Heuristics(1))
    {
        sides.reverse();
    }
    // Choose the variant here, and give it the favored side below.
    let kind = if order.is_eq() {
        FailureKind::Halves
    } else {
        FailureKind::Uneven
    };
    let kind = kind(favored(&sides));
    Some(Split { sides, kind })
}

/// Returns the kind of each failure of `case`. A split gives a single entry, even if one side also
/// loses the device's server or fails its heuristics.
pub(super) fn kinds(failures: &Failures, case: &Case) -> Vec<FailureKind> {
    let kind = |failure: &SimulatedFailure| match failure {
        SimulatedFailure::Node(_) => FailureKind::Node,
        SimulatedFailure::Link(_) => FailureKind::Link,
        _ => FailureKind::Device,
    };
    split(failures, case).map_or_else(
        || case.failures.iter().map(kind).collect(),
        |split| vec![split.kind],
    )
}

/// Returns whether a case is a split in which only the [first side](Split::sides), the larger or
/// favored one, is quorate.
pub(super) fn keeps_first_side(failures: &Failures, case: &Case) -> bool {
    split(failures, case).is_some_and(|split| quorate_sides(&split.sides, case) == [true, false])
}

/// Returns whether `case` is a split into halves, of which a tie-breaker keeps exactly one quorate.
/// A half that wins by the device's server or heuristics does not count.
pub(super) fn is_decided_tie(failures: &Failures, case: &Case) -> bool {
    split(failures, case).is_some_and(|Split { sides, kind }| {
        let [first, second] = quorate_sides(&sides, case);
        kind == FailureKind::Halves(Favored::Neither) && first != second
    })
}

/// Returns for each side of a split whether any of its nodes is quorate in `case`.
fn quorate_sides(sides: &[Vec<u32>; 2], case: &Case) -> [bool; 2] {
    let quorate = case.quorate.concat();
    sides
        .each_ref()
        .map(|side| side.iter().any(|node| quorate.contains(node)))
}

/// Returns the texts for the table's columns "Quorate" and "Without quorum", such as `the larger
/// side` and `the smaller side`.
pub(super) fn outcome(failures: &Failures, case: &Case) -> [String; 2] {
    let Some(Split { sides, kind }) = split(failures, case) else {
        return [&case.quorate, &case.inquorate].map(|parts| sizes(parts));
    };
    let [first, second] = match kind {
        FailureKind::Halves(Favored::Server(_)) => ["the server's side", "the other side"],
        FailureKind::Halves(Favored::Heuristics(_)) => ["the other side", "that side"],
        FailureKind::Halves(_) => ["one side", "the other side"],
        _ => ["the larger side", "the smaller side"],
    };
    let words = match quorate_sides(&sides, case) {
        [true, true] => ["both sides", "-"],
        [false, false] => ["-", "both sides"],
        [false, true] if kind != FailureKind::Halves(Favored::Neither) => [second, first],
        _ => [first, second],
    };
    words.map(str::to_owned)
}

/// Describes parts of a cluster by their sizes, such as `3 nodes`, `1 + 2 nodes` or `4 single
/// nodes`. Returns `-` if there are no parts.
fn sizes(parts: &[Vec<u32>]) -> String {
    match parts {
        [] => "-".to_owned(),
        [part] => plural(part.len(), "node"),
        _ if parts.iter().all(|part| part.len() == 1) => format!("{} single nodes", parts.len()),
        _ => {
            let mut sizes = Vec::from_iter(parts.iter().map(Vec::len));
            sizes.sort_unstable();
            format!(
                "{} nodes",
                Vec::from_iter(sizes.iter().map(ToString::to_string)).join(" + ")
            )
        }
    }
}

/// Returns the nodes that the report may name in a claim such as "the side with pve1 survives". A
/// simulated node stands for its whole class of similar nodes, so only nodes that are alone in
/// their class qualify. No node qualifies unless all splits were simulated.
pub(super) fn nameable_nodes(failures: &Failures) -> Vec<u32> {
    if !failures.has_all_splits {
        return Vec::new();
    }
    let unique = failures.classes.iter().filter(|class| class.len() == 1);
    unique.map(|class| class[0]).collect()
}

/// Returns a nameable node that keeps quorum in all `cases`, such as the winner of a tie.
pub(super) fn always_quorate(failures: &Failures, cases: &[&Case]) -> Option<u32> {
    let is_quorate = |node: &u32| {
        cases
            .iter()
            .all(|case| case.quorate.concat().contains(node))
    };
    nameable_nodes(failures).into_iter().find(is_quorate)
}
