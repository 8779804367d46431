//! Result codes, nodes, processes, keys and views.

/// The result code of a libncssdk function, such as `NCS_Lock`. \[DOC\] marks the codes that
/// Novell's guide names, \[OURS\] those that Quorate has added. The C ABI defines the numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Code {
    /// \[DOC\] `NCS_SUCCESS`.
    Success,
    /// \[DOC\] `NCS_FAILURE`: an error without a code of its own, for example that the cluster has
    /// not answered in time.
    Failure,
    /// \[DOC\] `NCS_BAD_PARAMETER`: the key has a wrong length, or the handle locks a key that it
    /// already holds or awaits, or unlocks a key that it does not hold.
    BadParameter,
    /// \[DOC\] `NCS_NOT_SUPPORTED`, for example a node id above 32.
    NotSupported,
    /// \[DOC\] `NCS_NO_RESOURCES`: there are too many lock requests or registered processes in the
    /// cluster, or this process lacks a resource such as a descriptor.
    NoResources,
    /// \[DOC\] `NCS_TRYLOCK_HELD`: `NCS_TryLock` has found the lock held.
    TryLockHeld,
    /// \[DOC\] `NCS_ALLOC_ERROR`: corosync or the kernel is out of memory.
    AllocError,
    /// \[DOC\] `NCS_UNKNOWN`. The library never returns it of its own accord.
    Unknown,
    /// \[OURS\] `NCS_NOT_MEMBER`: this node is not in the cluster now; register again later.
    NotMember,
    /// \[OURS\] `NCS_BAD_HANDLE`: the handle is not registered.
    BadHandle,
    /// \[OURS\] `NCS_TIMED_OUT`: `ncs_timed_lock` has not got the lock within its timeout.
    TimedOut,
}

/// \[DOC\] The most nodes a cluster may have.
pub const MAX_NODES: u32 = 32;

/// \[DOC\] The longest lock key, in bytes.
pub const MAX_KEY: usize = 32;

/// \[OURS\] The maximum number of held locks and waiting lock requests in the whole cluster. It
/// limits the size of the lock table, which is sent to each joining process. Further requests fail
/// with [`Code::NoResources`](crate::Code).
pub const MAX_LOCK_REQUESTS: usize = 65_536;

/// \[OURS\] Returns a node's bit in the SDK's node masks: `1 << (node - 1)`, or 0 if its id is not
/// between 1 and 32.
#[must_use]
pub fn node_bit(node: u32) -> u32 {
    if (1..=MAX_NODES).contains(&node) {
        1 << (node - 1)
    } else {
        0
    }
}

/// The node ids whose bits are set in `mask`, lowest first.
pub(crate) fn nodes_of(mask: u32) -> impl Iterator<Item = u32> {
    (1..=MAX_NODES).filter(move |node| mask & node_bit(*node) != 0)
}

/// \[OURS\] The identity of a process in a CPG group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Address {
    /// corosync's node id.
    pub node: u32,
    /// The number that the process has given CPG in place of its process id: see
    /// [`process_number`](crate::process_number).
    pub pid: u32,
}

/// \[OURS\] Why a process has joined or left a CPG group, as in corosync's `CPG_REASON_` constants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Reason {
    Join,
    Leave,
    /// The process's node has left the ring.
    NodeDown,
    /// The process's node has joined the ring, and the process was already in the group on that
    /// node, as when a partition heals.
    NodeUp,
    /// The process ended, or its connection was closed.
    ProcDown,
}

impl Reason {
    /// Returns whether a whole node has joined or left. The other reasons concern one process, and
    /// are delivered in order with the group's messages.
    pub(crate) fn is_of_ring(self) -> bool {
        matches!(self, Self::NodeDown | Self::NodeUp)
    }
}

/// The error for a number that is none of the `CPG_REASON_` constants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{0} is not a reason of a CPG configuration change")]
pub struct UnknownReason(pub u32);

impl TryFrom<u32> for Reason {
    type Error = UnknownReason;

    fn try_from(value: u32) -> Result<Self, UnknownReason> {
        Ok(match value {
            1 => Self::Join,
            2 => Self::Leave,
            3 => Self::NodeDown,
            4 => Self::NodeUp,
            5 => Self::ProcDown,
            other => return Err(UnknownReason(other)),
        })
    }
}

/// \[DOC\] A lock's name: 1 to 32 bytes with an explicit length, any bytes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct Key {
    // Unused bytes are zero, so that the derived order and equality are right.
    bytes: [u8; MAX_KEY],
    len: u8,
}

impl Key {
    /// Copies a lock's name into a key. Returns `None` if `name` is empty or longer than
    /// [`MAX_KEY`].
    pub(crate) fn new(name: &[u8]) -> Option<Self> {
        let len = u8::try_from(name.len()).ok()?;
        let mut bytes = [0; MAX_KEY];
        bytes.get_mut(..name.len())?.copy_from_slice(name);
        (len > 0).then_some(Self { bytes, len })
    }

    pub(crate) fn as_bytes(&self) -> &[u8] {
        &self.bytes[..usize::from(self.len)]
    }
}

impl std::fmt::Debug for Key {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Key({})", self.as_bytes().escape_ascii())
    }
}

/// The owner of a lock or request: one handle of one process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct Owner {
    pub(crate) process: Address,
    pub(crate) handle: u32,
}

/// An operation on a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum LockCall {
    /// Wait until the lock is free, and take it.
    Lock,
    /// Take the lock if it is free.
    TryLock,
    /// Release the lock.
    Unlock,
}

/// \[DOC\] The cluster as an epoch callback reports it. In the masks, bit 0 stands for node 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct View {
    /// \[DOC\] The view's serial number, which rises by one for each node that joins or leaves.
    pub epoch: u32,
    /// \[DOC\] The mask of the nodes in the cluster; 0 if this node is leaving the cluster.
    pub members: u32,
    /// \[DOC\] The mask of the nodes that have failed since the last callback.
    pub failed: u32,
    /// \[DOC\] A mask with only the bit of the master, the node that all members agree on as their
    /// leader.
    pub master: u32,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_1_to_32_have_bits() {
        assert_eq!(node_bit(0), 0);
        assert_eq!(node_bit(1), 1);
        assert_eq!(node_bit(32), 1 << 31);
        assert_eq!(node_bit(33), 0);
        assert_eq!(nodes_of(0x8000_0005).collect::<Vec<_>>(), [1, 3, 32]);
    }

    #[test]
    fn keys_have_1_to_32_bytes() {
        assert_eq!(Key::new(b""), None);
        assert_eq!(Key::new(&[7; 33]), None);
        assert_eq!(Key::new(&[7; 300]), None);
        assert_eq!(Key::new(&[7; 32]).unwrap().as_bytes(), [7; 32]);
        assert_ne!(Key::new(b"a"), Key::new(b"a\0"));
    }

    #[test]
    fn reasons_equal_cpg_constants() {
        let all = [
            Reason::Join,
            Reason::Leave,
            Reason::NodeDown,
            Reason::NodeUp,
            Reason::ProcDown,
        ];
        for (number, reason) in (1..).zip(all) {
            assert_eq!(Reason::try_from(number), Ok(reason));
        }
        assert_eq!(Reason::try_from(0), Err(UnknownReason(0)));
        assert_eq!(Reason::try_from(6), Err(UnknownReason(6)));
    }
}
