//! Does what the timer of a socket calls for: repeats a segment, probes the peer, or gives up.
//!
//! Nothing outside a process can cause `ETIMEDOUT`. So a socket that gives up is reset or aborted,
//! and a line in a file makes the preload library report that error instead.

use std::time::Duration;

use nix::errno::Errno;
use quorate_preload_protocol::tcp::Timeout;

use super::end::{End, Expiry, State};
use super::{Action, Kernels, Key, Tcp};
use crate::network::simulated::Departure;
use crate::network::simulated::frame::{Content, Segment};
use crate::network::simulated::kernel::Kernel;
use crate::network::sockets::Socket;

/// The settings that would change the times of repetitions, with their defaults.
const UNMODELLED: [(&str, u32); 3] = [
    ("tcp_rto_max_ms", 120_000),
    ("tcp_rto_min_us", 200_000),
    ("tcp_thin_linear_timeouts", 0),
];
/// With `tcp_mtu_probing`, the kernel splits a segment above this size after that many repetitions.
const BASE_SEGMENT: u32 = 1024;
const RETRIES_BEFORE_SPLIT: u32 = 3;

impl Tcp {
    /// Runs the timers that are due.
    pub(in crate::network::simulated) fn expire(&mut self, kernels: &Kernels, now: Duration) {
        while let Some(&(at, key)) = self.lingering.first().filter(|(at, _)| *at <= now) {
            self.lingering.remove(&(at, key));
            let end = self
                .ends
                .get(&key)
                .filter(|it| it.lingers_until == Some(at));
            let socket = end.and_then(|it| kernels[&key.0].socket(it.latest.source, key.2));
            // Only the `close` of the last descriptor waits.
            if socket.is_some_and(|it| it.is_closing()) {
                self.actions
                    .push((key.0, Action::Depart(Departure::LongLinger)));
            }
        }
        while let Some(&(_, key)) = self.timers.first().filter(|(at, _)| *at <= now) {
            self.expire_end(key, &kernels[&key.0], now);
            self.arm(key);
        }
    }

    pub(super) fn expire_end(&mut self, key: Key, kernel: &Kernel, now: Duration) {
        let timeouts = self.timeouts(key);
        let end = self.ends.get_mut(&key).expect("a timer has its end");
        let (_, kind) = end.timer(timeouts).expect("the timer is set");
        if kind == Expiry::TimeWait {
            self.actions.push((key.0, Action::Inject(end.reset())));
            return self.forget(key);
        }
        let socket = kernel.socket(end.latest.source, key.2);
        if has_ended(end, socket.as_ref(), kernel) {
            return self.forget(key);
        }
        end.has_socket |= socket.is_some();
        let is_orphan = socket
            .as_ref()
            .is_some_and(|it| it.inode == 0 && (it.is_closing() || it.is_remnant()));
        match kind {
            Expiry::FinTimeout => return self.end_half_closed(key, kernel, socket, now),
            Expiry::Persist if socket.as_ref().is_none_or(|it| it.queued == 0) => {
                end.has_unsent = false;
                return;
            }
            _ => {}
        }

        let (is_queued, waits_since) = (is_queued(end, kernel), end.backoff.began);
        let goes_on = end.retry(kind, timeouts, &kernel.settings, is_orphan, now);
        // The limits count from the segment's last transmission, except `tcp_retries2` with IPv6.
        let counts_wait = key.2.is_ipv4() || timeouts.user_timeout > 0;
        if is_queued && end.backoff.expiries == 1 && counts_wait {
            end.backoff.began = waits_since;
        }
        if let Some(name) = unmodelled_setting(end, kind, kernel) {
            self.actions
                .push((key.0, Action::Depart(Departure::Setting(name))));
        }
        if !goes_on {
            return self.give_up(key, kind, kernel, socket.as_ref(), is_orphan, now);
        }
        let is_first = end.backoff.expiries == 1 && end.state != State::Accepting;
        let frames = match kind {
            // A listener repeats no SYN cookie, and no answer that ICMP has rejected.
            _ if end.state == State::Accepting && socket.is_none() => Vec::new(),
            // A listener forgets the SYN if its firewall drops the answer again.
            _ if end.state == State::Accepting && end.unacknowledged.is_empty() => {
                self.actions.push((key.0, Action::Inject(end.peers_syn())));
                return self.forget(key);
            }
            Expiry::Repeat if end.lacks_syn() => {
                self.try_syn(key, kernel, socket.as_ref());
                Vec::new()
            }
            Expiry::Repeat | Expiry::TailProbe if is_queued => Vec::new(),
            Expiry::Repeat | Expiry::TailProbe => {
                end.sent_at = now;
                end.first_repetitions()
            }
            Expiry::Persist if !end.is_window_closed() => {
                self.actions.push((key.0, Action::Inject(end.nudge())));
                Vec::new()
            }
            _ => vec![end.probe().frame()],
        };
        let is_local = key.2.is_ipv6() && kernel.has(key.2.ip());
        for frame in frames {
            if is_local && kind != Expiry::Repeat {
                self.actions.push((key.0, Action::Send(frame)));
            } else {
                self.transmit(key, frame, kernel, socket.as_ref());
                self.ends
                    .entry(key)
                    .and_modify(|end| end.is_looped = is_local);
            }
        }
        if is_first && kind == Expiry::Repeat {
            self.record(key, "is held", now);
        }
    }

    fn give_up(
        &mut self,
        key: Key,
        kind: Expiry,
        kernel: &Kernel,
        socket: Option<&Socket>,
        is_orphan: bool,
        now: Duration,
    ) {
        let end = &self.ends[&key];
        // The socket may exist, and only wait for `accept`.
        if end.state == State::Accepting {
            return self.forget(key);
        }
        let mut reset = Segment {
            is_reset: true,
            ..end.acknowledgement()
        }
        .frame();
        self.time_out(key, is_orphan, now);
        // The socket must be gone before a rule rejects its reset, or it would report that error.
        if kind == Expiry::Keepalive {
            let is_routed = prepare_for_routes(&mut reset, kernel, socket).is_some();
            let action = if is_routed {
                Action::Loop
            } else {
                Action::Send
            };
            self.actions.push((key.0, action(reset)));
        }
    }

    /// Sends a frame as the kernel would.
    pub(super) fn transmit(
        &mut self,
        key: Key,
        mut frame: Vec<u8>,
        kernel: &Kernel,
        socket: Option<&Socket>,
    ) {
        if let Some(segment) = prepare_for_routes(&mut frame, kernel, socket) {
            let result = kernel.emit(&frame);
            if segment.length > 0
                && let Some(end) = self.ends.get_mut(&key)
            {
                end.is_unroutable |= result == Err(Errno::ENETUNREACH);
            }
            // The kernel would split a segment that has become too large for the interface.
            if result != Err(Errno::EMSGSIZE) {
                return;
            }
        }
        self.actions.push((key.0, Action::Send(frame)));
    }

    fn end_half_closed(
        &mut self,
        key: Key,
        kernel: &Kernel,
        socket: Option<Socket>,
        now: Duration,
    ) {
        let seconds = kernel.settings.tcp("tcp_fin_timeout").unwrap_or(0);
        let limit = Duration::from_secs(seconds.max(1).into());
        let end = self.ends.get_mut(&key).expect("a timer has its end");
        if end.fin_timeout < limit {
            end.fin_timeout = limit;
        } else if socket.is_some_and(|it| it.inode == 0) {
            self.actions.push((key.0, Action::Inject(end.reset())));
            self.forget(key);
        } else {
            // The program has only shut its side down. Look again whether it has closed the socket.
            end.fin_timeout = end.silence(now) + limit;
        }
    }

    fn time_out(&mut self, key: Key, is_orphan: bool, now: Duration) {
        let end = &self.ends[&key];
        self.actions.extend(match self.reported.get(&key) {
            _ if is_orphan => None,
            Some(connection) => Some((
                key.0,
                Action::Explain(Timeout {
                    inode: connection.inode,
                    is_unroutable: end.is_unroutable,
                }),
            )),
            None => Some((key.0, Action::Depart(Departure::UntoldTimeout))),
        });
        // After its peer's FIN, a reset would give the program `SIGPIPE`.
        if !end.has_peer_closed {
            self.actions.push((key.0, Action::Inject(end.reset())));
        }
        self.actions
            .push((key.0, Action::Abort(end.latest.source, key.2)));
        self.record(key, "has timed out", now);
        self.forget(key);
    }
}

/// Prepares a frame for the node's routes and firewall and returns its segment, if it is to meet
/// those. One that a rule has translated must not meet that rule again.
fn prepare_for_routes(
    frame: &mut [u8],
    kernel: &Kernel,
    socket: Option<&Socket>,
) -> Option<Segment> {
    let Content::Segment(segment) = Content::of(frame) else {
        unreachable!("the frame has a segment");
    };
    let is_plain =
        socket.is_some_and(|it| (it.own, it.peer) == (segment.source, segment.destination));
    (kernel.is_changed && is_plain).then(|| {
        segment.mark_as_simulated(frame);
        segment
    })
}

/// Returns whether the end's socket has gone without a frame.
fn has_ended(end: &End, socket: Option<&Socket>, kernel: &Kernel) -> bool {
    match end.state {
        State::Connecting => !socket.is_some_and(Socket::is_connecting),
        // A listener that answers with a SYN cookie has no socket yet.
        State::Accepting => socket.is_none() && end.unacknowledged.is_empty(),
        // A rule may have translated its port.
        State::Open => socket.is_none() && (end.has_socket || !kernel.has_firewall),
    }
}

/// Returns whether the oldest segment still waits for an answer to ARP. The kernel then sends no
/// second copy.
fn is_queued(end: &End, kernel: &Kernel) -> bool {
    let Some((oldest, _)) = end.unacknowledged.front() else {
        return false;
    };
    let mut waiting = kernel.neighbours.waiting_for(oldest.destination.ip());
    waiting.any(|frame| {
        matches!(Content::of(frame), Content::Segment(it)
            if (it.source, it.sequence) == (oldest.source, oldest.sequence) && it.length > 0)
    })
}

/// Returns a setting with which the kernel would do otherwise at this expiry.
fn unmodelled_setting(end: &End, kind: Expiry, kernel: &Kernel) -> Option<&'static str> {
    let is_large = (end.unacknowledged.front()).is_some_and(|(it, _)| it.length > BASE_SEGMENT);
    let may_split = is_large && end.backoff.expiries > RETRIES_BEFORE_SPLIT;
    if end.state != State::Open || kind == Expiry::Keepalive {
        return None;
    }
    let mut settings = UNMODELLED
        .into_iter()
        .chain(may_split.then_some(("tcp_mtu_probing", 0)));
    let (name, _) = settings
        .find(|&(name, default)| kernel.settings.tcp(name).is_some_and(|it| it != default))?;
    Some(name)
}
