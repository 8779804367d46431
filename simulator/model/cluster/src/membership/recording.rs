//! Makes a simulated cluster form the rings that a real cluster has formed.
//!
//! To compare the model with real daemons, both must go through the same rings. While a
//! [`Recording`] is set, its rings therefore replace the model's own detection of failures.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_engine::{NodeId, RingId};

use crate::event_queue::{Event, EventQueue};

/// A ring that has formed on a real cluster, for [`replay_rings`](crate::Cluster::replay_rings).
///
/// On a real cluster, the detection times, the intermediate rings and the order of senders are
/// random. A recorded ring makes the simulation repeat those choices.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecordedRing {
    /// When the ring forms, counted from the call of
    /// [`replay_rings`](crate::Cluster::replay_rings).
    pub after: Duration,
    /// The id that the real ring had.
    pub id: RingId,
    /// The ring's members, in ascending order.
    pub members: Vec<NodeId>,
    /// The members in the order in which they sent their messages while votequorum synchronized. If
    /// the list is empty, the order is random.
    pub senders: Vec<NodeId>,
    /// For each member, the number of `senders` whose messages it had received when it began
    /// votequorum's synchronization. A member that is not listed had received none.
    pub received: BTreeMap<NodeId, usize>,
    /// Whether this ring completed its synchronization before the next ring formed.
    pub synchronized: bool,
    /// The nodes that still sent messages on the previous ring after a reload had removed a node.
    pub senders_before: Vec<NodeId>,
}

/// The longest time for which a replayed ring of a real cluster is postponed, because a member's
/// previous ring is still synchronizing or has a stopping node.
const MAX_WAIT: Duration = Duration::from_secs(600);
/// The interval at which a replayed ring tries again to form, while a member is still busy in its
/// previous ring.
const RETRY: Duration = Duration::from_micros(100);

/// The rings of a real cluster that the simulation has yet to form in a replay, by the number of
/// their [`Event::Recorded`]. Each is stored with the time beyond which it is not postponed.
#[derive(Clone, Debug)]
pub(crate) struct Recording(BTreeMap<u64, (RecordedRing, Duration)>);

impl Recording {
    /// Schedules an event for each of the recorded rings, whose times count from now.
    pub(crate) fn schedule(rings: Vec<RecordedRing>, events: &mut EventQueue) -> Self {
        let schedule = |ring: RecordedRing| {
            let number = events.new_number();
            let at = events.now() + ring.after;
            events.schedule_at(at, Event::Recorded(number));
            (number, (ring, at + MAX_WAIT))
        };
        Recording(rings.into_iter().map(schedule).collect())
    }

    /// Returns whether all recorded rings have formed.
    pub(crate) fn is_over(&self) -> bool {
        self.0.is_empty()
    }

    /// Removes and returns the recorded ring whose event has this `number`. If one of its members
    /// `is_busy`, schedules another attempt and returns `None`, for at most [`MAX_WAIT`].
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
