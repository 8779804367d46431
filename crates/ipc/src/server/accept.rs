//! Takes a client from a listening socket to an established connection.
//!
//! The server accepts the client's socket, and keeps it as a *pending* connection until the
//! handshake has arrived. The server's owner then authorizes the client, and the server creates the
//! rings and sends their paths. The number of pending connections is limited, so a client that
//! never sends its handshake may be evicted.

use super::connection::Connection;
use super::pending::{Handshake, PendingConnection};
use super::runtime_dir::RingSet;
use super::{ClientInfo, ConnId, ListenerId, MAX_ACCEPTS, Server, ServerEvent};
use std::collections::BTreeSet;
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;

impl Server {
    /// Accepts up to [`MAX_ACCEPTS`] clients, round-robin from the listening sockets in `ready`. If
    /// too many connections are pending, an older client is evicted, unless its handshake has
    /// arrived. `authorize` then admits or refuses that client, and `events` reports its new
    /// connection.
    pub(super) fn accept_clients(
        &mut self,
        mut ready: BTreeSet<u64>,
        authorize: &mut impl FnMut(&ClientInfo) -> Result<(), i32>,
        events: &mut Vec<ServerEvent>,
    ) {
        let mut accepted = 0;
        while !ready.is_empty() {
            // Start after the socket that has accepted last, and wrap around.
            let mut before = std::mem::take(&mut ready);
            let after = before.split_off(&(self.accept_cursor + 1));
            for id in after.into_iter().chain(before) {
                if accepted == MAX_ACCEPTS {
                    return;
                }
                if let Some(stream) = self.accept(id) {
                    self.accept_cursor = id;
                    accepted += 1;
                    // The socket may have more clients, so the next pass tries it again.
                    ready.insert(id);
                    self.add_pending(stream, id, authorize, events);
                }
            }
        }
    }

    /// Accepts the next client of a listening socket. Returns `None` if no client waits or the call
    /// fails.
    pub(super) fn accept(&mut self, listener: u64) -> Option<UnixStream> {
        let accepted = self.listeners.get_mut(&listener)?.accept();
        accepted.map_err(|errno| self.record_shortage(errno)).ok()
    }

    /// Starts to wait for the handshake of an accepted client, under a new id. If too many
    /// handshakes are outstanding, first evicts another client.
    pub(super) fn add_pending(
        &mut self,
        stream: UnixStream,
        listener: u64,
        authorize: &mut impl FnMut(&ClientInfo) -> Result<(), i32>,
        events: &mut Vec<ServerEvent>,
    ) {
        let id = self.new_id();
        let Ok(pending) = PendingConnection::new(stream, listener) else {
            return;
        };
        if self.poller.add(pending.stream.as_fd(), id).is_err() {
            return;
        }
        if self.pending.len() >= self.limits.half_open {
            self.evict_pending(authorize, events);
        }
        self.pending.insert(id, pending);
    }

    /// Makes room for another pending connection: closes the oldest one of the process that has the
    /// most. If its handshake has arrived meanwhile, the handshake is answered instead.
    fn evict_pending(
        &mut self,
        authorize: &mut impl FnMut(&ClientInfo) -> Result<(), i32>,
        events: &mut Vec<ServerEvent>,
    ) {
        if let Some(id) = self.pending.eviction_candidate() {
            if !self.is_paused(id) {
                self.read_handshake(id, authorize, events);
            }
            self.pending.remove(id);
        }
    }

    /// Reads what has arrived of the handshake of the pending connection `id`. Once the handshake
    /// is complete, admits the client and adds it to `events`, or refuses it, for example with an
    /// errno from `authorize`.
    pub(super) fn read_handshake(
        &mut self,
        id: u64,
        authorize: &mut impl FnMut(&ClientInfo) -> Result<(), i32>,
        events: &mut Vec<ServerEvent>,
    ) {
        // Return if the client is unknown, or if its handshake is still incomplete.
        let request = match self.pending.get_mut(id).map(PendingConnection::read) {
            None | Some(Ok(None)) => return,
            // A malformed handshake gets no response.
            Some(request) => request.ok().flatten(),
        };
        // The client is removed in any case. Without a valid request, that closes its socket.
        let (Some(pending), Some(request)) = (self.pending.remove(id), request) else {
            return;
        };
        match self.authorize(id, &pending, request, authorize) {
            Ok((client, rings, granted)) => {
                if pending.send_accepted(id, granted, &rings).is_ok() {
                    self.add_connection(id, pending.stream, client, rings, events);
                }
            }
            Err(errno) => pending.send_refused(errno),
        }
    }

    /// Decides whether to admit a client, and creates its rings only if so. Returns the client, its
    /// rings and the granted message size, or the errno with which to refuse the client.
    fn authorize(
        &mut self,
        id: u64,
        pending: &PendingConnection,
        request: Handshake,
        authorize: &mut impl FnMut(&ClientInfo) -> Result<(), i32>,
    ) -> Result<(ClientInfo, RingSet, u32), i32> {
        // The listening socket may have been closed since it accepted the client.
        let listener = self.listeners.get(&pending.listener).ok_or(libc::ENOSYS)?;
        if self.connections.len() >= self.limits.connections {
            return Err(libc::EMFILE);
        }
        let client = ClientInfo {
            listener: ListenerId(pending.listener),
            service: listener.service,
            credentials: request.credentials,
            requested_size: request.max_msg_size,
            callbacks: request.callbacks,
        };
        authorize(&client)?;
        let sizes = (self.limits.message_size)(client.service);
        let granted = request.max_msg_size.clamp(*sizes.start(), *sizes.end());
        let rings = self
            .runtime_dir
            .create_rings(id, client.service, &client.credentials, granted)
            .map_err(|error| error.errno().unwrap_or(libc::EIO))
            .inspect_err(|errno| self.record_shortage(*errno))?;
        Ok((client, rings, granted))
    }

    fn add_connection(
        &mut self,
        id: u64,
        stream: UnixStream,
        client: ClientInfo,
        rings: RingSet,
        events: &mut Vec<ServerEvent>,
    ) {
        let connection = Connection::new(stream, client, rings, self.limits.queued_bytes);
        self.connections.insert(id, connection);
        let conn = ConnId(id);
        events.push(ServerEvent::Connected { conn, client });
    }
}
