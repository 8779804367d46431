//! What a node sends to its clients, and to the services that only answer clients.

use std::sync::Arc;
use std::time::Duration;

use quorate_conf::{Keys, Value};
use quorate_engine::{ClientId, NodeId, Notification, Reply, RingId};

/// An output of a node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Output {
    /// The virtual time.
    pub at: Duration,
    /// The node.
    pub node: NodeId,
    /// The content.
    pub kind: OutputKind,
}

/// What a node sends to its clients and services. The first three concern clients, the others are
/// sent for [subscribed](crate::Cluster::subscribe) nodes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum OutputKind {
    /// The reply to a request.
    Reply {
        /// The client.
        client: ClientId,
        /// The reply.
        reply: Reply,
    },
    /// A notification of votequorum.
    Notify {
        /// The client.
        client: ClientId,
        /// The context of its `trackstart`.
        context: u64,
        /// The notification.
        notification: Notification,
    },
    /// An event of a service other than votequorum.
    Event {
        /// The client.
        client: ClientId,
        /// The encoded message.
        message: Vec<u8>,
    },
    /// totem has installed a ring. The ring may break before any service reports it.
    RingInstalled {
        /// The ring's members.
        members: Vec<NodeId>,
        /// The members that come from the same ring as this node: corosync's transitional ring.
        stayed: Vec<u32>,
    },
    /// The quorum service has synchronized, which it does before votequorum.
    NodeList {
        /// The ring.
        ring: RingId,
        /// Its members.
        members: Vec<NodeId>,
        /// Those that come from the same ring as this node: corosync's transitional ring.
        stayed: Vec<u32>,
    },
    /// votequorum's decision, for clients of the quorum service.
    Quorum {
        /// The ring.
        ring: RingId,
        /// Its members.
        members: Vec<NodeId>,
        /// Whether they are quorate.
        quorate: bool,
    },
    /// A configuration key or a key of `runtime.votequorum` was set or removed.
    Key {
        /// Its name.
        key: String,
        /// Its value; `None` if it was removed.
        value: Option<Value>,
    },
    /// The node has reloaded its configuration.
    Reloaded {
        /// The number that [`reload`](crate::Cluster::reload) returned.
        number: u64,
        /// The node's keys, or `None` if it can't read the file.
        keys: Option<Arc<Keys>>,
        /// Whether it accepts the file.
        accepted: bool,
    },
    /// A timer of a service has expired; see [`start_timer`](crate::Cluster::start_timer).
    TimerExpired(u64),
    /// The node's corosync has started.
    Started,
    /// The node's corosync has stopped or was killed.
    Stopped,
    /// The node's corosync was paused (`true`) or resumed.
    Paused(bool),
}
