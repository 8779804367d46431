//! The rings that formed on a real cluster, which replace detection in a replay.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_engine::{NodeId, RingId};

use crate::event_queue::{Event, EventQueue};

/// A ring that formed on a real cluster. Detection times, intermediate rings and the order of
/// senders are random on a real cluster; a recording fixes them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecordedRing {
    /// The time of its forming since the call of [`replay_rings`](crate::Cluster::replay_rings).
    pub after: Duration,
    /// Its id.
    pub id: RingId,
    /// Its members, ascending.
    pub members: Vec<NodeId>,
    /// Its members in the order in which they sent in votequorum's phase; empty for a random order.
    pub senders: Vec<NodeId>,
    /// How many of these messages each member had received when it ran the phase, if not 0.
    pub received: BTreeMap<NodeId, usize>,
    /// Whether the synchronization was completed before the next ring formed.
    pub synchronized: bool,
    /// Members of the previous ring that still sent there after a reload had removed a node.
    pub senders_before: Vec<NodeId>,
}

/// The maximum time for which a ring waits for the previous one, and the interval of its attempts.
const MAX_WAIT: Duration = Duration::from_secs(600);
const RETRY: Duration = Duration::from_micros(100);

/// The recorded rings that have not formed, each with the latest time of its forming.
#[derive(Clone, Debug)]
pub(crate) struct Recording(BTreeMap<u64, (RecordedRing, Duration)>);

impl Recording {
    pub(crate) fn schedule(rings: Vec<RecordedRing>, events: &mut EventQueue) -> Self {
        let schedule = |ring: RecordedRing| {
            let (number, at) = (events.new_number(), events.now() + ring.after);
            events.schedule_at(at, Event::Recorded(number));
            (number, (ring, at + MAX_WAIT))
        };
        Recording(rings.into_iter().map(schedule).collect())
    }

    pub(crate) fn is_over(&self) -> bool {
        self.0.is_empty()
    }

    /// Removes a ring that is due, or postpones it while one of its members is busy.
    pub(crate) fn take(
        &mut self,
        number: u64,
        is_busy: impl Fn(NodeId) -> bool,
        events: &mut EventQueue,
    ) -> Option<RecordedRing> {
        let (ring, latest) = self.0.get(&number)?;
        if events.now() < *latest && ring.members.iter().copied().any(is_busy) {
            events.schedule_in(RETRY, Event::Recorded(number));
            return None;
        }
        self.0.remove(&number).map(|(ring, _)| ring)
    }
}
