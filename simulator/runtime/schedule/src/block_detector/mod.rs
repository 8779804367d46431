//! Detects whether all threads of the programs are blocked.
//!
//! Threads are [examined](crate::thread_state) one after another, and one thread may wake another
//! in between. So all threads in a row must be found blocked without having run since their
//! previous examination. Then there was a moment at which all of them were blocked.
//!
//! ```text
//! examined   result                    blocked in a row
//! A          blocked, has not run      1                  then B wakes A, and both block
//! B          blocked, but has run      0
//! A          blocked, but has run      0
//! B          blocked, has not run      1
//! A          blocked, has not run      2                  all threads are blocked
//! ```
//!
//! In a seeded run, a thread that has announced its wait does not continue by itself. Only a signal
//! can wake most such threads, so they are examined only if their process is [dirty](DirtySet),
//! which means that it may have run.
//!
//! A thread *spins* if it retries, without a pause, a call that corosync refuses until time has
//! passed. Such a thread counts as blocked, or time would never pass.

mod cpu_usage;
mod deadlines;
mod process_tree;
mod report;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::time::{Duration, Instant};

use quorate_ipc::server::Shortage;

use crate::dirty_set::DirtySet;
use crate::ids::ThreadId;
use crate::process;
use crate::thread_state::{BlockingCall, Thread, ThreadState};
use crate::threads::Examined;
use crate::waits::{Announced, Waits};
use cpu_usage::CpuUsage;

/// The CPU time after which virtual time stops waiting for a running thread to block.
const COMPUTING_LIMIT: Duration = Duration::from_secs(1);

/// The CPU time after which a thread whose calls corosync refuses is assumed to spin.
const SPINNING_LIMIT: Duration = Duration::from_millis(100);
/// The CPU time after which a thread that has spun before is assumed to spin again.
const SPINNING_AGAIN: Duration = Duration::from_millis(5);

/// How long after an examination of all threads it is enough to poll the one thread that was found
/// running, in real time. That is much cheaper than examining all threads again.
const QUICK_POLL_PERIOD: Duration = Duration::from_millis(8);

/// A thread's CPU time and the real time, both taken when the thread was first found running. They
/// are the baseline for measuring how long it has run without blocking.
#[derive(Clone, Copy, Debug)]
struct RunningSince {
    cpu_time: Duration,
    real: Instant,
}

#[derive(Debug)]
pub(crate) struct BlockDetector {
    /// The processes found by the last scan of `/proc`, by pid.
    processes: BTreeMap<u32, WatchedProcess>,
    /// The open file `ns_last_pid`, which contains the last pid that the kernel has assigned.
    last_pid: Option<File>,
    /// The text of `ns_last_pid` when the list of processes was last known to be complete. While
    /// the file has this text, no thread or process has been created, and no new scan is needed.
    complete_at: Option<String>,
    /// The pids from which the last scan of `/proc` started. These processes and all their
    /// descendants must be blocked before virtual time advances.
    roots: Vec<u32>,
    /// The pids of the `quorate launch` processes, which do nothing but wait for their descendants.
    /// They are examined only when some process has begun or ended.
    pub(crate) supervisors: BTreeSet<u32>,
    pub(crate) dirty: DirtySet,
    /// The blocked threads whose system calls must be inspected before virtual time skips, because
    /// they may have a timeout that the simulation does not know, or may wake without telling it.
    unsure: Vec<ThreadId>,
    /// The processes that have run, or have left the scanned process trees, since the last search
    /// for alarms and timers that the kernel runs in real time. The next search looks at these. The
    /// value says whether the process may have called `exec`.
    pub(crate) ran: BTreeMap<u32, bool>,
    /// The thread that was last found running or was last woken. This thread is examined first.
    running: Option<ThreadId>,
    /// The real time at which the last examination of the threads began.
    examined_at: Instant,
    /// The threads found running since all threads were last blocked.
    computing: BTreeMap<ThreadId, RunningSince>,
    cpu_usage: CpuUsage,
    /// Whether the last examination of all threads has found a spinning thread.
    has_spinning: bool,
    /// The real time at which a blocked thread was first seen with a timeout that it has not
    /// announced, or `None` if no announcement is awaited. After a grace period, that timeout is
    /// taken to run in real time.
    unknown_since: Option<Instant>,
    /// Whether any watched process is the daemon of a FUSE file system.
    has_fuse: bool,
    /// Whether the kernel has refused to show the system call of a blocked thread.
    hides_calls: bool,
    /// Whether the user has been warned that the kernel hides system calls.
    has_warned: bool,
    /// The exhausted resource, such as file descriptors, that kept a thread from being examined.
    /// Such a thread counts as running.
    pub(crate) shortage: Option<Shortage>,
}

/// Knowledge beyond `/proc` that helps to decide whether a thread is blocked.
#[derive(Clone, Copy)]
struct Hints<'a> {
    /// The processes whose calls corosync refuses until time has passed, and whose threads may
    /// spin.
    refused: &'a [u32],
    /// The announced waits. They are present only in a seeded run, where threads take turns.
    turns: Option<&'a Waits>,
}

impl BlockDetector {
    pub(crate) fn new() -> Self {
        Self {
            processes: BTreeMap::new(),
            last_pid: File::open("/proc/sys/kernel/ns_last_pid").ok(),
            complete_at: None,
            roots: Vec::new(),
            supervisors: BTreeSet::new(),
            dirty: DirtySet::default(),
            unsure: Vec::new(),
            ran: BTreeMap::new(),
            running: None,
            examined_at: Instant::now(),
            computing: BTreeMap::new(),
            cpu_usage: CpuUsage::default(),
            has_spinning: false,
            unknown_since: None,
            has_fuse: false,
            hides_calls: false,
            has_warned: false,
            shortage: None,
        }
    }

    /// Determines whether all threads of `processes` (sorted by pid) and their descendants are
    /// blocked. `refused` lists the processes whose threads may spin. In a seeded run, `turns` has
    /// the announced waits, which saves reading `/proc` for most threads.
    pub(crate) fn examine_all(
        &mut self,
        processes: &[u32],
        refused: &[u32],
        turns: Option<&Waits>,
    ) -> Examined {
        let hints = Hints { refused, turns };
        self.examined_at = Instant::now();
        self.has_spinning = false;
        // Examine the cached threads first. The process trees are scanned again only if those
        // threads are blocked and the cache may be out of date.
        let is_blocked = self.known_are_blocked(hints);
        if is_blocked && self.dirty.includes_all {
            self.dirty.includes_all = false;
            // Only the supervisor processes remain in doubt: all others have just been examined.
            self.dirty.processes.extend(&self.supervisors);
            self.complete_at = None;
        }
        let is_blocked =
            is_blocked && (self.is_complete(processes) || self.all_are_blocked(processes, hints));
        self.dirty.threads_changed = !is_blocked || self.has_spinning;
        if !is_blocked {
            // A thread that stays in state D may be waiting for a FUSE daemon of the run.
            let is_stuck = self.running_thread().is_some_and(|(_, thread)| {
                thread.state() == Some('D') && thread.blocked_since().elapsed() > crate::POLL
            });
            if is_stuck && !self.has_fuse {
                self.has_fuse = self.processes.keys().any(|id| process::serves_fuse(*id));
            }
            return self
                .computing_process(hints)
                .map_or(Examined::Running, Examined::Computing);
        }
        self.running = None;
        // Remember the threads whose deadlines must be verified before time skips.
        self.unsure = self.all_threads();
        if let Some(waits) = turns {
            let is_unsure = |id: &ThreadId| {
                waits.announced(*id) == Announced::Nothing && !self.is_quiet(*id, waits)
            };
            self.unsure = self.unsure.iter().copied().filter(is_unsure).collect();
        }
        if self.has_spinning {
            return Examined::Spinning;
        }
        self.dirty = DirtySet::default();
        self.computing.clear();
        Examined::Blocked
    }

    /// Returns a process that has computed for so long that virtual time stops waiting for it.
    fn computing_process(&mut self, hints: Hints<'_>) -> Option<u32> {
        let process = match self.running() {
            Some((process, used)) if used > COMPUTING_LIMIT => process,
            // In a seeded run, a chain of short threads cannot stop the clock, because starting
            // each thread takes virtual time.
            _ if hints.turns.is_some() => return None,
            _ => self.cpu_usage.computing(self.processes.keys().copied())?,
        };
        self.tracer().is_none().then_some(process)
    }

    /// Returns whether a thread has exited, or waits without a timeout only for a signal or a
    /// child's exit. A seeded run need not examine such a thread again until something may have
    /// woken it.
    fn is_quiet(&self, id: ThreadId, waits: &Waits) -> bool {
        self.thread(id).is_some_and(|thread| {
            let is_known = self.supervisors.contains(&id.process)
                || (thread.awaits_signal() && waits.contains(id));
            (is_known || thread.has_exited()) && thread.call() == BlockingCall::Untimed
        })
    }

    /// Returns whether the thread that was last found running is still in state R. That is a cheap
    /// proof that not all threads are blocked. Always returns false once `QUICK_POLL_PERIOD` has
    /// passed since all threads were examined, to force a new examination.
    pub(crate) fn is_still_running(&self) -> bool {
        self.examined_at.elapsed() < QUICK_POLL_PERIOD
            && self
                .running_thread()
                .is_some_and(|(_, it)| it.present_state() == Some('R'))
    }

    /// Determines cheaply whether all threads of a seeded run are blocked, after the running thread
    /// has announced a wait. Reads `/proc` only for the few threads that the kernel may have woken.
    /// Returns `None` if only [`Self::examine_all`] can tell.
    pub(crate) fn is_still_blocked(&mut self, waits: &Waits) -> Option<bool> {
        if self.dirty.includes_all || self.dirty.threads_changed {
            return None;
        }
        self.examined_at = Instant::now();
        // The kernel can wake a thread that polls its descriptors itself.
        for id in waits.polling() {
            if !self.thread(id)?.is_asleep() {
                return Some(false);
            }
        }
        // A thread that is blocked without an announcement may have continued unnoticed.
        for id in &self.unsure {
            if waits.announced(*id) != Announced::Nothing {
                continue;
            }
            let ThreadId { process, thread } = id;
            let watched = self.processes.get_mut(process)?.threads.get_mut(thread)?;
            if watched.thread.examine(self.has_fuse) != ThreadState::Blocked {
                self.dirty.processes.insert(*process);
                self.dirty.includes_all |= !waits.contains(*id);
                self.complete_at = None;
                self.ran.insert(*process, true);
                return None;
            }
        }
        // The kernel has assigned new pids. Give up, unless all of them belong to unrelated
        // processes.
        if !self.is_cache_current() {
            self.skip_foreign_ids()?;
        }
        self.running = None;
        self.dirty = DirtySet::default();
        self.computing.clear();
        Some(true)
    }

    fn thread(&self, ThreadId { process, thread }: ThreadId) -> Option<&Thread> {
        Some(&self.processes.get(&process)?.threads.get(&thread)?.thread)
    }

    fn watched(&mut self, ThreadId { process, thread }: ThreadId) -> Option<&mut WatchedThread> {
        self.processes.get_mut(&process)?.threads.get_mut(&thread)
    }

    fn running_thread(&self) -> Option<(ThreadId, &Thread)> {
        Some((self.running?, self.thread(self.running?)?))
    }

    /// Records that a thread has just been woken, so that it is examined first.
    pub(crate) fn woken(&mut self, thread: ThreadId) {
        self.running = Some(thread);
        self.dirty.processes.insert(thread.process);
        self.ran.entry(thread.process).or_default();
        if let Some(watched) = self.watched(thread) {
            watched.thread.woken();
        }
    }

    /// Returns the pid of the process whose thread was last found running, and the CPU time that
    /// this thread has used since all threads were last blocked.
    pub(crate) fn running(&self) -> Option<(u32, Duration)> {
        let (id, thread) = self.running_thread()?;
        let before = self.computing.get(&id)?.cpu_time;
        Some((id.process, thread.cpu_time().saturating_sub(before)))
    }

    /// Returns the pid of a debugger that keeps virtual time from advancing, because it has stopped
    /// the thread that was last found running.
    pub(crate) fn tracer(&self) -> Option<u32> {
        let (ThreadId { process, thread }, _) = self
            .running_thread()
            .filter(|(_, thread)| thread.state() == Some('t'))?;
        process::tracer(process, thread)
    }

    /// Records that all programs have blocked, so that the CPU time which they have used so far
    /// does not count as computing for long.
    pub(crate) fn note_pause(&mut self) {
        self.cpu_usage = CpuUsage::default();
    }

    /// Resets the CPU time counted for all threads. A spinning thread then has to run for a while
    /// before it counts as blocked again, and so can notice that the cluster has changed.
    pub(crate) fn restart_spinning(&mut self) {
        self.cpu_usage = CpuUsage::default();
        self.computing.clear();
    }

    /// Determines whether one thread is blocked, without reading `/proc` if it has announced a wait
    /// and nothing can have woken it. If the thread has run, this also marks the processes that it
    /// may have woken as dirty.
    fn examine(&mut self, id: ThreadId, hints: Hints<'_>) -> ThreadState {
        let ThreadId { process, thread } = id;
        if hints.turns.is_some_and(|waits| self.is_waiting(id, waits)) {
            return ThreadState::Blocked;
        }
        // A thread that is no longer watched counts as blocked.
        let found = self.processes.get_mut(&process);
        let Some(watched) = found.and_then(|process| process.threads.get_mut(&thread)) else {
            return ThreadState::Blocked;
        };
        let had_exited = watched.thread.has_exited();
        let state = watched.thread.examine(self.has_fuse);
        self.hides_calls |= matches!(watched.thread.call(), BlockingCall::Hidden { .. })
            && !watched.thread.is_gone();
        if state != ThreadState::Blocked {
            self.dirty.processes.insert(process);
            self.ran.insert(process, true);
        }
        // Treat a newly exited thread as having run, even if its scheduler statistics do not show
        // that yet.
        if watched.thread.has_exited() && (state == ThreadState::HasRun || !had_exited) {
            // The exit may have woken the parent and reparented the children, so rescan them.
            self.complete_at = None;
            self.mark_family_dirty(process);
            return ThreadState::HasRun;
        }
        // A thread without the preload library may have sent signals without announcing them.
        if state == ThreadState::HasRun && hints.turns.is_some_and(|waits| !waits.contains(id)) {
            let children = self.processes.get(&process).map(|it| &it.children);
            self.dirty.processes.extend(children.into_iter().flatten());
            self.dirty.includes_all |= !self.supervisors.contains(&process);
        }
        match state {
            ThreadState::Running => self.examine_running(id, hints),
            ThreadState::HasRun | ThreadState::Blocked => state,
        }
    }

    /// Returns whether a thread of a seeded run is known to be blocked without a full examination.
    fn is_waiting(&self, id: ThreadId, waits: &Waits) -> bool {
        let is_dirty = self.dirty.includes_all || self.dirty.processes.contains(&id.process);
        match waits.announced(id) {
            Announced::Parked if !is_dirty => true,
            Announced::Parked | Announced::Watched => {
                self.thread(id).is_some_and(Thread::is_asleep)
            }
            Announced::Nothing | Announced::Overdue => !is_dirty && self.is_quiet(id, waits),
        }
    }

    /// Marks a process, its ancestors and its children as dirty.
    fn mark_family_dirty(&mut self, process: u32) {
        let ancestors = std::iter::successors(Some(process), |id| self.processes.get(id)?.parent);
        // The limit ends the walk even if the cached parents form a cycle.
        let limit = self.processes.len() + 1;
        self.dirty.processes.extend(ancestors.take(limit));
        if let Some(watched) = self.processes.get(&process) {
            self.dirty.processes.extend(&watched.children);
        }
    }

    /// Counts the CPU time of a thread that was found running. Returns `Blocked` if the thread
    /// spins, and otherwise `Running`.
    fn examine_running(&mut self, id: ThreadId, hints: Hints<'_>) -> ThreadState {
        let found = self.processes.get_mut(&id.process);
        let Some(watched) = found.and_then(|process| process.threads.get_mut(&id.thread)) else {
            return ThreadState::Running;
        };
        let time = watched.thread.cpu_time();
        let since = self.computing.entry(id).or_insert(RunningSince {
            cpu_time: time,
            real: self.examined_at,
        });
        let used = time.saturating_sub(since.cpu_time);
        if hints.refused.contains(&id.process) && used >= watched.spinning_limit {
            watched.spinning_limit = SPINNING_AGAIN;
            self.has_spinning = true;
            return ThreadState::Blocked;
        }
        self.running = Some(id);
        ThreadState::Running
    }

    fn all_threads(&self) -> Vec<ThreadId> {
        let processes = self.processes.iter();
        processes
            .flat_map(|(&id, process)| process.ids(id))
            .collect()
    }

    /// Returns whether there was a moment at which all threads found by the last scan of `/proc`
    /// were blocked. Examines each thread at most twice.
    fn known_are_blocked(&mut self, hints: Hints<'_>) -> bool {
        let mut all = self.all_threads();
        all.retain(|id| !self.supervisors.contains(&id.process));
        // Begin with the thread that was last running or woken, which is the likeliest to run.
        let first = all.iter().position(|id| Some(*id) == self.running);
        let circle = all.iter().cycle().skip(first.unwrap_or(0));
        let mut in_a_row = 0;
        for &id in circle.take(2 * all.len()) {
            match self.examine(id, hints) {
                ThreadState::Running => return false,
                ThreadState::HasRun => in_a_row = 0,
                ThreadState::Blocked => in_a_row += 1,
            }
            if in_a_row == all.len() {
                break;
            }
        }
        in_a_row == all.len()
    }

    /// Returns whether the last scan has found this process.
    pub(crate) fn contains(&self, process: u32) -> bool {
        self.processes.contains_key(&process)
    }
}

/// A process with the threads, parent and children that the last scan has found.
#[derive(Debug)]
struct WatchedProcess {
    /// The open directory `/proc/PID/task`, whose link count gives the number of threads.
    task: File,
    threads: BTreeMap<u32, WatchedThread>,
    parent: Option<u32>,
    children: Vec<u32>,
}

/// A thread, with what is needed to recognize that it spins or has a timeout in real time.
#[derive(Debug)]
struct WatchedThread {
    thread: Thread,
    /// The CPU time after which this thread is assumed to spin, if corosync refuses its process's
    /// calls.
    spinning_limit: Duration,
    /// Whether the thread was last found blocked with a timeout that the simulation does not know,
    /// and that therefore runs in real time.
    waits_by_wall_clock: bool,
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    #[test]
    fn examination_distinguishes_sleeping_from_busy_process() {
        for (script, expected) in [("exec sleep 60", true), ("while :; do :; done", false)] {
            let mut child = Command::new("sh").args(["-c", script]).spawn().unwrap();
            let mut detector = BlockDetector::new();
            let slept = (0..1000).any(|_| {
                std::thread::sleep(Duration::from_millis(1));
                detector.examine_all(&[child.id()], &[], None) == Examined::Blocked
            });
            child.kill().unwrap();
            child.wait().unwrap();
            assert_eq!(slept, expected, "{script}");
        }
    }
}
