//! Groups simulated failures with the same effect into rows of a table.

use std::collections::BTreeMap;

use quorate_conf::Device;
use quorate_timeline::text::plural;
use serde::Serialize;

use super::outcome::{Effect, Favored, Kind, always_quorate, is_decided_tie, kinds, name, outcome};
use super::decision_tree::{describe, divide};
use crate::failures::{Case, Failures, Limit, SimulatedFailure};

/// Failures of one kind with the same effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Row {
    pub failure: String,
    /// The nodes that are quorate, and those that run without quorum.
    pub quorate: String,
    pub inquorate: String,
    pub effect: Effect,
    /// The longest of its cases.
    pub stall_ms: Option<u64>,
    /// One of its cases.
    pub case: Case,
}

struct Table<'a> {
    failures: &'a Failures,
    /// Whether the file leaves open where the quorum device's server stands.
    has_remote_server: bool,
    rows: Vec<Row>,
}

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
    // By the kinds without their order.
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
    fn label(&self, kind: Kind) -> String {
        let (split, favored) = match kind {
            Kind::Node => return "1 node".to_owned(),
            Kind::Link if self.failures.links.len() > 1 => return "1 link".to_owned(),
            Kind::Link => return "the only link".to_owned(),
            Kind::Device => return "the quorum device".to_owned(),
            Kind::Uneven(favored) => ("uneven split", favored),
            Kind::Halves(Favored::Server(_)) => {
                return "split into halves, server at either side".to_owned();
            }
            Kind::Halves(Favored::Heuristics(_)) => {
                return "split into halves, heuristics fail on one side".to_owned();
            }
            Kind::Halves(favored) => ("split into halves", favored),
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

    fn add_kind(&mut self, kinds: &[Kind], mut cases: Vec<&Case>) {
        let labels = |table: &Self, kinds: &[Kind]| {
            Vec::from_iter(kinds.iter().map(|kind| table.label(*kind)))
        };
        let label = match kinds {
            [Kind::Node, Kind::Node] => "2 nodes".to_owned(),
            [Kind::Link, Kind::Link] => "2 links".to_owned(),
            _ => labels(self, kinds).join(" and "),
        };
        if !self.order_matters(&cases) {
            cases.sort_by_key(|case| !case.at_once);
            return self.add_rows(&label, cases);
        }
        let mut orders: BTreeMap<Option<Vec<Kind>>, Vec<&Case>> = BTreeMap::new();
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

    fn order_matters(&self, cases: &[&Case]) -> bool {
        let mut outcomes = BTreeMap::new();
        cases.iter().any(|case| {
            let (mut set, own) = (case.failures.clone(), outcome(self.failures, case));
            set.sort();
            *outcomes.entry(set).or_insert(own.clone()) != own
        })
    }

    fn add_rows(&mut self, label: &str, cases: Vec<&Case>) {
        let loses_node = |case: &&Case| case.failures.iter().any(SimulatedFailure::is_node);
        let loses_link = |case: &&Case| case.failures.iter().any(SimulatedFailure::is_link);
        let lacks_links = !self.failures.has_all_links;
        let is_complete = !(lacks_links && cases.iter().any(loses_link))
            && (self.failures.has_all_nodes || !cases.iter().any(loses_node));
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
            let is_any = is_complete && group.0.is_empty() && label.starts_with(['1', '2']);
            let any = if is_any { "any " } else { "" };
            self.add(
                format!("{any}{}", describe(self.failures, label, &group)),
                &group.1,
            );
        }
    }

    /// The rows for more than two nodes.
    fn add_limit(&mut self, limit: &Limit, how: &str) {
        let is_new = |case: &&Case| case.failures.len() > 2;
        if let Some(case) = limit.survived.as_ref().filter(is_new) {
            self.add(
                format!("any {} {how}", plural(limit.nodes, "node")),
                &[case],
            );
        }
        if let Some(case) = limit.fatal.as_ref().filter(is_new) {
            self.add(
                format!("the worst {} nodes {how}", limit.nodes + 1),
                &[case],
            );
        }
    }

    fn add(&mut self, failure: String, cases: &[&Case]) {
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
