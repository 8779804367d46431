//! Defines the messages that the services of a ring's nodes exchange, and the phases in which they
//! synchronize.

use std::sync::Arc;

use quorate_conf::Keys;
use quorate_engine::NodeId;

use super::cpg::CpgMessage;

/// A message that a service multicasts through totem to all members of its node's ring.
#[derive(Clone, Debug)]
pub(crate) enum TotemMessage {
    VoteQuorum(quorate_engine::Message),
    /// A multicast, join or leave of a cpg client, with its number among the sending node's cpg
    /// messages.
    Cpg(CpgMessage, u64),
    /// The cpg leave of a process whose connection has closed, which can overtake its node's queued
    /// cpg messages. It may thus arrive before that process's join, and leave a dead process in the
    /// group.
    ///
    /// It is sent only with `Compat::dead_members`, to reproduce that bug of corosync. Unlike
    /// `Cpg`, it does not wait for a new ring to synchronize, and so has no serial number.
    CpgOvertakingLeave(CpgMessage),
    /// One entry of the list of cpg processes that a node sends while a new ring synchronizes.
    CpgSync(CpgMessage),
    /// Tells the other members the sender's `totem.config_version`, so that a starting node can
    /// find that its corosync.conf is outdated.
    ConfigVersion(u64),
    /// The sender has sent all its state for the current phase of a synchronization.
    Barrier,
    /// `corosync-cfgtool -R`: every node of the ring reloads corosync.conf, or refuses it.
    Reload {
        /// The id of this request. `OutputKind::Reloaded` repeats it, so that the requesting client
        /// can get its reply.
        number: u64,
        refusal: Option<Refusal>,
    },
    /// `corosync-cfgtool -k`: the named node exits at once.
    Kill {
        node: NodeId,
        reason: String,
    },
    /// `corosync-cfgtool -H`: the sender stops cleanly.
    ShutDown,
}

impl TotemMessage {
    /// Returns whether the message is an administrator's command through the cfg service.
    pub(crate) fn is_command(&self) -> bool {
        matches!(
            self,
            Self::Reload { .. } | Self::Kill { .. } | Self::ShutDown
        )
    }
}

/// The reason why corosync refuses to reload a corosync.conf.
#[derive(Clone, Debug)]
pub(crate) struct Refusal {
    pub(crate) error: String,
    /// The keys of the refused file, or `None` if the file cannot be read at all.
    pub(crate) keys: Option<Arc<Keys>>,
}

/// A phase of a new ring's synchronization, in which the members exchange the state of one service.
/// corosync has a phase for every service, but only these phases are simulated.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Phase {
    /// The first phase, in which the members of a real ring tell each other which services they
    /// run. The model uses it to exchange and compare `totem.config_version`.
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
