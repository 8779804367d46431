//! Limits the events that a node queues for a client that does not read them.
//!
//! Corosync's send queues have no limit. The simulation limits them to protect the machine's
//! memory, and closes a connection that exceeds the limit. The rest of such a run no longer shows
//! what corosync would do, so the overflow is recorded for the user.

use std::fmt;
use std::time::Duration;

use quorate_engine::NodeId;
use quorate_ipc::Service;
use quorate_ipc::server::{ConnId, Limits};

use crate::SimDaemons;

/// The maximum size of a connection's send queue in bytes. It is enough for a few rounds of
/// messages in a large group.
const SEND_QUEUE: usize = 64 << 20;

pub(crate) fn limits() -> Limits {
    Limits {
        queued_bytes: SEND_QUEUE,
        ..Limits::default()
    }
}

/// The record that a node has closed a connection because its send queue reached the limit.
#[derive(Clone, Copy, Debug)]
pub struct Overflow {
    node: NodeId,
    service: Service,
    at: Duration,
}

impl fmt::Display for Overflow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, service, at } = self;
        let service = service.name();
        let each = SEND_QUEUE >> 20;
        let all = limits().queued_bytes_in_all >> 20;
        write!(
            f,
            "node {node} closed a connection to {service} at {at:?}, because its program was too far behind: the simulation \
             queues {each} MiB for a connection and {all} MiB in all. Corosync has no such limit; use --real, or hold the \
             program up for less time (in a search: --operations without sigstop and late_reader)"
        )
    }
}

impl SimDaemons {
    pub(crate) fn note_overflow(&mut self, conn: ConnId) {
        let first = self.connections.get(&conn).map(|connection| Overflow {
            node: connection.node,
            service: connection.service,
            at: self.cluster.now(),
        });
        self.overflow = self.overflow.or(first);
    }

    /// Returns the first connection that a node has closed because its client left too many events
    /// unread.
    #[must_use]
    pub fn overflow(&self) -> Option<Overflow> {
        self.overflow
    }
}
