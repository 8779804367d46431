//! One end of a connection: what its frames show, and the timer that Linux would run for it.

use std::collections::VecDeque;
use std::time::Duration;

use quorate_preload_protocol::tcp::Timeouts;

use super::buffer::Buffer;
use super::is_after;
use super::round_trip::RoundTrip;
use crate::network::settings::Settings;
use crate::network::simulated::frame::Segment;
use crate::network::timers::{
    Backoff, FIRST_SYN_RETRY, LONGEST_RETRY, NOMINAL_RETRY, doubled, expiry, patience, user_timeout,
};

const TIME_WAIT: Duration = Duration::from_mins(1);
/// How soon a SYN is repeated after the peer has answered it for an earlier connection.
const HURRIED_RETRY: Duration = Duration::from_millis(4);
/// The smallest value of `tcp_fin_timeout`. The setting is read only when that has passed.
const FIRST_FIN_TIMEOUT: Duration = Duration::from_secs(1);
/// The retries of a closed socket if `tcp_orphan_retries` is 0.
const ORPHAN_RETRIES: u32 = 8;
/// The data of a full segment with the usual MTU.
const FULL_SEGMENT: u32 = 1460;
/// A socket that has sent this much may be waiting to read until it has sent all, and must take the
/// answer meanwhile. On Linux, its send buffer would have grown for that.
const LONG_REQUEST: u64 = 2 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Connecting,
    /// The socket has answered a SYN. It keeps repeating that answer until it shows further life,
    /// because a listener with a full backlog ignores the acknowledgement.
    Accepting,
    Open,
}

/// What happens at an end's timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Expiry {
    /// An early repetition, which counts for no limit.
    TailProbe,
    Repeat,
    /// The socket has data that it could not send.
    Persist,
    Keepalive,
    /// The socket waits for its peer's FIN, which a closed socket does only for a while.
    FinTimeout,
    TimeWait,
}

#[derive(Debug)]
pub(super) struct End {
    pub(super) state: State,
    /// The socket's latest segment, with its acknowledgement and its window.
    pub(super) latest: Segment,
    /// The peer's latest window.
    peer_window: u16,
    /// The sequence number of the peer's next byte. The kernel's acknowledgements may not have shown it.
    expected: Option<u32>,
    heard_at: Duration,
    /// The sequence number of the socket's next new byte.
    pub(super) next: u32,
    sent_bytes: u64,
    largest_segment: u32,
    /// A socket in its handshake has none if its firewall has dropped the SYN.
    pub(super) unacknowledged: VecDeque<(Segment, Vec<u8>)>,
    /// Whether data waits in the kernel, for the peer's window or for a way out of the node.
    pub(super) has_unsent: bool,
    pub(super) has_closed: bool,
    pub(super) has_peer_closed: bool,
    /// By how many bits the peer's windows are shifted, if a program has turned that on.
    peer_scale: Option<u8>,
    /// Whether a program or a rule has limited the segment size in a SYN of the connection.
    pub(super) has_small_segments: bool,
    pub(super) buffer: Option<Buffer>,
    /// The receive buffer that the program has asked for after the handshake.
    pub(super) requested_buffer: Option<u32>,
    pub(super) backoff: Backoff,
    round_trip: RoundTrip,
    /// When the socket has last sent data or a SYN, be it new or repeated.
    pub(super) sent_at: Duration,
    /// The end of the furthest segment that has reached the peer, and when that was last sent. On
    /// Linux, the peer's acknowledgements echo that time.
    delivered: Option<(u32, Duration)>,
    /// When the peer has answered the first SYN for an earlier connection.
    misanswered_at: Option<Duration>,
    has_probed_tail: bool,
    /// The probes for the window or of keepalive since the peer was last heard.
    unanswered: u32,
    /// When keepalive may send its next probe, even if the last one was answered.
    keepalive_from: Duration,
    pub(super) fin_timeout: Duration,
    /// Whether the peer's address has moved to the socket's node. A socket of IPv6 keeps its old
    /// route until a timer of the kernel expires, so the network leads its frames back.
    pub(super) is_looped: bool,
    /// Whether the socket has made progress, which its next segment tells the table of neighbours.
    pub(super) confirms: bool,
    /// Whether the peer has repeated its SYN, so that the kernel's next answer is no timer's.
    pub(super) is_asked_again: bool,
    /// How often the kernel had repeated its dropped SYN when another last tried the way.
    pub(super) repetitions_at_trial: u8,
    /// Whether the last repetition has found no route.
    pub(super) is_unroutable: bool,
    /// Whether the kernel has ever shown a socket for this end. It has none for one that it forwards.
    pub(super) has_socket: bool,
    /// When the time of `SO_LINGER` ends for the latest `close` of one of the socket's descriptors.
    pub(super) lingers_until: Option<Duration>,
    /// The end's entry in `Tcp::timers`.
    pub(super) due: Option<Duration>,
}

impl End {
    pub(super) fn new(first: &Segment, now: Duration) -> Self {
        Self {
            state: match (first.is_syn, first.acknowledged) {
                (true, None) => State::Connecting,
                (true, Some(_)) => State::Accepting,
                (false, _) => State::Open,
            },
            latest: *first,
            peer_window: u16::MAX,
            expected: first.acknowledged,
            heard_at: now,
            next: first.sequence,
            sent_bytes: 0,
            largest_segment: FULL_SEGMENT,
            unacknowledged: VecDeque::new(),
            has_unsent: false,
            has_closed: false,
            has_peer_closed: false,
            peer_scale: first.scale,
            has_small_segments: is_limited(first),
            buffer: None,
            requested_buffer: None,
            backoff: Backoff::new(now),
            round_trip: RoundTrip::default(),
            sent_at: now,
            delivered: None,
            misanswered_at: None,
            has_probed_tail: false,
            unanswered: 0,
            keepalive_from: now,
            is_looped: false,
            fin_timeout: FIRST_FIN_TIMEOUT,
            confirms: false,
            is_asked_again: false,
            repetitions_at_trial: 0,
            is_unroutable: false,
            has_socket: false,
            lingers_until: None,
            due: None,
        }
    }

    pub(super) fn begin_wait(&mut self, now: Duration) {
        (self.backoff, self.has_probed_tail) = (Backoff::new(now), false);
    }

    pub(super) fn silence(&self, now: Duration) -> Duration {
        now.saturating_sub(self.heard_at)
    }

    pub(super) fn has_lost_segments(&self) -> bool {
        self.has_probed_tail || self.backoff.expiries > 0
    }

    pub(super) fn lacks_syn(&self) -> bool {
        self.state == State::Connecting && self.unacknowledged.is_empty()
    }

    /// Returns whether the kernel could get data that it does not send, and no timer would run.
    pub(super) fn is_idle(&self) -> bool {
        self.state == State::Open
            && self.unacknowledged.is_empty()
            && !self.has_unsent
            && !self.has_closed
    }

    pub(super) fn has_scaled_windows(&self) -> bool {
        self.peer_scale.is_some()
    }

    /// Returns whether the peer's window may keep the kernel from sending its next segment.
    pub(super) fn is_window_closed(&self) -> bool {
        u32::from(self.peer_window) << self.peer_scale.unwrap_or(0) < self.largest_segment
    }

    pub(super) fn has_long_request(&self) -> bool {
        self.sent_bytes > LONG_REQUEST
    }

    /// Records a segment of the kernel. Returns whether it is to travel now.
    pub(super) fn send(&mut self, segment: &Segment, frame: &[u8], now: Duration) -> bool {
        self.latest = *segment;
        if let Some(acknowledged) = segment.acknowledged {
            self.expect(acknowledged);
        }
        if segment.length == 0 || !is_after(segment.end(), self.next) {
            // A node that forwards a connection may have missed a segment, and then passes on its
            // repetition.
            let is_kept = |(own, _): &(Segment, _)| {
                !is_after(own.sequence, segment.sequence) && is_after(own.end(), segment.sequence)
            };
            return segment.length == 0 || !self.unacknowledged.iter().any(is_kept);
        }
        if self.unacknowledged.is_empty() {
            self.begin_wait(now);
        }
        (self.next, self.has_unsent, self.sent_at) = (segment.end(), false, now);
        self.sent_bytes += u64::from(segment.length);
        self.largest_segment = self.largest_segment.max(segment.length);
        self.has_closed |= segment.is_fin;
        self.unacknowledged.push_back((*segment, frame.to_vec()));
        // After a loss, new data waits for the next repetition.
        self.backoff.expiries == 0
    }

    /// Records that one of the socket's segments has reached the peer. A duplicate counts only if it
    /// is of the last data.
    pub(super) fn deliver(&mut self, segment: &Segment) {
        if (self.delivered).is_none_or(|(end, _)| !is_after(end, segment.end())) {
            self.delivered = Some((segment.end(), self.sent_at));
        }
    }

    /// Returns whether a segment of the peer repeats data that the socket has already got.
    pub(super) fn is_duplicate(&self, segment: &Segment) -> bool {
        segment.length > 0 && (self.expected).is_some_and(|it| !is_after(segment.end(), it))
    }

    fn expect(&mut self, sequence: u32) {
        if self.expected.is_none_or(|it| is_after(sequence, it)) {
            self.expected = Some(sequence);
        }
    }

    /// Records a segment of the peer. Returns whether it has acknowledged something new.
    pub(super) fn receive(&mut self, segment: &Segment, now: Duration) -> bool {
        let Some(acknowledged) = segment.acknowledged else {
            self.is_asked_again = segment.is_syn;
            return false;
        };
        let is_handshake = segment.is_syn && acknowledged == self.next && !self.lacks_syn();
        if self.state == State::Connecting && !is_handshake {
            self.misanswered_at = Some(now);
            return false;
        } else if segment.is_syn {
            self.peer_scale = self.peer_scale.and(segment.scale);
            self.has_small_segments |= is_limited(segment);
        }
        // The kernel answers a probe or an old segment, and takes nothing else from it.
        let expected = self.expected.unwrap_or(segment.sequence);
        if is_after(expected, segment.end()) {
            return false;
        } else if !is_after(segment.sequence, expected) {
            self.expect(segment.end());
        }
        self.peer_window = segment.window;
        (self.heard_at, self.unanswered, self.is_unroutable) = (now, 0, false);
        self.has_peer_closed |= segment.is_fin;
        let is_covered = |(own, _): &&(Segment, _)| !is_after(own.end(), acknowledged);
        let count = self.unacknowledged.iter().take_while(is_covered).count();
        if count > 0 && self.state != State::Accepting {
            self.unacknowledged.drain(..count);
            let time = (self.delivered).map_or(Duration::ZERO, |(_, sent_at)| now - sent_at);
            if is_handshake {
                self.round_trip = RoundTrip::of_handshake(time);
            } else {
                self.round_trip.add(time);
            }
            (self.state, self.confirms) = (State::Open, true);
            self.begin_wait(now);
            return true;
        }
        if self.has_unsent {
            // With an open window, the kernel has just tried to send.
            (self.has_unsent, self.backoff.set_at) = (self.is_window_closed(), now);
        }
        false
    }

    /// Follows the node's message that the oldest segment has found no host. Linux then takes the
    /// last doubling back; see RFC 6069.
    pub(super) fn find_no_host(&mut self, segment: &Segment) {
        let is_oldest =
            (self.unacknowledged.front()).is_some_and(|(it, _)| it.sequence == segment.sequence);
        if is_oldest && self.state == State::Open {
            self.backoff.doublings = self.backoff.doublings.saturating_sub(1);
        }
    }

    pub(super) fn timer(&self, timeouts: Timeouts) -> Option<(Duration, Expiry)> {
        if self.is_looped {
            return None;
        } else if let (Some(at), State::Connecting, 0) =
            (self.misanswered_at, self.state, self.backoff.expiries)
        {
            return Some((expiry(at, HURRIED_RETRY), Expiry::Repeat));
        } else if self.state != State::Open {
            return Some((self.backoff.due(FIRST_SYN_RETRY, timeouts), Expiry::Repeat));
        }
        let (segments, first_retry) = (self.unacknowledged.len(), self.round_trip.first_retry());
        let waiting = match self.round_trip.tail_probe(segments) {
            _ if segments == 0 => self.has_unsent.then_some((first_retry, Expiry::Persist)),
            Some(wait) if !self.has_lost_segments() => Some((wait, Expiry::TailProbe)),
            _ => Some((first_retry, Expiry::Repeat)),
        };
        if let Some((wait, kind)) = waiting {
            return Some((self.backoff.due(wait, timeouts), kind));
        }
        if self.has_closed && self.has_peer_closed {
            return Some((self.heard_at + TIME_WAIT, Expiry::TimeWait));
        }
        let keepalive = expiry(self.heard_at, seconds(timeouts.idle)).max(self.keepalive_from);
        let timers = [
            (timeouts.idle > 0).then_some((keepalive, Expiry::Keepalive)),
            (self.has_closed).then_some((self.heard_at + self.fin_timeout, Expiry::FinTimeout)),
        ];
        timers.into_iter().flatten().min_by_key(|(at, _)| *at)
    }

    /// Follows the expiry of a timer that sends something. Returns false if the socket gives up
    /// instead. `is_orphan` says that its program has closed it.
    pub(super) fn retry(
        &mut self,
        kind: Expiry,
        timeouts: Timeouts,
        settings: &Settings,
        is_orphan: bool,
        now: Duration,
    ) -> bool {
        let limit = user_timeout(timeouts);
        let before = self.backoff;
        let has_waited = |time| before.expiries > 0 && now >= before.began + time;
        let is_at_longest =
            doubled(self.round_trip.first_retry(), before.doublings) == LONGEST_RETRY;
        let retries = || match settings.tcp(if is_orphan {
            "tcp_orphan_retries"
        } else {
            "tcp_retries2"
        }) {
            Some(0) | None if is_orphan && !is_at_longest => ORPHAN_RETRIES,
            retries => retries.unwrap_or(0),
        };
        match (kind, self.state) {
            (_, State::Connecting) => {
                self.backoff
                    .retry_syn(now, timeouts, settings.linear_syn_retries())
            }
            (_, State::Accepting) => {
                self.backoff.retry(now);
                before.expiries < settings.syn_ack_retries()
            }
            (Expiry::TailProbe, _) => {
                (self.has_probed_tail, self.backoff.set_at) = (true, now);
                true
            }
            (Expiry::Repeat, _) => {
                self.backoff.retry(now);
                !has_waited(limit.unwrap_or_else(|| patience(NOMINAL_RETRY, retries())))
            }
            (Expiry::Persist, _) => {
                let retries = retries();
                self.backoff.retry(now);
                self.unanswered += 1;
                !limit.is_some_and(has_waited)
                    && self.unanswered <= retries
                    && !(is_orphan && is_at_longest)
            }
            _ => {
                self.keepalive_from = expiry(now, seconds(timeouts.interval));
                self.unanswered += 1;
                limit.map_or(self.unanswered <= timeouts.probes, |it| {
                    self.unanswered == 1 || now < self.heard_at + it
                })
            }
        }
    }

    /// Returns the frames of the segments that the peer has not acknowledged.
    pub(super) fn repetitions(&self) -> impl Iterator<Item = Vec<u8>> {
        self.unacknowledged.iter().map(|(segment, frame)| {
            let mut frame = frame.clone();
            segment.refresh(&mut frame, &self.latest);
            frame
        })
    }

    /// Returns the frames that a timer repeats: the first, and those that Linux would merge with it.
    pub(super) fn first_repetitions(&self) -> Vec<Vec<u8>> {
        let mut size = 0;
        let merged = self.unacknowledged.iter().take_while(|(segment, _)| {
            size += segment.length;
            size <= self.largest_segment
        });
        self.repetitions().take(merged.count().max(1)).collect()
    }

    pub(super) fn acknowledgement(&self) -> Segment {
        Segment {
            sequence: self.next,
            is_syn: false,
            ..self.latest
        }
    }

    /// Returns a segment that is out of date, which the peer answers with its window or a reset.
    pub(super) fn probe(&self) -> Segment {
        Segment {
            sequence: self.next.wrapping_sub(1),
            ..self.acknowledgement()
        }
    }

    /// Returns an acknowledgement that the socket takes for its peer's. It says nothing new, but
    /// makes the kernel try again to send what it has held back.
    pub(super) fn nudge(&self) -> Segment {
        Segment {
            sequence: self.expected.unwrap_or(0),
            acknowledged: Some(self.next),
            window: self.peer_window,
            ..Segment::bare(self.latest.destination, self.latest.source)
        }
    }

    /// Returns the peer's SYN, which a listener's socket answers again.
    pub(super) fn peers_syn(&self) -> Segment {
        Segment {
            sequence: self.latest.acknowledged.unwrap_or(0).wrapping_sub(1),
            acknowledged: None,
            is_syn: true,
            ..self.nudge()
        }
    }

    /// Returns a reset that the socket takes for its peer's.
    pub(super) fn reset(&self) -> Segment {
        Segment {
            is_reset: true,
            ..self.nudge()
        }
    }
}

pub(super) fn is_limited(syn: &Segment) -> bool {
    syn.offered_size
        .is_some_and(|it| u32::from(it) <= FULL_SEGMENT)
}

fn seconds(count: u32) -> Duration {
    Duration::from_secs(count.into())
}
