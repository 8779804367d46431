//! The event loop behind [`Server::poll`].
//!
//! A client must not delay other clients, however much it sends. Each call of `poll` therefore
//! takes a limited number of requests, new clients and disconnects, from all connections in turn.

use super::connection::{Batch, Connection, QUEUE_FULL};
use super::sys::Readiness;
use super::{ConnId, MAX_ACCEPTS, RETRY_INTERVAL, Server, ServerEvent};
use crate::error::Error;
use std::os::fd::AsFd;
use std::time::Instant;

/// The most requests that the server takes from one connection in a row.
const MAX_BATCH: usize = 16;
/// Once a [`Server::poll`] has taken this many requests, it serves no further connection.
const MAX_REQUESTS: usize = 64;
/// Once a [`Server::poll`] has taken this many bytes of requests, it serves no further connection.
const MAX_REQUEST_BYTES: usize = 16 << 20;

impl Server {
    /// Handles a connection whose socket epoll has reported: marks it as readable for
    /// `poll_requests`, and sends the notification bytes that did not fit before. If the client has
    /// left, takes its last requests at once, and ends the connection.
    pub(super) fn handle_ready(&mut self, ready: &Readiness, events: &mut Vec<ServerEvent>) {
        let Some(connection) = self.connections.get_mut(&ready.token) else {
            return;
        };
        if ready.readable || ready.hung_up {
            match connection.drain_notifications() {
                Ok(true) => {
                    self.readable.insert(ready.token);
                }
                Ok(false) => {
                    // The client has closed its socket, but its last requests still count.
                    let conn = ConnId(ready.token);
                    let last = connection.take_last_requests().into_iter();
                    events.extend(last.map(|bytes| ServerEvent::Request { conn, bytes }));
                    self.disconnect(ready.token, Error::Disconnected);
                }
                Err(why) => self.disconnect(ready.token, why),
            }
        }
        if ready.writable {
            self.update_connection(ready.token, Connection::flush);
        }
    }

    /// Takes requests from the readable connections, round-robin. The more connections are
    /// readable, the fewer requests are taken from each in a row, so that a client's wait stays
    /// bounded.
    pub(super) fn poll_requests(&mut self, events: &mut Vec<ServerEvent>) {
        // Start after the connection that was served last, and wrap around.
        let mut before = std::mem::take(&mut self.readable);
        let after = before.split_off(&(self.request_cursor + 1));
        // Divide the limit among the readable connections, but give each at least one request.
        let batch = (MAX_REQUESTS / (after.len() + before.len()).max(1)).clamp(1, MAX_BATCH);
        let mut waiting = after.into_iter().chain(before);
        let (mut requests, mut bytes) = (0, 0);
        while requests < MAX_REQUESTS && bytes < MAX_REQUEST_BYTES {
            let Some(id) = waiting.next() else {
                break;
            };
            self.request_cursor = id;
            let (count, size) = self.take_requests(id, batch, events);
            requests += count;
            bytes += size;
        }
        // The connections that were not reached wait for the next `poll`.
        self.readable.extend(waiting);
    }

    /// Adds up to `limit` requests of a connection to `events`. Returns the number of these
    /// requests and their size in bytes.
    pub(super) fn take_requests(
        &mut self,
        id: u64,
        limit: usize,
        events: &mut Vec<ServerEvent>,
    ) -> (usize, usize) {
        let Some(connection) = self.connections.get_mut(&id) else {
            return (0, 0);
        };
        if self.paused.contains(&connection.listener) {
            return (0, 0);
        }
        let mut batch = Batch::default();
        let result = connection.fill_batch(&mut batch, limit);
        let taken = (batch.requests.len(), batch.bytes);
        let conn = ConnId(id);
        let requests = batch.requests.into_iter();
        events.extend(requests.map(|bytes| ServerEvent::Request { conn, bytes }));
        if batch.more {
            self.readable.insert(id);
        }
        if let Err(why) = result {
            self.disconnect(id, why);
        }
        taken
    }

    /// Tries again to write the messages that did not fit into their rings, at most once per
    /// [`RETRY_INTERVAL`].
    pub(super) fn retry_full_rings(&mut self) {
        if self.blocked.is_empty() || self.last_retry.elapsed() < RETRY_INTERVAL {
            return;
        }
        self.last_retry = Instant::now();
        for id in self.blocked.clone() {
            self.update_connection(id, Connection::flush);
        }
    }

    /// Runs `act`, such as sending a reply, on connection `id`, and disconnects the client if that
    /// fails. Then updates the total size of the queued messages, and records whether the
    /// connection must be retried because its ring or socket is full.
    pub(super) fn update_connection(
        &mut self,
        id: u64,
        act: impl FnOnce(&mut Connection) -> Result<(), Error>,
    ) {
        let Some(connection) = self.connections.get_mut(&id) else {
            return;
        };
        let before = connection.queued_bytes();
        let done = act(connection);
        self.queued = self.queued - before + connection.queued_bytes();
        if let Err(why) = done {
            self.disconnect(id, why);
            return;
        }
        // In lockstep, the server must not send to a client that is running. So a full socket is
        // retried like a full ring there, instead of being polled for writability.
        let unsent = connection.has_unsent_notifications();
        let in_lockstep = self.lockstep.is_some();
        if connection.is_blocked() || (unsent && in_lockstep) {
            self.blocked.insert(id);
        } else {
            self.blocked.remove(&id);
        }
        let writable = unsent && !in_lockstep;
        // Tell epoll only of a change. A paused connection is not polled until it resumes.
        let changed = if writable {
            self.want_writable.insert(id)
        } else {
            self.want_writable.remove(&id)
        };
        if changed && !self.paused.contains(&connection.listener) {
            let set = self.poller.set_writable(connection.as_fd(), id, writable);
            if let Err(why) = set {
                self.disconnect(id, why);
            }
        }
        self.limit_queued_bytes();
    }

    /// If all queues together exceed `Limits::queued_bytes_in_all`, disconnects one client: the one
    /// with the most queued bytes among those whose output waits for room.
    fn limit_queued_bytes(&mut self) {
        if self.queued <= self.limits.queued_bytes_in_all {
            return;
        }
        let longest = self.blocked.iter().max_by_key(|id| {
            let connection = self.connections.get(id);
            connection.map_or(0, Connection::queued_bytes)
        });
        if let Some(id) = longest.copied() {
            self.disconnect(id, Error::Protocol(QUEUE_FULL));
        }
    }

    /// Ends a connection, and queues a [`ServerEvent::Disconnected`] for [`Server::poll`] to
    /// return.
    pub(super) fn disconnect(&mut self, id: u64, why: Error) {
        let unread = self.unread_events(ConnId(id));
        if let Some(connection) = self.remove_connection(id) {
            connection.shut_down();
            let conn = ConnId(id);
            self.ended
                .push(ServerEvent::Disconnected { conn, why, unread });
        }
    }

    /// Removes a connection from all of the server's records. Dropping the result removes the
    /// connection's files.
    pub(super) fn remove_connection(&mut self, id: u64) -> Option<Connection> {
        for set in [
            &mut self.readable,
            &mut self.blocked,
            &mut self.want_writable,
        ] {
            set.remove(&id);
        }
        self.forget_held(id);
        let connection = self.connections.remove(&id)?;
        self.record_full_file_system();
        self.queued -= connection.queued_bytes();
        Some(connection)
    }

    /// Closes the sockets of clients that have not completed their handshake in time, at most
    /// `MAX_ACCEPTS` per call.
    pub(super) fn expire_pending(&mut self) {
        self.pending.expire(self.limits.half_open_time, MAX_ACCEPTS);
    }
}
