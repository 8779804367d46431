//! The event loop: waits for clients and serves their requests.

use std::time::Duration;

use quorate_ipc::Error;
use quorate_ipc::server::{ClientInfo, ConnId, QUEUE_FULL, ServerEvent};
use quorate_proto::CsError;
use quorate_proto::ncs_report::PROBE_MESSAGE_SIZE;
use quorate_scenario::fault::{Call, Function};
use quorate_scenario::log::LogEvent;

use crate::{DaemonError, SimDaemons, access_control, connections, fault_injection};
use quorate_cluster::Cluster;

/// How long to wait for further connections of a process that exits.
const EXIT_GRACE: Duration = Duration::from_millis(1);

impl SimDaemons {
    /// Waits for requests, which [`serve`](Self::serve) then handles, until `limit` or a signal.
    /// Returns whether a watched descriptor is readable.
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
        if self.server.is_side_channel_readable() {
            self.ncs_reports.read();
        }
        self.sdk_calls.accept();
        Ok(is_readable)
    }

    /// Whether a client or a watched descriptor has to be served before virtual time may advance.
    ///
    /// # Errors
    ///
    /// If polling fails.
    pub fn receive_input(&mut self) -> Result<bool, DaemonError> {
        Ok(!self.closed.is_empty() || self.can_serve_sdk_call() || self.server.receive_input()?)
    }

    /// In lockstep, a call waits until all programs are blocked.
    fn can_serve_sdk_call(&self) -> bool {
        self.sdk_calls.are_waiting() && !self.server.is_in_lockstep()
    }

    /// Waits for requests until `limit` or a signal, and handles them. Returns whether there were
    /// any.
    ///
    /// # Errors
    ///
    /// If a socket can't be created or polled.
    pub fn serve(&mut self, limit: Option<Duration>) -> Result<bool, DaemonError> {
        self.serve_with(limit, |_, _| Ok(()))
    }

    /// As [`serve`](Self::serve), and calls `on_call` before each request is handled.
    ///
    /// # Errors
    ///
    /// As [`serve`](Self::serve), and any error of `on_call`.
    pub fn serve_with<E: From<DaemonError>>(
        &mut self,
        limit: Option<Duration>,
        mut on_call: impl FnMut(&mut Cluster, &Call) -> Result<(), E>,
    ) -> Result<bool, E> {
        // In lockstep, requests that the program has sent before the call come first.
        let has_served_sdk = !self.server.has_input() && self.serve_sdk_call(&mut on_call)?;
        if has_served_sdk && self.server.is_in_lockstep() {
            return Ok(true);
        }
        // The kernel closes the connections of an exiting process in any order: wait for all of
        // them, then close them in the order in which they were opened.
        let some_closed = !self.closed.is_empty();
        let limit = if some_closed { Some(EXIT_GRACE) } else { limit };
        // In lockstep, nobody has run since the server last looked.
        let may_have_reports = !self.server.is_in_lockstep()
            || self.server.is_side_channel_readable()
            || self.ncs_reports.has_unhandled();
        let events = self.poll(limit)?;
        let events = self.lose_unread(events);
        let has_refused = std::mem::take(&mut self.has_refused);
        let has_reports = may_have_reports && self.handle_ncs_reports();
        let anything =
            some_closed || has_served_sdk || has_reports || !events.is_empty() || has_refused;
        if events.is_empty() {
            self.reap_closed()?;
        }
        for event in events {
            if !matches!(event, ServerEvent::Disconnected { .. }) {
                self.reap_closed()?;
            }
            match event {
                ServerEvent::Connected { conn, client } => {
                    self.connected(conn, &client);
                    self.before_call(
                        conn,
                        Some(Function::connecting(client.service)),
                        &mut on_call,
                    )?;
                }
                ServerEvent::Request { conn, bytes } => {
                    let connection = self.connections.get(&conn);
                    let function = connection
                        .and_then(|connection| Function::of_request(connection.service, &bytes));
                    let bytes = connection
                        .and_then(|it| connections::with_repeatable_probe_name(it, &bytes))
                        .unwrap_or(bytes);
                    self.before_call(conn, function, &mut on_call)?;
                    self.receive_request(conn, &bytes)?;
                }
                ServerEvent::Disconnected { conn, unread, why } => {
                    if matches!(why, Error::Protocol(QUEUE_FULL)) {
                        self.note_overflow(conn);
                    }
                    self.closed.push((conn, unread));
                }
            }
            self.dispatch_all()?;
        }
        if self.server.is_in_lockstep() {
            // All processes are blocked or have exited.
            self.reap_closed()?;
        }
        Ok(anything)
    }

    /// Returns whether a [slow start](super::SlowStarts) has ended since the last call. Programs
    /// then need their time to settle again.
    pub fn take_readiness(&mut self) -> bool {
        std::mem::take(&mut self.has_become_ready)
    }

    /// Removes closed connections in the order in which they were opened.
    pub(crate) fn reap_closed(&mut self) -> Result<(), DaemonError> {
        let mut closed = std::mem::take(&mut self.closed);
        closed.sort_by_key(|(conn, _)| {
            self.connections
                .get(conn)
                .map(|connection| connection.number)
        });
        for (conn, unread) in closed {
            self.handle_delayed(conn)?;
            self.disconnected(conn, unread);
            self.dispatch_all()?;
        }
        Ok(())
    }

    /// Calls `on_call` and dispatches its effects before the request is handled.
    fn before_call<E: From<DaemonError>>(
        &mut self,
        conn: ConnId,
        function: Option<Function>,
        on_call: &mut impl FnMut(&mut Cluster, &Call) -> Result<(), E>,
    ) -> Result<(), E> {
        let connection = self.connections.get(&conn);
        let connection = connection.filter(|connection| !connection.is_probe);
        if let (Some(connection), Some(function)) = (connection, function) {
            let node = connection.node;
            self.count(*connection, |all, client| all.call(client, function));
            self.note_read_events();
            on_call(&mut self.cluster, &Call { node, function })?;
            self.dispatch_all()?;
        }
        Ok(())
    }

    fn poll(&mut self, limit: Option<Duration>) -> Result<Vec<ServerEvent>, DaemonError> {
        let nodes = &mut self.nodes;
        let owner = self.owner;
        let (cluster, libraries) = (&mut self.cluster, &mut self.libraries);
        libraries.clear();
        let admit = |client: &ClientInfo| {
            let owner_of_socket = nodes
                .iter_mut()
                .find(|(_, services)| services.owns(client.listener));
            let (node, services) = owner_of_socket.ok_or(libc::EAGAIN)?;
            let is_check = |is: fn(u32) -> bool| is(client.credentials.pid as u32);
            let is_slow = self.slow_starts.is_starting(*node, cluster.now())
                && !self.counters.is_check.is_some_and(is_check);
            self.slow_starts.end(*node);
            let admission = match &mut services.ready_since {
                Some(since) if is_slow => {
                    // The node becomes ready just after this attempt.
                    *since = cluster.now() + Duration::from_nanos(1);
                    self.has_become_ready = true;
                    Err(libc::EAGAIN)
                }
                Some(_) => access_control::check_access(&services.cmap.map, &client.credentials, owner),
                None => Err(libc::EAGAIN),
            };
            if let (Err(errno), false) = (admission, connections::is_of_ncssdk(client)) {
                let function = Function::connecting(client.service);
                cluster.record_on(
                    *node,
                    LogEvent::refusal(function.name, CsError::from_errno(errno)),
                );
            }
            self.has_refused |= admission.is_err();
            admission?;
            libraries.examine(client);
            self.processes.admit(client.credentials.pid as u32);
            if client.requested_size == PROBE_MESSAGE_SIZE {
                return Ok(());
            }
            fault_injection::connecting(cluster, *node, client.service).map_or(Ok(()), Err)
        };
        Ok(self.server.poll(limit, admit)?)
    }
}
