//! Changes the date and the disk of a node, and lets its programs follow.

use std::io;
use std::path::Path;
use std::sync::atomic::Ordering::{Acquire, Release};
use std::time::Duration;

use quorate_disk::Disks;
use quorate_random::Rng;

use crate::page::nanoseconds;
use crate::virtual_clock::VirtualClock;

/// A sync takes at least the first time, and at most the second one more.
const SYNC_TIME: [Duration; 2] = [Duration::from_millis(2), Duration::from_millis(8)];

/// The machines of the nodes, as programs in virtual time see them. Errors mean that the system refuses their connections.
#[derive(Debug)]
pub struct NodeHardware<'a>(pub(crate) &'a mut VirtualClock);

impl<'a> NodeHardware<'a> {
    /// The disks.
    #[must_use]
    pub fn disks(self) -> &'a mut Disks {
        &mut self.0.disks
    }

    /// Adds nanoseconds to a node's `CLOCK_REALTIME`.
    pub fn step_clock(&mut self, node: u32, by: i64) -> io::Result<()> {
        let skew = &self.0.page.machine(node)?.skew;
        skew.store(skew.load(Acquire).saturating_add(by), Release);
        // A thread that announces its wait after this finds the new date by itself.
        self.0.serve()?;
        self.0.waits.step_date(node);
        self.0.timers.step_date(node, by, self.0.page.shown());
        Ok(())
    }

    /// Lets the writes and syncs of a node fail with this `errno`, from now on for some time. Returns whether they did before.
    pub fn fail_disk(&mut self, node: u32, error: i32, time: Duration) -> io::Result<bool> {
        let (machine, now) = (self.0.page.machine(node)?, self.0.page.now());
        let end = now.saturating_add(nanoseconds(time));
        machine.error.store(error, Release);
        self.0.disks.begin_error(node, error);
        Ok(machine.error_end.swap(end, Release) > now)
    }

    /// Says whether power cuts lose writes from now on.
    pub fn set_losing(&mut self, is_losing: bool) {
        let disks = &mut self.0.disks;
        let time = SYNC_TIME[0] + Rng::new(disks.seed).below(SYNC_TIME[1]);
        self.0.page.set_sync_time(is_losing.then_some(time));
        disks.set_losing(is_losing);
    }

    /// See [`Disks::cut_power`].
    pub fn cut_power(
        &mut self,
        node: u32,
        may_suffer: impl FnMut(&Path) -> bool,
    ) -> io::Result<()> {
        self.0.serve()?;
        self.0.disks.cut_power(node, may_suffer);
        Ok(())
    }
}
