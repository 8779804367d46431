//! Explains to the user why a program runs in real time, or out of turn.

use std::collections::BTreeSet;
use std::fs;

use quorate_clock::PAGE;

use crate::process;
use crate::sys::after_each;
use crate::threads::WallClockProgram;

/// The library that makes programs run in virtual time.
const PRELOAD: &str = "libquorate_preload.so";

/// A program that virtual time has to wait for. All its processes that do so for the same reason are equal.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct WallClockNotice {
    /// The name of the program.
    pub program: String,
    /// What it does, and why that takes real time.
    pub what: String,
}

/// The notices to the user about such programs.
#[derive(Debug, Default)]
pub struct Notices {
    processes: BTreeSet<u32>,
    has_out_of_turn: bool,
    /// All that there have been.
    pub all: BTreeSet<WallClockNotice>,
    /// A message for each new one, until the caller takes it.
    pub messages: Vec<String>,
}

impl Notices {
    /// Reports a process whose threads run at the same time in spite of a seeded schedule.
    pub(crate) fn add_spinner(&mut self, process: u32) {
        let what = "has a thread that keeps running without a pause, so its other threads run out of turn, and this run may not be repeatable";
        let notice = WallClockNotice {
            program: process::name(process),
            what: what.to_owned(),
        };
        if self.all.insert(notice) {
            self.messages.push(format!(
                "{} (pid {process}) {what}",
                process::title(process)
            ));
        }
    }

    /// Reports the first program that has continued without a turn. Every client of a FUSE daemon would follow.
    pub(crate) fn add_out_of_turn(&mut self, program: &str) {
        if !self.has_out_of_turn {
            self.has_out_of_turn = true;
            self.messages.push(format!(
                "{program} ran out of turn after a wait that Quorate cannot intercept, as in fscanf or on a FUSE file system; \
                 use --check-determinism to see whether this run is repeatable"
            ));
        }
    }

    pub(crate) fn add(&mut self, program: WallClockProgram) {
        let (WallClockProgram::Waits { process, .. } | WallClockProgram::Computes { process }) =
            program;
        if self.processes.insert(process) {
            let notice = notice(process, program);
            if self.all.insert(notice.clone()) {
                self.messages.push(message(&notice, process));
            }
        }
    }
}

/// Why virtual time has to wait for a program.
fn notice(process: u32, program: WallClockProgram) -> WallClockNotice {
    let what = match program {
        WallClockProgram::Waits { .. } if is_go(process) => {
            "is a Go program, whose runtime makes its own system calls: time.Now, time.Sleep, timers and the deadlines of \
             contexts use real time"
                .to_owned()
        }
        WallClockProgram::Waits { call, .. } => {
            let call = call.map_or(String::new(), |call| format!(", by {call}"));
            let reason = reason(process);
            format!("waits in real time{call}: {reason}")
        }
        WallClockProgram::Computes { .. } => {
            "has used the processor for a second without a pause; this run may not be repeatable"
                .to_owned()
        }
    };
    let program = process::name(process);
    WallClockNotice { program, what }
}

/// The message for the first process that a notice is about.
fn message(WallClockNotice { what, .. }: &WallClockNotice, process: u32) -> String {
    let title = process::title(process);
    format!("{title} (pid {process}) {what}; meanwhile virtual time passes as real time does")
}

/// Whether the preload library sees the waits of a process.
pub(crate) fn is_reached(process: u32) -> bool {
    let maps = fs::read_to_string(format!("/proc/{process}/maps")).unwrap_or_default();
    maps.contains(&format!("/{PAGE}\n")) && !is_go(process)
}

/// Whether a process's program has the build information that Go's linker writes.
fn is_go(process: u32) -> bool {
    let file = fs::read(format!("/proc/{process}/exe")).unwrap_or_default();
    // The size of a pointer follows.
    after_each(&file, b"\xff Go buildinf:").any(|rest| matches!(rest.first(), Some(4 | 8)))
}

/// Whether a process has another user than this one.
fn has_other_user(process: u32) -> bool {
    let user =
        process::status(process, process, "Uid").and_then(|users| process::ids(&users).pop());
    user.is_some_and(|user| user != rustix::process::geteuid().as_raw())
}

fn reason(process: u32) -> &'static str {
    match fs::read_to_string(format!("/proc/{process}/maps")) {
        Ok(maps)
            if maps.contains(PRELOAD)
                && !maps.contains(&format!("/{PAGE}\n"))
                && has_other_user(process) =>
        {
            "its user has no access to the cluster without --allow-users"
        }
        Ok(maps) if maps.contains(PRELOAD) => "this call is not known to libquorate_preload.so",
        Ok(maps) if !maps.contains("/ld") => "it is statically linked",
        Ok(_) => "it was started without libquorate_preload.so",
        Err(_) => "it runs with another user's rights, as set-user-ID programs do",
    }
}
