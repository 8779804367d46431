//! Invariants, checked after every event and every operation.

use std::collections::BTreeSet;

use std::time::Duration;

use quorate_engine::{Engine, NodeId, QuorumConfig, Request, RingId};
use quorate_scenario::log::{LogEvent, Spaced};
use thiserror::Error;

use crate::delivery::Delivery;
use crate::membership::{Membership, NewRing, Ring, RingKey};
use crate::node::Node;
use crate::qdevice::Devices;
use crate::services::Services;
use crate::event_queue::EventQueue;

/// A violated invariant. The same configuration, operations and seed reproduce it at the same time.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("at {at:?}, seed {seed}: {kind}")]
pub struct Violation {
    /// The virtual time.
    pub at: Duration,
    /// The cluster's seed.
    pub seed: u64,
    /// The invariant.
    pub kind: ViolationKind,
    /// Whether a second partition was quorate only by an old vote of a quorum device, which expires by itself.
    pub is_device_overlap: bool,
}

/// The invariants.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum ViolationKind {
    /// At most one partition is quorate once membership changes are complete. Otherwise two parts
    /// of the cluster would run the same services. Some of corosync's options allow this; it is
    /// reported in any configuration.
    #[error("{} partitions are quorate at once: {}", .0.len(), rings(.0))]
    TwoQuorate(Vec<(RingId, Vec<NodeId>)>),
    /// The ring sequence number of a node increases with every ring.
    #[error("ring sequence number of node {node} went from {before:x} to {after:x}")]
    RingSeqDecreased {
        /// The node.
        node: NodeId,
        /// The sequence number of its last ring.
        before: u64,
        /// The sequence number of its new ring.
        after: u64,
    },
    /// The members of a ring agree on its id, on quorum and on expected votes. The latter two are
    /// only checked while no option or operation lets votequorum's rules diverge.
    #[error("nodes {} and {} of ring {ring} do not agree on {what}", .nodes.0, .nodes.1)]
    Disagreement {
        /// The ring.
        ring: RingId,
        /// Two members that disagree.
        nodes: (NodeId, NodeId),
        /// `ring`, `quorate` or `expected votes`.
        what: &'static str,
    },
    /// The nodes receive rings and cpg's messages as extended virtual synchrony requires. No
    /// configuration allows otherwise: this is a defect of the simulation.
    #[error("extended virtual synchrony: {0}")]
    Synchrony(crate::synchrony::Error),
}

fn rings(rings: &[(RingId, Vec<NodeId>)]) -> String {
    let texts = rings.iter().map(|(ring, members)| {
        let ids: Vec<_> = members.iter().map(|node| node.0).collect();
        format!("{ring} {{{}}}", Spaced(&ids))
    });
    Vec::from_iter(texts).join(", ")
}

#[derive(Clone, Debug)]
pub(super) struct Invariants {
    seed: u64,
    pub(super) violations: Vec<Violation>,
    due: bool,
    /// Whether votequorum's rules guarantee agreement on quorum and expected votes.
    guaranteed: bool,
    waits_for_all: bool,
    two_quorate: BTreeSet<RingKey>,
    disagreeing: BTreeSet<RingKey>,
}

impl Invariants {
    pub(super) fn new(config: &QuorumConfig, seed: u64) -> Self {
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
            due: false,
            // The engine's vote arithmetic saturates at 32 bits.
            guaranteed: !options && !too_few && sum < u64::from(u32::MAX),
            waits_for_all: config.wait_for_all == Some(true),
            two_quorate: BTreeSet::new(),
            disagreeing: BTreeSet::new(),
        }
    }

    /// The state changed; check the invariants after the current event.
    pub(super) fn changed(&mut self) {
        self.due = true;
    }

    /// An operation affects some nodes and not others.
    pub(super) fn suspend(&mut self) {
        self.due = true;
        self.guaranteed = false;
    }

    pub(super) fn request(&mut self, request: &Request) {
        match request {
            Request::SetExpected { .. }
            | Request::SetVotes { .. }
            | Request::QdeviceRegister { .. } => self.suspend(),
            _ => {}
        }
    }

    pub(super) fn check_sequence(&mut self, new: &NewRing, events: &mut EventQueue) {
        for (member, old) in new.ring.members.iter().zip(&new.before) {
            let (node, before, after) = (member.id(), old.stored_seq, new.ring.id.seq);
            if after <= before {
                self.violated(
                    ViolationKind::RingSeqDecreased {
                        node,
                        before,
                        after,
                    },
                    events,
                );
            }
        }
    }

    pub(super) fn check(
        &mut self,
        membership: &Membership,
        delivery: &Delivery,
        services: &Services,
        devices: &Devices,
        events: &mut EventQueue,
    ) {
        if !std::mem::take(&mut self.due) {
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
        // A vote that has just been taken back counts until its message is delivered.
        let is_lasting = |ring: &&&Ring| {
            let is_passing = !delivery.is_idle(ring)
                || ring
                    .members
                    .iter()
                    .any(|node| devices.counts_old_vote(*node, services));
            !(devices.has_qnetd() && is_passing)
        };
        if quorate.len() > 1 {
            let is_overlap = quorate.iter().filter(is_lasting).count() < 2;
            if let Some(violation) = self.last_exclusion() {
                violation.is_device_overlap &= is_overlap;
            }
            self.due = is_overlap;
        }
        for ring in complete().filter(|ring| delivery.is_idle(ring)) {
            self.check_agreement(ring, services, events);
        }
    }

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

    fn last_exclusion(&mut self) -> Option<&mut Violation> {
        self.violations
            .iter_mut()
            .rfind(|it| matches!(it.kind, ViolationKind::TwoQuorate(_)))
    }

    fn check_exclusion(&mut self, quorate: &[&Ring], events: &mut EventQueue) {
        if quorate.len() < 2 {
            return self.two_quorate.clear();
        }
        let keys: BTreeSet<_> = quorate.iter().map(|ring| ring.key).collect();
        // A subset is the rest of a reported violation.
        if keys.is_subset(&self.two_quorate) {
            return;
        }
        let rings = quorate.iter().map(|ring| (ring.id, ring.member_ids()));
        let kind = ViolationKind::TwoQuorate(rings.collect());
        let continues = !std::mem::replace(&mut self.two_quorate, keys).is_empty();
        match self.last_exclusion() {
            // Partitions complete their membership changes microseconds apart.
            Some(known) if continues => {
                let text = kind.to_string();
                known.kind = kind;
                events.record(None, LogEvent::Violation { text });
            }
            _ => self.violated(kind, events),
        }
    }

    fn check_agreement(&mut self, ring: &Ring, services: &Services, events: &mut EventQueue) {
        if self.disagreeing.contains(&ring.key) {
            return;
        }
        // With wait_for_all, a node that missed an interrupted change may wait until all nodes are
        // up.
        let has_all = ring.members.len() == services.file().ids.len();
        let quorum_guaranteed = self.guaranteed && (!self.waits_for_all || has_all);
        let view = |member: Node| {
            let engine = services.engine(member)?;
            let quorate = quorum_guaranteed.then(|| engine.is_quorate());
            let expected = self.guaranteed.then(|| engine.local_node().expected_votes);
            Some((engine.ring(), quorate, expected))
        };
        let first = ring.members[0];
        let reference = view(first);
        let other = ring.members.iter().find(|&&m| view(m) != reference);
        let Some(&other) = other else { return };
        let (expected, found) = (
            reference.unwrap_or_default(),
            view(other).unwrap_or_default(),
        );
        let what = if expected.0 != found.0 {
            "ring"
        } else if expected.1 != found.1 {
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
