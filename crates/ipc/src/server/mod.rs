//! The server half of a connection: accepts clients, reads requests, sends replies and events.
//!
//! A [`Server`] listens for any number of services of any number of simulated nodes. One thread
//! drives it through [`Server::poll`], the only function that blocks:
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
//! Clients are untrusted. A client that violates the protocol loses its connection, reported as
//! [`ServerEvent::Disconnected`]; no function fails or blocks because of a client. Only shared-memory
//! connections are offered.
//!
//! Each connection holds seven descriptors, so a thousand connections need a higher `RLIMIT_NOFILE`
//! than the default. Out of descriptors, the server refuses new clients.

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

/// Accepts, finished handshakes and disconnects in one [`Server::poll`]. They create and remove files,
/// which takes longer than most requests; the poller reports the rest again.
const MAX_ACCEPTS: usize = 4;
const MAX_HANDSHAKES: usize = 4;
const MAX_DISCONNECTS: usize = 8;

/// Tokens of descriptors that the owner watches. Ids start at 1.
const WATCHED: u64 = 0;
const UNREPORTED: u64 = u64::MAX;
const SIDE_CHANNEL: u64 = u64::MAX - 1;

/// Interval between attempts to write into a full ring: the client gives no notice when it makes
/// room.
const RETRY_INTERVAL: Duration = Duration::from_millis(2);

/// Listening sockets and connections.
#[derive(Debug)]
pub struct Server {
    poller: Poller,
    /// Found by [`Server::wait`], handled by the next [`Server::poll`].
    ready: Vec<Readiness>,
    busy_poll: BusyPoll,
    limits: Limits,
    last_id: u64,
    listeners: BTreeMap<u64, Listener>,
    pending: PendingConnections,
    /// Round-robin cursor: the listening socket that accepted last.
    accept_cursor: u64,
    connections: BTreeMap<u64, Connection>,
    /// Connections that may have requests.
    readable: BTreeSet<u64>,
    /// Round-robin cursor: the connection whose requests were taken last.
    request_cursor: u64,
    /// Connections with a full ring.
    blocked: BTreeSet<u64>,
    last_retry: Instant,
    /// Size of all connections' queues in bytes.
    queued: usize,
    /// Connections polled for writability.
    want_writable: BTreeSet<u64>,
    /// Paused listening sockets.
    paused: BTreeSet<u64>,
    /// Disconnects that the next [`Server::poll`] reports.
    ended: Vec<ServerEvent>,
    /// Copies of sent messages, if they are recorded.
    sent: Option<Vec<Sent>>,
    lockstep: Option<Lockstep>,
    shortage: Option<Shortage>,
    runtime_dir: RuntimeDir,
}

impl Server {
    /// Creates a server without sockets. The files of its connections are in a new directory in
    /// `ring_base`, usually `/dev/shm`. Directories of killed servers there are removed.
    ///
    /// # Errors
    ///
    /// [`Error::System`] if the directory can't be created.
    pub fn new(ring_base: &Path, limits: Limits) -> Result<Self, Error> {
        Self::in_runtime_dir(RuntimeDir::create(ring_base)?, limits)
    }

    /// Creates a server whose directory in `ring_base` is named `quorate-{name}`.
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

    /// The first resource whose lack has made a connection fail.
    #[must_use]
    pub fn shortage(&self) -> Option<&Shortage> {
        self.shortage.as_ref()
    }

    fn record_shortage(&mut self, errno: i32) {
        if self.shortage.is_none() {
            self.shortage = Shortage::of_errno(errno, self.runtime_dir.path());
        }
    }

    /// The rings are sparse files, so a full file system can end a connection at any time: by an error of the server, or
    /// by SIGBUS in the client. Must be called before the connection's files are removed.
    fn record_full_file_system(&mut self) {
        if self.shortage.is_none() {
            self.shortage = Shortage::of_space(self.runtime_dir.path());
        }
    }

    /// The user that the server runs as.
    #[must_use]
    pub fn user_id(&self) -> u32 {
        crate::sys::effective_uid()
    }

    /// Lets other users connect to sockets bound from now on, if [`Self::poll`] authorizes them. Only
    /// root can do that, because it must give the files of a connection to its client.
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

    /// Listens for a service in `run_dir`. The directory must belong to the server's user and have
    /// mode 0700, so that only this user and root can connect; or 0711 if
    /// [other users](Self::allow_other_users) may connect.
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

    /// Closes a listening socket. Its connections stay.
    pub fn unbind(&mut self, listener: ListenerId) {
        self.listeners.remove(&listener.0);
        self.pending.remove_listener(listener.0);
    }

    /// The server's directory, which only its user can enter. Its content is removed with the server,
    /// or by the next server in the same place if this one is killed.
    pub fn runtime_dir(&self) -> &Path {
        self.runtime_dir.path()
    }

    /// A descriptor that is readable when [`Self::poll`] has something to do. Poll it for at most
    /// [`Self::next_timeout`].
    pub fn fd(&self) -> BorrowedFd<'_> {
        self.poller.as_fd()
    }

    /// Time until [`Self::poll`] must be called even if the descriptor is not readable.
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

    /// Makes [`Self::wait`] return when `fd` is readable too, until it is closed.
    ///
    /// # Errors
    ///
    /// If epoll does not support the descriptor.
    pub fn watch(&self, fd: BorrowedFd<'_>) -> Result<(), Error> {
        self.poller.add(fd, WATCHED)
    }

    /// As [`Self::watch`], but the result of [`Self::wait`] leaves it out: the owner reads it in any case.
    ///
    /// # Errors
    ///
    /// If epoll does not support the descriptor.
    pub fn watch_unreported(&self, fd: BorrowedFd<'_>) -> Result<(), Error> {
        self.poller.add(fd, UNREPORTED)
    }

    /// As [`Self::watch_unreported`], for the descriptor of [`Self::is_side_channel_readable`].
    ///
    /// # Errors
    ///
    /// If epoll does not support the descriptor.
    pub fn watch_side_channel(&self, fd: BorrowedFd<'_>) -> Result<(), Error> {
        self.poller.add(fd, SIDE_CHANNEL)
    }

    /// Whether the last [`Self::wait`] or [`Self::receive_input`] found the side channel readable.
    #[must_use]
    pub fn is_side_channel_readable(&self) -> bool {
        self.ready.iter().any(|ready| ready.token == SIDE_CHANNEL)
    }

    /// Waits until [`Self::poll`] has something to do, a watched descriptor is readable, a signal
    /// arrives or the timeout has passed. Returns whether a watched descriptor is readable.
    ///
    /// This is faster than polling [`Self::fd`] together with other descriptors: Linux runs a woken
    /// thread on the CPU of the client that wakes it only if the thread waits for that client's socket
    /// directly.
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

    /// Whether [`Self::poll`] or a client has something to do at once, or a watched descriptor is readable. In
    /// lockstep, only the latter.
    ///
    /// # Errors
    ///
    /// Only if epoll fails.
    pub fn receive_input(&mut self) -> Result<bool, Error> {
        if self.is_in_lockstep() {
            return self.collect_all_input();
        }
        // A client that has made room in its ring only seems idle: its next message waits here for a retry.
        if self.refill_ring().is_some() {
            return Ok(true);
        }
        self.wait(Some(Duration::ZERO))?;
        Ok(!self.ready.is_empty() || !self.readable.is_empty() || !self.ended.is_empty())
    }

    /// Runs the event loop once and returns what happened. Waits for up to `timeout` unless
    /// [`Self::wait`] has found something; may return early without events. `authorize` accepts a
    /// client or refuses it with an errno.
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
        if self.ready.is_empty() {
            self.wait(timeout)?;
        }
        let mut events = Vec::new();
        let (mut handshakes, mut disconnects) = (0, 0);
        let mut ready_listeners = BTreeSet::new();
        for ready in &std::mem::take(&mut self.ready) {
            if self.is_paused(ready.token) {
                continue;
            }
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
        self.accept_clients(ready_listeners, &mut authorize, &mut events);
        self.poll_requests(&mut events);
        self.retry_full_rings();
        self.expire_pending();
        events.append(&mut self.ended);
        Ok(events)
    }

    /// Closes a connection as corosync does on shutdown. [`Self::poll`] does not report it.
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

    /// A new directory that only this user can enter.
    pub(crate) fn private_dir(name: &str) -> PathBuf {
        let dir = std::env::temp_dir().join(format!("quorate-ipc-{name}-{}", std::process::id()));
        DirBuilder::new().mode(0o700).create(&dir).unwrap();
        dir
    }
}
