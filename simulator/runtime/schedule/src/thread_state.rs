//! The state of one thread, from its files in `/proc`.
//!
//! A thread has the state S from the moment at which it prepares to sleep. It may be preempted there for milliseconds,
//! before it polls once more and finds what it waits for. So it counts as blocked only if it has a `wchan`, which it
//! lacks on a run queue. Kernels before 5.16 may show no `wchan`; then the file `syscall` says the same. Where both are
//! hidden, a thread counts as blocked after [`GRACE`] in state S.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use crate::notices::is_reached;
use crate::process::{self, FileId, executable, ids};
use crate::timed_calls::{awaits_reader, call_name, is_sanitizer_thread, is_vfork, timed_call};

/// How long a thread must sleep to count as blocked if it cannot be examined exactly.
const GRACE: Duration = Duration::from_millis(5);

/// How long a thread in state S is taken to be on a run queue, if it lacks the `wchan` that others have; and how long one in
/// state D must wait for a lock of the kernel, to be taken to wait behind a client of FUSE.
const LONG_GRACE: Duration = Duration::from_millis(200);

/// Parts of the names of the kernel's functions in which a thread waits: for the child of a `vfork`, for a FUSE daemon, for a
/// disk, and perhaps with a timeout.
const VFORK: [&str; 3] = ["kernel_clone", "do_fork", "vfork"];
const FUSE: [&str; 2] = ["fuse", "request_wait_answer"];
const DISK: [&str; 10] = [
    "io_sched", "folio", "page", "buffer", "bio", "blk", "jbd2", "xlog", "btrfs", "rpc_",
];
const TIMED: [&str; 6] = ["sleep", "poll", "select", "futex", "timed", "timer"];

/// Whether this kernel has shown a `wchan`.
static HAS_WCHAN: AtomicBool = AtomicBool::new(false);

/// The number of the field `startcode` in `/proc/PID/stat`, which is 1 if this process may not trace it.
const START_CODE: usize = 26;

/// The result of an examination.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum State {
    /// It runs, or waits for a CPU, a disk, a debugger or the reader of the command's output.
    Running,
    /// It is blocked, and has run since the last examination.
    HasRun,
    /// It is blocked, and has been since the last examination.
    Blocked,
}

/// What a blocked thread waits in.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Call {
    /// No system call with a timeout.
    Untimed,
    /// This system call, with a timeout in real time.
    Timed(&'static str),
    /// The kernel hides the call, as Yama does. It may have a timeout that the preload library does not see, or not.
    Hidden { may_be_timed: bool },
    /// This process may not examine it, as in a set-user-ID program.
    Untraceable,
}

/// The files of a thread. Reading an open one takes a quarter of the time.
#[derive(Debug)]
pub(crate) struct Thread {
    process: u32,
    id: u32,
    wchan: Option<File>,
    /// Its text changes whenever the thread has run.
    history: File,
    stat: File,
    children: File,
    /// Missing if this process may not trace it.
    syscall: Option<File>,
    /// The last text of `history`, and since when it has been that.
    last: String,
    since: Instant,
    /// Since then it has been in the state S, with a `wchan`.
    sleeps: bool,
    /// Its state in `stat`; `None` if it is gone. A zombie that a debugger has yet to see counts as stopped by that.
    state: Option<char>,
    call: Call,
    /// Whether only a signal or the end of a child ends that call.
    awaits_signal: bool,
    /// The last program that it was seen to run, and whether the preload library sees its waits.
    reached: Option<(FileId, bool)>,
}

impl Thread {
    pub(crate) fn open(process: u32, id: u32) -> io::Result<Self> {
        let open = |file: &str| File::open(format!("/proc/{process}/task/{id}/{file}"));
        Ok(Self {
            process,
            id,
            wchan: open("wchan").ok(),
            history: open("schedstat").or_else(|_| open("status"))?,
            stat: open("stat")?,
            children: open("children")?,
            syscall: open("syscall").ok(),
            last: String::new(),
            since: Instant::now(),
            sleeps: false,
            state: Some('R'),
            reached: None,
            call: Call::Untimed,
            awaits_signal: false,
        })
    }

    fn wchan(&self) -> Option<String> {
        let wchan = self
            .wchan
            .as_ref()
            .and_then(read_from)
            .filter(|wchan| wchan != "0");
        wchan.inspect(|_| HAS_WCHAN.store(true, Relaxed))
    }

    /// Whether a thread that has announced its wait in its turn has not been woken. It had nothing to find when it began to
    /// wait, so that the state is enough.
    pub(crate) fn is_asleep(&self) -> bool {
        matches!(self.present_state(), Some('S' | 'T'))
    }

    /// Its state in `stat`; `None` if it is gone.
    pub(crate) fn present_state(&self) -> Option<char> {
        let mut text = [0; 64];
        let size = self.stat.read_at(&mut text, 0).ok()?;
        let rest = text[..size].rsplit(|byte| *byte == b')').next()?;
        rest.get(1).map(|state| char::from(*state))
    }

    /// Reads `wchan` before the history, so that a thread that runs between the two is noticed. `has_fuse` says whether a
    /// program of the run is the daemon of a FUSE file system.
    pub(crate) fn examine(&mut self, has_fuse: bool) -> State {
        if self.is_gone() {
            return State::Blocked;
        }
        // What fails now has exited.
        let wchan = self.wchan();
        let history = read_from(&self.history).unwrap_or_default();
        let has_run = history != self.last;
        if has_run {
            self.last = history;
            self.woken();
        }
        match (self.sleeps && wchan.is_some()) || self.is_blocked(wchan.as_deref(), has_fuse) {
            false => State::Running,
            true if has_run => State::HasRun,
            true => State::Blocked,
        }
    }

    /// Takes note that it has run, or is about to.
    pub(crate) fn woken(&mut self) {
        (self.since, self.sleeps) = (Instant::now(), false);
    }

    /// Reads what changes only when the thread runs. If it runs now, the next examination finds another history.
    fn is_blocked(&mut self, wchan: Option<&str>, has_fuse: bool) -> bool {
        let stat = read_from(&self.stat).unwrap_or_default();
        let mut fields = stat.rsplit(") ").next().unwrap_or_default().split(' ');
        self.state = fields.next().and_then(|state| state.chars().next());
        if self.state == Some('Z') && process::is_exit_held(self.process, self.id) {
            self.state = Some('t');
        }
        let is_untraceable = fields.nth(START_CODE - 4) == Some("1");
        (self.sleeps, self.awaits_signal, self.call) = (false, false, Call::Untimed);
        let is_in = |functions: &[&str]| {
            wchan.is_some_and(|wchan| functions.iter().any(|part| wchan.contains(part)))
        };
        // gVisor's history does not show that it runs.
        if self.state == Some('R') {
            self.since = Instant::now();
        }
        let waited = self.since.elapsed();
        match self.state {
            None | Some('Z' | 'X' | 'T') => true,
            Some('t') => process::has_frozen_tracer(self.process),
            Some('S') if is_untraceable => {
                self.call = Call::Untraceable;
                waited >= GRACE
            }
            Some('S') if wchan.is_none() && HAS_WCHAN.load(Relaxed) && waited < LONG_GRACE => false,
            Some('S') => {
                self.call = match self.syscall() {
                    Some(call)
                        if call.starts_with("running") || awaits_reader(self.process, &call) =>
                    {
                        return false;
                    }
                    Some(call) if is_sanitizer_thread(self.process, self.id, &call) => {
                        Call::Untimed
                    }
                    Some(call) => {
                        const CALLS: [&str; 5] =
                            ["waitpid", "waitid", "pause", "sigsuspend", "sigtimedwait"];
                        self.awaits_signal =
                            call_name(&call).is_some_and(|name| CALLS.contains(&name));
                        timed_call(self.process, &call).map_or(Call::Untimed, Call::Timed)
                    }
                    None if wchan.is_none() && waited < GRACE => return false,
                    // A thread that has begun to exit meanwhile shows no call either.
                    None if self.present_state() != Some('S') => return false,
                    None => Call::Hidden {
                        may_be_timed: (wchan.is_none() || is_in(&TIMED)) && !self.is_reached(),
                    },
                };
                self.sleeps = wchan.is_some();
                true
            }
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

    fn syscall(&self) -> Option<String> {
        self.syscall.as_ref().and_then(read_from)
    }

    /// Whether a child shares its memory, as far as the sizes show.
    fn has_child_in_vfork(&self) -> bool {
        let sizes = |process| process::read(process, process, "statm");
        self.children()
            .into_iter()
            .any(|child| sizes(child) == sizes(self.process))
    }

    fn is_reached(&mut self) -> bool {
        let Some(program) = executable(self.process) else {
            return true;
        };
        // A program maps the clock some time after it has begun.
        self.reached = self.reached.filter(|known| *known == (program, true));
        self.reached
            .get_or_insert_with(|| (program, is_reached(self.process)))
            .1
    }

    /// Its state and call, for people.
    pub(crate) fn describe(&self) -> String {
        let syscall = self.syscall().unwrap_or_default();
        let call = call_name(&syscall)
            .map(str::to_owned)
            .or_else(|| self.wchan());
        let call = call.map_or(String::new(), |call| format!(" in {call}"));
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

    /// Its state at the last examination.
    pub(crate) fn state(&self) -> Option<char> {
        self.state
    }

    /// What it waited in at the last examination.
    pub(crate) fn call(&self) -> Call {
        self.call
    }

    pub(crate) fn awaits_signal(&self) -> bool {
        self.awaits_signal
    }

    /// A moment after it last ran.
    pub(crate) fn blocked_since(&self) -> Instant {
        self.since
    }

    /// Whether it was a zombie, or gone, at the last examination.
    pub(crate) fn has_exited(&self) -> bool {
        matches!(self.state, None | Some('Z' | 'X'))
    }

    /// Whether its files were gone at the last examination.
    pub(crate) fn is_gone(&self) -> bool {
        self.state.is_none()
    }

    /// Its child processes.
    pub(crate) fn children(&self) -> Vec<u32> {
        ids(&read_from(&self.children).unwrap_or_default())
    }

    /// The CPU time that it had used at the last examination; 0 if the kernel does not count it.
    pub(crate) fn cpu_time(&self) -> Duration {
        let mut numbers = self.last.split_whitespace().map(str::parse);
        match (numbers.next(), numbers.next(), numbers.next()) {
            (Some(Ok(used)), Some(Ok(_)), Some(Ok(_))) => Duration::from_nanos(used),
            _ => Duration::ZERO,
        }
    }
}

/// The text of an open file in `/proc`.
pub(crate) fn read_from(file: &File) -> Option<String> {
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
