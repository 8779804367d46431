//! Joining the group: announcements, and the transfer of its state.

use std::collections::BTreeMap;

use super::readiness::Readiness;
use super::{Effect, Machine, Phase, Progress, Synced, mask};
use crate::snapshot::{self, Assembly};
use crate::state::{Bootstrap, State};
use crate::types::Address;
use crate::wire::{Fragment, JoinAnnounce, Message, StateRequest};

/// A joining process without the state.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Joining {
    serial: u32,
    /// Whether to send a request.
    pub(super) request_due: bool,
    attempt: u32,
    /// The position at which each own request was delivered. The state in the reply is that of the position.
    pub(super) requested_at: BTreeMap<u32, u64>,
    assemblies: BTreeMap<(Address, u32), Assembly>,
}

impl Default for Joining {
    fn default() -> Self {
        Self {
            serial: 0,
            request_due: true,
            attempt: 0,
            requested_at: BTreeMap::new(),
            assemblies: BTreeMap::new(),
        }
    }
}

impl Joining {
    pub(super) fn forget_requests(&mut self) {
        self.requested_at.clear();
        self.assemblies.clear();
    }

    fn request(&mut self, instance: u64) -> Option<Effect> {
        if !std::mem::take(&mut self.request_due) {
            return None;
        }
        self.serial += 1;
        let (serial, attempt) = (self.serial, self.attempt);
        Some(multicast(&Message::StateRequest(StateRequest {
            instance,
            serial,
            attempt,
        })))
    }
}

impl Machine {
    /// Announces this process once after every view change that requires it.
    pub(super) fn announce(&mut self, out: &mut Vec<Effect>) {
        let me = self.config.process;
        let Some(ring) = self
            .view_change
            .known_ring()
            .filter(|_| self.view_change.has(me))
        else {
            return;
        };
        if let (true, Phase::Joining(joining)) = (self.may_announce(), &mut self.phase) {
            out.extend(joining.request(self.config.instance));
        }
        if self.is_announcing || self.view_change.has_announced(me) {
            return;
        }
        let message = match &self.phase {
            Phase::Lost => None,
            Phase::Synced(synced) if synced.progress != Progress::CatchingUp => {
                self.member_state(&synced.state, ring)
            }
            Phase::Synced(_) | Phase::Joining(_) => self.join_announcement(ring),
        };
        self.is_announcing = message.is_some();
        out.extend(message.as_ref().map(multicast));
    }

    /// A member's state, announced only before a merge.
    fn member_state(&self, state: &State, ring: u64) -> Option<Message> {
        let branch = self
            .branch(state, ring)
            .filter(|_| matches!(self.readiness(), Readiness::Merging))?;
        let epoch = state.epoch;
        Some(Message::MemberState {
            ring,
            epoch,
            head: branch.head,
        })
    }

    /// A joining process announces itself only in a quorate ring whose join counts it knows.
    fn may_announce(&self) -> bool {
        self.current_survey().is_some() && !self.is_unsupported()
    }

    fn join_announcement(&self, ring: u64) -> Option<Message> {
        let addresses = self.addresses.iter().map(|(node, ip)| (*node, *ip));
        let announcement = JoinAnnounce {
            instance: self.config.instance,
            ring,
            addresses: addresses.collect(),
        };
        self.may_announce()
            .then_some(Message::JoinAnnounce(announcement))
    }

    /// Records the position of this process's own request.
    pub(super) fn request_delivered(&mut self, from: Address, request: StateRequest) {
        let own = (from, request.instance) == (self.config.process, self.config.instance);
        if let (Phase::Joining(joining), true) = (&mut self.phase, own) {
            joining
                .requested_at
                .insert(request.serial, self.queue.end() + 1);
        }
    }

    /// Receives a fragment of the state at the position of the request `serial`.
    pub(super) fn snapshot(&mut self, from: Address, serial: u32, fragment: &Fragment) {
        let Phase::Joining(joining) = &mut self.phase else {
            return;
        };
        let Some(position) = joining.requested_at.get(&serial).copied() else {
            return;
        };
        let assembly = joining.assemblies.entry((from, serial)).or_default();
        let Some(Ok(state)) = assembly.add(fragment).map(|whole| snapshot::decode(&whole)) else {
            return;
        };
        self.queue.skip_to(position);
        let progress = Progress::CatchingUp;
        self.phase = Phase::Synced(Box::new(Synced {
            state,
            progress,
            joins: None,
        }));
    }

    /// Sends the state to a joining process.
    pub(super) fn send_state(
        target: Address,
        request: StateRequest,
        state: &State,
        out: &mut Vec<Effect>,
    ) {
        let bytes = snapshot::encode(state, target);
        let StateRequest {
            instance, serial, ..
        } = request;
        out.extend(snapshot::fragments(&bytes).map(|fragment| {
            multicast(&Message::Snapshot {
                target,
                instance,
                serial,
                fragment,
            })
        }));
    }

    /// Informs the group once this process's state is up to date.
    pub(super) fn announce_ready(&mut self, out: &mut Vec<Effect>) {
        let instance = self.config.instance;
        let Phase::Synced(synced) = &mut self.phase else {
            return;
        };
        if synced.progress == Progress::CatchingUp && self.queue.first() == self.queue.end() {
            synced.progress = Progress::Announced;
            out.push(multicast(&Message::Ready {
                instance,
                incarnation: synced.state.incarnation,
            }));
        }
    }

    /// There is a new member: requests made while there was none have to be repeated.
    pub(super) fn member_added(&mut self, from: Address) {
        if let Phase::Joining(joining) = &mut self.phase {
            joining.request_due |= from != self.config.process;
        }
    }

    pub(super) fn retry_transfer(&mut self) {
        let Phase::Joining(joining) = &mut self.phase else {
            return;
        };
        if !joining.request_due {
            joining.request_due = true;
            joining.attempt = joining.attempt.wrapping_add(1);
        }
    }

    /// There is no member: starts a new group.
    pub(super) fn bootstrap(&mut self, bootstrap: Bootstrap, out: &mut Vec<Effect>) {
        let ring = bootstrap.incarnation.ring;
        let state = State::bootstrap(bootstrap, mask(self.view_change.nodes()));
        self.queue.skip_to(self.queue.end());
        self.phase = Phase::Synced(Box::new(Synced {
            state,
            progress: Progress::Member,
            joins: None,
        }));
        self.reports.forget_before(ring);
        self.admitted(out);
    }
}

pub(super) fn multicast(message: &Message) -> Effect {
    Effect::Multicast(message.encode())
}
