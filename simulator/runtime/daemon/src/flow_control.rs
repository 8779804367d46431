//! Flow control: corosync reads no requests while its node synchronizes or its send queue is full.
//!
//! This concerns the connections that exist when flow control begins. Only a full queue stops those to votequorum, so that a
//! quorum device can vote during a synchronization. On newer connections, corosync answers the requests that need no message to other nodes, and the others
//! with `CS_ERR_TRY_AGAIN`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_engine::NodeId;
use quorate_ipc::Service;
use quorate_ipc::server::{ConnId, Server};
use quorate_scenario::fault::Function;

use quorate_cluster::Cluster;

/// libqb's values. While flow control is on, `cpg_mcast_joined` returns `CS_ERR_TRY_AGAIN` and
/// all other functions block.
const ON: u32 = 2;
const OFF: u32 = 0;

/// The connections that have flow control together: a node, and whether they are those to votequorum.
type Scope = (NodeId, bool);

/// Flow control of all nodes, and requests that it delays.
#[derive(Debug, Default)]
pub(crate) struct FlowControl {
    connections: BTreeMap<Scope, BTreeSet<ConnId>>,
    active: BTreeSet<Scope>,
    /// How often it began on a node with clients.
    pub(crate) periods: u64,
    /// The connections whose requests wait.
    held: BTreeSet<ConnId>,
    /// The connections of paused nodes.
    paused: BTreeSet<ConnId>,
    /// Requests that were received before flow control was on, or before a pause.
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
        let scope = (node, service == Service::VoteQuorum);
        // Flow control is only tracked where there are connections, but has begun before this one.
        if !self.connections.contains_key(&scope) && is_flow_controlled(cluster, scope) {
            self.active.insert(scope);
            self.periods += u64::from(service != Service::VoteQuorum);
        }
        self.connections.entry(scope).or_default().insert(conn);
    }

    pub(crate) fn disconnected(&mut self, conn: ConnId, node: NodeId) {
        self.held.remove(&conn);
        self.paused.remove(&conn);
        for scope in [(node, false), (node, true)] {
            if let Some(here) = self.connections.get_mut(&scope) {
                here.remove(&conn);
                if here.is_empty() {
                    self.connections.remove(&scope);
                }
            }
        }
    }

    /// Queues the request if flow control is on or its node is paused; false if it can be handled now.
    pub(crate) fn queue(&mut self, conn: ConnId, bytes: &[u8]) -> bool {
        let is_held = self.waits(conn);
        if is_held {
            self.queued.push_back((conn, bytes.to_vec()));
        }
        is_held
    }

    fn waits(&self, conn: ConnId) -> bool {
        self.held.contains(&conn) || self.paused.contains(&conn)
    }

    /// Makes the requests of a node wait that have been read already, or ends that.
    pub(crate) fn pause(&mut self, node: NodeId, is_paused: bool) {
        // votequorum keeps its own.
        for conn in self.connections.get(&(node, false)).into_iter().flatten() {
            match is_paused {
                true => self.paused.insert(*conn),
                false => self.paused.remove(conn),
            };
        }
    }

    /// Whether a request on a connection that is not held has to be repeated later.
    pub(crate) fn refuses(&self, node: NodeId, service: Service, bytes: &[u8]) -> bool {
        self.active.contains(&(node, false))
            && Function::of_request(service, bytes).is_some_and(Function::is_flow_controlled)
    }

    /// Takes the next queued request of a connection, or without one of any whose flow control is
    /// off.
    pub(crate) fn take_next(&mut self, of: Option<ConnId>) -> Option<(ConnId, Vec<u8>)> {
        let mut queued = self.queued.iter();
        let found = queued.position(|(conn, _)| match of {
            Some(this) => this == *conn,
            // Requests of closed connections are handled as well.
            None => !self.waits(*conn),
        });
        self.queued.remove(found?)
    }

    /// Switches flow control on and off, as each node requires. Returns whether it has switched any off.
    pub(crate) fn update(&mut self, server: &mut Server, cluster: &Cluster) -> bool {
        let mut has_ended = false;
        self.active
            .retain(|scope| self.connections.contains_key(scope));
        for (&scope @ (_, is_votequorum), connections) in &self.connections {
            let is_flow_controlled = is_flow_controlled(cluster, scope);
            let changed = if is_flow_controlled {
                self.active.insert(scope)
            } else {
                self.active.remove(&scope)
            };
            if !changed {
                continue;
            }
            self.periods += u64::from(is_flow_controlled && !is_votequorum);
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

    /// The connections whose flow control is on.
    pub(crate) fn held(&self) -> impl Iterator<Item = ConnId> {
        self.held.iter().copied()
    }
}

fn is_flow_controlled(cluster: &Cluster, (node, is_votequorum): Scope) -> bool {
    if is_votequorum {
        cluster.has_full_queue(node)
    } else {
        cluster.is_flow_controlled(node)
    }
}
