//! Injects a scenario's faults into the calls of clients, and holds all requests that are delayed.
//!
//! A fault applies to a request before the service sees it, or to the reply after the service has
//! sent it. So the services contain no code for faults.
//!
//! The queue of delayed requests also serves `retries` and `query_rate_limit`, which slow down busy
//! loops. A request that arrives while an earlier request of its connection is delayed waits behind
//! that request.
//!
//! A fault can return an error, delay the request, close the connection before or after the service
//! has handled it, withhold the reply (`stall`), withhold events, or repeat the last events
//! (`burst`). It acts only while the scenario has it switched on.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_engine::NodeId;
use quorate_ipc::Service;
use quorate_ipc::server::{ConnId, Sent};
use quorate_proto::cpg::MembershipReply;
use quorate_proto::{CsError, status};
use quorate_scenario::fault::{Action, Call, Function, connect_errno};
use quorate_scenario::log::LogEvent;

use crate::{Caller, Connection, DaemonError, SimDaemons};
use quorate_cluster::Cluster;

/// What the daemons must remember to inject faults, and the queue of delayed requests.
#[derive(Debug, Default)]
pub(crate) struct FaultInjector {
    /// The delayed requests, by the virtual time at which they are due and then by a serial number,
    /// which keeps requests with equal times in order.
    delayed: BTreeMap<(Duration, u64), DelayedRequest>,
    last_serial: u64,
    /// The connections whose replies a fault with `stall` withholds until it is switched off, each
    /// with that fault's index.
    stalled: BTreeMap<ConnId, usize>,
    /// The connections that a fault will close in place of sending their next reply.
    dropping: BTreeSet<ConnId>,
    /// The value of the cluster's `faults.changes` when the daemons last adjusted which replies and
    /// events they withhold. That counter rises whenever a fault is switched on or off.
    applied_changes: u64,
    /// The last event of each kind on each connection, which [`Action::Burst`] sends again.
    last_events: BTreeMap<ConnId, Vec<Vec<u8>>>,
}

#[derive(Debug)]
struct DelayedRequest {
    conn: ConnId,
    bytes: Vec<u8>,
    /// Whether the request goes straight to its service when it is due. If false, a rate limit or
    /// an earlier request has delayed it, and a fault can still hit it then.
    is_fault_applied: bool,
}

impl FaultInjector {
    pub(crate) fn disconnected(&mut self, conn: ConnId) {
        self.delayed.retain(|_, request| request.conn != conn);
        self.stalled.remove(&conn);
        self.dropping.remove(&conn);
        self.last_events.remove(&conn);
    }

    /// Keeps an event in place of the connection's previous event of the same kind, so that a
    /// `burst` can send it again.
    pub(crate) fn remember_event(&mut self, sent: &Sent) {
        let last = self.last_events.entry(sent.conn).or_default();
        // The first four bytes of an event are the id of its kind.
        last.retain(|other| other.first_chunk::<4>() != sent.bytes.first_chunk());
        last.push(sent.bytes.clone());
    }

    /// Removes and returns the delayed requests of a connection, in the order in which they are
    /// due.
    pub(crate) fn take_delayed(&mut self, conn: ConnId) -> Vec<Vec<u8>> {
        let all = self.delayed.iter();
        let own = all.filter(|(_, request)| request.conn == conn);
        let keys: Vec<_> = own.map(|(key, _)| *key).collect();
        let taken = keys.iter().filter_map(|key| self.delayed.remove(key));
        taken.map(|request| request.bytes).collect()
    }

    /// Returns the virtual time at which the last delayed request of a connection is due.
    fn last_due(&self, conn: ConnId) -> Option<Duration> {
        let mut latest_first = self.delayed.iter().rev();
        let ((at, _), _) = latest_first.find(|(_, request)| request.conn == conn)?;
        Some(*at)
    }

    fn delay(&mut self, at: Duration, conn: ConnId, bytes: &[u8], is_fault_applied: bool) {
        self.last_serial += 1;
        let request = DelayedRequest {
            conn,
            bytes: bytes.to_vec(),
            is_fault_applied,
        };
        self.delayed.insert((at, self.last_serial), request);
    }
}

impl Connection {
    /// Returns whether faults and `on_call` steps ignore the calls on this connection.
    pub(crate) fn escapes_faults(&self) -> bool {
        self.is_probe || self.caller == Caller::Invariant
    }
}

/// Returns the index and the action of the fault that hits this call, and logs the hit under the
/// connection number `client`. Also counts the call, because a fault may apply only to certain
/// calls in a series.
fn find_fault(cluster: &mut Cluster, call: Call, client: Option<u64>) -> Option<(usize, Action)> {
    let (fault, action) = cluster.faults.apply(&call)?;
    let text = format!("{} {action}", call.function.name);
    cluster.record_on(call.node, LogEvent::Fault { client, text });
    Some((fault, action))
}

/// Returns the errno with which a node refuses a new connection, if a fault applies to the attempt.
pub(crate) fn connect_error(cluster: &mut Cluster, node: NodeId, service: Service) -> Option<i32> {
    let function = Function::connecting(service);
    match find_fault(cluster, Call { node, function }, None)?.1 {
        Action::Error(error) => connect_errno(error),
        // Any other fault makes the client try again.
        _ => Some(libc::EAGAIN),
    }
}

/// Returns the name of the error that a call of libncssdk must return, if a fault applies to the
/// call.
pub(crate) fn sdk_error(cluster: &mut Cluster, call: Call) -> Option<&'static str> {
    match find_fault(cluster, call, None)?.1 {
        Action::SdkError(error) => Some(error),
        _ => None,
    }
}

impl SimDaemons {
    /// Handles a request that has just arrived. Delays it if the client is in a busy loop, or if an
    /// earlier request of the connection is still delayed. Otherwise applies any fault, and passes
    /// the request on.
    pub(crate) fn receive_request(
        &mut self,
        conn: ConnId,
        bytes: &[u8],
    ) -> Result<(), DaemonError> {
        let now = self.cluster.now();
        // Slow down a busy loop of retries, or else one of queries.
        let delay = if self.is_count_of_join(conn, bytes) {
            None
        } else {
            let retry = self.retries.delay(conn, now);
            retry.or_else(|| self.charge_query(conn, bytes))
        };
        let own_time = delay.map(|delay| now + delay);
        // Requests of a connection stay in order.
        if let Some(at) = self.injector.last_due(conn).or(own_time) {
            self.injector.delay(at, conn, bytes, false);
            self.cluster.wake_at(at);
            return Ok(());
        }
        self.apply_fault(conn, bytes)
    }

    /// Counts a query (a request that only reads state) towards its node's rate limit. Returns a
    /// delay if the node is over the limit, or if the connection is too new to get answers. The
    /// queries of checks and properties are free.
    fn charge_query(&mut self, conn: ConnId, bytes: &[u8]) -> Option<Duration> {
        let connection = self.connections.get(&conn)?;
        let is_free = connection.caller != Caller::Program || !self.retries.are_delayed;
        let function = Function::of_request(connection.service, bytes)?;
        if is_free || !function.is_query() {
            return None;
        }
        let now = self.cluster.now();
        // The id of the local node depends on no message.
        if now < connection.answers_from && !function.name.ends_with("_local_get") {
            return Some(connection.answers_from - now);
        }
        self.query_limit.charge(connection.node, now)
    }

    /// Returns the virtual time at which the last of all delayed requests is due.
    #[must_use]
    pub fn delayed_until(&self) -> Option<Duration> {
        let ((at, _), _) = self.injector.delayed.last_key_value()?;
        Some(*at)
    }

    /// Applies the fault that hits a request, if any. Passes the request to its service, unless the
    /// fault fails, delays or drops it.
    fn apply_fault(&mut self, conn: ConnId, bytes: &[u8]) -> Result<(), DaemonError> {
        let Some(connection) = self.connections.get(&conn).copied() else {
            return Ok(());
        };
        let Some(function) = Function::of_request(connection.service, bytes) else {
            return self.handle_or_queue(conn, bytes);
        };
        if connection.escapes_faults() {
            return self.handle_or_queue(conn, bytes);
        }
        let node = connection.node;
        let call = Call { node, function };
        let client = Some(connection.number);
        let Some((fault, action)) = find_fault(&mut self.cluster, call, client) else {
            return self.handle_in_order(conn, bytes);
        };
        match action {
            Action::Error(error) => {
                if error == CsError::CS_ERR_TRY_AGAIN {
                    self.retries.refused(conn, self.cluster.now());
                }
                match function.name {
                    "cpg_membership_get" => self.server.reply(conn, MembershipReply::error(error)),
                    _ => self.server.reply(conn, status(0, error)),
                }
            }
            Action::Delay(time) => {
                let earlier = self.injector.last_due(conn).unwrap_or_default();
                let at = earlier.max(self.cluster.now() + time);
                self.injector.delay(at, conn, bytes, true);
                self.cluster.wake_at(at);
            }
            Action::DropRequest => self.close(conn),
            Action::DropReply => {
                // `advance_faults` closes the connection once the service has replied.
                self.server.hold_replies(conn, true);
                self.injector.dropping.insert(conn);
                self.handle_or_queue(conn, bytes)?;
            }
            Action::Stall => {
                self.server.hold_replies(conn, true);
                self.injector.stalled.insert(conn, fault);
                self.handle_or_queue(conn, bytes)?;
            }
            Action::Burst(times) => {
                self.burst(connection, times);
                self.handle_in_order(conn, bytes)?;
            }
            Action::HoldEvents | Action::SdkError(_) => self.handle_or_queue(conn, bytes)?,
        }
        Ok(())
    }

    /// Passes a request on to its service, or queues it behind a delayed request of the same
    /// connection. Only a multicast can be that earlier request, since other calls wait for their
    /// reply.
    fn handle_in_order(&mut self, conn: ConnId, bytes: &[u8]) -> Result<(), DaemonError> {
        match self.injector.last_due(conn) {
            Some(at) if at > self.cluster.now() => self.injector.delay(at, conn, bytes, true),
            _ => self.handle_or_queue(conn, bytes)?,
        }
        Ok(())
    }

    /// Carries out a `burst`: sends every client of this connection's service and node its last
    /// event of each kind again, `times` times.
    fn burst(&mut self, connection: Connection, times: u32) {
        for (conn, other) in &self.connections {
            if other.node != connection.node || other.service != connection.service {
                continue;
            }
            let last = self.injector.last_events.get(conn);
            let last = last.map_or(&[][..], Vec::as_slice);
            for event in std::iter::repeat_n(last, times as usize).flatten() {
                self.server.event(*conn, &event[..]);
            }
        }
    }

    /// Withholds or releases replies and events for the faults that were switched on or off, and
    /// closes the connections whose reply a fault drops. Then handles at most one delayed request
    /// that is due. Returns whether it has handled a request; the caller must then call it again.
    pub(crate) fn advance_faults(&mut self) -> Result<bool, DaemonError> {
        // If a fault was switched on or off since the last call, update whose events are withheld,
        // and send the replies that are no longer withheld.
        let changes = self.cluster.faults.changes;
        if std::mem::replace(&mut self.injector.applied_changes, changes) != changes {
            for conn in self.connections.keys().copied().collect::<Vec<_>>() {
                self.hold_events_of(conn);
            }
            let over = |(_, fault): &(&ConnId, &usize)| !self.cluster.faults.is_on(**fault);
            let stalled = self.injector.stalled.iter().filter(over);
            for conn in stalled.map(|(conn, _)| *conn).collect::<Vec<_>>() {
                self.injector.stalled.remove(&conn);
                self.server.hold_replies(conn, false);
            }
        }
        // Close the connections whose reply is to be dropped, once the service has produced that
        // reply.
        for conn in self.injector.dropping.clone() {
            if self.server.has_held_reply(conn) {
                self.close(conn);
            }
        }
        // Handle the earliest delayed request if it is due. The first part of its key is its time.
        let due = self.injector.delayed.first_entry();
        let Some(due) = due.filter(|next| next.key().0 <= self.cluster.now()) else {
            return Ok(false);
        };
        let request = due.remove();
        self.activity = true;
        if request.is_fault_applied {
            self.handle_or_queue(request.conn, &request.bytes)?;
        } else {
            self.apply_fault(request.conn, &request.bytes)?;
        }
        Ok(true)
    }

    /// Withholds or releases a connection's events, according to the faults that are switched on.
    pub(crate) fn hold_events_of(&mut self, conn: ConnId) {
        if let Some(connection) = self.connections.get(&conn)
            && connection.caller != Caller::Invariant
        {
            let hold = self
                .cluster
                .faults
                .holds_events(connection.node, connection.service);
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
