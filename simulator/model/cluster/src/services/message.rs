//! What the services of a ring's nodes exchange.

use std::sync::Arc;

use quorate_conf::Keys;
use quorate_engine::NodeId;

use super::cpg::CpgMessage;

/// A message on a ring.
#[derive(Clone, Debug)]
pub(crate) enum TotemMessage {
    VoteQuorum(quorate_engine::Message),
    /// A message for a client of cpg, with its number among those of its node.
    Cpg(CpgMessage, u64),
    /// The leave of a closed connection, with `Compat::dead_members`. It has no number, because it
    /// does not wait for the end of a synchronization and so overtakes its node's other messages.
    CpgOvertakingLeave(CpgMessage),
    /// A message of cpg's synchronization.
    CpgSync(CpgMessage),
    /// The sender's `totem.config_version`.
    ConfigVersion(u64),
    /// The sender has finished its part of a phase.
    Barrier,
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

impl TotemMessage {
    /// Whether it is one of cfg's.
    pub(crate) fn is_command(&self) -> bool {
        matches!(
            self,
            Self::Reload { .. } | Self::Kill { .. } | Self::ShutDown
        )
    }
}

/// Why corosync refuses a file, and its keys if it can be read.
#[derive(Clone, Debug)]
pub(crate) struct Refusal {
    pub(crate) error: String,
    pub(crate) keys: Option<Arc<Keys>>,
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
