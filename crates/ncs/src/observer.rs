//! Reads the lock table without registering, for `quorate status --locks`.
//!
//! The observer joins the CPG group and requests the state, as every newcomer does. It sends
//! nothing else, so it never becomes a member, testifies for a side, or starts a group.
//!
//! In two situations the group waits to hear from *every* process: when sides meet in a new ring,
//! and when newcomers start a group. A silent observer would hold these up. So it leaves at a new
//! ring, at a side's claim, and as soon as no other process can be a member. It then starts over.
//!
//! Two defects of corosync make the join itself a hazard. If a connection closes during a
//! synchronization while its join is still queued, the leave overtakes the join, and the group
//! keeps a dead process for which every new group waits. And more than 128 processes corrupt
//! corosync's heap. So an observer first joins `OBSERVERS`, where neither harms a service. The
//! delivery of that join shows that the ring works, and how many other observers need a place.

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

/// The group of all observers that are in the SDK's group, or are about to join it.
const OBSERVERS: &[u8] = b"quorate.ncs.observers";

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
    let mut number = process_number(std::process::id());
    loop {
        let mut cpg = Cpg::connect(options)?;
        let own = Address {
            node: cpg.local_nodeid()?.0,
            pid: number,
        };
        let observers = group::processes(&cpg, OBSERVERS)?;
        let mut processes = group::processes(&cpg, GROUP)?;
        processes.retain(|process| !observers.contains(process));
        if processes.is_empty() {
            return Ok(Observation::Empty);
        }
        if processes.len() >= PLACES {
            return Ok(Observation::Full(processes));
        }
        if Instant::now() >= end {
            return Ok(Observation::Silent(processes));
        }
        if observers.len() < MAX_OBSERVERS {
            cpg.rename(number);
            match attempt(options, &cpg, own, &mut end) {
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
        }
        drop(cpg);
        wait::sleep(PAUSE);
    }
}

/// Visits the group once, if it has room. Brings `end` forward once the ring is known to work.
fn attempt(
    options: &Options,
    among_observers: &Cpg,
    own: Address,
    end: &mut Instant,
) -> Result<Option<State>, Error> {
    let Some(mut crowd) = join(among_observers, OBSERVERS, own, *end)? else {
        return Ok(None);
    };
    *end = (*end).min(Instant::now() + TIME_TO_ANSWER);
    let mut cpg = Cpg::connect(options)?;
    cpg.rename(own.pid);
    crowd.extend(group::processes(&cpg, GROUP)?);
    if crowd.len() > PLACES {
        return Ok(None);
    }
    let Some(processes) = join(&cpg, GROUP, own, Instant::now() + TIME_TO_JOIN)? else {
        return Ok(None);
    };
    let state = Visit::new(own, processes).run(&cpg, *end);
    // Unlike a close, this request waits for the end of a synchronization. If it fails, the close
    // leaves the group.
    let _ = cpg.leave(GROUP);
    state
}

/// Joins a group, and returns its processes as soon as the join is delivered, or `None` at `end`.
fn join(
    cpg: &Cpg,
    group: &[u8],
    own: Address,
    end: Instant,
) -> Result<Option<BTreeSet<Address>>, Error> {
    // Without the flag for the initial ring, each ring that corosync reports is a new one.
    cpg.join_with(group, 0)?;
    let mut buffer = CpgBuffer::new();
    while Instant::now() < end {
        match cpg.next_event(&mut buffer)? {
            Some(CpgEvent::Confchg { members, .. }) => {
                let processes = BTreeSet::from_iter(members.iter().map(group::address));
                if processes.contains(&own) {
                    return Ok(Some(processes));
                }
            }
            Some(_) => {}
            None => wait_until(cpg, end)?,
        }
    }
    Ok(None)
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
