//! The client's side of a connection to a daemon: sends requests, and receives replies and events.
//!
//! Threads, signal handlers and forked children may share a [`Connection`], and each of them can
//! vanish in the middle of a call. So a call is a series of short, non-blocking *steps*. A step
//! that cannot finish the call returns [`Error::Pending`], and the caller waits and runs the next
//! step. Between two steps, a call holds no lock and no memory. `crates/ipc/README.md` has a
//! diagram.
//!
//! Replies have no sequence number. A reply that arrives after its call has timed out would be
//! mistaken for the reply to the next call. So the connection counts requests and replies, and
//! discards a late reply before the next call sends its request.
//!
//! The modules divide the work like this:
//!
//! * `connect.rs` performs the handshake on a stream socket, and `connection_files.rs` opens the
//!   shared files that the daemon names in it.
//! * `call.rs` matches replies to calls, and `kept_replies.rs` stores the replies of slow callers.
//! * `transport.rs` is the interface to the two ways of carrying messages, and `channel.rs` selects
//!   one of them: rings in shared memory (`shm.rs`, with `mmap_ring.rs` and `file_ring.rs`), or
//!   datagram sockets (`datagram.rs`, with `control_file.rs`). A ring cannot be polled, so its
//!   requests and events are each accompanied by a *notification byte* on the stream socket.
//! * `shared_state.rs` holds the counters that a process shares with its forked children, and
//!   `relaxed.rs` reads and writes them.
//! * `offer.rs` lets a caller take a backlog of events without a lock.
//! * `close.rs` ends a connection without losing the messages that were sent.

mod call;
mod channel;
mod close;
mod connect;
mod connection_files;
mod control_file;
mod datagram;
pub(crate) mod file_ring;
mod kept_replies;
pub(crate) mod mmap_ring;
mod offer;
mod relaxed;
mod shared_state;
pub(crate) mod shm;
mod transport;

use crate::endpoint::Daemon;
use crate::error::Error;
use crate::process::{self, Forks};
use crate::ring::parts_len;
use crate::side_channels::Hint;
use crate::sys;
use crate::sys::lock::{ForkShared, LockResult, Locked};
pub use crate::sys::{EventWait, MAX_PARTS, Pause, PollResult, RecvArray, RecvBuf};
pub use call::Call;
use call::{CHECK_INTERVAL, CallStep, OOM_RETRY_DELAY};
use channel::{Channel, with_transport};
pub use close::{Drain, Draining};
pub use connect::Connecting;
pub use offer::Offer;
use shared_state::SharedState;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::{Duration, Instant};
use sys::Until;
use transport::Transport;

/// How often a forked child interrupts its wait for events, to check whether another of its threads
/// has closed the connection. Closing normally ends such a wait by shutting down the socket. A
/// child must not do that, because its parent still uses the socket.
pub const CLOSE_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The settings that a client chooses when it connects.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The size of the largest message in bytes. Corosync allocates three rings of this size; a
    /// simulated node may grant less.
    pub max_msg_size: u32,
    /// The timeout for replies. With `None`, a call waits as long as the daemon runs.
    pub timeout: Option<Duration>,
    /// Whether waits for quick replies may spin before they block.
    pub busy_poll: bool,
}

/// A connection to one service of a daemon.
///
/// Threads and forked children can share a connection: calls are processed one at a time, and each
/// event is returned once.
///
/// Every blocking function has a non-blocking form, such as [`Self::advance`]. A thread can leave a
/// call between two steps by exit, cancellation or `longjmp`.
#[derive(Debug)]
pub struct Connection {
    /// The stream socket of the handshake, which also carries the notification bytes.
    setup: OwnedFd,
    /// The rings or datagram sockets that carry the messages.
    channel: Channel,
    /// The kind of daemon at the other end, which decides how far the client trusts it.
    daemon: Daemon,
    /// The counters and indexes that this process shares with its forked children, and their lock.
    state: ForkShared<SharedState>,
    /// The size in bytes of the largest message, as the daemon has granted it.
    max_msg_size: usize,
    timeout: Option<Duration>,
    busy_poll: bool,
    /// When the connection was made. Times in the shared state count from this moment.
    start: Instant,
    /// The fork counters from when the connection was made. They show later whether other processes
    /// share the connection.
    forks: Forks,
    /// Whether to tell a simulated node of multicasts that flow control refuses, so that the node
    /// can log them. The multicasts of libncssdk are not reported.
    reports_refusals: bool,
    /// The [`process::generation`] (the depth in the tree of forks) of the process that has last
    /// sent a request without a reply, such as a multicast, or 0 if there was no such request. A
    /// forked child inherits a copy of this value.
    sender: AtomicU32,
    /// The value of `SharedState::posts` after that request.
    last_message: AtomicU32,
    /// An unconnected socket, whose shutdown ends [`Self::wait_event`] while `setup` must stay open.
    /// It is no eventfd, because a seccomp filter may forbid those.
    closing: Option<OwnedFd>,
    /// Whether this process has begun to close the connection, so that its calls fail.
    closed: AtomicBool,
    /// Whether it has also finished waiting for the daemon to read its messages.
    is_shut_down: AtomicBool,
    /// Whether an error has made the connection unusable.
    broken: AtomicBool,
    /// Whether the connection is broken because the daemon has ended or hung up. Queued events can
    /// then still be taken.
    daemon_gone: AtomicBool,
}

/// The result of a wait for events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    /// An event is queued.
    Ready,
    /// The timeout expired, or a signal arrived.
    Nothing,
}

impl Connection {
    /// Returns the descriptor to poll for events. Do not read or close the descriptor.
    ///
    /// If the descriptor is readable, [`Self::take_event`] returns an event or an error, unless
    /// another thread or process takes the event first or was killed while taking it.
    pub fn fd(&self) -> BorrowedFd<'_> {
        let setup = self.setup.as_fd();
        with_transport!(&self.channel, t => t.event_fd(setup))
    }

    /// Returns the descriptors to poll for events and for the daemon's exit. A shared-memory
    /// connection uses one descriptor for both.
    pub fn descriptors(&self) -> [BorrowedFd<'_>; 2] {
        [self.fd(), self.setup.as_fd()]
    }

    /// Sends a request and waits for its reply; returns the reply's length.
    ///
    /// A reply longer than the buffer is a protocol violation. The connection is unusable after any
    /// error except [`Error::TooBig`], [`Error::FlowControl`], [`Error::TimedOut`], and `EMSGSIZE`
    /// for a datagram that exceeds the socket's buffer.
    ///
    /// # Errors
    ///
    /// [`Error::TooBig`] and [`Error::FlowControl`]: nothing was sent; [`Error::TimedOut`]: the
    /// request may have been carried out; [`Error::Closed`], [`Error::Disconnected`],
    /// [`Error::Protocol`], [`Error::System`]: the connection is unusable.
    pub fn call<'a>(&self, request: &[u8], reply: impl Into<RecvBuf<'a>>) -> Result<usize, Error> {
        self.call_into(&[request], &mut reply.into())
    }

    /// Sends a request like [`Self::call`], but from up to [`MAX_PARTS`] slices, and only borrows the
    /// receive buffer.
    pub fn call_into(&self, request: &[&[u8]], reply: &mut RecvBuf<'_>) -> Result<usize, Error> {
        let call = Call::new();
        complete(|| self.advance(&call, request, reply))
    }

    /// Runs one step of [`Self::call_into`], and records the progress in `call`. Returns the reply's
    /// length. Must be given the same request each time.
    ///
    /// # Errors
    ///
    /// [`Error::Pending`]: call again after the wait; else as [`Self::call`].
    pub fn advance(
        &self,
        call: &Call,
        request: &[&[u8]],
        reply: &mut RecvBuf<'_>,
    ) -> Result<usize, Error> {
        check_size(parts_len(request), self.max_msg_size)?;
        call.start(self.timeout);
        let capacity = reply.left();
        let has_spun = call.spins();
        let mut received = self.step(call, request, reply);
        if call.spins() && !has_spun {
            // Spin between two steps, without the lock, so that other threads can take events.
            self.spin_for_reply();
            received = self.step(call, request, reply);
        }
        let len = received?;
        if len > capacity {
            return Err(self.mark_broken(Error::Protocol("a reply is longer than documented")));
        }
        Ok(len)
    }

    /// Sends a request and waits for its reply, if necessary beyond the timeout. This is for a
    /// request that corosync must answer before the client disconnects.
    ///
    /// The call times out only while disconnecting would still cancel the request. Once the
    /// system's corosync would execute the request anyway, the call waits until the reply arrives
    /// or the daemon ends.
    ///
    /// # Errors
    ///
    /// As [`Self::call`].
    pub fn call_patiently(&self, request: &[u8], reply: &mut RecvBuf<'_>) -> Result<usize, Error> {
        let call = Call::new();
        complete(|| self.advance_patiently(&call, request, reply))
    }

    /// Runs one step of [`Self::call_patiently`]. Unlike `advance`, it stops timing out once
    /// disconnecting could no longer cancel the request in corosync.
    pub fn advance_patiently(
        &self,
        call: &Call,
        request: &[u8],
        reply: &mut RecvBuf<'_>,
    ) -> Result<usize, Error> {
        let result = self.advance(call, &[request], reply);
        let is_overdue = matches!(result, Err(Error::TimedOut)) && call.ticket().is_some();
        let is_corosync = self.daemon == Daemon::System;
        // Keep waiting if corosync would execute the request even after a disconnect.
        if is_overdue && is_corosync && with_transport!(&self.channel, t => t.is_irrevocable())? {
            call.remove_timeout();
            return self.advance(call, &[request], reply);
        }
        result
    }

    /// Runs one step of a call: writes the request unless an earlier step has done so, wakes the
    /// daemon, and looks for the reply. Releases the lock between these three parts.
    #[inline(always)]
    fn step(
        &self,
        call: &Call,
        request: &[&[u8]],
        reply: &mut RecvBuf<'_>,
    ) -> Result<usize, Error> {
        with_transport!(&self.channel, transport => {
            // Each use of `exchange()` takes the lock, until the end of its statement.
            let exchange = || {
                let state = self.lock(call)?;
                self.check_usable()?;
                Ok::<_, Error>(CallStep { conn: self, transport, state, call })
            };
            if call.ticket().is_none() {
                exchange()?.request(request)?;
            }
            // The call has a ticket by now. `reply` gets an error of `announce` too, because it
            // must record a timeout.
            let announced = self.announce(transport, call);
            exchange()?.reply(call.ticket().unwrap_or_default(), announced, reply)
        })
    }

    /// Spins until the reply has arrived, at most for some microseconds. Does not take the reply.
    #[cold]
    fn spin_for_reply(&self) {
        let poll =
            || Ok::<_, Error>(with_transport!(&self.channel, t => t.has_reply())?.then_some(()));
        let busy_poll = &self.state.get().reply_poll;
        // An error can be ignored here, because the next step runs into it again.
        let _ = busy_poll.change(|busy_poll| busy_poll.spin(CHECK_INTERVAL, poll));
    }

    /// Sends a request that has no reply, from up to [`MAX_PARTS`] slices. Unlike
    /// [`Self::call`], this fails with [`Error::FlowControl`] at every level of flow control.
    ///
    /// # Errors
    ///
    /// As [`Self::call`].
    pub fn send_only(&self, request: &[&[u8]]) -> Result<(), Error> {
        let call = Call::new();
        complete(|| self.advance_send(&call, request))
    }

    /// Checks that the daemon currently reads requests. Corosync stops doing so while its queue is
    /// full or the cluster synchronizes. [`Self::call`] may then send its request anyway, and waits
    /// until corosync resumes.
    ///
    /// # Errors
    ///
    /// [`Error::FlowControl`], at any level of flow control; otherwise as [`Self::call`].
    pub fn check_flow_control(&self) -> Result<(), Error> {
        self.check_usable()?;
        let level = with_transport!(&self.channel, t => t.flow_control());
        if level.map_err(|error| self.mark_broken(error))? == 0 {
            return Ok(());
        }
        Err(self.flow_control_error())
    }

    /// Returns the error for a request that the daemon does not accept now: `FlowControl`, or
    /// `Disconnected` if the daemon has ended. A dead daemon never resumes reading requests, so the
    /// program must not be told to try again.
    #[cold]
    fn flow_control_error(&self) -> Error {
        match self.has_daemon_ended() {
            Ok(true) => self.mark_broken(Error::Disconnected),
            Ok(false) | Err(_) => Error::FlowControl,
        }
    }

    /// Returns whether the stream socket has hung up, without waiting.
    fn has_daemon_ended(&self) -> Result<bool, Error> {
        let [setup] = sys::wait_ready([(self.setup.as_fd(), sys::END)], Some(Duration::ZERO))?;
        Ok(setup.hung_up)
    }

    /// Returns whether [`Self::send_only`] would return without waiting for room in the daemon's
    /// socket.
    ///
    /// # Errors
    ///
    /// [`Error::System`]: the system call failed.
    pub fn has_room(&self) -> Result<bool, Error> {
        let fd = with_transport!(&self.channel, t => t.send_fd(self.setup.as_fd()));
        sys::is_writable(fd)
    }

    /// Runs one step of [`Self::send_only`], and records the progress in `call`. Must be given the
    /// same request each time.
    ///
    /// # Errors
    ///
    /// [`Error::Pending`]: call again after the wait; else as [`Self::send_only`].
    pub fn advance_send(&self, call: &Call, request: &[&[u8]]) -> Result<(), Error> {
        let sent = self.try_send(call, request);
        if matches!(sent, Err(Error::FlowControl)) && self.reports_refusals {
            Hint::RefusedMulticast.give();
        }
        sent
    }

    /// Sends a request that has no reply, and wakes the daemon. `call` remembers that the request
    /// was written, so that a step after `Error::Pending` does not write it twice.
    #[inline]
    fn try_send(&self, call: &Call, request: &[&[u8]]) -> Result<(), Error> {
        check_size(parts_len(request), self.max_msg_size)?;
        call.start(self.timeout);
        with_transport!(&self.channel, transport => {
            if call.ticket().is_none() {
                let state = self.lock(call)?;
                self.check_usable()?;
                if transport.flow_control().map_err(|error| self.mark_broken(error))? != 0 {
                    return Err(self.flow_control_error());
                }
                let step = CallStep { conn: self, transport, state, call };
                step.send(request, false)?;
                call.sent_without_reply();
                self.last_message.store(relaxed::get(&step.state.posts), Ordering::Relaxed);
                self.sender.store(process::generation(), Ordering::Relaxed);
            }
            self.announce(transport, call)
        })
    }

    /// Takes the next queued event, truncated to the buffer, and returns the event's full length.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], [`Error::Disconnected`], [`Error::Protocol`],
    /// [`Error::System`]: the connection is unusable. Events from before the daemon's end are
    /// returned first.
    pub fn take_event<'a>(&self, event: impl Into<RecvBuf<'a>>) -> Result<Option<usize>, Error> {
        let mut event = event.into();
        complete(|| {
            if let Some(len) = self.try_take_event(&mut event)? {
                return Ok(Some(len));
            }
            match self.examine(self.event_pause().wait(Duration::ZERO))? {
                Wait::Ready => self.try_take_event(&mut event),
                Wait::Nothing => Ok(None),
            }
        })
    }

    /// Takes the next queued event, for a caller that polls the descriptor itself. Unlike
    /// [`Self::take_event`], this function never blocks, and does not check whether the daemon has ended:
    /// [`Self::examine`] does that after the poll.
    ///
    /// # Errors
    ///
    /// As [`Self::take_event`]; [`Error::TooBig`]: see [`RecvBuf::without_truncation`];
    /// `Error::Pending`: a stopped process holds the connection's lock.
    pub fn try_take_event(&self, event: &mut RecvBuf<'_>) -> Result<Option<usize>, Error> {
        let died = self.daemon_gone.load(Ordering::Acquire);
        self.check_readable()?;
        // The new `Call` has no deadline, so a busy lock gives `Pending` and never `TimedOut`.
        let state = self.lock(&Call::new())?;
        let setup = self.setup.as_fd();
        let taken = with_transport!(&self.channel, t => t.take_event(&state, setup, event));
        match taken {
            // A daemon's end is reported only after its last event was taken. An event that is too
            // big for the buffer stays queued, and does not break the connection.
            Ok(None) if died => Err(self.check_usable().err().unwrap_or(Error::Disconnected)),
            Err(error @ Error::TooBig { .. }) => Err(error),
            taken => taken.map_err(|error| self.mark_broken(error)),
        }
    }

    /// Waits for an event, at most for `limit`. Holds no lock meanwhile.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], [`Error::Disconnected`]; [`Error::System`]: a system call
    /// failed.
    pub fn wait_event(&self, limit: Option<Duration>) -> Result<Wait, Error> {
        let is_child = process::generation() != self.forks.generation();
        let closing = self.closing.as_ref().unwrap_or(&self.setup);
        let closing = if is_child { &self.setup } else { closing };
        let wait = |limit| {
            self.check_readable()?;
            let ends = [&self.setup, closing].map(|socket| (socket.as_fd(), sys::END));
            let fds = [(self.fd(), sys::READ), ends[0], ends[1]];
            let [mut ready, setup, _] = sys::wait_ready(fds, Some(limit))?;
            ready.hung_up |= setup.hung_up;
            complete(|| self.examine(PollResult { ready, errno: 0 }))
        };
        let mut left = limit.unwrap_or(Duration::MAX);
        // In a forked child, `close` may leave the sockets open and so not end the wait. Wait in
        // slices there, and check the connection before each slice.
        while left > CLOSE_CHECK_INTERVAL && is_child {
            let start = Instant::now();
            let result = wait(CLOSE_CHECK_INTERVAL)?;
            // A slice that ends early without an event was interrupted, for example by a signal.
            if result == Wait::Ready || start.elapsed() < CLOSE_CHECK_INTERVAL {
                return Ok(result);
            }
            left -= CLOSE_CHECK_INTERVAL;
        }
        wait(left)
    }

    /// Returns whether shared memory shows a queued event. Makes no system call, so it can miss an
    /// event. The event can be taken only once its notification byte has arrived.
    pub fn has_event(&self) -> bool {
        with_transport!(&self.channel, t => t.has_event())
    }

    /// Returns the descriptors to poll for events, as a value that borrows nothing, so that a
    /// waiting thread can be cancelled or call `longjmp`. Wait with [`EventWait::wait`], and pass
    /// its result to [`Self::examine`].
    pub fn event_pause(&self) -> EventWait {
        EventWait::new(self.fd(), self.setup.as_fd())
    }

    /// Finds out whether an event is queued or the connection has ended, after [`EventWait::wait`]
    /// has returned `polled`.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], [`Error::Disconnected`]; [`Error::Protocol`],
    /// [`Error::System`]: the connection is unusable. [`Error::Pending`]: as for
    /// [`Self::try_take_event`].
    pub fn examine(&self, polled: PollResult) -> Result<Wait, Error> {
        let PollResult { ready, errno } = polled;
        if errno != 0 {
            let error = std::io::Error::from_raw_os_error(errno);
            return Err(Error::system("poll", error));
        }
        let queued = if ready.readable || ready.hung_up {
            let state = self.lock(&Call::new())?;
            let setup = self.setup.as_fd();
            with_transport!(&self.channel, t => t.find_event(&state, setup, ready))
                .map_err(|error| self.mark_broken(error))?
        } else {
            false
        };
        // Report a queued event even if the daemon has ended, and that end only afterwards.
        self.check_readable()?;
        if queued {
            return Ok(Wait::Ready);
        }
        self.check_usable()?;
        if ready.hung_up {
            return Err(self.mark_broken(Error::Disconnected));
        }
        Ok(Wait::Nothing)
    }

    /// Wakes the daemon: sends a notification byte for each request in the ring that has had none
    /// yet.
    ///
    /// A process that has not forked does this without the lock. The woken daemon preempts a client
    /// on the same CPU, and other threads would then wait for the lock. Processes that share the
    /// connection do need the lock: see [`Transport::notify`] in `shm.rs`.
    #[inline(always)]
    fn announce<T: Transport>(&self, transport: &T, call: &Call) -> Result<(), Error> {
        let is_shared = !self.forks.is_unforked();
        // The guard, if there is one, holds the lock until `notify` has returned.
        let _lock = is_shared.then(|| self.lock(call)).transpose()?;
        self.notify(transport, call)
    }

    /// Wakes the daemon like `announce`, but leaves the locking to the caller. If the socket is
    /// full, fails with `Error::Pending` or with the error that ends the call.
    #[inline(always)]
    fn notify<T: Transport>(&self, transport: &T, call: &Call) -> Result<(), Error> {
        match transport.notify(self.state.get(), self.setup.as_fd()) {
            Ok(true) => Ok(()),
            Ok(false) => Err(self.pause_for_notify(transport, call)),
            Err(error) => Err(self.mark_broken(error)),
        }
    }

    /// Decides how a call goes on after its notification byte could not be sent, for lack of memory
    /// or because the socket's buffer cannot be enlarged. Returns `Error::Pending` to retry after a
    /// wait, or the error that ends the call. If the call ends and the daemon may be blocked on
    /// that byte, also shuts down the socket, because only that unblocks the daemon.
    #[cold]
    fn pause_for_notify<T: Transport>(&self, transport: &T, call: &Call) -> Error {
        let error = self.pause_for_room(transport, call);
        if matches!(error, Error::Pending(_)) || !transport.can_block_daemon(self.state.get()) {
            return error;
        }
        sys::shutdown(self.setup.as_fd());
        self.mark_broken(error)
    }

    /// Decides how a call goes on after a send to the daemon would have blocked. Returns an
    /// [`Error::Pending`] that makes the caller wait for room in the socket, or briefly for kernel
    /// memory. Returns another error if the daemon has hung up or the call has timed out.
    #[cold]
    fn pause_for_room<T: Transport>(&self, transport: &T, call: &Call) -> Error {
        let fd = transport.send_fd(self.setup.as_fd());
        match sys::wait_ready([(fd, sys::WRITE)], Some(Duration::ZERO)) {
            Err(error) => error,
            Ok([socket]) if socket.hung_up => self.mark_broken(Error::Disconnected),
            // The socket is writable, so the send failed because the system is out of memory.
            Ok([socket]) if socket.writable => call.pause(Until::Elapsed, OOM_RETRY_DELAY),
            Ok(_) => call.pause(Until::Writable(fd.as_raw_fd()), CHECK_INTERVAL),
        }
    }

    /// Locks the shared state, and first repairs the state if the lock's last holder was killed.
    /// Fails with [`Error::Pending`] if another holder keeps the lock for too long.
    #[inline(always)]
    fn lock(&self, call: &Call) -> Result<Locked<'_, SharedState>, Error> {
        match self.state.lock() {
            LockResult::Taken(state) if !state.is_interrupted() => Ok(state),
            // The previous holder may have stopped in the middle of changing a ring.
            LockResult::Taken(state) | LockResult::Abandoned(state) => {
                with_transport!(&self.channel, t => t.recover(&state))
                    .map_err(|error| self.mark_broken(error))?;
                Ok(state)
            }
            // Locking has waited already, so the caller may try again at once.
            LockResult::Busy => Err(call.pause(Until::Elapsed, Duration::ZERO)),
        }
    }

    /// Makes the connection unusable after a malformed message, because later messages cannot be
    /// trusted. Returns the error to report, with `why` as its reason.
    pub fn distrust(&self, why: &'static str) -> Error {
        self.mark_broken(Error::Protocol(why))
    }

    fn check_usable(&self) -> Result<(), Error> {
        if self.closed.load(Ordering::Acquire) {
            return Err(Error::Closed);
        }
        if self.broken.load(Ordering::Acquire) {
            return Err(Error::Disconnected);
        }
        Ok(())
    }

    /// Checks that events may be read. Unlike [`Self::check_usable`], this succeeds after the
    /// daemon has ended, because queued events are still delivered.
    fn check_readable(&self) -> Result<(), Error> {
        let died = self.daemon_gone.load(Ordering::Acquire);
        match self.check_usable() {
            Err(Error::Disconnected) if died => Ok(()),
            result => result,
        }
    }

    /// Marks the connection as unusable after `error`, so that later calls fail. If this process
    /// owns the connection, also shuts down the socket, which wakes the threads that poll it.
    /// Returns the error to report: `error`, or [`Error::Closed`] if this process has closed the
    /// connection.
    #[cold]
    fn mark_broken(&self, error: Error) -> Error {
        if matches!(error, Error::Closed) || self.closed.load(Ordering::Acquire) {
            return Error::Closed;
        }
        if matches!(error, Error::Disconnected) {
            self.daemon_gone.store(true, Ordering::Release);
        }
        self.broken.store(true, Ordering::Release);
        self.withdraw_offer();
        if self.is_own() {
            sys::shutdown(self.setup.as_fd());
        }
        error
    }

    /// Returns whether this process owns the connection, and so may shut its socket down. A
    /// shutdown affects all forked processes that share the socket, and ends their polls. The owner
    /// is the process that has connected. A descendant becomes the owner when all its ancestors
    /// with the connection have ended, as after `daemon(3)`.
    pub fn is_own(&self) -> bool {
        process::generation() == self.forks.generation() || self.forks.have_ancestors_ended()
    }

    /// Returns whether this process may clean up after process `pid`, for example leave a group
    /// that `pid` has joined by this connection. That is true if `pid` is this process. It is also
    /// true if `pid` is known to have ended, unless a process in the chain of forks between the two
    /// is still alive.
    pub fn acts_for(&self, pid: u32) -> bool {
        pid == std::process::id() || self.forks.is_heir_of(pid)
    }

    /// Returns a word in which a service's client can keep state for all processes that share the
    /// connection. For example, cpg's client stores there which process has joined a group. The
    /// word's initial value is 0.
    pub fn shared_word(&self) -> &AtomicU32 {
        &self.state.get().service_word
    }
}

fn check_size(size: usize, limit: usize) -> Result<(), Error> {
    if size > limit {
        return Err(Error::TooBig { size, limit });
    }
    Ok(())
}

/// Turns a non-blocking function into a blocking one, by waiting after each [`Error::Pending`].
fn complete<T>(mut step: impl FnMut() -> Result<T, Error>) -> Result<T, Error> {
    loop {
        match step() {
            Err(Error::Pending(pause)) => pause.wait(),
            done => return done,
        }
    }
}

#[cfg(all(test, feature = "server"))]
mod tests {
    use super::*;
    use crate::endpoint::{Endpoint, Service};
    use crate::header::{RequestHeader, ResponseHeader};
    use crate::ring::Words as _;
    use crate::server::{Limits, Server, ServerEvent};
    use std::assert_matches;
    use std::fs::{self, DirBuilder};
    use std::os::unix::fs::DirBuilderExt;
    use std::path::{Path, PathBuf};
    use zerocopy::IntoBytes;

    /// A directory for a server's socket and rings, which is removed when the test ends.
    struct Directory(PathBuf);

    impl Drop for Directory {
        fn drop(&mut self) {
            let _ = fs::remove_dir_all(&self.0);
        }
    }

    /// Replies to every request for the rest of the process.
    fn serve(mut server: Server) {
        let reply = ResponseHeader::new(0, size_of::<ResponseHeader>(), 1);
        while let Ok(events) = server.poll(None, |_| Ok(())) {
            for event in events {
                if let ServerEvent::Request { conn, .. } = event {
                    server.reply(conn, reply.as_bytes());
                }
            }
        }
    }

    fn start_server(test: &str, serve: fn(Server)) -> Directory {
        let name = format!("ipc-test-{test}-{}", std::process::id());
        let directory = Directory(Path::new("/dev/shm").join(name));
        let dir = &directory.0;
        DirBuilder::new().mode(0o700).create(dir).unwrap();
        let mut server = Server::new(dir, Limits::default()).unwrap();
        server.bind_dir(dir, Service::VoteQuorum).unwrap();
        std::thread::spawn(move || serve(server));
        directory
    }

    fn connect(directory: &Directory, busy_poll: bool) -> Connection {
        let options = Options {
            max_msg_size: 8192,
            timeout: None,
            busy_poll,
        };
        let endpoint = Endpoint::RunDir(directory.0.clone());
        Connection::connect(Service::VoteQuorum, &endpoint, options).unwrap()
    }

    /// The daemon wakes a thread that waits for a reply only if the semaphore counts that thread.
    #[test]
    fn request_without_reply_leaves_waiting_call_registered() {
        let never_reply = |mut server: Server| while server.poll(None, |_| Ok(())).is_ok() {};
        let directory = start_server("waiters", never_reply);
        let connection = connect(&directory, false);
        let Channel::Mmap(rings) = &connection.channel else {
            panic!("the rings of this user's server are mapped");
        };
        let waiters = || rings.response.semaphore().load(Ordering::Relaxed) >> 32;
        let request = RequestHeader::new(0, size_of::<RequestHeader>());

        let waiting = Call::new();
        let result = connection.advance(&waiting, &[request.as_bytes()], &mut RecvBuf::none());
        assert_matches!(result, Err(Error::Pending { .. }));
        assert_eq!(waiters(), 1);
        connection.send_only(&[request.as_bytes()]).unwrap();
        assert_eq!(waiters(), 1);
    }

    #[test]
    fn only_connection_with_busy_poll_spins() {
        let directory = start_server("busy-poll", serve);
        let request = RequestHeader::new(0, size_of::<RequestHeader>());
        let will_spin = |connection: &Connection| {
            let reply = &mut [0; size_of::<ResponseHeader>()][..];
            connection.call(request.as_bytes(), reply).unwrap();
            let busy_poll = &connection.state.get().reply_poll;
            busy_poll.change(|busy_poll| busy_poll.is_worthwhile())
        };
        for _ in 0..20 {
            // Both connections get their replies equally fast.
            let [polls, blocks] = [connect(&directory, true), connect(&directory, false)];
            while !will_spin(&polls) {
                assert!(!will_spin(&blocks));
            }
            assert!(!will_spin(&blocks));
        }
    }
}
