//! Stores the virtual timers of all programs, indexed by owner and by deadline.

use std::collections::{BTreeMap, BTreeSet};

use quorate_preload_protocol::timers::TimerId;

use super::timer::Timer;
use crate::process::start_order;

/// The key of a timer: the owner's pid and the timer's id. The pid is 0 for a timerfd, which
/// processes can share.
pub(super) type Name = (u32, TimerId);

pub(super) fn name(process: u32, id: TimerId) -> Name {
    match id {
        TimerId::Descriptor(_) => (0, id),
        _ => (process, id),
    }
}

/// The sort key of a timer: its deadline, its process's start order, its serial number and its
/// name. The tie-breakers do not depend on the order in which processes ran.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Position {
    deadline: u64,
    start_order: u32,
    serial: u64,
    name: Name,
}

fn position(name: Name, timer: &Timer) -> Option<Position> {
    Some(Position {
        deadline: timer.next_deadline()?,
        start_order: start_order(timer.process),
        serial: timer.serial,
        name,
    })
}

#[derive(Debug, Default)]
pub(super) struct Table {
    timers: BTreeMap<Name, Timer>,
    order: BTreeSet<Position>,
    /// The expired timers that resume once their program has consumed the expiration.
    awaiting: BTreeSet<Name>,
}

impl Table {
    pub(super) fn contains(&self, name: Name) -> bool {
        self.timers.contains_key(&name)
    }

    pub(super) fn insert(&mut self, name: Name, timer: Timer) {
        self.remove(name);
        self.order.extend(position(name, &timer));
        self.awaiting.extend(timer.awaits_program().then_some(name));
        self.timers.insert(name, timer);
    }

    pub(super) fn remove(&mut self, name: Name) -> Option<Timer> {
        let timer = self.timers.remove(&name)?;
        if let Some(position) = position(name, &timer) {
            self.order.remove(&position);
        }
        self.awaiting.remove(&name);
        Some(timer)
    }

    /// Applies `change` to a timer and re-indexes it. Returns `None` if the timer does not exist.
    pub(super) fn update<R>(
        &mut self,
        name: Name,
        change: impl FnOnce(&mut Timer) -> R,
    ) -> Option<R> {
        let mut timer = self.remove(name)?;
        let result = change(&mut timer);
        self.insert(name, timer);
        Some(result)
    }

    /// Returns a process's timers with ids from `first` on, excluding timerfds. The alarm sorts
    /// before all POSIX timers.
    pub(super) fn of(&self, process: u32, first: TimerId) -> impl Iterator<Item = Name> {
        let names = (process, first)..=(process, TimerId::Posix(u32::MAX));
        self.timers.range(names).map(|(name, _)| *name)
    }

    /// Removes a process's timers with ids from `first` on, excluding timerfds.
    pub(super) fn remove_of(&mut self, process: u32, first: TimerId) {
        for name in Vec::from_iter(self.of(process, first)) {
            self.remove(name);
        }
    }

    /// Returns the timers that are set to an absolute date on this node's clock.
    pub(super) fn dated(&self, node: u32) -> Vec<Name> {
        let all = self.timers.iter();
        let dated = all.filter(|(_, timer)| timer.date.is_some_and(|date| date.node == node));
        dated.map(|(name, _)| *name).collect()
    }

    pub(super) fn next_deadline(&self) -> Option<u64> {
        self.order.first().map(|position| position.deadline)
    }

    /// Returns all timers that share the earliest deadline.
    pub(super) fn earliest(&self) -> impl Iterator<Item = Name> {
        let equal = self
            .order
            .iter()
            .take_while(|position| Some(position.deadline) == self.next_deadline());
        equal.map(|position| position.name)
    }

    /// Returns the pid of each active timer's owner.
    pub(super) fn processes(&self) -> impl Iterator<Item = u32> {
        let names = self
            .order
            .iter()
            .map(|position| &position.name)
            .chain(&self.awaiting);
        names.map(|name| self.timers[name].process)
    }

    /// Resumes the timers whose expirations the programs have consumed. Returns whether any timer
    /// changed.
    pub(super) fn refresh(&mut self, now: u64) -> bool {
        let mut awaiting = Vec::from_iter(
            self.awaiting
                .iter()
                .map(|name| (self.timers[name].held(), *name)),
        );
        awaiting.sort();
        // Try to send only the earliest unsent expiration for each receiver and signal. The program
        // may consume its pending signal at any moment, and a later expiration would then overtake
        // the earliest.
        awaiting.dedup_by(|(later, _), (earlier, _)| {
            later
                .zip(*earlier)
                .is_some_and(|(a, b)| a.receiver == b.receiver)
        });
        let mut changed = false;
        for (_, name) in awaiting {
            changed |= self.update(name, |timer| timer.refresh(now)) == Some(true);
        }
        changed
    }
}
