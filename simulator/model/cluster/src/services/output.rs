//! Defines what the simulated nodes report to the code that drives the cluster: replies and events
//! for clients, and the changes that the services cfg, cmap and quorum in `quorate-daemon` must
//! follow.

use std::sync::Arc;
use std::time::Duration;

use quorate_conf::{Keys, Value};
use quorate_engine::{ClientId, NodeId, Notification, Reply, RingId};

/// A reply, an event or a change of state that a simulated node reports through
/// [`Cluster::take_outputs`](crate::Cluster::take_outputs).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Output {
    /// The virtual time at which the node produced the output.
    pub at: Duration,
    pub node: NodeId,
    pub kind: OutputKind,
}

/// What a node reports in an [`Output`].
///
/// `Reply`, `Notify` and `Event` are addressed to one client. The other variants describe the node
/// itself. Only a [subscribed](crate::Cluster::subscribe) node reports those variants and `Event`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum OutputKind {
    /// The reply of votequorum to a client's request.
    Reply { client: ClientId, reply: Reply },
    /// A notification of votequorum for a client that tracks changes.
    Notify {
        client: ClientId,
        /// The value that the client has passed to `votequorum_trackstart`.
        context: u64,
        notification: Notification,
    },
    /// An event for a client of a service other than votequorum, such as a cpg message.
    Event {
        client: ClientId,
        /// The event, encoded as the client's library expects it.
        message: Vec<u8>,
    },
    /// The node has entered a new ring. This is reported before the members exchange their
    /// services' state, so the ring may break again before cpg or votequorum tells its clients.
    RingInstalled {
        members: Vec<NodeId>,
        /// The members that come from the same ring as this node: corosync's transitional ring.
        stayed: Vec<u32>,
    },
    /// Reports the members of a new ring, for libquorum's nodelist callback. It comes when
    /// corosync's quorum service has synchronized, which is before votequorum decides whether the
    /// ring is quorate.
    NodeList {
        ring: RingId,
        members: Vec<NodeId>,
        /// The members that come from the same ring as this node: corosync's transitional ring.
        stayed: Vec<u32>,
    },
    /// votequorum has decided whether the node is quorate. The quorum service passes the decision
    /// on to its clients.
    Quorum {
        ring: RingId,
        members: Vec<NodeId>,
        quorate: bool,
    },
    /// A cmap key of the configuration, or a key that the node maintains under `runtime`, was set
    /// or removed.
    Key {
        key: String,
        /// The key's new value, or `None` if the key was removed.
        value: Option<Value>,
    },
    /// The node has handled a request to reload its configuration.
    Reloaded {
        /// The number that [`reload`](crate::Cluster::reload) has returned for the request.
        number: u64,
        /// The node's cmap keys after the reload, or `None` if the node can't read the file.
        keys: Option<Arc<Keys>>,
        /// Whether the node now runs with the new corosync.conf.
        accepted: bool,
    },
    /// The timer has expired for which [`start_timer`](crate::Cluster::start_timer) returned this
    /// number.
    TimerExpired(u64),
    /// The node's corosync has started.
    Started,
    /// The node's corosync has stopped or was killed.
    Stopped,
    /// The node's corosync was paused (`true`) or resumed.
    Paused(bool),
}
