//! The client's half of a connection.
//!
//! Replies have no sequence number. A reply that arrives after its call has timed out would be taken for the
//! next one's, so the connection counts late replies, and discards them before it sends another request.

mod call;
mod channel;
mod connect;
mod control_file;
mod datagram;
pub(crate) mod file_ring;
mod files;
mod kept_replies;
pub(crate) mod mmap_ring;
mod offer;
mod relaxed;
pub(crate) mod shm;
mod state;
mod transport;

use crate::endpoint::Daemon;
use crate::error::Error;
use crate::process::{self, Forks};
use crate::ring::parts_len;
use crate::sys;
use crate::sys::lock::{ForkShared, Lock, Locked};
pub use crate::sys::{EventWait, MAX_PARTS, Pause, PollResult, RecvArray, RecvBuf};
pub use call::Call;
use call::{Exchange, SHORTAGE, SLICE};
use channel::{Channel, through};
pub use connect::Connecting;
pub use offer::Offer;
use state::State;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::{Duration, Instant};
use sys::Until;
use transport::Transport;

/// Options of a connection.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// Bytes of the largest message. Corosync allocates three rings of this size; a simulated node may grant less.
    pub max_msg_size: u32,
    /// The timeout for replies; `None`: until the daemon ends.
    pub timeout: Option<Duration>,
    /// Whether waits for quick replies may spin before they block.
    pub busy_poll: bool,
}

/// A connection to one service of a daemon.
///
/// Threads and forked children can share it: calls are processed one at a time, and each event is
/// returned once.
///
/// Every blocking function has a non-blocking form: [`Self::advance`] fails with [`Error::Pending`]
/// when it must wait, and is called again afterwards. It holds no lock or memory between two steps, so
/// that a thread can leave a call there by exit, cancellation or a jump.
#[derive(Debug)]
pub struct Connection {
    setup: OwnedFd,
    channel: Channel,
    daemon: Daemon,
    state: ForkShared<State>,
    max_msg_size: usize,
    timeout: Option<Duration>,
    busy_poll: bool,
    start: Instant,
    forks: Forks,
    /// Whether a system call filter may forbid asking about other processes.
    is_filtered: bool,
    /// Whether this is a program's own connection to a simulated node, whose log has refused calls.
    announces_refusals: bool,
    closed: AtomicBool,
    broken: AtomicBool,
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
    /// The descriptor to poll for events. Do not read or close it.
    ///
    /// If it is readable, [`Self::take_event`] returns an event or an error, unless another thread or process takes the
    /// event first or was killed while it did so.
    pub fn fd(&self) -> BorrowedFd<'_> {
        let setup = self.setup.as_fd();
        through!(&self.channel, it => it.event_fd(setup))
    }

    /// The descriptors to poll for events and for the daemon's end. They are the same one in a
    /// connection with shared memory.
    pub fn descriptors(&self) -> [BorrowedFd<'_>; 2] {
        [self.fd(), self.setup.as_fd()]
    }

    /// Sends a request and waits for its reply; returns the reply's length.
    ///
    /// A reply longer than the buffer is a protocol violation. The connection is unusable after any
    /// error except [`Error::TooBig`], [`Error::FlowControl`] and [`Error::TimedOut`].
    ///
    /// # Errors
    ///
    /// [`Error::TooBig`] and [`Error::FlowControl`]: nothing was sent; [`Error::TimedOut`]: the request
    /// may have been carried out; [`Error::Closed`], [`Error::Disconnected`], [`Error::Protocol`],
    /// [`Error::System`]: the connection is unusable.
    pub fn call<'a>(&self, request: &[u8], reply: impl Into<RecvBuf<'a>>) -> Result<usize, Error> {
        self.call_into(request, &mut reply.into())
    }

    /// [`Self::call`] with the caller's receive buffer.
    ///
    /// # Errors
    ///
    /// As [`Self::call`].
    pub fn call_into(&self, request: &[u8], reply: &mut RecvBuf<'_>) -> Result<usize, Error> {
        let call = Call::new();
        complete(|| self.advance(&call, request, reply))
    }

    /// The next step of [`Self::call`]. Must be called with the same request each time.
    ///
    /// # Errors
    ///
    /// [`Error::Pending`]: call again after the wait; else as [`Self::call`].
    pub fn advance(
        &self,
        call: &Call,
        request: &[u8],
        reply: &mut RecvBuf<'_>,
    ) -> Result<usize, Error> {
        check_size(request.len(), self.max_msg_size)?;
        call.start(self.timeout);
        let room = reply.left();
        let has_spun = call.spins();
        let mut received = self.step(call, request, reply);
        if call.spins() && !has_spun {
            // Without the lock, which threads need that take events.
            self.poll_reply();
            received = self.step(call, request, reply);
        }
        let len = received?;
        if len > room {
            return Err(self.broken_by(Error::Protocol("a reply is longer than documented")));
        }
        Ok(len)
    }

    /// [`Self::call_into`] for a request that corosync must answer before the client disconnects. The timeout no
    /// longer applies once the system's corosync would execute the request in spite of a disconnection.
    ///
    /// # Errors
    ///
    /// As [`Self::call`].
    pub fn call_patiently(&self, request: &[u8], reply: &mut RecvBuf<'_>) -> Result<usize, Error> {
        let call = Call::new();
        complete(|| self.advance_patiently(&call, request, reply))
    }

    /// The next step of [`Self::call_patiently`].
    ///
    /// # Errors
    ///
    /// As [`Self::advance`].
    pub fn advance_patiently(
        &self,
        call: &Call,
        request: &[u8],
        reply: &mut RecvBuf<'_>,
    ) -> Result<usize, Error> {
        let result = self.advance(call, request, reply);
        let is_overdue = matches!(result, Err(Error::TimedOut)) && call.ticket().is_some();
        let is_corosync = self.daemon == Daemon::System;
        if is_overdue && is_corosync && through!(&self.channel, way => way.is_beyond_withdrawal())?
        {
            call.remove_timeout();
            return self.advance(call, request, reply);
        }
        result
    }

    #[inline(always)]
    fn step(&self, call: &Call, request: &[u8], reply: &mut RecvBuf<'_>) -> Result<usize, Error> {
        through!(&self.channel, way => {
            let exchange = || {
                let state = self.lock(call)?;
                self.alive()?;
                Ok::<_, Error>(Exchange { connection: self, way, state, call })
            };
            if call.ticket().is_none() {
                exchange()?.request(request)?;
            }
            let announced = self.announce(way, call);
            exchange()?.reply(call.ticket().unwrap_or_default(), announced, reply)
        })
    }

    /// Spins until a reply has arrived, but not for long.
    #[cold]
    fn poll_reply(&self) {
        let look =
            || Ok::<_, Error>(through!(&self.channel, way => way.has_reply())?.then_some(()));
        let busy_poll = &self.state.get().reply_poll;
        // The next step finds the same error.
        let _ = busy_poll.change(|busy_poll| busy_poll.spin(SLICE, look));
    }

    /// Sends a request that has no reply: its header, and what follows. Unlike
    /// [`Self::call`], it fails with [`Error::FlowControl`] at the daemon's lowest level of flow control.
    ///
    /// # Errors
    ///
    /// As [`Self::call`].
    pub fn send_only(&self, request: [&[u8]; 2]) -> Result<(), Error> {
        let call = Call::new();
        complete(|| self.advance_send(&call, request))
    }

    /// Checks that the daemon reads requests now. While corosync's queue is full or its ring synchronizes,
    /// [`Self::call`] sends its request anyway, and waits until that is over.
    ///
    /// # Errors
    ///
    /// [`Error::FlowControl`], at any level of flow control; otherwise as [`Self::call`].
    pub fn check_flow_control(&self) -> Result<(), Error> {
        self.alive()?;
        let level = through!(&self.channel, way => way.flow_control());
        if level.map_err(|error| self.broken_by(error))? == 0 {
            return Ok(());
        }
        Err(self.flow_control_error())
    }

    /// The error for a request that the daemon does not accept now. A daemon that has ended neither
    /// lifts its flow control nor empties the ring, so the program must not be told to try again.
    #[cold]
    fn flow_control_error(&self) -> Error {
        match self.has_daemon_ended() {
            Ok(true) => self.broken_by(Error::Disconnected),
            Ok(false) | Err(_) => Error::FlowControl,
        }
    }

    fn has_daemon_ended(&self) -> Result<bool, Error> {
        let [setup] = sys::wait_ready([(self.setup.as_fd(), sys::END)], Some(Duration::ZERO))?;
        Ok(setup.hung_up)
    }

    /// Whether [`Self::send_only`] would return without waiting for room in the daemon's socket.
    ///
    /// # Errors
    ///
    /// [`Error::System`]: the system call failed.
    pub fn has_room(&self) -> Result<bool, Error> {
        let fd = through!(&self.channel, way => way.room_fd(self.setup.as_fd()));
        sys::is_writable(fd)
    }

    /// The next step of [`Self::send_only`]. Must be called with the same request each time.
    ///
    /// # Errors
    ///
    /// [`Error::Pending`]: call again after the wait; else as [`Self::send_only`].
    pub fn advance_send(&self, call: &Call, request: [&[u8]; 2]) -> Result<(), Error> {
        self.advance_send_parts(call, &request)
    }

    /// [`Self::advance_send`] for at most [`MAX_PARTS`] parts. Internal to Quorate.
    #[doc(hidden)]
    pub fn advance_send_parts(&self, call: &Call, request: &[&[u8]]) -> Result<(), Error> {
        let sent = self.try_send(call, request);
        if matches!(sent, Err(Error::FlowControl)) && self.announces_refusals {
            sys::Hint::RefusedMulticast.give();
        }
        sent
    }

    #[inline]
    fn try_send(&self, call: &Call, request: &[&[u8]]) -> Result<(), Error> {
        check_size(parts_len(request), self.max_msg_size)?;
        call.start(self.timeout);
        through!(&self.channel, way => {
            if call.ticket().is_none() {
                let state = self.lock(call)?;
                self.alive()?;
                if way.flow_control().map_err(|error| self.broken_by(error))? != 0 {
                    return Err(self.flow_control_error());
                }
                Exchange { connection: self, way, state, call }.send(request, false)?;
                call.sent_without_reply();
            }
            self.announce(way, call)
        })
    }

    /// Takes the next queued event, truncated to the buffer; returns its length.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], [`Error::Disconnected`], [`Error::Protocol`],
    /// [`Error::System`]: the connection is unusable. Events from before the daemon's end are returned first.
    pub fn take_event<'a>(&self, event: impl Into<RecvBuf<'a>>) -> Result<Option<usize>, Error> {
        let mut event = event.into();
        complete(|| self.try_take_event_or_end(&mut event))
    }

    /// [`Self::take_event`], which fails with [`Error::Pending`] while another process is stopped in the
    /// middle of a call.
    ///
    /// # Errors
    ///
    /// As [`Self::try_take_event`].
    pub fn try_take_event_or_end(&self, event: &mut RecvBuf<'_>) -> Result<Option<usize>, Error> {
        if let Some(len) = self.try_take_event(event)? {
            return Ok(Some(len));
        }
        match self.examine(self.event_pause().wait(Duration::ZERO))? {
            Wait::Ready => self.try_take_event(event),
            Wait::Nothing => Ok(None),
        }
    }

    /// [`Self::try_take_event_or_end`] for a caller that polls: only [`Self::examine`] finds out that the daemon has ended.
    ///
    /// # Errors
    ///
    /// As [`Self::take_event`]; [`Error::TooBig`]: see [`RecvBuf::without_truncation`].
    pub fn try_take_event(&self, event: &mut RecvBuf<'_>) -> Result<Option<usize>, Error> {
        let died = self.daemon_gone.load(Ordering::Acquire);
        self.readable()?;
        let state = self.lock(&Call::new())?;
        let setup = self.setup.as_fd();
        let taken = through!(&self.channel, way => way.take_event(&state, setup, event));
        match taken {
            Ok(None) if died => Err(self.alive().err().unwrap_or(Error::Disconnected)),
            Err(error @ Error::TooBig { .. }) => Err(error),
            taken => taken.map_err(|error| self.broken_by(error)),
        }
    }

    /// Waits for an event, at most for `limit`. Holds no lock meanwhile.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], [`Error::Disconnected`]; [`Error::System`]: a system call
    /// failed.
    pub fn wait_event(&self, limit: Option<Duration>) -> Result<Wait, Error> {
        self.readable()?;
        let polled = self.event_pause().wait(limit.unwrap_or(Duration::MAX));
        complete(|| self.examine(polled))
    }

    /// Whether an event is known to be queued, without a system call. It can be taken once the daemon has announced it.
    pub fn has_event(&self) -> bool {
        through!(&self.channel, way => way.has_event())
    }

    /// A wait for events that a thread can leave by cancellation or a jump; call [`Self::examine`]
    /// afterwards.
    pub fn event_pause(&self) -> EventWait {
        EventWait::new(self.fd(), self.setup.as_fd())
    }

    /// Evaluates the end of a wait for events.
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
            through!(&self.channel, way => way.event_queued(&state, setup, ready))
                .map_err(|error| self.broken_by(error))?
        } else {
            false
        };
        self.readable()?;
        if queued {
            return Ok(Wait::Ready);
        }
        self.alive()?;
        if ready.hung_up {
            return Err(self.broken_by(Error::Disconnected));
        }
        Ok(Wait::Nothing)
    }

    /// Announces all requests that were sent, without the lock: the daemon preempts a client on its processor, and other
    /// threads would wait. Processes that share the connection need the lock: see [`Transport::notify`].
    #[inline(always)]
    fn announce<T: Transport>(&self, way: &T, call: &Call) -> Result<(), Error> {
        let is_shared = !self.forks.is_alone();
        let _lock = is_shared.then(|| self.lock(call)).transpose()?;
        self.notify(way, self.state.get(), call)
    }

    #[inline(always)]
    fn notify<T: Transport>(&self, way: &T, state: &State, call: &Call) -> Result<(), Error> {
        match way.notify(state, self.setup.as_fd()) {
            Ok(true) => Ok(()),
            Ok(false) => Err(self.wait_to_notify(way, state, call)),
            Err(error) => Err(self.broken_by(error)),
        }
    }

    /// The kernel does not accept a request's byte, for lack of memory or because the socket cannot
    /// be enlarged. If the call gives up, only the end of the connection frees a waiting daemon.
    #[cold]
    fn wait_to_notify<T: Transport>(&self, way: &T, state: &State, call: &Call) -> Error {
        let error = self.wait_for_room(way, call);
        if matches!(error, Error::Pending(_)) || !way.can_block_daemon(state) {
            return error;
        }
        sys::shutdown(self.setup.as_fd());
        self.broken_by(error)
    }

    /// The daemon's socket is full.
    #[cold]
    fn wait_for_room<T: Transport>(&self, way: &T, call: &Call) -> Error {
        let fd = way.room_fd(self.setup.as_fd());
        match sys::wait_ready([(fd, sys::WRITE)], Some(Duration::ZERO)) {
            Err(error) => error,
            Ok([socket]) if socket.hung_up => self.broken_by(Error::Disconnected),
            // The socket has room: the system is out of memory.
            Ok([socket]) if socket.writable => call.pause(Until::Elapsed, SHORTAGE),
            Ok(_) => call.pause(Until::Writable(fd.as_raw_fd()), SLICE),
        }
    }

    /// Locks the state, and recovers it if its last holder was killed.
    #[inline(always)]
    fn lock(&self, call: &Call) -> Result<Locked<'_, State>, Error> {
        match self.state.lock() {
            Lock::Taken(state) if !state.is_interrupted() => Ok(state),
            Lock::Taken(state) | Lock::Abandoned(state) => {
                through!(&self.channel, way => way.recover(&state))
                    .map_err(|error| self.broken_by(error))?;
                Ok(state)
            }
            Lock::Busy => Err(call.pause(Until::Elapsed, Duration::ZERO)),
        }
    }

    /// Closes the connection for this process: waits in other threads fail with [`Error::Closed`]. The
    /// descriptor is closed when the value is dropped.
    ///
    /// A forked child closes only its copy, as long as it has an ancestor with the connection.
    pub fn close(&self) {
        if self.closed.swap(true, Ordering::AcqRel) {
            return;
        }
        self.withdraw_offer();
        let daemon_gone = if self.broken.load(Ordering::Acquire) {
            self.daemon_gone.load(Ordering::Acquire)
        } else {
            self.has_daemon_ended().unwrap_or(false)
        };
        if self.is_own() {
            sys::shutdown(self.setup.as_fd());
            through!(&self.channel, way => way.close());
            sys::futex_wake(&self.state.get().received, i32::MAX);
        }
        if daemon_gone {
            through!(&self.channel, way => way.clean_up());
        }
    }

    /// Closes the connection after a malformed message, because later ones cannot be trusted.
    pub fn distrust(&self, why: &'static str) -> Error {
        self.broken_by(Error::Protocol(why))
    }

    fn alive(&self) -> Result<(), Error> {
        if self.closed.load(Ordering::Acquire) {
            return Err(Error::Closed);
        }
        if self.broken.load(Ordering::Acquire) {
            return Err(Error::Disconnected);
        }
        Ok(())
    }

    /// [`Self::alive`] for reading events: those from before the daemon's end are still delivered.
    fn readable(&self) -> Result<(), Error> {
        let died = self.daemon_gone.load(Ordering::Acquire);
        match self.alive() {
            Err(Error::Disconnected) if died => Ok(()),
            alive => alive,
        }
    }

    /// Makes every later use fail, and wakes waiters.
    #[cold]
    fn broken_by(&self, error: Error) -> Error {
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

    /// Whether this process may end the connection for all processes that share it, which wakes the
    /// program's polls: it has connected, or all its ancestors with the connection are gone, as
    /// after `daemon(3)`.
    pub fn is_own(&self) -> bool {
        process::generation() == self.forks.generation()
            || (!self.is_filtered && self.forks.have_ancestors_ended())
    }

    /// Whether this process may undo what process `pid` did with the connection: it is that process, or that process
    /// is known to have ended, and no ancestor has taken its place.
    pub fn acts_for(&self, pid: u32) -> bool {
        pid == std::process::id() || (!self.is_filtered && self.forks.is_heir_of(pid))
    }

    /// A word for the service's client, shared by all processes that have the connection. It starts as 0.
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

/// Repeats a step until it is done, and waits in between.
fn complete<T>(mut step: impl FnMut() -> Result<T, Error>) -> Result<T, Error> {
    loop {
        match step() {
            Err(Error::Pending(pause)) => pause.wait(),
            done => return done,
        }
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.close();
    }
}

#[cfg(all(test, feature = "server"))]
mod tests {
    use super::*;
    use crate::endpoint::{Endpoint, Service};
    use crate::header::{RequestHeader, ResponseHeader};
    use crate::server::{Limits, Server, ServerEvent};
    use std::fs::{self, DirBuilder};
    use std::os::unix::fs::DirBuilderExt;
    use std::path::{Path, PathBuf};
    use zerocopy::IntoBytes;

    /// A directory with a server's socket and rings, until the test ends.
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

    #[test]
    fn only_connection_with_busy_poll_spins() {
        let name = format!("ipc-test-busy-poll-{}", std::process::id());
        let directory = Directory(Path::new("/dev/shm").join(name));
        let dir = &directory.0;
        DirBuilder::new().mode(0o700).create(dir).unwrap();
        let mut server = Server::new(dir, Limits::default()).unwrap();
        server.bind_dir(dir, Service::VoteQuorum).unwrap();
        std::thread::spawn(|| serve(server));

        let connect = |busy_poll| {
            let options = Options {
                max_msg_size: 8192,
                timeout: None,
                busy_poll,
            };
            let endpoint = Endpoint::RunDir(dir.clone());
            Connection::connect(Service::VoteQuorum, &endpoint, options).unwrap()
        };
        let request = RequestHeader::new(0, size_of::<RequestHeader>());
        let will_spin = |connection: &Connection| {
            let reply = &mut [0; size_of::<ResponseHeader>()][..];
            connection.call(request.as_bytes(), reply).unwrap();
            let busy_poll = &connection.state.get().reply_poll;
            busy_poll.change(|busy_poll| busy_poll.is_worthwhile())
        };
        for _ in 0..20 {
            // The replies to both are equally quick.
            let [polls, blocks] = [connect(true), connect(false)];
            while !will_spin(&polls) {
                assert!(!will_spin(&blocks));
            }
            assert!(!will_spin(&blocks));
        }
    }
}
