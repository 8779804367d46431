//! `last_man_standing`: a quorate partition that lost nodes stops expecting their votes.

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
    /// Runs after the nodes that left are marked dead.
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
        let tied = members <= quorum && self.tie_breaker.is_on() && lowest_is_member();
        if shrunk || tied {
            self.last_man_standing.timer_armed = true;
            self.effects.push(Effect::SetTimer {
                timer: Timer::LastManStanding,
                after_ms: self.last_man_standing.window_ms,
            });
        }
    }

    pub(crate) fn last_man_standing_expired(&mut self) {
        if std::mem::take(&mut self.last_man_standing.timer_armed) && self.quorate {
            self.recalculate(QuorumChange::ExpectMembersOnly);
        }
    }

    pub(crate) fn disable_last_man_standing(&mut self) {
        self.last_man_standing.on = false;
        if std::mem::take(&mut self.last_man_standing.timer_armed) {
            self.effects
                .push(Effect::CancelTimer(Timer::LastManStanding));
        }
    }
}
