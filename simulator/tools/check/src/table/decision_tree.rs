//! Divides cases of one kind by rules that a person can read, until those of each rule have one outcome.

use std::collections::BTreeMap;

use quorate_timeline::text::plural;

use super::outcome::{Kind, lost, name, names, outcome, split, votes};
use crate::failures::{Case, Failures, SimulatedFailure};

/// A property of the nodes that fail. For a split these are the smaller side, or the half that is not favored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Property {
    Has(u32),
    Votes,
    Nodes,
    HasLink(u8),
    BeginsWith(u32),
    /// The nodes themselves, if nothing else tells the cases apart.
    Identity,
}

/// A range of a property's values; 1 and 0 are yes and no.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rule {
    pub(super) property: Property,
    pub(super) range: (u64, u64),
}

/// Cases, and the rules that select them.
pub(super) type Group<'a> = (Vec<Rule>, Vec<&'a Case>);

fn nodes(failures: &Failures, case: &Case) -> Vec<u32> {
    split(failures, case).map_or_else(|| lost(case), |split| split.sides[1].clone())
}

fn has_one_outcome(failures: &Failures, cases: &[&Case]) -> bool {
    let first = outcome(failures, cases[0]);
    cases.iter().all(|case| outcome(failures, case) == first)
}

pub(super) fn divide<'a>(failures: &Failures, cases: Vec<&'a Case>) -> Vec<Group<'a>> {
    if has_one_outcome(failures, &cases) {
        return vec![(Vec::new(), cases)];
    }
    // A name is a rule only for a node that stands for no other.
    let unique = failures.classes.iter().filter(|class| class.len() == 1);
    let unique = unique.filter(|_| failures.has_all_nodes && failures.has_all_splits);
    let unique = unique.map(|class| class[0]);
    let properties = unique
        .clone()
        .map(Property::Has)
        .chain([Property::Votes, Property::Nodes]);
    let properties = properties
        .chain((0..8).map(Property::HasLink))
        .chain(unique.map(Property::BeginsWith));
    let divisions = properties.map(|property| by(failures, property, &cases));
    let undecided = |groups: &[(Rule, Vec<&Case>)]| {
        let mixed = groups
            .iter()
            .filter(|(_, cases)| !has_one_outcome(failures, cases));
        mixed.map(|(_, cases)| cases.len()).sum::<usize>()
    };
    let best = divisions
        .filter(|groups| groups.len() > 1)
        .min_by_key(|groups| (undecided(groups), groups.len()));
    let Some(best) = best else {
        let (property, range) = (Property::Identity, (0, 0));
        return cases
            .into_iter()
            .map(|case| (vec![Rule { property, range }], vec![case]))
            .collect();
    };
    let inner = |(rule, cases)| {
        let groups = divide(failures, cases).into_iter();
        groups.map(move |(rules, cases)| ([vec![rule], rules].concat(), cases))
    };
    best.into_iter().flat_map(inner).collect()
}

/// Groups by the values of a property; neighbors with the same outcome are one group.
fn by<'a>(
    failures: &Failures,
    property: Property,
    cases: &[&'a Case],
) -> Vec<(Rule, Vec<&'a Case>)> {
    let mut values: BTreeMap<u64, Vec<&Case>> = BTreeMap::new();
    for case in cases {
        let nodes = nodes(failures, case);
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

/// A label such as `2 nodes` with the rules of a group.
pub(super) fn describe(failures: &Failures, label: &str, (rules, cases): &Group<'_>) -> String {
    let (mut label, mut phrases) = (label.to_owned(), Vec::new());
    let named = |value| {
        let node = |rule: &Rule| match rule.property {
            Property::Has(node) if rule.range.0 == value => Some(node),
            _ => None,
        };
        Vec::from_iter(rules.iter().filter_map(node))
    };
    let (with, without) = (named(1), named(0));
    let side = split(failures, cases[0]).map(|split| match split.kind {
        Kind::Uneven(_) => "the smaller side",
        _ => "the other side",
    });
    let list = |nodes: &[u32], conjunction| names(failures, nodes, conjunction);
    let first = lost(cases[0]);
    let is_unique = |node: &u32| failures.classes.contains(&vec![*node]);
    let is_one_set = side.is_none()
        && !(with.is_empty() && without.is_empty())
        && first.iter().all(is_unique)
        && cases
            .iter()
            .all(|case| lost(case).iter().all(|node| first.contains(node)));
    if is_one_set {
        label = label.replace(&plural(first.len(), "node"), &list(&first, "and"));
    } else {
        let (has, lacks) = if side.is_some() {
            ("with", "without")
        } else {
            ("including", "other than")
        };
        phrases.extend((!with.is_empty()).then(|| format!("{has} {}", list(&with, "and"))));
        phrases.extend((!without.is_empty()).then(|| format!("{lacks} {}", list(&without, "or"))));
    }
    for Rule {
        property,
        range: (low, high),
    } in rules
    {
        let amount = |of| {
            if low == high {
                plural(low, of)
            } else {
                format!("{low} to {high} {of}s")
            }
        };
        let not = if *low == 0 { "not " } else { "" };
        phrases.push(match property {
            Property::Has(_) => continue,
            Property::Votes => format!("with {}", amount("vote")),
            Property::Nodes => format!("of {}", amount("node")),
            Property::HasLink(link) => format!("{not}link {link}"),
            Property::BeginsWith(node) => format!("{not}{} first", name(failures, *node)),
            Property::Identity => format!("namely {}", list(&nodes(failures, cases[0]), "and")),
        });
    }
    match (side, phrases.join(", ")) {
        _ if phrases.is_empty() => label,
        (Some(side), phrases) => format!("{label}, {side} {phrases}"),
        (None, phrases) => {
            let nodes = plural(first.len(), "node");
            match label.contains(&nodes) && !phrases.contains("link ") {
                true => label.replace(&nodes, &format!("{nodes} {phrases}")),
                false => format!("{label} ({phrases})"),
            }
        }
    }
}
