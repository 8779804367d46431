//! The server's end of the control socket: accepts clients, reads their requests and sends replies.
//!
//! The thread that serves the socket also runs the simulation, so it must never block on a client.
//! Input is therefore read as it arrives, and output is buffered. A connection has one request in
//! progress at a time: its next request is read only when the reply has been written.
//!
//! A client cannot use up the server's memory or descriptors either. A client whose request is too
//! long is disconnected, and so is the oldest client when there are too many.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, AsRawFd as _, BorrowedFd, OwnedFd};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::time::{Duration, Instant};

use quorate_ipc::peer_credentials;
use rustix::buffer::spare_capacity;
use rustix::event::epoll::{self, CreateFlags, EventData, EventFlags};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use rustix::process::geteuid;

use crate::cluster_name::SOCKET;
use crate::protocol::{self, Message};
use crate::summary::Summary;
use quorate_scenario::message::{ErrorKind, Reply};

/// The maximum length of a request in bytes, which is enough for the corosync.conf of 2,000 nodes.
const MAX_REQUEST: usize = 1 << 20;

const MAX_CONNECTIONS: usize = 64;

/// The most clients that are accepted in a row, so that a flood of connections cannot keep the
/// server from answering the existing ones.
const ACCEPT_BATCH: usize = 16;

/// How long the server waits before it retries a failed `accept`, for example when descriptors have
/// run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Identifies a client's connection. Ids are never reused.
pub type ConnectionId = u64;

/// The listening control socket of a cluster, with the connections of all its clients. No method
/// blocks.
#[derive(Debug)]
pub struct ControlSocket {
    listener: UnixListener,
    /// An edge-triggered epoll descriptor that watches the listener and all connections.
    poller: OwnedFd,
    connections: BTreeMap<ConnectionId, Connection>,
    next: ConnectionId,
    /// The time at which [`Self::requests`] must be called even without a new event. Edge-triggered
    /// polling does not report work that an earlier call has left undone.
    retry_at: Option<Instant>,
}

#[derive(Debug)]
struct Connection {
    stream: UnixStream,
    /// The client's process id, from the socket's peer credentials.
    process: u32,
    input: Vec<u8>,
    output: Vec<u8>,
    /// Whether a request is waiting for its reply.
    busy: bool,
    /// Whether the client has stopped sending, or has sent a request that is too long. The
    /// connection is closed once all its requests are answered and its output is written.
    closing: bool,
}

impl ControlSocket {
    /// Creates the control socket in a cluster's directory, and listens on it. Other users must not
    /// be able to write to the directory.
    pub fn open(directory: &Path) -> io::Result<Self> {
        let handle = std::fs::File::open(directory)?;
        // A socket's path is limited to 108 bytes, so name the directory by its descriptor.
        let path = format!("/proc/self/fd/{}/{SOCKET}", handle.as_raw_fd());
        let listener = UnixListener::bind(path)?;
        listener.set_nonblocking(true)?;
        let poller = epoll::create(CreateFlags::CLOEXEC)?;
        watch(&poller, &listener)?;
        Ok(Self {
            listener,
            poller,
            connections: BTreeMap::new(),
            // The id 0 stays unused, because the event loop needs a key that no connection has.
            next: 1,
            retry_at: None,
        })
    }

    /// Returns a descriptor for the event loop to poll. It becomes readable when [`Self::requests`]
    /// must be called.
    pub fn fd(&self) -> BorrowedFd<'_> {
        self.poller.as_fd()
    }

    /// Returns the time after which [`Self::requests`] must be called even if [`Self::fd`] is not
    /// readable.
    pub fn next_timeout(&self) -> Option<Duration> {
        let at = self.retry_at?;
        Some(at.saturating_duration_since(Instant::now()))
    }

    /// Accepts new connections, writes buffered replies, and returns at most one new request from
    /// each connection, with the connection's id and the client's process id. Invalid requests are
    /// refused here, and not returned.
    ///
    /// Pass false as `may_be_readable` if [`Self::fd`] is known not to be readable. That saves
    /// system calls while there are no clients.
    pub fn requests(&mut self, may_be_readable: bool) -> Vec<(ConnectionId, u32, Message)> {
        if !may_be_readable && self.retry_at.is_none() && self.connections.is_empty() {
            return Vec::new();
        }
        // Drain the poller, so that it stops being readable. The events themselves are not needed,
        // because every connection is served below.
        let mut events = Vec::with_capacity(MAX_CONNECTIONS + 1);
        let at_once = Timespec::default();
        let _ = epoll::wait(&self.poller, spare_capacity(&mut events), Some(&at_once));
        self.retry_at = self.accept().map(|pause| Instant::now() + pause);
        let mut requests = Vec::new();
        // Serve every connection, and drop those that have failed or are finished.
        self.connections.retain(|&id, connection| {
            match connection.flush().and_then(|()| connection.next_request()) {
                Ok(Some(Ok(request))) => requests.push((id, connection.process, request)),
                Ok(Some(Err(error))) => {
                    // The client's next request may already be buffered, so ask for another call at
                    // once.
                    connection.queue(&Reply::refused(ErrorKind::Invalid, error.to_string()), None);
                    self.retry_at = Some(Instant::now());
                }
                Ok(None) => {}
                Err(_) => return false,
            }
            connection.flush().is_ok() && !connection.is_done()
        });
        requests
    }

    /// Sends the reply to a connection's pending request. Does nothing if the client has
    /// disconnected.
    pub fn reply(&mut self, id: ConnectionId, reply: &Reply) {
        self.reply_with(id, reply, None);
    }

    pub fn reply_with(&mut self, id: ConnectionId, reply: &Reply, summary: Option<&Summary>) {
        if let Some(connection) = self.connections.get_mut(&id) {
            connection.queue(reply, summary);
            // If writing fails, the next call of `requests` removes the connection. That call is
            // due at once, because the client's next request may already be buffered.
            let _ = connection.flush();
            self.retry_at = Some(Instant::now());
        }
    }

    pub fn has(&self, id: ConnectionId) -> bool {
        self.connections.contains_key(&id)
    }

    /// Accepts up to [`ACCEPT_BATCH`] waiting connections. If more may be waiting, returns the time
    /// after which to call this function again.
    fn accept(&mut self) -> Option<Duration> {
        for _ in 0..ACCEPT_BATCH {
            match self.listener.accept() {
                Ok((stream, _)) => self.admit(stream),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return None,
                Err(_) => return Some(ACCEPT_PAUSE),
            }
        }
        Some(Duration::ZERO)
    }

    /// Adds an accepted connection if the client runs as this user or as root. Otherwise closes the
    /// connection.
    fn admit(&mut self, stream: UnixStream) {
        let Ok(peer) = peer_credentials(stream.as_fd()) else {
            return;
        };
        let allowed = peer.uid == geteuid().as_raw() || peer.uid == 0;
        if !allowed || stream.set_nonblocking(true).is_err() {
            return;
        }
        if self.connections.len() >= MAX_CONNECTIONS {
            self.evict_oldest();
        }
        if watch(&self.poller, &stream).is_err() {
            return;
        }
        let connection = Connection {
            stream,
            process: u32::try_from(peer.pid).unwrap_or(0),
            input: Vec::new(),
            output: Vec::new(),
            busy: false,
            closing: false,
        };
        self.connections.insert(self.next, connection);
        self.next += 1;
    }

    /// Closes the oldest connection that is not waiting for a reply, or the oldest of all if every
    /// connection is waiting.
    fn evict_oldest(&mut self) {
        // Read first, because a request may have arrived since the last call of `requests`. The
        // next call removes a connection that cannot be read.
        for connection in self.connections.values_mut().filter(|it| !it.busy) {
            let _ = connection.read();
        }
        let oldest = self.connections.iter();
        let oldest = oldest.min_by_key(|(id, connection)| (connection.awaits_reply(), **id));
        if let Some(oldest) = oldest.map(|(id, _)| *id) {
            self.connections.remove(&oldest);
        }
    }
}

fn watch(poller: &OwnedFd, fd: impl AsFd) -> io::Result<()> {
    let events = EventFlags::IN | EventFlags::OUT | EventFlags::ET;
    Ok(epoll::add(poller, fd, EventData::new_u64(0), events)?)
}

impl Connection {
    /// Returns whether a request is in progress, or a complete request is the next thing to handle.
    fn awaits_reply(&self) -> bool {
        self.busy || (self.output.is_empty() && self.input.contains(&b'\n'))
    }

    /// Reads and parses the client's next request. Returns `None` if the request is incomplete, or
    /// the previous reply has not been sent yet. The inner error means that the request is invalid,
    /// and the outer error that the connection has failed.
    fn next_request(&mut self) -> io::Result<Option<Result<Message, protocol::RequestError>>> {
        if self.busy {
            return self.check_hangup().map(|()| None);
        }
        if !self.output.is_empty() {
            return Ok(None);
        }
        self.read()?;
        let Some(end) = self.input.iter().position(|&byte| byte == b'\n') else {
            if self.input.len() < MAX_REQUEST {
                return Ok(None);
            }
            self.closing = true;
            self.input.clear();
            return Ok(Some(Err(protocol::RequestError::TooLong)));
        };
        let line: Vec<u8> = self.input.drain(..=end).collect();
        let request = protocol::parse_request(&line);
        self.busy = request.is_ok();
        Ok(Some(request))
    }

    /// Reads from the socket until `input` holds a complete line, the size limit is reached, the
    /// input ends, or reading would block.
    fn read(&mut self) -> io::Result<()> {
        let mut part = [0; 16 << 10];
        while !self.closing && !self.input.contains(&b'\n') && self.input.len() < MAX_REQUEST {
            match self.stream.read(&mut part) {
                Ok(0) => self.closing = true,
                Ok(read) => self.input.extend_from_slice(&part[..read]),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Fails if the client has closed the connection. Reads no input.
    fn check_hangup(&self) -> io::Result<()> {
        // poll(2) reports a hangup or an error even if no event is requested.
        let mut fds = [PollFd::new(&self.stream, PollFlags::empty())];
        let at_once = Timespec::default();
        match poll(&mut fds, Some(&at_once)) {
            Ok(0) | Err(Errno::INTR) => Ok(()),
            Ok(_) => Err(io::ErrorKind::UnexpectedEof.into()),
            Err(error) => Err(error.into()),
        }
    }

    /// Appends a reply to the output buffer, which ends the request in progress.
    fn queue(&mut self, reply: &Reply, summary: Option<&Summary>) {
        self.busy = false;
        self.output.extend(protocol::reply_line(reply, summary));
    }

    fn flush(&mut self) -> io::Result<()> {
        while !self.output.is_empty() {
            match self.stream.write(&self.output) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(written) => drop(self.output.drain(..written)),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    fn is_done(&self) -> bool {
        self.closing && !self.busy && self.output.is_empty() && !self.input.contains(&b'\n')
    }
}
