//! Detects whether all threads of programs are blocked.
//!
//! **Context.** Virtual time may only advance while all programs are blocked. A thread has the state S in
//! `/proc` from the moment at which it prepares to sleep, and may be preempted there for
//! milliseconds, before it looks once more and finds what it waits for. A wrong result would skip the rest of a scenario.
//!
//! **Decision.** A thread is blocked if it has a `wchan`, which it does not have while it is on a run queue. All
//! threads must be blocked in two examinations in a row that find the same threads, none of which has run in between:
//! then there was a moment at which all of them were. `wchan` is read before the history, so that a thread that ran
//! between two reads is noticed.
//!
//! **Consequence.** The kernel shows the `wchan` only to processes that may trace this one. The threads of other processes
//! count as blocked after 5 ms in state S.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::time::{Duration, Instant};

use crate::process::{ids, threads};
use crate::real_wait::timed_call;

/// How long a thread must sleep to count as blocked if it cannot be examined exactly.
const UNTRACEABLE_GRACE: Duration = Duration::from_millis(5);

/// Processor time after which virtual time no longer waits for a running thread.
const COMPUTING_LIMIT: Duration = Duration::from_secs(1);

/// The number of the field `startcode` in `/proc/PID/stat`, which is 1 if this process may not trace it.
const START_CODE: usize = 26;

/// Examines the threads of processes.
#[derive(Debug, Default)]
pub(crate) struct IdleDetector {
    /// The processes of the last examination.
    processes: BTreeMap<u32, Process>,
    /// The thread that ran at the last examination, which is likely to run still.
    running: Option<(u32, u32)>,
    /// Threads that were running since all were blocked, with the processor time that they had used.
    computing: BTreeMap<(u32, u32), Duration>,
}

/// A program that virtual time has to wait for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum RealTimeProgram {
    /// A thread waits with a timeout in real time.
    Waits {
        /// Its process.
        process: u32,
        /// The system call; `None` if this process may not examine it.
        call: Option<&'static str>,
    },
    /// A thread has used the processor for a second while time stood still.
    Computes {
        /// Its process.
        process: u32,
    },
}

impl IdleDetector {
    /// Whether all threads of these processes and of their descendants are blocked.
    pub(crate) fn is_blocked(&mut self, processes: &[u32]) -> bool {
        let blocked = self.find_running(processes);
        if blocked {
            self.computing.clear();
        } else if let Some(id) = self.running {
            let time = self
                .thread(id)
                .map_or(Duration::ZERO, |thread| thread.processor_time());
            self.computing.entry(id).or_insert(time);
        }
        blocked
    }

    /// The process of a thread that has been running for long, at the last examination and since all were
    /// blocked.
    pub(crate) fn computes(&mut self) -> Option<RealTimeProgram> {
        let id = self.running?;
        let since = *self.computing.get(&id)?;
        let time = self.thread(id)?.processor_time();
        let process = id.0;
        (time.saturating_sub(since) > COMPUTING_LIMIT)
            .then_some(RealTimeProgram::Computes { process })
    }

    fn find_running(&mut self, processes: &[u32]) -> bool {
        if let Some(thread) = self.running.and_then(|id| self.thread(id)) {
            if thread.examine() == State::Running {
                return false;
            }
        }
        self.running = None;
        // If nothing has changed, the previous call was the first examination.
        let mut examine = || self.examine(processes);
        examine().is_some_and(|unchanged| unchanged || examine() == Some(true))
    }

    fn thread(&mut self, (process, thread): (u32, u32)) -> Option<&mut Thread> {
        self.processes.get_mut(&process)?.threads.get_mut(&thread)
    }

    /// Examines all threads. Returns whether they are those of the last examination and have not run since, or `None`
    /// if one is running.
    fn examine(&mut self, processes: &[u32]) -> Option<bool> {
        let mut before = std::mem::take(&mut self.processes);
        let mut unchanged = true;
        let mut family = processes.to_vec();
        let mut next = 0;
        while let Some(&id) = family.get(next) {
            next += 1;
            if self.processes.contains_key(&id) {
                continue;
            }
            let known = before.remove(&id);
            let mut process = match known.map_or_else(|| Process::open(id), Ok) {
                Ok(process) => process,
                Err(error) if has_exited(&error) => continue,
                Err(_) => return None,
            };
            let examined = process.examine(&mut family);
            self.processes.insert(id, process);
            let (thread, state) = examined.ok()?;
            match state {
                State::Running => {
                    self.running = Some((id, thread));
                    self.processes.append(&mut before);
                    return None;
                }
                State::HasRun => unchanged = false,
                State::Blocked => {}
            }
        }
        Some(unchanged && before.is_empty())
    }

    /// The longest wait in real time among the blocked threads, with its length. `is_expected` says whether a process
    /// does not count, given whether this process may examine it.
    pub(crate) fn real_wait(
        &self,
        is_expected: impl Fn(u32, bool) -> bool,
    ) -> Option<(Duration, RealTimeProgram)> {
        let threads = self.processes.iter().flat_map(|(&process, found)| {
            let threads = found.threads.values();
            threads.map(move |thread| (process, thread))
        });
        let waits = threads.filter_map(|(process, thread)| {
            let call = match thread.is_untraceable {
                // It may wait without a timeout. One that has a child most likely waits for that.
                true if !thread.children.is_empty() => return None,
                true => None,
                false => Some(thread.timed_call?),
            };
            let time = thread.since.elapsed();
            let wait = RealTimeProgram::Waits { process, call };
            (!is_expected(process, call.is_some())).then_some((time, wait))
        });
        waits.max_by_key(|(time, _)| *time)
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    /// It runs, or waits for a processor or a disk.
    Running,
    /// It is blocked, and has run since the last examination.
    HasRun,
    /// It is blocked, and has been since the last examination.
    Blocked,
}

/// A process, with its directory `task` in `/proc`.
#[derive(Debug)]
struct Process {
    id: u32,
    /// The number of its links says how many threads there are.
    task: File,
    threads: BTreeMap<u32, Thread>,
}

impl Process {
    fn open(id: u32) -> io::Result<Self> {
        Ok(Self {
            id,
            task: File::open(format!("/proc/{id}/task"))?,
            threads: BTreeMap::new(),
        })
    }

    /// Examines the threads, and adds their children to `family`. If a thread is running, it is the one returned.
    fn examine(&mut self, family: &mut Vec<u32>) -> io::Result<(u32, State)> {
        let mut result = (self.id, State::Blocked);
        let mut unknown = Vec::new();
        loop {
            for (&id, thread) in &mut self.threads {
                if !unknown.is_empty() && !unknown.contains(&id) {
                    continue;
                }
                match thread.examine() {
                    State::Running => return Ok((id, State::Running)),
                    State::HasRun => result.1 = State::HasRun,
                    State::Blocked => {}
                }
                family.extend(&thread.children);
            }
            // A thread that was created before its creator was examined is counted now. The count does not show that
            // a new thread has replaced one that has exited.
            let all_exist = self.threads.values().all(|thread| !thread.last.is_empty());
            if all_exist && self.task.metadata()?.nlink() == 2 + self.threads.len() as u64 {
                return Ok(result);
            }
            let found = threads(self.id);
            self.threads.retain(|id, _| found.contains(id));
            unknown = found;
            unknown.retain(|id| !self.threads.contains_key(id));
            result.1 = State::HasRun;
            if unknown.is_empty() {
                return Ok(result);
            }
            for &id in &unknown {
                match Thread::open(self.id, id) {
                    Ok(thread) => drop(self.threads.insert(id, thread)),
                    Err(error) if has_exited(&error) => {}
                    Err(error) => return Err(error),
                }
            }
        }
    }
}

/// Files of a thread in `/proc`. Reading an open one takes a quarter of the time.
#[derive(Debug)]
struct Thread {
    process: u32,
    wchan: File,
    /// Its text changes whenever the thread has run.
    history: File,
    stat: File,
    children_file: File,
    /// Missing if this process may not trace it.
    syscall: Option<File>,
    /// This process may not examine it, as a set-user-ID program.
    is_untraceable: bool,
    /// Child processes at the last examination.
    children: Vec<u32>,
    /// The last text of `history`, and since when it has been that.
    last: String,
    since: Instant,
    /// Since then it has been in the state S, with a `wchan`.
    sleeps: bool,
    /// The system call in which it has been waiting with a timeout since then.
    timed_call: Option<&'static str>,
}

impl Thread {
    fn open(process: u32, thread: u32) -> io::Result<Self> {
        let open = |file: &str| File::open(format!("/proc/{process}/task/{thread}/{file}"));
        Ok(Self {
            process,
            wchan: open("wchan")?,
            history: open("schedstat").or_else(|_| open("status"))?,
            stat: open("stat")?,
            children_file: open("children")?,
            syscall: open("syscall").ok(),
            is_untraceable: false,
            children: Vec::new(),
            last: String::new(),
            since: Instant::now(),
            sleeps: false,
            timed_call: None,
        })
    }

    fn examine(&mut self) -> State {
        // What fails now has exited.
        let has_wchan = read_from(&self.wchan).is_some_and(|wchan| wchan != "0");
        let history = read_from(&self.history).unwrap_or_default();
        let has_run = history != self.last;
        if has_run {
            self.last = history;
            self.since = Instant::now();
            self.sleeps = false;
            self.timed_call = None;
        }
        let blocked = (self.sleeps && has_wchan) || self.is_blocked(has_wchan);
        if !blocked {
            return State::Running;
        }
        self.children = ids(&read_from(&self.children_file).unwrap_or_default());
        match has_run {
            true => State::HasRun,
            false => State::Blocked,
        }
    }

    /// The same from what changes only when the thread runs.
    fn is_blocked(&mut self, has_wchan: bool) -> bool {
        let stat = read_from(&self.stat).unwrap_or_default();
        let mut fields = stat.rsplit(") ").next().unwrap_or_default().split(' ');
        let state = fields.next().and_then(|state| state.chars().next());
        self.is_untraceable = fields.nth(START_CODE - 4) == Some("1");
        self.sleeps = state == Some('S') && has_wchan;
        if self.sleeps {
            // If it runs now, the next examination finds another history.
            let call = self.syscall.as_ref().and_then(read_from);
            self.timed_call = call.and_then(|call| timed_call(self.process, &call));
        }
        match state {
            None | Some('Z' | 'X' | 'T' | 't') => true,
            Some('S') if !has_wchan => {
                self.is_untraceable && self.since.elapsed() >= UNTRACEABLE_GRACE
            }
            state => state == Some('S'),
        }
    }

    /// The processor time that the thread has used; 0 if the kernel does not count it.
    fn processor_time(&self) -> Duration {
        let mut numbers = self.last.split_whitespace().map(str::parse);
        match (numbers.next(), numbers.next(), numbers.next()) {
            (Some(Ok(used)), Some(Ok(_)), Some(Ok(_))) => Duration::from_nanos(used),
            _ => Duration::ZERO,
        }
    }
}

/// The text of an open file in `/proc`.
fn read_from(file: &File) -> Option<String> {
    let mut text = String::new();
    let mut bytes = [0; 1024];
    loop {
        let count = file.read_at(&mut bytes, text.len() as u64).ok()?;
        text.push_str(&String::from_utf8_lossy(&bytes[..count]));
        // What is longer comes in parts that are almost full.
        if count < bytes.len() / 2 {
            return Some(text);
        }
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
    fn is_blocked_distinguishes_sleeping_from_busy_process() {
        for (script, expected) in [("exec sleep 60", true), ("while :; do :; done", false)] {
            let mut child = Command::new("sh").args(["-c", script]).spawn().unwrap();
            let mut detector = IdleDetector::default();
            let slept = (0..1000).any(|_| {
                std::thread::sleep(Duration::from_millis(1));
                detector.is_blocked(&[child.id()])
            });
            child.kill().unwrap();
            child.wait().unwrap();
            assert_eq!(slept, expected, "{script}");
        }
    }
}
