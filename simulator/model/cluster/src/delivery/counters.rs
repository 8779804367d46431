//! The counters of totem, which a node shows in cmap's map `stats`.

/// What totem counts since a node's start.
#[derive(Clone, Copy, Debug, Default)]
pub struct Counters {
    pub sent: u64,
    /// Messages of all members, as in corosync.
    pub received: u64,
    /// Tokens received on rings that were not idle.
    pub tokens: u64,
    pub tokens_lost: u64,
    pub consensus_timeouts: u64,
    pub rings: u64,
    /// Rings whose first token this node sent.
    pub rings_as_representative: u64,
}
