//! Groups simulated failures into the rows of the table that `quorate check` prints.
//!
//! A cluster has hundreds of cases, and the table should have a row only for each difference that
//! matters. The cases are first grouped by the kinds of their failures, such as "1 node and 1
//! link". A group is divided by the order of the failures if that order changes an outcome, and
//! then by a [decision tree](super::decision_tree) until all cases of a row have the same outcome.

use std::collections::BTreeMap;

use quorate_conf::Device;
use quorate_timeline::text::plural;
use serde::Serialize;

use super::decision_tree::{describe, divide};
use super::outcome::{
    Effect, FailureKind, Favored, always_quorate, is_decided_tie, kinds, name, outcome,
};
use crate::failures::{Case, Failures, Limit, SimulatedFailure};

/// A row of the table of failures, which stands for cases of one kind that have the same outcome.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Row {
    /// The failure, such as `any 1 node`.
    pub failure: String,
    /// The nodes that are quorate afterwards, such as `the larger side`.
    pub quorate: String,
    /// The nodes that run without quorum afterwards.
    pub inquorate: String,
    pub effect: Effect,
    /// The longest time without message delivery among the row's cases.
    pub stall_ms: Option<u64>,
    /// One of the row's cases, as an example from which `--scenarios` writes a scenario.
    pub case: Case,
}

struct Table<'a> {
    failures: &'a Failures,
    /// Whether the quorum device's server runs outside the cluster. corosync.conf then does not say
    /// which side of a split reaches the server, so the rows state their assumption.
    has_remote_server: bool,
    rows: Vec<Row>,
}

/// Returns the rows of the table of failures. A cluster with a single node has no table.
pub(crate) fn rows(failures: &Failures, device: Option<Device>) -> Vec<Row> {
    let mut table = Table {
        failures,
        has_remote_server: failures.device_votes > 0
            && device.is_some_and(|device| device.server.is_none()),
        rows: Vec::new(),
    };
    if failures.nodes.len() < 2 {
        return table.rows;
    }
    // Group the cases by the kinds of their failures, regardless of order. Single failures come
    // first. The first case has no failure, and a case in which no node runs needs no row.
    let mut groups: BTreeMap<_, Vec<&Case>> = BTreeMap::new();
    let runs = |case: &&Case| !case.quorate.is_empty() || !case.inquorate.is_empty();
    for case in failures.cases.iter().skip(1).filter(runs) {
        let mut kinds = kinds(failures, case);
        kinds.sort_unstable();
        groups.entry((kinds.len(), kinds)).or_default().push(case);
    }
    for ((_, kinds), cases) in groups {
        table.add_kind(&kinds, cases);
    }
    if let Some(survives) = &failures.survives {
        let in_turn = survives.one_after_another.as_ref();
        table.add_limit(&survives.at_once, "at once");
        if let Some(limit) = in_turn.filter(|limit| limit.nodes != survives.at_once.nodes) {
            table.add_limit(limit, "one after another");
        }
    }
    table.rows
}

impl Table<'_> {
    /// Returns the words for one kind of failure, such as `1 node` or `uneven split`.
    fn label(&self, kind: FailureKind) -> String {
        let (split, favored) = match kind {
            FailureKind::Node => return "1 node".to_owned(),
            FailureKind::Link if self.failures.links.len() > 1 => return "1 link".to_owned(),
            FailureKind::Link => return "the only link".to_owned(),
            FailureKind::Device => return "the quorum device".to_owned(),
            FailureKind::Uneven(favored) => ("uneven split", favored),
            FailureKind::Halves(Favored::Server(_)) => {
                return "split into halves, server at either side".to_owned();
            }
            FailureKind::Halves(Favored::Heuristics(_)) => {
                return "split into halves, heuristics fail on one side".to_owned();
            }
            FailureKind::Halves(favored) => ("split into halves", favored),
        };
        let sides = ["larger", "smaller"];
        match favored {
            Favored::Neither if self.has_remote_server => {
                format!("{split}, server at a third site")
            }
            Favored::Neither => split.to_owned(),
            Favored::Server(side) => format!("{split}, server at the {} side", sides[side]),
            Favored::Heuristics(side) => {
                format!("{split}, heuristics fail on the {} side", sides[1 - side])
            }
        }
    }

    /// Adds the rows for one combination of `kinds`, such as a node and a link. Each order of the
    /// failures gets its own rows only if the order changes an outcome.
    fn add_kind(&mut self, kinds: &[FailureKind], mut cases: Vec<&Case>) {
        let labels = |table: &Self, kinds: &[FailureKind]| {
            Vec::from_iter(kinds.iter().map(|kind| table.label(*kind)))
        };
        let label = match kinds {
            [FailureKind::Node, FailureKind::Node] => "2 nodes".to_owned(),
            [FailureKind::Link, FailureKind::Link] => "2 links".to_owned(),
            _ => labels(self, kinds).join(" and "),
        };
        if !self.order_matters(&cases) {
            // Put simultaneous failures first, because a row's first case is its example.
            cases.sort_by_key(|case| !case.at_once);
            return self.add_rows(&label, cases);
        }
        // The key is the order of the kinds, or `None` for failures at once.
        let mut orders: BTreeMap<Option<Vec<FailureKind>>, Vec<&Case>> = BTreeMap::new();
        for case in cases {
            let order = (!case.at_once).then(|| super::outcome::kinds(self.failures, case));
            orders.entry(order).or_default().push(case);
        }
        for (order, cases) in orders {
            let label = match order {
                None => format!("{label} at once"),
                Some(order) if order[0] == order[1] => format!("{label} one after another"),
                Some(order) => labels(self, &order).join(", then "),
            };
            self.add_rows(&label, cases);
        }
    }

    /// Returns whether any two cases have the same failures, in another order or timing, and yet
    /// different outcomes.
    fn order_matters(&self, cases: &[&Case]) -> bool {
        let mut outcomes = BTreeMap::new();
        cases.iter().any(|case| {
            let own = outcome(self.failures, case);
            let mut set = case.failures.clone();
            set.sort();
            // Remember the first outcome for each set of failures, and compare later outcomes with
            // it.
            *outcomes.entry(set).or_insert(own.clone()) != own
        })
    }

    /// Adds a row for each group into which the decision tree divides `cases`, which `label` names,
    /// as in `2 nodes`. A row begins with "any" only if all cases have one outcome, and no failure
    /// of that kind was left out of the simulation.
    fn add_rows(&mut self, label: &str, cases: Vec<&Case>) {
        let loses_node = |case: &&Case| case.failures.iter().any(SimulatedFailure::is_node);
        let loses_link = |case: &&Case| case.failures.iter().any(SimulatedFailure::is_link);
        let lacks_links = !self.failures.has_all_links;
        let is_complete = !(lacks_links && cases.iter().any(loses_link))
            && (self.failures.has_all_nodes || !cases.iter().any(loses_node));
        // If the same link fails in all cases, the label names that link.
        let mut links = self.failures.links.iter();
        let in_all = links.find(|link| {
            cases
                .iter()
                .all(|case| case.failures.contains(&SimulatedFailure::Link(**link)))
        });
        let label = &in_all.map_or(label.to_owned(), |link| {
            label.replace("1 link", &format!("link {link}"))
        });
        for group in divide(self.failures, cases) {
            let (rules, cases) = &group;
            // Only a label that begins with a count, such as `1 node`, can follow "any".
            let is_any = is_complete && rules.is_empty() && label.starts_with(['1', '2']);
            let any = if is_any { "any " } else { "" };
            self.add_row(
                format!("{any}{}", describe(self.failures, label, &group)),
                cases,
            );
        }
    }

    /// Adds rows such as `any 3 nodes at once`, which the cluster survives, and
    /// `the worst 4 nodes at once`, which stop it. Losses of one or two nodes are skipped, because
    /// they have rows already. `how` is `at once` or `one after another`.
    fn add_limit(&mut self, limit: &Limit, how: &str) {
        let is_new = |case: &&Case| case.failures.len() > 2;
        if let Some(case) = limit.survived.as_ref().filter(is_new) {
            self.add_row(
                format!("any {} {how}", plural(limit.nodes, "node")),
                &[case],
            );
        }
        if let Some(case) = limit.fatal.as_ref().filter(is_new) {
            self.add_row(
                format!("the worst {} nodes {how}", limit.nodes + 1),
                &[case],
            );
        }
    }

    /// Adds one row, with the label `failure`, for `cases` that have the same outcome. If they are
    /// splits into halves that the same node's side always wins, the row names that node.
    fn add_row(&mut self, failure: String, cases: &[&Case]) {
        let [mut quorate, inquorate] = outcome(self.failures, cases[0]);
        match always_quorate(self.failures, cases) {
            Some(node) if is_decided_tie(self.failures, cases[0]) => {
                quorate = format!("the side with {}", name(self.failures, node))
            }
            _ => {}
        }
        self.rows.push(Row {
            failure,
            quorate,
            inquorate,
            effect: Effect::of(cases[0]),
            stall_ms: cases.iter().map(|case| case.stall_ms).max().flatten(),
            case: cases[0].clone(),
        });
    }
}
