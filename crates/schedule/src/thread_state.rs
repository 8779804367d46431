//! The state of one thread, from its files in `/proc`.
//!
//! A thread has the state S from the moment at which it prepares to sleep. It may be preempted there for milliseconds,
//! before it polls once more and finds what it waits for. So it counts as blocked only if it has a `wchan`, which it
//! lacks on a run queue. The kernel shows the `wchan` only to processes that may trace this one: the threads of
//! other processes count as blocked after [`UNTRACEABLE_GRACE`] in state S.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::time::{Duration, Instant};

use crate::process::{ids, own_id};
use crate::timed_calls::{awaits_reader, timed_call};

/// How long a thread must sleep to count as blocked if it cannot be examined exactly.
const UNTRACEABLE_GRACE: Duration = Duration::from_millis(5);

/// The number of the field `startcode` in `/proc/PID/stat`, which is 1 if this process may not trace it.
const START_CODE: usize = 26;

/// The result of an examination.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum State {
    /// It runs, or waits for a CPU, a disk or the reader of the command's output.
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
    /// A futex, whose timeout Yama hides from a process that is not the thread's ancestor.
    HiddenFutex,
    /// This process may not examine it, as in a set-user-ID program.
    Untraceable,
}

/// The files of a thread. Reading an open one takes a quarter of the time.
#[derive(Debug)]
pub(crate) struct Thread {
    process: u32,
    id: u32,
    /// Its id in its own PID namespace, once that was needed.
    own_id: Option<u32>,
    wchan: File,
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
    has_exited: bool,
    call: Call,
}

impl Thread {
    pub(crate) fn open(process: u32, id: u32) -> io::Result<Self> {
        let open = |file: &str| File::open(format!("/proc/{process}/task/{id}/{file}"));
        Ok(Self {
            process,
            id,
            own_id: None,
            wchan: open("wchan")?,
            history: open("schedstat").or_else(|_| open("status"))?,
            stat: open("stat")?,
            children: open("children")?,
            syscall: open("syscall").ok(),
            last: String::new(),
            since: Instant::now(),
            sleeps: false,
            has_exited: false,
            call: Call::Untimed,
        })
    }

    /// Reads `wchan` before the history, so that a thread that runs between the two is noticed.
    pub(crate) fn examine(&mut self) -> State {
        // What fails now has exited.
        let wchan = read_from(&self.wchan).filter(|wchan| wchan != "0");
        let history = read_from(&self.history).unwrap_or_default();
        let has_run = history != self.last;
        if has_run {
            self.last = history;
            self.since = Instant::now();
            self.sleeps = false;
        }
        match (self.sleeps && wchan.is_some()) || self.is_blocked(wchan.as_deref()) {
            false => State::Running,
            true if has_run => State::HasRun,
            true => State::Blocked,
        }
    }

    /// Reads what changes only when the thread runs. If it runs now, the next examination finds another history.
    fn is_blocked(&mut self, wchan: Option<&str>) -> bool {
        let stat = read_from(&self.stat).unwrap_or_default();
        let mut fields = stat.rsplit(") ").next().unwrap_or_default().split(' ');
        let state = fields.next().and_then(|state| state.chars().next());
        let is_untraceable = fields.nth(START_CODE - 4) == Some("1");
        self.sleeps = state == Some('S') && wchan.is_some();
        self.has_exited = matches!(state, None | Some('Z' | 'X'));
        self.call = Call::Untimed;
        match (state, wchan) {
            (None | Some('Z' | 'X' | 'T' | 't'), _) => true,
            (Some('S'), None) if is_untraceable => {
                self.call = Call::Untraceable;
                self.since.elapsed() >= UNTRACEABLE_GRACE
            }
            (Some('S'), Some(wchan)) => {
                self.call = match self.syscall.as_ref().and_then(read_from) {
                    Some(call) if awaits_reader(self.process, &call) => {
                        self.sleeps = false;
                        return false;
                    }
                    Some(call) => timed_call(self.process, &call).map_or(self.call, Call::Timed),
                    None if wchan.contains("futex") => Call::HiddenFutex,
                    None => Call::Untimed,
                };
                true
            }
            _ => false,
        }
    }

    /// What it waited in at the last examination.
    pub(crate) fn call(&self) -> Call {
        self.call
    }

    /// A moment after it last ran.
    pub(crate) fn blocked_since(&self) -> Instant {
        self.since
    }

    /// Whether it was a zombie, or gone, at the last examination.
    pub(crate) fn has_exited(&self) -> bool {
        self.has_exited
    }

    /// Whether its files were gone at the last examination.
    pub(crate) fn is_gone(&self) -> bool {
        self.last.is_empty()
    }

    /// Its child processes.
    pub(crate) fn children(&self) -> Vec<u32> {
        ids(&read_from(&self.children).unwrap_or_default())
    }

    /// What `gettid` returns in it.
    pub(crate) fn own_id(&mut self) -> u32 {
        let (process, id) = (self.process, self.id);
        *self.own_id.get_or_insert_with(|| own_id(process, id))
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
