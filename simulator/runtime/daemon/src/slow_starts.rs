//! Lets a program that reconnects meet a corosync that is still starting.
//!
//! Between opening its sockets and its first synchronization, corosync refuses connections with
//! `CS_ERR_TRY_AGAIN`. In the simulation that phase takes about a millisecond, which a program that
//! tries once a second would hardly ever hit. So the seed makes some starts *slow*: they last until
//! the first attempt to connect, which is refused.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_engine::NodeId;
use quorate_random::Rng;

/// The virtual time after which a slow start ends even if no program has tried to connect.
const LONGEST_START: Duration = Duration::from_secs(3);

const SLOW_START_ONE_IN: u64 = 2;

/// The nodes that will refuse the first connection after their start.
#[derive(Debug, Default)]
pub struct SlowStarts {
    is_enabled: bool,
    /// The nodes in a slow start, each with the virtual time at which that start ends at the
    /// latest.
    ends: BTreeMap<NodeId, Duration>,
}

impl SlowStarts {
    pub fn enable(&mut self) {
        self.is_enabled = true;
    }

    /// Decides at random whether a node's start at `now` is slow. Draws a random number even while
    /// slow starts are disabled, so that enabling them does not shift later draws.
    pub(crate) fn draw(&mut self, node: NodeId, now: Duration, rng: &mut Rng) {
        let is_slow = rng.one_in(SLOW_START_ONE_IN);
        if self.is_enabled && is_slow {
            self.ends.insert(node, now + LONGEST_START);
        }
    }

    /// Returns whether a node is in a slow start.
    pub(crate) fn is_starting(&self, node: NodeId, now: Duration) -> bool {
        self.ends.get(&node).is_some_and(|end| now < *end)
    }

    /// Ends a node's slow start, because a client has tried to connect, or a program has waited for
    /// the node.
    pub fn end(&mut self, node: NodeId) {
        self.ends.remove(&node);
    }
}
