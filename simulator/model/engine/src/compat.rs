//! Switches that add to the behaviour of corosync 3.1.

/// What the simulation does beyond corosync 3.1.7's everyday behaviour, which is the default.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Compat {
    /// Simulates votequorum 8.1 of corosync 3.2, in which a quorum device can attach
    /// extra info to its node. Older client libraries report its notification as a library error.
    pub has_extra_info: bool,
    /// Lets a process stay a member of its cpg group if the process ends while its node
    /// synchronizes (observed on corosync 3.1.7). That bug is off by default, because it fails
    /// every program that waits for all members of a group.
    pub dead_members: bool,
}
