//! Injects faults into the requests of clients.
//!
//! Faults apply to requests before a service sees them, and to replies after it has sent them.
//! Services contain no code for faults.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_engine::NodeId;
use quorate_ipc::Service;
use quorate_ipc::server::{ConnId, Sent};
use quorate_proto::{CsError, status};
use quorate_scenario::fault::{Action, Call, Function, connect_errno};
use quorate_scenario::log::LogEvent;

use crate::{Connection, DaemonError, SimDaemons};
use quorate_cluster::Cluster;

/// Requests, replies and events that faults delay.
#[derive(Debug, Default)]
pub(crate) struct HeldMessages {
    /// Delayed requests by their time; and whether the fault has been applied to them, or they only
    /// wait behind one of the same connection.
    delayed: BTreeMap<(Duration, u64), (ConnId, Vec<u8>, bool)>,
    number: u64,
    /// Connections whose replies wait until a fault is switched off.
    stalled: BTreeMap<ConnId, usize>,
    /// Connections that are closed in place of the next reply.
    dropping: BTreeSet<ConnId>,
    /// The last [`Faults::changes`](crate::fault::Faults::changes) that was applied.
    changes: u64,
    /// The last event of each kind on each connection, for bursts.
    last: BTreeMap<ConnId, Vec<Vec<u8>>>,
}

impl HeldMessages {
    pub(crate) fn remove(&mut self, conn: ConnId) {
        self.delayed.retain(|_, (other, ..)| *other != conn);
        self.stalled.remove(&conn);
        self.dropping.remove(&conn);
        self.last.remove(&conn);
    }

    pub(crate) fn remember_event(&mut self, sent: &Sent) {
        let last = self.last.entry(sent.conn).or_default();
        last.retain(|other| other.first_chunk::<4>() != sent.bytes.first_chunk());
        last.push(sent.bytes.clone());
    }

    /// Takes the delayed requests of a connection.
    pub(crate) fn take_delayed(&mut self, conn: ConnId) -> Vec<Vec<u8>> {
        let own = |(_, (other, ..)): &(_, &(ConnId, _, _))| *other == conn;
        let own: Vec<_> = self.delayed.iter().filter(own).map(|(at, _)| *at).collect();
        let taken = own.iter().filter_map(|at| self.delayed.remove(at));
        taken.map(|(_, bytes, _)| bytes).collect()
    }

    /// When the last delayed request of a connection is due.
    fn until(&self, conn: ConnId) -> Option<Duration> {
        let own = self
            .delayed
            .iter()
            .rev()
            .find(|(_, (other, ..))| *other == conn);
        own.map(|((at, _), _)| *at)
    }

    fn delay(&mut self, at: Duration, conn: ConnId, bytes: &[u8], applied: bool) {
        self.number += 1;
        self.delayed
            .insert((at, self.number), (conn, bytes.to_vec(), applied));
    }
}

/// Counts a call, and logs the fault that applies to it.
fn apply(cluster: &mut Cluster, call: Call, client: Option<u64>) -> Option<(usize, Action)> {
    let (fault, action) = cluster.faults.apply(&call)?;
    let text = format!("{} {action}", call.function.name);
    cluster.record_on(call.node, LogEvent::Fault { client, text });
    Some((fault, action))
}

/// The handshake's error if a fault applies to a new connection.
pub(crate) fn connecting(cluster: &mut Cluster, node: NodeId, service: Service) -> Option<i32> {
    let function = Function::connecting(service);
    match apply(cluster, Call { node, function }, None)?.1 {
        Action::Error(error) => connect_errno(error),
        _ => Some(libc::EAGAIN),
    }
}

/// The name of the error, if a fault applies to a call of the SDK.
pub(crate) fn sdk_error(cluster: &mut Cluster, call: Call) -> Option<&'static str> {
    match apply(cluster, call, None)?.1 {
        Action::SdkError(error) => Some(error),
        _ => None,
    }
}

impl SimDaemons {
    /// Handles a request, or applies a fault to it.
    pub(crate) fn receive_request(
        &mut self,
        conn: ConnId,
        bytes: &[u8],
    ) -> Result<(), DaemonError> {
        let now = self.cluster.now();
        let delay = self
            .retries
            .delay(conn, now)
            .or_else(|| self.charge_query(conn, bytes));
        // Requests of a connection stay in order.
        if let Some(at) = self.held.until(conn).or(delay.map(|delay| now + delay)) {
            self.held.delay(at, conn, bytes, false);
            self.cluster.wake_at(at);
            return Ok(());
        }
        self.apply_fault(conn, bytes)
    }

    /// Returns the delay of a request, if it is a query on a new connection, or of a program that
    /// keeps polling.
    fn charge_query(&mut self, conn: ConnId, bytes: &[u8]) -> Option<Duration> {
        let connection = self.connections.get(&conn)?;
        let is_free = connection.is_check || !self.retries.are_delayed;
        let function = Function::of_request(connection.service, bytes)?;
        if is_free || !function.is_query() {
            return None;
        }
        let now = self.cluster.now();
        // The id of the local node depends on no message.
        if now < connection.answers_from && !function.name.ends_with("_local_get") {
            return Some(connection.answers_from - now);
        }
        self.polling.charge(connection.node, now)
    }

    /// When the last delayed request is due.
    #[must_use]
    pub fn delayed_until(&self) -> Option<Duration> {
        self.held.delayed.last_key_value().map(|((at, _), _)| *at)
    }

    fn apply_fault(&mut self, conn: ConnId, bytes: &[u8]) -> Result<(), DaemonError> {
        let Some(connection) = self.connections.get(&conn).copied() else {
            return Ok(());
        };
        let Some(function) = Function::of_request(connection.service, bytes) else {
            return self.handle_or_queue(conn, bytes);
        };
        if connection.is_probe {
            return self.handle_or_queue(conn, bytes);
        }
        let node = connection.node;
        let (call, client) = (Call { node, function }, Some(connection.number));
        let Some((fault, action)) = apply(&mut self.cluster, call, client) else {
            return self.handle_or_queue(conn, bytes);
        };
        match action {
            Action::Error(error) => {
                if error == CsError::CS_ERR_TRY_AGAIN {
                    self.retries.refused(conn, self.cluster.now());
                }
                self.server.reply(conn, status(0, error));
            }
            Action::Delay(time) => {
                let at = self.cluster.now() + time;
                self.held.delay(at, conn, bytes, true);
                self.cluster.wake_at(at);
            }
            Action::DropRequest => self.close(conn),
            Action::DropReply => {
                self.server.hold_replies(conn, true);
                self.held.dropping.insert(conn);
                self.handle_or_queue(conn, bytes)?;
            }
            Action::Stall => {
                self.server.hold_replies(conn, true);
                self.held.stalled.insert(conn, fault);
                self.handle_or_queue(conn, bytes)?;
            }
            Action::Burst(times) => {
                self.burst(connection, times);
                self.handle_or_queue(conn, bytes)?;
            }
            Action::HoldEvents | Action::SdkError(_) => self.handle_or_queue(conn, bytes)?,
        }
        Ok(())
    }

    fn burst(&mut self, connection: Connection, times: u32) {
        let same_service = |other: &Connection| {
            other.node == connection.node && other.service == connection.service
        };
        let conns = self
            .connections
            .iter()
            .filter(|(_, other)| same_service(other));
        for conn in conns.map(|(conn, _)| *conn).collect::<Vec<_>>() {
            let last = self.held.last.get(&conn).cloned().unwrap_or_default();
            for event in std::iter::repeat_n(&last, times as usize).flatten() {
                self.server.event(conn, &event[..]);
            }
        }
    }

    /// Applies changed faults and handles delayed requests that are due. Must be called again until
    /// it returns false.
    pub(crate) fn apply_faults(&mut self) -> Result<bool, DaemonError> {
        let changes = self.cluster.faults.changes;
        if std::mem::replace(&mut self.held.changes, changes) != changes {
            for conn in self.connections.keys().copied().collect::<Vec<_>>() {
                self.hold_events_of(conn);
            }
            let over = |(_, fault): &(&ConnId, &usize)| !self.cluster.faults.is_on(**fault);
            let stalled = self.held.stalled.iter().filter(over);
            for conn in stalled.map(|(conn, _)| *conn).collect::<Vec<_>>() {
                self.held.stalled.remove(&conn);
                self.server.hold_replies(conn, false);
            }
        }
        for conn in self.held.dropping.clone() {
            if self.server.has_held_reply(conn) {
                self.close(conn);
            }
        }
        let due = self.held.delayed.first_entry();
        let Some(due) = due.filter(|next| next.key().0 <= self.cluster.now()) else {
            return Ok(false);
        };
        let (conn, bytes, applied) = due.remove();
        self.activity = true;
        match applied {
            true => self.handle_or_queue(conn, &bytes)?,
            false => self.apply_fault(conn, &bytes)?,
        }
        Ok(true)
    }

    /// Holds or releases a connection's events, as the faults require.
    pub(crate) fn hold_events_of(&mut self, conn: ConnId) {
        if let Some(Connection { node, service, .. }) = self.connections.get(&conn) {
            let hold = self.cluster.faults.holds_events(*node, *service);
            self.server.hold_events(conn, hold);
        }
    }

    fn close(&mut self, conn: ConnId) {
        self.activity = true;
        let unread = self.server.unread_events(conn);
        self.disconnected(conn, unread);
        self.server.close(conn);
    }
}
