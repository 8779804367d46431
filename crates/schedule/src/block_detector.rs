//! Detects whether all threads of programs are blocked, and whether their deadlines are known.
//!
//! Threads are [examined](crate::thread_state) one after another, and one may wake another in between. So each must be
//! blocked without having run since its previous examination, all in a row: then there was a moment at which all of
//! them were blocked.
//!
//! Lists of threads and children are read again only if the kernel has assigned a process id since they were last read.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::time::{Duration, Instant};

use quorate_clock::LONGEST_SLICE_NS;

use quorate_ipc::server::Shortage;

use crate::process::threads;
use crate::thread_state::{Call, State, Thread, read_from};
use crate::threads::{Deadlines, Examined, WallClockProgram};

/// CPU time after which virtual time no longer waits for a running thread.
const COMPUTING_LIMIT: Duration = Duration::from_secs(1);

/// CPU time after which a thread that corosync refuses is taken to retry without a pause; less if it has done so before.
const SPINNING_LIMIT: Duration = Duration::from_millis(100);
const SPINNING_AGAIN: Duration = Duration::from_millis(5);

/// How long a wait may remain unregistered before it counts as a wait in real time. The preload library registers
/// its own within [`FIRST_SLICE_LIMIT`].
const UNREGISTERED_GRACE: Duration = Duration::from_millis(50);
const FIRST_SLICE_LIMIT: Duration = Duration::from_millis(10);

/// How long a thread that waits in slices may take to notice the end of its wait.
const SLICE_LIMIT: Duration = Duration::from_nanos(2 * LONGEST_SLICE_NS);

/// The ids of a process and of its thread.
type ThreadId = (u32, u32);

/// The processes that have registered waits or timers, each with its waits in slices.
pub(crate) type Registered = BTreeMap<u32, Vec<SlicedWait>>;

/// A registered wait whose system calls have a timeout nevertheless.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SlicedWait {
    /// The id of the thread, in its own PID namespace.
    pub(crate) thread: u32,
    /// Whether its deadline has been reached.
    pub(crate) is_over: bool,
}

/// Examines the threads of processes.
#[derive(Debug)]
pub(crate) struct BlockDetector {
    /// The processes of the last examination.
    processes: BTreeMap<u32, Process>,
    /// The file with the last process id that the kernel has assigned, and its text when `processes` was complete.
    last_pid: Option<File>,
    complete_at: Option<String>,
    /// The processes that were asked for then.
    roots: Vec<u32>,
    /// The processes that only wait for their descendants. They are examined when a process has begun or ended.
    pub(crate) supervisors: Vec<u32>,
    /// The thread that was running at the last examination or was woken since, which is examined first.
    running: Option<ThreadId>,
    /// When the last examination began.
    examined_at: Instant,
    /// Threads that were running since all were blocked, with the CPU time that they had used.
    computing: BTreeMap<ThreadId, Duration>,
    /// Whether the last examination ignored a thread that retries without a pause.
    has_spinning: bool,
    /// Since when all threads have been blocked, one with an unknown deadline.
    unknown_since: Option<Instant>,
    /// Why a thread could not be examined. It counts as running then.
    pub(crate) shortage: Option<Shortage>,
}

impl BlockDetector {
    pub(crate) fn new() -> Self {
        Self {
            processes: BTreeMap::new(),
            last_pid: File::open("/proc/sys/kernel/ns_last_pid").ok(),
            complete_at: None,
            roots: Vec::new(),
            supervisors: Vec::new(),
            running: None,
            examined_at: Instant::now(),
            computing: BTreeMap::new(),
            has_spinning: false,
            unknown_since: None,
            shortage: None,
        }
    }

    /// Examines all threads of these processes and of their descendants. A thread of the processes `refused`, which cannot
    /// continue before time passes, is not waited for if it only uses the CPU.
    pub(crate) fn examine_all(&mut self, processes: &[u32], refused: &[u32]) -> Examined {
        self.examined_at = Instant::now();
        self.has_spinning = false;
        let is_blocked = self.known_are_blocked(refused)
            && (self.is_complete(processes) || self.all_are_blocked(processes, refused));
        if !is_blocked {
            let computing = self.running_for(COMPUTING_LIMIT);
            return computing.map_or(Examined::Running, Examined::Computing);
        }
        self.running = None;
        if self.has_spinning {
            return Examined::Spinning;
        }
        self.computing.clear();
        Examined::Blocked
    }

    /// Names the process that has just been woken.
    pub(crate) fn woken(&mut self, process: u32) {
        self.running = Some((process, process));
    }

    /// The process that was running at the last examination, unless it has only just been woken.
    pub(crate) fn running_process(&self) -> Option<u32> {
        self.running_for(SPINNING_LIMIT)
    }

    /// Gives spinning threads CPU time to notice a change, before they count as blocked again.
    pub(crate) fn restart_spinning(&mut self) {
        self.computing.clear();
    }

    /// The process of the running thread, if that has used more than this CPU time since all were blocked.
    fn running_for(&self, time: Duration) -> Option<u32> {
        let id @ (process, thread) = self.running?;
        let thread = &self.processes.get(&process)?.threads.get(&thread)?.thread;
        let used = thread.cpu_time().saturating_sub(*self.computing.get(&id)?);
        (used > time).then_some(process)
    }

    fn examine(&mut self, id @ (process, thread): ThreadId, refused: &[u32]) -> State {
        let found = self.processes.get_mut(&process);
        let Some(watched) = found.and_then(|process| process.threads.get_mut(&thread)) else {
            return State::Blocked;
        };
        let had_exited = watched.thread.has_exited();
        let state = watched.thread.examine();
        // Its history may not show its last moments yet.
        if watched.thread.has_exited() && (state == State::HasRun || !had_exited) {
            // Its parent may be running, and its children have another one.
            self.complete_at = None;
        }
        if state != State::Running {
            return state;
        }
        let time = watched.thread.cpu_time();
        let used = time.saturating_sub(*self.computing.entry(id).or_insert(time));
        if refused.contains(&process) && used >= watched.spinning_limit {
            watched.spinning_limit = SPINNING_AGAIN;
            self.has_spinning = true;
            return State::Blocked;
        }
        self.running = Some(id);
        State::Running
    }

    fn known(&self) -> Vec<ThreadId> {
        let processes = self.processes.iter();
        let known = processes.flat_map(|(&id, process)| process.ids(id));
        known.collect()
    }

    /// Examines the threads of the last examination in a circle, until all in a row have not run.
    fn known_are_blocked(&mut self, refused: &[u32]) -> bool {
        let mut known = self.known();
        known.retain(|(process, _)| !self.supervisors.contains(process));
        let first = known.iter().position(|id| Some(*id) == self.running);
        let circle = known.iter().cycle().skip(first.unwrap_or(0));
        let mut in_a_row = 0;
        for &id in circle.take(2 * known.len()) {
            match self.examine(id, refused) {
                State::Running => return false,
                State::HasRun => in_a_row = 0,
                State::Blocked => in_a_row += 1,
            }
            if in_a_row == known.len() {
                break;
            }
        }
        in_a_row == known.len()
    }

    /// Whether the threads of the last examination are all that these processes and their descendants have.
    fn is_complete(&self, processes: &[u32]) -> bool {
        let is_known = |id: &u32| self.processes.contains_key(id) || self.roots.contains(id);
        self.complete_at.is_some()
            && processes.iter().all(is_known)
            && self.roots.iter().all(|root| processes.contains(root))
            && self.complete_at == self.last_pid.as_ref().and_then(read_from)
    }

    /// Finds all threads and examines them, until they are those of the previous round and have not run.
    fn all_are_blocked(&mut self, processes: &[u32], refused: &[u32]) -> bool {
        self.complete_at = None;
        for _ in 0..2 {
            let last_pid = self.last_pid.as_ref().and_then(read_from);
            match self.examine_family(processes, refused) {
                None => return false,
                Some(false) => {}
                Some(true) => {
                    // A thread may have run, and reaped a child, before its children were read.
                    let mut known = self.known().into_iter();
                    let is_blocked = known.all(|id| self.examine(id, refused) == State::Blocked);
                    self.complete_at = last_pid.filter(|_| is_blocked);
                    return is_blocked;
                }
            }
        }
        false
    }

    /// Ends an examination that has failed.
    fn give_up(&mut self, error: &io::Error) -> Option<bool> {
        let shortage = Shortage::of_errno(error.raw_os_error()?, "/proc".as_ref());
        self.shortage = self.shortage.take().or(shortage);
        None
    }

    /// Returns whether the threads are those of the last examination and have not run since, or `None` if one is running.
    fn examine_family(&mut self, processes: &[u32], refused: &[u32]) -> Option<bool> {
        let mut unchanged = true;
        let mut found = Vec::new();
        let mut descendants = Vec::new();
        let mut next = processes.to_vec();
        while let Some(id) = next.pop() {
            if found.contains(&id) {
                continue;
            }
            if let Entry::Vacant(new) = self.processes.entry(id) {
                match Process::open(id) {
                    Ok(process) => _ = new.insert(process),
                    Err(error) if has_exited(&error) => continue,
                    Err(error) => return self.give_up(&error),
                }
            }
            found.push(id);
            let threads: Vec<_> = self.processes.get(&id)?.ids(id).collect();
            for thread in threads {
                match self.examine(thread, refused) {
                    State::Running => return None,
                    State::HasRun => unchanged = false,
                    State::Blocked => {}
                }
            }
            // After the examination: a blocked thread has finished creating others.
            let process = self.processes.get_mut(&id)?;
            let new = match process.update_threads(id) {
                Ok(new) => new,
                Err(error) => return self.give_up(&error),
            };
            for thread in new {
                unchanged = false;
                if self.examine((id, thread), refused) == State::Running {
                    return None;
                }
            }
            let threads = self.processes.get(&id)?.threads.values();
            let children: Vec<_> = threads.flat_map(|one| one.thread.children()).collect();
            descendants.extend(&children);
            next.extend(children);
        }
        let before = self.processes.len();
        self.processes.retain(|id, _| found.contains(id));
        self.roots = processes.to_vec();
        self.roots.retain(|root| !descendants.contains(root));
        Some(unchanged && self.processes.len() == before)
    }

    /// The processes that [`Self::examine_all`] has found blocked, each with a moment after it last ran.
    pub(crate) fn blocked_processes(&self) -> impl Iterator<Item = (u32, Instant)> {
        self.processes.iter().filter_map(|(&id, process)| {
            let threads = process.threads.values();
            Some((
                id,
                threads
                    .map(|watched| watched.thread.blocked_since())
                    .max()?,
            ))
        })
    }

    /// A program has registered or ended a wait, so the next unknown deadline is another one.
    pub(crate) fn waits_changed(&mut self) {
        self.unknown_since = None;
    }

    /// Whether the deadline of every thread is known, after [`Self::examine_all`] has found all of them blocked.
    pub(crate) fn deadlines(&mut self, registered: &Registered) -> Deadlines {
        let since = self.unknown_since.take().unwrap_or_else(Instant::now);
        // A pause of this process after the examination does not count.
        let is_late = self.examined_at.saturating_duration_since(since) >= UNREGISTERED_GRACE;
        let (mut is_awaited, mut result) = (false, Deadlines::Known);
        for (&process, found) in &mut self.processes {
            for watched in found.threads.values_mut() {
                let (thread, waits) = (&mut watched.thread, registered.get(&process));
                let was_unregistered = std::mem::take(&mut watched.waits_by_wall_clock);
                let has_wait = |thread: &mut Thread, is_over| {
                    let mut sliced = waits.into_iter().flatten();
                    sliced.any(|wait| wait.is_over == is_over && wait.thread == thread.own_id())
                };
                let call = match thread.call() {
                    Call::Untimed => continue,
                    _ if has_wait(thread, false) => continue,
                    _ if has_wait(thread, true)
                        && self.examined_at < thread.blocked_since() + SLICE_LIMIT =>
                    {
                        is_awaited = true;
                        continue;
                    }
                    // It may wait without a timeout. One that has a child most likely waits for that.
                    Call::Untraceable if waits.is_some() || !thread.children().is_empty() => {
                        continue;
                    }
                    Call::Untraceable => None,
                    Call::HiddenFutex => {
                        is_awaited |= self.examined_at < thread.blocked_since() + FIRST_SLICE_LIMIT;
                        continue;
                    }
                    Call::Timed(call) => Some(call),
                };
                watched.waits_by_wall_clock = was_unregistered || is_late;
                let program = WallClockProgram::Waits { process, call };
                match (was_unregistered, is_late, result) {
                    (false, false, _) => self.unknown_since = Some(since),
                    (false, true, _) => result = Deadlines::WallClock(program, Some(since)),
                    (true, _, Deadlines::Known) => result = Deadlines::WallClock(program, None),
                    (true, ..) => {}
                }
            }
        }
        if is_awaited || self.unknown_since.is_some() {
            Deadlines::Awaited
        } else {
            result
        }
    }
}

/// A process, with its directory `task` in `/proc`.
#[derive(Debug)]
struct Process {
    /// The number of its links says how many threads there are.
    task: File,
    threads: BTreeMap<u32, WatchedThread>,
}

/// A thread, and what earlier examinations have shown.
#[derive(Debug)]
struct WatchedThread {
    thread: Thread,
    spinning_limit: Duration,
    waits_by_wall_clock: bool,
}

impl Process {
    fn open(id: u32) -> io::Result<Self> {
        Ok(Self {
            task: File::open(format!("/proc/{id}/task"))?,
            threads: BTreeMap::new(),
        })
    }

    fn ids(&self, id: u32) -> impl Iterator<Item = ThreadId> {
        self.threads.keys().map(move |&thread| (id, thread))
    }

    /// Forgets threads that have exited, and returns new ones.
    fn update_threads(&mut self, id: u32) -> io::Result<Vec<u32>> {
        // The count does not show that a new thread has replaced one that has exited.
        self.threads.retain(|_, watched| !watched.thread.is_gone());
        if self.task.metadata()?.nlink() == 2 + self.threads.len() as u64 {
            return Ok(Vec::new());
        }
        let mut new = threads(id);
        new.retain(|thread| !self.threads.contains_key(thread));
        for &thread in &new {
            match Thread::open(id, thread) {
                Ok(opened) => {
                    let watched = WatchedThread {
                        thread: opened,
                        spinning_limit: SPINNING_LIMIT,
                        waits_by_wall_clock: false,
                    };
                    self.threads.insert(thread, watched);
                }
                Err(error) if has_exited(&error) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(new)
    }
}

fn has_exited(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::ENOENT | libc::ESRCH))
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
                detector.examine_all(&[child.id()], &[]) == Examined::Blocked
            });
            child.kill().unwrap();
            child.wait().unwrap();
            assert_eq!(slept, expected, "{script}");
        }
    }
}
