//! Reads the lock table without registering, for `quorate status --locks`.
//!
//! The observer joins the CPG group and requests the state, as every newcomer does. It sends
//! nothing else, so it never becomes a member, testifies for a side, or starts a group.
//!
//! In two situations the group waits to hear from *every* process: when sides meet in a new ring,
//! and when newcomers start a group. A silent observer would hold these up. So it leaves at a new
//! ring, at a side's claim, and as soon as no other process can be a member. It then starts over.
//!
//! More than 128 processes corrupt corosync's heap, and observers that count the group at the same
//! moment would all see room. So an observer first joins `OBSERVERS`. The delivery of that join shows
//! how many other observers need a place.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use quorate_client::CsError::CS_ERR_TRY_AGAIN;
use quorate_client::raw::{CpgBuffer, CpgEvent};
use quorate_client::{Cpg, Error, IpcError, Options, ReplyError, process, wait};
use quorate_proto::cpg::MEMBERS_MAX;

use crate::group::{self, GROUP};
use crate::join::{NEW_RINGS, join, next_members};
use crate::snapshot::{self, Assembly};
use crate::state::State;
use crate::types::{Address, nodes_of};
use crate::v0_1_0::marked_instance;
use crate::wire::{Message, StateRequest};

/// The group of all observers that are in the SDK's group, or are about to join it. Release
/// 0.1.3 uses `quorate.ncs.observers`, which it may have filled with dead processes.
const OBSERVERS: &[u8] = b"quorate.observers";

/// Further observers wait outside [`OBSERVERS`], which must not overflow either.
const MAX_OBSERVERS: usize = 32;

/// The observers leave the group's last place to a process that wants to register.
const PLACES: usize = MEMBERS_MAX - 1;

/// The time after which the observer gives up. It outlasts a failover with default timeouts.
const TIME_LIMIT: Duration = Duration::from_secs(10);

/// The time that the members get to answer in a working ring.
const TIME_TO_ANSWER: Duration = Duration::from_secs(5);

/// How long the observer waits for its join if the ring breaks at just that moment.
const TIME_TO_JOIN: Duration = Duration::from_secs(120);

/// The time without an answer after which the next member is asked.
const ASK_NEXT_AFTER: Duration = Duration::from_millis(250);

/// How long the observer stays out of the group before it starts over.
const PAUSE: Duration = Duration::from_millis(250);

/// What the observer has found out.
#[derive(Debug)]
pub enum Observation {
    /// The group has no process.
    Empty,
    /// These processes leave no room for the observer.
    Full(Vec<Address>),
    /// None of these processes has answered in time.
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
    let mut end = Instant::now() + TIME_LIMIT;
    loop {
        let processes = processes_without_observers(options)?;
        if processes.is_empty() {
            return Ok(Observation::Empty);
        }
        if processes.len() >= PLACES {
            return Ok(Observation::Full(processes));
        }
        if Instant::now() >= end {
            return Ok(Observation::Silent(processes));
        }
        match attempt(options, &mut end) {
            Ok(Some(state)) => return Ok(Observation::Table(table(state))),
            Ok(None)
            | Err(
                Error::Ipc(IpcError::FlowControl | IpcError::TimedOut)
                | Error::Reply(ReplyError::Rejected(CS_ERR_TRY_AGAIN)),
            ) => {}
            Err(error) => return Err(error),
        }
        wait::sleep(PAUSE);
    }
}

fn processes_without_observers(options: &Options) -> Result<Vec<Address>, Error> {
    let cpg = Cpg::connect(options)?;
    let observers = group::processes(&cpg, OBSERVERS)?;
    let mut processes = group::processes(&cpg, GROUP)?;
    processes.retain(|process| !observers.contains(process));
    Ok(processes)
}

/// Visits the group once, if it has room. Brings `end` forward once the ring is known to work.
fn attempt(options: &Options, end: &mut Instant) -> Result<Option<State>, Error> {
    let joined = join(options, OBSERVERS, NEW_RINGS, MAX_OBSERVERS, Some(*end))?;
    let Some((among_observers, _)) = joined else {
        return Ok(None);
    };
    let observers = next_members(&among_observers, Some(Instant::now() + TIME_TO_JOIN))?;
    *end = (*end).min(Instant::now() + TIME_TO_ANSWER);
    // Each earlier observer may be about to take a place.
    let places = (PLACES + 1).saturating_sub(observers.len());
    let Some((cpg, own)) = join(options, GROUP, NEW_RINGS, places, Some(*end))? else {
        return Ok(None);
    };
    let processes = next_members(&cpg, Some(Instant::now() + TIME_TO_JOIN))?;
    let state = Visit::new(own, BTreeSet::from_iter(processes)).run(&cpg, *end);
    // Unlike a close, this request waits for the end of a synchronization. If it fails, the close
    // leaves the group.
    let _ = cpg.leave(GROUP);
    cpg.close();
    state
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
    processes: BTreeSet<Address>,
    /// The processes that are known to be no members.
    newcomers: BTreeSet<Address>,
    answers: BTreeMap<(Address, u32), Assembly>,
    state: Option<State>,
    has_met_new_ring: bool,
}

impl Visit {
    fn new(own: Address, processes: BTreeSet<Address>) -> Self {
        Self {
            own,
            request: StateRequest {
                instance: marked_instance(u32::from_ne_bytes(process::random())),
                serial: 1,
                attempt: 0,
            },
            next_request_at: Instant::now(),
            processes,
            newcomers: BTreeSet::from([own]),
            answers: BTreeMap::new(),
            state: None,
            has_met_new_ring: false,
        }
    }

    /// Requests the state. Returns `None` if the observer has to leave without it.
    fn run(mut self, cpg: &Cpg, end: Instant) -> Result<Option<State>, Error> {
        let mut buffer = CpgBuffer::new();
        while self.state.is_none() && !self.is_in_the_way() && Instant::now() < end {
            if let Some(event) = cpg.next_event(&mut buffer)? {
                self.handle(event);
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
            CpgEvent::TotemConfchg { .. } => self.has_met_new_ring = true,
            CpgEvent::Confchg { members, .. } => {
                self.processes = members.iter().map(group::address).collect();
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
    }

    fn is_in_the_way(&self) -> bool {
        let has_no_member = self.processes.is_subset(&self.newcomers);
        self.has_met_new_ring || has_no_member || self.processes.len() > PLACES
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
            Message::Claim(_) | Message::MemberState { .. } => self.has_met_new_ring = true,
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
