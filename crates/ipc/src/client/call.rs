//! Sends a request and finds its reply, on a connection that several threads and processes share.
//!
//! Replies have no sequence number, so only one request may be waiting for its reply at a time. The
//! connection counts the requests that were sent and the replies that were taken. A call's *ticket*
//! is the number of its request. A new call waits for its *turn*, that is, until both counts are
//! equal.
//!
//! A caller may never take its reply, because it has timed out, was cancelled or was killed. The
//! next call then takes that reply itself. Unless the caller has timed out, the reply goes to the
//! *kept replies* (`kept_replies.rs`), in case the caller was only slow:
//!
//! ```text
//!                                                   sent  received
//! A sends its request, and gets ticket 8              8      7
//! B finds A's reply in the ring, and waits 10 ms      8      7
//! B moves that reply to the kept replies              8      8
//! B sends its request, and gets ticket 9              9      8
//! A continues, and finds reply 8 in the kept replies
//! ```
//!
//! A call runs in *steps*: attempts that never block, between which the caller waits. A [`Call`] is
//! what a request remembers between its steps, and a [`CallStep`] is the work that a step does
//! under the connection's lock.

use super::relaxed::{get, set};
use super::transport::Transport;
use super::{Connection, SharedState};
use crate::endpoint::Daemon;
use crate::error::Error;
use crate::process;
use crate::ring::Parts;
use crate::sys::lock::Locked;
use crate::sys::{self, Pause, RecvBuf, Until};
use std::cell::Cell;
use std::os::fd::AsFd;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// How long a call blocks at first, unless the wait is brief, before it checks that the daemon
/// still runs. The checks are needed because the daemon's death does not wake the waiters of a
/// semaphore.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// The limit up to which the interval between checks of the connection doubles during a long wait.
/// Frequent checks by a thousand clients would starve the daemon.
const MAX_CHECK_INTERVAL: Duration = Duration::from_millis(160);

/// How long a caller gets to take its reply once that has arrived, before another call moves it to
/// the kept replies.
const REPLY_GRACE: Duration = Duration::from_millis(10);

/// The delay before a send is repeated that has failed because the kernel had no memory for the
/// message.
pub(super) const OOM_RETRY_DELAY: Duration = Duration::from_millis(5);

/// A wait for a reply may busy-poll only if the connection's previous wait began at most this long
/// ago. For less frequent requests, spinning costs more CPU time than it saves.
const MAX_SPIN_GAP: Duration = Duration::from_millis(1);

/// The progress of a request between two steps. A `Call` has no destructor, so that a thread can be
/// cancelled there.
#[derive(Debug)]
pub struct Call {
    /// True until the first step, which computes `deadline`.
    is_new: Cell<bool>,
    deadline: Cell<Option<Instant>>,
    /// How long the call blocks next, before it checks the connection again. The time doubles with
    /// each wait, up to `MAX_CHECK_INTERVAL`.
    interval: Cell<Duration>,
    /// The request's number, or `None` until the request is sent.
    ticket: Cell<Option<u32>>,
    /// Whether the call is registered with the transport as a waiter, so that the daemon's next
    /// reply wakes it.
    waits: Cell<bool>,
    /// When this call began to block for its reply. The length of that wait decides whether later
    /// waits spin.
    blocked: Cell<Option<Instant>>,
    /// Whether this call has decided to spin, which it does at most once per request.
    /// [`Connection::advance`] spins after the flag is set, without holding the lock.
    spins: Cell<bool>,
    /// Whether this call had to wait for its turn. More calls may then be waiting behind it, and it
    /// must wake the next when it has its own reply.
    contended: Cell<bool>,
    /// The ticket of another call whose reply has been given [`REPLY_GRACE`]. If that reply is
    /// still there afterwards, this call moves it to the kept replies.
    unread_ticket: Cell<Option<u32>>,
}

impl Call {
    pub const fn new() -> Self {
        Self {
            is_new: Cell::new(true),
            deadline: Cell::new(None),
            interval: Cell::new(CHECK_INTERVAL),
            ticket: Cell::new(None),
            waits: Cell::new(false),
            blocked: Cell::new(None),
            spins: Cell::new(false),
            contended: Cell::new(false),
            unread_ticket: Cell::new(None),
        }
    }

    /// Starts the timeout: sets the deadline to `timeout` from now. Only the first use has an
    /// effect, so every step can call this function.
    #[inline(always)]
    pub(super) fn start(&self, timeout: Option<Duration>) {
        if self.is_new.replace(false) {
            // A deadline beyond the clock's range counts as no deadline.
            self.deadline
                .set(timeout.and_then(|timeout| Instant::now().checked_add(timeout)));
        }
    }

    pub(super) fn remove_timeout(&self) {
        self.deadline.set(None);
    }

    /// Resets this value so that it can track another request, under the same deadline. Unless
    /// `delay` is zero, fails with [`Error::Pending`], which makes the caller wait that long before
    /// it sends the request.
    ///
    /// # Errors
    ///
    /// [`Error::Pending`]: call again after the wait; [`Error::TimedOut`].
    pub fn restart(&self, delay: Duration) -> Result<(), Error> {
        self.ticket.set(None);
        self.spins.set(false);
        self.contended.set(false);
        self.unread_ticket.set(None);
        match delay {
            Duration::ZERO => Ok(()),
            delay => Err(self.pause(Until::Elapsed, delay)),
        }
    }

    pub(super) fn ticket(&self) -> Option<u32> {
        self.ticket.get()
    }

    /// Records that a request without a reply, such as a multicast, has been sent, so that the next
    /// step does not send it again. `ticket` then returns `Some(0)`, which is not a request's
    /// number.
    pub(super) fn sent_without_reply(&self) {
        self.ticket.set(Some(0));
    }

    /// Returns the [`Error::Pending`] that makes the caller wait for the condition `until`, at most
    /// for `longest` and not beyond the call's deadline. Returns [`Error::TimedOut`] if the
    /// deadline has passed.
    pub(super) fn pause(&self, until: Until, longest: Duration) -> Error {
        let limit = match self.deadline.get() {
            None => longest,
            Some(end) => match end.saturating_duration_since(Instant::now()) {
                Duration::ZERO => return Error::TimedOut,
                left => left.min(longest),
            },
        };
        Error::Pending(Pause::new(until, limit))
    }

    /// Returns whether the call has decided to spin for its reply.
    pub(super) fn spins(&self) -> bool {
        self.spins.get()
    }

    /// Returns an error like [`Self::pause`], with a time limit that doubles each time, up to
    /// [`MAX_CHECK_INTERVAL`].
    fn pause_with_backoff(&self, until: Until) -> Error {
        let interval = self.interval.get();
        self.interval.set((interval * 2).min(MAX_CHECK_INTERVAL));
        self.pause(until, interval)
    }
}

impl Default for Call {
    fn default() -> Self {
        Self::new()
    }
}

/// A call while it holds the connection's lock. Dropping the value releases the lock.
pub(super) struct CallStep<'a, T> {
    pub(super) conn: &'a Connection,
    pub(super) transport: &'a T,
    pub(super) state: Locked<'a, SharedState>,
    pub(super) call: &'a Call,
}

impl<T: Transport> CallStep<'_, T> {
    /// Sends a request, once the replies to all earlier requests have been taken.
    #[inline(always)]
    pub(super) fn request(&mut self, request: &[&[u8]]) -> Result<(), Error> {
        if self.state.awaits_reply() {
            // The earlier call may have left before it sent its notification byte. Without that
            // byte, the daemon would not read the earlier request.
            self.conn.notify(self.transport, self.call)?;
            self.wait_for_turn()?;
        }
        self.send(request, true)?;
        // Only one call is woken at a time, so a call that had to wait must wake the next.
        set(&self.state.contended, self.call.contended.get().into());
        let thread = process::this_thread();
        self.state.caller.store(thread, Ordering::Relaxed);
        self.call.ticket.set(Some(get(&self.state.sent)));
        Ok(())
    }

    /// Takes the reply for `ticket`, and returns its length. `announced` is the result of sending
    /// the request's notification byte. If that has failed, its error is returned instead. After a
    /// timeout, records that nobody waits for the reply any more, so that the next call discards
    /// it.
    #[inline(always)]
    pub(super) fn reply(
        &mut self,
        ticket: u32,
        announced: Result<(), Error>,
        reply: &mut RecvBuf<'_>,
    ) -> Result<usize, Error> {
        let answered = announced.and_then(|()| self.receive(ticket, reply));
        if matches!(answered, Err(Error::TimedOut)) && get(&self.state.sent) == ticket {
            // No thread has the number 0, so `wait_for_turn` treats the reply as abandoned.
            self.state.caller.store(0, Ordering::Relaxed);
        }
        answered
    }

    /// Passes a request to the transport. Fails with [`Error::Pending`] if the socket is full, and
    /// marks the connection as broken after an error that is not temporary.
    #[inline(always)]
    pub(super) fn send(&self, request: Parts<'_>, has_reply: bool) -> Result<(), Error> {
        let setup = self.conn.setup.as_fd();
        match self.transport.send(&self.state, setup, request, has_reply) {
            Err(Error::FlowControl) => Err(self.conn.flow_control_error()),
            // The datagram exceeds the socket's buffer, and nothing was sent.
            Err(error) if error.errno() == Some(libc::EMSGSIZE) => Err(error),
            Err(error) => Err(self.conn.mark_broken(error)),
            // `true` means that the request was sent, and `false` that the socket is full.
            Ok(true) => Ok(()),
            Ok(false) => Err(self.conn.pause_for_room(self.transport, self.call)),
        }
    }

    /// Takes the reply for `ticket`, and returns its length. The reply comes from the transport, or
    /// from the kept replies if another call has moved it there. Fails with `Error::Pending` if it
    /// has not arrived yet.
    #[inline(always)]
    fn receive(&mut self, ticket: u32, reply: &mut RecvBuf<'_>) -> Result<usize, Error> {
        // If this call's reply is the next to be taken, no other call has moved it.
        if get(&self.state.received) == ticket.wrapping_sub(1) {
            // The daemon has a higher priority than its clients: the reply has usually arrived.
            let received = self.transport.receive(&self.state, reply);
            match received.map_err(|error| self.conn.mark_broken(error))? {
                Some(len) => {
                    self.end_turn(true);
                    Ok(len)
                }
                None => self.wait_or_receive(reply),
            }
        } else {
            self.take_kept_reply(ticket, reply)
        }
    }

    /// Wakes one call that waits for its turn, after a reply was taken. Also unregisters this call
    /// as a waiter. `found` is false if the reply belongs to another call.
    #[inline(always)]
    fn end_turn(&self, found: bool) {
        if self.call.waits.get() {
            self.stop_waiting(found);
        }
        if get(&self.state.contended) != 0 {
            set(&self.state.contended, 0);
            sys::futex_wake(&self.state.received, 1);
        }
    }

    /// Unregisters this call as a waiter, and records how long it has blocked. `found` says whether
    /// the call's own reply has arrived.
    #[cold]
    fn stop_waiting(&self, found: bool) {
        self.transport.end_wait();
        self.call.waits.set(false);
        if let Some(start) = self.call.blocked.take() {
            let busy_poll = &self.state.reply_poll;
            busy_poll.change(|busy_poll| busy_poll.record_wait(start.elapsed(), found));
        }
    }

    /// Prepares the wait for a missing reply. Fails with [`Error::Pending`], which makes the caller
    /// spin or block and then try again. If the reply has arrived meanwhile, takes it and returns
    /// its length instead.
    #[inline(never)]
    fn wait_or_receive(&mut self, reply: &mut RecvBuf<'_>) -> Result<usize, Error> {
        // Before the call's first wait, decide whether to spin or to block.
        if T::HAS_RINGS && self.conn.busy_poll && !self.call.waits.get() && !self.call.spins.get() {
            let is_rare = self.record_wait_start();
            let spins = self.state.reply_poll.change(|busy_poll| {
                if is_rare {
                    busy_poll.interrupt_streak();
                }
                busy_poll.is_worthwhile()
            });
            if spins {
                // `Connection::advance` sees the flag, and spins after the lock is released.
                self.call.spins.set(true);
                return Err(self.call.pause(Until::Elapsed, Duration::ZERO));
            }
            self.call.blocked.set(Some(Instant::now()));
        }
        match self.wait_for_reply()? {
            Some(pause) => Err(pause),
            // The reply has arrived meanwhile.
            None => match self.transport.receive(&self.state, reply) {
                Ok(Some(len)) => {
                    self.end_turn(true);
                    Ok(len)
                }
                // A pause of zero length makes the caller run the next step at once.
                Ok(None) => Err(self.call.pause(Until::Elapsed, Duration::ZERO)),
                Err(error) => Err(self.conn.mark_broken(error)),
            },
        }
    }

    /// Records the start of a wait for a reply, and returns whether the previous wait began more
    /// than `MAX_SPIN_GAP` ago.
    fn record_wait_start(&self) -> bool {
        // The microseconds wrap around after 71 minutes, hence the wrapping subtraction.
        let now = self.conn.start.elapsed().as_micros() as u32;
        let last = self.state.last_wait.swap(now, Ordering::Relaxed);
        now.wrapping_sub(last) > MAX_SPIN_GAP.as_micros() as u32
    }

    /// Arranges for the daemon's next reply to wake this call, but does not block. Returns `None`
    /// if the reply is already there. Otherwise returns the error that the caller must pass on:
    /// [`Error::Pending`], which describes the wait, or [`Error::TimedOut`]. Fails if the daemon
    /// has ended.
    fn wait_for_reply(&self) -> Result<Option<Error>, Error> {
        // The first wait skips the check for the daemon's exit, because the daemon has just
        // accepted the request.
        let is_first = self.call.ticket().is_some() && !self.call.waits.get();
        if self.call.waits.get() {
            self.stop_waiting(false);
        }
        // Checked before the ring, because the reply may have arrived just before the daemon ended.
        let has_ended = !is_first && self.conn.has_daemon_ended()?;
        let until = self.transport.start_wait();
        match until.map_err(|error| self.conn.mark_broken(error))? {
            None => Ok(None),
            // There is no reply, and none can come any more.
            Some(_) if has_ended => {
                self.transport.end_wait();
                Err(self.conn.mark_broken(Error::Disconnected))
            }
            Some(until) => {
                self.call.waits.set(true);
                // The caller may keep signals blocked during a brief wait, which lasts at most 5
                // ms. On a simulated node, five virtual milliseconds can last for any real time.
                let is_brief = is_first && T::HAS_RINGS && self.conn.daemon == Daemon::System;
                Ok(Some(match self.call.pause_with_backoff(until) {
                    Error::Pending(pause) if is_brief => Error::Pending(pause.brief()),
                    other => other,
                }))
            }
        }
    }

    /// Fails with `Error::Pending` until this call's turn has come. If an earlier caller has given
    /// up, was killed or is slow, takes that caller's reply out of the way.
    #[cold]
    fn wait_for_turn(&mut self) -> Result<(), Error> {
        while self.state.awaits_reply() {
            let caller = self.state.caller.load(Ordering::Relaxed);
            // Do not wait for a caller that has timed out (0) or that is this thread, which has
            // then abandoned the earlier call or is in a signal handler.
            let is_abandoned = caller == 0 || caller == process::this_thread();
            let has_reply = self.transport.has_reply();
            if has_reply.map_err(|error| self.conn.mark_broken(error))? {
                // Replies arrive in order, so this is the ticket of the request that was answered.
                let ticket = get(&self.state.received).wrapping_add(1);
                // Move the earlier reply away if its caller has left, or has had time to take it.
                if is_abandoned || self.call.unread_ticket.get() == Some(ticket) {
                    self.keep_reply(ticket, caller != 0)?;
                    continue;
                }
                // Give the earlier caller some time to take its own reply.
                self.call.unread_ticket.set(Some(ticket));
                let until = Until::changed(&self.state.received, get(&self.state.received));
                return Err(self.call.pause(until, REPLY_GRACE));
            }
            // The earlier reply has not arrived. If its caller does not wait for it, this call
            // must.
            if is_abandoned {
                if let Some(pause) = self.wait_for_reply()? {
                    return Err(pause);
                }
                continue;
            }
            if self.conn.has_daemon_ended()? {
                return Err(self.conn.mark_broken(Error::Disconnected));
            }
            // The earlier caller waits for its reply, and will wake this call in `end_turn`.
            self.call.contended.set(true);
            set(&self.state.contended, 1);
            let until = Until::changed(&self.state.received, get(&self.state.received));
            return Err(self.call.pause_with_backoff(until));
        }
        Ok(())
    }

    /// Dequeues the reply to an earlier call, so that this call can send its request. With
    /// `for_caller`, moves the reply to the kept replies, because its caller may still come for it.
    /// Otherwise the reply is discarded.
    fn keep_reply(&mut self, ticket: u32, for_caller: bool) -> Result<(), Error> {
        let (transport, conn) = (self.transport, self.conn);
        let broken = |error| conn.mark_broken(error);
        let (state, buffer) = self.state.with_bytes();
        // Copy the reply before dequeuing it, so that it survives if this process is killed.
        // Peeking into an empty buffer only finds out the reply's length.
        if let (true, Some(len)) = (for_caller, transport.peek(state, &mut []).map_err(broken)?) {
            let copy = |buf: &mut [u8]| transport.peek(state, buf).map(drop);
            let inserted = state.kept.insert(ticket, len, buffer, copy);
            inserted.map_err(broken)?;
        }
        // Dequeue the reply without copying it again.
        let taken = transport.receive(state, &mut RecvBuf::none());
        if taken.map_err(broken)?.is_some() {
            self.end_turn(false);
        }
        Ok(())
    }

    /// Takes the reply for `ticket` from the kept replies, where another call has put it because
    /// this call was slow. Fails with [`Error::TimedOut`] if the reply was evicted for lack of
    /// space.
    #[cold]
    fn take_kept_reply(&mut self, ticket: u32, reply: &mut RecvBuf<'_>) -> Result<usize, Error> {
        self.call.waits.set(false);
        let (state, buffer) = self.state.with_bytes();
        let kept = &buffer[state.kept.remove(ticket).ok_or(Error::TimedOut)?];
        reply.push(kept);
        Ok(kept.len())
    }
}
