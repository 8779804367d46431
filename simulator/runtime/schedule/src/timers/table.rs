//! The timers of all programs, in the order of their deadlines.

use std::collections::{BTreeMap, BTreeSet};

use quorate_clock::timers::TimerId;

use super::timer::Timer;
use crate::process::start_order;

/// A timer with its process, which is 0 for a timerfd.
pub(super) type Name = (u32, TimerId);

pub(super) fn name(process: u32, id: TimerId) -> Name {
    match id {
        TimerId::Descriptor(_) => (0, id),
        _ => (process, id),
    }
}

/// The deadline of a timer, then what does not depend on the order in which processes ran.
type Position = (u64, u32, u64, Name);

fn position(name: Name, timer: &Timer) -> Option<Position> {
    Some((
        timer.next_deadline()?,
        start_order(timer.process),
        timer.serial,
        name,
    ))
}

#[derive(Debug, Default)]
pub(super) struct Table {
    timers: BTreeMap<Name, Timer>,
    order: BTreeSet<Position>,
    /// Timers that continue when their program has received an expiration.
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

    /// Changes a timer; `None` if there is none of this name.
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

    /// The timers of a process from this one on, but for its timerfds.
    pub(super) fn of(&self, process: u32, first: TimerId) -> impl Iterator<Item = Name> {
        let names = (process, first)..=(process, TimerId::Posix(u32::MAX));
        self.timers.range(names).map(|(name, _)| *name)
    }

    /// Removes the timers that [`Self::of`] returns.
    pub(super) fn remove_of(&mut self, process: u32, first: TimerId) {
        for name in Vec::from_iter(self.of(process, first)) {
            self.remove(name);
        }
    }

    /// The timers that are set to a date of this node.
    pub(super) fn dated(&self, node: u32) -> Vec<Name> {
        let all = self.timers.iter();
        let dated = all.filter(|(_, timer)| timer.date.is_some_and(|date| date.node == node));
        dated.map(|(name, _)| *name).collect()
    }

    pub(super) fn next_deadline(&self) -> Option<u64> {
        self.order.first().map(|position| position.0)
    }

    /// The timers with the earliest deadline.
    pub(super) fn earliest(&self) -> impl Iterator<Item = Name> {
        let equal = self
            .order
            .iter()
            .take_while(|position| Some(position.0) == self.next_deadline());
        equal.map(|position| position.3)
    }

    /// The processes whose timers are running.
    pub(super) fn processes(&self) -> impl Iterator<Item = u32> {
        let names = self
            .order
            .iter()
            .map(|position| &position.3)
            .chain(&self.awaiting);
        names.map(|name| self.timers[name].process)
    }

    /// Continues the timers whose expirations were received. Returns whether there were any.
    pub(super) fn refresh(&mut self, now: u64) -> bool {
        let mut awaiting = Vec::from_iter(
            self.awaiting
                .iter()
                .map(|name| (self.timers[name].held(), *name)),
        );
        awaiting.sort();
        // Only the earliest held expiration of each receiver is tried. The program may take its pending signal at any moment,
        // and a later one would then overtake it.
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
