//! Builds the total order of a ring from its members' messages and its synchronization phases.
//!
//! A new ring *synchronizes* before it carries the messages of clients (`sync.c`). First all nodes
//! exchange their lists of services. Then each service has a [`Phase`], in which every node sends
//! that service's state, followed by a *barrier* message. The last barrier activates the service on
//! all nodes, and starts the next phase.
//!
//! [`TotalOrder`] counts the barriers. It replaces them by entries that tell the members when to
//! start and to end each phase.
//!
//! For example, cpg's phase in the ring {1, 2} gives these entries:
//!
//! ```text
//! the token is at  which sends             entries
//!                                          Start(Cpg, 2), Start(Cpg, 1)
//! node 2           its processes, barrier  Message(2, ..)
//! node 1           its processes, barrier  Message(1, ..), End(Cpg, 1), Start(VoteQuorum, 2), ..
//! ```
//!
//! The order of senders is random, unless a real cluster's ring is replayed. Its *recording* then
//! says in which order the members started votequorum's phase and sent their votes.

use std::collections::VecDeque;
use std::time::Duration;

use quorate_random::Rng;

use super::token::Token;
use crate::membership::{RecordedRing, Ring};
use crate::node::Node;
use crate::services::{Phase, TotemMessage};

/// One element of the sequence that all members of a ring process in the same order.
#[derive(Clone, Debug)]
pub(super) enum OrderEntry {
    /// A multicast message with its sender.
    Message(Node, TotemMessage),
    /// Tells one member to multicast its state for the phase, such as its cpg processes or its
    /// votes.
    Start(Phase, Node),
    /// Tells every member to activate the phase's service. The node is the sender of the last
    /// barrier.
    End(Phase, Node),
}

/// Decides in which order the members of one ring send, and tracks the ring's synchronization.
#[derive(Clone, Debug)]
pub(super) struct TotalOrder {
    token: Token,
    /// The current phase of the synchronization, or `None` once the synchronization is complete.
    phase: Option<Phase>,
    /// How many barriers of the current phase are still missing.
    awaited: usize,
    /// The members that have yet to start the current phase. The first list starts during the next
    /// round, the second list a round later, and so on.
    late: VecDeque<Vec<Node>>,
    /// The real cluster's ring that this ring repeats, if any.
    recorded: Option<RecordedRing>,
    /// How many of the recorded `senders` have sent so far.
    turns_taken: usize,
}

impl TotalOrder {
    pub(super) fn new(ring: &Ring, recorded: Option<RecordedRing>, now: Duration) -> Self {
        TotalOrder {
            token: Token::new(ring.members.clone(), now),
            phase: Some(Phase::ServiceLists),
            awaited: ring.members.len(),
            late: VecDeque::new(),
            recorded,
            turns_taken: 0,
        }
    }

    pub(super) fn is_synchronized(&self) -> bool {
        self.phase.is_none()
    }

    /// Returns whether this ring is still synchronizing, and its recording says that the real ring
    /// completed the synchronization.
    pub(super) fn will_synchronize(&self) -> bool {
        self.phase.is_some() && self.recorded.as_ref().is_some_and(|ring| ring.synchronized)
    }

    /// Returns whether the synchronization needs another round, even if no message is queued. It
    /// does while a member has yet to start the phase, or a recorded sender has yet to send.
    pub(super) fn awaits_token(&self) -> bool {
        !self.late.is_empty() || self.recorded_sender().is_some()
    }

    /// Places the token at random when an idle ring has messages again, because the token has kept
    /// circling meanwhile. During a synchronization, the token's position is known.
    pub(super) fn wake(&mut self, now: Duration, rng: &mut Rng) {
        if self.is_synchronized() {
            self.token.place(now, rng);
        }
    }

    /// Runs a round, and returns its entries. `take` removes and returns the messages that a member
    /// sends when it gets the token.
    pub(super) fn round(
        &mut self,
        now: Duration,
        rng: &mut Rng,
        mut take: impl FnMut(Node) -> Vec<TotemMessage>,
    ) -> Vec<OrderEntry> {
        let late = self.late.pop_front().unwrap_or_default();
        // While a recorded order is repeated, a round consists of only the next recorded sender.
        let recorded = self.recorded_sender();
        let senders = recorded.map_or_else(|| self.token.round(), |sender| vec![sender]);
        let mut entries = Vec::new();
        for from in senders {
            entries.extend(self.send(from, take(from), now, rng));
            // A late member starts the phase only now, after the token has passed it.
            if late.contains(&from) {
                entries.extend(self.starts([from]));
            }
        }
        // Start the members that really started after this sender's messages.
        if recorded.is_some() {
            self.turns_taken += 1;
            entries.extend(self.starts(self.recorded_starters()));
        }
        entries
    }

    /// Returns the entries for the `messages` that `from` sends while it has the token. A barrier
    /// is only counted.
    pub(super) fn send(
        &mut self,
        from: Node,
        messages: Vec<TotemMessage>,
        now: Duration,
        rng: &mut Rng,
    ) -> Vec<OrderEntry> {
        if self.is_synchronized() && !messages.is_empty() {
            self.token.pass(from, now);
        }
        let mut entries = Vec::new();
        for message in messages {
            match message {
                TotemMessage::Barrier => self.count_barrier(from, now, rng, &mut entries),
                message => entries.push(OrderEntry::Message(from, message)),
            }
        }
        entries
    }

    /// Counts the barrier of `from`. The last member's barrier appends the end of the phase to
    /// `entries`, and starts the next phase.
    fn count_barrier(
        &mut self,
        from: Node,
        now: Duration,
        rng: &mut Rng,
        entries: &mut Vec<OrderEntry>,
    ) {
        let Some(phase) = self.phase else { return };
        self.awaited -= 1;
        if self.awaited > 0 {
            return;
        }
        entries.push(OrderEntry::End(phase, from));
        self.phase = phase.next();
        self.awaited = self.token.members().len();
        if self.is_synchronized() {
            self.late.clear();
            return self.token.pass(from, now);
        }
        self.token.hold(from, now);
        self.token.skip_phase(rng);
        // Decide in which round each member starts the new phase. A recording says so, unless it
        // has no senders for a phase that was completed.
        self.late = match self.recorded_phase() {
            Some(ring) if !(ring.senders.is_empty() && ring.synchronized) => {
                VecDeque::from([self.recorded_starters()])
            }
            _ => self.token.rounds_by_delay(rng),
        };
        let at_once = self.late.pop_front().unwrap_or_default();
        entries.extend(self.starts(at_once));
    }

    /// Returns an `OrderEntry::Start` of the current phase for each of `nodes`, or nothing once the
    /// ring has synchronized.
    fn starts(&self, nodes: impl IntoIterator<Item = Node>) -> impl Iterator<Item = OrderEntry> {
        let nodes = nodes.into_iter();
        nodes.filter_map(|node| Some(OrderEntry::Start(self.phase?, node)))
    }

    /// Returns the recording if it applies now. Only votequorum's phase is recorded.
    fn recorded_phase(&self) -> Option<&RecordedRing> {
        match self.phase {
            Some(Phase::VoteQuorum) => self.recorded.as_ref(),
            _ => None,
        }
    }

    /// Returns the member that must send next according to the recording, if the recording applies
    /// now.
    fn recorded_sender(&self) -> Option<Node> {
        let ring = self.recorded_phase()?;
        let member = |id| self.token.members().iter().find(|member| member.id() == id);
        let mut senders = ring.senders.iter().filter_map(|&id| member(id));
        senders.nth(self.turns_taken).copied()
    }

    /// Returns the members that must start votequorum's phase now, because the real nodes started
    /// it after as many senders as have now sent (`RecordedRing::received`).
    fn recorded_starters(&self) -> Vec<Node> {
        let Some(ring) = self.recorded_phase() else {
            return Vec::new();
        };
        let starts = |member: &Node| {
            let received = ring.received.get(&member.id()).copied().unwrap_or(0);
            // If the phase was interrupted, only the senders are known to have started it.
            let has_started = ring.synchronized || ring.senders.contains(&member.id());
            has_started && received == self.turns_taken
        };
        let members = self.token.members().iter().copied();
        members.filter(starts).collect()
    }
}
