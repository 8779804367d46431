//! Opens and closes client connections.

use quorate_ipc::Service;
use quorate_ipc::server::{ClientInfo, ConnId};
use quorate_proto::cpg::{Join, Leave, Request};
use quorate_proto::ncs_report::{MARKED_MESSAGE_SIZE, PROBE_MESSAGE_SIZE};
use quorate_scenario::log::LogEvent;
use zerocopy::IntoBytes;

use crate::{Client, Connection, SimDaemons, query_rate_limit};

/// Whether libncssdk has opened a connection for itself.
pub(crate) fn is_of_ncssdk(client: &ClientInfo) -> bool {
    [MARKED_MESSAGE_SIZE, PROBE_MESSAGE_SIZE].contains(&client.requested_size)
}

/// A probe's join or leave, with the group named by the connection. The library's name is random,
/// and would make the log of each run different. Returns `None` for any other request.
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
        let Some((node, _)) = nodes.find(|(_, services)| services.owns(listener)) else {
            self.server.close(conn);
            return;
        };
        let mut client = None;
        match service {
            Service::VoteQuorum => client = self.cluster.connect(*node).ok(),
            Service::Cpg => client = self.cluster.connect_cpg(*node).ok(),
            Service::Quorum | Service::Cmap | Service::Cfg => {}
        }
        self.flow_control
            .connected(conn, *node, service, &self.cluster);
        if let Some(client) = client {
            self.client_conns.insert(client, conn);
        }
        let node = *node;
        let number = client.map_or_else(|| self.cluster.number(), |client| client.0);
        let connection = Connection {
            node,
            service,
            number,
            client,
            process: self.process_of(conn),
            is_check: self
                .counters
                .is_check
                .is_some_and(|is| is(self.process_of(conn))),
            is_internal: is_of_ncssdk(info),
            is_probe: info.requested_size == PROBE_MESSAGE_SIZE,
            is_subscribed: false,
            expects_events: service != Service::Cpg,
            answers_from: query_rate_limit::first_answer(&self.cluster, node, service),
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
            library: self.libraries.of(info),
            ncssdk: connection.is_internal,
        };
        self.cluster.record_on(node, event);
    }

    fn process_of(&self, conn: ConnId) -> u32 {
        let info = self.server.client_info(conn);
        info.and_then(|info| u32::try_from(info.credentials.pid).ok())
            .unwrap_or(0)
    }

    pub(crate) fn disconnected(&mut self, conn: ConnId, unread: usize) {
        self.trace_sent();
        let Some(connection) = self.connections.remove(&conn) else {
            return;
        };
        if let Some(deliveries) = &mut self.deliveries {
            deliveries.closed(conn, unread, self.cluster.steps_begun);
        }
        self.processes.closed(&connection, unread);
        self.held.remove(conn);
        self.retries.disconnected(conn);
        self.flow_control.disconnected(conn, connection.node);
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

    /// Whether a client may have been woken since the last call, or has to be served.
    pub fn take_activity(&mut self) -> bool {
        let has_sent = std::mem::take(&mut self.activity);
        (has_sent && !self.server.is_in_lockstep())
            || self.server.has_input()
            || self.sdk_calls.are_waiting()
    }

    /// The processes whose library may return `CS_ERR_TRY_AGAIN` from `cpg_mcast_joined` without asking the
    /// daemon: during flow control, or because the ring is full.
    #[must_use]
    pub fn refused_processes(&self) -> Vec<u32> {
        let held = self.flow_control.held().chain(self.server.unserved());
        let connections = held.filter_map(|conn| self.connections.get(&conn));
        let multicasts = connections.filter(|connection| connection.service == Service::Cpg);
        multicasts.map(|connection| connection.process).collect()
    }

    /// Whether requests are delayed that a client repeats without a pause after `CS_ERR_TRY_AGAIN`, so that it blocks.
    pub fn delay_retries(&mut self, on: bool) {
        self.retries.are_delayed = on;
    }

    /// All client connections, oldest first.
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
