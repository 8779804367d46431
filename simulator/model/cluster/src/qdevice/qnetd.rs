//! Decides which partition gets the quorum device's vote, as `corosync-qnetd` 3.0 does.
//!
//! The server cannot see the cluster's network. It knows only what each node's device reports: the
//! node's ring and members, and that a connection has ended. Reports arrive one by one, so the
//! server waits until the reports of all connected nodes fit together. Each method that takes a
//! report returns the votes that the server sends in response.
//!
//! There are two algorithms. *ffsplit* (fifty-fifty split) decides for all nodes at once, and *lms*
//! (last man standing) decides for one node at a time. Both prefer nodes whose *heuristics* pass,
//! which are test commands that a device runs on its node. With ffsplit and two nodes that split:
//!
//! ```text
//! report                    votes sent
//! node 1 is in ring {1}     none, because node 2 still reports the ring {1, 2}
//! node 2 is in ring {2}     node 1 yes, node 2 no: the lowest id wins between equal halves
//! ```

use quorate_conf::{Keys, is_on, quorum_config};
use quorate_engine::{NodeId, RingId};

/// The rule by which `corosync-qnetd` chooses a partition: `quorum.device.net.algorithm`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Algorithm {
    /// Votes for the partition with more than half of the nodes, or for one of two exact halves.
    Ffsplit,
    /// Votes for the largest partition, even if it is a single node.
    Lms,
}

/// Names the node whose partition wins among equally good partitions:
/// `quorum.device.net.tie_breaker`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum TieBreaker {
    Lowest,
    Highest,
    Node(NodeId),
}

/// What lms has last decided about one node's vote.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Decision {
    /// The node has connected, and no decision has been stored yet.
    New,
    /// The decision is put off until all nodes of the node's partition have reported the same ring.
    Waits,
    Votes(bool),
}

/// What the server knows of one connected node.
#[derive(Clone, Debug)]
struct Report {
    node: NodeId,
    /// The ids in the `nodelist` of the node's corosync.conf.
    configured: Vec<NodeId>,
    ring: RingId,
    members: Vec<NodeId>,
    /// Whether the node's heuristics pass. It is true for a node without heuristics.
    passes: bool,
    decision: Decision,
}

/// The decisions that the server sends: pairs of a node, and whether its device is to cast its
/// vote.
pub(super) type Votes = Vec<(NodeId, bool)>;

/// A simulated `corosync-qnetd`.
#[derive(Clone, Debug)]
pub(super) struct Qnetd {
    pub(super) algorithm: Algorithm,
    tie_breaker: TieBreaker,
    /// Whether ffsplit prefers, among equal halves, the half that had the vote before:
    /// `keep_active_partition_tie_breaker`.
    keeps_active_partition: bool,
    /// The report of each connected node, in the order in which the nodes connected.
    reports: Vec<Report>,
    /// The members of the partition that last got the vote under ffsplit, for
    /// `keeps_active_partition`.
    quorate_part: Vec<NodeId>,
}

impl Qnetd {
    /// Creates a server from the keys under `quorum.device.net`. Returns `None` if `keys` lack a
    /// quorum device of model `net`, or if its settings are invalid for `corosync-qdevice`.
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

    /// Handles the report that `node` has entered a ring. The first such report connects the
    /// device. `configured` and `passes` are as in `Report`.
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

    /// Handles the report of a node's `nodelist` after a reload. ffsplit decides again, while lms
    /// only stores the list.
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

    /// Handles the report that a node has recalculated quorum. lms decides on that node again,
    /// while ffsplit ignores the report.
    pub(super) fn quorum(&mut self, node: NodeId) -> Votes {
        let position = self.reports.iter().position(|report| report.node == node);
        match (self.algorithm, position) {
            (Algorithm::Lms, Some(index)) => self.lms(index, self.reports[index].ring),
            _ => Votes::new(),
        }
    }

    /// Handles the report of a new result of a node's heuristics. ffsplit decides again, while lms
    /// only stores the result.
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

    /// Removes a node whose device has lost its connection, and decides again for the remaining
    /// nodes.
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

    /// Chooses the partition that gets the vote under ffsplit. Returns a vote for every connected
    /// node, or no votes while the reports contradict each other.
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
        self.quorate_part = best.map_or_default(|report| report.members.clone());
        let part = &self.quorate_part;
        let vote = |report: &Report| (report.node, part.contains(&report.node));
        self.reports.iter().map(vote).collect()
    }

    /// Returns whether the reports fit together. All nodes must have the same `nodelist`, and the
    /// connected members of each ring must all report that ring.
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

    /// Returns whether ffsplit prefers the partition that `one` reports to the `best` partition so
    /// far.
    ///
    /// A majority always wins, and a minority never does. Between exact halves, the one with more
    /// nodes whose heuristics pass wins. A tie is decided by the number of connected nodes, then by
    /// which half had the vote, and finally by the tie-breaker.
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

    /// Runs lms again for each node that still waits for a decision, as the real server does every
    /// second.
    fn decide_waiting(&mut self) -> Votes {
        let mut votes = Votes::new();
        for index in 0..self.reports.len() {
            if self.reports[index].decision == Decision::Waits {
                votes.extend(self.lms(index, self.reports[index].ring));
            }
        }
        votes
    }

    /// Stores the decision of lms for the node of `reports[index]`, which is in `ring`. Returns the
    /// node's vote, unless the node has to wait.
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

    /// Computes the decision of lms for the node of `reports[index]`, which is in `ring`, without
    /// storing it.
    ///
    /// Returns `None` for a newly connected node if another partition already has the vote. Such a
    /// node is refused too.
    fn lms_decision(&self, index: usize, ring: RingId) -> Option<Decision> {
        let own = &self.reports[index];
        // Wait while a node of the same partition still reports another ring.
        let is_together =
            |other: &Report| own.members.contains(&other.node) || other.members.contains(&own.node);
        let mut others = self.reports.iter().filter(|other| other.node != own.node);
        if others.any(|other| is_together(other) && other.ring != ring) {
            return Some(Decision::Waits);
        }
        // Count the connected nodes of each ring.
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
        // The best heuristics win, then the most connected nodes, and then the tie-breaker.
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
            // If the tie-breaker names a node, only that node itself gets the vote.
            TieBreaker::Node(node) => Some(own).filter(|own| own.node == node),
        };
        let vote = deciding.is_some_and(|report| report.node == own.node || report.ring == ring);
        Some(Decision::Votes(vote))
    }
}

/// Returns whether the quorum device and every node have exactly one vote. With ffsplit,
/// `corosync-qdevice` refuses any other configuration.
pub(super) fn suits_ffsplit(keys: &Keys) -> bool {
    let mut nodes = quorum_config(keys).nodelist.into_iter();
    keys.u32("quorum.device.votes") == Some(1)
        && nodes.all(|node| node.quorum_votes.unwrap_or(1) == 1)
}

/// Returns the ring with the highest score, such as its number of nodes, or `None` if there is a
/// tie or no ring.
fn only_highest(rings: impl Iterator<Item = (RingId, usize)> + Clone) -> Option<RingId> {
    let (ring, highest) = rings.clone().max_by_key(|(_, number)| *number)?;
    (rings.filter(|(_, number)| *number == highest).count() == 1).then_some(ring)
}
