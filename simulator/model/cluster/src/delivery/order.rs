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
    /// A multicast message with its sender, to be delivered to every member of the ring.
    Message(Node, TotemMessage),
    /// Tells one member to multicast the state of one service, such as its cpg processes or its
    /// votes. The members of a new ring exchange that state service by service, and `Phase` names
    /// the service.
    Start(Phase, Node),
    /// Tells every member of a new ring that all members have sent their state for one service
    /// (`Phase`), so that it applies that state. The node is the member that was last to finish
    /// sending.
    End(Phase, Node),
}

/// Decides in which order the members of one ring send, and tracks the ring's synchronization.
#[derive(Clone, Debug)]
pub(super) struct TotalOrder {
    token: Token,
    /// The current phase of the synchronization, or `None` once the synchronization is complete.
    phase: Option<Phase>,
    /// How many members of a new ring have yet to finish sending their state for the service that
    /// is being synchronized. A member finishes with a `Barrier` message. At 0, the next service's
    /// turn begins.
    awaited: usize,
    /// The members that have yet to begin sending their state for the service that is being
    /// synchronized, grouped by when they will. The first list begins during the token's next trip
    /// around the ring, the second list a trip later, and so on.
    late: VecDeque<Vec<Node>>,
    /// The real cluster's ring that this ring copies, if any. The members then multicast their
    /// votes in the same order as the real nodes.
    recorded: Option<RecordedRing>,
    /// How many of the `senders` of that real ring have had their turn so far.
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

    /// Returns whether this ring has to finish its initial exchange of state (synchronization)
    /// before the next ring may form. That applies only while the simulation repeats a real
    /// cluster's rings, and only if the real ring finished that exchange.
    pub(super) fn will_synchronize(&self) -> bool {
        self.phase.is_some() && self.recorded.as_ref().is_some_and(|ring| ring.synchronized)
    }

    /// Returns whether a new ring's initial exchange of state needs another trip of the token, even
    /// if no message is queued.
    ///
    /// It does while some member has yet to begin sending its state. It also does while the
    /// simulation repeats a real ring's order of senders, and some have not had their turn.
    pub(super) fn awaits_token(&self) -> bool {
        !self.late.is_empty() || self.recorded_sender().is_some()
    }

    /// Chooses at random which member sends first when an idle ring has messages again, because the
    /// token has kept circling meanwhile. Does nothing while a new ring synchronizes, when the
    /// token's position is known.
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
        let senders = recorded.map_or_else(|| self.token.round(), |sender| vec![sender]);
        let mut entries = Vec::new();
        for from in senders {
            entries.extend(self.send(from, take(from), now, rng));
            // A late member starts the phase only now, after the token has passed it.
            if late.contains(&from) {
                entries.extend(self.starts([from]));
            }
        }
        // Count the recorded sender, and start the members that really started after its messages.
        if recorded.is_some() {
            self.turns_taken += 1;
            entries.extend(self.starts(self.recorded_starters()));
        }
        entries
    }

    /// Turns the `messages` that the member `from` sends while it has the token into entries of the
    /// sequence that all members process, and returns those entries. A `Barrier` message, by which
    /// a member of a new ring says that it has sent all of one service's state, is only counted.
    /// The last member's barrier ends that service's synchronization.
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
            Some(ring) if !(ring.senders.is_empty() && ring.synchronized) => {
                VecDeque::from([self.recorded_starters()])
            }
            _ => self.token.rounds_by_delay(rng),
        };
        let at_once = self.late.pop_front().unwrap_or_default();
        entries.extend(self.starts(at_once));
    }

    /// Returns an `OrderEntry::Start` for each of `nodes`, which tells that node to multicast its
    /// state for the service that is being synchronized. Returns nothing once the ring has
    /// synchronized all services.
    fn starts(&self, nodes: impl IntoIterator<Item = Node>) -> impl Iterator<Item = OrderEntry> {
        let nodes = nodes.into_iter();
        nodes.filter_map(|node| Some(OrderEntry::Start(self.phase?, node)))
    }

    /// Returns the record of a real ring whose order of senders the members must follow now.
    ///
    /// Only the exchange of votes in a new ring is recorded. So the result is `None` at any other
    /// time, and always if this ring does not repeat a real one.
    fn recorded_phase(&self) -> Option<&RecordedRing> {
        match self.phase {
            Some(Phase::VoteQuorum) => self.recorded.as_ref(),
            _ => None,
        }
    }

    /// Returns the member that must multicast its votes next, so that the members send in the same
    /// order as on the real cluster's ring that this ring copies. Returns `None` if no such order
    /// applies now.
    fn recorded_sender(&self) -> Option<Node> {
        let ring = self.recorded_phase()?;
        let member = |id| self.token.members().iter().find(|member| member.id() == id);
        let mut senders = ring.senders.iter().filter_map(|&id| member(id));
        senders.nth(self.turns_taken).copied()
    }

    /// Returns the members that must begin to exchange their votes now, so that a new ring repeats
    /// the timing of a real cluster's ring.
    ///
    /// `RecordedRing::received` says how many senders each real node had heard from when it began.
    /// A member is returned when exactly that many have sent in the simulation.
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
