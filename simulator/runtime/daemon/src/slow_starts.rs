//! Lets a program that reconnects meet a corosync that is still starting.
//!
//! Between opening its sockets and its first synchronization, corosync refuses connections with
//! `CS_ERR_TRY_AGAIN`. In the simulation that takes about a millisecond, which a program that tries
//! once a second would hardly ever hit. So the seed lets some starts last until the first attempt.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_engine::NodeId;
use quorate_random::Rng;

/// A corosync that has run for this long accepts the first attempt too.
const LONGEST_START: Duration = Duration::from_secs(3);

const SLOW_START_ONE_IN: u64 = 2;

/// The nodes that will refuse the first connection after their start.
#[derive(Debug, Default)]
pub struct SlowStarts {
    is_enabled: bool,
    /// For each of these nodes, the virtual time at which its start ends at the latest.
    ends: BTreeMap<NodeId, Duration>,
}

impl SlowStarts {
    /// Lets the seed slow down the starts of corosync from now on.
    pub fn enable(&mut self) {
        self.is_enabled = true;
    }

    pub(crate) fn draw(&mut self, node: NodeId, now: Duration, rng: &mut Rng) {
        let is_slow = rng.one_in(SLOW_START_ONE_IN);
        if self.is_enabled && is_slow {
            self.ends.insert(node, now + LONGEST_START);
        }
    }

    pub(crate) fn is_starting(&self, node: NodeId, now: Duration) -> bool {
        self.ends.get(&node).is_some_and(|end| now < *end)
    }

    /// Completes a node's start, because somebody has tried to connect, or a program has waited
    /// for the node.
    pub fn end(&mut self, node: NodeId) {
        self.ends.remove(&node);
    }
}
