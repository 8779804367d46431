//! The decisions of `corosync-qnetd` 3.0, which `corosync-qdevice` follows on every node.
//!
//! The server only sees what the devices report: the ring and the members of their node, and that a
//! connection has ended. It waits until the reports of all connected nodes fit together.

use quorate_conf::{Keys, is_on, quorum_config};
use quorate_engine::{NodeId, RingId};

/// `quorum.device.net.algorithm`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Algorithm {
    /// The part with more than half of the nodes, or one of two halves.
    Ffsplit,
    /// The largest part, down to a single node.
    Lms,
}

/// `quorum.device.net.tie_breaker`: the node whose part wins among equal ones.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum TieBreaker {
    Lowest,
    Highest,
    Node(NodeId),
}

/// The last decision for a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Decision {
    New,
    Waits,
    Votes(bool),
}

/// What the server knows of a connected node.
#[derive(Clone, Debug)]
struct Report {
    node: NodeId,
    /// `nodelist` in the node's corosync.conf.
    configured: Vec<NodeId>,
    ring: RingId,
    members: Vec<NodeId>,
    /// Whether its heuristics pass, or it has none. The score of a part is proportional to the
    /// number of these nodes.
    passes: bool,
    decision: Decision,
}

/// New votes of the devices on these nodes.
pub(super) type Votes = Vec<(NodeId, bool)>;

/// A running `corosync-qnetd` for one cluster.
#[derive(Clone, Debug)]
pub(super) struct Qnetd {
    pub(super) algorithm: Algorithm,
    tie_breaker: TieBreaker,
    keeps_active_partition: bool,
    /// In the order of their connections.
    reports: Vec<Report>,
    /// The part that ffsplit selected last.
    quorate_part: Vec<NodeId>,
}

impl Qnetd {
    /// Reads `quorum.device.net`. Returns `None` without a device that `corosync-qdevice` can run.
    pub(super) fn new(keys: &Keys) -> Option<Self> {
        let net = |name: &str| keys.str(&format!("quorum.device.net.{name}"));
        if keys.str("quorum.device.model") != Some("net") || net("host").is_none() {
            return None;
        }
        let algorithm = match net("algorithm") {
            None | Some("ffsplit") if !suits_ffsplit(keys) => return None,
            None | Some("ffsplit") => Algorithm::Ffsplit,
            Some("lms" | "2nodelms") => Algorithm::Lms,
            Some(_) => return None,
        };
        let tie_breaker = match net("tie_breaker") {
            None | Some("lowest") => TieBreaker::Lowest,
            Some("highest") => TieBreaker::Highest,
            Some(id) => TieBreaker::Node(NodeId(id.parse().ok()?)),
        };
        let is_off = |text: &str| is_on(text) == Some(false);
        Some(Qnetd {
            algorithm,
            tie_breaker,
            keeps_active_partition: !net("keep_active_partition_tie_breaker").is_some_and(is_off),
            reports: Vec::new(),
            quorate_part: Vec::new(),
        })
    }

    /// A device reports a new ring of its node.
    pub(super) fn membership(
        &mut self,
        node: NodeId,
        configured: Vec<NodeId>,
        ring: RingId,
        members: Vec<NodeId>,
        passes: bool,
    ) -> Votes {
        let position = self.reports.iter().position(|report| report.node == node);
        let index = position.unwrap_or_else(|| {
            self.reports.push(Report {
                node,
                configured: Vec::new(),
                // A device names its ring in its first message.
                ring,
                members: Vec::new(),
                passes,
                decision: Decision::New,
            });
            self.reports.len() - 1
        });
        // lms decides before it stores the report, ffsplit afterwards.
        let mut votes = match self.algorithm {
            Algorithm::Lms => self.lms(index, ring),
            Algorithm::Ffsplit => Votes::new(),
        };
        let report = &mut self.reports[index];
        report.configured = configured;
        report.ring = ring;
        report.members = members;
        report.passes = passes;
        match self.algorithm {
            Algorithm::Lms => votes.extend(self.decide_waiting()),
            Algorithm::Ffsplit => votes = self.ffsplit(),
        }
        votes
    }

    /// A device reports its node list after a reload, which lms only notes.
    pub(super) fn node_list(&mut self, node: NodeId, configured: Vec<NodeId>) -> Votes {
        let is_outdated =
            |report: &&mut Report| report.node == node && report.configured != configured;
        let Some(report) = self.reports.iter_mut().find(is_outdated) else {
            return Votes::new();
        };
        report.configured = configured;
        match self.algorithm {
            Algorithm::Ffsplit => self.ffsplit(),
            Algorithm::Lms => Votes::new(),
        }
    }

    /// A device reports that its node has recalculated quorum.
    pub(super) fn quorum(&mut self, node: NodeId) -> Votes {
        let position = self.reports.iter().position(|report| report.node == node);
        match (self.algorithm, position) {
            (Algorithm::Lms, Some(index)) => self.lms(index, self.reports[index].ring),
            _ => Votes::new(),
        }
    }

    /// A device reports another result of its heuristics, which lms only notes.
    pub(super) fn heuristics(&mut self, node: NodeId, passes: bool) -> Votes {
        let Some(report) = self.reports.iter_mut().find(|report| report.node == node) else {
            return Votes::new();
        };
        report.passes = passes;
        match self.algorithm {
            Algorithm::Ffsplit => self.ffsplit(),
            Algorithm::Lms => Votes::new(),
        }
    }

    /// The connection of a device has ended.
    pub(super) fn disconnect(&mut self, node: NodeId) -> Votes {
        let before = self.reports.len();
        self.reports.retain(|report| report.node != node);
        match self.algorithm {
            _ if self.reports.len() == before => Votes::new(),
            Algorithm::Lms => self.decide_waiting(),
            Algorithm::Ffsplit => self.ffsplit(),
        }
    }

    fn report_of(&self, node: NodeId) -> Option<&Report> {
        self.reports.iter().find(|report| report.node == node)
    }

    /// Decides for all nodes, or for none while their reports do not fit together.
    fn ffsplit(&mut self) -> Votes {
        if !self.is_stable() {
            return Votes::new();
        }
        let mut best: Option<&Report> = None;
        for report in &self.reports {
            if self.is_better(report, best) {
                best = Some(report);
            }
        }
        self.quorate_part = best.map_or_else(Vec::new, |report| report.members.clone());
        let part = &self.quorate_part;
        let vote = |report: &Report| (report.node, part.contains(&report.node));
        self.reports.iter().map(vote).collect()
    }

    fn is_stable(&self) -> bool {
        let includes = |list: &[NodeId], other: &[NodeId]| other.iter().all(|n| list.contains(n));
        self.reports.iter().all(|one| {
            let same_list = |other: &Report| includes(&other.configured, &one.configured);
            let mut connected = one.members.iter().filter_map(|node| self.report_of(*node));
            self.reports.iter().all(same_list)
                && connected
                    .all(|other| other.ring == one.ring && includes(&other.members, &one.members))
        })
    }

    fn is_better(&self, one: &Report, best: Option<&Report>) -> bool {
        let (nodes, present) = (one.configured.len(), one.members.len());
        if nodes % 2 == 1 || present * 2 != nodes {
            return present > nodes / 2;
        }
        let Some(best) = best else {
            return true;
        };
        let was_active = |report: &Report| {
            self.keeps_active_partition && self.quorate_part.contains(&report.node)
        };
        let rank = |report: &Report| {
            let connected = report.members.iter().flat_map(|node| self.report_of(*node));
            let score = connected.clone().filter(|other| other.passes).count();
            (score, connected.count(), was_active(report))
        };
        match rank(one).cmp(&rank(best)) {
            std::cmp::Ordering::Equal => {
                let preferred = match self.tie_breaker {
                    TieBreaker::Lowest => one.configured.iter().min_by_key(|node| node.0).copied(),
                    TieBreaker::Highest => one.configured.iter().max_by_key(|node| node.0).copied(),
                    TieBreaker::Node(node) => Some(node),
                };
                preferred.is_some_and(|node| one.members.contains(&node))
            }
            order => order.is_gt(),
        }
    }

    /// Decides for the nodes that wait, as the server does every second.
    fn decide_waiting(&mut self) -> Votes {
        let mut votes = Votes::new();
        for index in 0..self.reports.len() {
            if self.reports[index].decision == Decision::Waits {
                votes.extend(self.lms(index, self.reports[index].ring));
            }
        }
        votes
    }

    /// Decides for one node, in this ring.
    fn lms(&mut self, index: usize, ring: RingId) -> Votes {
        let decision = self.lms_decision(index, ring);
        let report = &mut self.reports[index];
        match decision {
            // The refusal of a new node is not remembered.
            None => return vec![(report.node, false)],
            Some(decision) => report.decision = decision,
        }
        match report.decision {
            Decision::Votes(vote) => vec![(report.node, vote)],
            _ => Votes::new(),
        }
    }

    fn lms_decision(&self, index: usize, ring: RingId) -> Option<Decision> {
        let own = &self.reports[index];
        let is_together =
            |other: &Report| own.members.contains(&other.node) || other.members.contains(&own.node);
        let mut others = self.reports.iter().filter(|other| other.node != own.node);
        if others.any(|other| is_together(other) && other.ring != ring) {
            return Some(Decision::Waits);
        }
        // The rings and their numbers of connected nodes.
        let mut parts: Vec<(RingId, usize)> = Vec::new();
        for report in self.reports.iter().filter(|report| report.ring.seq != 0) {
            match parts.iter_mut().find(|(ring, _)| *ring == report.ring) {
                Some((_, count)) => *count += 1,
                None => parts.push((report.ring, 1)),
            }
        }
        match parts.len() {
            0 => return Some(Decision::Waits),
            1 => return Some(Decision::Votes(true)),
            _ => {}
        }
        let is_other_active =
            |other: &Report| other.ring != ring && other.decision == Decision::Votes(true);
        if own.decision == Decision::New && self.reports.iter().any(is_other_active) {
            return None;
        }
        let score = |ring: RingId| {
            self.reports
                .iter()
                .filter(|report| report.ring == ring && report.passes)
                .count()
        };
        let leader = only_highest(parts.iter().map(|(ring, _)| (*ring, score(*ring))));
        if let Some(leader) = leader.or_else(|| only_highest(parts.iter().copied())) {
            return Some(Decision::Votes(leader == ring));
        }
        let by_id = |report: &&Report| report.node.0;
        let deciding = match self.tie_breaker {
            TieBreaker::Lowest => self.reports.iter().min_by_key(by_id),
            TieBreaker::Highest => self.reports.iter().max_by_key(by_id),
            // Only this node itself gets the vote.
            TieBreaker::Node(node) => Some(own).filter(|own| own.node == node),
        };
        let vote = deciding.is_some_and(|report| report.node == own.node || report.ring == ring);
        Some(Decision::Votes(vote))
    }
}

/// With ffsplit, corosync-qdevice runs only if it and every node have one vote.
pub(super) fn suits_ffsplit(keys: &Keys) -> bool {
    let mut nodes = quorum_config(keys).nodelist.into_iter();
    keys.u32("quorum.device.votes") == Some(1)
        && nodes.all(|node| node.quorum_votes.unwrap_or(1) == 1)
}

/// The ring with the highest number, unless there is a tie.
fn only_highest(rings: impl Iterator<Item = (RingId, usize)> + Clone) -> Option<RingId> {
    let (ring, highest) = rings.clone().max_by_key(|(_, number)| *number)?;
    (rings.filter(|(_, number)| *number == highest).count() == 1).then_some(ring)
}
