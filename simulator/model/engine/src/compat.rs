//! Unsafe or version-dependent behaviour of corosync that can be turned on.

/// Behaviour of corosync that is off by default because it is unsafe or depends on the version.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Compat {
    /// Truncates quorum to 8 bits: three nodes with 200 votes each have a quorum of 45, and every
    /// node is quorate on its own (observed on corosync 3.1.7).
    pub uint8_quorum: bool,
    /// `expected_votes_tracking` does not survive a restart: the barrier never reaches the disk.
    /// The barrier also replaces the configured expected votes, even `quorum.expected_votes`,
    /// while votequorum(5) calls it a minimum (since corosync 2.4.0; observed on 3.1.7).
    pub lost_tracking: bool,
    /// Vote arithmetic wraps modulo 2³² instead of saturating: expected votes of 2³²-1 give a
    /// quorum of 0.
    pub wrapping_votes: bool,
    /// votequorum before 8.1 (corosync 3.1.x), without qdevice extra info: requests for it return
    /// `CS_ERR_INVALID_PARAM`, and no notification is sent. Client
    /// libraries of that version report such a notification as a library error.
    pub no_extra_info: bool,
    /// A process that ends while its node synchronizes can stay in its cpg group (observed on
    /// corosync 3.1.7).
    pub dead_members: bool,
}

impl Compat {
    /// The behaviour of corosync 3.1.7, except for its dead members: those fail every program that
    /// waits for all members of a group.
    pub const COROSYNC_3_1: Compat = Compat {
        uint8_quorum: true,
        lost_tracking: true,
        wrapping_votes: true,
        no_extra_info: true,
        dead_members: false,
    };
}
