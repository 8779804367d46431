//! Registers clients' connections when they open, cleans up when they close, and answers the event
//! loop's questions about them.

use quorate_ipc::Service;
use quorate_ipc::server::{ClientInfo, ConnId};
use quorate_proto::cpg::{Join, Leave, Request};
use quorate_proto::ncs_report::{MARKED_MESSAGE_SIZE, PROBE_MESSAGE_SIZE};
use quorate_scenario::Vendor;
use quorate_scenario::log::LogEvent;
use zerocopy::IntoBytes;

use crate::{Client, Connection, SimDaemons, query_rate_limit};

/// Returns whether libncssdk has opened a connection for its own use. The library marks such
/// connections by the message size that it requests in the handshake.
pub(crate) fn is_opened_by_ncssdk(client: &ClientInfo) -> bool {
    [MARKED_MESSAGE_SIZE, PROBE_MESSAGE_SIZE].contains(&client.requested_size)
}

/// On a connection with which libncssdk tests the ring (`is_probe`), returns a copy of a cpg join
/// or leave request with the group renamed to `quorate.probe.N`, where N is the connection's
/// number. The random name that libncssdk gives the group would make the log of each run different.
/// Returns `None` for any other request.
pub(crate) fn with_repeatable_probe_name(connection: &Connection, bytes: &[u8]) -> Option<Vec<u8>> {
    if !connection.is_probe {
        return None;
    }
    let name = format!("quorate.probe.{}", connection.number);
    let name = name.as_bytes();
    match Request::decode(bytes).ok()? {
        Request::Join { pid, flags, .. } => Some(Join::new(name, pid, flags).as_bytes().to_vec()),
        Request::Leave { pid, .. } => Some(Leave::new(name, pid).as_bytes().to_vec()),
        _ => None,
    }
}

impl SimDaemons {
    pub(crate) fn connected(&mut self, conn: ConnId, info: &ClientInfo) {
        let (listener, service) = (info.listener, info.service);
        let mut nodes = self.nodes.iter();
        let Some((&node, _)) = nodes.find(|(_, services)| services.owns(listener)) else {
            // The node has stopped since the handshake.
            self.server.close(conn);
            return;
        };
        // The model implements votequorum and cpg, so it must know their clients.
        let client = match service {
            Service::VoteQuorum => self.cluster.connect(node).ok(),
            Service::Cpg => self.cluster.connect_cpg(node).ok(),
            Service::Quorum | Service::Cmap | Service::Cfg => None,
        };
        self.flow_control
            .connected(conn, node, service, &self.cluster);
        if let Some(client) = client {
            self.client_conns.insert(client, conn);
        }
        let process = self.process_of(conn);
        // The model also numbers the connections to other services, so that the log has one
        // sequence.
        let number = client.map_or_else(|| self.cluster.number(), |client| client.0);
        let library = self.libraries.admitted_vendor(info);
        let connection = Connection {
            node,
            service,
            number,
            client,
            process,
            caller: self.counters.caller_of(process),
            is_internal: is_opened_by_ncssdk(info),
            is_probe: info.requested_size == PROBE_MESSAGE_SIZE,
            awaits_multicasts: library == Some(Vendor::Quorate),
            is_subscribed: false,
            expects_events: service != Service::Cpg,
            answers_from: query_rate_limit::first_answer_time(&self.cluster, node, service),
            requests: 0,
            events: 0,
        };
        self.connections.insert(conn, connection);
        if let Some(deliveries) = &mut self.deliveries {
            deliveries.connected(conn, &connection, info.callbacks);
        }
        self.processes.connected(&connection, self.cluster.now());
        self.hold_events_of(conn);
        let event = LogEvent::ClientConnected {
            client: number,
            service: service.name().into(),
            library,
            ncssdk: connection.is_internal,
        };
        self.cluster.record_on(node, event);
    }

    /// Returns the process id of a connection's client, or 0 if the id is unknown.
    fn process_of(&self, conn: ConnId) -> u32 {
        let info = self.server.client_info(conn);
        info.and_then(|info| u32::try_from(info.credentials.pid).ok())
            .unwrap_or(0)
    }

    /// Forgets a connection, with the faults, retries and flow control that apply to it, and
    /// returns its last state. `unread` is the number of events that the client has not read.
    pub(crate) fn remove_connection(&mut self, conn: ConnId, unread: usize) -> Option<Connection> {
        let connection = self.connections.remove(&conn)?;
        if let Some(deliveries) = &mut self.deliveries {
            deliveries.closed(conn, unread, self.cluster.steps_begun);
        }
        self.injector.disconnected(conn);
        self.retries.disconnected(conn);
        self.flow_control.disconnected(conn, connection.node);
        Some(connection)
    }

    /// Logs that a connection to a running node has ended, and removes the client from the node's
    /// services.
    pub(crate) fn disconnected(&mut self, conn: ConnId, unread: usize) {
        self.trace_sent();
        let Some(connection) = self.remove_connection(conn, unread) else {
            return;
        };
        self.processes.closed(&connection, unread);
        let client = connection.number;
        self.cluster
            .record_on(connection.node, LogEvent::ClientDisconnected { client });
        if let Some(client) = connection.client {
            self.client_conns.remove(&client);
            self.cluster.disconnect(client);
        }
        if let Some(services) = self.nodes.get_mut(&connection.node) {
            services.closed_connections += 1;
            services.quorum.disconnect(conn);
            services.cmap.disconnect(conn);
        }
        if connection.service == Service::Cfg {
            self.with_cfg(connection.node, |cfg, context| {
                cfg.disconnect(context, conn)
            });
        }
    }

    /// Returns whether the daemons may have woken a client since the last call, or a client is
    /// waiting to be served. If so, the programs cannot be assumed to be blocked any longer.
    pub fn take_activity(&mut self) -> bool {
        let has_sent = std::mem::take(&mut self.activity);
        // In lockstep, outputs are held, so sending them has woken nobody.
        (has_sent && !self.server.is_in_lockstep())
            || self.server.has_input()
            || self.sdk_calls.are_waiting()
    }

    /// Returns the ids of the processes whose library may return `CS_ERR_TRY_AGAIN` from
    /// `cpg_mcast_joined` without asking the daemon: during flow control, or because the
    /// connection's ring buffer is full.
    #[must_use]
    pub fn refused_processes(&self) -> Vec<u32> {
        let held = self.flow_control.held().chain(self.server.unserved());
        let connections = held.filter_map(|conn| self.connections.get(&conn));
        let of_cpg = connections.filter(|connection| connection.service == Service::Cpg);
        of_cpg.map(|connection| connection.process).collect()
    }

    /// Sets whether the daemons delay the requests of clients that repeat a refused request or a
    /// query without a pause. The delay blocks such a client, so that virtual time can advance.
    pub fn throttle_busy_loops(&mut self, on: bool) {
        self.retries.are_delayed = on;
    }

    /// Returns the open connections, the oldest first.
    #[must_use]
    pub fn clients(&self) -> Vec<Client> {
        let client = |conn: ConnId| {
            let connection = self.connections.get(&conn)?;
            let info = self.server.client_info(conn)?;
            Some(Client {
                node: connection.node,
                service: connection.service,
                pid: u32::try_from(info.credentials.pid).unwrap_or(0),
            })
        };
        self.server
            .connections()
            .into_iter()
            .filter_map(client)
            .collect()
    }
}
