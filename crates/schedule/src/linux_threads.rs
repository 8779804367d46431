//! The threads of real programs, as `/proc` and the preload library show them.

use std::collections::BTreeSet;
use std::io;
use std::os::fd::BorrowedFd;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use quorate_ipc::server::Shortage;

use crate::agenda::Pace;
use crate::block_detector::BlockDetector;
use crate::kernel_timers::KernelTimers;
use crate::process::{is_running, program_of};
use crate::threads::{Activity, Deadlines, Examined, Processes, Threads};
use crate::virtual_clock::VirtualClock;

/// The programs of a simulated cluster.
#[derive(Debug)]
pub struct LinuxThreads {
    pace: Pace,
    is_in_lockstep: bool,
    directory: PathBuf,
    detector: BlockDetector,
    kernel_timers: KernelTimers,
    /// With [`Pace::Real`] there is none, and programs use the machine's clocks.
    clock: Option<VirtualClock>,
    /// With [`Pace::Manual`]: the programs that other processes have started on a node.
    foreign: BTreeSet<u32>,
}

impl LinuxThreads {
    /// Creates the clock's files in the cluster's directory. `date` is what programs see at virtual time 0. `lockstep` has the
    /// seed that chooses among equal deadlines.
    ///
    /// # Errors
    ///
    /// If the system refuses the files.
    pub fn new(
        directory: &Path,
        pace: Pace,
        date: Option<SystemTime>,
        lockstep: Option<u64>,
    ) -> io::Result<Self> {
        let clock = match pace {
            Pace::Real(_) => None,
            Pace::Idle | Pace::Manual => Some(VirtualClock::create(directory, date, lockstep)?),
        };
        Ok(Self {
            pace,
            is_in_lockstep: lockstep.is_some(),
            directory: directory.to_owned(),
            detector: BlockDetector::new(),
            kernel_timers: KernelTimers::default(),
            clock,
            foreign: BTreeSet::new(),
        })
    }

    /// The processes whose descendants are examined, ascending.
    fn roots(&mut self, processes: &Processes) -> Vec<u32> {
        let counts = |process: &u32| !processes.ignored.contains(process);
        let waiting = self
            .clock
            .iter()
            .flat_map(|all| all.processes().into_keys());
        let known = processes.connected.iter().copied().chain(waiting);
        let mut roots: Vec<u32> = known.filter(counts).collect();
        if self.pace == Pace::Manual {
            // A script may be running while none of its commands waits or is connected.
            let program = |&process: &u32| program_of(process, &self.directory, &processes.ignored);
            self.foreign.extend(roots.iter().map(program));
            self.foreign.retain(|&process| is_running(process));
            roots.extend(self.foreign.iter().copied().filter(counts));
        }
        // Time that skips by itself must also wait for the other processes of a program that is a control client.
        let started = processes.started.iter().copied();
        roots.extend(started.filter(|process| self.pace == Pace::Idle || counts(process)));
        roots.sort_unstable();
        roots.dedup();
        roots
    }
}

impl Threads for LinuxThreads {
    fn fd(&self) -> Option<BorrowedFd<'_>> {
        self.clock.as_ref().map(VirtualClock::fd)
    }

    fn set_time(&mut self, now: Duration) -> io::Result<()> {
        self.clock.as_mut().map_or(Ok(()), |clock| clock.set(now))
    }

    fn accept_waits(&mut self, record: Option<&mut Vec<Activity>>) -> io::Result<bool> {
        let clock = self.clock.as_mut();
        let has_changed = clock.map_or(Ok(false), |clock| clock.serve(record))?;
        if has_changed {
            self.detector.waits_changed();
        }
        Ok(has_changed)
    }

    fn examine(&mut self, processes: Processes) -> Examined {
        let roots = self.roots(&processes);
        self.detector.supervisors = processes.supervisors;
        let examined = self.detector.examine_all(&roots, &processes.refused);
        if examined == Examined::Spinning && self.is_in_lockstep {
            // It has to notice each change before the next one, or else the run would not repeat.
            self.detector.restart_spinning();
        }
        examined
    }

    fn deadlines(&mut self) -> Deadlines {
        let registered = self.clock.as_ref().map(VirtualClock::processes);
        registered.map_or(Deadlines::Known, |all| self.detector.deadlines(&all))
    }

    fn kernel_timers(&mut self, now: Duration, until: Duration) -> Deadlines {
        let (Some(clock), Pace::Idle) = (&self.clock, self.pace) else {
            return Deadlines::Known;
        };
        let blocked = self.detector.blocked_processes();
        self.kernel_timers
            .deadlines(blocked, &clock.timers, [now, until])
    }

    fn next_deadline(&self) -> Option<Duration> {
        self.clock.as_ref()?.next_deadline()
    }

    fn wake_next(&mut self) {
        if let Some(process) = self.clock.as_mut().and_then(VirtualClock::wake_next) {
            self.detector.woken(process);
        }
    }

    fn woken(&mut self, process: u32) {
        self.detector.woken(process);
    }

    fn toggle_batch(&mut self) -> io::Result<()> {
        self.clock
            .as_mut()
            .map_or(Ok(()), VirtualClock::toggle_batch)
    }

    fn take_busy_process(&mut self) -> Option<u32> {
        self.clock.as_mut()?.take_busy_process()
    }

    fn running_process(&self) -> Option<u32> {
        self.detector.running_process()
    }

    fn shortage(&self) -> Option<&Shortage> {
        self.detector.shortage.as_ref()
    }
}
