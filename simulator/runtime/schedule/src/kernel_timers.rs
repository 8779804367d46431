//! Detects programs' timers that the kernel expires in real time, and that virtual time therefore
//! must not skip.
//!
//! A program that runs without the preload library, or makes raw system calls, may be blocked
//! without a timeout while such a timer runs. `/proc` shows timerfds, POSIX timers and io_uring
//! requests. It does not show `alarm`, so a program without the library is assumed to have an alarm
//! if it handles `SIGALRM` or can call `alarm`.
//!
//! A scan costs as much as handling a wait. So a process is scanned only after it has run 1, 2, 3,
//! 4, 8, 16… times, and, if it has run since, before virtual time is [`LONGEST_GAP`] past its last
//! scan.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::time::Duration;

use memchr::{memchr_iter, memmem};
use quorate_ipc::server::read_proc_file;
use quorate_preload_protocol::programs::{LIBRARY, Obstacle};
use rustix::fs::{Dir, FileType, readlinkat};

use crate::process::{ExecutableId, executable, has_signal, mappings};
use crate::threads::{Deadlines, WallClockProgram};
use crate::timers::Timers;

/// How much virtual time may pass before a process that has run is scanned again.
const LONGEST_GAP: Duration = Duration::from_secs(5);

/// Tracks which processes have real kernel timers, and when to scan each process again.
#[derive(Debug, Default)]
pub(crate) struct KernelTimers {
    processes: BTreeMap<u32, ScannedProcess>,
    /// The processes to scan next: those that had a timer at their last scan, and those that have
    /// run often enough since.
    due: BTreeSet<u32>,
    /// The processes that have run since their last scan. Each entry is the virtual time of that
    /// scan and the pid, so the longest unscanned sorts first.
    unscanned: BTreeSet<(Duration, u32)>,
}

#[derive(Debug, Default)]
struct ScannedProcess {
    /// The device and inode of the process's executable, or `None` for a process that is not
    /// scanned: a zombie, another user's process, or a helper of the simulator.
    program: Option<ExecutableId>,
    is_preloaded: bool,
    can_set_alarm: bool,
    /// How often the process has been seen to run since it began its current executable.
    runs: u32,
    scanned_at: Duration,
    /// A description for the user of the timer that the last scan has found.
    timer: Option<&'static str>,
}

impl KernelTimers {
    /// Returns whether the last scans found a timer in any process.
    pub(crate) fn has_any(&self) -> bool {
        !self.due.is_empty()
    }

    pub(crate) fn forget(&mut self, id: u32) {
        self.processes.remove(&id);
    }

    /// Records that a process has run, and plans its next scan. `may_have_executed` says that it
    /// may have called `exec`, so that its executable is identified again. `is_connected` says that
    /// it has announced a wait, which proves that it has the preload library.
    pub(crate) fn has_run(&mut self, id: u32, may_have_executed: bool, is_connected: bool) {
        let process = self.processes.entry(id).or_default();
        if may_have_executed || process.runs == 0 {
            process.identify(id, is_connected);
        }
        process.runs = process.runs.saturating_add(1);
        if process.runs < 4 || process.runs.is_power_of_two() {
            self.due.insert(id);
        }
        self.unscanned.insert((process.scanned_at, id));
    }

    /// Scans the processes that are due. Returns `Known` if virtual time may skip from `now` to
    /// `until`, `WallClock` for a process with a timer, and `Awaited` if a timer may just have
    /// expired. All processes must be blocked.
    pub(crate) fn deadlines(
        &mut self,
        timers: &Timers,
        now: Duration,
        until: Duration,
    ) -> Deadlines {
        // Add the processes that have run since their last scan, if that scan would be too old at
        // `until`.
        while let Some(&(scanned_at, id)) = self.unscanned.first() {
            if until <= scanned_at + LONGEST_GAP {
                break;
            }
            self.unscanned.pop_first();
            self.due.insert(id);
        }
        // Scan the processes that are due. A process that has a timer stays due.
        let mut deadlines = Deadlines::Known;
        for id in std::mem::take(&mut self.due) {
            let Some(process) = self.processes.get_mut(&id) else {
                continue;
            };
            let had_timer = process.timer.is_some();
            self.unscanned.remove(&(process.scanned_at, id));
            process.timer = process.scan(id, timers);
            process.scanned_at = now;
            if let Some(timer) = process.timer {
                self.due.insert(id);
                let call = Some(timer);
                let program = WallClockProgram::Waits { process: id, call };
                deadlines = Deadlines::WallClock(program, None);
            } else if had_timer {
                // The timer has disappeared, so it may just have expired and woken the process.
                deadlines = Deadlines::Awaited;
            }
        }
        deadlines
    }
}

impl ScannedProcess {
    /// Determines which executable the process runs, whether the preload library is loaded, and
    /// whether the process can set a real alarm.
    fn identify(&mut self, id: u32, is_connected: bool) {
        let path = format!("/proc/{id}/exe");
        // The simulator's own helper processes have no timers, and yield `None` here.
        let program = executable(id);
        if program.is_some() && program != self.program {
            let maps = || mappings(id).unwrap_or_default();
            self.is_preloaded = is_connected || maps().contains(LIBRARY);
            self.can_set_alarm =
                !self.is_preloaded && fs::read(path).is_ok_and(|file| can_set_alarm(&file));
            self.runs = 0;
        }
        self.program = program;
    }

    /// Returns words for the user's warning, such as `a timer`, if the process has, or may have, a
    /// timer. `timers` are the simulated timers, which do not count.
    fn scan(&self, id: u32, timers: &Timers) -> Option<&'static str> {
        // A process without an identified executable is not checked.
        self.program?;
        if let Some(timer) = descriptor_with_timer(id) {
            return Some(timer);
        }
        // Only the timers beyond those that the simulation keeps for the process run in real time.
        if posix_timers(id) > timers.posix_timers(id) {
            return Some("a timer");
        }
        let handles_alarm =
            || !self.is_preloaded && has_signal(id, id, "SigCgt", libc::SIGALRM as u32);
        (self.can_set_alarm || handles_alarm()).then_some("an alarm that it may have set")
    }
}

/// Describes the first of a process's descriptors that is an armed timerfd, or an io_uring with an
/// unfinished request, which may be a timeout.
fn descriptor_with_timer(process: u32) -> Option<&'static str> {
    let directory = fs::File::open(format!("/proc/{process}/fd")).ok()?;
    let entries = Dir::read_from(&directory).ok()?.flatten();
    let mut links = entries.filter(|entry| entry.file_type() != FileType::Directory);
    links.find_map(|link| {
        let fd = link.file_name().to_str().ok()?;
        let target = readlinkat(&directory, fd, Vec::new()).ok()?;
        describe_timer(process, fd, target.to_str().ok()?)
    })
}

/// Describes a process's descriptor `fd` if it is an armed timerfd or a busy io_uring. `target` is
/// the text of the descriptor's link in `/proc`.
fn describe_timer(process: u32, fd: &str, target: &str) -> Option<&'static str> {
    let field = |name: &str| {
        let info = fs::read_to_string(format!("/proc/{process}/fdinfo/{fd}")).ok()?;
        let value = info.lines().find_map(|line| line.strip_prefix(name))?;
        Some(value.trim().to_owned())
    };
    match target {
        "anon_inode:[timerfd]" => {
            let time_left = field("it_value:")?;
            (time_left != "(0, 0)").then_some("a timerfd")
        }
        "anon_inode:[io_uring]" => {
            let taken: u32 = field("SqHead:")?.parse().ok()?;
            let completed: u32 = field("CqTail:")?.parse().ok()?;
            (taken > completed).then_some("io_uring")
        }
        _ => None,
    }
}

/// Counts a process's POSIX timers in the kernel, except for timers on CPU-time clocks (ids 2, 3
/// and negative ids).
fn posix_timers(process: u32) -> usize {
    let timers = read_proc_file(format!("/proc/{process}/timers")).unwrap_or_default();
    let timers = String::from_utf8_lossy(&timers);
    let clocks = timers
        .lines()
        .filter_map(|line| line.strip_prefix("ClockID: "));
    clocks
        .filter(|clock| !clock.starts_with('-') && !["2", "3"].contains(clock))
        .count()
}

/// Returns whether an executable imports a function that sets an alarm, or is statically linked and
/// contains such code.
fn can_set_alarm(file: &[u8]) -> bool {
    // A dynamically linked file has the names of its imports as strings between NULs. The mode 0
    // and the flags make the test ignore set-user-ID bits.
    if Obstacle::of(0, [true; 2], file) != Some(Obstacle::Static) {
        let imports: [&[u8]; 3] = [b"\0alarm\0", b"\0ualarm\0", b"\0setitimer\0"];
        return imports.iter().any(|name| contains(file, name));
    }
    cfg!(target_arch = "x86_64") && has_alarm_code(file)
}

/// Returns whether x86-64 code contains `alarm`, or calls `setitimer` with `ITIMER_REAL`. Merely
/// containing `setitimer` proves nothing: every static glibc program has it for profiling.
fn has_alarm_code(file: &[u8]) -> bool {
    const SYS_ALARM: u8 = 37;
    const SYS_SETITIMER: u8 = 38;
    find_system_call(file, SYS_ALARM).is_some()
        || find_system_call(file, SYS_SETITIMER).is_some_and(|at| is_called_with_0(file, at))
}

/// Returns the file offset after a `mov eax, number` that is closely followed by `syscall`.
fn find_system_call(file: &[u8], number: u8) -> Option<usize> {
    const SYSCALL: &[u8] = b"\x0f\x05";
    let mov_eax = [0xb8, number, 0, 0, 0];
    let mut ends = memmem::find_iter(file, &mov_eax).map(|start| start + mov_eax.len());
    ends.find(|&end| contains(&file[end..file.len().min(end + 16)], SYSCALL))
}

/// Returns whether x86-64 code has a `call` to just before the offset `inside_function`, shortly
/// after it sets the first argument to 0 (`ITIMER_REAL`).
fn is_called_with_0(file: &[u8], inside_function: usize) -> bool {
    const CALL: u8 = 0xe8;
    // The encodings of `xor edi, edi` and `mov edi, 0`.
    const FIRST_ARGUMENT_0: [&[u8]; 2] = [b"\x31\xff", b"\xbf\0\0\0\0"];
    memchr_iter(CALL, file).any(|opcode| {
        // The operand of `call` has four bytes, and counts from the end of the instruction.
        let at = opcode + 1;
        let distance = file[at..]
            .first_chunk()
            .map(|bytes| i32::from_le_bytes(*bytes));
        let target = distance.and_then(|distance| (at + 4).checked_add_signed(distance as isize));
        let before = &file[at.saturating_sub(48)..at];
        target.is_some_and(|target| (target..target + 16).contains(&inside_function))
            && FIRST_ARGUMENT_0.iter().any(|code| contains(before, code))
    })
}

fn contains(bytes: &[u8], pattern: &[u8]) -> bool {
    memmem::find(bytes, pattern).is_some()
}
