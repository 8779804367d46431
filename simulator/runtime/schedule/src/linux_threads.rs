//! Observes and wakes the threads of Linux processes for the scheduler, using `/proc` and the
//! messages of the preload library.
//!
//! There are two sources of knowledge. `VirtualClock` has the waits and timers that threads have
//! announced. `BlockDetector` reads `/proc`, which is slower, but also sees the threads that
//! announce nothing. In a seeded run, a turn that ends in an announced wait mostly needs no full
//! examination of `/proc`.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use std::os::fd::BorrowedFd;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

use quorate_ipc::server::Shortage;

use crate::agenda::Pace;
use crate::block_detector::BlockDetector;
use crate::findings::{Activity, Findings};
use crate::ids::ThreadId;
use crate::kernel_timers::KernelTimers;
use crate::lone_check::LoneCheck;
use crate::node_hardware::NodeHardware;
use crate::page::nanoseconds;
use crate::process::{self, is_running, program_of};
use crate::scheduler::{PATIENT_POLL, POLL};
use crate::threads::{Deadlines, Examined, Influence, Processes, Threads};
use crate::turns::Seeded;
use crate::virtual_clock::VirtualClock;
use crate::waits::{Announced, Waits};

/// The *patience* is the CPU time that a thread may use without blocking before the other threads
/// of its process are released beside it, because it may be spin-waiting for them. This limit
/// applies until the process is first caught. The thread may only be computing, so it gets nearly
/// the full second after which virtual time stops waiting anyway.
const FIRST_PATIENCE: Duration = Duration::from_millis(900);
/// The patience shrinks to an eighth each time that a process is caught spin-waiting, down to this
/// limit.
const LEAST_PATIENCE: Duration = Duration::from_millis(2);

/// The shortest sleep that resets the count of CPU time by which a long computation is detected. If
/// shorter sleeps reset it, virtual time would keep waiting for the program, and a second of work
/// interrupted by such sleeps would take hours.
const SHORTEST_PAUSE: Duration = Duration::from_micros(10);

/// The real time for which a check command that runs alone may be silent before all threads are
/// examined. An interpreter needs several milliseconds to start.
const CHECK_PATIENCE: Duration = Duration::from_millis(20);

#[derive(Debug)]
pub struct LinuxThreads {
    pace: Pace,
    /// Whether the run is seeded, so that threads take turns.
    is_in_turns: bool,
    directory: PathBuf,
    detector: BlockDetector,
    kernel_timers: KernelTimers,
    /// The virtual clock; `None` with [`Pace::Real`], where programs use the host's clocks.
    clock: Option<VirtualClock>,
    /// The pids of programs that use a node although the run has not started them, such as a user's
    /// script. Virtual time waits for them and their descendants to block. They are tracked only
    /// with `Pace::Manual`.
    foreign: BTreeSet<u32>,
    /// The roots and the ignored processes for which `foreign` was last extended.
    walked: (Vec<u32>, Vec<u32>),
    /// The real time at which a program's thread was last woken, or last sent a message to the
    /// virtual clock. Shortly after that, the scheduler waits for the next message instead of
    /// examining all threads.
    active_at: Instant,
    /// For each process that has been caught spin-waiting, the CPU time for which it may spin
    /// before its other threads are released again.
    spinners: BTreeMap<u32, Duration>,
    /// The last process that was caught spin-waiting, until it is reported to the user.
    last_spinner: Option<u32>,
    /// Whether a thread computes for long or retries in a busy loop, so that virtual time has
    /// stopped waiting for it to block. Woken threads must then run beside it.
    is_one_running: bool,
    /// Whether the event loop has just started a process. The loop reports the start a second time,
    /// as `Influence::Acted`. This flag keeps that from causing an examination of all threads,
    /// because a start wakes no other process. `end_turn` resets it.
    has_started: bool,
    /// The state of a check command, which tests an expectation or a property, while it is the only
    /// process that can run; otherwise `None`. The programs need not be examined meanwhile.
    lone_check: Option<LoneCheck>,
}

impl LinuxThreads {
    /// Creates the virtual clock's files in the cluster's directory. `date` is the date that
    /// programs see at virtual time 0.
    ///
    /// # Errors
    ///
    /// Fails if the clock's file or socket cannot be created.
    pub fn new(
        directory: &Path,
        pace: Pace,
        date: Option<SystemTime>,
        seeded: Option<Seeded>,
    ) -> io::Result<Self> {
        let clock = match pace {
            Pace::Real(_) => None,
            Pace::Idle | Pace::Manual => Some(VirtualClock::create(directory, pace, date, seeded)?),
        };
        Ok(Self {
            pace,
            is_in_turns: seeded.is_some(),
            directory: directory.to_owned(),
            detector: BlockDetector::new(),
            kernel_timers: KernelTimers::default(),
            clock,
            foreign: BTreeSet::new(),
            walked: Default::default(),
            active_at: Instant::now(),
            spinners: BTreeMap::new(),
            last_spinner: None,
            is_one_running: false,
            has_started: false,
            lone_check: None,
        })
    }

    fn waits(&self) -> Option<&Waits> {
        Some(&self.clock.as_ref()?.waits)
    }

    fn waits_mut(&mut self) -> Option<&mut Waits> {
        Some(&mut self.clock.as_mut()?.waits)
    }

    /// Returns the sorted pids of the processes that must be blocked, with all their descendants,
    /// before virtual time advances. These are the processes that the run has started, that are
    /// connected to corosync, or that have a wait or timer in virtual time.
    fn roots(&mut self, processes: &Processes) -> Vec<u32> {
        let counts = |process: &u32| !processes.ignored.contains(process);
        let waiting = self
            .clock
            .iter()
            .flat_map(|clock| clock.waits.processes().chain(clock.timers.processes()));
        let known = processes.connected.iter().copied().chain(waiting);
        let mut roots: Vec<u32> = known.filter(counts).collect();
        if self.pace == Pace::Manual {
            // Track the whole program: a script may be running while none of its commands is
            // waiting or connected to a node.
            roots.sort_unstable();
            roots.dedup();
            let has_ended = self.foreign.extract_if(.., |&id| !is_running(id)).count() > 0;
            // The walk through `/proc` is slow, and its result changes only with its input, or when
            // a program ends and leaves orphans.
            let input = (roots.clone(), processes.ignored.clone());
            if has_ended || self.walked != input {
                let program = |&id: &u32| program_of(id, &self.directory, &processes.ignored);
                let programs = roots.iter().map(program);
                self.foreign.extend(programs.filter(|&id| is_running(id)));
                self.walked = input;
            }
            roots.extend(self.foreign.iter().copied().filter(counts));
        }
        // At the idle pace, a started program counts even while it acts as a control client,
        // because its other processes may be running.
        let started = processes.started.iter().copied();
        roots.extend(started.filter(|process| self.pace == Pace::Idle || counts(process)));
        roots.sort_unstable();
        roots.dedup();
        roots
    }

    /// Tries to tell whether all threads of a seeded run are blocked, from their announcements and
    /// the state of the few threads that the kernel may have woken. Returns `None` if all threads
    /// must be examined.
    fn examine_turn(&mut self, processes: &dyn Fn() -> Processes) -> Option<Examined> {
        let waits = &mut self.clock.as_mut()?.waits;
        // While a check command runs alone, its own progress gives the answer.
        if let Some(check) = self.lone_check {
            let is_patient = self.active_at.elapsed() < CHECK_PATIENCE;
            self.lone_check = check.next(waits, is_patient, processes);
        }
        self.detector.dirty.append(&mut waits.dirty);
        if let Some(check) = self.lone_check {
            return Some(check.examined());
        }
        if !self.is_in_turns {
            return None;
        }
        // The holder is the one thread that may run at present.
        let holder = waits.holder();
        // The announcements prove nothing until the thread whose turn it is has announced its next
        // wait.
        let is_silent = holder.is_some_and(|holder| waits.announced(holder) == Announced::Nothing);
        if !is_silent {
            match self.detector.is_still_blocked(waits) {
                Some(true) => return Some(Examined::Blocked),
                // The kernel has woken a polling thread, which is about to report that.
                Some(false) if self.active_at.elapsed() < POLL => return Some(Examined::Running),
                Some(false) | None => {}
            }
        }
        let will_announce = self.expects_announcement() && self.active_at.elapsed() < PATIENT_POLL;
        let is_running = will_announce || self.detector.is_still_running();
        is_running.then_some(Examined::Running)
    }

    /// Breaks a deadlock of a seeded run, by releasing out of turn the threads that the running
    /// thread may be waiting for: its debugger, or the other threads of its process if it seems to
    /// be spin-waiting.
    fn help_running(&mut self) {
        if !self.is_in_turns {
            return;
        }
        let Some(VirtualClock { waits, page, .. }) = &mut self.clock else {
            return;
        };
        if let Some(tracer) = self.detector.tracer() {
            // The debugger started by `--debug` runs outside the schedule, and needs no release.
            if self.detector.contains(tracer) {
                waits.tracers.insert(tracer);
                waits.release_early(page, |process| {
                    process::ancestors(process).contains(&tracer)
                        && process::tracer(process, process).is_none()
                });
            }
        } else if let Some((spinner, used)) = self.detector.running() {
            let patience = *self.spinners.get(&spinner).unwrap_or(&FIRST_PATIENCE);
            if used <= patience {
                return;
            }
            let has_released = waits.release_early(page, |process| process == spinner);
            if has_released {
                let next_patience = (patience / 8).max(LEAST_PATIENCE);
                self.spinners.insert(spinner, next_patience);
                self.last_spinner = Some(spinner);
            }
        }
    }

    /// Returns whether some thread is due to wake in less than `SHORTEST_PAUSE` of virtual time. So
    /// brief a sleep does not count as a break in a long computation.
    fn has_brief_sleep(&self) -> bool {
        self.clock.as_ref().is_some_and(|clock| {
            let soon = clock.page.now().saturating_add(nanoseconds(SHORTEST_PAUSE));
            clock.waits.next().is_some_and(|end| end < soon)
        })
    }

    /// Records that a thread has just been woken, so that it is examined first. Suspends turns if
    /// another thread never blocks, so that the two run concurrently.
    fn released(&mut self, thread: ThreadId) {
        self.detector.woken(thread);
        self.lone_check = self.lone_check.and_then(|check| check.released(thread));
        self.active_at = Instant::now();
        if self.is_one_running
            && self.is_in_turns
            && let Some(clock) = &self.clock
        {
            clock.page.suspend_turns();
        }
    }
}

impl Threads for LinuxThreads {
    fn fd(&self) -> Option<BorrowedFd<'_>> {
        self.clock.as_ref().map(VirtualClock::fd)
    }

    fn set_time(&mut self, now: Duration) {
        if let Some(clock) = &mut self.clock {
            clock.disks.advance(nanoseconds(now));
            clock.page.set(nanoseconds(now));
        }
    }

    fn hardware(&mut self) -> Option<NodeHardware<'_>> {
        self.clock.as_mut().map(NodeHardware)
    }

    fn clock_costs(&self) -> Duration {
        self.clock
            .as_ref()
            .map_or(Duration::ZERO, |clock| clock.page.file_times.costs())
    }

    fn accept_waits(&mut self) -> io::Result<bool> {
        let has_changed = self.clock.as_mut().map_or(Ok(false), VirtualClock::serve)?;
        if has_changed {
            self.detector.waits_changed();
            self.active_at = Instant::now();
        }
        Ok(has_changed)
    }

    fn examine(&mut self, processes: &dyn Fn() -> Processes) -> Examined {
        if let Some(examined) = self.examine_turn(processes) {
            return examined;
        }
        let processes = processes();
        let roots = self.roots(&processes);
        self.detector.supervisors = processes.supervisors.into_iter().collect();
        let clock = self.clock.as_ref().filter(|_| self.is_in_turns);
        let waits = clock.map(|clock| &clock.waits);
        let examined = self.detector.examine_all(&roots, &processes.refused, waits);
        match examined {
            // A thread in a busy retry loop must notice each change before the next change, or the
            // run would not be deterministic.
            Examined::Spinning if self.is_in_turns => self.detector.restart_spinning(),
            Examined::Running | Examined::Computing(_) => self.help_running(),
            Examined::Spinning => self.detector.note_pause(),
            Examined::Blocked => {}
        }
        examined
    }

    fn note_blocked(&mut self) {
        if !self.is_in_turns && !self.has_brief_sleep() {
            self.detector.note_pause();
        }
    }

    fn end_turn(&mut self, is_one_running: bool) {
        self.is_one_running = is_one_running;
        self.has_started = false;
        if !self.is_in_turns {
            return;
        }
        if let Some(VirtualClock { waits, page, .. }) = &mut self.clock {
            if is_one_running {
                waits.admit_all(page);
                page.suspend_turns();
            } else {
                waits.end_turn(page);
            }
        }
    }

    fn has_ready(&self) -> bool {
        self.waits().is_some_and(Waits::has_ready)
    }

    fn slow_start(&self) -> Range<Duration> {
        self.waits().and_then(Waits::slow_start).unwrap_or_default()
    }

    fn wake_urgent(&mut self) -> bool {
        let Some(clock) = &mut self.clock else {
            return false;
        };
        let Some(thread) = clock.waits.release_urgent(&mut clock.page) else {
            return false;
        };
        self.released(thread);
        true
    }

    fn deadlines(&mut self) -> Deadlines {
        let clock = self.clock.as_ref();
        clock.map_or(Deadlines::Known, |clock| {
            self.detector.deadlines(&clock.waits)
        })
    }

    fn kernel_timers(&mut self, now: Duration, until: Duration) -> Deadlines {
        if self.pace != Pace::Idle {
            self.detector.ran.clear();
            return Deadlines::Known;
        }
        let Some(clock) = &self.clock else {
            return Deadlines::Known;
        };
        // Skip the scan for new kernel timers while a thread is waiting to run, because time is
        // about to advance by only a moment.
        if clock.waits.has_ready() && !self.kernel_timers.has_any() {
            return Deadlines::Known;
        }
        for (process, may_have_executed) in std::mem::take(&mut self.detector.ran) {
            if self.detector.contains(process) {
                let is_connected = clock.waits.threads_of(process).next().is_some();
                self.kernel_timers
                    .has_run(process, may_have_executed, is_connected);
            } else {
                self.kernel_timers.forget(process);
            }
        }
        self.kernel_timers.deadlines(&clock.timers, now, until)
    }

    fn next_deadline(&self) -> Option<Duration> {
        self.clock
            .as_ref()?
            .next_deadline()
            .map(Duration::from_nanos)
    }

    fn wake_next(&mut self) {
        if let Some(thread) = self.clock.as_mut().and_then(VirtualClock::wake_next) {
            self.released(thread);
        }
    }

    fn note(&mut self, influence: Influence) {
        match (influence, &mut self.clock) {
            (Influence::Woke(process), clock) => {
                if let Some(clock) = clock {
                    clock.waits.answered(process);
                }
                self.released(ThreadId::main_of(process));
            }
            (Influence::Held, _) => {
                self.lone_check = None;
                self.detector.restart_spinning();
                self.detector.waits_changed();
                self.detector.dirty.includes_all = true;
            }
            (_, None) => {}
            (Influence::Starts(origin), Some(clock)) => {
                self.has_started = true;
                let are_blocked = self.detector.dirty.is_empty() && clock.waits.dirty.is_empty();
                let is_alone = self.is_in_turns && are_blocked;
                self.lone_check = (origin.is_check && is_alone).then_some(LoneCheck::Launched);
                self.active_at = Instant::now();
                clock.waits.expect_process(origin, &clock.page);
            }
            // The action was the start of a process, which has woken nobody else.
            (Influence::Acted, _) if self.has_started => self.has_started = false,
            (Influence::Acted | Influence::Disturbed, Some(clock)) => clock.waits.disturb(),
            (Influence::ChecksEnded, Some(clock)) => {
                // The check command may have sent a signal without announcing it, so re-examine all
                // threads.
                self.detector.dirty.includes_all |= self.lone_check.is_some();
                self.lone_check = None;
                clock.waits.end_checks();
            }
        }
    }

    fn expects_announcement(&self) -> bool {
        let is_plain = |waits: &Waits| !waits.dirty.threads_changed && waits.holder_announces();
        self.lone_check.is_some()
            || (!self.detector.dirty.threads_changed && self.waits().is_some_and(is_plain))
    }

    fn watches_descriptors(&self) -> bool {
        self.waits()
            .is_some_and(|waits| !waits.descriptors.is_empty())
    }

    fn take_spinner(&mut self) -> Option<u32> {
        self.last_spinner.take()
    }

    fn take_out_of_turn(&mut self) -> Option<String> {
        let program = self.waits_mut()?.out_of_turn.take()?;
        // Do not warn while time has stopped waiting for a running thread: that thread falls out of
        // the seeded order without any wait being at fault.
        (!self.is_one_running).then_some(program)
    }

    fn take_stalls(&mut self) -> Vec<u32> {
        self.waits_mut().map_or_default(Waits::take_stalls)
    }

    fn take_busy_process(&mut self) -> Option<u32> {
        self.waits_mut()?.take_busy_process()
    }
}

impl Findings for LinuxThreads {
    fn activities(&mut self) -> Option<&mut Option<Vec<Activity>>> {
        Some(&mut self.waits_mut()?.activities)
    }

    fn take_concurrent_sender(&mut self) -> Option<String> {
        self.waits_mut()?.take_concurrent_sender()
    }

    fn take_warning(&mut self) -> Option<&'static str> {
        self.detector
            .take_warning()
            .filter(|_| self.clock.is_some())
    }

    fn holder(&self) -> Option<String> {
        self.detector.holder()
    }

    fn has_working_thread(&self) -> bool {
        self.detector.has_working_thread()
    }

    fn awaits_descriptor(&self, process: u32, fd: i32) -> bool {
        self.waits()
            .is_some_and(|waits| waits.awaits_descriptor(process, fd))
    }

    fn deadlines_of_processes(&self) -> Vec<(u32, Duration)> {
        let Some(clock) = &self.clock else {
            return Vec::new();
        };
        let timers = clock.timers.deadlines();
        let timers = timers.map(|(process, at)| (process, clock.page.due(at)));
        let all = clock.waits.deadlines().chain(timers);
        Vec::from_iter(all.map(|(process, at)| (process, Duration::from_nanos(at))))
    }

    fn describe(&self) -> Vec<String> {
        self.detector.describe(self.waits())
    }

    fn shortage(&self) -> Option<&Shortage> {
        self.detector.shortage.as_ref()
    }
}
