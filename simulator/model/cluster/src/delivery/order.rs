//! The total order of a ring: its members' messages, and the phases of its synchronization.
//!
//! After a membership change all nodes exchange their lists of services (`sync.c`). Then, service
//! by service, every node sends its state and a barrier; after the last barrier the service is
//! activated on all nodes.

use std::collections::VecDeque;
use std::time::Duration;

use quorate_random::Rng;

use super::token::Token;
use crate::membership::{RecordedRing, Ring};
use crate::node::Node;
use crate::services::{TotemMessage, Phase};

/// An element of the total order.
#[derive(Clone, Debug)]
pub(super) enum OrderEntry {
    /// Every member receives this message of a node.
    Message(Node, TotemMessage),
    /// This member runs a phase.
    Start(Phase, Node),
    /// Every member activates the service of a phase, whose last barrier this node has sent.
    End(Phase, Node),
}

#[derive(Clone, Debug)]
pub(super) struct TotalOrder {
    token: Token,
    /// `None` when the synchronization is complete.
    phase: Option<Phase>,
    /// Service lists or barriers that have not been sent.
    awaited: usize,
    /// Nodes that start the phase when the token reaches them in the next round, the one after it,
    /// and so on.
    late: VecDeque<Vec<Node>>,
    /// The order of votequorum's phase on a real cluster, and how many of its senders have sent.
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

    /// Whether the synchronization is running and was completed in the recording.
    pub(super) fn will_synchronize(&self) -> bool {
        let mut recorded = self.recorded.iter();
        self.phase.is_some() && recorded.any(|(ring, _)| ring.synchronized)
    }

    /// Whether a node waits for the token although it has nothing to send.
    pub(super) fn awaits_token(&self) -> bool {
        !self.late.is_empty() || self.recorded_sender().is_some()
    }

    /// A round is about to be scheduled.
    pub(super) fn wake(&mut self, now: Duration, rng: &mut Rng) {
        if self.is_synchronized() {
            self.token.place(now, rng);
        }
    }

    /// Passes the token around once. `take` returns what a member sends.
    pub(super) fn round(
        &mut self,
        now: Duration,
        rng: &mut Rng,
        mut take: impl FnMut(Node) -> Vec<TotemMessage>,
    ) -> Vec<OrderEntry> {
        let late = self.late.pop_front().unwrap_or_default();
        let recorded = self.recorded_sender();
        let mut entries = Vec::new();
        for from in recorded.map_or_else(|| self.token.round(), |sender| vec![sender]) {
            entries.extend(self.send(from, take(from), now, rng));
            entries.extend(self.starts(late.contains(&from).then_some(from)));
        }
        if let Some((_, sent)) = self.recorded.as_mut().filter(|_| recorded.is_some()) {
            *sent += 1;
            entries.extend(self.starts(self.recorded_starters()));
        }
        entries
    }

    /// A member has the token, and sends these messages.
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

    /// The last barrier ends the phase and starts the next one.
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
        self.late = match self.recorded_phase() {
            Some((ring, _)) if !(ring.senders.is_empty() && ring.synchronized) => {
                VecDeque::from([self.recorded_starters()])
            }
            _ => self.token.rounds_by_delay(rng),
        };
        let at_once = self.late.pop_front().unwrap_or_default();
        entries.extend(self.starts(at_once));
    }

    fn starts(&self, nodes: impl IntoIterator<Item = Node>) -> impl Iterator<Item = OrderEntry> {
        let nodes = nodes.into_iter();
        nodes.filter_map(|node| Some(OrderEntry::Start(self.phase?, node)))
    }

    fn recorded_phase(&self) -> Option<&(RecordedRing, usize)> {
        let recorded = self.recorded.as_ref();
        recorded.filter(|_| self.phase == Some(Phase::VoteQuorum))
    }

    /// The next sender in votequorum's phase, if it is recorded.
    fn recorded_sender(&self) -> Option<Node> {
        let (ring, sent) = self.recorded_phase()?;
        let member = |id| self.token.members().iter().find(|member| member.id() == id);
        ring.senders
            .iter()
            .filter_map(|&id| member(id))
            .nth(*sent)
            .copied()
    }

    /// The members that ran votequorum's phase after the messages sent so far.
    fn recorded_starters(&self) -> Vec<Node> {
        let Some((ring, sent)) = self.recorded_phase() else {
            return Vec::new();
        };
        let starts = |member: &Node| {
            let received = ring.received.get(&member.id()).copied().unwrap_or(0);
            // Only senders are known of an interrupted phase.
            received == *sent && (ring.synchronized || ring.senders.contains(&member.id()))
        };
        self.token
            .members()
            .iter()
            .copied()
            .filter(starts)
            .collect()
    }
}
