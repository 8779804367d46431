//! The core of the discrete-event simulation: the virtual clock and the queue of scheduled events.
//!
//! Nothing in the model waits. A part that wants to act later schedules an [`Event`], and the
//! cluster runs the earliest event by setting the clock to that event's time. The [`EventQueue`]
//! also carries what every part needs while it handles an event: the random generator and the log.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_engine::Timer;
use quorate_random::Rng;
use quorate_scenario::log::{LogEvent, Record};

use crate::node::Node;

/// Something that the cluster has scheduled for a virtual time.
///
/// An event is never cancelled. Instead, many events carry a [unique
/// number](EventQueue::new_number), and their handler ignores an event whose number it no longer
/// expects.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Event {
    /// The token goes once around the ring with this key, or the messages of its last round arrive.
    Rotate(u64),
    /// The next ring of a group of connected nodes is due to form.
    Form { group: usize },
    /// knet marks a link down or up.
    Link,
    /// A ring that repeats a real cluster's ring is due to form. The number is the ring's key in
    /// the `Recording`.
    Recorded(u64),
    /// A timer of a node's votequorum expires. Each start of the timer gets a new number.
    Timer(Node, Timer, u64),
    /// A timer that a service such as cfg has started expires. The number is the result of
    /// `Cluster::start_timer`.
    ServiceTimer(Node, u64),
    /// A node's clean stop is complete, and its corosync exits. The event is ignored if the node
    /// has been killed meanwhile.
    Stop(Node, u64),
    /// A node's quorum device tells votequorum its vote, unless another poll has been scheduled
    /// since.
    Poll(Node, u64),
    /// The connection between a node's quorum device and `corosync-qnetd` must be examined, because
    /// one end's timeout may have expired, or the device's next attempt to connect is due.
    Heartbeat(Node),
    /// The programs' postponed `votequorum_qdevice_register` requests are tried again. They wait
    /// until the simulated devices have unregistered on all nodes.
    Register,
    /// An empty event from `Cluster::wake_at`, for example to release a request that a fault has
    /// delayed. It keeps the cluster from being idle.
    Wakeup,
    /// An empty event from `Cluster::tick_at`, for periodic work such as updating cmap's
    /// statistics. It does not keep the cluster from being idle.
    Tick,
}

#[derive(Clone, Debug)]
pub(crate) struct EventQueue {
    now: Duration,
    /// The scheduled events, keyed by their time and a serial number, so that simultaneous events
    /// run in the order in which they were scheduled.
    pending: BTreeMap<(Duration, u64), Event>,
    /// The number of events that have ever been scheduled, which provides the serial numbers.
    scheduled: u64,
    last_number: u64,
    /// The generator for random delays, and for the choices of the membership protocol.
    pub(crate) rng: Rng,
    /// Whether message delays and the detection of failures vary at random. See
    /// [`Cluster::set_ring_races`](crate::Cluster::set_ring_races).
    pub(crate) has_ring_races: bool,
    pub(crate) log: Vec<Record>,
    /// Whether a service logs each notification that it sends to a client. This is off if
    /// `quorate-daemon` delays the notifications, and logs them itself.
    pub(crate) logs_notifications: bool,
}

impl EventQueue {
    pub(crate) fn new(seed: u64) -> Self {
        EventQueue {
            now: Duration::ZERO,
            pending: BTreeMap::new(),
            scheduled: 0,
            last_number: 0,
            rng: Rng::new(seed),
            has_ring_races: false,
            log: Vec::new(),
            logs_notifications: true,
        }
    }

    pub(crate) fn now(&self) -> Duration {
        self.now
    }

    /// Returns a number that has not been used before, to identify a ring, a timer or a client.
    pub(crate) fn new_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    pub(crate) fn schedule_at(&mut self, at: Duration, event: Event) {
        self.scheduled += 1;
        self.pending.insert((at, self.scheduled), event);
    }

    pub(crate) fn schedule_in(&mut self, delay: Duration, event: Event) {
        self.schedule_at(self.now + delay, event);
    }

    pub(crate) fn next_at(&self) -> Option<Duration> {
        self.pending.first_key_value().map(|((at, _), _)| *at)
    }

    /// Removes the earliest event, and sets the clock to that event's time.
    pub(crate) fn pop(&mut self) -> Option<Event> {
        let ((at, _), event) = self.pending.pop_first()?;
        self.now = at;
        Some(event)
    }

    /// Sets the clock forward to `time`, which must not lie after the next event. Does nothing if
    /// `time` has passed.
    pub(crate) fn advance_to(&mut self, time: Duration) {
        self.now = self.now.max(time);
    }

    /// Adds a record with the present time to the log. `node` is `None` for an event of the whole
    /// cluster.
    pub(crate) fn record(&mut self, node: impl Into<Option<Node>>, event: LogEvent) {
        let (at, node) = (self.now, node.into().map(Node::id));
        self.log.push(Record { at, node, event });
    }
}
