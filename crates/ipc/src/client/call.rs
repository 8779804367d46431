//! A request, from its first step to its reply.

use super::relaxed::{get, set};
use super::transport::Transport;
use super::{Connection, State};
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

/// The interval between checks of the connection during a wait, because the daemon's death does not wake
/// waiters of a semaphore.
pub(super) const SLICE: Duration = Duration::from_millis(20);

/// The longest interval, if a reply takes long: with short ones, the checks of a thousand clients would
/// starve the daemon.
const LONGEST_SLICE: Duration = Duration::from_millis(160);

/// The time after which the caller of an unread reply counts as gone.
const UNCLAIMED: Duration = Duration::from_millis(10);

/// The delay before a retry if the system has no memory for a message.
pub(super) const SHORTAGE: Duration = Duration::from_millis(5);

/// Calls at longer intervals never spin.
const RARE: Duration = Duration::from_millis(1);

/// The state of a request between its steps. It has no destructor, so that a thread can leave a call
/// between two steps.
#[derive(Debug)]
pub struct Call {
    is_new: Cell<bool>,
    deadline: Cell<Option<Instant>>,
    slice: Cell<Duration>,
    /// The request's number after it was sent.
    ticket: Cell<Option<u32>>,
    /// Whether it is registered as a waiter for the reply, and since when it blocks.
    waits: Cell<bool>,
    blocked: Cell<Option<Instant>>,
    /// Whether [`Connection::advance`] is to spin for the reply, or has done so.
    spins: Cell<bool>,
    /// Whether it has waited for its turn.
    contended: Cell<bool>,
    /// Another call's unread reply.
    unclaimed: Cell<Option<u32>>,
}

impl Call {
    /// A request that was not sent yet.
    pub const fn new() -> Self {
        Self {
            is_new: Cell::new(true),
            deadline: Cell::new(None),
            slice: Cell::new(SLICE),
            ticket: Cell::new(None),
            waits: Cell::new(false),
            blocked: Cell::new(None),
            spins: Cell::new(false),
            contended: Cell::new(false),
            unclaimed: Cell::new(None),
        }
    }

    /// Starts the timeout at the first step.
    #[inline(always)]
    pub(super) fn start(&self, timeout: Option<Duration>) {
        if self.is_new.replace(false) {
            // A deadline beyond the clock's range is none.
            self.deadline
                .set(timeout.and_then(|timeout| Instant::now().checked_add(timeout)));
        }
    }

    /// Lets the call wait until its reply or the daemon's end.
    pub(super) fn remove_timeout(&self) {
        self.deadline.set(None);
    }

    /// Prepares the value for another request, within the same timeout. Fails with [`Error::Pending`] if that
    /// is to be sent after a delay.
    ///
    /// # Errors
    ///
    /// [`Error::Pending`]: call again after the wait; [`Error::TimedOut`].
    pub fn restart(&self, delay: Duration) -> Result<(), Error> {
        self.ticket.set(None);
        self.spins.set(false);
        self.contended.set(false);
        self.unclaimed.set(None);
        match delay {
            Duration::ZERO => Ok(()),
            delay => Err(self.pause(Until::Elapsed, delay)),
        }
    }

    /// The request's number, if it was sent.
    pub(super) fn ticket(&self) -> Option<u32> {
        self.ticket.get()
    }

    /// The ticket of a request without a reply is never read.
    pub(super) fn sent_without_reply(&self) {
        self.ticket.set(Some(0));
    }

    /// The error that makes the caller wait, or the timeout at its deadline.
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

    /// Whether to spin now. Only once in a call.
    pub(super) fn spins(&self) -> bool {
        self.spins.get()
    }

    /// [`Self::pause`] with increasing intervals.
    fn pause_longer(&self, until: Until) -> Error {
        let slice = self.slice.get();
        self.slice.set((slice * 2).min(LONGEST_SLICE));
        self.pause(until, slice)
    }
}

impl Default for Call {
    fn default() -> Self {
        Self::new()
    }
}

/// The context of a step.
pub(super) struct Exchange<'a, T> {
    pub(super) connection: &'a Connection,
    pub(super) way: &'a T,
    pub(super) state: Locked<'a, State>,
    pub(super) call: &'a Call,
}

impl<T: Transport> Exchange<'_, T> {
    /// Sends a request, after the replies to all earlier ones.
    #[inline(always)]
    pub(super) fn request(&mut self, request: &[u8]) -> Result<(), Error> {
        if self.state.is_busy() {
            // The daemon does not read requests that were not announced.
            self.connection.notify(self.way, &self.state, self.call)?;
            self.wait_for_turn()?;
        }
        self.send(&[request], true)?;
        set(&self.state.contended, self.call.contended.get().into());
        let me = process::this_thread();
        self.state.caller.store(me, Ordering::Relaxed);
        self.call.ticket.set(Some(get(&self.state.sent)));
        Ok(())
    }

    /// Receives the reply to the request with this number, if it was `announced`.
    #[inline(always)]
    pub(super) fn reply(
        &mut self,
        ticket: u32,
        announced: Result<(), Error>,
        reply: &mut RecvBuf<'_>,
    ) -> Result<usize, Error> {
        let answered = announced.and_then(|()| self.receive(ticket, reply));
        if matches!(answered, Err(Error::TimedOut)) && get(&self.state.sent) == ticket {
            self.state.caller.store(0, Ordering::Relaxed);
        }
        answered
    }

    #[inline(always)]
    pub(super) fn send(&self, request: Parts<'_>, has_reply: bool) -> Result<(), Error> {
        let setup = self.connection.setup.as_fd();
        match self.way.send(&self.state, setup, request, has_reply) {
            Err(Error::FlowControl) => Err(self.connection.flow_control_error()),
            Err(error @ Error::TooBig { .. }) => Err(error),
            Err(error) => Err(self.connection.broken_by(error)),
            Ok(true) => Ok(()),
            Ok(false) => Err(self.connection.wait_for_room(self.way, self.call)),
        }
    }

    /// Takes the reply to the request with this number.
    #[inline(always)]
    fn receive(&mut self, ticket: u32, reply: &mut RecvBuf<'_>) -> Result<usize, Error> {
        if get(&self.state.received) == ticket.wrapping_sub(1) {
            // The daemon has a higher priority than its clients: the reply has usually arrived.
            let received = self.way.receive(&self.state, reply);
            match received.map_err(|error| self.connection.broken_by(error))? {
                Some(len) => {
                    self.received(true);
                    Ok(len)
                }
                None => self.wait_or_receive(reply),
            }
        } else {
            self.kept_reply(ticket, reply)
        }
    }

    /// The oldest reply was taken: wakes the next call.
    #[inline(always)]
    fn received(&self, found: bool) {
        if self.call.waits.get() {
            self.stop_waiting(found);
        }
        if get(&self.state.contended) != 0 {
            set(&self.state.contended, 0);
            sys::futex_wake(&self.state.received, 1);
        }
    }

    #[cold]
    fn stop_waiting(&self, found: bool) {
        self.way.end_wait();
        self.call.waits.set(false);
        if let Some(start) = self.call.blocked.take() {
            let busy_poll = &self.state.reply_poll;
            busy_poll.change(|busy_poll| busy_poll.blocked(start.elapsed(), found));
        }
    }

    #[inline(never)]
    fn wait_or_receive(&mut self, reply: &mut RecvBuf<'_>) -> Result<usize, Error> {
        if T::HAS_RINGS
            && self.connection.busy_poll
            && !self.call.waits.get()
            && !self.call.spins.get()
        {
            let is_rare = self.is_rare();
            let spins = self.state.reply_poll.change(|busy_poll| {
                if is_rare {
                    busy_poll.pause();
                }
                busy_poll.is_worthwhile()
            });
            if spins {
                self.call.spins.set(true);
                return Err(self.call.pause(Until::Elapsed, Duration::ZERO));
            }
            self.call.blocked.set(Some(Instant::now()));
        }
        match self.wait_for_reply()? {
            Some(pause) => Err(pause),
            // It has arrived meanwhile.
            None => match self.way.receive(&self.state, reply) {
                Ok(Some(len)) => {
                    self.received(true);
                    Ok(len)
                }
                Ok(None) => Err(self.call.pause(Until::Elapsed, Duration::ZERO)),
                Err(error) => Err(self.connection.broken_by(error)),
            },
        }
    }

    /// Whether the last wait for a reply was long ago: for calls that are rare, spinning would cost more
    /// processor time than it saves.
    fn is_rare(&self) -> bool {
        let now = self.connection.start.elapsed().as_micros() as u32;
        let last = self.state.last_wait.swap(now, Ordering::Relaxed);
        now.wrapping_sub(last) > RARE.as_micros() as u32
    }

    /// Starts or continues to wait for a reply; `None` if it has arrived.
    fn wait_for_reply(&self) -> Result<Option<Error>, Error> {
        // The daemon has just accepted the request.
        let is_first = self.call.ticket().is_some() && !self.call.waits.get();
        if self.call.waits.get() {
            self.stop_waiting(false);
        }
        // Checked before the ring, because the reply may have arrived just before the daemon ended.
        let has_ended = !is_first && self.connection.has_daemon_ended()?;
        let until = self.way.start_wait();
        match until.map_err(|error| self.connection.broken_by(error))? {
            None => Ok(None),
            Some(_) if has_ended => {
                self.way.end_wait();
                Err(self.connection.broken_by(Error::Disconnected))
            }
            Some(until) => {
                self.call.waits.set(true);
                // On a simulated node, five virtual milliseconds can last for any real time.
                let is_brief = is_first && T::HAS_RINGS && self.connection.daemon == Daemon::System;
                Ok(Some(match self.call.pause_longer(until) {
                    Error::Pending(pause) if is_brief => Error::Pending(pause.brief()),
                    other => other,
                }))
            }
        }
    }

    /// Waits until all earlier requests have their replies. If the thread of an earlier call has left
    /// it, or its process was killed, this call takes the reply.
    #[cold]
    fn wait_for_turn(&mut self) -> Result<(), Error> {
        while self.state.is_busy() {
            let caller = self.state.caller.load(Ordering::Relaxed);
            let has_reply = self.way.has_reply();
            if has_reply.map_err(|error| self.connection.broken_by(error))? {
                let ticket = get(&self.state.received).wrapping_add(1);
                // The same thread calls again: it has left the earlier call, or is in a signal handler.
                let is_left = caller == 0 || caller == process::this_thread();
                if is_left || self.call.unclaimed.get() == Some(ticket) {
                    self.keep_reply(ticket, caller != 0)?;
                    continue;
                }
                self.call.unclaimed.set(Some(ticket));
                let until = Until::changed(&self.state.received, get(&self.state.received));
                return Err(self.call.pause(until, UNCLAIMED));
            }
            if caller == 0 || caller == process::this_thread() {
                if let Some(pause) = self.wait_for_reply()? {
                    return Err(pause);
                }
                continue;
            }
            if self.connection.has_daemon_ended()? {
                return Err(self.connection.broken_by(Error::Disconnected));
            }
            self.call.contended.set(true);
            set(&self.state.contended, 1);
            let until = Until::changed(&self.state.received, get(&self.state.received));
            return Err(self.call.pause_longer(until));
        }
        Ok(())
    }

    /// Takes another call's reply, and keeps it if that call may still continue.
    fn keep_reply(&mut self, ticket: u32, for_caller: bool) -> Result<(), Error> {
        let (way, connection) = (self.way, self.connection);
        let broken = |error| connection.broken_by(error);
        let (state, buffer) = self.state.with_bytes();
        // Copied before it is taken, so that it is not lost if this process is killed in between.
        if let (true, Some(len)) = (for_caller, way.peek(state, &mut []).map_err(broken)?) {
            let copy = |room: &mut [u8]| way.peek(state, room).map(drop);
            state
                .kept
                .insert(ticket, len, buffer, copy)
                .map_err(broken)?;
        }
        let taken = way.receive(state, &mut RecvBuf::none()).map_err(broken)?;
        if taken.is_some() {
            self.received(false);
        }
        Ok(())
    }

    /// Another call has taken this one's reply, and has kept it as long as there was room.
    #[cold]
    fn kept_reply(&mut self, ticket: u32, reply: &mut RecvBuf<'_>) -> Result<usize, Error> {
        self.call.waits.set(false);
        let (state, buffer) = self.state.with_bytes();
        let kept = &buffer[state.kept.remove(ticket).ok_or(Error::TimedOut)?];
        reply.push(kept);
        Ok(kept.len())
    }
}
