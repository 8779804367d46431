//! What the Pacemakers of two nodes record, as far as libncssdk asks for it.
//!
//! An administrator's `corosync-quorumtool -e 1` has the same effect as a fencing.

use quorate_ncs::Record;

/// The number in a state is the node whose Pacemaker has left the other.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(crate) enum Pacemaker {
    #[default]
    Joined,
    Stopped(u32),
    /// It has started again behind a split, and so records the other node as down without a reason.
    Restarted(u32),
    Fenced(u32),
    /// The fenced node has been in a ring with the other again, so that fencing proves nothing.
    Returned(u32),
}

impl Pacemaker {
    pub(crate) fn record(self, node: u32) -> Record {
        match self {
            Self::Joined => Record::Member,
            Self::Restarted(own) if own == node => Record::Stranger,
            Self::Stopped(own) | Self::Fenced(own) | Self::Returned(own) if own == node => {
                Record::Unavailable
            }
            Self::Stopped(_) | Self::Restarted(_) | Self::Fenced(_) => Record::Down,
            Self::Returned(_) => Record::Stranger,
        }
    }

    /// Whether a program on `node` can have asked since before the start of its Pacemaker. A start
    /// takes so long that every running program has been evicted by then.
    pub(crate) fn is_watched(self, node: u32) -> bool {
        self != Self::Restarted(node)
    }

    /// The node whose Pacemaker has to join the other.
    pub(crate) fn outsider(self) -> Option<u32> {
        match self {
            Self::Joined => None,
            Self::Stopped(node)
            | Self::Restarted(node)
            | Self::Fenced(node)
            | Self::Returned(node) => Some(node),
        }
    }
}
