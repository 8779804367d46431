//! Waits for clients, accepts or refuses their connections, and reads their requests.
//!
//! The caller owns the event loop. In each pass it calls [`SimDaemons::wait`] and
//! [`SimDaemons::serve`], and advances the cluster's virtual time in between as it sees fit.
//!
//! When a process exits, the kernel closes its connections in any order, and that order must not
//! reach the log or other clients. So a closed connection is at first only noted. Once no further
//! disconnect follows, the noted connections are *reaped*: removed in the order in which they were
//! opened.

use std::time::Duration;

use quorate_ipc::Error;
use quorate_ipc::server::{ClientInfo, ConnId, QUEUE_FULL, ServerEvent};
use quorate_proto::CsError;
use quorate_proto::ncs_report::PROBE_MESSAGE_SIZE;
use quorate_scenario::fault::{Call, Function};
use quorate_scenario::log::LogEvent;

use crate::access_control::check_access;
use crate::connections::{is_opened_by_ncssdk, with_repeatable_probe_name};
use crate::{Caller, DaemonError, SimDaemons, fault_injection};
use quorate_cluster::Cluster;

/// How long to wait in real time, after one connection has closed, for the kernel to close the
/// other connections of an exiting process.
const EXIT_GRACE: Duration = Duration::from_millis(1);

impl SimDaemons {
    /// Sleeps until a client has sent something for `serve` to handle, `limit` has passed, or a
    /// signal arrives. The caller can register descriptors of its own with the IPC server, which
    /// also end the sleep. Returns whether one of those is readable.
    ///
    /// # Errors
    ///
    /// If polling fails.
    pub fn wait(&mut self, limit: Option<Duration>) -> Result<bool, DaemonError> {
        let limit = if self.can_serve_sdk_call() {
            Some(Duration::ZERO)
        } else {
            limit
        };
        let is_readable = self.server.wait(limit)?;
        // The side channel is the FIFO of libncssdk's reports.
        if self.server.is_side_channel_readable() {
            self.ncs_reports.read();
        }
        self.sdk_calls.accept();
        Ok(is_readable)
    }

    /// Returns whether there is input to handle before virtual time may advance: from a client, or
    /// on a descriptor that the caller has registered with the IPC server. Polls the sockets
    /// without blocking.
    ///
    /// # Errors
    ///
    /// If polling fails.
    pub fn receive_input(&mut self) -> Result<bool, DaemonError> {
        Ok(!self.closed.is_empty() || self.can_serve_sdk_call() || self.server.receive_input()?)
    }

    /// Returns whether a program waits at the start of a call of libncssdk, and may be served at
    /// once. In lockstep, such a call has to wait until all programs are blocked.
    fn can_serve_sdk_call(&self) -> bool {
        self.sdk_calls.are_waiting() && !self.server.is_in_lockstep()
    }

    /// Waits until clients connect, send requests or disconnect, and handles what they have done.
    /// Gives up after `limit` or at a signal. Returns whether there was anything to handle.
    ///
    /// # Errors
    ///
    /// If a socket can't be created or polled.
    pub fn serve(&mut self, limit: Option<Duration>) -> Result<bool, DaemonError> {
        self.serve_with(limit, |_, _| Ok(()))
    }

    /// Serves clients as [`serve`](Self::serve) does, and calls `on_call` before each call of a
    /// client is handled. In `on_call`, a scenario can change the cluster at exactly that call.
    ///
    /// # Errors
    ///
    /// If a socket can't be created or polled, or `on_call` fails.
    pub fn serve_with<E: From<DaemonError>>(
        &mut self,
        limit: Option<Duration>,
        mut on_call: impl FnMut(&mut Cluster, &Call) -> Result<(), E>,
    ) -> Result<bool, E> {
        // In lockstep, the requests that a program has sent before its call of libncssdk come
        // first.
        let has_served_sdk = !self.server.has_input() && self.serve_sdk_call(&mut on_call)?;
        if has_served_sdk && self.server.is_in_lockstep() {
            // Serving the call may have woken a process, and lockstep wakes only one at a time.
            return Ok(true);
        }
        // After a disconnect, wait briefly for the other connections of an exiting process.
        let some_closed = !self.closed.is_empty();
        let limit = if some_closed { Some(EXIT_GRACE) } else { limit };
        // In lockstep, no program has run since the server last polled, so the server knows whether
        // libncssdk has written a report.
        let may_have_reports = !self.server.is_in_lockstep()
            || self.server.is_side_channel_readable()
            || self.ncs_reports.has_unhandled();
        // Collect what clients have done, and libncssdk's reports.
        let events = self.poll(limit)?;
        let events = self.drop_lost_multicasts(events);
        let has_refused = std::mem::take(&mut self.has_refused);
        let has_reports = may_have_reports && self.handle_ncs_reports();
        let has_served =
            some_closed || has_served_sdk || has_reports || !events.is_empty() || has_refused;
        // A series of disconnects ends when nothing arrives, or with any other event.
        if events.is_empty() {
            self.reap_closed()?;
        }
        for event in events {
            if !matches!(event, ServerEvent::Disconnected { .. }) {
                self.reap_closed()?;
            }
            self.handle_server_event(event, &mut on_call)?;
            self.dispatch_all()?;
        }
        if self.server.is_in_lockstep() {
            // All processes are blocked or have exited, so no further disconnect can follow.
            self.reap_closed()?;
        }
        Ok(has_served)
    }

    /// Handles one event of the IPC server. A disconnect is only queued, for `reap_closed`.
    fn handle_server_event<E: From<DaemonError>>(
        &mut self,
        event: ServerEvent,
        on_call: &mut impl FnMut(&mut Cluster, &Call) -> Result<(), E>,
    ) -> Result<(), E> {
        match event {
            ServerEvent::Connected { conn, client } => {
                self.connected(conn, &client);
                self.before_call(conn, Some(Function::connecting(client.service)), on_call)?;
            }
            ServerEvent::Request { conn, bytes } => {
                let connection = self.connections.get(&conn);
                let function = connection
                    .and_then(|connection| Function::of_request(connection.service, &bytes));
                let bytes = connection
                    .and_then(|connection| with_repeatable_probe_name(connection, &bytes))
                    .unwrap_or(bytes);
                self.before_call(conn, function, on_call)?;
                self.receive_request(conn, &bytes)?;
            }
            ServerEvent::Disconnected { conn, unread, why } => {
                if matches!(why, Error::Protocol(QUEUE_FULL)) {
                    self.note_overflow(conn);
                }
                self.closed.push((conn, unread));
            }
        }
        Ok(())
    }

    /// Returns whether a node has begun to accept clients since the last call, so that programs
    /// must be given time to connect. This happens only in a slow start, when the node has refused
    /// the first connection.
    pub fn take_readiness(&mut self) -> bool {
        std::mem::take(&mut self.has_become_ready)
    }

    /// Removes the connections that clients have closed, after handling their delayed requests.
    pub(crate) fn reap_closed(&mut self) -> Result<(), DaemonError> {
        let mut closed = std::mem::take(&mut self.closed);
        closed.sort_by_key(|(conn, _)| Some(self.connections.get(conn)?.number));
        for (conn, unread) in closed {
            self.flush_delayed_requests(conn)?;
            self.disconnected(conn, unread);
            self.dispatch_all()?;
        }
        Ok(())
    }

    /// Counts a client's call, lets `on_call` run the steps that it triggers, and sends clients the
    /// resulting replies and events. Skips unknown requests (`function` is `None`), and the
    /// connections that escape faults.
    fn before_call<E: From<DaemonError>>(
        &mut self,
        conn: ConnId,
        function: Option<Function>,
        on_call: &mut impl FnMut(&mut Cluster, &Call) -> Result<(), E>,
    ) -> Result<(), E> {
        let connection = self.connections.get(&conn);
        let connection = connection.filter(|connection| !connection.escapes_faults());
        if let (Some(&connection), Some(function)) = (connection, function) {
            let node = connection.node;
            self.count(connection, |counts| counts.call(connection, function));
            self.note_read_events();
            on_call(&mut self.cluster, &Call { node, function })?;
            self.dispatch_all()?;
        }
        Ok(())
    }

    /// Polls the server for connections, requests and disconnects, and decides for each handshake
    /// whether the node admits the client.
    fn poll(&mut self, limit: Option<Duration>) -> Result<Vec<ServerEvent>, DaemonError> {
        let nodes = &mut self.nodes;
        let owner = self.owner;
        let cluster = &mut self.cluster;
        self.libraries.clear_admitted();
        // Runs before the handshake is answered. An error is the errno that the client gets.
        let admit = |client: &ClientInfo| {
            let owner_of_socket = nodes
                .iter_mut()
                .find(|(_, services)| services.owns(client.listener));
            let (node, services) = owner_of_socket.ok_or(libc::EAGAIN)?;
            let process = client.credentials.pid as u32;
            // A slow start refuses only programs under test, but any attempt to connect ends it.
            let is_slow = self.slow_starts.is_starting(*node, cluster.now())
                && self.counters.caller_of(process) == Caller::Program;
            self.slow_starts.end(*node);
            let admission = match &mut services.ready_since {
                Some(since) if is_slow => {
                    // The node becomes ready just after this attempt.
                    *since = cluster.now() + Duration::from_nanos(1);
                    self.has_become_ready = true;
                    Err(libc::EAGAIN)
                }
                Some(_) => check_access(&services.cmap.map, &client.credentials, owner),
                // The node has not yet synchronized with a ring.
                None => Err(libc::EAGAIN),
            };
            // The log leaves out the attempts that libncssdk makes by itself.
            if let (Err(errno), false) = (admission, is_opened_by_ncssdk(client)) {
                let function = Function::connecting(client.service);
                let refusal = LogEvent::refusal(function.name, CsError::from_errno(errno));
                cluster.record_on(*node, refusal);
            }
            if admission.is_ok() || !is_opened_by_ncssdk(client) {
                self.processes.tried(process);
            }
            self.has_refused |= admission.is_err();
            admission?;
            self.libraries.admit(client);
            self.processes.admit(process);
            // See `Connection::escapes_faults`.
            if client.requested_size == PROBE_MESSAGE_SIZE
                || self.counters.caller_of(process) == Caller::Invariant
            {
                return Ok(());
            }
            // Admit the client, unless an injected fault refuses it with an errno.
            fault_injection::connect_error(cluster, *node, client.service).map_or(Ok(()), Err)
        };
        Ok(self.server.poll(limit, admit)?)
    }
}
