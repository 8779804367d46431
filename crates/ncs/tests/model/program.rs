//! An application that registers and waits for the one lock, with a session like the library's.

use std::net::IpAddr;

use quorate_ncs::{
    Address, Code, Config, Effect, Input, Machine, Reason, Request, Standing, Tie, View,
};

use crate::corosync::{Corosync, Item, Notice, ids};

const HANDLE: u32 = 1;
const LOCK: Request<'static> = Request {
    handle: HANDLE,
    request: 1,
    key: b"k",
};
const UNLOCK: Request<'static> = Request { request: 2, ..LOCK };

/// The addresses are not in the order of the node ids.
pub(crate) fn ip_of(node: u32) -> IpAddr {
    [10, 0, 0, (node * 3 % 7) as u8].into()
}

/// What an application can observe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Observation {
    /// A callback, and the last ring of which the program has heard.
    Callback(View, usize),
    /// The program has got the lock, and has then read this epoch.
    Locked(u32),
}

/// A fault that a test plants in the session, to show that the judge notices it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Defect {
    HidesJoins,
    HidesVotes,
    ClaimsAllVotes,
    TakesNoSurvey,
    TrustsTwoNode,
    /// Lets every quorate ring count.
    TrustsQuorum,
    /// Takes Pacemaker's record "down" without evidence.
    TrustsRecord,
    /// Keeps its locks beside a Pacemaker that may have restarted.
    IgnoresGap,
    HidesBrokenRing,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Program {
    pub(crate) defect: Option<Defect>,
    address: Address,
    machine: Machine,
    has_joined: bool,
    last_ring: usize,
    pub(crate) is_stopped: bool,
    unread: Vec<Notice>,
    pub(crate) observations: Vec<Observation>,
}

impl Program {
    /// Starts on a node that is in the quorate ring `ring`.
    pub(crate) fn start(
        address: Address,
        instance: u32,
        ring: usize,
        corosync: &mut Corosync,
    ) -> Self {
        let config = Config {
            process: address,
            instance: instance.into(),
        };
        let mut program = Self {
            defect: None,
            address,
            machine: Machine::new(config),
            has_joined: false,
            last_ring: ring,
            is_stopped: false,
            unread: vec![Notice::Quorum {
                ring,
                quorate: true,
            }],
            observations: Vec::new(),
        };
        program.send(Item::Join(address), corosync);
        for node in ids(corosync.all_nodes()) {
            program.feed(
                Input::NodeAddress {
                    node,
                    ip: ip_of(node),
                },
                corosync,
            );
        }
        program.feed(Input::Register { handle: HANDLE }, corosync);
        program
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.machine.is_lost()
    }

    pub(crate) fn has_timer(&self) -> bool {
        !self.is_stopped && self.machine.awaits_peers().is_some()
    }

    pub(crate) fn is_asking(&self) -> bool {
        !self.is_stopped && self.machine.due_standing().is_some()
    }

    pub(crate) fn awaits_fencing(&self) -> bool {
        self.machine.awaits_fencing()
    }

    pub(crate) fn answer(&mut self, standing: Standing, corosync: &mut Corosync) {
        let ring = self.machine.due_standing().expect("the program asks");
        self.feed(Input::Standing { ring, standing }, corosync);
    }

    /// Queues a notice of the node's daemon. CPG tells a process nothing before its own join.
    pub(crate) fn receive(&mut self, notice: &Notice) {
        let is_own_join = matches!(notice, Notice::Group { changed, reason: Reason::Join, .. } if *changed == [self.address]);
        self.has_joined |= is_own_join;
        if self.has_joined || !is_of_cpg(notice) {
            self.unread.push(notice.clone());
        } else if let Notice::Ring(ring) = notice {
            self.last_ring = *ring;
        }
        if is_own_join {
            self.unread.push(Notice::Ring(self.last_ring));
        }
    }

    /// Continues after a stop, and reads one connection before the other.
    pub(crate) fn resume(&mut self, cpg_first: bool) {
        self.is_stopped = false;
        // The reader takes cmap's events before any other.
        self.unread
            .sort_by_key(|notice| (*notice != Notice::RingBroke, is_of_cpg(notice) != cpg_first));
    }

    /// Reads all notices, and takes the survey if the daemon answers.
    pub(crate) fn run(&mut self, corosync: &mut Corosync) {
        for notice in std::mem::take(&mut self.unread) {
            self.read(&notice, corosync);
        }
        let node = self.address.node;
        if let (Some(ring), Some(_)) = (self.machine.due_survey(), corosync.complete_ring(node)) {
            let mut survey = corosync.survey(node, ring);
            match self.defect {
                Some(Defect::HidesJoins) => survey.joins.clear(),
                Some(Defect::HidesVotes) => {
                    survey.electorate.votes.clear();
                    survey.electorate.is_overridden = true;
                }
                Some(Defect::ClaimsAllVotes) => survey.electorate.total = 1,
                Some(Defect::TakesNoSurvey) => return,
                Some(Defect::TrustsTwoNode) => {
                    survey.electorate.tie = Tie::Device { needs_vote: true }
                }
                Some(Defect::TrustsQuorum) => survey.electorate.is_overridden = true,
                _ => {}
            }
            self.feed(Input::Survey(&survey), corosync);
        }
    }

    pub(crate) fn has_work(&self) -> bool {
        !self.is_stopped && !self.unread.is_empty()
    }

    /// Releases the lock, and requests it again.
    pub(crate) fn hand_over(&mut self, corosync: &mut Corosync) {
        self.feed(Input::Unlock(UNLOCK), corosync);
        self.feed(Input::Lock(LOCK), corosync);
    }

    fn read(&mut self, notice: &Notice, corosync: &mut Corosync) {
        let list = |nodes: u32| ids(nodes).collect::<Vec<_>>();
        let number = |ring: &usize| corosync.rings[*ring].number;
        let nodes = |ring: &usize| list(corosync.rings[*ring].nodes);
        match notice {
            Notice::Message(from, bytes) => {
                self.feed(Input::Deliver { from: *from, bytes }, corosync)
            }
            Notice::Group {
                members,
                changed,
                reason,
            } => {
                let changed = changed.iter().map(|process| (*process, *reason));
                let (joined, left): (Vec<_>, Vec<_>) =
                    changed.partition(|(it, _)| members.contains(it));
                self.feed(
                    Input::Configuration {
                        members,
                        left: &left,
                        joined: &joined,
                    },
                    corosync,
                );
            }
            Notice::Ring(ring) => {
                self.last_ring = *ring;
                self.feed(
                    Input::Ring {
                        ring: number(ring),
                        nodes: &nodes(ring),
                    },
                    corosync,
                );
            }
            Notice::RingBroke if self.defect == Some(Defect::HidesBrokenRing) => {}
            Notice::RingBroke => self.feed(Input::RingBroke, corosync),
            Notice::NodeList { ring, left } => {
                let input = Input::NodeList {
                    ring: number(ring),
                    left: &list(*left),
                };
                self.feed(input, corosync);
            }
            Notice::Quorum { ring, quorate } => {
                let input = Input::Quorum {
                    ring: number(ring),
                    quorate: *quorate,
                    nodes: &nodes(ring),
                };
                self.feed(input, corosync);
            }
        }
    }

    pub(crate) fn feed(&mut self, input: Input<'_>, corosync: &mut Corosync) {
        let mut is_accepted = false;
        for effect in self.machine.handle(input) {
            match effect {
                Effect::Multicast(bytes) => {
                    self.send(Item::Message(self.address, bytes.into()), corosync)
                }
                Effect::Callback { view, .. } => self
                    .observations
                    .push(Observation::Callback(view, self.last_ring)),
                Effect::Registered { code, .. } => is_accepted = code == Code::Success,
                Effect::Completed {
                    request,
                    code: Code::Success,
                    ..
                } if request == LOCK.request => {
                    let view = self.machine.view(HANDLE);
                    self.observations
                        .extend(view.map(|view| Observation::Locked(view.epoch)));
                }
                Effect::Completed { .. }
                | Effect::Queued { .. }
                | Effect::Leave
                | Effect::Rejoin => {}
            }
        }
        if is_accepted {
            self.feed(Input::Lock(LOCK), corosync);
        }
    }

    fn send(&self, item: Item, corosync: &mut Corosync) {
        corosync
            .daemon_mut(self.address.node)
            .outbox
            .push_back(item);
    }
}

fn is_of_cpg(notice: &Notice) -> bool {
    !matches!(
        notice,
        Notice::NodeList { .. } | Notice::Quorum { .. } | Notice::RingBroke
    )
}
