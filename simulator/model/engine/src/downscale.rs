//! The options `allow_downscale` and `expected_votes_tracking`.
//!
//! With `allow_downscale`, a node that stops cleanly announces that it is leaving, and the other
//! nodes lower their expected votes. With `expected_votes_tracking`, a node remembers the highest
//! expected votes that it has seen, so that it does not expect too few votes after a restart.
//!
//! Each option has a lower limit for expected votes, which corosync calls a *barrier*.

use crate::effect::{KeyValue, LogLevel};
use crate::engine::Engine;
use crate::node::NodeFlags;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Downscale {
    /// Whether `allow_downscale` is on.
    pub(crate) allowed: bool,
    /// The lower limit that `allow_downscale` puts on the votes from which quorum is calculated
    /// after a node's clean stop. It is the expected votes that were last configured, or set by an
    /// administrator.
    pub(crate) barrier: u32,
    /// Whether `expected_votes_tracking` is on, explicitly or through `allow_downscale`.
    pub(crate) tracking: bool,
    /// The highest expected votes that this node has seen while `expected_votes_tracking` was on.
    pub(crate) tracking_barrier: u32,
}

impl Downscale {
    /// Returns `nodes`, a number of members, but with `allow_downscale` at least `barrier`.
    ///
    /// Quorum is a majority of the result. So clean stops lower the expected votes, but do not
    /// lower quorum below its configured value (observed on corosync 3.1.7).
    pub(crate) fn at_least_barrier(&self, nodes: u32) -> u32 {
        if self.allowed {
            nodes.max(self.barrier)
        } else {
            nodes
        }
    }
}

impl Engine {
    /// Records the expected votes that were configured or set by an administrator, as the lower
    /// limit for `allow_downscale`.
    pub(crate) fn set_barrier(&mut self, expected_votes: u32) {
        self.downscale.barrier = expected_votes;
        // A client may have overwritten the key, so even an unchanged barrier is published again.
        self.rewrite_key("ev_barrier", KeyValue::U32(expected_votes));
    }

    pub(crate) fn raise_tracking_barrier(&mut self) {
        let expected_votes = self.nodes.local.expected_votes;
        if self.downscale.tracking && expected_votes > self.downscale.tracking_barrier {
            self.set_tracking_barrier(expected_votes);
        }
    }

    /// Records `barrier` as the highest expected votes seen. Corosync fails to save it for the
    /// node's next start (since 2.4.0; observed on 3.1.7).
    pub(crate) fn set_tracking_barrier(&mut self, barrier: u32) {
        self.downscale.tracking_barrier = barrier;
        self.set_key("ev_tracking_barrier", KeyValue::U32(barrier));
        let text = "the barrier of expected_votes_tracking could not be stored";
        self.log(LogLevel::Warning, text);
    }

    /// Announces the local node's clean stop if `allow_downscale` is on. Without that option, a
    /// clean stop looks like a crash to the other nodes.
    pub(crate) fn leave(&mut self) {
        if self.downscale.allowed {
            self.assign_local_flags(NodeFlags::LEAVING, true);
            self.multicast_local_info();
        }
    }
}
