//! The server half of a connection: accepts clients, reads requests, sends replies and events.
//!
//! A [`Server`] listens for any number of services of any number of simulated nodes. One thread
//! drives it through [`Server::poll`]. Only `poll` and `wait` block:
//!
//! ```no_run
//! # use quorate_ipc::{Service, server::{Limits, Server, ServerEvent}};
//! # use std::path::Path;
//! # fn main() -> Result<(), quorate_ipc::Error> {
//! let mut server = Server::new(Path::new("/dev/shm"), Limits::default())?;
//! server.bind_dir(Path::new("/run/user/1000/node1"), Service::VoteQuorum)?;
//! loop {
//!     let authorize = |_: &_| Ok(());
//!     for event in server.poll(None, authorize)? {
//!         if let ServerEvent::Request { conn, bytes } = event {
//! #           let reply = bytes;
//!             server.reply(conn, reply);
//!         }
//!     }
//! }
//! # }
//! ```
//!
//! Clients are untrusted. A client that violates the protocol loses its connection, which is
//! reported as [`ServerEvent::Disconnected`]. No function fails or blocks because of a client. The
//! server offers only shared-memory connections.
//!
//! Each connection holds seven descriptors, so a thousand connections need a higher `RLIMIT_NOFILE`
//! than the default. When descriptors run out, the server refuses new clients.
//!
//! The code that creates a server and calls its methods is the server's *owner*.
//!
//! The modules follow a connection from its start:
//!
//! * `listener.rs` binds the sockets. `accept.rs` admits clients, and `pending.rs` keeps them until
//!   their handshake is complete.
//! * `runtime_dir.rs` creates a connection's files, and `ring.rs` reads and writes them.
//! * `event_loop.rs` takes requests from all clients fairly, and reports them by the types in
//!   `event.rs`. `connection.rs` queues and sends replies and events.
//! * `lockstep.rs` is the mode for reproducible runs, in which the owner decides when each client
//!   is served and woken.
//! * `limits.rs` bounds what clients may use, and `shortage.rs` recognizes that the machine has run
//!   out of a resource. `sys.rs` and `proc_file.rs` wrap system calls.

mod accept;
mod connection;
mod event;
mod event_loop;
mod limits;
mod listener;
mod lockstep;
mod pending;
mod proc_file;
mod ring;
#[cfg(test)]
mod ring_tests;
mod runtime_dir;
mod shortage;
#[allow(unsafe_code, reason = "system calls")]
mod sys;

use crate::busy_poll::BusyPoll;
use crate::endpoint::Service;
use crate::error::Error;
use connection::{Connection, Output};
pub use connection::{QUEUE_FULL, Sent};
pub use event::{ClientInfo, ConnId, ListenerId, ServerEvent};
pub use limits::Limits;
use listener::Listener;
use lockstep::Lockstep;
pub use lockstep::{Held, HeldKind};
use pending::PendingConnections;
pub use proc_file::read_proc_file;
use runtime_dir::RuntimeDir;
pub use runtime_dir::{remove_abandoned, remove_tree};
pub use shortage::Shortage;
use std::collections::{BTreeMap, BTreeSet};
use std::os::fd::{AsFd, BorrowedFd};
use std::path::Path;
use std::time::{Duration, Instant};
use sys::{Poller, Readiness};

/// The most clients that one [`Server::poll`] accepts. Setting up and ending connections creates
/// and removes files, which takes longer than most requests. epoll reports the other clients again.
const MAX_ACCEPTS: usize = 4;
/// The most handshakes that one [`Server::poll`] reads, so that new clients do not delay requests.
const MAX_HANDSHAKES: usize = 4;
/// The most hang-ups that one [`Server::poll`] handles, so that removing files does not delay
/// requests.
const MAX_DISCONNECTS: usize = 8;

/// The epoll token of the descriptors that were passed to [`Server::watch`]. The server's own
/// sockets use their ids as tokens, which start at 1.
const WATCHED: u64 = 0;
/// The epoll token of the descriptors that were passed to [`Server::watch_unreported`]. Such a
/// descriptor ends a `wait`, but does not make it return true.
const UNREPORTED: u64 = u64::MAX;
/// The epoll token of the descriptor that was passed to [`Server::watch_side_channel`].
const SIDE_CHANNEL: u64 = u64::MAX - 1;

/// The interval between attempts to write into a full ring. The server must retry, because a client
/// gives no notice when it makes room.
const RETRY_INTERVAL: Duration = Duration::from_millis(2);

/// The daemon's side of libqb's protocol, for any number of listening sockets and connections.
#[derive(Debug)]
pub struct Server {
    poller: Poller,
    /// The descriptors that [`Server::wait`] has found ready, for the next [`Server::poll`] to
    /// handle.
    ready: Vec<Readiness>,
    busy_poll: BusyPoll,
    limits: Limits,
    /// The id that was assigned last. Listening sockets and connections share one series of ids.
    last_id: u64,
    listeners: BTreeMap<u64, Listener>,
    pending: PendingConnections,
    /// The id of the listening socket that accepted a client last. The next round-robin pass starts
    /// after it.
    accept_cursor: u64,
    connections: BTreeMap<u64, Connection>,
    /// The connections whose ring may contain requests.
    readable: BTreeSet<u64>,
    /// The id of the connection whose requests were taken last. The next round-robin pass starts
    /// after it.
    request_cursor: u64,
    /// The connections that have a message waiting for room in a ring, or, in lockstep, a
    /// notification byte waiting for room in the socket.
    blocked: BTreeSet<u64>,
    /// When the server last tried again to send to the `blocked` connections.
    last_retry: Instant,
    /// The size in bytes of the replies and events that all connections have yet to write to their
    /// rings.
    queued: usize,
    /// The connections whose socket was too full for their notification bytes. epoll reports when
    /// these sockets are writable again.
    want_writable: BTreeSet<u64>,
    /// The listening sockets that [`Server::set_paused`] has paused.
    paused: BTreeSet<u64>,
    /// The disconnects that the next [`Server::poll`] returns. A connection that `close` has ended
    /// is not listed.
    ended: Vec<ServerEvent>,
    /// Copies of the messages that were sent, or `None` until [`Server::record_sent`] is called.
    sent: Option<Vec<Sent>>,
    /// The input and output that wait until the owner lets them through. This is `None` until
    /// [`Server::begin_lockstep`] is called.
    lockstep: Option<Lockstep>,
    shortage: Option<Shortage>,
    runtime_dir: RuntimeDir,
}

impl Server {
    /// Creates a server without sockets. The files of the server's connections go into a new
    /// directory in `ring_base`, usually `/dev/shm`. Directories that killed servers have left
    /// there are removed.
    ///
    /// # Errors
    ///
    /// [`Error::System`] if the directory can't be created.
    pub fn new(ring_base: &Path, limits: Limits) -> Result<Self, Error> {
        Self::in_runtime_dir(RuntimeDir::create(ring_base)?, limits)
    }

    /// Creates a server like `new`, but its directory in `ring_base` is named `quorate-{name}`, so
    /// that other processes can find the server by that name.
    ///
    /// # Errors
    ///
    /// As for [`Self::new`]; `EEXIST` if a running server or another user has that name.
    pub fn named(ring_base: &Path, name: &str, limits: Limits) -> Result<Self, Error> {
        Self::in_runtime_dir(RuntimeDir::named(ring_base, name)?, limits)
    }

    fn in_runtime_dir(runtime_dir: RuntimeDir, limits: Limits) -> Result<Self, Error> {
        Ok(Self {
            poller: Poller::new()?,
            ready: Vec::new(),
            busy_poll: BusyPoll::default(),
            limits,
            last_id: 0,
            listeners: BTreeMap::new(),
            pending: PendingConnections::default(),
            accept_cursor: 0,
            connections: BTreeMap::new(),
            readable: BTreeSet::new(),
            request_cursor: 0,
            blocked: BTreeSet::new(),
            last_retry: Instant::now(),
            queued: 0,
            want_writable: BTreeSet::new(),
            paused: BTreeSet::new(),
            ended: Vec::new(),
            sent: None,
            lockstep: None,
            shortage: None,
            runtime_dir,
        })
    }

    /// Returns the first resource, such as disk space or descriptors, for lack of which a
    /// connection has failed.
    #[must_use]
    pub fn shortage(&self) -> Option<&Shortage> {
        self.shortage.as_ref()
    }

    /// Records the shortage that `errno` indicates, if any, for `Server::shortage`. An earlier
    /// record is kept.
    fn record_shortage(&mut self, errno: i32) {
        if self.shortage.is_none() {
            self.shortage = Shortage::of_errno(errno, self.runtime_dir.path());
        }
    }

    /// Records a shortage if the file system of the ring files is full. Must be called before the
    /// files of a connection that has ended are removed.
    ///
    /// The rings are sparse files, so a full file system can end a connection at any time: by an
    /// error in the server, or by SIGBUS in the client.
    fn record_full_file_system(&mut self) {
        if self.shortage.is_none() {
            self.shortage = Shortage::of_space(self.runtime_dir.path());
        }
    }

    /// Returns the effective user id of the server's process.
    #[must_use]
    pub fn user_id(&self) -> u32 {
        crate::sys::effective_uid()
    }

    /// Lets other users connect to sockets that are bound from now on, if [`Self::poll`] authorizes
    /// them. Only root can allow that, because the server must make each client the owner of its
    /// connection's files.
    ///
    /// # Errors
    ///
    /// [`Error::Untrusted`] if the server does not run as root.
    pub fn allow_other_users(&mut self) -> Result<(), Error> {
        if crate::sys::effective_uid() != 0 {
            return Err(Error::Untrusted("only root can let other users in"));
        }
        self.runtime_dir.open()
    }

    /// Listens for the clients of a service on a socket in `run_dir`, the directory that these
    /// clients have in `QUORATE_RUN_DIR`. The directory must belong to the server's user and have
    /// mode 0700, so that only this user and root can connect; or 0711 if [other
    /// users](Self::allow_other_users) may connect.
    ///
    /// # Errors
    ///
    /// [`Error::Untrusted`] if others have access to the directory; [`Error::System`] with
    /// `EADDRINUSE` if another server listens there.
    pub fn bind_dir(&mut self, run_dir: &Path, service: Service) -> Result<ListenerId, Error> {
        let listener = Listener::bind(run_dir, service, self.runtime_dir.is_open())?;
        let id = self.new_id();
        self.poller.add(listener.as_fd(), id)?;
        self.listeners.insert(id, listener);
        Ok(ListenerId(id))
    }

    /// Closes a listening socket. The connections that were established through the socket stay
    /// open.
    pub fn unbind(&mut self, listener: ListenerId) {
        self.listeners.remove(&listener.0);
        self.pending.remove_listener(listener.0);
    }

    /// Returns the directory that contains the ring files. It is removed when the server is
    /// dropped, or by the next server in the same place if this server is killed.
    pub fn runtime_dir(&self) -> &Path {
        self.runtime_dir.path()
    }

    /// Returns a descriptor that is readable when [`Self::poll`] has something to do. Wait for the
    /// descriptor no longer than [`Self::next_timeout`].
    pub fn fd(&self) -> BorrowedFd<'_> {
        self.poller.as_fd()
    }

    /// Returns the time after which [`Self::poll`] must be called even if [`Self::fd`] is not
    /// readable, or `None` if there is no such limit.
    pub fn next_timeout(&self) -> Option<Duration> {
        if self.is_in_lockstep() {
            return None;
        }
        if !self.readable.is_empty() || !self.ended.is_empty() {
            return Some(Duration::ZERO);
        }
        let handshake = self.pending.next_timeout(self.limits.half_open_time);
        let retry = RETRY_INTERVAL.saturating_sub(self.last_retry.elapsed());
        let retry = (!self.blocked.is_empty()).then_some(retry);
        handshake.into_iter().chain(retry).min()
    }

    /// Makes [`Self::wait`] also return, with the result true, when `fd` is readable. That lasts
    /// until `fd` is closed.
    ///
    /// # Errors
    ///
    /// If epoll does not support the descriptor.
    pub fn watch(&self, fd: BorrowedFd<'_>) -> Result<(), Error> {
        self.poller.add(fd, WATCHED)
    }

    /// Makes [`Self::wait`] also wake up when `fd` is readable. Unlike with `watch`, that does not
    /// make `wait` return true. This suits a descriptor that the caller reads after every wait
    /// anyway.
    ///
    /// # Errors
    ///
    /// If epoll does not support the descriptor.
    pub fn watch_unreported(&self, fd: BorrowedFd<'_>) -> Result<(), Error> {
        self.poller.add(fd, UNREPORTED)
    }

    /// Watches `fd` like [`Self::watch_unreported`], and lets [`Self::is_side_channel_readable`]
    /// tell whether `fd` was readable. Clients send reports on such a descriptor, outside of
    /// libqb's protocol.
    ///
    /// # Errors
    ///
    /// If epoll does not support the descriptor.
    pub fn watch_side_channel(&self, fd: BorrowedFd<'_>) -> Result<(), Error> {
        self.poller.add(fd, SIDE_CHANNEL)
    }

    /// Returns whether the last [`Self::wait`] or [`Self::receive_input`] found the side channel
    /// readable.
    #[must_use]
    pub fn is_side_channel_readable(&self) -> bool {
        self.ready.iter().any(|ready| ready.token == SIDE_CHANNEL)
    }

    /// Waits until [`Self::poll`] has something to do, a watched descriptor is readable, a signal
    /// arrives or the timeout has passed. Returns whether a watched descriptor is readable.
    ///
    /// This is faster than polling [`Self::fd`] together with other descriptors: Linux runs a woken
    /// thread on the CPU of the client that wakes it only if the thread waits for that client's
    /// socket directly.
    ///
    /// # Errors
    ///
    /// Only if epoll fails.
    pub fn wait(&mut self, timeout: Option<Duration>) -> Result<bool, Error> {
        let timeout = timeout.into_iter().chain(self.next_timeout()).min();
        self.ready = if timeout == Some(Duration::ZERO) {
            self.poller.wait(timeout)?
        } else {
            let block = |timeout| {
                let ready = self.poller.wait(timeout)?;
                Ok::<_, Error>((!ready.is_empty()).then_some(ready))
            };
            let check = || block(Some(Duration::ZERO));
            let found = self.busy_poll.wait(timeout, check, block)?;
            found.unwrap_or_default()
        };
        if self.is_in_lockstep() {
            self.collect_input();
        }
        Ok(self.ready.iter().any(|ready| ready.token == WATCHED))
    }

    /// Checks the clients' sockets without waiting, and returns whether there is more work. That is
    /// so if [`Self::poll`] has something to do at once, or a descriptor that the caller watches is
    /// readable. It is also so if this call has sent a client a message that did not fit before.
    ///
    /// In [lockstep](Self::begin_lockstep), the function stores the clients' input for the next
    /// `poll`, and returns only whether a watched descriptor is readable.
    ///
    /// # Errors
    ///
    /// Only if epoll fails.
    pub fn receive_input(&mut self) -> Result<bool, Error> {
        if self.is_in_lockstep() {
            return self.collect_all_input();
        }
        // A client that has made room in its ring only seems idle: its next message is still queued
        // in the server.
        if self.refill_ring().is_some() {
            return Ok(true);
        }
        self.wait(Some(Duration::ZERO))?;
        Ok(!self.ready.is_empty() || !self.readable.is_empty() || !self.ended.is_empty())
    }

    /// Runs the event loop once, and returns the new connections, requests and disconnects. Waits
    /// for up to `timeout` unless [`Self::wait`] has found something, and may return early without
    /// events. `authorize` accepts a client or refuses it with an errno.
    ///
    /// # Errors
    ///
    /// Only if epoll fails.
    pub fn poll(
        &mut self,
        timeout: Option<Duration>,
        mut authorize: impl FnMut(&ClientInfo) -> Result<(), i32>,
    ) -> Result<Vec<ServerEvent>, Error> {
        if self.is_in_lockstep() {
            return Ok(self.poll_in_lockstep(&mut authorize));
        }
        // Ask epoll only if an earlier `wait` has left no ready sockets to handle.
        if self.ready.is_empty() {
            self.wait(timeout)?;
        }
        let mut events = Vec::new();
        let (mut handshakes, mut disconnects) = (0, 0);
        let mut ready_listeners = BTreeSet::new();
        // A socket that is skipped because of a limit stays ready, so epoll reports it again.
        for ready in &std::mem::take(&mut self.ready) {
            if self.is_paused(ready.token) {
                continue;
            }
            // The socket is a listening one, that of a client in its handshake, or that of an
            // established connection.
            if self.listeners.contains_key(&ready.token) {
                ready_listeners.insert(ready.token);
            } else if self.pending.get(ready.token).is_some() {
                handshakes += 1;
                if handshakes <= MAX_HANDSHAKES {
                    self.read_handshake(ready.token, &mut authorize, &mut events);
                }
            } else {
                disconnects += usize::from(ready.hung_up);
                if !ready.hung_up || disconnects <= MAX_DISCONNECTS {
                    self.handle_ready(ready, &mut events);
                }
            }
        }
        // Accept new clients, and take the requests from the rings of the readable connections.
        self.accept_clients(ready_listeners, &mut authorize, &mut events);
        self.poll_requests(&mut events);
        // Send what did not fit before, drop overdue handshakes, and report the disconnects last.
        self.retry_full_rings();
        self.expire_pending();
        events.append(&mut self.ended);
        Ok(events)
    }

    /// Closes a connection as corosync does on shutdown. [`Self::poll`] reports no
    /// [`ServerEvent::Disconnected`] for this connection.
    pub fn close(&mut self, conn: ConnId) {
        self.output(conn, Output::Close);
    }

    fn new_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }
}

/// Closes all connections as corosync does on shutdown.
impl Drop for Server {
    fn drop(&mut self) {
        self.connections.values().for_each(Connection::shut_down);
    }
}

#[cfg(test)]
pub(crate) mod testing {
    use std::fs::DirBuilder;
    use std::os::unix::fs::DirBuilderExt;
    use std::path::PathBuf;

    /// Creates a temporary directory that only this user can enter.
    pub(crate) fn private_dir(name: &str) -> PathBuf {
        let dir = std::env::temp_dir().join(format!("quorate-ipc-{name}-{}", std::process::id()));
        DirBuilder::new().mode(0o700).create(&dir).unwrap();
        dir
    }
}
