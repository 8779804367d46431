//! Virtual time: the events that are scheduled, and the log of those that have happened.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_engine::Timer;
use quorate_random::Rng;
use quorate_scenario::log::{LogEvent, Record};

use crate::node::Node;

/// A scheduled event. None is ever removed: its owner ignores one whose number is outdated.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Event {
    /// The token of the ring with this key has completed a round.
    Rotate(u64),
    /// The nodes of a group form a ring.
    Form { group: usize },
    /// A link of knet goes down or comes up.
    Link,
    /// A recorded ring forms.
    Recorded(u64),
    /// A timer of votequorum expires.
    Timer(Node, Timer, u64),
    /// A timer of another service expires.
    ServiceTimer(Node, u64),
    /// A node that is stopping cleanly has stopped.
    Stop(Node, u64),
    /// The simulated quorum device polls.
    Poll(Node, u64),
    /// A quorum device or its server may give the other up, or the device connects.
    Heartbeat(Node),
    /// Programs can register quorum devices.
    Register,
    /// A fault's delay ends.
    Wakeup,
    /// A client may have waited for this time.
    Tick,
}

#[derive(Clone, Debug)]
pub(crate) struct EventQueue {
    now: Duration,
    /// By their time, and the order in which they were scheduled.
    pending: BTreeMap<(Duration, u64), Event>,
    scheduled: u64,
    last_number: u64,
    /// Decides how long things take.
    pub(crate) rng: Rng,
    /// Whether the seed also decides on losses, see [`Cluster::set_ring_races`](crate::Cluster::set_seeded).
    pub(crate) has_ring_races: bool,
    pub(crate) log: Vec<Record>,
    /// Whether services log the events for their clients. Daemons that delay them do so themselves.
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

    /// A new number for a ring, timer or client.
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

    /// Advances to the next event and removes it.
    pub(crate) fn pop(&mut self) -> Option<Event> {
        let ((at, _), event) = self.pending.pop_first()?;
        self.now = at;
        Some(event)
    }

    /// Advances to a time before the next event, unless it has passed.
    pub(crate) fn advance_to(&mut self, time: Duration) {
        self.now = self.now.max(time);
    }

    /// Logs an event of a node, or of the whole cluster.
    pub(crate) fn record(&mut self, node: impl Into<Option<Node>>, event: LogEvent) {
        let (at, node) = (self.now, node.into().map(Node::id));
        self.log.push(Record { at, node, event });
    }
}
