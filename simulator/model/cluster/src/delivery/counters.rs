//! The counters of totem, which a node shows in cmap's map `stats`.

/// The counters of one node, since its corosync started.
#[derive(Clone, Copy, Debug, Default)]
pub struct Counters {
    /// The number of messages sent.
    pub sent: u64,
    /// The number of messages received from all members, including this node itself, as in
    /// corosync.
    pub received: u64,
    /// The number of tokens that this node has received while its ring was not idle.
    pub tokens: u64,
    /// How often the token was lost before this node entered a new ring.
    pub tokens_lost: u64,
    /// How often this node has waited for a lost member until the consensus timeout.
    pub consensus_timeouts: u64,
    /// The number of rings entered.
    pub rings: u64,
    /// The number of rings in which this node was the representative, which sends the first token.
    pub rings_as_representative: u64,
}
