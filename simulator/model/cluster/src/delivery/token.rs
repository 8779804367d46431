//! Tracks the token's path around a ring, which decides the order in which the members send.
//!
//! The order matters, because votequorum's result after a merge can depend on whose message comes
//! first. The model follows corosync 3.1.7 (`totemsrp.c`, `sync.c`). The *representative*, which is
//! the lowest member, passes a new ring's first token to its neighbour. So the second node sends
//! first, and the representative last.
//!
//! The last sender of a synchronization phase learns of the phase's end while it holds the token,
//! and the other members learn of it later. The next phase therefore starts with that sender, one
//! node earlier than the previous phase. In the ring {1, 2, 3}:
//!
//! ```text
//! first phase    2 3 1
//! second phase   1 2 3
//! third phase    3 1 2
//! ```
//!
//! A node may learn of a phase's end only after the token has passed. It then starts the next phase
//! when the token reaches it again, after it has received the messages of the others. This delay is
//! the only random part of a synchronization's order.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use quorate_random::Rng;

use crate::node::Node;

/// The odds, one in this many, that a member starts a phase one round later, because it learns too
/// late that the previous phase has ended.
const LATE_ODDS: u64 = 16;

/// The position of a ring's token, which decides who sends first in the next round.
#[derive(Clone, Debug)]
pub(super) struct Token {
    members: Arc<[Node]>,
    /// The index in `members` of the member that sends first in the next round.
    first: usize,
    /// When `first` was last set. The position is reliable only at that instant, because the token
    /// of an idle ring keeps circling.
    at: Duration,
}

impl Token {
    /// Creates the token of a ring that has formed at the time `at`. The second of `members` sends
    /// first, because the representative creates the token and passes it on.
    pub(super) fn new(members: Arc<[Node]>, at: Duration) -> Self {
        let first = 1 % members.len();
        Token { members, first, at }
    }

    pub(super) fn members(&self) -> &[Node] {
        &self.members
    }

    /// Returns the members in the order in which the token reaches them in the next round.
    pub(super) fn round(&self) -> Vec<Node> {
        let (before, after) = self.members.split_at(self.first);
        [after, before].concat()
    }

    /// Chooses at random in which round each member starts the next phase. Returns the members for
    /// the first round, those for the second, and so on.
    pub(super) fn rounds_by_delay(&self, rng: &mut Rng) -> VecDeque<Vec<Node>> {
        let mut rounds = VecDeque::from([Vec::new()]);
        for (place, member) in self.round().into_iter().enumerate() {
            let mut late = 0;
            // The first member has ended the previous phase itself, so it cannot be late.
            while place > 0 && rng.one_in(LATE_ODDS) {
                late += 1;
            }
            rounds.resize(rounds.len().max(late + 1), Vec::new());
            rounds[late].push(member);
        }
        rounds
    }

    /// Leaves the token with `last`, the last sender of a phase, so that it sends first in the next
    /// round.
    pub(super) fn hold(&mut self, last: Node, now: Duration) {
        self.first = self.members.binary_search(&last).unwrap_or(0);
        self.at = now;
    }

    /// Makes the member after `last` the first sender of the next round. This is the normal rule
    /// once a ring has synchronized.
    pub(super) fn pass(&mut self, last: Node, now: Duration) {
        self.hold(last, now);
        self.first = (self.first + 1) % self.members.len();
    }

    /// Moves the token to the member that would hold it after a phase that the simulation leaves
    /// out.
    ///
    /// In a new ring, real corosync synchronizes cmap before cpg, and the quorum service before
    /// votequorum. Each shifts the order of senders for the next service, which the model must
    /// match.
    pub(super) fn skip_phase(&mut self, rng: &mut Rng) {
        if let Some(&last) = self.rounds_by_delay(rng).iter().flatten().next_back() {
            self.hold(last, self.at);
        }
    }

    /// Moves the token of an idle ring to a random member, because it has kept circling. The token
    /// stays where it is if no time has passed since its position was last set.
    pub(super) fn place(&mut self, now: Duration, rng: &mut Rng) {
        if std::mem::replace(&mut self.at, now) != now {
            self.first = rng.below(self.members.len());
        }
    }
}
