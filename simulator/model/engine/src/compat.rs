//! Switches that reproduce corosync's known bugs and the behaviour of older versions.

/// Switches that make the simulation behave like corosync where corosync is unsafe or its versions
/// differ. All switches are off by default.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Compat {
    /// Truncates quorum to 8 bits. Three nodes with 200 votes each then have a quorum of 45 instead
    /// of 301, and every node is quorate on its own (observed on corosync 3.1.7).
    pub uint8_quorum: bool,
    /// Makes `expected_votes_tracking` forget the highest expected votes at a restart, because
    /// corosync never writes that value to disk. The value also replaces the configured expected
    /// votes, even `quorum.expected_votes`, although votequorum(5) calls it a minimum (since
    /// corosync 2.4.0; observed on 3.1.7).
    pub lost_tracking: bool,
    /// Makes vote arithmetic wrap modulo 2³² instead of saturating. Expected votes of 2³²-1 then
    /// give a quorum of 0.
    pub wrapping_votes: bool,
    /// Simulates votequorum before version 8.1 (corosync 3.1.x), in which a quorum device cannot
    /// attach extra info to its node. Requests for extra info return `CS_ERR_INVALID_PARAM`. No
    /// notification of extra info is sent, which client libraries of that version would report as a
    /// library error.
    pub no_extra_info: bool,
    /// Lets a process stay a member of its cpg group if the process ends while its node
    /// synchronizes (observed on corosync 3.1.7).
    pub dead_members: bool,
}

impl Compat {
    /// The behaviour of corosync 3.1.7, except for `dead_members`. That bug is left off because it
    /// fails every program that waits for all members of a group.
    pub const COROSYNC_3_1: Compat = Compat {
        uint8_quorum: true,
        lost_tracking: true,
        wrapping_votes: true,
        no_extra_info: true,
        dead_members: false,
    };
}
