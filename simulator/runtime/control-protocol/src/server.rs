//! The control socket and its connections.
//!
//! Never blocks on a client: input is read as it arrives, output is buffered. A client that sends too
//! long a request is disconnected, and so is the oldest one when there are too many.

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

/// Bytes of the longest request: enough for the corosync.conf of 2,000 nodes.
const MAX_REQUEST: usize = 1 << 20;

/// The maximum number of connections.
const MAX_CONNECTIONS: usize = 64;

/// Connections accepted in a row before existing ones are served.
const ACCEPT_BATCH: usize = 16;

/// The pause in accepting connections after `accept` failed, for lack of descriptors for example.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Identifies a connection; never reused.
pub type ConnectionId = u64;

/// The server's end of the control socket.
#[derive(Debug)]
pub struct ControlSocket {
    listener: UnixListener,
    /// Polls the listener and all connections, edge-triggered.
    poller: OwnedFd,
    connections: BTreeMap<ConnectionId, Connection>,
    next: ConnectionId,
    /// When [`Self::requests`] must be called even without a new event.
    retry_at: Option<Instant>,
}

#[derive(Debug)]
struct Connection {
    stream: UnixStream,
    process: u32,
    input: Vec<u8>,
    output: Vec<u8>,
    /// The reply to a request is pending; the next request waits.
    busy: bool,
    /// No more input is read; closed when all output is written.
    closing: bool,
}

impl ControlSocket {
    /// Creates the socket in a directory that is closed to other users.
    pub fn open(directory: &Path) -> io::Result<Self> {
        let handle = std::fs::File::open(directory)?;
        // The path of a socket must be short.
        let path = format!("/proc/self/fd/{}/{SOCKET}", handle.as_raw_fd());
        let listener = UnixListener::bind(path)?;
        listener.set_nonblocking(true)?;
        let poller = epoll::create(CreateFlags::CLOEXEC)?;
        watch(&poller, &listener)?;
        Ok(Self {
            listener,
            poller,
            connections: BTreeMap::new(),
            next: 1,
            retry_at: None,
        })
    }

    /// Readable when [`Self::requests`] must be called.
    pub fn fd(&self) -> BorrowedFd<'_> {
        self.poller.as_fd()
    }

    /// The time until [`Self::requests`] must be called even if [`Self::fd`] is not readable.
    pub fn next_timeout(&self) -> Option<Duration> {
        let at = self.retry_at?;
        Some(at.saturating_duration_since(Instant::now()))
    }

    /// Accepts connections and returns at most one request of each. `may_be_readable` concerns [`Self::fd`].
    pub fn requests(&mut self, may_be_readable: bool) -> Vec<(ConnectionId, u32, Message)> {
        if !may_be_readable && self.retry_at.is_none() && self.connections.is_empty() {
            return Vec::new();
        }
        // All connections are served below; this only resets the events.
        let mut events = Vec::with_capacity(MAX_CONNECTIONS + 1);
        let at_once = Timespec::default();
        let _ = epoll::wait(&self.poller, spare_capacity(&mut events), Some(&at_once));
        self.retry_at = self.accept().map(|pause| Instant::now() + pause);
        let mut requests = Vec::new();
        self.connections.retain(|&id, connection| {
            match connection.flush().and_then(|()| connection.next_request()) {
                Ok(Some(Ok(request))) => requests.push((id, connection.process, request)),
                Ok(Some(Err(error))) => {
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

    /// Sends the reply to a request.
    pub fn reply(&mut self, id: ConnectionId, reply: &Reply) {
        self.reply_with(id, reply, None);
    }

    /// Sends a reply, with the keys of a summary if there is one.
    pub fn reply_with(&mut self, id: ConnectionId, reply: &Reply, summary: Option<&Summary>) {
        if let Some(connection) = self.connections.get_mut(&id) {
            connection.queue(reply, summary);
            // A closed connection is removed by the next call of `requests`.
            let _ = connection.flush();
            self.retry_at = Some(Instant::now());
        }
    }

    /// Whether a connection still exists.
    pub fn has(&self, id: ConnectionId) -> bool {
        self.connections.contains_key(&id)
    }

    /// Accepts connections. Returns the time until it must be called again if there may be more.
    fn accept(&mut self) -> Option<Duration> {
        for _ in 0..ACCEPT_BATCH {
            match self.listener.accept() {
                Ok((stream, _)) => self.authorize(stream),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return None,
                Err(_) => return Some(ACCEPT_PAUSE),
            }
        }
        Some(Duration::ZERO)
    }

    fn authorize(&mut self, stream: UnixStream) {
        let Ok(peer) = peer_credentials(stream.as_fd()) else {
            return;
        };
        let allowed = peer.uid == geteuid().as_raw() || peer.uid == 0;
        if !allowed || stream.set_nonblocking(true).is_err() {
            return;
        }
        if self.connections.len() >= MAX_CONNECTIONS {
            // Prefer one that does not wait for a reply. A request may have arrived since the last
            // pass. A connection that cannot be read is removed in the next one.
            for connection in self.connections.values_mut().filter(|it| !it.busy) {
                let _ = connection.read();
            }
            let oldest = self.connections.iter();
            let oldest = oldest.min_by_key(|(id, connection)| (connection.awaits_reply(), **id));
            if let Some(oldest) = oldest.map(|(id, _)| *id) {
                self.connections.remove(&oldest);
            }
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
}

fn watch(poller: &OwnedFd, fd: impl AsFd) -> io::Result<()> {
    let events = EventFlags::IN | EventFlags::OUT | EventFlags::ET;
    Ok(epoll::add(poller, fd, EventData::new_u64(0), events)?)
}

impl Connection {
    fn awaits_reply(&self) -> bool {
        self.busy || (self.output.is_empty() && self.input.contains(&b'\n'))
    }

    /// The next request, if it is complete and no reply is pending; or why it is invalid.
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

    /// Fails if the client has closed the connection. Input stays unread.
    fn check_hangup(&self) -> io::Result<()> {
        let mut fds = [PollFd::new(&self.stream, PollFlags::empty())];
        let at_once = Timespec::default();
        match poll(&mut fds, Some(&at_once)) {
            Ok(0) | Err(Errno::INTR) => Ok(()),
            Ok(_) => Err(io::ErrorKind::UnexpectedEof.into()),
            Err(error) => Err(error.into()),
        }
    }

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
