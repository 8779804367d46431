//! Stores the virtual timers of all programs, indexed by owner and by deadline.

use std::collections::{BTreeMap, BTreeSet};

use quorate_preload_protocol::timers::TimerId;

use super::timer::Timer;
use crate::process::start_order;

/// The owner's pid and the timer's id. The pid is 0 for a timerfd, which processes can share.
pub(super) type TimerKey = (u32, TimerId);

pub(super) fn key(process: u32, id: TimerId) -> TimerKey {
    match id {
        TimerId::Descriptor(_) => (0, id),
        _ => (process, id),
    }
}

/// An entry in the index of timers by deadline. Timers with equal deadlines sort by the age of
/// their process and then by their creation, so that the order in which processes ran does not
/// matter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct TimerSortKey {
    deadline: u64,
    start_order: u32,
    serial: u64,
    key: TimerKey,
}

fn sort_key(key: TimerKey, timer: &Timer) -> Option<TimerSortKey> {
    Some(TimerSortKey {
        deadline: timer.next_deadline()?,
        start_order: start_order(timer.process),
        serial: timer.serial,
        key,
    })
}

#[derive(Debug, Default)]
pub(super) struct Table {
    timers: BTreeMap<TimerKey, Timer>,
    order: BTreeSet<TimerSortKey>,
    /// The expired timers whose signal the program has not received yet, or whose timerfd it has
    /// not read. A periodic timer restarts only after that.
    awaiting: BTreeSet<TimerKey>,
}

impl Table {
    pub(super) fn contains(&self, key: TimerKey) -> bool {
        self.timers.contains_key(&key)
    }

    pub(super) fn insert(&mut self, key: TimerKey, timer: Timer) {
        self.remove(key);
        self.order.extend(sort_key(key, &timer));
        self.awaiting.extend(timer.awaits_program().then_some(key));
        self.timers.insert(key, timer);
    }

    pub(super) fn remove(&mut self, key: TimerKey) -> Option<Timer> {
        let timer = self.timers.remove(&key)?;
        if let Some(sort_key) = sort_key(key, &timer) {
            self.order.remove(&sort_key);
        }
        self.awaiting.remove(&key);
        Some(timer)
    }

    /// Applies `change` to a timer and re-indexes it. Returns `None` if the timer does not exist.
    pub(super) fn update<R>(
        &mut self,
        key: TimerKey,
        change: impl FnOnce(&mut Timer) -> R,
    ) -> Option<R> {
        let mut timer = self.remove(key)?;
        let result = change(&mut timer);
        self.insert(key, timer);
        Some(result)
    }

    /// Returns a process's timers with ids from `first` on, excluding timerfds. The alarm sorts
    /// first, so `TimerId::Alarm` selects all of them, and `TimerId::Posix(0)` only the POSIX
    /// timers.
    pub(super) fn of(&self, process: u32, first: TimerId) -> impl Iterator<Item = TimerKey> {
        let keys = (process, first)..=(process, TimerId::Posix(u32::MAX));
        self.timers.range(keys).map(|(key, _)| *key)
    }

    /// Removes the timers that `of` returns: a process's POSIX timers, and also its alarm if
    /// `first` is `TimerId::Alarm`.
    pub(super) fn remove_of(&mut self, process: u32, first: TimerId) {
        for key in Vec::from_iter(self.of(process, first)) {
            self.remove(key);
        }
    }

    /// Returns the timers that are set to an absolute date on this node's clock.
    pub(super) fn dated(&self, node: u32) -> Vec<TimerKey> {
        let all = self.timers.iter();
        let dated = all.filter(|(_, timer)| timer.date.is_some_and(|date| date.node == node));
        dated.map(|(key, _)| *key).collect()
    }

    pub(super) fn next_deadline(&self) -> Option<u64> {
        self.order.first().map(|sort_key| sort_key.deadline)
    }

    /// Returns the owner and the deadline of each running timer.
    pub(super) fn deadlines(&self) -> impl Iterator<Item = (u32, u64)> {
        let all = self.order.iter();
        all.map(|it| (self.timers[&it.key].process, it.deadline))
    }

    /// Returns all timers that share the earliest deadline.
    pub(super) fn earliest(&self) -> impl Iterator<Item = TimerKey> {
        let equal = self
            .order
            .iter()
            .take_while(|sort_key| Some(sort_key.deadline) == self.next_deadline());
        equal.map(|sort_key| sort_key.key)
    }

    /// Returns the pid of the owner of each timer that is running, or has an expiration that its
    /// program has not received.
    pub(super) fn processes(&self) -> impl Iterator<Item = u32> {
        let keys = self
            .order
            .iter()
            .map(|sort_key| &sort_key.key)
            .chain(&self.awaiting);
        keys.map(|key| self.timers[key].process)
    }

    /// Restarts the expired periodic timers whose signal the program has received, or whose timerfd
    /// it has read, and retries unsent signals. Returns whether any timer changed.
    pub(super) fn refresh(&mut self, now: u64) -> bool {
        let mut awaiting = Vec::from_iter(
            self.awaiting
                .iter()
                .map(|key| (self.timers[key].unsent(), *key)),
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
        for (_, key) in awaiting {
            changed |= self.update(key, |timer| timer.refresh(now)) == Some(true);
        }
        changed
    }
}
