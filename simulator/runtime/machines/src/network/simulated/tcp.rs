//! Runs the timers of the nodes' TCP sockets in virtual time.
//!
//! Each [`End`] of a connection keeps its segments until the peer has acknowledged them, and repeats
//! them with the kernel's backoff. So a connection waits across a cut, and goes on some time after
//! the heal. The repetitions that the kernel makes by the wall clock are discarded.
//!
//! When a limit expires, the socket gets a reset, because nothing outside a process can cause
//! `ETIMEDOUT`. A line in a file makes the preload library report that error instead.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::time::Duration;

use procfs::net::{TcpNetEntry, TcpState};
use quorate_preload_protocol::tcp::{Connection, Timeouts};
use quorate_random::Rng;
use quorate_scenario::NodeId;
use quorate_scenario::log::{LogEvent, Record};

use super::Departure;
use super::frame::Segment;
use super::tables::Tables;
use crate::network::switch::HardwareAddress;

/// The time until the first repetition of data. The seed adds up to `SLACK`, as the kernel's coarse
/// timers do. Each further wait is twice as long, up to `LONGEST_RETRY`.
const FIRST_RETRY: Duration = Duration::from_millis(204);
const SLACK: Duration = Duration::from_millis(25);
const FIRST_SYN_RETRY: Duration = Duration::from_secs(1);
const LONGEST_RETRY: Duration = Duration::from_mins(2);
/// The kernel's defaults `tcp_retries2` and `tcp_synack_retries`.
const RETRIES: u32 = 15;
const SYN_ACK_RETRIES: u32 = 5;
/// The time after which ARP gives up.
const UNREACHABLE_AFTER: Duration = Duration::from_secs(3);
const TIME_WAIT: Duration = Duration::from_mins(1);
/// A smaller window may keep the kernel from sending its next segment.
const FULL_SEGMENT: u16 = 1460;

/// A socket's node, its port and its peer.
type Key = (NodeId, u16, SocketAddr);

#[derive(Debug)]
pub(super) enum Action {
    /// Send this frame from the node.
    Send(NodeId, Vec<u8>),
    /// Append this inode to the file of timeouts.
    Explain(u32),
    Depart(NodeId, Departure),
    /// Give this frame to the node, whatever the faults.
    Inject(NodeId, Vec<u8>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Connecting,
    /// The socket has answered a SYN. It keeps repeating that answer until it shows further life,
    /// because a listener with a full backlog ignores the acknowledgement.
    Accepting,
    Open,
}

/// What the frames show of one socket.
#[derive(Debug)]
struct End {
    state: State,
    /// The socket's latest segment, with its acknowledgement and its window.
    latest: Segment,
    /// The sequence number of the socket's next new byte.
    next: u32,
    unacknowledged: VecDeque<(Segment, Vec<u8>)>,
    has_closed: bool,
    has_peer_closed: bool,
    is_window_closed: bool,
    /// Whether data may be waiting for that window.
    has_unsent: bool,
    /// Whether the SYN waits for an answer to ARP, and so keeps its route.
    awaits_neighbour: bool,
    heard_at: Duration,
    /// Since when the socket has waited for an acknowledgement or for a window.
    waiting_since: Duration,
    /// The time of the last repetition or probe, or else `waiting_since`.
    tried_at: Duration,
    /// The number of repetitions or probes that have had no success.
    attempts: u32,
    first_retry: Duration,
    /// When the time of `SO_LINGER` ends for the latest `close` of one of the socket's descriptors.
    lingers_until: Option<Duration>,
    /// The end's entry in `Tcp::timers`.
    due: Option<Duration>,
}

/// What happens at an end's timer.
enum Expiry {
    Repeat,
    Probe,
    GiveUp,
    /// The connection is over, and `TIME_WAIT` ends.
    Forget,
}

impl End {
    fn begin_wait(&mut self, now: Duration) {
        (self.waiting_since, self.tried_at, self.attempts) = (now, now, 0);
    }

    /// Returns whether data or a FIN waits for a peer that does not answer or read.
    fn is_stuck(&self) -> bool {
        let is_held = self.attempts > 0 && !self.unacknowledged.is_empty();
        is_held || (self.is_window_closed && self.has_unsent && !self.has_closed)
    }

    fn timer(&self, timeouts: Timeouts) -> Option<(Duration, Expiry)> {
        let (first, retries) = match self.state {
            State::Connecting => (FIRST_SYN_RETRY, timeouts.syn_retries),
            State::Accepting => (FIRST_SYN_RETRY, SYN_ACK_RETRIES),
            State::Open => (self.first_retry, RETRIES),
        };
        let retry = self.tried_at + (self.tried_at - self.waiting_since + first).min(LONGEST_RETRY);
        let limit = (timeouts.user_timeout > 0)
            .then(|| Duration::from_millis(timeouts.user_timeout.into()));
        let unless = |is_over, expiry| if is_over { Expiry::GiveUp } else { expiry };
        let awaits_window = self.is_window_closed && !self.has_closed;
        if !self.unacknowledged.is_empty() || (awaits_window && self.has_unsent) {
            let expiry = if self.unacknowledged.is_empty() {
                Expiry::Probe
            } else {
                Expiry::Repeat
            };
            let has_limit = limit.is_some() && self.state == State::Open;
            return Some(match limit.map(|it| self.waiting_since + it) {
                Some(end) if end <= retry => (end, Expiry::GiveUp),
                _ => (
                    retry,
                    unless(self.attempts >= retries && !has_limit, expiry),
                ),
            });
        }
        if self.has_closed && self.has_peer_closed {
            return Some((self.heard_at + TIME_WAIT, Expiry::Forget));
        }
        // Data may come later, and the news of an open window may be lost.
        if awaits_window && timeouts.idle == 0 {
            return Some((retry, Expiry::Probe));
        }
        let seconds = |count: u32| Duration::from_secs(count.into());
        if self.attempts == 0 {
            let at = self.heard_at + seconds(timeouts.idle);
            return (timeouts.idle > 0).then_some((at, Expiry::Probe));
        }
        let at = self.tried_at + seconds(timeouts.interval);
        let is_over = limit.map_or(self.attempts >= timeouts.probes, |it| {
            at >= self.heard_at + it
        });
        (timeouts.idle > 0).then_some((at, unless(is_over, Expiry::Probe)))
    }

    fn repetitions(&self, node: NodeId) -> impl Iterator<Item = Action> {
        self.unacknowledged.iter().map(move |(segment, frame)| {
            let mut frame = frame.clone();
            segment.refresh(&mut frame, &self.latest);
            Action::Send(node, frame)
        })
    }

    /// Returns a segment that is out of date, which the peer answers with its window or a reset.
    fn probe(&self) -> Vec<u8> {
        let sequence = self.next.wrapping_sub(1);
        let probe = Segment {
            sequence,
            ..self.latest
        };
        probe.frame(HardwareAddress::CONFIGURED)
    }

    /// Returns a reset that the socket accepts as its peer's.
    fn reset(&self, node: NodeId) -> Action {
        let reset = Segment {
            source: self.latest.destination,
            destination: self.latest.source,
            sequence: self.latest.acknowledged.unwrap_or(0),
            acknowledged: Some(self.next),
            is_reset: true,
            ..self.latest
        };
        Action::Inject(node, reset.frame(HardwareAddress::of(node)))
    }
}

#[derive(Debug, Default)]
pub(super) struct Tcp {
    seed: u64,
    ends: BTreeMap<Key, End>,
    /// What the preload library has reported of the sockets. Others have the kernel's defaults.
    reported: BTreeMap<Key, Connection>,
    timers: BTreeSet<(Duration, Key)>,
    /// When the calls of `close` that wait by `SO_LINGER` must have returned.
    lingering: BTreeSet<(Duration, Key)>,
    pub(super) actions: Vec<Action>,
    pub(super) log: Vec<Record>,
}

impl Tcp {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            seed,
            ..Self::default()
        }
    }

    pub(super) fn next(&self) -> Option<Duration> {
        let firsts = self
            .timers
            .first()
            .into_iter()
            .chain(self.lingering.first());
        firsts.map(|(at, _)| *at).min()
    }

    pub(super) fn remove(&mut self, node: NodeId) {
        self.ends.retain(|key, _| key.0 != node);
        self.reported.retain(|key, _| key.0 != node);
        self.timers.retain(|(_, key)| key.0 != node);
    }

    pub(super) fn describe(&mut self, node: NodeId, connection: Connection, now: Duration) {
        let key = (node, connection.port, connection.peer);
        if connection.linger > 0
            && let Some(end) = self.ends.get_mut(&key)
        {
            let limit = now + Duration::from_secs(connection.linger.into());
            end.lingers_until = Some(limit);
            self.lingering.insert((limit, key));
        }
        self.reported.insert(key, connection);
        self.confirm(key);
        self.arm(key);
    }

    /// Records that a listener has made a socket for this connection.
    fn confirm(&mut self, key: Key) {
        if let Some(end) = self
            .ends
            .get_mut(&key)
            .filter(|it| it.state == State::Accepting)
        {
            (end.state, end.attempts) = (State::Open, 0);
            end.unacknowledged.clear();
        }
    }

    /// Records a segment that a node's kernel has sent. Returns whether it is to travel now.
    pub(super) fn sent(
        &mut self,
        node: NodeId,
        segment: &Segment,
        frame: &[u8],
        now: Duration,
    ) -> bool {
        let key = (node, segment.source.port(), segment.destination);
        let known = self.ends.get(&key);
        if segment.is_reset {
            // A socket that connects resets what the peer has left of an earlier connection.
            if known.is_none_or(|end| end.state != State::Connecting) {
                self.forget(key);
            }
            return true;
        }
        if segment.is_syn && known.is_some_and(|end| end.next == segment.end()) {
            return false;
        } else if segment.is_syn || (known.is_none() && segment.length > 0) {
            self.open(key, segment, now);
        } else {
            self.confirm(key);
        }
        let Some(end) = self.ends.get_mut(&key) else {
            return true;
        };
        end.latest = *segment;
        let is_new = segment.length > 0 && is_after(segment.end(), end.next);
        if is_new {
            if end.unacknowledged.is_empty() {
                end.begin_wait(now);
            }
            (end.next, end.has_unsent) = (segment.end(), true);
            end.has_closed |= segment.is_fin;
            end.unacknowledged.push_back((*segment, frame.to_vec()));
        }
        // A node that forwards a connection may have missed a segment, and then passes on its
        // repetition.
        let is_kept = |(own, _): &(Segment, _)| {
            !is_after(own.sequence, segment.sequence) && is_after(own.end(), segment.sequence)
        };
        let passes = if is_new {
            // After a loss, new data waits for the next repetition.
            end.attempts == 0
        } else {
            segment.length == 0 || !end.unacknowledged.iter().any(is_kept)
        };
        self.arm(key);
        passes
    }

    fn open(&mut self, key: Key, segment: &Segment, now: Duration) {
        let state = match (segment.is_syn, segment.acknowledged) {
            (true, None) => State::Connecting,
            (true, Some(_)) => State::Accepting,
            (false, _) => State::Open,
        };
        let end = End {
            state,
            latest: *segment,
            next: segment.sequence,
            unacknowledged: VecDeque::new(),
            has_closed: false,
            has_peer_closed: false,
            is_window_closed: false,
            has_unsent: true,
            awaits_neighbour: false,
            heard_at: now,
            waiting_since: now,
            tried_at: now,
            attempts: 0,
            first_retry: FIRST_RETRY + Rng::new(self.seed ^ now.as_nanos() as u64).below(SLACK),
            lingers_until: None,
            due: self.ends.get(&key).and_then(|old| old.due),
        };
        self.ends.insert(key, end);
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

    /// Records a segment that a node has received.
    pub(super) fn arrived(&mut self, node: NodeId, segment: &Segment, now: Duration) {
        let key = (node, segment.destination.port(), segment.source);
        let Some(end) = self.ends.get_mut(&key) else {
            return;
        };
        if segment.is_reset {
            if end.state == State::Open && !end.has_closed {
                self.record(key, "is reset", now);
            }
            return self.forget(key);
        }
        let Some(acknowledged) = segment.acknowledged else {
            return;
        };
        end.heard_at = now;
        end.has_peer_closed |= segment.is_fin;
        let was_closed =
            std::mem::replace(&mut end.is_window_closed, segment.window < FULL_SEGMENT);
        let is_covered = |(own, _): &&(Segment, _)| !is_after(own.end(), acknowledged);
        let count = end.unacknowledged.iter().take_while(is_covered).count();
        let is_handshake =
            end.state == State::Connecting && segment.is_syn && acknowledged == end.next;
        if count > 0 && (end.state == State::Open || is_handshake) {
            let was_held = end.attempts > 0;
            end.unacknowledged.drain(..count);
            (end.state, end.awaits_neighbour) = (State::Open, false);
            end.begin_wait(now);
            if was_held {
                self.actions.extend(end.repetitions(node));
                self.record(key, "goes on", now);
            }
        } else if end.unacknowledged.is_empty() && was_closed {
            end.attempts = 0;
        } else if end.unacknowledged.is_empty() {
            end.begin_wait(now);
        }
        self.arm(key);
    }

    /// Records that no node has the address to which a segment goes.
    pub(super) fn unrouted(
        &mut self,
        node: NodeId,
        segment: &Segment,
        frame: &[u8],
        now: Duration,
    ) {
        let key = (node, segment.source.port(), segment.destination);
        let Some(end) = self
            .ends
            .get_mut(&key)
            .filter(|it| it.state == State::Connecting)
        else {
            return;
        };
        end.awaits_neighbour = true;
        if now >= end.waiting_since + UNREACHABLE_AFTER {
            let answer = segment.unreachable(frame, HardwareAddress::of(node));
            self.actions.push(Action::Inject(node, answer));
            self.record(key, "finds no host", now);
        }
    }

    /// Runs the timers that are due.
    pub(super) fn expire(&mut self, now: Duration, tables: impl Fn(NodeId) -> Tables) {
        while let Some(&(at, key)) = self.lingering.first().filter(|(at, _)| *at <= now) {
            self.lingering.remove(&(at, key));
            let is_overdue = |end: &End| end.lingers_until == Some(at) && end.is_stuck();
            // Only the `close` of the last descriptor waits.
            if self.ends.get(&key).is_some_and(is_overdue)
                && tables(key.0).is_closing(key.1, key.2.port())
            {
                self.actions
                    .push(Action::Depart(key.0, Departure::LongLinger));
            }
        }
        let mut sockets = BTreeMap::new();
        while let Some(&(_, key)) = self.timers.first().filter(|(at, _)| *at <= now) {
            let timeouts = self.timeouts(key);
            let end = self.ends.get_mut(&key).expect("a timer has its end");
            // A socket can stop connecting, and can get data that it may not send, without a frame.
            if end.state == State::Connecting || end.is_window_closed {
                let all = sockets
                    .entry(key.0)
                    .or_insert_with(|| tables(key.0).sockets());
                let is_same = |it: &&TcpNetEntry| {
                    end.state != State::Connecting || it.state == TcpState::SynSent
                };
                let Some(socket) = all.get(&(key.1, key.2.port())).filter(is_same) else {
                    self.forget(key);
                    continue;
                };
                if socket.tx_queue > 0 && !end.has_unsent {
                    end.begin_wait(now);
                }
                end.has_unsent = socket.tx_queue > 0;
            }
            let Some((_, expiry)) = end.timer(timeouts).filter(|(at, _)| *at <= now) else {
                self.arm(key);
                continue;
            };
            (end.tried_at, end.attempts) = (now, end.attempts + 1);
            match expiry {
                // The peer's address has moved to this node, so the answer will not show.
                Expiry::Repeat | Expiry::Probe
                    if !end.awaits_neighbour && tables(key.0).has_address(key.2.ip()) =>
                {
                    let first = end.unacknowledged.pop_front();
                    let mut frame = first.map_or_else(|| end.probe(), |(_, frame)| frame);
                    HardwareAddress::of(key.0).make_target(&mut frame);
                    self.actions.push(Action::Inject(key.0, frame));
                    self.forget(key);
                }
                Expiry::Repeat => {
                    self.actions.extend(end.repetitions(key.0));
                    if end.attempts == 1 && end.state != State::Accepting {
                        self.record(key, "is held", now);
                    }
                }
                Expiry::Probe => self.actions.push(Action::Send(key.0, end.probe())),
                // The socket may exist, and only wait for `accept`.
                Expiry::GiveUp if end.state == State::Accepting => self.forget(key),
                Expiry::GiveUp => self.time_out(key, now),
                Expiry::Forget => {
                    self.actions.push(end.reset(key.0));
                    self.forget(key);
                }
            }
            self.arm(key);
        }
    }

    fn time_out(&mut self, key: Key, now: Duration) {
        self.actions.push(match self.reported.get(&key) {
            Some(connection) => Action::Explain(connection.inode),
            None => Action::Depart(key.0, Departure::UntoldTimeout),
        });
        self.actions.push(self.ends[&key].reset(key.0));
        self.record(key, "has timed out", now);
        self.forget(key);
    }

    fn forget(&mut self, key: Key) {
        self.reported.remove(&key);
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
        if let Some(end) = self.ends.get_mut(&key) {
            let due = end.timer(timeouts).map(|(at, _)| at);
            if let Some(old) = std::mem::replace(&mut end.due, due) {
                self.timers.remove(&(old, key));
            }
            self.timers.extend(due.map(|at| (at, key)));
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
