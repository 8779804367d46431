//! The option `last_man_standing`, with which a cluster survives the loss of most nodes, if they
//! fail gradually.
//!
//! After a loss of nodes, the partition waits for `last_man_standing_window`. If it is still
//! quorate then, it stops expecting the votes of the lost nodes, which lowers quorum. With five
//! nodes:
//!
//! ```text
//! event               members  expected  quorum
//! all are running        5        5        3
//! two nodes fail         3        5        3
//! the window ends        3        3        2
//! another node fails     2        3        2     still quorate
//! ```

use crate::effect::{Effect, Timer};
use crate::engine::Engine;
use crate::node::Node;
use crate::quorum::QuorumChange;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct LastManStanding {
    pub(crate) on: bool,
    pub(crate) window_ms: u32,
    pub(crate) timer_armed: bool,
}

impl Engine {
    /// Starts or restarts the timer of `last_man_standing_window` for a new ring of `members`
    /// nodes. The lost nodes must already be marked as dead.
    ///
    /// The timer starts if nodes were lost (`nodes_left`) and the rest still reach quorum. It also
    /// starts if the tie breaker may keep the ring quorate.
    pub(crate) fn start_last_man_standing_window(&mut self, members: usize, nodes_left: bool) {
        if !self.last_man_standing.on {
            return;
        }
        let members = u64::try_from(members).unwrap_or(u64::MAX);
        let quorum = u64::from(self.quorum);
        let lowest_is_member = || {
            let lowest = self
                .last_majority
                .and_then(|ids| self.nodes.get(ids.lowest));
            lowest.is_some_and(Node::is_member)
        };
        let shrunk = members >= quorum && nodes_left;
        // As in corosync, this looks at the lowest node even if the tie breaker has another rule.
        let tied = members <= quorum && self.tie_breaker.is_on() && lowest_is_member();
        if shrunk || tied {
            self.last_man_standing.timer_armed = true;
            self.effects.push(Effect::SetTimer {
                timer: Timer::LastManStanding,
                after_ms: self.last_man_standing.window_ms,
            });
        }
    }

    /// Lowers the expected votes to the number of members, if the partition is still quorate when
    /// the window ends.
    pub(crate) fn last_man_standing_expired(&mut self) {
        // `take` disarms the timer, even if the partition is no longer quorate.
        if std::mem::take(&mut self.last_man_standing.timer_armed) && self.quorate {
            self.recalculate(QuorumChange::ExpectMembersOnly);
        }
    }

    /// Turns `last_man_standing` off until the node restarts. Also cancels its timer, so that the
    /// expected votes are not lowered for nodes that were just lost.
    pub(crate) fn disable_last_man_standing(&mut self) {
        self.last_man_standing.on = false;
        if std::mem::take(&mut self.last_man_standing.timer_armed) {
            self.effects
                .push(Effect::CancelTimer(Timer::LastManStanding));
        }
    }
}
