//! The order in which members send: the token's path around a ring.
//!
//! As in corosync 3.1.7 (`totemsrp.c`, `sync.c`), the representative passes a new ring's first
//! token to its neighbour, so that the second node sends first and the representative last. The
//! last sender of a synchronization phase learns of its end while it holds the token, the others
//! later. The next phase therefore starts with that node, one node earlier than the one before.
//!
//! A node may learn of the end too late for its token. It then runs the phase when the token
//! reaches it again, after it has received the messages of the others. This delay is the only
//! random part of the order.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use quorate_random::Rng;

use crate::node::Node;

/// One in this many nodes learns of the end of a phase after the token has passed.
const LATE_ODDS: u64 = 16;

/// The position of a ring's token.
#[derive(Clone, Debug)]
pub(super) struct Token {
    members: Arc<[Node]>,
    /// The first sender of the next round, an index into the members.
    first: usize,
    /// The time at which this was known; the idle token keeps rotating afterwards.
    at: Duration,
}

impl Token {
    /// The token of a new ring.
    pub(super) fn new(members: Arc<[Node]>, at: Duration) -> Self {
        let first = 1 % members.len();
        Token { members, first, at }
    }

    pub(super) fn members(&self) -> &[Node] {
        &self.members
    }

    /// The members in the order in which the token reaches them in this round.
    pub(super) fn round(&self) -> Vec<Node> {
        let (before, after) = self.members.split_at(self.first);
        [after, before].concat()
    }

    /// The members that start a phase in the first round, in the second, and so on.
    pub(super) fn rounds_by_delay(&self, rng: &mut Rng) -> VecDeque<Vec<Node>> {
        let mut rounds = VecDeque::from([Vec::new()]);
        for (place, member) in self.round().into_iter().enumerate() {
            let mut late = 0;
            // The first member ended the last phase itself.
            while place > 0 && rng.one_in(LATE_ODDS) {
                late += 1;
            }
            rounds.resize(rounds.len().max(late + 1), Vec::new());
            rounds[late].push(member);
        }
        rounds
    }

    /// The member that sent last in a phase starts the next round.
    pub(super) fn hold(&mut self, last: Node, now: Duration) {
        self.first = self.members.binary_search(&last).unwrap_or(0);
        self.at = now;
    }

    /// Outside a synchronization, the next round starts behind the last sender.
    pub(super) fn pass(&mut self, last: Node, now: Duration) {
        self.hold(last, now);
        self.first = (self.first + 1) % self.members.len();
    }

    /// Moves through a phase that is not simulated: that of cmap or cfg before cpg's, and that of
    /// the quorum service before votequorum's.
    pub(super) fn skip_phase(&mut self, rng: &mut Rng) {
        if let Some(&last) = self.rounds_by_delay(rng).iter().flatten().next_back() {
            self.hold(last, self.at);
        }
    }

    /// Places the token of an idle ring at random.
    pub(super) fn place(&mut self, now: Duration, rng: &mut Rng) {
        if std::mem::replace(&mut self.at, now) != now {
            self.first = rng.below(self.members.len());
        }
    }
}
