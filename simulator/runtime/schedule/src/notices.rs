//! Explains to the user why a program runs in real time, or escapes the seeded order of threads.

use std::collections::BTreeSet;
use std::fs;

use memchr::memmem;
use quorate_preload_protocol::PAGE;

use crate::process;
use crate::threads::WallClockProgram;

const PRELOAD: &str = "libquorate_preload.so";

/// A warning that a program forces virtual time to follow the wall clock, or makes its threads run
/// out of turn. Processes with the same name and reason give equal warnings.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct WallClockNotice {
    pub program: String,
    /// What the program does, and why that takes real time.
    pub what: String,
}

#[derive(Debug, Default)]
pub struct Notices {
    /// The processes that have already been reported for running in real time.
    processes: BTreeSet<u32>,
    has_out_of_turn: bool,
    /// Every distinct warning so far about a program that runs in real time or never blocks.
    pub all: BTreeSet<WallClockNotice>,
    /// The texts of new warnings, which the caller removes and shows to the user.
    pub messages: Vec<String>,
}

impl Notices {
    /// Warns about a process in which one thread never blocks, so that its other threads had to run
    /// out of turn.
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

    /// Warns that `program` has run out of turn after a wait. Only the first such program is
    /// reported, because otherwise every client of a FUSE daemon would be.
    pub(crate) fn add_out_of_turn(&mut self, program: &str) {
        if !self.has_out_of_turn {
            self.has_out_of_turn = true;
            self.messages.push(format!(
                "{program} ran out of turn after a wait that Quorate cannot intercept, as in fscanf or on a FUSE file system; \
                 use --check-determinism to see whether this run is repeatable"
            ));
        }
    }

    /// Warns that a process forces virtual time to follow the wall clock, unless an equal warning
    /// has been given.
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

/// Builds the warning that explains why a process runs in real time.
fn notice(process: u32, program: WallClockProgram) -> WallClockNotice {
    let what = match program {
        WallClockProgram::Waits { .. } if is_go(process) => {
            "is a Go program, whose runtime makes its own system calls: time.Now, time.Sleep, timers and the deadlines of \
             contexts use real time"
                .to_owned()
        }
        WallClockProgram::Waits { call, .. } => {
            let call = call.map_or_default(|call| format!(", by {call}"));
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

/// Formats a warning, naming the first affected process.
fn message(WallClockNotice { what, .. }: &WallClockNotice, process: u32) -> String {
    let title = process::title(process);
    format!("{title} (pid {process}) {what}; meanwhile virtual time passes as real time does")
}

/// Returns whether the preload library intercepts the waits of a process.
pub(crate) fn is_intercepted(process: u32) -> bool {
    let maps = process::mappings(process).unwrap_or_default();
    // The library is active once the process has mapped the clock page. Go makes its own system
    // calls even then.
    maps.contains(&format!("/{PAGE}\n")) && !is_go(process)
}

/// Returns whether a process runs a Go program, judging by the build information that Go's linker
/// writes.
fn is_go(process: u32) -> bool {
    let file = fs::read(format!("/proc/{process}/exe")).unwrap_or_default();
    // In Go's build information, the magic string is followed by the pointer size.
    let magic = b"\xff Go buildinf:";
    memmem::find_iter(&file, magic).any(|at| matches!(file.get(at + magic.len()), Some(4 | 8)))
}

fn has_other_user(process: u32) -> bool {
    let user =
        process::status(process, process, "Uid").and_then(|users| process::ids(&users).pop());
    user.is_some_and(|user| user != rustix::process::geteuid().as_raw())
}

/// Returns the likely reason why the preload library has not intercepted a call of the process,
/// such as `it is statically linked`.
fn reason(process: u32) -> &'static str {
    match process::mappings(process) {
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
