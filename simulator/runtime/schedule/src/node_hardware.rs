//! Injects clock jumps, disk errors and power cuts into a node, and makes them visible to the
//! node's programs.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::Ordering::{Acquire, Release};
use std::time::Duration;

use quorate_random::Rng;

use crate::disk::Disks;
use crate::page::nanoseconds;
use crate::virtual_clock::VirtualClock;

/// The range from which the seed draws the duration of a disk sync.
const SYNC_TIME: Range<Duration> = Duration::from_millis(2)..Duration::from_millis(10);

/// A handle for changing the nodes' dates and disks, as programs in virtual time see them. Methods
/// fail if a program's connection cannot be accepted, or if too many nodes have their own dates or
/// disk errors.
#[derive(Debug)]
pub struct NodeHardware<'a>(pub(crate) &'a mut VirtualClock);

impl<'a> NodeHardware<'a> {
    #[must_use]
    pub fn disks(self) -> &'a mut Disks {
        &mut self.0.disks
    }

    /// Sets the seed that decides what the disks lose, and the ids of the nodes' boots.
    pub fn set_seed(&mut self, seed: u64) {
        self.0.disks.seed = seed;
        self.0.page.set_seed(seed);
    }

    /// Starts a node's monotonic clock again, for the processes that start from now on.
    pub fn boot(&mut self, node: u32) -> io::Result<()> {
        let machine = self.0.page.machine(node)?;
        machine.booted_at.store(self.0.page.now(), Release);
        machine.reboots.fetch_add(1, Release);
        Ok(())
    }

    /// Makes a node's date (`CLOCK_REALTIME`) jump by `by` nanoseconds, backwards if negative.
    /// Waits and timers that end at a date follow the jump.
    pub fn step_clock(&mut self, node: u32, by: i64) -> io::Result<()> {
        let skew = &self.0.page.machine(node)?.skew;
        skew.store(skew.load(Acquire).saturating_add(by), Release);
        // Register the waits announced so far, so that they are adjusted. A thread that announces
        // its wait later sees the new date by itself.
        self.0.serve()?;
        self.0.waits.step_date(node);
        self.0.timers.step_date(node, by, self.0.page.shown());
        Ok(())
    }

    /// Makes a node's writes and syncs fail with the `errno` `error` for the given time. Returns
    /// whether the disk was already failing.
    pub fn fail_disk(&mut self, node: u32, error: i32, time: Duration) -> io::Result<bool> {
        let (machine, now) = (self.0.page.machine(node)?, self.0.page.now());
        let end = now.saturating_add(nanoseconds(time));
        machine.error.store(error, Release);
        self.0.disks.begin_error(node, error);
        Ok(machine.error_end.swap(end, Release) > now)
    }

    pub fn set_lose_writes(&mut self, is_losing: bool) {
        let disks = &mut self.0.disks;
        let time = SYNC_TIME.start + Rng::new(disks.seed).below(SYNC_TIME.end - SYNC_TIME.start);
        self.0.page.set_sync_time(is_losing.then_some(time));
        disks.set_lose_writes(is_losing);
    }

    /// Simulates a [power cut](Disks::cut_power), in which a node loses unsynced writes to the
    /// paths that `may_lose` accepts. Halt the node's programs first.
    pub fn cut_power(&mut self, node: u32, may_lose: impl FnMut(&Path) -> bool) -> io::Result<()> {
        self.0.serve()?;
        self.0.disks.cut_power(node, may_lose);
        Ok(())
    }
}
