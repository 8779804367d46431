//! Routes clients' requests to the services, and the cluster model's outputs back to the services
//! and their clients.
//!
//! A node's [`NodeServices`] answer requests to cfg, cmap and quorum. Requests to votequorum and
//! cpg go to the model, because these services exchange messages with other nodes. The model does
//! no I/O: it collects its replies, events and changes of state as [`Output`]s. So every change of
//! the model must be followed by [`SimDaemons::dispatch_all`].

use quorate_engine::NodeId;
use quorate_ipc::Service;
use quorate_ipc::server::ConnId;
use quorate_proto::CsError::*;
use quorate_proto::{BadRequest, CsError, cpg, status};
use quorate_scenario::fault::{Function, is_count_of_join};
use quorate_scenario::log::LogEvent;

use crate::node_services::NodeServices;
use crate::services::cfg::{Cfg, CfgContext};
use crate::services::cmap;
use crate::services::votequorum;
use crate::{Connection, DaemonError, SimDaemons};
use quorate_cluster::{Output, OutputKind, with_event};

/// The number of a node's votequorum messages that may wait for the token, before requests that
/// would add another get `CS_ERR_NO_RESOURCES`. While programs run, virtual time may stand still,
/// and the token with it, so the queue could otherwise grow without limit.
const MAX_BACKLOG: usize = 4096;

impl SimDaemons {
    /// Sends clients all replies and events that the model has produced, and handles the requests
    /// whose delay by flow control or a fault is over. Each request can cause new outputs, so this
    /// repeats until nothing is left.
    pub(crate) fn dispatch_all(&mut self) -> Result<(), DaemonError> {
        loop {
            self.dispatch_outputs()?;
            self.activity |= self.flow_control.update(&mut self.server, &self.cluster);
            // Handle one waiting request: one that flow control has let go, or else, inside
            // `advance_faults`, a delayed one that is due. If there is neither, finish.
            if let Some((conn, bytes)) = self.flow_control.take_next(None) {
                self.handle_request(conn, &bytes)?;
            } else if !self.advance_faults()? {
                self.update_statistics();
                self.trace_sent();
                self.stamp_outputs();
                return Ok(());
            }
        }
    }

    fn dispatch_outputs(&mut self) -> Result<(), DaemonError> {
        self.prepare_new_nodes()?;
        for output in self.cluster.take_outputs() {
            self.activity |= !self.connections.is_empty();
            self.dispatch(output)?;
        }
        self.trace_sent();
        Ok(())
    }

    /// Applies one output of the model to the services of its node, or sends it to the client that
    /// it is meant for.
    fn dispatch(&mut self, output: Output) -> Result<(), DaemonError> {
        let node = output.node;
        match output.kind {
            OutputKind::Started => return self.start_node(node),
            OutputKind::Stopped => {
                self.stop_node(node);
                return Ok(());
            }
            _ => {}
        }
        let Some(services) = self.nodes.get_mut(&node) else {
            return Ok(());
        };
        let server = &mut self.server;
        match output.kind {
            OutputKind::Reply { client, reply } => {
                if let Some(conn) = self.client_conns.get(&client) {
                    votequorum::reply(server, *conn, reply);
                }
            }
            OutputKind::Notify {
                client,
                context,
                notification,
            } => {
                if let Some(conn) = self.client_conns.get(&client) {
                    let message = with_event(context, &notification, |event| event.encode());
                    server.event(*conn, message);
                }
            }
            OutputKind::RingInstalled { members, stayed } => {
                let config = self.cluster.running_config(node);
                services.install_ring(server, config, members, &stayed);
            }
            OutputKind::NodeList {
                ring,
                members,
                stayed,
            } => {
                services
                    .quorum
                    .synchronized(server, ring, &members, &stayed);
            }
            OutputKind::Quorum {
                ring,
                members,
                quorate,
            } => services.update_quorum(server, ring, &members, quorate, self.cluster.now()),
            OutputKind::Key { key, value } => services.cmap.map.set(server, key.as_bytes(), value),
            OutputKind::Reloaded {
                number,
                keys,
                accepted,
            } => {
                let config = self.cluster.running_config(node);
                let own = accepted.then(|| self.cluster.own_entry(node)).flatten();
                let position = own.map(|own| own.position);
                services.update_config(server, config, position, keys.as_deref(), accepted);
                services.cfg.reloaded(server, number, accepted);
            }
            OutputKind::TimerExpired(number) => {
                self.with_cfg(node, |cfg, context| cfg.on_timer(context, number));
            }
            OutputKind::Event { client, message } => {
                if let Some(conn) = self.client_conns.get(&client) {
                    server.event(*conn, message);
                }
            }
            OutputKind::Paused(paused) => {
                self.flow_control.pause(node, paused);
                services.pause(server, paused)?;
            }
            // These were handled above.
            OutputKind::Started | OutputKind::Stopped => {}
        }
        Ok(())
    }

    /// Opens the sockets of a node whose corosync has started, and decides whether the start is
    /// slow, so that the node refuses its first connection.
    fn start_node(&mut self, node: NodeId) -> Result<(), DaemonError> {
        let dir = self.run_dir(node);
        let config = self.cluster.running_config(node);
        let keys = self.cluster.keys(node).unwrap_or(config.keys());
        let compat = self.cluster.compat();
        let services = NodeServices::start(&mut self.server, &dir, config, keys, compat, node)?;
        self.nodes.insert(node, services);
        self.slow_starts
            .draw(node, self.cluster.now(), &mut self.rng);
        Ok(())
    }

    /// Closes the sockets and all connections of a node whose corosync has stopped.
    fn stop_node(&mut self, node: NodeId) {
        self.trace_sent();
        let Some(services) = self.nodes.remove(&node) else {
            return;
        };
        services.stop(&mut self.server);
        let connections = self.connections.iter();
        let closed = connections.filter(|(_, connection)| connection.node == node);
        let closed = closed.map(|(conn, connection)| (*conn, *connection));
        for (conn, connection) in closed.collect::<Vec<_>>() {
            let unread = self.server.unread_events(conn);
            self.count(connection, |counts| counts.connection_lost(connection));
            self.processes.lost(&connection, unread, self.cluster.now());
            self.remove_connection(conn, unread);
            self.server.close(conn);
        }
        self.client_conns
            .retain(|_, conn| self.connections.contains_key(conn));
    }

    /// Calls a function with a node's cfg service and the context that the service needs. Returns
    /// `None` if the node is down.
    pub(crate) fn with_cfg<R>(
        &mut self,
        node: NodeId,
        call: impl FnOnce(&mut Cfg, &mut CfgContext<'_>) -> R,
    ) -> Option<R> {
        let NodeServices {
            cfg, cmap, members, ..
        } = self.nodes.get_mut(&node)?;
        let mut context = CfgContext {
            server: &mut self.server,
            cluster: &mut self.cluster,
            local: node,
            map: &cmap.map,
            members,
            file: self.config_file.as_deref(),
        };
        Some(call(cfg, &mut context))
    }

    /// Handles a request, unless flow control or a pause of the node makes it wait, or flow control
    /// refuses it with `CS_ERR_TRY_AGAIN`.
    pub(crate) fn handle_or_queue(
        &mut self,
        conn: ConnId,
        bytes: &[u8],
    ) -> Result<(), DaemonError> {
        if self.flow_control.try_queue(conn, bytes) {
            return Ok(());
        }
        let Some(&connection) = self.connections.get(&conn) else {
            return Ok(());
        };
        let Connection { node, service, .. } = connection;
        if !self.flow_control.refuses(node, service, bytes) {
            return self.handle_request(conn, bytes);
        }
        self.trace_request(connection, bytes);
        self.retries.refused(conn, self.cluster.now());
        self.server.reply(conn, status(0, CS_ERR_TRY_AGAIN));
        Ok(())
    }

    /// Logs a request and hands it to its service, regardless of faults and flow control.
    pub(crate) fn handle_request(&mut self, conn: ConnId, bytes: &[u8]) -> Result<(), DaemonError> {
        let is_count_of_join = self.is_count_of_join(conn, bytes);
        let Some(connection) = self.connections.get_mut(&conn) else {
            return Ok(());
        };
        connection.requests += 1;
        let connection = *connection;
        if is_count_of_join {
            self.trace_sent();
        } else {
            self.trace_request(connection, bytes);
        }
        self.record_subscription(conn, bytes);
        match self.dispatch_to_service(conn, connection, bytes) {
            Ok(None) => {}
            Ok(Some(change)) => {
                // The client has changed a key that the model uses. The model's output then updates
                // cmap.
                let result = self
                    .cluster
                    .set_key(connection.node, &change.key, change.value);
                // Trackers are notified before the reply.
                self.dispatch_all()?;
                let error = result.map_or(CS_ERR_ACCESS, |()| CS_OK);
                self.server.reply(conn, status(change.reply_id, error));
            }
            Err(bad) => match bad.reply() {
                Some(reply) => self.server.reply(conn, reply),
                None => self.server.skip_reply(conn),
            },
        }
        if is_count_of_join {
            // The log lists the program's calls, so it leaves out this reply too.
            self.server.take_sent();
        }
        Ok(())
    }

    pub(crate) fn is_count_of_join(&self, conn: ConnId, bytes: &[u8]) -> bool {
        let connection = self.connections.get(&conn);
        connection.is_some_and(|connection| is_count_of_join(connection.service, bytes))
    }

    /// Answers a request to votequorum with an error, and logs the refusal, because the model logs
    /// only the requests that reach it.
    fn refuse(&mut self, conn: ConnId, connection: Connection, bytes: &[u8], error: CsError) {
        self.server.reply(conn, status(0, error));
        if let Some(function) = Function::of_request(connection.service, bytes) {
            self.cluster
                .record_on(connection.node, LogEvent::refusal(function.name, error));
        }
    }

    /// Passes a request to the service of its connection. If the request changes a cmap key that
    /// the model uses, returns that change, which the caller must apply and answer.
    fn dispatch_to_service(
        &mut self,
        conn: ConnId,
        connection: Connection,
        bytes: &[u8],
    ) -> Result<Option<cmap::KeyChange>, BadRequest> {
        let server = &mut self.server;
        let Some(services) = self.nodes.get_mut(&connection.node) else {
            return Ok(None);
        };
        match (connection.service, connection.client) {
            (Service::VoteQuorum, Some(client)) => {
                let request = votequorum::decode(bytes)?;
                // Versions of votequorum before 8.1 lack the calls for a quorum device's extra
                // information.
                let lacks_8_1 = !self.cluster.compat().has_extra_info;
                let is_full = self.cluster.backlog(connection.node) >= MAX_BACKLOG;
                if lacks_8_1 && votequorum::requires_8_1(&request) {
                    self.refuse(conn, connection, bytes, CS_ERR_INVALID_PARAM);
                } else if is_full && votequorum::is_multicast(&request) {
                    self.refuse(conn, connection, bytes, CS_ERR_NO_RESOURCES);
                } else {
                    // The reply is among the cluster's outputs. Fails only if the connection is
                    // closed.
                    drop(self.cluster.request(client, request));
                }
            }
            (Service::Quorum, _) => services.quorum.handle_request(server, conn, bytes)?,
            (Service::Cmap, _) => {
                if self.unmeasured_key.is_none() {
                    self.unmeasured_key = services.cmap.unmeasured_key(conn, bytes);
                }
                return services.cmap.handle_request(server, conn, bytes);
            }
            (Service::Cfg, _) => {
                let answered = self.with_cfg(connection.node, |cfg, context| {
                    cfg.handle_request(context, conn, bytes)
                });
                answered.unwrap_or(Ok(()))?;
            }
            (Service::Cpg, Some(client)) => {
                let request = cpg::Request::decode(bytes)?;
                // Fails only if the connection is closed.
                if let Ok(reply) = self.cluster.request_cpg(client, &request) {
                    if reply.is_retry() {
                        self.retries.refused(conn, self.cluster.now());
                    }
                    match reply.message {
                        Some(message) => server.reply(conn, message),
                        None => server.skip_reply(conn),
                    }
                }
            }
            (Service::VoteQuorum | Service::Cpg, None) => {}
        }
        Ok(None)
    }
}
