//! Records the requests, replies and events that pass between clients and daemons.
//!
//! The services send their messages straight to the IPC server, which keeps a copy of each. This
//! module takes the copies, writes them to the log, and passes them on to the coverage counts, to
//! the records of client processes, and to the tracking of event delivery.

use quorate_ipc::Service;
use quorate_ipc::server::{ConnId, Sent};
use quorate_proto::{CsError, cmap, cpg, quorum, votequorum};
use quorate_scenario::client_event::ClientEvent;
use quorate_scenario::fault::Function;
use quorate_scenario::log::LogEvent;

use crate::{Connection, SimDaemons};

impl SimDaemons {
    /// Records the replies and events that the server has sent since the last call. Must be called
    /// before a connection is removed, or the connection's last messages go unrecorded.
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
        self.injector.remember_event(sent);
        if let Some(connection) = self.connections.get_mut(&sent.conn) {
            connection.events += 1;
        }
        let Some(event) = ClientEvent::decode(connection.service, &sent.bytes) else {
            return;
        };
        // The model logs the events of votequorum and cpg itself. In lockstep, `trace_release` logs
        // all events.
        let is_logged_by_cluster = matches!(connection.service, Service::VoteQuorum | Service::Cpg);
        if !is_logged_by_cluster && !self.server.is_in_lockstep() {
            let event = LogEvent::Notification {
                client: connection.number,
                notification: event.to_string(),
            };
            self.cluster.record_on(connection.node, event);
        }
        self.count(connection, |counts| counts.event(connection, &event));
        if connection.is_internal {
            return;
        }
        self.processes.event_sent(&connection);
        // The event is a multicast message of cpg.
        if event.name.ends_with("deliver") {
            self.processes.message_sent(&connection, self.cluster.now());
        }
        if let Some(deliveries) = &mut self.deliveries {
            deliveries.sent(&connection, sent, event);
        }
    }

    /// Logs the next event that lockstep holds on a connection, just before it is released, because
    /// the log must show the events in the order in which the program gets them. Returns `None` if
    /// the connection's next held output is not an event that can be decoded.
    pub(crate) fn trace_release(&mut self, conn: ConnId) -> Option<()> {
        let connection = self.connections.get(&conn)?;
        let bytes = self.server.held_event(conn)?;
        let notification = match connection.service {
            Service::VoteQuorum => quorate_cluster::notification(
                &votequorum::Event::decode(&mut bytes.to_vec()).ok()??,
            ),
            service => ClientEvent::decode(service, bytes)?.log_text(),
        };
        let event = LogEvent::Notification {
            client: connection.number,
            notification,
        };
        self.cluster.record_on(connection.node, event);
        Some(())
    }

    fn trace_reply(&mut self, connection: Connection, sent: &Sent) {
        // The offset of the error code in the header of every reply.
        const ERROR_AT: usize = 16;
        if let (Some(deliveries), Service::Cmap) = (&mut self.deliveries, connection.service) {
            deliveries.cmap_replied(sent.conn, &sent.bytes);
        }
        let error = sent.bytes.get(ERROR_AT..).and_then(<[u8]>::first_chunk);
        let error = CsError::from_reply(error.map_or(0, |bytes| i32::from_ne_bytes(*bytes)));
        self.count(connection, |counts| counts.reply(connection, error));
        let client = connection.number;
        let reply = error.to_string();
        self.trace_call(connection, LogEvent::Reply { client, reply });
    }

    /// Logs a request at the moment when the daemon handles or refuses it.
    pub(crate) fn trace_request(&mut self, connection: Connection, bytes: &[u8]) {
        let client = connection.number;
        let request = describe_request(connection.service, bytes);
        self.trace_call(connection, LogEvent::Request { client, request });
    }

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

    /// Logs a request or a reply, except on a connection to votequorum, whose calls the model logs
    /// itself.
    fn trace_call(&mut self, connection: Connection, event: LogEvent) {
        if connection.service != Service::VoteQuorum {
            self.cluster.record_on(connection.node, event);
        }
    }
}

/// Returns a request's text for the log: the name of its function, and an argument that does not
/// vary between runs, such as a key or a group.
fn describe_request(service: Service, bytes: &[u8]) -> String {
    let Some(function) = Function::of_request(service, bytes) else {
        return "unknown request".to_owned();
    };
    let argument = match service {
        Service::Cmap => cmap_key(bytes),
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

/// Returns the key or the prefix that a request to cmap names.
fn cmap_key(bytes: &[u8]) -> Option<String> {
    use cmap::Request;
    let key = match Request::decode(bytes).ok()? {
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
