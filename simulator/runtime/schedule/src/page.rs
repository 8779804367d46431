//! Writes the shared memory page from which programs read the virtual time, and the turn number
//! that tells a thread whether it may still run.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::rc::Rc;
use std::sync::atomic::Ordering::Release;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use quorate_preload_protocol::{ANY_TURN, ClockPage, NO_TURNS, NodePage, PAGE};
use quorate_random::Rng;

use crate::Pace;
use crate::file_times::FileTimes;
use crate::sys::Mapped;

/// The upper bound of the simulated load average, in hundredths. The bound is low enough that
/// programs do not throttle themselves.
const HIGHEST_LOAD: u64 = 50;

/// Returns the date of a run that begins now. A seeded run begins at a whole second, so that seconds
/// always roll over at one virtual time. That is the next, so that no older file is newer than its own.
#[must_use]
pub fn start_date(is_seeded: bool) -> SystemTime {
    let now = SystemTime::now();
    match now.duration_since(UNIX_EPOCH) {
        Ok(age) if is_seeded => UNIX_EPOCH + Duration::from_secs(age.as_secs() + 1),
        _ => now,
    }
}

/// The clock page. Times are virtual nanoseconds.
///
/// A kernel ends a wait after its deadline, never at it, and event loops rely on that. Yet a test
/// that advances time by exactly a second expects a one-second sleep to end, every time. Both hold
/// because the programs' clock is some nanoseconds ahead of the cluster's clock.
#[derive(Debug)]
pub(crate) struct Page {
    mapped: Mapped<ClockPage>,
    pub(crate) file_times: Rc<FileTimes>,
    now: u64,
    /// The *lead*: the nanoseconds by which the programs' clock is ahead of `now`.
    lead: u64,
    /// In a seeded run, a counter that rises whenever a turn begins or ends. A thread is given the
    /// number when it is released. If it finds a later number in the page, it must ask for a turn.
    turn: u64,
}

impl Page {
    /// Creates and maps the page's file. `date` is the date that programs see at virtual time 0, by
    /// default the current date. With a `seed`, threads take turns.
    pub(crate) fn create(
        directory: &Path,
        pace: Pace,
        date: Option<SystemTime>,
        seed: Option<u64>,
    ) -> io::Result<Self> {
        let since_1970 = |date: SystemTime| date.duration_since(UNIX_EPOCH).unwrap_or_default();
        let date = since_1970(date.unwrap_or_else(|| start_date(seed.is_some())));
        // The ledger comes first, because a program looks for it only once, after the page.
        let file_times = Rc::new(FileTimes::create(directory)?);
        // Fill the file under a temporary name, so that programs never see it incomplete.
        let unfinished = directory.join("clock.new");
        let file = File::options()
            .read(true)
            .write(true)
            .create_new(true)
            .open(&unfinished)?;
        // Allocate the block now: on a full file system a write fails cleanly, whereas a store to
        // the mapping raises SIGBUS.
        io::Write::write_all(&mut &file, &[0; 4096])?;
        file.set_len(size_of::<ClockPage>() as u64)?;
        let mapped = Mapped::<ClockPage>::new(&file)?;
        // A seeded run begins with the first turn number. Other runs keep `NO_TURNS`.
        let turn = NO_TURNS + u64::from(seed.is_some());
        mapped.realtime.store(nanoseconds(date), Release);
        mapped.turn.store(turn, Release);
        mapped.is_manual.store(pace == Pace::Manual, Release);
        mapped.load.store(
            seed.map_or(0, |seed| Rng::new(seed).below(HIGHEST_LOAD)),
            Release,
        );
        file.set_permissions(Permissions::from_mode(0o644))?;
        fs::rename(unfinished, directory.join(PAGE))?;
        Ok(Self {
            mapped,
            file_times,
            now: 0,
            lead: 0,
            turn,
        })
    }

    /// Returns the cluster's time.
    pub(crate) fn now(&self) -> u64 {
        self.now
    }

    /// Returns the time that programs read.
    pub(crate) fn shown(&self) -> u64 {
        self.now.saturating_add(self.lead)
    }

    pub(crate) fn set(&mut self, now: u64) {
        self.file_times.advance(self.now, now);
        self.now = now;
        self.mapped.time.store(self.shown(), Release);
    }

    /// Converts a program's deadline to the cluster's time at which the wait must end: with a lead
    /// of 3 ns, a deadline of 1 s + 3 ns is due at 1 s. The result is rounded up to a microsecond,
    /// but not beyond the deadline itself, so that the lead does not show in whole microseconds.
    pub(crate) fn due(&self, deadline: u64) -> u64 {
        let due = deadline
            .saturating_sub(self.lead)
            .checked_next_multiple_of(1000);
        due.map_or(deadline, |due| due.min(deadline)).max(self.now)
    }

    /// Makes the time that programs read later than `deadline`, without advancing the cluster's
    /// time. Call this when a wait times out, so that the woken thread reads a time after its
    /// deadline.
    pub(crate) fn pass(&mut self, deadline: u64) {
        self.lead = self
            .lead
            .max(deadline.saturating_add(1).saturating_sub(self.now));
        self.set(self.now);
    }

    /// Returns a node's slot in the page, which tells programs the node's clocks and disk
    /// errors. Claims a free slot if the node has none, and fails if none is left.
    pub(crate) fn machine(&self, node: u32) -> io::Result<&NodePage> {
        let too_many = || io::Error::other("too many nodes have dates or disk errors of their own");
        let machine = self.mapped.machine(node).ok_or_else(too_many)?;
        machine.node.store(node, Release);
        Ok(machine)
    }

    pub(crate) fn set_seed(&self, seed: u64) {
        self.mapped.seed.store(seed, Release);
    }

    /// Tells programs [how long a disk sync takes](ClockPage::sync_time). `None` means that power
    /// cuts lose nothing, so programs need not report their writes.
    pub(crate) fn set_sync_time(&self, time: Option<Duration>) {
        let time = time.map_or(0, nanoseconds);
        self.mapped.sync_time.store(time, Release);
    }

    /// Raises and returns the turn number, which ends the last thread's turn.
    pub(crate) fn next_turn(&mut self) -> u64 {
        self.turn += 1;
        self.mapped.turn.store(self.turn, Release);
        self.turn
    }

    /// Lets all running threads continue concurrently, until the turn number is next raised.
    pub(crate) fn suspend_turns(&self) {
        self.mapped.turn.store(ANY_TURN, Release);
    }
}

pub(crate) fn nanoseconds(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}
