//! What the services of a ring's nodes exchange.

use std::sync::Arc;

use quorate_engine::NodeId;

use super::cpg;
use crate::config::Keys;

/// A message on a ring.
#[derive(Clone, Debug)]
pub(crate) enum Message {
    VoteQuorum(quorate_engine::Message),
    Cpg(cpg::Message),
    /// `corosync-cfgtool -R`: every node of the ring reloads corosync.conf, or refuses it.
    Reload {
        number: u64,
        refusal: Option<Refusal>,
    },
    /// `corosync-cfgtool -k`: a node exits at once.
    Kill {
        node: NodeId,
        reason: String,
    },
    /// `corosync-cfgtool -H`: the sender stops cleanly.
    ShutDown,
}

/// Why corosync refuses a file, and its keys if it can be read.
#[derive(Clone, Debug)]
pub(crate) struct Refusal {
    pub(crate) error: String,
    pub(crate) keys: Option<Arc<Keys>>,
}

/// What a node's services pass to totem.
#[derive(Clone, Debug)]
pub(crate) enum Outgoing {
    Multicast(Message),
    /// A message that waits for the end of a running synchronization.
    AfterSync(Message),
    /// The node has finished its part of a phase.
    Barrier,
}

/// The phases of a synchronization that are simulated. corosync has one for every service.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Phase {
    ServiceLists,
    Cpg,
    VoteQuorum,
}

impl Phase {
    pub(crate) fn next(self) -> Option<Phase> {
        match self {
            Phase::ServiceLists => Some(Phase::Cpg),
            Phase::Cpg => Some(Phase::VoteQuorum),
            Phase::VoteQuorum => None,
        }
    }
}
