//! The client of the control socket.

use std::io;
use std::net::Shutdown;
use std::os::fd::{AsFd, AsRawFd as _, BorrowedFd};
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{Mode, OFlags, open};
use rustix::io::Errno;
use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketAddrUnix, SocketFlags, SocketType};
use rustix::net::{connect, recv, send, socket_with};
use rustix::process::geteuid;
use thiserror::Error;

use crate::cluster_name::{ClusterName, SOCKET};
use crate::protocol::{self, Version};
use crate::summary::Summary;
use quorate_scenario::message::{Refusal, Reply, Request, Status};

/// Bytes of the longest reply that is accepted.
const MAX_REPLY: usize = 64 << 20;

/// The time that a reply may take after the request's own timeout, unless the client has a timeout.
const GRACE: Duration = Duration::from_secs(30);

/// The interval between attempts to connect while the server's backlog is full.
pub const CONNECT_INTERVAL: Duration = Duration::from_millis(10);

/// Why a request failed.
#[derive(Debug, Error)]
pub enum ClientError {
    /// There is no such cluster.
    #[error("no cluster is served under the name '{0}'")]
    NoSuchCluster(ClusterName),
    /// No server listens in the directory.
    #[error("{}: no cluster is served here", .0.display())]
    NotServed(PathBuf),
    /// Another user may have created the socket.
    #[error("{}: belongs to another user, or is writable by others", .0.display())]
    Untrusted(PathBuf),
    /// The connection failed, or ended before the reply.
    #[error("connection to the cluster: {0}")]
    Connection(#[from] io::Error),
    /// The server's process is stopped or busy.
    #[error("no reply from the cluster within {0:?}; its process may be stopped")]
    Timeout(Duration),
    /// The server refused the request.
    #[error(transparent)]
    Refused(#[from] Refusal),
}

/// A connection to a served cluster.
///
/// The server may be stopped at any time. Every blocking function therefore has a non-blocking form, for
/// callers that must not block: [`Self::try_connect`], [`Self::start`] and [`Self::advance`].
#[derive(Debug)]
pub struct Client {
    socket: UnixStream,
    pub(crate) directory: PathBuf,
    timeout: Option<Duration>,
    deadline: Deadline,
    /// The version in which the server accepts requests.
    version: Version,
    /// The last request, to repeat it in another version.
    request: Option<Request>,
    /// The rest of the last request.
    unsent: Vec<u8>,
    /// The beginning of its reply.
    received: Vec<u8>,
    is_answered: bool,
    /// The verdict in the reply to [`Request::Stop`].
    summary: Summary,
}

impl Client {
    /// Connects to the cluster of this name. With `timeout`, each reply must arrive within it; the
    /// request's own timeout, or the time that it advances, is added.
    ///
    /// # Errors
    ///
    /// If there is no such cluster, or it is not this user's.
    pub fn find(name: &ClusterName, timeout: Option<Duration>) -> Result<Self, ClientError> {
        match Self::connect(&name.directory(), timeout) {
            Err(ClientError::NotServed(_)) => Err(ClientError::NoSuchCluster(name.clone())),
            other => other,
        }
    }

    /// Connects to the cluster in this directory.
    ///
    /// # Errors
    ///
    /// As [`Self::find`].
    pub fn connect(directory: &Path, timeout: Option<Duration>) -> Result<Self, ClientError> {
        let deadline = Deadline::after(timeout);
        loop {
            if let Some(client) = Self::try_connect(directory, timeout)? {
                return Ok(client);
            }
            let left = deadline.check()?.unwrap_or(CONNECT_INTERVAL);
            std::thread::sleep(left.min(CONNECT_INTERVAL));
        }
    }

    /// [`Self::connect`] without blocking; `None` if the server's backlog is full.
    ///
    /// # Errors
    ///
    /// As [`Self::find`].
    pub fn try_connect(
        directory: &Path,
        timeout: Option<Duration>,
    ) -> Result<Option<Self>, ClientError> {
        let failed = |error: io::Error| match error.kind() {
            io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused => {
                ClientError::NotServed(directory.to_path_buf())
            }
            _ => error.into(),
        };
        let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let handle = open(directory, flags, Mode::empty()).map_err(|error| failed(error.into()))?;
        let handle = std::fs::File::from(handle);
        let meta = handle.metadata()?;
        let is_own = meta.uid() == geteuid().as_raw() || meta.uid() == 0;
        if !is_own || meta.mode() & 0o022 != 0 {
            return Err(ClientError::Untrusted(directory.to_path_buf()));
        }
        // The path through the descriptor is short, and leads to the directory that was checked.
        let path = format!("/proc/self/fd/{}/{SOCKET}", handle.as_raw_fd());
        let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
        let socket = socket_with(AddressFamily::UNIX, SocketType::STREAM, flags, None);
        let socket = socket.map_err(io::Error::from)?;
        match connect(
            &socket,
            &SocketAddrUnix::new(path).map_err(io::Error::from)?,
        ) {
            Err(Errno::AGAIN) => return Ok(None),
            connected => connected.map_err(|error| failed(error.into()))?,
        }
        Ok(Some(Self {
            socket: socket.into(),
            directory: directory.to_path_buf(),
            timeout,
            deadline: Deadline::after(timeout),
            version: Version::Current,
            request: None,
            unsent: Vec::new(),
            received: Vec::new(),
            is_answered: false,
            summary: Summary::default(),
        }))
    }

    /// The `QUORATE_RUN_DIR` for programs on a node; `None` if there is no such node.
    #[must_use]
    pub fn run_dir(&self, node: u32) -> Option<PathBuf> {
        let path = self.directory.join(format!("node{node}"));
        path.is_dir().then_some(path)
    }

    /// What the simulation could not do for its programs, up to the last request for the status.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let lines = std::fs::read_to_string(self.directory.join(crate::WARNINGS));
        lines
            .unwrap_or_default()
            .lines()
            .map(str::to_owned)
            .collect()
    }

    /// Sends a request and waits for the reply. After any error but a refusal the connection is closed,
    /// so that a late reply cannot be taken for that of the next request.
    ///
    /// # Errors
    ///
    /// If the server refuses the request or does not reply.
    pub fn ask(&mut self, request: &Request) -> Result<Reply, ClientError> {
        self.start(request)?;
        self.complete(Self::advance)
    }

    /// Begins a request, which [`Self::advance`] sends.
    ///
    /// # Errors
    ///
    /// As [`Self::ask`].
    pub fn start(&mut self, request: &Request) -> Result<(), ClientError> {
        self.deadline = Deadline::after(self.limit(request));
        self.unsent = protocol::request_line(request, self.version)?;
        self.request = Some(request.clone());
        self.is_answered = false;
        Ok(())
    }

    /// Sends and receives without blocking; `None` until the reply is complete. Call it again when
    /// [`Self::awaits`] happens or [`Self::time_left`] is over.
    ///
    /// # Errors
    ///
    /// As [`Self::ask`].
    pub fn advance(&mut self) -> Result<Option<Reply>, ClientError> {
        let advanced = self.send().and_then(|sent| Ok(sent && self.receive()?));
        if !advanced.inspect_err(|_| self.close())? {
            return Ok(None);
        }
        let line = std::mem::take(&mut self.received);
        if self.request == Some(Request::Stop) {
            self.summary = protocol::parse_summary(&line);
        }
        let reply = protocol::parse_reply(&line, self.version);
        let reply = reply.inspect_err(|_| self.close())?;
        let is_too_new = self.version == Version::Current && protocol::requires_version_0(&reply);
        if let Some(request) = self.request.take().filter(|_| is_too_new) {
            self.version = Version::Zero;
            self.unsent = protocol::request_line(&request, self.version)?;
            return self.advance();
        }
        self.is_answered = true;
        match reply {
            Reply::Refused(refusal) => Err(refusal.into()),
            reply => Ok(Some(reply)),
        }
    }

    /// [`Self::advance`] for [`Request::Stop`]: done when all files of the cluster are removed, and the
    /// server closes the connection.
    ///
    /// # Errors
    ///
    /// As [`Self::ask`].
    pub fn advance_stop(&mut self) -> Result<Option<()>, ClientError> {
        if !self.is_answered {
            if self.advance()?.is_none() {
                return Ok(None);
            }
            self.deadline = Deadline::after(self.timeout);
        }
        match self.receive() {
            Ok(_) => Ok(None),
            Err(ClientError::Timeout(limit)) => Err(ClientError::Timeout(limit)),
            Err(_) => Ok(Some(())),
        }
    }

    /// As [`Self::advance_stop`], but returns the cluster's verdict. It is internal, since that type is.
    #[doc(hidden)]
    pub fn advance_judged_stop(&mut self) -> Result<Option<Summary>, ClientError> {
        Ok(self.advance_stop()?.map(|()| self.summary.clone()))
    }

    /// The event that the request waits for.
    #[must_use]
    pub fn awaits(&self) -> PollFlags {
        match self.unsent.is_empty() {
            true => PollFlags::IN,
            false => PollFlags::OUT,
        }
    }

    /// The time until [`Self::advance`] fails; `None` without a timeout.
    #[must_use]
    pub fn time_left(&self) -> Option<Duration> {
        self.deadline.check().unwrap_or(Some(Duration::ZERO))
    }

    /// Repeats a non-blocking function until it is done.
    fn complete<T>(
        &mut self,
        advance: impl Fn(&mut Self) -> Result<Option<T>, ClientError>,
    ) -> Result<T, ClientError> {
        loop {
            if let Some(done) = advance(self)? {
                return Ok(done);
            }
            let mut fds = [PollFd::new(&self.socket, self.awaits())];
            let left = self
                .time_left()
                .and_then(|left| Timespec::try_from(left).ok());
            match poll(&mut fds, left.as_ref()) {
                Ok(_) | Err(Errno::INTR) => {}
                Err(error) => return Err(io::Error::from(error).into()),
            }
        }
    }

    fn close(&self) {
        let _ = self.socket.shutdown(Shutdown::Both);
    }

    /// Sends the rest of the request; false if the socket has no room for it.
    fn send(&mut self) -> Result<bool, ClientError> {
        while !self.unsent.is_empty() {
            match send(&self.socket, &self.unsent, SendFlags::NOSIGNAL) {
                Ok(sent) => drop(self.unsent.drain(..sent)),
                Err(error) => return self.not_ready(error),
            }
        }
        Ok(true)
    }

    /// Receives what has arrived of the reply; false until all of it has.
    fn receive(&mut self) -> Result<bool, ClientError> {
        let mut part = [0; 4096];
        while self.received.last() != Some(&b'\n') {
            let (len, _) = match recv(&self.socket, &mut part, RecvFlags::empty()) {
                Ok(received) => received,
                Err(error) => return self.not_ready(error),
            };
            if len == 0 {
                return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
            }
            self.received.extend_from_slice(&part[..len]);
            if self.received.len() > MAX_REPLY {
                return Err(io::Error::from(io::ErrorKind::InvalidData).into());
            }
        }
        Ok(true)
    }

    /// False if the socket is only not ready and time is left.
    fn not_ready(&self, error: Errno) -> Result<bool, ClientError> {
        match error {
            Errno::AGAIN | Errno::INTR => self.deadline.check().map(|_| false),
            error => Err(io::Error::from(error).into()),
        }
    }

    /// The timeout for the reply to a request.
    fn limit(&self, request: &Request) -> Option<Duration> {
        let own = match request {
            Request::Wait { limit_ms } | Request::WaitConnected { limit_ms, .. } => *limit_ms,
            Request::Advance { us } if self.timeout.is_some() => us.div_ceil(1000),
            _ => return self.timeout,
        };
        let grace = self.timeout.unwrap_or(GRACE);
        Some(Duration::from_millis(own).saturating_add(grace))
    }

    /// Changes the cluster by an operation in the syntax of a scenario step: `kill = 3`.
    ///
    /// # Errors
    ///
    /// As for [`Self::ask`].
    pub fn change(&mut self, step: &str) -> Result<Reply, ClientError> {
        self.ask(&Request::Change {
            step: step.to_owned(),
            files: Default::default(),
        })
    }

    /// The cluster's state, with the events after this number.
    ///
    /// # Errors
    ///
    /// As for [`Self::ask`].
    pub fn status(&mut self, events_after: u64) -> Result<Status, ClientError> {
        match self.ask(&Request::Status { events_after })? {
            Reply::Status(status) => Ok(*status),
            _ => Err(io::Error::from(io::ErrorKind::InvalidData).into()),
        }
    }

    /// Stops the cluster, and returns when all its files are removed.
    ///
    /// # Errors
    ///
    /// As for [`Self::ask`].
    pub fn stop(self) -> Result<(), ClientError> {
        let timeout = self.timeout;
        self.judged_stop(timeout).map(drop)
    }

    /// As [`Self::stop`], but has its own timeout and returns the cluster's verdict. It is internal,
    /// since that type is.
    #[doc(hidden)]
    pub fn judged_stop(mut self, timeout: Option<Duration>) -> Result<Summary, ClientError> {
        self.timeout = timeout;
        self.start(&Request::Stop)?;
        self.complete(Self::advance_judged_stop)
    }
}

impl AsFd for Client {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

/// A timeout that a signal does not restart.
#[derive(Clone, Copy, Debug)]
struct Deadline {
    start: Instant,
    limit: Option<Duration>,
}

impl Deadline {
    fn after(limit: Option<Duration>) -> Self {
        let start = Instant::now();
        Self { start, limit }
    }

    /// The time left; an error if there is none.
    fn check(self) -> Result<Option<Duration>, ClientError> {
        let left = self
            .limit
            .map(|limit| limit.saturating_sub(self.start.elapsed()));
        match (left, self.limit) {
            (Some(Duration::ZERO), Some(limit)) => Err(ClientError::Timeout(limit)),
            _ => Ok(left),
        }
    }
}
