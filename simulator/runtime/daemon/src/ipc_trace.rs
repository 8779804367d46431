//! Records clients' requests, replies and events, for the log and the search's summary.

use quorate_ipc::Service;
use quorate_ipc::server::{ConnId, Sent};
use quorate_proto::{CsError, cmap, cpg, quorum, votequorum};
use quorate_scenario::client_event::ClientEvent;
use quorate_scenario::fault::Function;
use quorate_scenario::log::LogEvent;

use crate::{Connection, SimDaemons};

impl SimDaemons {
    /// Records sent messages. Must be called before a connection is removed.
    pub(crate) fn trace_sent(&mut self) {
        for sent in self.server.take_sent() {
            let Some(connection) = self.connections.get(&sent.conn).copied() else {
                continue;
            };
            if sent.event {
                self.trace_event(connection, &sent);
            } else {
                self.trace_reply(connection, &sent);
            }
        }
    }

    fn trace_event(&mut self, connection: Connection, sent: &Sent) {
        self.held.remember_event(sent);
        if let Some(connection) = self.connections.get_mut(&sent.conn) {
            connection.events += 1;
        }
        let Some(event) = ClientEvent::decode(connection.service, &sent.bytes) else {
            return;
        };
        // The cluster itself logs the events of the others.
        let is_logged = matches!(connection.service, Service::VoteQuorum | Service::Cpg);
        if !is_logged && !self.server.is_in_lockstep() {
            let (client, notification) = (connection.number, event.to_string());
            let event = LogEvent::Notification {
                client,
                notification,
            };
            self.cluster.record_on(connection.node, event);
        }
        self.count(connection, |all, client| all.event(client, &event));
        if connection.is_internal {
            return;
        }
        self.processes.event_sent(&connection);
        if event.name.ends_with("deliver") {
            self.processes.message_sent(&connection, self.cluster.now());
        }
        if let Some(deliveries) = &mut self.deliveries {
            deliveries.sent(&connection, sent, event);
        }
    }

    /// Logs the event that a seeded schedule is about to release, so that the log has the program's order of events.
    pub(crate) fn trace_release(&mut self, conn: ConnId) -> Option<()> {
        let (connection, bytes) = (self.connections.get(&conn)?, self.server.held_event(conn)?);
        let notification = match connection.service {
            Service::VoteQuorum => quorate_cluster::notification(
                &votequorum::Event::decode(&mut bytes.to_vec()).ok()??,
            ),
            service => ClientEvent::decode(service, bytes)?.log_text(),
        };
        let client = connection.number;
        self.cluster.record_on(
            connection.node,
            LogEvent::Notification {
                client,
                notification,
            },
        );
        Some(())
    }

    fn trace_reply(&mut self, connection: Connection, sent: &Sent) {
        const ERROR: usize = 16;
        if let (Some(deliveries), Service::Cmap) = (&mut self.deliveries, connection.service) {
            deliveries.cmap_replied(sent.conn, &sent.bytes);
        }
        let error = sent.bytes.get(ERROR..).and_then(|rest| rest.first_chunk());
        let error = CsError::from_reply(error.map_or(0, |bytes| i32::from_ne_bytes(*bytes)));
        self.count(connection, |all, client| all.reply(client, error));
        let (client, reply) = (connection.number, error.to_string());
        self.trace_call(connection, LogEvent::Reply { client, reply });
    }

    /// Logs a request that is handled now.
    pub(crate) fn trace_request(&mut self, connection: Connection, bytes: &[u8]) {
        let (client, request) = (connection.number, request(connection.service, bytes));
        self.trace_call(connection, LogEvent::Request { client, request });
    }

    /// Records whether the client receives events after this request.
    pub(crate) fn record_subscription(&mut self, conn: ConnId, bytes: &[u8]) {
        let Some(connection) = self.connections.get_mut(&conn) else {
            return;
        };
        if let Some(deliveries) = &mut self.deliveries {
            deliveries.requested(conn, connection.service, bytes);
        }
        let function = Function::of_request(connection.service, bytes);
        if let Some(subscribes) = function.and_then(Function::subscribes) {
            connection.is_subscribed = subscribes;
            if subscribes {
                connection.expects_events = true;
                self.processes.subscribed(connection, self.cluster.now());
            }
        }
    }

    /// Logs a request or a reply, unless the cluster itself does, as for votequorum.
    fn trace_call(&mut self, connection: Connection, event: LogEvent) {
        if connection.service != Service::VoteQuorum {
            self.cluster.record_on(connection.node, event);
        }
    }
}

/// Summary of a request: its function and the arguments that do not vary between runs.
fn request(service: Service, bytes: &[u8]) -> String {
    let Some(function) = Function::of_request(service, bytes) else {
        return "unknown request".to_owned();
    };
    let argument = match service {
        Service::Cmap => cmap::Request::decode(bytes).ok().and_then(|r| key(&r)),
        Service::Quorum => match quorum::Request::decode(bytes) {
            Ok(quorum::Request::TrackStart { flags }) => Some(flags.to_string()),
            _ => None,
        },
        Service::Cpg => match cpg::Request::decode(bytes) {
            Ok(
                cpg::Request::Join { group, .. }
                | cpg::Request::Leave { group, .. }
                | cpg::Request::Membership { group },
            ) => Some(String::from_utf8_lossy(group).into_owned()),
            _ => None,
        },
        Service::VoteQuorum | Service::Cfg => None,
    };
    match argument {
        Some(argument) => format!("{} {argument}", function.name),
        None => function.name.to_owned(),
    }
}

fn key(request: &cmap::Request<'_>) -> Option<String> {
    use cmap::Request;
    let key = match request {
        Request::Set { name, .. }
        | Request::Delete { name }
        | Request::Get { name, .. }
        | Request::AdjustInt { name, .. }
        | Request::IterInit { prefix: name }
        | Request::TrackAdd { name, .. } => name,
        _ => return None,
    };
    Some(String::from_utf8_lossy(key).into_owned())
}
