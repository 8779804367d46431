//! The server's side of an established connection, and the methods of [`Server`] that act on one.
//!
//! The server must never block on a client. So a reply or event first enters a queue, and moves
//! into its ring when there is room. For each event in the ring, the server then sends a
//! *notification byte* on the socket, which wakes the client's `poll`.
//!
//! To simulate a slow daemon, the server's owner can *hold* a connection's replies or events, which
//! then stay in their queue, or can turn on flow control, which stops the reading of requests.

use super::ring::Producer;
use super::runtime_dir::RingSet;
use super::sys::has_unread;
use super::{ClientInfo, ConnId, Server};
use crate::Service;
use crate::error::Error;
use crate::header::DISCONNECT;
use crate::ring::CHUNK_HEADER;
use crate::sys::{self, Transfer};
use std::collections::VecDeque;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;

/// The most reads in a row, of up to 4 KiB each, that discard a client's notification bytes. The
/// limit keeps a client that sends without pause from stalling the server.
const MAX_READS: usize = 16;
/// Once the requests taken from one connection in a row reach this size in bytes, the server turns
/// to the next connection.
const MAX_BATCH_BYTES: usize = 1 << 20;

/// The text of the [`Error::Protocol`] with which a client is disconnected if too many of its
/// replies and events are queued.
pub const QUEUE_FULL: &str = "the client does not receive its messages";

/// The server's state for one client.
#[derive(Debug)]
pub(super) struct Connection {
    /// The id of the listening socket that the client has connected to.
    pub(super) listener: u64,
    client: ClientInfo,
    stream: UnixStream,
    rings: RingSet,
    /// The replies that are not in their ring yet, because the ring is full or they are held.
    replies: VecDeque<Vec<u8>>,
    /// The events that are not in their ring yet, because the ring is full or they are held.
    events: VecDeque<Vec<u8>>,
    /// The total size in bytes of `replies` and `events`. If it would exceed `queue_limit`, the
    /// client is disconnected.
    queued_bytes: usize,
    queue_limit: usize,
    /// The number of notification bytes that did not fit into the socket.
    unsent_notifications: usize,
    /// The number of requests that were taken from the ring and have not been replied to.
    unanswered: usize,
    flow_control: bool,
    replies_held: bool,
    events_held: bool,
}

/// An action on a connection that can wake the client. In lockstep, it is deferred until
/// `Server::release`.
#[derive(Debug)]
pub(super) enum Output {
    Reply(Vec<u8>),
    Event(Vec<u8>),
    /// With true, holds the connection's replies. With false, sends those that were held.
    HoldReplies(bool),
    /// With true, holds the connection's events. With false, sends those that were held.
    HoldEvents(bool),
    Close,
}

/// The requests that the server takes from one connection in a row.
#[derive(Debug, Default)]
pub(super) struct Batch {
    pub(super) requests: Vec<Vec<u8>>,
    pub(super) bytes: usize,
    /// Whether the server has stopped at its limit on the number or size of requests, so that the
    /// ring may contain more requests.
    pub(super) more: bool,
}

impl Connection {
    pub(super) fn new(
        stream: UnixStream,
        client: ClientInfo,
        rings: RingSet,
        queue_limit: usize,
    ) -> Self {
        Self {
            listener: client.listener.0,
            client,
            stream,
            rings,
            replies: VecDeque::new(),
            events: VecDeque::new(),
            queued_bytes: 0,
            queue_limit,
            unsent_notifications: 0,
            unanswered: 0,
            flow_control: false,
            replies_held: false,
            events_held: false,
        }
    }

    /// Discards the client's notification bytes. They only wake the server, because the ring itself
    /// counts the requests. Returns false if the client has closed its socket.
    pub(super) fn drain_notifications(&self) -> Result<bool, Error> {
        let mut bytes = [0; 4096];
        for _ in 0..MAX_READS {
            match sys::recv(self.stream.as_fd(), &mut bytes) {
                Ok(Transfer::Done(0)) | Err(Error::Disconnected) => return Ok(false),
                // A full buffer means that more bytes may be waiting.
                Ok(Transfer::Done(n)) if n == bytes.len() => {}
                Ok(_) => break,
                Err(error) => return Err(error),
            }
        }
        Ok(true)
    }

    /// Moves up to `limit` requests from the ring into `batch`, or none during flow control. After
    /// an error, `batch` contains the requests that preceded the error.
    pub(super) fn fill_batch(&mut self, batch: &mut Batch, limit: usize) -> Result<(), Error> {
        if self.flow_control {
            return Ok(());
        }
        // Reading the count once is enough: each later request comes with its own notification
        // byte.
        let waiting = self.rings.requests.waiting()?;
        while batch.requests.len() < waiting {
            if batch.requests.len() == limit || batch.bytes >= MAX_BATCH_BYTES {
                batch.more = true;
                break;
            }
            let bytes = self.rings.requests.take()?;
            if is_disconnect(&bytes) {
                return Err(Error::Disconnected);
            }
            self.unanswered += 1;
            batch.bytes += bytes.len();
            batch.requests.push(bytes);
        }
        // A multicast has no reply, so a client that ends waits until the ring shows it as read.
        if self.client.service == Service::Cpg && !batch.requests.is_empty() {
            self.rings.requests.publish()?;
        }
        Ok(())
    }

    /// Takes the requests that a disconnected client has left in the ring. Takes no more bytes than
    /// the ring holds, because the client can still write into the ring.
    pub(super) fn take_last_requests(&mut self) -> Vec<Vec<u8>> {
        let (mut requests, mut room) = (Vec::new(), self.rings.requests.capacity());
        for _ in 0..self.rings.requests.waiting().unwrap_or(0) {
            let Ok(bytes) = self.rings.requests.take() else {
                break;
            };
            let Some(rest) = room.checked_sub(bytes.len() + CHUNK_HEADER) else {
                break;
            };
            room = rest;
            requests.push(bytes);
        }
        requests
    }

    pub(super) fn reply(&mut self, bytes: Vec<u8>) -> Result<(), Error> {
        // The request counts as answered, even while its reply is queued.
        self.skip_reply();
        self.enqueue(bytes, |connection| &mut connection.replies)?;
        self.flush()
    }

    fn skip_reply(&mut self) {
        self.unanswered = self.unanswered.saturating_sub(1);
    }

    pub(super) fn event(&mut self, bytes: Vec<u8>) -> Result<(), Error> {
        self.enqueue(bytes, |connection| &mut connection.events)?;
        self.flush()
    }

    pub(super) fn hold_replies(&mut self, hold: bool) -> Result<(), Error> {
        self.replies_held = hold;
        self.flush()
    }

    pub(super) fn hold_events(&mut self, hold: bool) -> Result<(), Error> {
        self.events_held = hold;
        self.flush()
    }

    /// Adds a reply or event to the queue that `queue` selects. Fails if both queues together would
    /// exceed their limit.
    fn enqueue(
        &mut self,
        bytes: Vec<u8>,
        queue: impl FnOnce(&mut Self) -> &mut VecDeque<Vec<u8>>,
    ) -> Result<(), Error> {
        if self.queued_bytes + bytes.len() > self.queue_limit {
            return Err(Error::Protocol(QUEUE_FULL));
        }
        self.queued_bytes += bytes.len();
        queue(self).push_back(bytes);
        Ok(())
    }

    /// Moves the queued replies and events that are not held into their rings, as far as they fit.
    /// Then sends one notification byte for each new event.
    pub(super) fn flush(&mut self) -> Result<(), Error> {
        let (mut reply_bytes, mut events, mut event_bytes) = (0, 0, 0);
        if !self.replies_held {
            (_, reply_bytes) = flush_queue(&mut self.replies, &mut self.rings.replies)?;
        }
        if !self.events_held {
            (events, event_bytes) = flush_queue(&mut self.events, &mut self.rings.events)?;
        }
        self.queued_bytes -= reply_bytes + event_bytes;
        self.unsent_notifications += events;
        while self.unsent_notifications > 0 {
            // Send all bytes with one call if possible, because the first byte wakes the client.
            let bytes = &[0; 32 << 10];
            let n = self.unsent_notifications.min(bytes.len());
            match sys::send(self.stream.as_fd(), &bytes[..n])? {
                Transfer::Done(n) => self.unsent_notifications -= n,
                Transfer::WouldBlock => break,
            }
        }
        Ok(())
    }

    /// Returns whether a reply or event waits for room in its ring. The server must then retry,
    /// because the client gives no notice when it makes room.
    pub(super) fn is_blocked(&self) -> bool {
        let replies = !self.replies_held && !self.replies.is_empty();
        replies || (!self.events_held && !self.events.is_empty())
    }

    fn has_held_reply(&self) -> bool {
        self.replies_held && !self.replies.is_empty()
    }

    fn unread_events(&mut self) -> Result<usize, Error> {
        Ok(self.events.len() + self.rings.events.untaken()?)
    }

    pub(super) fn queued_bytes(&self) -> usize {
        self.queued_bytes
    }

    /// Returns the size in bytes of the queued messages and the number of unsent notification
    /// bytes. Comparing two results shows whether [`Self::flush`] has sent anything.
    pub(super) fn unsent(&self) -> (usize, usize) {
        (self.queued_bytes, self.unsent_notifications)
    }

    /// Returns the id of the client's process, or 0 if the server's pid namespace does not contain
    /// the process.
    pub(super) fn process(&self) -> u32 {
        u32::try_from(self.client.credentials.pid).unwrap_or(0)
    }

    pub(super) fn has_unsent_notifications(&self) -> bool {
        self.unsent_notifications > 0
    }

    fn is_drained(&mut self) -> Result<bool, Error> {
        Ok(self.unanswered == 0
            && !self.is_blocked()
            && self.unsent_notifications == 0
            && self.rings.replies.drained()?
            && self.rings.events.drained()?
            && self.rings.requests.waiting()? == 0
            && !has_unread(self.stream.as_fd()))
    }

    fn set_flow_control(&mut self, value: u32) -> Result<(), Error> {
        self.flow_control = value != 0;
        self.rings.requests.set_flow_control(value)
    }

    /// Marks the request ring as closed and shuts down the socket, so that the client's next call
    /// fails at once.
    pub(super) fn shut_down(&self) {
        // Fails if the client has truncated its ring.
        let _ = self.rings.requests.mark_closed();
        sys::shutdown(self.stream.as_fd());
    }
}

impl AsFd for Connection {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.stream.as_fd()
    }
}

/// Moves messages from the queue into the ring while they fit. Returns the number of moved
/// messages, and their size in bytes.
fn flush_queue(
    queue: &mut VecDeque<Vec<u8>>,
    ring: &mut Producer,
) -> Result<(usize, usize), Error> {
    let (mut messages, mut bytes) = (0, 0);
    while let Some(next) = queue.front() {
        if !ring.put(next)? {
            break;
        }
        messages += 1;
        bytes += next.len();
        queue.pop_front();
    }
    Ok((messages, bytes))
}

fn is_disconnect(request: &[u8]) -> bool {
    // A request begins with its id.
    request.first_chunk() == Some(&DISCONNECT.to_ne_bytes())
}

/// A copy of a reply or event that the server has sent: see [`Server::record_sent`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sent {
    pub conn: ConnId,
    /// Whether the message is an event rather than a reply.
    pub event: bool,
    /// The whole message, including its header.
    pub bytes: Vec<u8>,
}

impl Server {
    /// Replies to a request. Like an event, the reply is queued if its ring is full, and dropped if
    /// the client has disconnected.
    pub fn reply(&mut self, conn: ConnId, bytes: impl Into<Vec<u8>>) {
        let bytes = bytes.into();
        self.record(conn, false, &bytes);
        self.output(conn, Output::Reply(bytes));
    }

    /// Counts one of the connection's requests as answered, without sending anything. Call this for
    /// a request that never gets a reply, such as cpg's multicast. Otherwise `is_drained` would
    /// report for ever that a request is in flight.
    pub fn skip_reply(&mut self, conn: ConnId) {
        if let Some(connection) = self.connections.get_mut(&conn.0) {
            connection.skip_reply();
        }
    }

    /// Sends an event to a client. If a request subscribes to events and asks for the current
    /// state, the events with that state must precede the request's reply. An event larger than the
    /// connection's message size disconnects the client, which would otherwise miss the event
    /// unnoticed.
    pub fn event(&mut self, conn: ConnId, bytes: impl Into<Vec<u8>>) {
        let bytes = bytes.into();
        self.record(conn, true, &bytes);
        self.output(conn, Output::Event(bytes));
    }

    /// Sets the level of libqb's flow control. At 0 the client may send all requests, at 2 only
    /// requests that have a reply, and at 1 none. Unless the level is 0, the server reads no
    /// requests of the connection.
    pub fn set_flow_control(&mut self, conn: ConnId, value: u32) {
        self.update_connection(conn.0, |connection| connection.set_flow_control(value));
        // The ring may contain requests whose notification bytes were read during flow control.
        if self.connections.contains_key(&conn.0) && value == 0 {
            self.readable.insert(conn.0);
        }
    }

    /// With `hold`, keeps a connection's replies queued. Without `hold`, sends those that were
    /// held. A connection with a held reply can still count as [drained](Self::is_drained).
    pub fn hold_replies(&mut self, conn: ConnId, hold: bool) {
        self.output(conn, Output::HoldReplies(hold));
    }

    /// With `hold`, keeps a connection's events queued. Without `hold`, sends those that were held.
    pub fn hold_events(&mut self, conn: ConnId, hold: bool) {
        self.output(conn, Output::HoldEvents(hold));
    }

    pub fn has_held_reply(&self, conn: ConnId) -> bool {
        let connection = self.connections.get(&conn.0);
        connection.is_some_and(Connection::has_held_reply)
    }

    /// Returns the number of events that were sent on a connection and that the client has not
    /// taken. Returns 0 after the connection has ended.
    pub fn unread_events(&mut self, conn: ConnId) -> usize {
        let connection = self.connections.get_mut(&conn.0);
        let sent = connection.map_or(0, |connection| connection.unread_events().unwrap_or(0));
        sent + self.held_events(conn.0)
    }

    /// Makes the server keep a copy of every reply and event that it sends from now on, for
    /// [`Self::take_sent`].
    pub fn record_sent(&mut self) {
        self.sent.get_or_insert_default();
    }

    /// Returns the messages that were sent since the last call, in order. There are none unless
    /// [`Self::record_sent`] was called.
    pub fn take_sent(&mut self) -> Vec<Sent> {
        self.sent.as_mut().map_or_default(std::mem::take)
    }

    fn record(&mut self, conn: ConnId, event: bool, bytes: &[u8]) {
        if let Some(sent) = &mut self.sent
            && self.connections.contains_key(&conn.0)
        {
            let bytes = bytes.to_vec();
            sent.push(Sent { conn, event, bytes });
        }
    }

    /// Returns whether nothing is in flight on a connection: all requests are replied to, and the
    /// client has received all replies, events and notification bytes. Held messages do not count.
    /// A connection that has ended is drained.
    pub fn is_drained(&mut self, conn: ConnId) -> bool {
        let Some(connection) = self.connections.get_mut(&conn.0) else {
            return true;
        };
        match connection.is_drained() {
            Ok(drained) => drained,
            Err(why) => {
                self.disconnect(conn.0, why);
                true
            }
        }
    }

    /// Returns whether all connections are [drained](Self::is_drained), and no handshake is in
    /// progress.
    pub fn all_drained(&mut self) -> bool {
        let mut conns = self.connections().into_iter();
        self.pending.is_empty() && conns.all(|conn| self.is_drained(conn))
    }

    /// Returns the ids of all established connections, oldest first.
    pub fn connections(&self) -> Vec<ConnId> {
        self.connections.keys().copied().map(ConnId).collect()
    }

    /// Returns the number of a connection's requests that were taken from the ring and have no
    /// reply yet.
    pub fn unanswered(&self, conn: ConnId) -> usize {
        let connection = self.connections.get(&conn.0);
        connection.map_or(0, |connection| connection.unanswered)
    }

    /// Returns the client of a connection, or `None` if the connection has ended.
    pub fn client_info(&self, conn: ConnId) -> Option<ClientInfo> {
        Some(self.connections.get(&conn.0)?.client)
    }
}
