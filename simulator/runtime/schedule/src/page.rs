//! The page on which programs read the time and the turn.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::atomic::Ordering::Release;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use quorate_clock::{ANY_TURN, ClockPage, MachinePage, NO_TURNS, PAGE};
use quorate_random::Rng;
use rustix::time::{ClockId, clock_gettime};

use crate::Pace;
use crate::sys::MappedPage;

/// `CLOCK_MONOTONIC` at the start of a run in turns.
const SEEDED_UPTIME: Duration = Duration::from_secs(1000);

/// The highest load average, in hundredths. A program that throttles itself does not do so below it.
const HIGHEST_LOAD: u64 = 50;

/// What programs see. Times are virtual nanoseconds.
///
/// A kernel ends a wait after its deadline, and loops rely on that. A test that advances time by a second expects a sleep of
/// a second to end, also the next one. Both hold because the programs' clock is ahead by some nanoseconds.
#[derive(Debug)]
pub(crate) struct Page {
    mapped: MappedPage,
    now: u64,
    lead: u64,
    turn: u64,
}

impl Page {
    /// Creates the file. `date` is what programs see at virtual time 0; by default the present. With a `seed`, programs run
    /// in turns.
    pub(crate) fn create(
        directory: &Path,
        pace: Pace,
        date: Option<SystemTime>,
        seed: Option<u64>,
    ) -> io::Result<Self> {
        let since_1970 = |date: SystemTime| date.duration_since(UNIX_EPOCH).unwrap_or_default();
        let (uptime, today) = (
            clock_gettime(ClockId::Monotonic),
            since_1970(SystemTime::now()),
        );
        let (uptime, today) = match seed {
            // Seconds begin at the same virtual time in every run.
            Some(_) => (SEEDED_UPTIME, Duration::from_secs(today.as_secs())),
            None => (
                Duration::new(uptime.tv_sec as u64, uptime.tv_nsec as u32),
                today,
            ),
        };
        // Under its name the file is complete.
        let unfinished = directory.join("clock.new");
        let file = File::options()
            .read(true)
            .write(true)
            .create_new(true)
            .open(&unfinished)?;
        // A full file system refuses this write, where it would answer a store to the mapping with SIGBUS.
        io::Write::write_all(&mut &file, &[0; 4096])?;
        file.set_len(size_of::<ClockPage>() as u64)?;
        let (mapped, turn) = (
            MappedPage::new(&file)?,
            NO_TURNS + u64::from(seed.is_some()),
        );
        mapped.monotonic.store(nanoseconds(uptime), Release);
        mapped
            .realtime
            .store(nanoseconds(date.map_or(today, since_1970)), Release);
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
            now: 0,
            lead: 0,
            turn,
        })
    }

    /// The time of the cluster.
    pub(crate) fn now(&self) -> u64 {
        self.now
    }

    /// The time of the programs.
    pub(crate) fn shown(&self) -> u64 {
        self.now.saturating_add(self.lead)
    }

    pub(crate) fn set(&mut self, now: u64) {
        self.now = now;
        self.mapped.time.store(self.shown(), Release);
    }

    /// The time of the cluster at which a program's deadline is reached. The lead does not show in whole microseconds.
    pub(crate) fn due(&self, deadline: u64) -> u64 {
        let due = deadline
            .saturating_sub(self.lead)
            .checked_next_multiple_of(1000);
        due.map_or(deadline, |due| due.min(deadline)).max(self.now)
    }

    /// Shows programs a time after a deadline that is [due](Self::due).
    pub(crate) fn pass(&mut self, deadline: u64) {
        self.lead = self
            .lead
            .max(deadline.saturating_add(1).saturating_sub(self.now));
        self.set(self.now);
    }

    /// The entry of a node, which gets one if it has none.
    pub(crate) fn machine(&self, node: u32) -> io::Result<&MachinePage> {
        let too_many = || io::Error::other("too many nodes have dates or disk errors of their own");
        let machine = self.mapped.machine(node).ok_or_else(too_many)?;
        machine.node.store(node, Release);
        Ok(machine)
    }

    /// See [`ClockPage::sync_time`].
    pub(crate) fn set_sync_time(&self, time: Option<Duration>) {
        let time = time.map_or(0, nanoseconds);
        self.mapped.sync_time.store(time, Release);
    }

    /// Ends the present turn, and returns the number of the next.
    pub(crate) fn next_turn(&mut self) -> u64 {
        self.turn += 1;
        self.mapped.turn.store(self.turn, Release);
        self.turn
    }

    /// Lets the threads that run continue, until the next turn.
    pub(crate) fn suspend_turns(&self) {
        self.mapped.turn.store(ANY_TURN, Release);
    }
}

pub(crate) fn nanoseconds(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}
