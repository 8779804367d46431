//! Divides cases of one kind by rules that a person can read, until each group has one outcome.
//!
//! A [`Case`] is a combination of failures with its outcome. Cases of one kind can have different
//! outcomes, so that "any 2 nodes" cannot be a single row. Listing each case would make the table
//! too long. Instead, this module builds a decision tree: it divides the cases by the property that
//! leaves the fewest cases in groups with mixed outcomes, and repeats that within each group.
//!
//! For example, take four nodes with `auto_tie_breaker`, which favors node a. The six cases in
//! which two nodes fail at once are divided by whether they include a:
//!
//! ```text
//! lost nodes    rule          quorate
//! ab, ac, ad    including a   -
//! bc, bd, cd    other than a  2 nodes
//! ```

use std::collections::BTreeMap;

use quorate_timeline::text::plural;

use super::outcome::{FailureKind, lost, name, nameable_nodes, names, outcome, split, votes};
use crate::failures::{Case, Failures, SimulatedFailure};

/// The number of links that knet supports.
const MAX_LINKS: u8 = 8;

/// A criterion for dividing cases, such as whether a certain node is lost.
///
/// The variants speak of *failed nodes*. These are the nodes that lose power. In a network split
/// they are the smaller side, or the half that the quorum device does not favor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Property {
    /// Whether the node with this id is among the failed nodes.
    Has(u32),
    /// The sum of the failed nodes' votes.
    Votes,
    /// The number of failed nodes.
    Nodes,
    /// Whether the link with this number fails.
    HasLink(u8),
    /// Whether the case's first failure is the loss of the node with this id.
    BeginsWith(u32),
    /// Which nodes fail exactly, so that the row lists them by name. This is the last resort if no
    /// other property tells the cases apart.
    Identity,
}

/// A condition that selects cases, such as "the failed nodes have 2 to 3 votes".
#[derive(Clone, Copy, Debug)]
pub(super) struct Rule {
    pub(super) property: Property,
    /// The lowest and the highest value of the property, inclusive. For a property that is true or
    /// false, 1 means true.
    pub(super) range: (u64, u64),
}

/// Cases with the same outcome, and the rules that select them.
pub(super) type Group<'a> = (Vec<Rule>, Vec<&'a Case>);

/// Returns the failed nodes of `case`, as `Property` defines them.
fn failed_nodes(failures: &Failures, case: &Case) -> Vec<u32> {
    split(failures, case).map_or_else(|| lost(case), |split| split.sides[1].clone())
}

/// Returns whether the table would show the same outcome for all `cases`, which must not be empty.
fn has_one_outcome(failures: &Failures, cases: &[&Case]) -> bool {
    let first = outcome(failures, cases[0]);
    cases.iter().all(|case| outcome(failures, case) == first)
}

/// Divides cases into groups that each have one outcome. If all cases have the same outcome, the
/// only group has no rules.
pub(super) fn divide<'a>(failures: &Failures, cases: Vec<&'a Case>) -> Vec<Group<'a>> {
    if has_one_outcome(failures, &cases) {
        return vec![(Vec::new(), cases)];
    }
    // A rule may name a node only if the loss of a node from every class of interchangeable nodes
    // was simulated.
    let mut nameable = Vec::new();
    if failures.has_all_nodes {
        nameable = nameable_nodes(failures);
    }
    // Of properties that divide equally well, the first in this list wins.
    let mut properties = Vec::from_iter(nameable.iter().copied().map(Property::Has));
    properties.extend([Property::Votes, Property::Nodes]);
    properties.extend((0..MAX_LINKS).map(Property::HasLink));
    properties.extend(nameable.iter().copied().map(Property::BeginsWith));
    let group_cases = |property| group_by(failures, property, &cases);
    let divisions = properties.into_iter().map(group_cases);
    let count_undecided = |groups: &[(Rule, Vec<&Case>)]| {
        let mixed = groups
            .iter()
            .filter(|(_, cases)| !has_one_outcome(failures, cases));
        mixed.map(|(_, cases)| cases.len()).sum::<usize>()
    };
    // Prefer the division that decides the most cases, and then the one with the fewest groups.
    let best = divisions
        .filter(|groups| groups.len() > 1)
        .min_by_key(|groups| (count_undecided(groups), groups.len()));
    // If no property tells the cases apart, each case becomes a group of its own.
    let Some(best) = best else {
        // `Identity` has no values, so its range is never used.
        let rule = Rule {
            property: Property::Identity,
            range: (0, 0),
        };
        let alone = |case| (vec![rule], vec![case]);
        return cases.into_iter().map(alone).collect();
    };
    // Divide each group further, and put its rule before the rules of its subgroups.
    let mut groups = Vec::new();
    for (rule, cases) in best {
        for (mut rules, subgroup) in divide(failures, cases) {
            rules.insert(0, rule);
            groups.push((rules, subgroup));
        }
    }
    groups
}

/// Divides cases by their value of `property`. Adjacent values share a group if all their cases
/// have the same outcome.
fn group_by<'a>(
    failures: &Failures,
    property: Property,
    cases: &[&'a Case],
) -> Vec<(Rule, Vec<&'a Case>)> {
    let mut values: BTreeMap<u64, Vec<&Case>> = BTreeMap::new();
    for case in cases {
        let nodes = failed_nodes(failures, case);
        let value = match property {
            Property::Has(node) => nodes.contains(&node).into(),
            Property::Votes => votes(failures, &nodes),
            Property::Nodes => nodes.len() as u64,
            Property::HasLink(link) => case.failures.contains(&SimulatedFailure::Link(link)).into(),
            Property::BeginsWith(node) => (case.failures[0] == SimulatedFailure::Node(node)).into(),
            Property::Identity => 0,
        };
        values.entry(value).or_default().push(case);
    }
    // In ascending order, extend the previous group's range as long as it keeps a single outcome.
    let mut groups: Vec<(Rule, Vec<&Case>)> = Vec::new();
    for (value, cases) in values {
        match groups.last_mut() {
            Some((rule, last)) if has_one_outcome(failures, &[&last[..], &cases].concat()) => {
                rule.range.1 = value;
                last.extend(cases);
            }
            _ => {
                let range = (value, value);
                groups.push((Rule { property, range }, cases));
            }
        }
    }
    groups
}

/// Returns `label`, narrowed by the group's rules. For example, `2 nodes` becomes
/// `2 nodes including pve1`.
pub(super) fn describe(failures: &Failures, label: &str, (rules, cases): &Group<'_>) -> String {
    let mut label = label.to_owned();
    let mut phrases: Vec<String> = Vec::new();
    let with = nodes_by_presence(rules, true);
    let without = nodes_by_presence(rules, false);
    let side = split(failures, cases[0]).map(|split| match split.kind {
        FailureKind::Uneven(_) => "the smaller side",
        _ => "the other side",
    });
    let list = |nodes: &[u32], conjunction| names(failures, nodes, conjunction);
    let first_lost = lost(cases[0]);
    let node_count = plural(first_lost.len(), "node");
    let is_unique = |node: &u32| failures.classes.contains(&vec![*node]);
    let loses_no_others = |case: &&Case| lost(case).iter().all(|node| first_lost.contains(node));
    // If the rules leave only one set of lost nodes, the label names these nodes directly.
    let is_one_set = side.is_none()
        && !(with.is_empty() && without.is_empty())
        && first_lost.iter().all(is_unique)
        && cases.iter().all(loses_no_others);
    if is_one_set {
        label = label.replace(&node_count, &list(&first_lost, "and"));
    } else {
        let (has, lacks) = if side.is_some() {
            ("with", "without")
        } else {
            ("including", "other than")
        };
        phrases.extend((!with.is_empty()).then(|| format!("{has} {}", list(&with, "and"))));
        phrases.extend((!without.is_empty()).then(|| format!("{lacks} {}", list(&without, "or"))));
    }
    let word = |rule: &Rule| word_rule(failures, rule, cases[0]);
    phrases.extend(rules.iter().filter_map(word));
    if phrases.is_empty() {
        return label;
    }
    // Attach the phrases to the side of a split, to the number of nodes, or else in parentheses.
    let phrases = phrases.join(", ");
    if let Some(side) = side {
        format!("{label}, {side} {phrases}")
    } else if label.contains(&node_count) && !phrases.contains("link ") {
        label.replace(&node_count, &format!("{node_count} {phrases}"))
    } else {
        format!("{label} ({phrases})")
    }
}

/// Returns the nodes that `rules` require among the failed nodes if `is_present`, and otherwise the
/// nodes that they exclude.
fn nodes_by_presence(rules: &[Rule], is_present: bool) -> Vec<u32> {
    let node = |rule: &Rule| match rule.property {
        Property::Has(node) if rule.range.0 == u64::from(is_present) => Some(node),
        _ => None,
    };
    rules.iter().filter_map(node).collect()
}

/// Puts a rule into words, such as `with 2 to 3 votes`. `example` is a case that the rule selects.
/// Returns `None` for a rule about the presence of a node, because such rules are worded together.
fn word_rule(failures: &Failures, rule: &Rule, example: &Case) -> Option<String> {
    let (low, high) = rule.range;
    let amount = |of| {
        if low == high {
            plural(low, of)
        } else {
            format!("{low} to {high} {of}s")
        }
    };
    let not = if low == 0 { "not " } else { "" };
    Some(match rule.property {
        Property::Has(_) => return None,
        Property::Votes => format!("with {}", amount("vote")),
        Property::Nodes => format!("of {}", amount("node")),
        Property::HasLink(link) => format!("{not}link {link}"),
        Property::BeginsWith(node) => format!("{not}{} first", name(failures, node)),
        Property::Identity => {
            let nodes = failed_nodes(failures, example);
            format!("namely {}", names(failures, &nodes, "and"))
        }
    })
}
