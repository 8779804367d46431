//! Runs the timers of the nodes' TCP sockets in virtual time.
//!
//! Each [`End`] of a connection keeps its segments until the peer has acknowledged them, and repeats
//! them with the kernel's backoff. So a connection waits across a cut, and goes on some time after
//! the heal. The repetitions that the kernel makes by the wall clock are discarded.
//!
//! This module follows the frames and the programs' reports. `expiry` does what the timers call
//! for, `held` finds what a kernel has not sent, `buffer` narrows the windows, and `round_trip`
//! times the first repetition.

mod buffer;
mod end;
mod expiry;
mod held;
mod round_trip;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use quorate_preload_protocol::tcp::{Connection, Occasion, RECEIVE_BUFFER, Timeout, Timeouts};
use quorate_scenario::NodeId;
use quorate_scenario::log::{LogEvent, Record};

use super::Departure;
use super::frame::Segment;
use super::kernel::Kernel;
pub(super) use buffer::Capacities;
use buffer::{Buffer, USUAL_SIZE};
use end::{End, State};

/// A socket's node, its port and its peer.
type Key = (NodeId, u16, SocketAddr);

pub(super) type Kernels = BTreeMap<NodeId, Kernel>;

#[derive(Debug)]
pub(super) enum Action {
    /// Send this frame from the node, past its routes and its firewall.
    Send(Vec<u8>),
    /// Send this frame through the node's routes, which lead it back to the node.
    Loop(Vec<u8>),
    /// Give this segment to the node, whatever the faults.
    Inject(Segment),
    /// End the node's socket with this address and peer, if it still exists. The peer gets no reset.
    Abort(SocketAddr, SocketAddr),
    /// Tell the preload library why a socket has ended.
    Explain(Timeout),
    Depart(Departure),
}

#[derive(Debug, Default)]
pub(super) struct Tcp {
    capacities: Capacities,
    ends: BTreeMap<Key, End>,
    /// What the preload library has reported of the sockets. Others have the kernel's defaults.
    reported: BTreeMap<Key, Connection>,
    timers: BTreeSet<(Duration, Key)>,
    /// When the calls of `close` that wait by `SO_LINGER` must have returned.
    lingering: BTreeSet<(Duration, Key)>,
    /// The sockets that have begun to connect since virtual time last advanced.
    connecting: Vec<Key>,
    /// The sockets whose SYN the kernel must repeat now, and how often it has done so before.
    awaited: BTreeMap<Key, u8>,
    /// The idle ends whose peer's window is closed.
    facing_closed_window: BTreeSet<Key>,
    /// The socket that is about to answer a SYN with a limited segment size.
    limited_caller: Option<Key>,
    /// The ends whose own window is narrowed.
    narrowed: BTreeSet<Key>,
    pub(super) actions: Vec<(NodeId, Action)>,
    pub(super) log: Vec<Record>,
}

impl Tcp {
    pub(super) fn new(capacities: Capacities) -> Self {
        Self {
            capacities,
            ..Self::default()
        }
    }

    pub(super) fn next(&self) -> Option<Duration> {
        if !self.actions.is_empty() {
            return Some(Duration::ZERO);
        }
        let firsts = [self.timers.first(), self.lingering.first()];
        firsts.into_iter().flatten().map(|(at, _)| *at).min()
    }

    pub(super) fn remove(&mut self, node: NodeId) {
        for key in Vec::from_iter(self.ends.keys().copied().filter(|key| key.0 == node)) {
            self.forget(key);
        }
        self.reported.retain(|key, _| key.0 != node);
        self.actions.retain(|(its, _)| *its != node);
    }

    /// Forgets the ends whose frames were led back to their node, if their peer's address has left it.
    pub(super) fn follow_addresses(&mut self, node: NodeId, kernel: &Kernel) {
        let left = self
            .ends
            .iter()
            .filter(|(key, end)| key.0 == node && end.is_looped && !kernel.has(key.2.ip()));
        for key in Vec::from_iter(left.map(|(key, _)| *key)) {
            self.forget(key);
        }
    }

    pub(super) fn describe(&mut self, node: NodeId, connection: Connection, now: Duration) {
        let key = (node, connection.own.port(), connection.peer);
        match (connection.occasion, self.ends.get_mut(&key)) {
            (Occasion::Connecting, _) => self.connecting.push(key),
            (Occasion::Resized(size), Some(end)) => end.requested_buffer = Some(size),
            (Occasion::Lingering(seconds), Some(end)) => {
                let limit = now + Duration::from_secs(seconds.into());
                end.lingers_until = Some(limit);
                self.lingering.insert((limit, key));
            }
            _ => {}
        }
        self.reported.insert(key, connection);
        if connection.occasion != Occasion::Connecting {
            self.confirm(key, now);
        }
        self.arm(key);
    }

    /// Takes over a socket whose peer was on its node. If it connected elsewhere at first, its
    /// options are known only here.
    pub(super) fn adopt(&mut self, node: NodeId, connection: Connection, now: Duration) {
        let known = self
            .reported
            .get(&(node, connection.own.port(), connection.peer));
        if known.is_none_or(|it| it.inode != connection.inode)
            || connection.timeouts != Timeouts::DEFAULT
        {
            let occasion = Occasion::Options;
            self.describe(
                node,
                Connection {
                    occasion,
                    ..connection
                },
                now,
            );
        }
    }

    /// Returns the reset for the connection that last had a socket's port and peer, if that is closed.
    pub(super) fn closed(&self, node: NodeId, connection: &Connection) -> Option<Segment> {
        let end = self
            .ends
            .get(&(node, connection.own.port(), connection.peer))?;
        end.has_closed.then(|| end.reset())
    }

    /// Records that a listener has made a socket for this connection.
    fn confirm(&mut self, key: Key, now: Duration) {
        if let Some(end) = self.ends.get_mut(&key)
            && end.state == State::Accepting
        {
            (end.state, end.confirms) = (State::Open, true);
            end.unacknowledged.clear();
            end.begin_wait(now);
        }
    }

    /// Records a segment that has left a node's kernel. Returns whether it is to travel now.
    pub(super) fn sent(
        &mut self,
        node: NodeId,
        segment: &Segment,
        frame: &[u8],
        now: Duration,
    ) -> bool {
        let key = (node, segment.source.port(), segment.destination);
        match self.ends.get_mut(&key) {
            Some(end) if segment.is_syn && end.lacks_syn() => {
                return self.take_syn(key, segment, frame, now);
            }
            _ if segment.is_simulated => return true,
            Some(end) if end.is_looped && !segment.is_syn => {
                let mut frame = frame.to_vec();
                segment.mark_as_simulated(&mut frame);
                self.actions.push((node, Action::Loop(frame)));
                return false;
            }
            // A socket that connects resets what the peer has left of an earlier connection.
            Some(end) if segment.is_reset && end.state == State::Connecting => return true,
            _ if segment.is_reset => self.forget(key),
            Some(end) if segment.is_syn && end.next == segment.end() => {
                return std::mem::take(&mut end.is_asked_again);
            }
            // The socket has connected within its node, which the peer's address has left since.
            Some(end)
                if end.state == State::Connecting && !segment.is_syn && segment.length > 0 =>
            {
                self.open(key, End::new(segment, now));
            }
            Some(_) if !segment.is_syn => self.confirm(key, now),
            _ if segment.length > 0 => self.open(key, End::new(segment, now)),
            _ => {}
        }
        let Some(end) = self.ends.get_mut(&key) else {
            return true;
        };
        let passes = end.send(segment, frame, now);
        self.arm(key);
        passes
    }

    fn open(&mut self, key: Key, mut end: End) {
        end.has_small_segments |= self.limited_caller == Some(key);
        end.due = self.ends.get(&key).and_then(|old| old.due);
        self.ends.insert(key, end);
    }

    /// Narrows the window of a segment that is about to arrive. Returns whether it confirms that its
    /// destination is reachable. Call this only while no program reads, or the seed will not repeat.
    pub(super) fn leave(
        &mut self,
        node: NodeId,
        kernel: &Kernel,
        segment: &mut Segment,
        frame: &mut [u8],
        now: Duration,
    ) -> bool {
        let key = (node, segment.source.port(), segment.destination);
        let Some(end) = self.ends.get_mut(&key) else {
            return false;
        };
        if let (Some(acknowledged), false) = (
            segment.acknowledged,
            segment.is_reset || end.has_scaled_windows(),
        ) {
            let has_long_request = end.has_long_request();
            let capacities = if end.has_small_segments {
                Capacities::LIMITED
            } else {
                self.capacities
            };
            let buffer =
                (end.buffer).get_or_insert_with(|| Buffer::new(capacities, acknowledged, now));
            if let Some(size) = end.requested_buffer {
                // On Linux, the writer's buffer would grow with a large one.
                let growth = size.saturating_sub(USUAL_SIZE);
                buffer.fix(Some(size.saturating_add(growth).max(USUAL_SIZE)));
            } else if self.reported.get(&key).is_some_and(|it| it.has_own_buffer) {
                buffer.fix(None);
            } else if has_long_request {
                buffer.grow();
            }
            // The node may have chosen a large buffer, or the listener of a socket that is not accepted.
            let unread = || {
                let socket = kernel.sockets.find(segment.source, segment.destination)?;
                let first = match socket.inode {
                    0 => socket.receive_buffer,
                    _ => kernel.settings.first_receive_buffer(),
                };
                let is_large = first.is_some_and(|it| it != RECEIVE_BUFFER && it > 2 * USUAL_SIZE);
                (!is_large).then_some(socket.unread)
            };
            let window = buffer.window(acknowledged, segment.window, unread, now);
            if window < segment.window {
                segment.window = window;
                segment.set_window(frame, window);
                self.narrowed.insert(key);
            }
        }
        std::mem::take(&mut end.confirms)
    }

    /// Sends a new window for each socket whose program has made room in a narrowed buffer. The
    /// kernel does not know that the peer waits for that.
    pub(super) fn widen_windows(&mut self, kernels: &Kernels, now: Duration) {
        let mut updates = Vec::new();
        self.narrowed.retain(|key| {
            let end = self
                .ends
                .get_mut(key)
                .expect("a narrowed window has its end");
            let update = end.acknowledgement();
            let (Some(buffer), Some(acknowledged)) = (&mut end.buffer, update.acknowledged) else {
                return false;
            };
            let Some(shown) = buffer.narrowed_to else {
                return false;
            };
            let socket = kernels[&key.0]
                .sockets
                .find(update.source, update.destination);
            let Some(socket) = socket.filter(|it| !it.is_remnant()) else {
                return false;
            };
            let mut wider = *buffer;
            let window = wider.window(acknowledged, update.window, || Some(socket.unread), now);
            // Like the kernel, announce only a window that is worth a frame.
            let worth = shown.wrapping_add(u32::from(update.window / 2));
            let is_wider = is_after(acknowledged.wrapping_add(window.into()), worth);
            if is_wider {
                updates.push((*key, update.frame(), socket));
            }
            !is_wider
        });
        for (key, frame, socket) in updates {
            self.transmit(key, frame, &kernels[&key.0], Some(&socket));
        }
    }

    /// Returns whether a segment must wait for its repetition, because a listener with a full
    /// backlog has ignored the first one. The kernel would take it for a false SYN cookie, and reset
    /// the connection.
    pub(super) fn is_early(&self, node: NodeId, segment: &Segment) -> bool {
        let key = (node, segment.destination.port(), segment.source);
        self.ends.get(&key).is_some_and(|end| {
            end.state == State::Accepting
                && end.latest.source == segment.destination
                && end.latest.acknowledged != Some(segment.sequence)
                && !segment.is_syn
                && !segment.is_reset
        })
    }

    /// Records that a segment has reached the node that has its destination.
    pub(super) fn delivered(&mut self, from: NodeId, to: NodeId, segment: &Segment) {
        // A listener that has answered a SYN takes nothing from its repetition.
        let has_answered = || {
            let receiver = self
                .ends
                .get(&(to, segment.destination.port(), segment.source));
            receiver.is_some_and(|it| it.state == State::Accepting && !it.unacknowledged.is_empty())
        };
        if segment.length == 0 || (segment.is_syn && has_answered()) {
            return;
        }
        if let Some(end) = self
            .ends
            .get_mut(&(from, segment.source.port(), segment.destination))
        {
            end.deliver(segment);
        }
    }

    /// Returns whether the data of a socket with this port and peer has left the node.
    pub(super) fn follows(&self, node: NodeId, connection: &Connection) -> bool {
        let end = self
            .ends
            .get(&(node, connection.own.port(), connection.peer));
        end.is_some_and(|it| it.state == State::Open)
    }

    /// Records a segment that a node has received.
    pub(super) fn arrived(
        &mut self,
        node: NodeId,
        kernel: &Kernel,
        segment: &Segment,
        now: Duration,
    ) {
        let key = (node, segment.destination.port(), segment.source);
        let is_current =
            |end: &&mut End| !(segment.is_syn && end.has_closed && end.has_peer_closed);
        let Some(end) = self.ends.get_mut(&key).filter(is_current) else {
            self.limited_caller = end::is_limited(segment).then_some(key);
            return self.expect_answer(key, kernel, segment, now);
        };
        // The kernel discards what goes to an address that has left the node.
        let own = segment.destination;
        let is_away =
            || !kernel.has(own.ip()) && kernel.sockets.find(own, segment.source).is_some();
        if own != end.latest.source || !kernel.is_up || is_away() {
            return;
        }
        if segment.is_reset {
            if end.state == State::Open && !end.has_closed {
                self.record(key, "is reset", now);
            }
            return self.forget(key);
        }
        // A duplicate makes a socket look for a new route, as a timer does.
        end.is_looped |= end.is_duplicate(segment) && key.2.is_ipv6() && kernel.has(key.2.ip());
        let was_held = end.backoff.expiries > 0;
        let was_probed = end.has_lost_segments();
        if end.receive(segment, now) && was_probed {
            end.sent_at = now;
            self.actions
                .extend(end.repetitions().map(|frame| (node, Action::Send(frame))));
            if was_held {
                self.record(key, "goes on", now);
            }
        }
        self.arm(key);
    }

    /// Records that no host has the destination of a node's segment.
    pub(super) fn unrouted(
        &mut self,
        node: NodeId,
        kernel: &Kernel,
        segment: &Segment,
        now: Duration,
    ) {
        let key = (node, segment.source.port(), segment.destination);
        if let Some(end) = self.ends.get_mut(&key) {
            end.find_no_host(segment);
            if end.state == State::Connecting {
                self.record(key, "finds no host", now);
            }
            self.arm(key);
        }
        // If that makes the socket give up, Linux reports the timeout.
        if self
            .ends
            .get(&key)
            .is_some_and(|end| end.due.is_some_and(|at| at <= now))
        {
            self.expire_end(key, kernel, now);
            self.arm(key);
        }
    }

    fn forget(&mut self, key: Key) {
        self.reported.remove(&key);
        self.awaited.remove(&key);
        self.facing_closed_window.remove(&key);
        self.narrowed.remove(&key);
        if let Some(due) = self.ends.remove(&key).and_then(|end| end.due) {
            self.timers.remove(&(due, key));
        }
    }

    fn timeouts(&self, key: Key) -> Timeouts {
        let reported = self.reported.get(&key);
        reported.map_or(Timeouts::DEFAULT, |it| it.timeouts)
    }

    /// Brings an end's timer up to date.
    fn arm(&mut self, key: Key) {
        let timeouts = self.timeouts(key);
        let Some(end) = self.ends.get_mut(&key) else {
            return;
        };
        let due = end.timer(timeouts).map(|(at, _)| at);
        let old = std::mem::replace(&mut end.due, due);
        if old != due {
            if let Some(old) = old {
                self.timers.remove(&(old, key));
            }
            self.timers.extend(due.map(|at| (at, key)));
        }
        if end.is_idle() && end.is_window_closed() {
            self.facing_closed_window.insert(key);
        }
    }

    fn record(&mut self, (node, port, peer): Key, change: &str, at: Duration) {
        let (peer, change) = (peer.to_string(), change.to_owned());
        let (node, event) = (Some(node), LogEvent::Tcp { port, peer, change });
        self.log.push(Record { at, node, event });
    }
}

/// Compares two sequence numbers, which wrap around.
fn is_after(one: u32, other: u32) -> bool {
    one.wrapping_sub(other) as i32 > 0
}
