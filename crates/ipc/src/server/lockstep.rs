//! Lockstep: the mode in which the server's owner decides when each client is served and woken.
//!
//! A simulation with a seed must be reproducible. Normally, though, the server handles requests in
//! the order in which they happen to arrive, and each reply wakes its client at once. In lockstep,
//! neither depends on real time:
//!
//! * [`Server::wait`] only collects what clients have done, in ways that the clients cannot
//!   observe.
//! * [`Server::poll`] returns the collected requests and disconnects, ordered by connection. If
//!   there are none, `poll` wakes at most one client, by answering its handshake or refilling its
//!   ring.
//! * Every other *output* that would wake a client (a reply, an event, a close) is *held* until the
//!   owner [releases](Server::release) it.
//!
//! ```text
//! server.reply(a, ..); server.event(b, ..)    no client wakes up
//! server.take_held()                          returns [Reply on a, Event on b]
//! server.release(b)                           sends the event; only b's process runs
//! server.release(a)                           sends the reply, when the owner chooses
//! ```

use std::collections::{BTreeMap, VecDeque};
use std::os::fd::AsFd as _;
use std::os::unix::net::UnixStream;
use std::time::Duration;

use super::connection::{Connection, Output};
use super::{ClientInfo, ConnId, SIDE_CHANNEL, Server, ServerEvent, UNREPORTED, WATCHED};
use crate::error::Error;

/// The clients' input that waits for [`Server::poll`], and the outputs that wait for
/// [`Server::release`].
#[derive(Debug, Default)]
pub(super) struct Lockstep {
    /// The new clients that wait for `Server::poll` to answer their handshake.
    arrived: Vec<AcceptedClient>,
    /// The requests that were still unread when their clients disconnected. The next `Server::poll`
    /// returns them.
    last_requests: Vec<ServerEvent>,
    /// The held outputs by connection id, oldest first.
    held: BTreeMap<u64, VecDeque<Output>>,
    /// Describes the outputs that were added to `held` since the last call of
    /// [`Server::take_held`].
    new: Vec<Held>,
    /// The id of the process that the last [`Server::poll`] has woken.
    woken: Option<u32>,
}

/// An accepted client whose handshake has not been read yet.
#[derive(Debug)]
struct AcceptedClient {
    pid: u32,
    listener: u64,
    stream: UnixStream,
}

/// Describes a reply, event or other output that waits for [`Server::release`].
#[derive(Clone, Copy, Debug)]
pub struct Held {
    pub conn: ConnId,
    /// The id of the client's process, which the output may wake.
    pub process: u32,
    pub kind: HeldKind,
}

/// What `Server::release` will do for a held output.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum HeldKind {
    Reply,
    Event,
    Close,
    /// A call of [`Server::hold_replies`] or [`Server::hold_events`]. Ending a hold sends the
    /// messages that were queued meanwhile.
    Switch,
}

impl Server {
    /// Switches to lockstep. [`Self::poll`] then does not wait, and returns what the last
    /// [`Self::receive_input`] has found.
    pub fn begin_lockstep(&mut self) {
        self.lockstep.get_or_insert_default();
    }

    #[must_use]
    pub fn is_in_lockstep(&self) -> bool {
        self.lockstep.is_some()
    }

    /// Describes the outputs that were held since the last call, in order. Each needs its own call
    /// of [`Self::release`].
    pub fn take_held(&mut self) -> Vec<Held> {
        let new = self.lockstep.as_mut().map(|lockstep| &mut lockstep.new);
        new.map_or_default(std::mem::take)
    }

    /// Returns the event that the next [`Self::release`] of the connection would send, or `None` if
    /// it would not send an event.
    #[must_use]
    pub fn held_event(&self, conn: ConnId) -> Option<&[u8]> {
        match self.lockstep.as_ref()?.held.get(&conn.0)?.front()? {
            Output::Event(bytes) => Some(bytes),
            _ => None,
        }
    }

    /// Carries out a connection's oldest held output, which may wake the client. Does nothing if
    /// the connection has ended.
    pub fn release(&mut self, conn: ConnId) {
        let lockstep = self.lockstep.as_mut();
        let held = lockstep.and_then(|lockstep| lockstep.held.get_mut(&conn.0));
        if let Some(output) = held.and_then(VecDeque::pop_front) {
            self.apply_output(conn, output);
        }
    }

    /// Returns and forgets the id of the process that the last [`Self::poll`] in lockstep has
    /// woken, by answering its handshake or refilling its ring.
    pub fn take_woken(&mut self) -> Option<u32> {
        self.lockstep.as_mut()?.woken.take()
    }

    /// Returns whether a request, a handshake or a disconnect waits for [`Self::poll`]. Always
    /// false outside of lockstep.
    #[must_use]
    pub fn has_input(&self) -> bool {
        self.lockstep.as_ref().is_some_and(|lockstep| {
            let mut arrived = lockstep.arrived.iter();
            arrived.any(|client| !self.is_listener_paused(client.listener))
                || !self.readable.is_empty()
                || !self.ended.is_empty()
        })
    }

    /// Returns the connections whose requests wait for [`Self::poll`], and whose request rings may
    /// therefore be full. Returns none outside of lockstep.
    pub fn unserved(&self) -> impl Iterator<Item = ConnId> {
        let readable = self.readable.iter().filter(|_| self.is_in_lockstep());
        readable.copied().map(ConnId)
    }

    /// Carries out an output, or in lockstep holds it until [`Self::release`].
    pub(super) fn output(&mut self, conn: ConnId, output: Output) {
        let (Some(lockstep), Some(connection)) =
            (&mut self.lockstep, self.connections.get(&conn.0))
        else {
            return self.apply_output(conn, output);
        };
        let held = lockstep.held.entry(conn.0).or_default();
        let kind = match output {
            Output::Reply(_) => HeldKind::Reply,
            Output::Event(_) => HeldKind::Event,
            Output::Close => HeldKind::Close,
            // With nothing held or queued, a switch wakes no process and need not be deferred.
            _ if held.is_empty() && connection.queued_bytes() == 0 => {
                return self.apply_output(conn, output);
            }
            Output::HoldReplies(_) | Output::HoldEvents(_) => HeldKind::Switch,
        };
        held.push_back(output);
        let process = connection.process();
        lockstep.new.push(Held {
            conn,
            process,
            kind,
        });
    }

    fn apply_output(&mut self, conn: ConnId, output: Output) {
        let id = conn.0;
        match output {
            Output::Reply(bytes) => self.update_connection(id, |conn| conn.reply(bytes)),
            Output::Event(bytes) => self.update_connection(id, |conn| conn.event(bytes)),
            Output::HoldReplies(hold) => self.update_connection(id, |conn| conn.hold_replies(hold)),
            Output::HoldEvents(hold) => self.update_connection(id, |conn| conn.hold_events(hold)),
            Output::Close => {
                if let Some(connection) = self.remove_connection(id) {
                    connection.shut_down();
                }
            }
        }
    }

    /// Returns how many events for connection `id` wait for `Server::release`.
    pub(super) fn held_events(&self, id: u64) -> usize {
        let held = self.lockstep.iter().filter_map(|all| all.held.get(&id));
        let is_event = |output: &&Output| matches!(output, Output::Event(_));
        held.flatten().filter(is_event).count()
    }

    pub(super) fn forget_held(&mut self, id: u64) {
        if let Some(lockstep) = &mut self.lockstep {
            lockstep.held.remove(&id);
        }
    }

    /// Records all new clients, requests and disconnects for the next `poll`: asks epoll and calls
    /// [`Self::collect_input`] until no client's socket is ready. Returns whether a descriptor that
    /// was passed to `watch`, `watch_unreported` or `watch_side_channel` is readable.
    pub(super) fn collect_all_input(&mut self) -> Result<bool, Error> {
        loop {
            self.ready = self.poller.wait(Some(Duration::ZERO))?;
            if !self.collect_input() {
                let mut tokens = self.ready.iter().map(|ready| ready.token);
                return Ok(tokens.any(|token| matches!(token, WATCHED | UNREPORTED | SIDE_CHANNEL)));
            }
        }
    }

    /// Records the new clients, requests and disconnects in `self.ready` for the next `poll`,
    /// without answering them. Other descriptors stay in `self.ready`. Returns whether any
    /// descriptor was handled.
    ///
    /// The notification bytes by which a client signals its requests are read at once, because
    /// libqb's client spins on a full socket.
    pub(super) fn collect_input(&mut self) -> bool {
        let reported = std::mem::take(&mut self.ready);
        let (mut arrived, mut requests) = (Vec::new(), Vec::new());
        for ready in &reported {
            if self.listeners.contains_key(&ready.token) {
                let listener = ready.token;
                // Accept all waiting clients. One whose process id cannot be read is dropped.
                let accepted = std::iter::from_fn(|| self.accept(listener));
                arrived.extend(accepted.filter_map(|stream| {
                    let pid = crate::sys::peer(stream.as_fd()).ok()?.pid as u32;
                    Some(AcceptedClient {
                        pid,
                        listener,
                        stream,
                    })
                }));
            } else if self.connections.contains_key(&ready.token) {
                self.handle_ready(ready, &mut requests);
            } else {
                self.ready.push(*ready);
            }
        }
        if let Some(lockstep) = &mut self.lockstep {
            lockstep.arrived.append(&mut arrived);
            lockstep.last_requests.append(&mut requests);
        }
        // Only the descriptors that were not handled have been put back.
        self.ready.len() < reported.len()
    }

    /// Implements `Server::poll` in lockstep. Returns the requests and disconnects that
    /// `collect_input` has recorded, or wakes at most one client if there are none. `authorize`
    /// admits or refuses a new client.
    pub(super) fn poll_in_lockstep(
        &mut self,
        authorize: &mut impl FnMut(&ClientInfo) -> Result<(), i32>,
    ) -> Vec<ServerEvent> {
        let last = self.lockstep.as_mut().map(|all| &mut all.last_requests);
        let mut events = last.map_or_default(std::mem::take);
        for id in std::mem::take(&mut self.readable) {
            self.take_requests(id, usize::MAX, &mut events);
        }
        events.append(&mut self.ended);
        // The sort is stable, so a connection's requests stay in order, before its disconnect.
        events.sort_by_key(|event| match event {
            ServerEvent::Connected { conn, .. }
            | ServerEvent::Request { conn, .. }
            | ServerEvent::Disconnected { conn, .. } => *conn,
        });
        if events.is_empty() {
            let woken = self.answer_handshake(authorize, &mut events);
            let woken = woken.or_else(|| self.refill_ring());
            if let Some(lockstep) = &mut self.lockstep {
                lockstep.woken = woken;
            }
        }
        self.expire_pending();
        events
    }

    /// Admits or refuses one waiting client, and returns its process id, or `None` if no client
    /// waits. For a reproducible order, a new client is chosen by the lowest id of its listening
    /// socket, and then by the oldest process.
    fn answer_handshake(
        &mut self,
        authorize: &mut impl FnMut(&ClientInfo) -> Result<(), i32>,
        events: &mut Vec<ServerEvent>,
    ) -> Option<u32> {
        // First continue a handshake of which only a part had arrived.
        for ready in std::mem::take(&mut self.ready) {
            if self.is_paused(ready.token) {
                continue;
            }
            if let Some(pending) = self.pending.get(ready.token) {
                let process = pending.process as u32;
                self.read_handshake(ready.token, authorize, events);
                return Some(process);
            }
        }
        // Otherwise choose among the new clients whose listening socket is not paused.
        let arrived = self.lockstep.as_ref()?.arrived.iter().enumerate();
        let open = arrived.filter(|(_, client)| !self.is_listener_paused(client.listener));
        // Process ids wrap around, so count from the server's own id.
        let rank = |pid: u32| pid.wrapping_sub(std::process::id());
        let (first, _) = open.min_by_key(|(_, client)| (client.listener, rank(client.pid)))?;
        let client = self.lockstep.as_mut()?.arrived.remove(first);
        // If the listening socket was closed meanwhile, dropping the client disconnects it.
        if self.listeners.contains_key(&client.listener) {
            self.add_pending(client.stream, client.listener, authorize, events);
            // `last_id` is the id that `add_pending` has just given to the client.
            self.read_handshake(self.last_id, authorize, events);
        }
        Some(client.pid)
    }

    /// Returns whether the new clients of a listening socket must keep waiting. That ends when the
    /// socket is closed, even if it was paused.
    fn is_listener_paused(&self, listener: u64) -> bool {
        self.paused.contains(&listener) && self.listeners.contains_key(&listener)
    }

    /// Sends the messages or notification bytes that did not fit before to the first client that
    /// has made room, and returns its process id. Returns `None` if nothing could be sent.
    pub(super) fn refill_ring(&mut self) -> Option<u32> {
        // Flush one connection after another, and stop at the first where something was sent.
        self.blocked.clone().into_iter().find_map(|id| {
            let state = |server: &Self| server.connections.get(&id).map(Connection::unsent);
            let (process, before) = (self.connections.get(&id)?.process(), state(self));
            self.update_connection(id, Connection::flush);
            (state(self) != before).then_some(process)
        })
    }
}
