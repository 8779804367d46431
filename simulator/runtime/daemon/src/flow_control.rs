//! Simulates corosync's flow control: a node reads no requests while it synchronizes or its send
//! queue is full.
//!
//! Flow control holds the connections that exist when it begins. On newer connections, corosync
//! answers the requests that need no message to other nodes, and refuses the others with
//! `CS_ERR_TRY_AGAIN`.
//!
//! Connections to votequorum are held only by a full queue, so that a quorum device can vote during
//! a synchronization.
//!
//! The queue of waiting requests also takes the requests that were already read when a node was
//! paused.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_engine::NodeId;
use quorate_ipc::Service;
use quorate_ipc::server::{ConnId, Server};
use quorate_scenario::fault::Function;

use quorate_cluster::Cluster;

/// The values that turn libqb's flow control on and off, in a word that the client reads from
/// shared memory. While it is `ON`, `cpg_mcast_joined` returns `CS_ERR_TRY_AGAIN` and all other
/// functions block.
const ON: u32 = 2;
const OFF: u32 = 0;

/// The connections for which flow control begins and ends together: those to one group of a node's
/// services.
type Scope = (NodeId, Services);

/// The two groups of a node's services, which have separate flow control.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Services {
    Others,
    VoteQuorum,
}

#[derive(Debug, Default)]
pub(crate) struct FlowControl {
    /// The open connections of each scope (a node and a group of its services). A scope without
    /// connections has no entry.
    connections: BTreeMap<Scope, BTreeSet<ConnId>>,
    /// The scopes in which flow control is in force.
    active: BTreeSet<Scope>,
    /// How often flow control has begun on a node that had clients of services other than
    /// votequorum.
    pub(crate) periods: u64,
    /// The connections that were open when flow control began, and whose requests wait until it
    /// ends.
    held: BTreeSet<ConnId>,
    /// The connections to paused nodes. Connections to votequorum are left out, because the model
    /// queues their requests itself.
    paused: BTreeSet<ConnId>,
    /// The requests that were sent before flow control or a pause began, and wait for its end, the
    /// oldest first.
    queued: VecDeque<(ConnId, Vec<u8>)>,
}

impl FlowControl {
    pub(crate) fn connected(
        &mut self,
        conn: ConnId,
        node: NodeId,
        service: Service,
        cluster: &Cluster,
    ) {
        let scope = match service {
            Service::VoteQuorum => (node, Services::VoteQuorum),
            _ => (node, Services::Others),
        };
        // `update` tracks only scopes with connections. Mark the scope as active here, or `update`
        // would hold this connection, although flow control began before it was opened.
        if !self.connections.contains_key(&scope) && is_flow_controlled(cluster, scope) {
            self.active.insert(scope);
            self.periods += u64::from(service != Service::VoteQuorum);
        }
        self.connections.entry(scope).or_default().insert(conn);
    }

    pub(crate) fn disconnected(&mut self, conn: ConnId, node: NodeId) {
        self.held.remove(&conn);
        self.paused.remove(&conn);
        for scope in [(node, Services::Others), (node, Services::VoteQuorum)] {
            if let Some(here) = self.connections.get_mut(&scope) {
                here.remove(&conn);
                if here.is_empty() {
                    self.connections.remove(&scope);
                }
            }
        }
    }

    /// Queues the request and returns true if flow control or a pause holds its connection.
    pub(crate) fn try_queue(&mut self, conn: ConnId, bytes: &[u8]) -> bool {
        let is_held = self.waits(conn);
        if is_held {
            self.queued.push_back((conn, bytes.to_vec()));
        }
        is_held
    }

    fn waits(&self, conn: ConnId) -> bool {
        self.held.contains(&conn) || self.paused.contains(&conn)
    }

    /// Records that a node is paused or runs again. During a pause, the requests that were already
    /// read from the node's sockets are queued.
    pub(crate) fn pause(&mut self, node: NodeId, is_paused: bool) {
        let connections = self.connections.get(&(node, Services::Others));
        for conn in connections.into_iter().flatten() {
            if is_paused {
                self.paused.insert(*conn);
            } else {
                self.paused.remove(conn);
            }
        }
    }

    /// Returns whether a request must be refused with `CS_ERR_TRY_AGAIN`: it needs a message to
    /// other nodes, and flow control is in force on its node. This concerns only connections that
    /// were opened during flow control, and so are not held.
    pub(crate) fn refuses(&self, node: NodeId, service: Service, bytes: &[u8]) -> bool {
        self.active.contains(&(node, Services::Others))
            && Function::of_request(service, bytes).is_some_and(Function::is_flow_controlled)
    }

    /// Removes and returns the oldest queued request of the connection `of`. If `of` is `None`,
    /// takes the oldest request that no longer has to wait.
    pub(crate) fn take_next(&mut self, of: Option<ConnId>) -> Option<(ConnId, Vec<u8>)> {
        let mut queued = self.queued.iter();
        let found = queued.position(|(conn, _)| match of {
            Some(this) => this == *conn,
            // Requests of closed connections are handled as well.
            None => !self.waits(*conn),
        });
        self.queued.remove(found?)
    }

    /// Switches flow control on and off as the model requires. Returns whether it has ended for any
    /// connection, which may wake a client.
    pub(crate) fn update(&mut self, server: &mut Server, cluster: &Cluster) -> bool {
        let mut has_ended = false;
        self.active
            .retain(|scope| self.connections.contains_key(scope));
        for (&scope @ (_, services), connections) in &self.connections {
            let is_flow_controlled = is_flow_controlled(cluster, scope);
            let changed = if is_flow_controlled {
                self.active.insert(scope)
            } else {
                self.active.remove(&scope)
            };
            if !changed {
                continue;
            }
            self.periods += u64::from(is_flow_controlled && services == Services::Others);
            for conn in connections {
                if is_flow_controlled {
                    self.held.insert(*conn);
                    server.set_flow_control(*conn, ON);
                } else if self.held.remove(conn) {
                    server.set_flow_control(*conn, OFF);
                    has_ended = true;
                }
            }
        }
        has_ended
    }

    pub(crate) fn held(&self) -> impl Iterator<Item = ConnId> {
        self.held.iter().copied()
    }
}

fn is_flow_controlled(cluster: &Cluster, (node, services): Scope) -> bool {
    match services {
        Services::VoteQuorum => cluster.has_full_queue(node),
        Services::Others => cluster.is_flow_controlled(node),
    }
}
