//! The limit of what a node queues for a client, which corosync does not have.

use std::fmt;
use std::time::Duration;

use quorate_engine::NodeId;
use quorate_ipc::Service;
use quorate_ipc::server::{ConnId, Limits};

use crate::SimDaemons;

/// Maximum size of a connection's send queue in bytes: a few rounds of messages of a large group.
const SEND_QUEUE: usize = 64 << 20;

pub(crate) fn limits() -> Limits {
    Limits {
        queued_bytes: SEND_QUEUE,
        ..Limits::default()
    }
}

/// A node has closed a connection at the limit. What follows would not have happened on corosync.
#[derive(Clone, Copy, Debug)]
pub struct Overflow {
    node: NodeId,
    service: Service,
    at: Duration,
}

impl fmt::Display for Overflow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (node, service, at) = (self.node, self.service.name(), self.at);
        let (each, all) = (SEND_QUEUE >> 20, limits().queued_bytes_in_all >> 20);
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

    /// The first connection that was closed at the limit.
    #[must_use]
    pub fn overflow(&self) -> Option<Overflow> {
        self.overflow
    }
}
