//! Detects timers that the kernel expires in real time.
//!
//! A program that the preload library does not reach, or that makes its own system calls, may be blocked without a
//! timeout while such a timer runs. `/proc` shows timerfds and POSIX timers. It does not show `alarm`, so a program without
//! the library is taken to have one if it handles `SIGALRM` or can call that function.
//!
//! Reading all that costs as much as a wait. So a process that has run is scanned again after 1, 2, 3, 4, 8, 16… runs,
//! and before virtual time is [`LONGEST_GAP`] past its last scan.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use quorate_clock::programs::{LIBRARY, Obstacle};

use crate::idle_detector::{Deadlines, RealTimeProgram};
use crate::process::has_signal;
use crate::sys::after_each;
use crate::timers::Timers;

const LONGEST_GAP: Duration = Duration::from_secs(5);

/// A device and an inode.
type FileId = (u64, u64);

/// What is known of the processes of the programs.
#[derive(Debug, Default)]
pub(crate) struct RealTimers(BTreeMap<u32, Process>);

#[derive(Debug, Default)]
struct Process {
    /// `None` if there is nothing to scan: a zombie has no program, and that of another user is not shown.
    program: Option<FileId>,
    is_preloaded: bool,
    can_set_alarm: bool,
    /// A moment after it last ran, and how often it has run this program.
    ran_at: Option<Instant>,
    runs: u32,
    /// The virtual time of the last scan, if it has run since then.
    unscanned_since: Option<Duration>,
    scanned_at: Duration,
    timer: Option<&'static str>,
}

impl RealTimers {
    /// Whether virtual time may skip from `now` to `until`. `processes` are blocked, each since this moment.
    pub(crate) fn deadlines(
        &mut self,
        processes: impl Iterator<Item = (u32, Instant)>,
        timers: &Timers,
        [now, until]: [Duration; 2],
    ) -> Deadlines {
        let mut before = std::mem::take(&mut self.0);
        let mut deadlines = Deadlines::Known;
        for (id, ran_at) in processes {
            let process = self
                .0
                .entry(id)
                .or_insert(before.remove(&id).unwrap_or_default());
            let had_timer = process.timer.is_some();
            let is_due = process.ran_at.replace(ran_at) != Some(ran_at) && process.count_run(id);
            if is_due
                || had_timer
                || process
                    .unscanned_since
                    .is_some_and(|since| until > since + LONGEST_GAP)
            {
                process.timer = process.scan(id, timers);
                (process.unscanned_since, process.scanned_at) = (None, now);
            }
            match process.timer {
                Some(timer) => {
                    deadlines = Deadlines::Real(
                        RealTimeProgram::Waits {
                            process: id,
                            call: Some(timer),
                        },
                        None,
                    )
                }
                // It may have woken the process a moment ago.
                None if had_timer => deadlines = Deadlines::Awaited,
                None => {}
            }
        }
        deadlines
    }
}

impl Process {
    /// Returns whether a scan is due.
    fn count_run(&mut self, id: u32) -> bool {
        let path = format!("/proc/{id}/exe");
        // The helpers of this command have no timers.
        static OWN: LazyLock<Option<FileId>> = LazyLock::new(|| file_id("/proc/self/exe"));
        let program = file_id(&path).filter(|program| Some(*program) != *OWN);
        if program.is_some() && program != self.program {
            let maps = fs::read(format!("/proc/{id}/maps")).unwrap_or_default();
            self.is_preloaded = after_each(&maps, LIBRARY.as_bytes()).next().is_some();
            self.can_set_alarm =
                !self.is_preloaded && fs::read(path).is_ok_and(|file| can_set_alarm(&file));
            self.runs = 0;
        }
        self.program = program;
        self.runs = self.runs.saturating_add(1);
        self.unscanned_since = Some(self.scanned_at);
        self.runs < 4 || self.runs.is_power_of_two()
    }

    fn scan(&self, id: u32, timers: &Timers) -> Option<&'static str> {
        self.program?;
        if has_running_timerfd(id) {
            return Some("a timerfd");
        }
        if posix_timers(id) > timers.posix_timers(id) {
            return Some("a timer");
        }
        let handles_alarm =
            || !self.is_preloaded && has_signal(id, id, "SigCgt", libc::SIGALRM as u32);
        (self.can_set_alarm || handles_alarm()).then_some("an alarm that it may have set")
    }
}

fn file_id(path: &str) -> Option<FileId> {
    fs::metadata(path).ok().map(|meta| (meta.dev(), meta.ino()))
}

fn has_running_timerfd(process: u32) -> bool {
    let descriptors = fs::read_dir(format!("/proc/{process}/fd"))
        .into_iter()
        .flatten()
        .flatten();
    let is_timerfd = |entry: &fs::DirEntry| {
        fs::read_link(entry.path()).is_ok_and(|kind| kind.as_os_str() == "anon_inode:[timerfd]")
    };
    descriptors.filter(is_timerfd).any(|entry| {
        let path = format!(
            "/proc/{process}/fdinfo/{}",
            entry.file_name().to_string_lossy()
        );
        fs::read_to_string(path).is_ok_and(|info| !info.contains("it_value: (0, 0)"))
    })
}

/// The number of a process's POSIX timers in the kernel, but for those of CPU time, whose clocks are negative.
fn posix_timers(process: u32) -> usize {
    let timers = fs::read_to_string(format!("/proc/{process}/timers")).unwrap_or_default();
    let clocks = timers
        .lines()
        .filter_map(|line| line.strip_prefix("ClockID: "));
    clocks
        .filter(|clock| !clock.starts_with('-') && !["2", "3"].contains(clock))
        .count()
}

/// Whether a program imports a function that sets an alarm, or is static and contains the system call.
fn can_set_alarm(file: &[u8]) -> bool {
    let contains = |pattern: &[u8]| after_each(file, pattern).next().is_some();
    if Obstacle::of(0, [true; 2], file) != Some(Obstacle::Static) {
        return [&b"\0alarm\0"[..], b"\0ualarm\0", b"\0setitimer\0"]
            .into_iter()
            .any(contains);
    }
    // The instruction that loads the number of the call, and soon after it the one that enters the kernel.
    let (numbers, enter): (&[&[u8]], &[u8]) = match std::env::consts::ARCH {
        "x86_64" => (&[b"\xb8\x25\0\0\0", b"\xb8\x26\0\0\0"], b"\x0f\x05"),
        "aarch64" => (&[b"\xe8\x0c\x80\xd2"], b"\x01\0\0\xd4"),
        _ => return false,
    };
    let mut following = numbers.iter().flat_map(|number| after_each(file, number));
    following.any(|code| code.windows(enter.len()).take(16).any(|next| next == enter))
}
