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
//!                                          Start(Cpg, 1), Start(Cpg, 2)
//! node 1           its processes, barrier  Message(1, ..)
//! node 2           its processes, barrier  Message(2, ..), End(Cpg, 2), Start(VoteQuorum, 2), ..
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
    /// Every member receives this message from this sender.
    Message(Node, TotemMessage),
    /// This one member starts a phase of the ring's synchronization, and sends the state of the
    /// phase's service.
    Start(Phase, Node),
    /// A phase of the synchronization ends, and every member applies the state that it has
    /// received. The node is the member that was last to finish sending.
    End(Phase, Node),
}

/// Decides in which order the members of one ring send, and tracks the ring's synchronization.
#[derive(Clone, Debug)]
pub(super) struct TotalOrder {
    token: Token,
    /// The current phase of the synchronization, or `None` once the synchronization is complete.
    phase: Option<Phase>,
    /// The number of members that have not yet sent their barrier, the message that ends their part
    /// of the current phase.
    awaited: usize,
    /// The members that have yet to start the current phase, by round. The first list starts when
    /// the token reaches its members in the next round, the second list a round later, and so on.
    late: VecDeque<Vec<Node>>,
    /// The real ring whose order in votequorum's phase is being repeated, and the number of its
    /// senders that have sent so far.
    recorded: Option<(RecordedRing, usize)>,
}

impl TotalOrder {
    pub(super) fn new(ring: &Ring, recorded: Option<RecordedRing>, now: Duration) -> Self {
        TotalOrder {
            token: Token::new(ring.members.clone(), now),
            phase: Some(Phase::ServiceLists),
            awaited: ring.members.len(),
            late: VecDeque::new(),
            recorded: recorded.map(|recorded| (recorded, 0)),
        }
    }

    pub(super) fn is_synchronized(&self) -> bool {
        self.phase.is_none()
    }

    /// Returns whether this ring replays a real ring that completed its synchronization, and has
    /// not got that far yet.
    pub(super) fn will_synchronize(&self) -> bool {
        let mut recorded = self.recorded.iter();
        self.phase.is_some() && recorded.any(|(ring, _)| ring.synchronized)
    }

    /// Returns whether the token must go around again even if no message is queued, because a
    /// member has yet to start the current synchronization phase, or a replayed order of senders is
    /// not finished.
    pub(super) fn awaits_token(&self) -> bool {
        !self.late.is_empty() || self.recorded_sender().is_some()
    }

    /// Decides which member sends first when a ring has something to send again. The token of a
    /// synchronized ring has kept circling while the ring was idle, so it gets a random position.
    pub(super) fn wake(&mut self, now: Duration, rng: &mut Rng) {
        if self.is_synchronized() {
            self.token.place(now, rng);
        }
    }

    /// Passes the token once around the ring, and returns the messages and synchronization steps
    /// that result, in the order in which members process them. `take` removes and returns the
    /// messages that a member sends when it gets the token.
    pub(super) fn round(
        &mut self,
        now: Duration,
        rng: &mut Rng,
        mut take: impl FnMut(Node) -> Vec<TotemMessage>,
    ) -> Vec<OrderEntry> {
        let late = self.late.pop_front().unwrap_or_default();
        // While a recorded order is repeated, a round consists of only the next recorded sender.
        let recorded = self.recorded_sender();
        let mut entries = Vec::new();
        for from in recorded.map_or_else(|| self.token.round(), |sender| vec![sender]) {
            entries.extend(self.send(from, take(from), now, rng));
            // A late member starts the phase only now, after the token has passed it.
            entries.extend(self.starts(late.contains(&from).then_some(from)));
        }
        // Count the recorded sender, and start the members that really started after its messages.
        if let (Some(_), Some((_, sent))) = (recorded, &mut self.recorded) {
            *sent += 1;
            entries.extend(self.starts(self.recorded_starters()));
        }
        entries
    }

    /// Gives the `messages` that the member `from` sends with the token their places in the ring's
    /// order, and returns these entries. A barrier, which ends a member's part of a synchronization
    /// phase, is only counted, and the last one ends that phase.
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

    /// Counts the barrier by which `from` says that it has sent all its state for the current
    /// synchronization phase. The last member's barrier appends the end of that phase to `entries`,
    /// and starts the next phase.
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
            Some((ring, _)) if !(ring.senders.is_empty() && ring.synchronized) => {
                VecDeque::from([self.recorded_starters()])
            }
            _ => self.token.rounds_by_delay(rng),
        };
        let at_once = self.late.pop_front().unwrap_or_default();
        entries.extend(self.starts(at_once));
    }

    /// Returns the entries that make `nodes` start the current synchronization phase, or none if
    /// the ring has synchronized.
    fn starts(&self, nodes: impl IntoIterator<Item = Node>) -> impl Iterator<Item = OrderEntry> {
        let nodes = nodes.into_iter();
        nodes.filter_map(|node| Some(OrderEntry::Start(self.phase?, node)))
    }

    /// Returns the real ring that is being replayed, and how many of its recorded senders have
    /// sent. Returns `None` except while votequorum synchronizes, because only that order is
    /// recorded.
    fn recorded_phase(&self) -> Option<&(RecordedRing, usize)> {
        match self.phase {
            Some(Phase::VoteQuorum) => self.recorded.as_ref(),
            _ => None,
        }
    }

    /// Returns the member that must send its votes next, to repeat the order in which a real ring's
    /// votequorum synchronized. Returns `None` if no recording prescribes a sender.
    fn recorded_sender(&self) -> Option<Node> {
        let (ring, sent) = self.recorded_phase()?;
        let member = |id| self.token.members().iter().find(|member| member.id() == id);
        let mut senders = ring.senders.iter().filter_map(|&id| member(id));
        senders.nth(*sent).copied()
    }

    /// Returns the members that must start votequorum's synchronization now to repeat a real ring.
    /// On that ring they started after hearing exactly as many senders as have sent so far.
    fn recorded_starters(&self) -> Vec<Node> {
        let Some((ring, sent)) = self.recorded_phase() else {
            return Vec::new();
        };
        let starts = |member: &Node| {
            let received = ring.received.get(&member.id()).copied().unwrap_or(0);
            // If the phase was interrupted, only the senders are known to have started it.
            received == *sent && (ring.synchronized || ring.senders.contains(&member.id()))
        };
        let members = self.token.members().iter().copied();
        members.filter(starts).collect()
    }
}
