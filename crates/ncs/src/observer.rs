//! Reads the lock table without registering, for `quorate status --locks`.
//!
//! The observer joins the CPG group and requests the state, as every newcomer does. It sends
//! nothing else, so it never becomes a member, testifies for a side, or starts a group.
//!
//! In two situations the group waits to hear from *every* process: when sides meet in a new ring,
//! and when newcomers start a group. A silent observer would hold these up. So it leaves at a new
//! ring, at a side's claim, and as soon as no other process can be a member. It then starts over.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use quorate_client::CsError::{CS_ERR_EXIST, CS_ERR_TRY_AGAIN};
use quorate_client::raw::{CpgBuffer, CpgEvent};
use quorate_client::{Cpg, Error, IpcError, Options, ReplyError, process, wait};
use quorate_proto::cpg::MEMBERS_MAX;

use crate::group::{self, GROUP};
use crate::snapshot::{self, Assembly};
use crate::state::State;
use crate::types::{Address, nodes_of};
use crate::v0_1_0::{marked_instance, process_number};
use crate::wire::{Message, StateRequest};

/// The time after which the observer gives up.
pub const TIME_LIMIT: Duration = Duration::from_secs(5);

/// The time without an answer after which the next member is asked.
const ASK_NEXT_AFTER: Duration = Duration::from_millis(500);

/// How long the observer stays out of the group before it starts over.
const PAUSE: Duration = Duration::from_millis(250);

/// What the observer has found out.
#[derive(Debug)]
pub enum Observation {
    /// The group has no process.
    Empty,
    /// These processes leave no room for the observer.
    Full(Vec<Address>),
    /// None of these processes has answered within [`TIME_LIMIT`].
    Silent(Vec<Address>),
    /// A member has answered.
    Table(Table),
}

/// The group's state at one moment.
#[derive(Debug)]
pub struct Table {
    /// The epoch.
    pub epoch: u32,
    /// The id of the master's node.
    pub master: Option<u32>,
    /// The registered processes.
    pub members: Vec<Address>,
    /// For each key that is held, its holder and then its waiters in order.
    pub locks: BTreeMap<Vec<u8>, Vec<Address>>,
}

/// Asks the group for its lock table. The process is outside the group again when this returns.
///
/// # Errors
///
/// If corosync cannot be reached.
pub fn observe(options: &Options) -> Result<Observation, Error> {
    let end = Instant::now() + TIME_LIMIT;
    let mut number = process_number(std::process::id());
    loop {
        let mut cpg = Cpg::connect(options)?;
        let processes = group::processes(&cpg)?;
        if processes.is_empty() {
            return Ok(Observation::Empty);
        }
        if processes.len() >= MEMBERS_MAX {
            return Ok(Observation::Full(processes));
        }
        cpg.rename(number);
        let own = Address {
            node: cpg.local_nodeid()?.0,
            pid: number,
        };
        let answer = Visit::new(own).run(&cpg, end);
        // Closing leaves the group, and unlike a request, cannot be delayed by flow control.
        cpg.close();
        match answer {
            Ok(Some(state)) => return Ok(Observation::Table(table(state))),
            Ok(None)
            | Err(
                Error::Ipc(IpcError::FlowControl)
                | Error::Reply(ReplyError::Rejected(CS_ERR_TRY_AGAIN)),
            ) => {}
            // A process in another container has the same id.
            Err(Error::Reply(ReplyError::Rejected(CS_ERR_EXIST))) => {
                number = process_number(u32::from_ne_bytes(process::random()));
            }
            Err(error) => return Err(error),
        }
        if Instant::now() + PAUSE >= end {
            return Ok(Observation::Silent(processes));
        }
        wait::sleep(PAUSE);
    }
}

fn table(state: State) -> Table {
    let locks = state.locks.queues().map(|(key, queue)| {
        let processes = queue.iter().map(|request| request.owner.process);
        (key.as_bytes().to_vec(), processes.collect())
    });
    Table {
        epoch: state.epoch,
        master: nodes_of(state.master).next(),
        locks: locks.collect(),
        members: state.members,
    }
}

/// One stay of the observer in the group.
struct Visit {
    own: Address,
    request: StateRequest,
    next_request_at: Instant,
    /// The processes of the group, once the observer is among them.
    processes: Vec<Address>,
    /// The processes that are known to be no members.
    newcomers: BTreeSet<Address>,
    answers: BTreeMap<(Address, u32), Assembly>,
    state: Option<State>,
    is_in_the_way: bool,
}

impl Visit {
    fn new(own: Address) -> Self {
        Self {
            own,
            request: StateRequest {
                instance: marked_instance(u32::from_ne_bytes(process::random())),
                serial: 1,
                attempt: 0,
            },
            next_request_at: Instant::now(),
            processes: Vec::new(),
            newcomers: BTreeSet::from([own]),
            answers: BTreeMap::new(),
            state: None,
            is_in_the_way: false,
        }
    }

    /// Joins, and returns the state. Returns `None` if the observer has to leave without it.
    fn run(mut self, cpg: &Cpg, end: Instant) -> Result<Option<State>, Error> {
        // Without the flag for the initial ring, each ring that corosync reports is a new one.
        cpg.join_with(GROUP, 0)?;
        let mut buffer = CpgBuffer::new();
        while self.state.is_none() && !self.is_in_the_way && Instant::now() < end {
            if let Some(event) = cpg.next_event(&mut buffer)? {
                self.handle(event);
            } else if self.processes.is_empty() {
                wait_until(cpg, end)?;
            } else if Instant::now() < self.next_request_at {
                wait_until(cpg, self.next_request_at.min(end))?;
            } else {
                cpg.multicast(&Message::StateRequest(self.request).encode())?;
                self.request.serial += 1;
                self.request.attempt += 1;
                self.next_request_at = Instant::now() + ASK_NEXT_AFTER;
            }
        }
        Ok(self.state)
    }

    fn handle(&mut self, event: CpgEvent<'_>) {
        match event {
            CpgEvent::TotemConfchg { .. } => self.is_in_the_way = true,
            CpgEvent::Confchg { members, .. } => {
                let processes = Vec::from_iter(members.iter().map(group::address));
                if processes.contains(&self.own) {
                    self.processes = processes;
                }
            }
            CpgEvent::Deliver(delivery) => {
                let from = Address {
                    node: delivery.nodeid,
                    pid: delivery.pid,
                };
                if let Ok(message) = Message::decode(delivery.data) {
                    self.receive(from, message);
                }
            }
            CpgEvent::Fragment => {}
        }
        let has_no_member = self.processes.iter().all(|it| self.newcomers.contains(it));
        self.is_in_the_way |= has_no_member && !self.processes.is_empty();
        self.is_in_the_way |= self.processes.len() > MEMBERS_MAX;
    }

    fn receive(&mut self, from: Address, message: Message) {
        match message {
            Message::Snapshot {
                target,
                instance,
                serial,
                fragment,
            } if target == self.own && instance == self.request.instance => {
                self.next_request_at = Instant::now() + ASK_NEXT_AFTER;
                let answer = self.answers.entry((from, serial)).or_default();
                self.state = answer
                    .add(&fragment)
                    .and_then(|whole| snapshot::decode(&whole).ok());
            }
            Message::JoinAnnounce(_) | Message::StateRequest(_) => _ = self.newcomers.insert(from),
            Message::Ready { .. } => _ = self.newcomers.remove(&from),
            Message::Claim(_) | Message::MemberState { .. } => self.is_in_the_way = true,
            _ => {}
        }
    }
}

fn wait_until(cpg: &Cpg, end: Instant) -> Result<(), Error> {
    wait::readable(
        cpg.descriptors(),
        Some(end.saturating_duration_since(Instant::now())),
    )?;
    Ok(())
}
