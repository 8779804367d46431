//! Says in a few sentences which failures a cluster survives.
//!
//! `quorate check` prints these sentences above the table, each with a mark for its [`Sign`]:
//!
//! ```text
//!   4 nodes, 4 votes; quorum is 3
//! + survives any 1 node
//! ! a split 2 | 2 stops the whole cluster
//! ```
//!
//! One bad case proves a weakness, but a promise such as "any split keeps the larger side" needs
//! all cases. So the promises about splits are left out if only some splits were simulated.

use std::collections::BTreeMap;

use quorate_conf::{ClusterConfig, quorum_config};
use quorate_timeline::text::plural;
use serde::Serialize;

use super::outcome::{Effect, FailureKind, Favored, keeps_first_side};
use super::outcome::{always_quorate, kinds, lost, name, names, outcome, seconds, split, votes};
use crate::failures::{Case, ColdStart, Failures, SimulatedFailure};

/// Whether a sentence is good, bad or uncertain for the cluster. The report marks it accordingly
/// with `+`, `!` or `?`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Sign {
    /// The sentence is neither good nor bad for the cluster, and gets no mark.
    Fact,
    /// The cluster, or one side of it, keeps working.
    Survives,
    /// The cluster stops or has two quorate sides, or a part of the cluster does not work.
    Weakness,
    /// The outcome depends on something that corosync.conf does not say.
    Depends,
    /// Quorate has not simulated the case that the sentence describes.
    NotSimulated,
}

/// A sentence of the report about a cluster or an edit.
#[derive(Clone, Debug, Serialize)]
pub struct Statement {
    pub sign: Sign,
    pub text: String,
}

struct Summary<'a> {
    failures: &'a Failures,
    statements: Vec<Statement>,
}

/// Returns the sentences of the summary. `token` is the sentence that explains the token timeout,
/// and is included as it is.
pub(crate) fn summary(
    config: &ClusterConfig,
    failures: &Failures,
    token: String,
) -> Vec<Statement> {
    let mut summary = Summary {
        failures,
        statements: Vec::new(),
    };
    summary.add_overview(config);
    // The first case has no failure. Further failures matter only if the cluster works in that
    // case.
    match failures.cases.first().map(Effect::of) {
        None => {}
        Some(Effect::Stop) if !failures.down.is_empty() => {
            summary.add(Sign::Weakness, "the cluster has no quorum now")
        }
        Some(Effect::Stop) => summary.add(Sign::Weakness, "the cluster never becomes quorate"),
        Some(Effect::SplitBrain) => {
            summary.add(Sign::Weakness, "SEVERAL parts are quorate from the start")
        }
        Some(_) if failures.classes.concat().len() < 2 => {
            let which = if failures.down.is_empty() {
                "only"
            } else {
                "last running"
            };
            summary.add(
                Sign::Weakness,
                format!("the loss of the {which} node stops the cluster"),
            );
            if !failures.down.is_empty() {
                summary.add_device(config);
            }
        }
        Some(_) => {
            summary.add_nodes();
            summary.add_splits(config);
            summary.add_links();
            summary.add_device(config);
        }
    }
    let has_quorum = failures
        .cases
        .first()
        .is_some_and(|case| Effect::of(case) != Effect::Stop);
    if has_quorum && failures.is_restart_fatal {
        summary.add_restart(config);
    }
    if let Some(start) = &failures.cold_start {
        summary.add_cold_start(config, start);
    }
    summary.add(Sign::Fact, token);
    for what in &failures.not_simulated {
        summary.add(Sign::NotSimulated, format!("not simulated: {what}"));
    }
    summary.statements
}

/// Returns the most severe effect on quorum among `cases`.
fn worst(cases: &[&Case]) -> Option<Effect> {
    cases.iter().map(|case| Effect::of(case)).max()
}

impl<'a> Summary<'a> {
    fn add(&mut self, sign: Sign, text: impl Into<String>) {
        let text = text.into();
        self.statements.push(Statement { sign, text });
    }

    /// Returns the cases whose failures are of exactly the `wanted` kinds, in that order.
    fn select(&self, wanted: &[FailureKind]) -> Vec<&'a Case> {
        let cases = self.failures.cases.iter();
        cases
            .filter(|case| kinds(self.failures, case) == wanted)
            .collect()
    }

    /// Describes the cluster before any simulated failure: what is down, the votes and the quorum,
    /// and the nodes or device that do not work.
    fn add_overview(&mut self, config: &ClusterConfig) {
        // Name the parts that `--down` has taken away, because all later figures are without them.
        let Failures { nodes, quorum, .. } = self.failures;
        let down = &self.failures.down;
        if !down.is_empty() {
            let down = crate::down::describe(config, down);
            self.add(
                Sign::Fact,
                format!("already down: {down}; every failure below comes on top of that"),
            );
        }
        // State the numbers of nodes and votes, and the quorum.
        let running = nodes.len() - down.iter().filter(|failure| failure.is_node()).count();
        let device = match self.failures.device_votes {
            0 => String::new(),
            votes => format!(", {votes} of them from the quorum device"),
        };
        let total = plural(self.failures.votes, "vote");
        self.add(
            Sign::Fact,
            format!(
                "{}, {total}{device}; quorum is {quorum}",
                plural(running, "node")
            ),
        );
        self.add_unequal_votes();
        // Warn about the nodes and the quorum device that the file configures, but that do not
        // work.
        for node in nodes.iter().filter(|node| !node.joins) {
            let name = name(self.failures, node.id);
            let text = format!(
                "node {} ({name}) does not join; the figures are for the other nodes",
                node.id
            );
            self.add(Sign::Weakness, text);
        }
        if self.failures.device_votes == 0 && config.has_device() {
            self.add(
                Sign::Weakness,
                "the quorum device does not work; the figures are without its votes",
            );
        }
    }

    /// Says how the votes are distributed, unless all nodes have the same number of votes.
    fn add_unequal_votes(&mut self) {
        let mut by_votes: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
        for node in &self.failures.nodes {
            by_votes.entry(node.votes).or_default().push(node.id);
        }
        let have = |(votes, ids): (&u32, &Vec<u32>)| {
            format!(
                "{} for {}",
                plural(votes, "vote"),
                names(self.failures, ids, "and")
            )
        };
        // With five or more different numbers of votes, state only their range.
        let shares = match Vec::from_iter(by_votes.keys())[..] {
            [] | [_] => None,
            [least, _, _, _, .., most] => Some(format!("a node has {least} to {most} votes")),
            _ => Some(Vec::from_iter(by_votes.iter().rev().map(have)).join("; ")),
        };
        if let Some(shares) = shares {
            self.add(
                Sign::Fact,
                format!("{shares}; the larger side of a split is the one with more votes"),
            );
        }
    }

    /// Returns a sentence that names the nodes whose loss stops the cluster in `cases`, if there
    /// are any.
    fn fatal(&self, cases: &[&Case]) -> Option<String> {
        let stops = Vec::from_iter(cases.iter().filter(|case| Effect::of(case) == Effect::Stop));
        let nodes = Vec::from_iter(stops.iter().flat_map(|case| lost(case)));
        let mut classes = self.failures.classes.clone();
        classes.retain(|class| nodes.contains(&class[0]));
        let which = match stops.len() {
            0 => return None,
            stops if stops == cases.len() => "any node".to_owned(),
            _ => names(self.failures, &classes.concat(), "or"),
        };
        Some(format!("the loss of {which} stops the cluster"))
    }

    /// Warns that the running nodes would not regain quorum after a restart, while the parts that
    /// `--down` names are missing. That happens because `two_node` implies `wait_for_all`, and
    /// because a restart undoes what `last_man_standing` has done.
    fn add_restart(&mut self, config: &ClusterConfig) {
        let who = match self.failures.classes.concat()[..] {
            [node] => name(self.failures, node),
            _ => "all running nodes".to_owned(),
        };
        let down = crate::down::describe(config, &self.failures.down);
        self.add(Sign::Weakness, format!("after a reboot of {who}, or a restart of corosync there, the cluster has no quorum without {down}"));
    }

    /// Says which nodes must boot before the cluster has quorum, after all nodes were down.
    fn add_cold_start(&mut self, config: &ClusterConfig, start: &ColdStart) {
        let count = self.failures.classes.concat().len();
        let fewest = names(self.failures, &start.fewest, "and");
        let essential = names(self.failures, &start.essential, "and");
        let any = format!("any {} of the {count} nodes", start.any);
        let who = match start.essential.len() {
            0 => any,
            2 if count == 2 => "both nodes".to_owned(),
            all if all == count => format!("all {count} nodes"),
            _ if start.essential == start.fewest => essential,
            _ => format!(
                "at least {} nodes, including {essential},",
                start.fewest.len()
            ),
        };
        let mut text = format!("for a cold start, {who} must boot");
        text += match quorum_config(config.keys()).wait_for_all {
            _ if self.failures.device_votes > 0 => ", if the quorum device's server is running",
            _ if start.essential.len() < count => "",
            Some(true) => ", because of wait_for_all",
            None if config.has_two_node() => ", because two_node implies wait_for_all",
            _ => "",
        };
        if start.essential.is_empty() && start.fewest.len() < start.any {
            text += &format!("; fewer can be enough, such as {fewest}");
        }
        self.add(Sign::Fact, text);
    }

    /// Says how many nodes may fail, and for how long the loss of a node stalls the cluster.
    fn add_nodes(&mut self) {
        let Some(survives) = &self.failures.survives else {
            return;
        };
        let ones = self.select(&[FailureKind::Node]);
        let at_once = survives.at_once.nodes;
        let any = format!("survives any {}", plural(at_once, "node"));
        let in_turn = survives.one_after_another.as_ref().map(|limit| limit.nodes);
        match (self.fatal(&ones), in_turn) {
            (Some(fatal), _) => self.add(Sign::Weakness, fatal),
            (_, Some(1)) if at_once == 1 => self.add(Sign::Survives, any),
            (_, Some(in_turn)) if in_turn == at_once => {
                self.add(Sign::Survives, any + ", at once or one after another")
            }
            (_, Some(in_turn)) => self.add(
                Sign::Survives,
                format!("{any} at once, and any {in_turn} one after another"),
            ),
            (_, None) => self.add(Sign::Survives, any + " at once"),
        }
        if let Some(stall) = ones.iter().filter_map(|case| case.stall_ms).max() {
            self.add(
                Sign::Fact,
                format!(
                    "the loss of a node stalls the cluster for about {}",
                    seconds(stall)
                ),
            );
        }
    }

    /// Says which side keeps quorum if the network splits, and how that depends on the quorum
    /// device's server and heuristics.
    fn add_splits(&mut self, config: &ClusterConfig) {
        let failures = self.failures;
        let device = if failures.device_votes > 0 {
            config.device()
        } else {
            None
        };
        // A promise needs this condition if the device's server is outside the cluster.
        let premise = match device {
            Some(device) if device.server.is_none() => ", if both sides reach the server",
            _ => "",
        };
        let halves = self.select(&[FailureKind::Halves(Favored::Neither)]);
        self.add_halves(&halves, premise);
        let uneven = self.select(&[FailureKind::Uneven(Favored::Neither)]);
        // The uneven splits in which only the larger (0) or only the smaller side (1) reaches the
        // server.
        let at_sites = [0, 1]
            .map(|side| self.select(&[FailureKind::Uneven(Favored::Server(side))]))
            .concat();
        let keeps_larger =
            |cases: &[&Case]| cases.iter().all(|case| keeps_first_side(failures, case));
        // The server's location is worth a mention only if it can change which side wins.
        let premise = if keeps_larger(&at_sites) { "" } else { premise };
        let any = if halves.is_empty() {
            "any split"
        } else {
            "any other split"
        };
        match worst(&uneven) {
            Some(Effect::SplitBrain) => self.add(
                Sign::Weakness,
                "an uneven split can leave TWO quorate sides",
            ),
            Some(Effect::Stop) => {
                self.add(Sign::Weakness, "an uneven split can stop the whole cluster")
            }
            Some(_) if failures.has_all_splits => {
                let side = if keeps_larger(&uneven) {
                    "the larger side"
                } else {
                    "one side"
                };
                self.add(Sign::Survives, format!("{any} keeps {side}{premise}"));
            }
            _ => {}
        }
        // Warn if the location of the server decides which side of a split keeps quorum.
        let halves = self.select(&[FailureKind::Halves(Favored::Server(0))]);
        let needs_server = |case: &&Case| keeps_first_side(failures, case);
        if halves.iter().any(needs_server) || !keeps_larger(&at_sites) && keeps_larger(&uneven) {
            let text = "if the server stands at one of two sites, the loss of that site can stop the cluster";
            self.add(Sign::Depends, text);
        }
        if device.is_some_and(|device| device.has_heuristics) {
            let text = "these statements hold while the heuristics pass on all nodes; the table has the other cases";
            self.add(Sign::Depends, text);
        }
    }

    /// Says what happens in `halves`, the splits into two sides with equal votes. `premise` is
    /// appended if one side survives, to say under which condition.
    fn add_halves(&mut self, halves: &[&Case], premise: &str) {
        let failures = self.failures;
        let Some(first) = halves.first().and_then(|case| split(failures, case)) else {
            return;
        };
        let half = votes(failures, &first.sides[0]);
        let has_one_vote_each = failures.nodes.iter().all(|node| node.votes == 1);
        let unit = if has_one_vote_each { "" } else { " votes" };
        let worst = worst(halves);
        let all_agree = halves.iter().all(|case| Some(Effect::of(case)) == worst);
        let (sign, text) = match (worst, always_quorate(failures, halves)) {
            (Some(Effect::SplitBrain), _) => {
                (Sign::Weakness, "can leave TWO quorate sides".to_owned())
            }
            (Some(Effect::Stop), _) if all_agree => {
                (Sign::Weakness, "stops the whole cluster".to_owned())
            }
            (Some(Effect::Stop), _) => (Sign::Weakness, "can stop the whole cluster".to_owned()),
            (_, Some(node)) => (
                Sign::Survives,
                format!("keeps the side with {}{premise}", name(failures, node)),
            ),
            (_, None) => (Sign::Survives, format!("keeps one side{premise}")),
        };
        if sign == Sign::Weakness || failures.has_all_splits {
            self.add(sign, format!("a split {half} | {half}{unit} {text}"));
        }
    }

    /// Says how many links may fail, or which link the cluster cannot do without.
    fn add_links(&mut self) {
        let links = self.select(&[FailureKind::Link]);
        let has_several = self.failures.links.len() > 1;
        let is_whole = |case: &&Case| case.quorate == self.failures.cases[0].quorate;
        if has_several && links.len() == self.failures.links.len() && links.iter().all(is_whole) {
            let links = plural(self.failures.survives_links.max(1), "link");
            self.add(Sign::Survives, format!("survives any {links}"));
        }
        for case in links.into_iter().filter(|case| !is_whole(case)) {
            let link = match case.failures[..] {
                [SimulatedFailure::Link(link)] if has_several => format!("link {link}"),
                _ => "the only link".to_owned(),
            };
            let effect = match Effect::of(case) {
                Effect::SplitBrain => "leaves SEVERAL quorate sides".to_owned(),
                Effect::Stop => "stops the cluster".to_owned(),
                _ => format!("leaves at most {} quorate", outcome(self.failures, case)[0]),
            };
            self.add(Sign::Weakness, format!("the loss of {link} {effect}"));
        }
    }

    /// Says what the cluster survives while the quorum device is lost, and what the simulation
    /// assumes about the device.
    fn add_device(&mut self, config: &ClusterConfig) {
        let Some(effect) = worst(&self.select(&[FailureKind::Device])) else {
            return;
        };
        let (sign, then) = match self.fatal(&self.select(&[FailureKind::Device, FailureKind::Node]))
        {
            _ if effect == Effect::Stop => (Sign::Weakness, "the cluster stops".to_owned()),
            Some(fatal) => (Sign::Weakness, fatal),
            None => {
                let nodes = self.failures.survives_without_device.unwrap_or(1);
                (
                    Sign::Survives,
                    format!("survives any {}", plural(nodes, "node")),
                )
            }
        };
        self.add(sign, format!("without the quorum device, {then}"));
        if config
            .device()
            .is_some_and(|device| device.server.is_none())
        {
            let text = "unless a row says otherwise, the server accepts the nodes, and they reach it outside of the cluster's links";
            self.add(Sign::Depends, text);
        }
        let text = "both sides of a split can be quorate for some seconds if the winner's corosync-qdevice dies, \
            or if the server has just returned; only fencing covers that";
        self.add(Sign::Depends, text);
    }
}
