//! Determines from `/proc` whether one thread is blocked, and in which system call.
//!
//! A thread is in state S from the moment at which it prepares to sleep. It may be preempted there
//! for milliseconds, before it polls once more and finds what it waits for. So a thread counts as
//! blocked only if it has a `wchan`, which it lacks on a run queue. Kernels before 5.16 may show no
//! `wchan`; then the file `syscall` tells whether the thread is running. Where both are hidden, a
//! thread counts as blocked after [`GRACE`] in state S.
//!
//! A thread's `wchan` is the name of the kernel function in which it sleeps. Its state letter is R
//! (runnable), S (asleep), D (in an uninterruptible wait), T (stopped by a signal), t (stopped by a
//! debugger), or Z or X (exited).

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use crate::notices;
use crate::process::{self, ExecutableId, executable, ids};
use crate::timed_calls::{awaits_reader, call_name, is_sanitizer_thread, is_vfork, timed_call};

/// How long a thread must sleep to count as blocked if the kernel hides its `wchan` and system
/// call.
const GRACE: Duration = Duration::from_millis(5);

/// The real time after which a thread counts as blocked if `/proc` leaves that in doubt. Until
/// then, a thread in state S without a `wchan` is assumed to wait for a CPU. In a run with a FUSE
/// daemon, a thread in state D is afterwards assumed to wait for a kernel lock that a FUSE client
/// holds.
const LONG_GRACE: Duration = Duration::from_millis(200);

/// Substrings of `wchan` that show a thread waiting for the child of a `vfork`.
const VFORK: [&str; 3] = ["kernel_clone", "do_fork", "vfork"];
/// Substrings of `wchan` that show a thread waiting for a FUSE daemon.
const FUSE: [&str; 2] = ["fuse", "request_wait_answer"];
/// Substrings of `wchan` that show a thread waiting for a disk.
const DISK: [&str; 10] = [
    "io_sched", "folio", "page", "buffer", "bio", "blk", "jbd2", "xlog", "btrfs", "rpc_",
];
/// Substrings of `wchan` that show a thread in a wait that may have a timeout.
const TIMED: [&str; 6] = ["sleep", "poll", "select", "futex", "timed", "timer"];

/// The system calls that wait only for a signal or a child's exit.
const SIGNAL_CALLS: [&str; 5] = ["waitpid", "waitid", "pause", "sigsuspend", "sigtimedwait"];

/// Whether the kernel has ever shown a `wchan`. If so, a thread without one is not really asleep;
/// otherwise the kernel may just hide it.
static HAS_WCHAN: AtomicBool = AtomicBool::new(false);

/// The number of the field `startcode` in `/proc/PID/stat`. The field reads 1 if the reader may not
/// trace the process.
const START_CODE: usize = 26;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ThreadState {
    /// The thread is running, or waits for a CPU, a disk, a debugger or the reader of Quorate's
    /// output.
    Running,
    /// The thread is blocked, but has run since it was last examined.
    HasRun,
    /// The thread is blocked, and has not run since it was last examined.
    Blocked,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum BlockingCall {
    /// The thread is not in a system call with a timeout.
    Untimed,
    /// The thread is in the named system call, with a timeout in real time.
    Timed(&'static str),
    /// The kernel hides the thread's system call, as Yama does. `may_be_timed` says whether the
    /// call could have a timeout that the preload library does not see.
    Hidden { may_be_timed: bool },
    /// The simulator lacks permission to inspect the thread, as in a set-user-ID program.
    Untraceable,
}

/// A thread's files in `/proc`, and the state last read from them. The files stay open, because
/// that cuts the time of a read to a quarter.
#[derive(Debug)]
pub(crate) struct Thread {
    process: u32,
    id: u32,
    wchan: Option<File>,
    /// The thread's file `schedstat`, or else `status`, whose text changes whenever the thread has
    /// run.
    statistics: File,
    stat: File,
    children: File,
    /// The thread's file `syscall`; `None` if the file cannot be opened, as for another user's
    /// thread. Under Yama the file opens, but reading it fails.
    syscall: Option<File>,
    /// The text of `statistics` as last read, kept to detect whether the thread has run.
    last: String,
    /// The real time at which the thread was last woken, or last found to have run.
    since: Instant,
    /// Whether `/proc` has shown state S and a `wchan` since the thread last ran. Its state then
    /// need not be read again.
    sleeps: bool,
    /// The thread's state letter in `stat`; `None` if the thread is gone. A zombie that its
    /// debugger has yet to reap counts as stopped by the debugger (`t`).
    state: Option<char>,
    call: BlockingCall,
    /// Whether the thread is in a system call that waits only for a signal or a child's exit.
    awaits_signal: bool,
    /// The executable that the thread was last seen running, if the preload library intercepts that
    /// program's waits.
    intercepted: Option<ExecutableId>,
}

impl Thread {
    pub(crate) fn open(process: u32, id: u32) -> io::Result<Self> {
        let open = |file: &str| File::open(format!("/proc/{process}/task/{id}/{file}"));
        Ok(Self {
            process,
            id,
            wchan: open("wchan").ok(),
            statistics: open("schedstat").or_else(|_| open("status"))?,
            stat: open("stat")?,
            children: open("children")?,
            syscall: open("syscall").ok(),
            last: String::new(),
            since: Instant::now(),
            sleeps: false,
            state: Some('R'),
            intercepted: None,
            call: BlockingCall::Untimed,
            awaits_signal: false,
        })
    }

    fn wchan(&self) -> Option<String> {
        let wchan = read_from(self.wchan.as_ref()?)?;
        // The file reads 0 if the thread is on a run queue, or if the kernel hides the function.
        if wchan == "0" {
            return None;
        }
        HAS_WCHAN.store(true, Relaxed);
        Some(wchan)
    }

    /// Returns whether the thread is in state S or T now. That proves it blocked only if it has
    /// announced its wait in a seeded run, because then nothing that it waits for was ready when it
    /// began to wait.
    pub(crate) fn is_asleep(&self) -> bool {
        matches!(self.present_state(), Some('S' | 'T'))
    }

    /// Reads the thread's current state letter from `stat`; `None` if the thread is gone.
    pub(crate) fn present_state(&self) -> Option<char> {
        // The file begins like `4711 (name) S 4710`, and the name may itself contain parentheses.
        let mut text = [0; 64];
        let size = self.stat.read_at(&mut text, 0).ok()?;
        let rest = text[..size].rsplit(|byte| *byte == b')').next()?;
        rest.get(1).map(|state| char::from(*state))
    }

    /// Determines whether the thread is blocked, and whether it has run since the last call.
    /// `has_fuse` says whether a program of the run is the daemon of a FUSE file system.
    pub(crate) fn examine(&mut self, has_fuse: bool) -> ThreadState {
        if self.is_gone() {
            return ThreadState::Blocked;
        }
        // Read `wchan` before the scheduler statistics, to notice a thread that runs between the
        // two reads. A failed read means that the thread has exited.
        let wchan = self.wchan();
        let statistics = read_from(&self.statistics).unwrap_or_default();
        let has_run = statistics != self.last;
        if has_run {
            self.last = statistics;
            self.woken();
        }
        // A thread that was asleep and has not run since needs no further reads.
        let still_sleeps = self.sleeps && wchan.is_some();
        if !still_sleeps && !self.is_blocked(wchan.as_deref(), has_fuse) {
            ThreadState::Running
        } else if has_run {
            ThreadState::HasRun
        } else {
            ThreadState::Blocked
        }
    }

    /// Records that the thread has run, or is about to run.
    pub(crate) fn woken(&mut self) {
        self.since = Instant::now();
        self.sleeps = false;
    }

    /// Reads the thread's state and system call, and returns whether the thread is blocked. If the
    /// thread runs meanwhile, the next examination notices that from its scheduler statistics.
    fn is_blocked(&mut self, wchan: Option<&str>, has_fuse: bool) -> bool {
        let stat = read_from(&self.stat).unwrap_or_default();
        let mut fields = stat.rsplit(") ").next().unwrap_or_default().split(' ');
        self.state = fields.next().and_then(|state| state.chars().next());
        if self.state == Some('Z') && process::is_exit_held(self.process, self.id) {
            self.state = Some('t');
        }
        // The iterator stands at field 4, after the state.
        let is_untraceable = fields.nth(START_CODE - 4) == Some("1");
        self.sleeps = false;
        self.awaits_signal = false;
        self.call = BlockingCall::Untimed;
        let is_in = |functions: &[&str]| sleeps_in(wchan, functions);
        // Under gVisor, a thread's statistics do not show that it has run, so rely on state R.
        if self.state == Some('R') {
            self.since = Instant::now();
        }
        let waited = self.since.elapsed();
        match self.state {
            None | Some('Z' | 'X' | 'T') => true,
            Some('t') => process::has_frozen_tracer(self.process),
            Some('S') if is_untraceable => {
                self.call = BlockingCall::Untraceable;
                waited >= GRACE
            }
            // This kernel shows a `wchan` for sleeping threads, so the thread is on a run queue.
            Some('S') if wchan.is_none() && HAS_WCHAN.load(Relaxed) && waited < LONG_GRACE => false,
            Some('S') => {
                let Some(call) = self.read_blocking_call(wchan, waited) else {
                    return false;
                };
                self.call = call;
                self.sleeps = wchan.is_some();
                true
            }
            // An uninterruptible wait counts as blocked only if another program of the run must end
            // it: the child of a `vfork`, or a FUSE daemon.
            Some('D') if is_in(&VFORK) => true,
            Some('D') if has_fuse && (is_in(&FUSE) || (waited >= LONG_GRACE && !is_in(&DISK))) => {
                true
            }
            Some('D') if wchan.is_none() && waited >= GRACE => match self.syscall() {
                Some(call) => is_vfork(&call),
                None => waited >= LONG_GRACE && self.has_child_in_vfork(),
            },
            _ => false,
        }
    }

    /// Classifies the system call of a thread that has been in state S for the time `waited`, and
    /// updates `awaits_signal`. Returns `None` if the thread does not count as blocked after all.
    fn read_blocking_call(
        &mut self,
        wchan: Option<&str>,
        waited: Duration,
    ) -> Option<BlockingCall> {
        let Some(syscall) = self.syscall() else {
            let is_too_early = wchan.is_none() && waited < GRACE;
            // The system call is also unreadable if the thread has just begun to exit.
            if is_too_early || self.present_state() != Some('S') {
                return None;
            }
            let looks_timed = wchan.is_none() || sleeps_in(wchan, &TIMED);
            let may_be_timed = looks_timed && !self.is_intercepted();
            return Some(BlockingCall::Hidden { may_be_timed });
        };
        if syscall.starts_with("running") || awaits_reader(self.process, &syscall) {
            return None;
        }
        if is_sanitizer_thread(self.process, self.id, &syscall) {
            return Some(BlockingCall::Untimed);
        }
        self.awaits_signal = call_name(&syscall).is_some_and(|name| SIGNAL_CALLS.contains(&name));
        let timed = timed_call(self.process, &syscall);
        Some(timed.map_or(BlockingCall::Untimed, BlockingCall::Timed))
    }

    fn syscall(&self) -> Option<String> {
        self.syscall.as_ref().and_then(read_from)
    }

    /// Returns whether a child seems to share the thread's memory, as after `vfork`, judging by
    /// equal sizes in `statm`.
    fn has_child_in_vfork(&self) -> bool {
        let sizes = |process| process::read(process, process, "statm");
        self.children()
            .into_iter()
            .any(|child| sizes(child) == sizes(self.process))
    }

    /// Returns whether the preload library intercepts the thread's waits. A process whose
    /// executable cannot be identified counts as intercepted.
    fn is_intercepted(&mut self) -> bool {
        let Some(program) = executable(self.process) else {
            return true;
        };
        // Do not cache a negative result: a program maps the virtual clock only some time after it
        // starts.
        if self.intercepted != Some(program) {
            self.intercepted = notices::is_intercepted(self.process).then_some(program);
        }
        self.intercepted.is_some()
    }

    /// Describes the thread's state and system call for the user, as in `waits in poll`.
    pub(crate) fn describe(&self) -> String {
        let syscall = self.syscall().unwrap_or_default();
        let call = call_name(&syscall)
            .map(str::to_owned)
            .or_else(|| self.wchan());
        let call = call.map_or_default(|call| format!(" in {call}"));
        match self.present_state() {
            Some('R') => "is running".to_owned(),
            Some('S') if awaits_reader(self.process, &syscall) => {
                format!("waits{call} for the reader of the output")
            }
            Some('S') => format!("waits{call}"),
            Some('D') => format!("waits{call} uninterruptibly (state D)"),
            Some('T') => "is stopped".to_owned(),
            Some('t') => "is stopped by a debugger".to_owned(),
            _ => "has ended".to_owned(),
        }
    }

    /// Returns the state letter that the thread had when it was last examined.
    pub(crate) fn state(&self) -> Option<char> {
        self.state
    }

    /// Returns the kind of system call in which the thread was blocked when it was last examined.
    pub(crate) fn call(&self) -> BlockingCall {
        self.call
    }

    pub(crate) fn awaits_signal(&self) -> bool {
        self.awaits_signal
    }

    /// Returns the real time at which the thread was last woken, or last found to have run.
    pub(crate) fn blocked_since(&self) -> Instant {
        self.since
    }

    /// Returns whether the thread was a zombie, or gone, when it was last examined.
    pub(crate) fn has_exited(&self) -> bool {
        matches!(self.state, None | Some('Z' | 'X'))
    }

    /// Returns whether the thread had disappeared from `/proc` when it was last examined.
    pub(crate) fn is_gone(&self) -> bool {
        self.state.is_none()
    }

    pub(crate) fn children(&self) -> Vec<u32> {
        ids(&read_from(&self.children).unwrap_or_default())
    }

    /// Returns the CPU time that the thread had used when it was last examined; 0 if the kernel
    /// does not count CPU time.
    pub(crate) fn cpu_time(&self) -> Duration {
        // `schedstat` has three numbers, of which the first is the CPU time in nanoseconds. The
        // text of `status`, which is read where that file is missing, does not match.
        let mut numbers = self.last.split_whitespace().map(str::parse);
        match (numbers.next(), numbers.next(), numbers.next()) {
            (Some(Ok(used)), Some(Ok(_)), Some(Ok(_))) => Duration::from_nanos(used),
            _ => Duration::ZERO,
        }
    }
}

/// Returns whether a thread's `wchan` contains one of the substrings in `functions`.
fn sleeps_in(wchan: Option<&str>, functions: &[&str]) -> bool {
    wchan.is_some_and(|wchan| functions.iter().any(|part| wchan.contains(part)))
}

/// Reads the whole text of an open file in `/proc`, from the start.
pub(crate) fn read_from(file: &File) -> Option<String> {
    let mut text = Vec::new();
    let mut bytes = [0; 1024];
    loop {
        let count = file.read_at(&mut bytes, text.len() as u64).ok()?;
        text.extend_from_slice(&bytes[..count]);
        // A read that fills less than half the buffer is the last, because `/proc` returns longer
        // texts in nearly full chunks.
        if count < bytes.len() / 2 {
            return Some(String::from_utf8_lossy(&text).into_owned());
        }
    }
}
