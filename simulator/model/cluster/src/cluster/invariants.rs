//! Checks the invariants of a cluster after every event and every operation.
//!
//! [`ViolationKind`] lists the invariants. Nodes may disagree for a moment while a ring forms or a
//! message is under way. So quorum is examined only on rings that have synchronized, and agreement
//! only on rings that have also delivered all their messages.

use std::collections::BTreeSet;

use std::time::Duration;

use quorate_engine::{Engine, NodeId, QuorumConfig, Request, RingId};
use quorate_scenario::log::{LogEvent, Spaced};
use thiserror::Error;

use crate::delivery::Delivery;
use crate::event_queue::EventQueue;
use crate::membership::{Membership, NewRing, Ring, RingKey};
use crate::node::Node;
use crate::qdevice::Devices;
use crate::services::Services;

/// A violation of an invariant. The same configuration, operations and seed reproduce it at the
/// same time.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("at {at:?}, seed {seed}: {kind}")]
pub struct Violation {
    /// The virtual time at which the violation began.
    pub at: Duration,
    pub seed: u64,
    pub kind: ViolationKind,
    /// Whether this is an *overlap*: two partitions were quorate at once only because one still
    /// counted a quorum device's outdated vote. Such a vote expires by itself.
    pub is_device_overlap: bool,
}

/// The invariants of a cluster. Each variant states one invariant, and describes a violation of it.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum ViolationKind {
    /// At most one partition is quorate once membership changes are complete. Otherwise two parts
    /// of the cluster would run the same services. Some of corosync's options allow two quorate
    /// partitions, but they are reported in any configuration.
    #[error("{} partitions are quorate at once: {}", .0.len(), rings(.0))]
    TwoQuorate(Vec<(RingId, Vec<NodeId>)>),
    /// The ring sequence number of a node increases with every ring.
    #[error("ring sequence number of node {node} went from {before:x} to {after:x}")]
    RingSeqDecreased {
        node: NodeId,
        /// The sequence number that the node had stored before.
        before: u64,
        /// The sequence number of the node's new ring.
        after: u64,
    },
    /// The members of a ring agree on the ring's id, on quorum and on expected votes. Quorum and
    /// expected votes are checked only while no option or operation allows the members to differ.
    #[error("nodes {} and {} of ring {ring} do not agree on {what}", .nodes.0, .nodes.1)]
    Disagreement {
        ring: RingId,
        nodes: (NodeId, NodeId),
        /// What the members disagree on: `ring`, `quorate` or `expected votes`.
        what: &'static str,
    },
    /// The nodes receive rings and cpg's messages in a consistent order, as corosync's guarantee of
    /// extended virtual synchrony requires. This holds in every configuration, so a violation is a
    /// defect of the simulation.
    #[error("extended virtual synchrony: {0}")]
    Synchrony(crate::synchrony::Error),
}

/// Formats rings as in `1.9 {1 2}, 3.9 {3}`.
fn rings(rings: &[(RingId, Vec<NodeId>)]) -> String {
    let texts = rings.iter().map(|(ring, members)| {
        let ids: Vec<_> = members.iter().map(|node| node.0).collect();
        format!("{ring} {{{}}}", Spaced(&ids))
    });
    Vec::from_iter(texts).join(", ")
}

/// Checks a cluster's invariants, and collects the violations.
#[derive(Clone, Debug)]
pub(super) struct Invariants {
    seed: u64,
    pub(super) violations: Vec<Violation>,
    /// Whether the cluster has changed since the last check.
    is_check_due: bool,
    /// Whether the members of a ring must agree on quorum and expected votes. Some options, and any
    /// change of votes at runtime, allow them to differ.
    must_agree: bool,
    waits_for_all: bool,
    /// The rings of an ongoing `TwoQuorate` violation, so that it is not reported again. Empty
    /// while at most one ring is quorate.
    two_quorate: BTreeSet<RingKey>,
    /// The rings whose disagreement has been reported, so that it is not reported again.
    disagreeing: BTreeSet<RingKey>,
}

impl Invariants {
    pub(super) fn new(config: &QuorumConfig, seed: u64) -> Self {
        // With too few expected votes, or with any of these options, the members of a ring may
        // legitimately differ in quorum or expected votes.
        let sum: u64 = config
            .nodelist
            .iter()
            .map(|entry| u64::from(entry.quorum_votes.unwrap_or(1)))
            .sum();
        let too_few = config
            .expected_votes
            .is_some_and(|votes| votes > 0 && u64::from(votes) < sum);
        let options = config.two_node
            || config.last_man_standing
            || config.auto_tie_breaker
            || config.allow_downscale
            || config.expected_votes_tracking
            || config.device.is_some();
        Invariants {
            seed,
            violations: Vec::new(),
            is_check_due: false,
            // The engine's vote arithmetic saturates at 32 bits.
            must_agree: !options && !too_few && sum < u64::from(u32::MAX),
            waits_for_all: config.wait_for_all == Some(true),
            two_quorate: BTreeSet::new(),
            disagreeing: BTreeSet::new(),
        }
    }

    /// Makes the next call of [`Self::check`] verify the invariants. Call it after the cluster has
    /// changed, because the check is skipped otherwise.
    pub(super) fn changed(&mut self) {
        self.is_check_due = true;
    }

    /// Stops requiring that a ring's members agree on quorum and expected votes, for the rest of
    /// the run. Called when votes or configurations change, which may affect some nodes and not
    /// others.
    pub(super) fn suspend(&mut self) {
        self.is_check_due = true;
        self.must_agree = false;
    }

    /// Suspends the check of agreement if a client's `request` sets votes or registers a quorum
    /// device. The members may legitimately differ afterwards.
    pub(super) fn request(&mut self, request: &Request) {
        match request {
            Request::SetExpected { .. }
            | Request::SetVotes { .. }
            | Request::QdeviceRegister { .. } => self.suspend(),
            _ => {}
        }
    }

    /// Reports a violation for each member of a new ring that had already stored the ring's
    /// sequence number, or a higher one, on its disk.
    pub(super) fn check_sequence(&mut self, new: &NewRing, events: &mut EventQueue) {
        for (member, old) in new.ring.members.iter().zip(&new.before) {
            let (node, before, after) = (member.id(), old.stored_seq, new.ring.id.seq);
            if after <= before {
                let kind = ViolationKind::RingSeqDecreased {
                    node,
                    before,
                    after,
                };
                self.violated(kind, events);
            }
        }
    }

    /// Checks, if the cluster has changed since the last check, that at most one ring is quorate,
    /// and that the members of each ring agree on its id, quorum and expected votes.
    pub(super) fn check(
        &mut self,
        membership: &Membership,
        delivery: &Delivery,
        services: &Services,
        devices: &Devices,
        events: &mut EventQueue,
    ) {
        if !std::mem::take(&mut self.is_check_due) {
            return;
        }
        let complete = || {
            membership
                .working_rings()
                .filter(|ring| delivery.is_synchronized(ring))
        };
        let is_quorate = |&member: &Node| services.engine(member).is_some_and(Engine::is_quorate);
        let quorate = complete().filter(|ring| ring.members.iter().any(is_quorate));
        let quorate = Vec::from_iter(quorate);
        self.check_exclusion(&quorate, events);
        // A ring may be quorate only through a device's vote that has just been taken back, which
        // counts until the message about it is delivered.
        let is_lasting = |ring: &&&Ring| {
            let counts_old_vote = |node: &Node| devices.counts_old_vote(*node, services);
            let is_passing = !delivery.is_idle(ring) || ring.members.iter().any(counts_old_vote);
            !(devices.has_qnetd() && is_passing)
        };
        if quorate.len() > 1 {
            // The violation is an overlap while at most one of the rings will stay quorate. Once it
            // has been found to last, `&=` keeps it marked so.
            let is_overlap = quorate.iter().filter(is_lasting).count() < 2;
            if let Some(violation) = self.last_exclusion() {
                violation.is_device_overlap &= is_overlap;
            }
            // Keep checking during an overlap, because it may turn out to last.
            self.is_check_due = is_overlap;
        }
        for ring in complete().filter(|ring| delivery.is_idle(ring)) {
            self.check_agreement(ring, services, events);
        }
    }

    /// Logs a violation, and adds it to the list. A `TwoQuorate` violation starts out as an
    /// overlap. [`Self::check`] clears that flag if both partitions will stay quorate.
    pub(super) fn violated(&mut self, kind: ViolationKind, events: &mut EventQueue) {
        let text = kind.to_string();
        events.record(None, LogEvent::Violation { text });
        let (at, seed) = (events.now(), self.seed);
        self.violations.push(Violation {
            at,
            seed,
            is_device_overlap: matches!(kind, ViolationKind::TwoQuorate(_)),
            kind,
        });
    }

    /// Returns the most recent `TwoQuorate` violation, so that the caller can update it while it
    /// lasts.
    fn last_exclusion(&mut self) -> Option<&mut Violation> {
        self.violations
            .iter_mut()
            .rfind(|it| matches!(it.kind, ViolationKind::TwoQuorate(_)))
    }

    /// Reports a violation if more than one ring is `quorate`. While the violation lasts, it is not
    /// reported again, and further quorate rings are added to the existing report.
    fn check_exclusion(&mut self, quorate: &[&Ring], events: &mut EventQueue) {
        if quorate.len() < 2 {
            return self.two_quorate.clear();
        }
        let keys: BTreeSet<_> = quorate.iter().map(|ring| ring.key).collect();
        // These rings are what remains of a violation that has been reported.
        if keys.is_subset(&self.two_quorate) {
            return;
        }
        let rings = quorate.iter().map(|ring| (ring.id, ring.member_ids()));
        let kind = ViolationKind::TwoQuorate(rings.collect());
        // Remember the quorate rings. If some were remembered before, their violation still lasts.
        let continues = !std::mem::replace(&mut self.two_quorate, keys).is_empty();
        match self.last_exclusion() {
            // Partitions complete their membership changes microseconds apart, so a further quorate
            // ring extends the ongoing violation.
            Some(known) if continues => {
                let text = kind.to_string();
                known.kind = kind;
                events.record(None, LogEvent::Violation { text });
            }
            _ => self.violated(kind, events),
        }
    }

    /// Reports a violation, once for each ring, if two members differ in the ring's id, in quorum
    /// or in expected votes.
    fn check_agreement(&mut self, ring: &Ring, services: &Services, events: &mut EventQueue) {
        if self.disagreeing.contains(&ring.key) {
            return;
        }
        // With wait_for_all, a node that missed an interrupted change may wait until all nodes are
        // up.
        let has_all = ring.members.len() == services.file().ids.len();
        let quorum_guaranteed = self.must_agree && (!self.waits_for_all || has_all);
        // What a member reports, with `None` for the values in which members may differ.
        let view = |member: Node| {
            let engine = services.engine(member)?;
            let quorate = quorum_guaranteed.then(|| engine.is_quorate());
            let expected = self.must_agree.then(|| engine.local_node().expected_votes);
            Some((engine.ring(), quorate, expected))
        };
        let first = ring.members[0];
        let reference = view(first);
        let other = ring.members.iter().find(|&&m| view(m) != reference);
        let Some(&other) = other else { return };
        let (first_ring, first_quorate, _) = reference.unwrap_or_default();
        let (other_ring, other_quorate, _) = view(other).unwrap_or_default();
        let what = if first_ring != other_ring {
            "ring"
        } else if first_quorate != other_quorate {
            "quorate"
        } else {
            "expected votes"
        };
        let kind = ViolationKind::Disagreement {
            ring: ring.id,
            nodes: (first.id(), other.id()),
            what,
        };
        self.disagreeing.insert(ring.key);
        self.violated(kind, events);
    }
}
