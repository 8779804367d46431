//! Finds the interface that has an address, as ARP and neighbour discovery do, in virtual time.
//!
//! The states and their times are those of Linux; see arp(7). The questions are real frames, which
//! the holder's kernel answers. A node trusts an answer for a while, and for as long as TCP makes
//! progress. So if an address moves without an announcement, the others keep sending to its old
//! holder.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::time::Duration;

use quorate_random::Rng;

use super::frame::Claim;
use super::heartbeats::Contact;
use crate::network::settings::Settings;
use crate::network::switch::{Endpoints, HardwareAddress};
use crate::network::timers::expiry;

/// How often the kernel draws a new time for which it trusts its entries.
const DRAW_INTERVAL: Duration = Duration::from_mins(5);
/// For this time, the first of two answers wins.
const LOCK_TIME: Duration = Duration::from_secs(1);
/// The memory for the frames that wait for one address, and what each takes beyond its bytes.
const QUEUE_MEMORY: usize = 212_992;
const FRAME_OVERHEAD: usize = 768;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// Everybody has been asked this often.
    Incomplete(u32),
    /// The entry is trusted for this long after its last confirmation.
    Reachable(Duration),
    Stale,
    /// A stale entry is in use, and TCP may still confirm it.
    Delay,
    /// The known holder has been asked this often.
    Probe(u32),
    Failed,
    Permanent,
}

#[derive(Debug)]
struct Entry {
    state: State,
    holder: Option<HardwareAddress>,
    confirmed: Duration,
    due: Option<Duration>,
    waiting: VecDeque<Vec<u8>>,
}

impl Entry {
    fn new() -> Self {
        Self {
            state: State::Failed,
            holder: None,
            confirmed: Duration::ZERO,
            due: None,
            waiting: VecDeque::new(),
        }
    }

    fn age(&mut self, now: Duration) {
        if matches!(self.state, State::Reachable(time) if now > self.confirmed + time) {
            self.state = State::Stale;
        }
    }
}

/// What a node's table of neighbours needs done.
#[derive(Debug)]
pub(super) enum Task {
    /// Ask everybody for the destination of these addresses.
    Ask(Endpoints),
    /// Ask the known holder whether it still has the address.
    Probe(IpAddr, HardwareAddress),
    /// Show the new holder in the kernel's own table.
    Show(IpAddr, HardwareAddress),
    Send(Vec<u8>),
    /// Tell the sender of this frame that no host has its destination.
    Fail(Vec<u8>),
}

/// The neighbours of one node.
#[derive(Debug)]
pub(super) struct Neighbours {
    seed: u64,
    entries: BTreeMap<IpAddr, Entry>,
    timers: BTreeSet<(Duration, IpAddr)>,
    pub(super) tasks: VecDeque<Task>,
}

impl Neighbours {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            seed,
            entries: BTreeMap::new(),
            timers: BTreeSet::new(),
            tasks: VecDeque::new(),
        }
    }

    pub(super) fn next(&self) -> Option<Duration> {
        self.timers.first().map(|(at, _)| *at)
    }

    pub(super) fn waiting_for(&self, address: IpAddr) -> impl Iterator<Item = &Vec<u8>> {
        self.entries
            .get(&address)
            .into_iter()
            .flat_map(|it| &it.waiting)
    }

    /// Returns a frame with the hardware address of its destination, or keeps it until that is known.
    /// `confirms` says that the frame's socket has made progress since it last sent.
    pub(super) fn route(
        &mut self,
        mut frame: Vec<u8>,
        address: IpAddr,
        confirms: bool,
        settings: &Settings,
        now: Duration,
    ) -> Option<Vec<u8>> {
        let entry = self.entries.entry(address).or_insert_with(Entry::new);
        entry.age(now);
        let Some(holder) = entry.holder else {
            entry.waiting.push_back(frame);
            let memory = |frame: &Vec<u8>| frame.len() + FRAME_OVERHEAD;
            while entry.waiting.iter().map(memory).sum::<usize>() > QUEUE_MEMORY {
                entry.waiting.pop_front();
            }
            if entry.state == State::Failed {
                entry.state = State::Incomplete(0);
                self.step(address, settings, now);
            }
            return None;
        };
        if confirms {
            entry.confirmed = now;
        }
        if entry.state == State::Stale {
            let due = expiry(now, delay(settings, address));
            self.enter(address, State::Delay, Some(due));
        }
        holder.make_target(&mut frame);
        Some(frame)
    }

    /// Brings an entry to the state in which corosync's packets would have left it. They make the node
    /// ask again each time that it no longer trusts the entry.
    pub(super) fn catch_up(
        &mut self,
        address: IpAddr,
        contact: Contact,
        settings: &Settings,
        now: Duration,
    ) {
        let entry = self.entries.entry(address).or_insert_with(Entry::new);
        let is_trusted =
            matches!(entry.state, State::Reachable(time) if now <= entry.confirmed + time);
        let is_known_better = contact.lost_at.is_some_and(|at| entry.confirmed > at);
        if is_trusted || is_known_better || entry.due.is_some() || entry.state == State::Permanent {
            return;
        }
        let setting = |name, default| settings.neighbours(address, name).unwrap_or(default);
        let interval = Duration::from_millis(setting("retrans_time_ms", 1000).max(1).into());
        let period = trusted_time(self.seed, address, settings, now) + delay(settings, address);
        let (first, last) = (
            entry.confirmed.max(contact.since),
            contact.lost_at.unwrap_or(now),
        );
        entry.confirmed =
            first + period * last.saturating_sub(first).div_duration_f64(period) as u32;
        let distrust = entry.confirmed + period + interval * setting("ucast_solicit", 3);
        let failure = contact.reset_at.unwrap_or(distrust);
        if now < failure {
            let is_news = entry.holder.replace(contact.holder) != Some(contact.holder);
            self.tasks
                .extend(is_news.then_some(Task::Show(address, contact.holder)));
            let time = contact
                .lost_at
                .map_or(period, |_| failure - entry.confirmed);
            entry.state = State::Reachable(time);
        } else {
            // The node has asked everybody in vain ever since, and is somewhere in a round of that.
            let questions = (now - failure).div_duration_f64(interval) as u32;
            let asked = questions % setting("mcast_solicit", 3).max(1) + 1;
            entry.holder = None;
            self.enter(
                address,
                State::Incomplete(asked),
                Some(failure + interval * (questions + 1)),
            );
        }
    }

    /// Follows a question for one of the node's own addresses, which alone creates an entry.
    pub(super) fn meet(&mut self, asking: Claim, settings: &Settings, now: Duration) {
        self.entries
            .entry(asking.address)
            .or_insert_with(Entry::new);
        self.hear(asking, settings, now);
    }

    /// Updates the entry for an address, if there is one.
    pub(super) fn hear(&mut self, claim: Claim, settings: &Settings, now: Duration) {
        let (address, holder) = (claim.address, claim.holder);
        let Some(entry) = self.entries.get_mut(&address) else {
            return;
        };
        entry.age(now);
        let is_news = entry.holder != Some(holder);
        let is_second_answer = claim.is_answer
            && matches!(entry.state, State::Reachable(_))
            && now < entry.confirmed + LOCK_TIME;
        if entry.state == State::Permanent || (is_news && is_second_answer) {
            return;
        }
        entry.holder = Some(holder);
        self.tasks
            .extend(is_news.then_some(Task::Show(address, holder)));
        self.tasks.extend(entry.waiting.drain(..).map(Task::Send));
        if claim.is_answer {
            entry.confirmed = now;
            self.enter(
                address,
                State::Reachable(trusted_time(self.seed, address, settings, now)),
                None,
            );
        } else if is_news {
            // An earlier confirmation was for another holder.
            entry.confirmed = Duration::ZERO;
            self.enter(address, State::Stale, None);
        }
    }

    /// Follows the changes that a program has made to the kernel's table. `listed` has the addresses
    /// in that table, each with its holder if the entry is permanent.
    pub(super) fn follow(&mut self, listed: &BTreeMap<IpAddr, Option<HardwareAddress>>) {
        self.entries
            .retain(|address, entry| match listed.get(address) {
                None => matches!(entry.state, State::Incomplete(_)),
                Some(pinned) => pinned.is_some() || entry.state != State::Permanent,
            });
        self.timers
            .retain(|(_, address)| self.entries.contains_key(address));
        for (&address, &holder) in listed.iter().filter(|(_, it)| it.is_some()) {
            let entry = self.entries.entry(address).or_insert_with(Entry::new);
            entry.holder = holder;
            self.tasks.extend(entry.waiting.drain(..).map(Task::Send));
            self.enter(address, State::Permanent, None);
        }
    }

    /// Forgets all entries and their frames, as an interface does when it goes down.
    pub(super) fn clear(&mut self) {
        *self = Self::new(self.seed);
    }

    pub(super) fn expire(&mut self, settings: &Settings, now: Duration) {
        while let Some(&(_, address)) = self.timers.first().filter(|(at, _)| *at <= now) {
            self.step(address, settings, now);
        }
    }

    /// Asks for an address once more, unless that is needless or has been tried often enough.
    fn step(&mut self, address: IpAddr, settings: &Settings, now: Duration) {
        let setting = |name, default| settings.neighbours(address, name).unwrap_or(default);
        let entry = self
            .entries
            .get_mut(&address)
            .expect("a timer has its entry");
        let state = match (entry.state, entry.holder) {
            (State::Delay, _) if now <= entry.confirmed + delay(settings, address) => {
                return self.enter(
                    address,
                    State::Reachable(trusted_time(self.seed, address, settings, now)),
                    None,
                );
            }
            (State::Delay, _) => {
                entry.state = State::Probe(0);
                return self.step(address, settings, now);
            }
            (State::Probe(count), Some(holder)) if count < setting("ucast_solicit", 3) => {
                self.tasks.push_back(Task::Probe(address, holder));
                State::Probe(count + 1)
            }
            (State::Incomplete(count), _) if count < setting("mcast_solicit", 3) => {
                let ends = entry.waiting.back().and_then(|frame| Endpoints::of(frame));
                self.tasks.extend(ends.map(Task::Ask));
                State::Incomplete(count + 1)
            }
            _ => {
                entry.holder = None;
                self.tasks.extend(entry.waiting.drain(..).map(Task::Fail));
                return self.enter(address, State::Failed, None);
            }
        };
        let interval = Duration::from_millis(setting("retrans_time_ms", 1000).into());
        self.enter(address, state, Some(expiry(now, interval)));
    }

    fn enter(&mut self, address: IpAddr, state: State, due: Option<Duration>) {
        let entry = self.entries.get_mut(&address).expect("the entry exists");
        entry.state = state;
        if let Some(old) = std::mem::replace(&mut entry.due, due) {
            self.timers.remove(&(old, address));
        }
        self.timers.extend(due.map(|at| (at, address)));
    }
}

/// Returns for how long a stale entry is used before its holder is asked.
fn delay(settings: &Settings, address: IpAddr) -> Duration {
    let seconds = settings.neighbours(address, "delay_first_probe_time");
    Duration::from_secs(seconds.unwrap_or(5).into())
}

/// Draws the time for which a node trusts an entry: between a half and 1.5 times the setting.
fn trusted_time(seed: u64, address: IpAddr, settings: &Settings, now: Duration) -> Duration {
    let mean = settings.neighbours(address, "base_reachable_time_ms");
    let mean = Duration::from_millis(mean.unwrap_or(30_000).max(1).into());
    let draw = now.as_secs() / DRAW_INTERVAL.as_secs() * 2 + u64::from(address.is_ipv6());
    mean / 2 + Rng::new(seed ^ draw << 24).below(mean)
}
