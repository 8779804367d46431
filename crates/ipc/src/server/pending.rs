//! Pending (half-open) connections, whose socket is accepted but whose handshake is not finished.
//!
//! A client can connect and then send nothing. Such clients must not use up the server's
//! descriptors or lock others out. So each handshake has a timeout, and when there are too many
//! pending connections, the process with the most loses its oldest.

use super::runtime_dir::RingSet;
use crate::Credentials;
use crate::error::Error;
use crate::handshake::{ConnectionRequest, ConnectionResponse, PATH_LEN, TYPE_SHM};
use crate::header::{AUTHENTICATE, ResponseHeader};
use crate::side_channels::CallbackSet;
use crate::sys::{self, Transfer};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::os::fd::AsFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::{Duration, Instant};
use zerocopy::{FromBytes, FromZeros, IntoBytes};

#[derive(Debug)]
pub(super) struct PendingConnection {
    pub(super) stream: UnixStream,
    /// The id of the listening socket that has accepted the client.
    pub(super) listener: u64,
    /// When the timeout of the handshake has started, or `None` while the listening socket is
    /// paused.
    pub(super) since: Option<Instant>,
    /// The id of the process that has connected. The handshake may come from another process that
    /// shares the socket.
    pub(super) process: i32,
    /// The client's connection request, of which `received` bytes have arrived.
    request: [u8; size_of::<ConnectionRequest>()],
    received: usize,
    /// The credentials that came with the first bytes of the request.
    credentials: Option<Credentials>,
}

/// The content of a client's complete connection request, and the credentials that came with it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Handshake {
    pub(super) credentials: Credentials,
    pub(super) max_msg_size: u32,
    pub(super) callbacks: CallbackSet,
}

impl PendingConnection {
    pub(super) fn new(stream: UnixStream, listener: u64) -> Result<Self, Error> {
        let process = sys::peer(stream.as_fd())?.pid;
        Ok(Self {
            process,
            stream,
            listener,
            since: Some(Instant::now()),
            request: [0; size_of::<ConnectionRequest>()],
            received: 0,
            credentials: None,
        })
    }

    /// Reads the client's connection request without blocking. Returns `None` while the request is
    /// incomplete.
    pub(super) fn read(&mut self) -> Result<Option<Handshake>, Error> {
        let buffer = &mut self.request[self.received..];
        let (received, credentials) = sys::recv_with_credentials(self.stream.as_fd(), buffer)?;
        match received {
            Transfer::WouldBlock => return Ok(None),
            Transfer::Done(0) => return Err(Error::Disconnected),
            Transfer::Done(n) => self.received += n,
        }
        // Two processes that share a socket must not combine their credentials.
        let credentials = credentials.ok_or(Error::Protocol("a handshake without credentials"))?;
        // The first read stores the credentials, and each later read is compared with them.
        if *self.credentials.get_or_insert(credentials) != credentials {
            return Err(Error::Protocol("a handshake from several processes"));
        }
        if self.received < self.request.len() {
            return Ok(None);
        }
        let request = ConnectionRequest::read_from_bytes(&self.request)
            .map_err(|_| Error::Protocol("the connection request has a wrong size"))?;
        if request.header.id != AUTHENTICATE {
            return Err(Error::Protocol("the connection request has a wrong id"));
        }
        sys::set_option(self.stream.as_fd(), libc::SO_PASSCRED, 0)?;
        Ok(Some(Handshake {
            credentials,
            max_msg_size: request.max_msg_size,
            callbacks: request.callbacks,
        }))
    }

    /// Accepts the client: sends the connection's id, the granted message size and the paths of the
    /// rings.
    pub(super) fn send_accepted(&self, id: u64, size: u32, rings: &RingSet) -> Result<(), Error> {
        let mut response = empty_response();
        response.connection_type = TYPE_SHM;
        response.max_msg_size = size;
        response.connection = id;
        let [request, reply, event] = rings.bases();
        set_path(&mut response.request, request)?;
        set_path(&mut response.response, reply)?;
        set_path(&mut response.event, event)?;
        self.send(&response)
    }

    /// Refuses the client with an errno. A failure to send is ignored, because the socket is closed
    /// next.
    pub(super) fn send_refused(&self, errno: i32) {
        let mut response = empty_response();
        // The error must be negative, because 0 would admit the client.
        response.header.error = -errno.saturating_abs().max(1);
        let _ = self.send(&response);
    }

    /// Sends the response to the handshake in one piece, because libqb's client gives up when it
    /// receives a part.
    fn send(&self, response: &ConnectionResponse) -> Result<(), Error> {
        match sys::send(self.stream.as_fd(), response.as_bytes())? {
            Transfer::Done(n) if n == size_of::<ConnectionResponse>() => Ok(()),
            _ => Err(Error::Disconnected),
        }
    }
}

fn empty_response() -> ConnectionResponse {
    let mut response = ConnectionResponse::new_zeroed();
    let size = size_of::<ConnectionResponse>();
    response.header = ResponseHeader::new(AUTHENTICATE, size, 0);
    response
}

fn set_path(field: &mut [u8; PATH_LEN], path: &Path) -> Result<(), Error> {
    let path = path.as_os_str().as_bytes();
    if path.len() >= PATH_LEN {
        return Err(Error::Untrusted("the directory's path is too long"));
    }
    field[..path.len()].copy_from_slice(path);
    Ok(())
}

/// All pending connections of a server, indexed by process for eviction, and by age for timeouts.
#[derive(Debug, Default)]
pub(super) struct PendingConnections {
    pending: BTreeMap<u64, PendingConnection>,
    /// The ids of each process's pending connections.
    by_process: BTreeMap<i32, BTreeSet<u64>>,
    /// The start time and id of each connection whose handshake can time out, oldest first. The
    /// connections of a paused listening socket are left out, because their timeouts do not run.
    by_age: BTreeSet<(Instant, u64)>,
}

impl PendingConnections {
    pub(super) fn insert(&mut self, id: u64, pending: PendingConnection) {
        let of_process = self.by_process.entry(pending.process).or_default();
        of_process.insert(id);
        self.by_age.extend(pending.since.map(|since| (since, id)));
        self.pending.insert(id, pending);
    }

    pub(super) fn remove(&mut self, id: u64) -> Option<PendingConnection> {
        let pending = self.pending.remove(&id)?;
        if let Some(of_process) = self.by_process.get_mut(&pending.process) {
            of_process.remove(&id);
            if of_process.is_empty() {
                self.by_process.remove(&pending.process);
            }
        }
        if let Some(since) = pending.since {
            self.by_age.remove(&(since, id));
        }
        Some(pending)
    }

    pub(super) fn get(&self, id: u64) -> Option<&PendingConnection> {
        self.pending.get(&id)
    }

    pub(super) fn get_mut(&mut self, id: u64) -> Option<&mut PendingConnection> {
        self.pending.get_mut(&id)
    }

    pub(super) fn len(&self) -> usize {
        self.pending.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }

    /// Returns the oldest pending connection of the process that has the most. If several processes
    /// have equally many, returns the oldest connection among them.
    pub(super) fn eviction_candidate(&self) -> Option<u64> {
        // Ids only grow, so the lowest is the oldest. `Reverse` makes it win a tie in `max`.
        let oldest = self.by_process.values().filter_map(|ids| {
            let oldest = ids.first()?;
            Some((ids.len(), Reverse(*oldest)))
        });
        oldest.max().map(|(_, Reverse(oldest))| oldest)
    }

    /// Returns the time until the next handshake exceeds `timeout`.
    pub(super) fn next_timeout(&self, timeout: Duration) -> Option<Duration> {
        let (since, _) = self.by_age.first()?;
        Some(timeout.saturating_sub(since.elapsed()))
    }

    /// Closes up to `limit` connections whose handshake has taken longer than `timeout`.
    pub(super) fn expire(&mut self, timeout: Duration, limit: usize) {
        for _ in 0..limit {
            match self.by_age.first().copied() {
                // Dropping the connection closes its socket.
                Some((since, id)) if since.elapsed() >= timeout => drop(self.remove(id)),
                _ => break,
            }
        }
    }

    /// Closes the pending connections of a listening socket that was closed.
    pub(super) fn remove_listener(&mut self, listener: u64) {
        for id in self.ids_of(listener) {
            self.remove(id);
        }
    }

    /// Restarts the handshake timeouts of one listening socket's clients at `since`, or stops them
    /// with `None` when the socket is paused. Also calls `update` with each of these connections
    /// and its id.
    pub(super) fn set_timers(
        &mut self,
        listener: u64,
        since: Option<Instant>,
        update: impl Fn(u64, &PendingConnection) -> Result<(), Error>,
    ) -> Result<(), Error> {
        for id in self.ids_of(listener) {
            // Removing and inserting the connection keeps `by_age` in step with `since`.
            if let Some(mut pending) = self.remove(id) {
                update(id, &pending)?;
                pending.since = since;
                self.insert(id, pending);
            }
        }
        Ok(())
    }

    fn ids_of(&self, listener: u64) -> Vec<u64> {
        let all = self.pending.iter();
        all.filter(|(_, pending)| pending.listener == listener)
            .map(|(id, _)| *id)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pending(process: i32, since: Option<Instant>) -> PendingConnection {
        let (stream, _) = UnixStream::pair().unwrap();
        let mut pending = PendingConnection::new(stream, 1).unwrap();
        pending.process = process;
        pending.since = since;
        pending
    }

    #[test]
    fn eviction_takes_oldest_connection_of_process_with_most() {
        let mut all = PendingConnections::default();
        for (id, process) in [(1, 10), (2, 20), (3, 20), (4, 10), (5, 30), (6, 20)] {
            all.insert(id, pending(process, Some(Instant::now())));
        }
        let mut order = Vec::new();
        while let Some(id) = all.eviction_candidate() {
            order.push(id);
            all.remove(id);
        }
        assert_eq!(order, [2, 1, 3, 4, 5, 6]);
        assert!(all.is_empty() && all.by_process.is_empty() && all.by_age.is_empty());
    }

    #[test]
    fn expire_drops_a_bounded_number_at_once() {
        let timeout = Duration::from_secs(5);
        let long_ago = Instant::now().checked_sub(timeout * 2).unwrap();
        let mut all = PendingConnections::default();
        (0..10).for_each(|id| all.insert(id, pending(1, Some(long_ago))));
        all.insert(10, pending(1, Some(Instant::now() + timeout)));
        all.insert(11, pending(1, None));
        let mut left = Vec::new();
        for _ in 0..4 {
            all.expire(timeout, 4);
            left.push(all.len());
        }
        assert_eq!(left, [8, 4, 2, 2]);
        assert!(all.next_timeout(timeout).unwrap() >= timeout);
    }

    #[test]
    fn paused_socket_has_no_handshake_timeout() {
        let timeout = Duration::from_secs(5);
        let long_ago = Instant::now().checked_sub(timeout * 2).unwrap();
        let mut all = PendingConnections::default();
        all.insert(7, pending(1, Some(long_ago)));
        assert_eq!(all.next_timeout(timeout), Some(Duration::ZERO));
        all.set_timers(1, None, |_, _| Ok(())).unwrap();
        assert_eq!(all.next_timeout(timeout), None);
        all.expire(timeout, 1);
        assert_eq!(all.len(), 1);
        all.set_timers(1, Some(Instant::now()), |_, _| Ok(()))
            .unwrap();
        assert!(all.next_timeout(timeout).unwrap() > Duration::ZERO);
        all.remove_listener(1);
        assert!(all.is_empty());
    }
}
