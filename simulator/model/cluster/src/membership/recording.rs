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
    pub id: RingId,
    /// The ring's members, in ascending order.
    pub members: Vec<NodeId>,
    /// The order in which the members sent their votes in votequorum's phase of the
    /// synchronization. If the list is empty, the simulation chooses a random order.
    pub senders: Vec<NodeId>,
    /// How many of `senders` each member had already heard from when it started that phase. The
    /// simulation makes the member start equally late. The number is 0 for a member that is not
    /// listed.
    pub received: BTreeMap<NodeId, usize>,
    /// Whether this ring completed its synchronization before the next ring formed.
    pub synchronized: bool,
    /// The nodes that still sent messages on the previous ring, after a reload had removed a node.
    /// Their queued messages are delivered to `members` just before this ring forms.
    pub senders_before: Vec<NodeId>,
}

/// The longest time for which a recorded ring is postponed while a member's previous ring is still
/// synchronizing or has a stopping node. After this time the ring forms anyway.
const MAX_WAIT: Duration = Duration::from_mins(10);
/// The interval between the attempts to form a postponed ring.
const RETRY: Duration = Duration::from_micros(100);

/// The recorded rings that still have to form. The key is the number in the ring's
/// [`Event::Recorded`]. The value is the ring, and the time beyond which it is not postponed.
#[derive(Clone, Debug)]
pub(crate) struct Recording(BTreeMap<u64, (RecordedRing, Duration)>);

impl Recording {
    /// Schedules an [`Event::Recorded`] for each of the `rings`. Each ring's `after` counts from
    /// now.
    pub(crate) fn schedule(rings: Vec<RecordedRing>, events: &mut EventQueue) -> Self {
        let schedule = |ring: RecordedRing| {
            let number = events.new_number();
            let at = events.now() + ring.after;
            events.schedule_at(at, Event::Recorded(number));
            (number, (ring, at + MAX_WAIT))
        };
        Recording(rings.into_iter().map(schedule).collect())
    }

    pub(crate) fn is_over(&self) -> bool {
        self.0.is_empty()
    }

    /// Removes and returns the ring with this `number`, for the caller to form now. If `is_busy`
    /// says that a member is not ready to leave its previous ring, schedules another attempt and
    /// returns `None` instead.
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
