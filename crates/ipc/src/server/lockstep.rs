//! Lockstep: the owner decides when clients are served and woken, so that their order does not depend on real time.
//!
//! [`Server::wait`] only takes note of what clients do, in ways that they cannot observe. [`Server::poll`] returns it
//! in the order of the connections. What would wake a client is held until the owner [releases](Server::release) it.

use std::collections::{BTreeMap, VecDeque};
use std::os::fd::AsFd as _;
use std::os::unix::net::UnixStream;
use std::time::Duration;

use super::connection::{Connection, Output};
use super::{ClientInfo, ConnId, SIDE_CHANNEL, Server, ServerEvent, UNREPORTED, WATCHED};
use crate::error::Error;

/// What a server in lockstep has taken note of, and what it holds.
#[derive(Debug, Default)]
pub(super) struct Lockstep {
    /// Accepted sockets whose handshake has not been read, with their process and listening socket.
    arrived: Vec<AcceptedClient>,
    /// The last requests of closed connections.
    last_requests: Vec<ServerEvent>,
    held: BTreeMap<u64, VecDeque<Output>>,
    /// What was added to `held` since [`Server::take_held`].
    new: Vec<Held>,
    /// The process that [`Server::poll`] has woken.
    woken: Option<u32>,
}

/// A client whose socket was accepted in lockstep, and whose handshake has not been read yet.
#[derive(Debug)]
struct AcceptedClient {
    /// The id of the process that has connected.
    pid: u32,
    /// The id of the listening socket.
    listener: u64,
    stream: UnixStream,
}

/// An output that waits for [`Server::release`].
#[derive(Clone, Copy, Debug)]
pub struct Held {
    /// Its connection.
    pub conn: ConnId,
    /// The process that has connected.
    pub process: u32,
    /// What it is.
    pub kind: HeldKind,
}

/// The kinds of [`Held`] outputs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum HeldKind {
    /// A reply.
    Reply,
    /// An event.
    Event,
    /// The end of the connection.
    Close,
    /// [`Server::hold_replies`] or [`Server::hold_events`].
    Switch,
}

impl Server {
    /// Begins lockstep. [`Self::poll`] then does not wait, and returns what the last [`Self::receive_input`] has found.
    pub fn begin_lockstep(&mut self) {
        self.lockstep.get_or_insert_default();
    }

    /// Whether [`Self::begin_lockstep`] was called.
    #[must_use]
    pub fn is_in_lockstep(&self) -> bool {
        self.lockstep.is_some()
    }

    /// The outputs that were held since the last call, in order.
    pub fn take_held(&mut self) -> Vec<Held> {
        let new = self.lockstep.as_mut().map(|lockstep| &mut lockstep.new);
        new.map(std::mem::take).unwrap_or_default()
    }

    /// The oldest held output of a connection, if it is an event.
    #[must_use]
    pub fn held_event(&self, conn: ConnId) -> Option<&[u8]> {
        match self.lockstep.as_ref()?.held.get(&conn.0)?.front()? {
            Output::Event(bytes) => Some(bytes),
            _ => None,
        }
    }

    /// Carries out the oldest held output of a connection, unless the connection has ended.
    pub fn release(&mut self, conn: ConnId) {
        let lockstep = self.lockstep.as_mut();
        let held = lockstep.and_then(|lockstep| lockstep.held.get_mut(&conn.0));
        if let Some(output) = held.and_then(VecDeque::pop_front) {
            self.apply_output(conn, output);
        }
    }

    /// The process that the last [`Self::poll`] has woken, by a handshake or by refilling its ring.
    pub fn take_woken(&mut self) -> Option<u32> {
        self.lockstep.as_mut()?.woken.take()
    }

    /// Whether the server is in lockstep, and knows of a request, a handshake or a disconnect for [`Self::poll`].
    #[must_use]
    pub fn has_input(&self) -> bool {
        self.lockstep.as_ref().is_some_and(|lockstep| {
            let mut arrived = lockstep.arrived.iter();
            arrived.any(|client| !self.is_listener_paused(client.listener))
                || !self.readable.is_empty()
                || !self.ended.is_empty()
        })
    }

    /// The connections whose requests wait for [`Self::poll`] in lockstep. Their rings may be full.
    pub fn unserved(&self) -> impl Iterator<Item = ConnId> {
        let readable = self.readable.iter().filter(|_| self.is_in_lockstep());
        readable.copied().map(ConnId)
    }

    /// Carries out an output, or holds it.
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
            // It wakes no process.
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

    /// The number of a connection's held events.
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

    /// Takes note of all that clients have done. Returns whether a watched descriptor is readable.
    pub(super) fn collect_all_input(&mut self) -> Result<bool, Error> {
        loop {
            self.ready = self.poller.wait(Some(Duration::ZERO))?;
            if !self.collect_input() {
                let mut tokens = self.ready.iter().map(|ready| ready.token);
                return Ok(tokens.any(|token| matches!(token, WATCHED | UNREPORTED | SIDE_CHANNEL)));
            }
        }
    }

    /// Takes note of what the poller has reported of connections and listening sockets; returns whether there was
    /// anything. Notification bytes are read at once, because libqb spins on a full socket.
    pub(super) fn collect_input(&mut self) -> bool {
        let reported = std::mem::take(&mut self.ready);
        let (mut arrived, mut requests) = (Vec::new(), Vec::new());
        for ready in &reported {
            if self.listeners.contains_key(&ready.token) {
                let listener = ready.token;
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
        self.ready.len() < reported.len()
    }

    /// All requests and disconnects. If there are none, wakes at most one client.
    pub(super) fn poll_in_lockstep(
        &mut self,
        authorize: &mut impl FnMut(&ClientInfo) -> Result<(), i32>,
    ) -> Vec<ServerEvent> {
        let last = self.lockstep.as_mut().map(|all| &mut all.last_requests);
        let mut events = last.map(std::mem::take).unwrap_or_default();
        for id in std::mem::take(&mut self.readable) {
            self.take_requests(id, usize::MAX, &mut events);
        }
        events.append(&mut self.ended);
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

    /// Answers one handshake, that of the oldest process at the first socket, and returns the process.
    fn answer_handshake(
        &mut self,
        authorize: &mut impl FnMut(&ClientInfo) -> Result<(), i32>,
        events: &mut Vec<ServerEvent>,
    ) -> Option<u32> {
        // The rest of a handshake that was incomplete.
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
        let arrived = self.lockstep.as_ref()?.arrived.iter().enumerate();
        let open = arrived.filter(|(_, client)| !self.is_listener_paused(client.listener));
        // Process ids wrap around.
        let rank = |pid: u32| pid.wrapping_sub(std::process::id());
        let (first, _) = open.min_by_key(|(_, client)| (client.listener, rank(client.pid)))?;
        let client = self.lockstep.as_mut()?.arrived.remove(first);
        if self.listeners.contains_key(&client.listener) {
            self.add_pending(client.stream, client.listener, authorize, events);
            self.read_handshake(self.last_id, authorize, events);
        }
        Some(client.pid)
    }

    fn is_listener_paused(&self, listener: u64) -> bool {
        self.paused.contains(&listener) && self.listeners.contains_key(&listener)
    }

    /// Sends one client what did not fit into its ring or socket before, and returns its process.
    pub(super) fn refill_ring(&mut self) -> Option<u32> {
        self.blocked.clone().into_iter().find_map(|id| {
            let state = |server: &Self| server.connections.get(&id).map(Connection::unsent);
            let (process, before) = (self.connections.get(&id)?.process(), state(self));
            self.update_connection(id, Connection::flush);
            (state(self) != before).then_some(process)
        })
    }
}
