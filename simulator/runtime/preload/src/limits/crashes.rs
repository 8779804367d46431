//! Reports the crash of a process whose exit status Quorate does not get, such as a forked worker.
//!
//! The process itself reports if it reaches the handler of `backtrace`. After a stack overflow it
//! does not, so its parent reports the status too. A parent cannot tell a crash from a signal that
//! was sent, so senders report as well.

use libc::{c_int, pid_t, siginfo_t};
use quorate_preload_protocol::reports::{Cause, Fact};

use super::exits;
use super::report::report;
use crate::processes::environment::{FIRST_PROCESS, is_check, program_name};
use crate::processes::first_process;
use crate::processes::signals::SYNCHRONOUS;
use crate::support::text::Text;

const LONGEST_NAME: usize = 64;

/// Reports that this process is about to die of a signal.
pub(crate) fn of_self(info: &siginfo_t) {
    let process = std::process::id() as pid_t;
    let signal = info.si_signo;
    // SAFETY: a signal with such a code has a sender.
    let is_sent = info.si_code <= libc::SI_USER && unsafe { info.si_pid() } != process;
    if is_sent {
        report(Fact::Sent { process, signal });
    } else if !first_process::is_descendant() {
        exits::of_self(Cause::Crash(signal));
    } else if !is_check() {
        report(Fact::Crash {
            process,
            signal,
            name: own_name().as_str(),
            parent: std::os::unix::process::parent_id(),
        });
    }
}

/// The name of this process for a report.
pub(super) fn own_name() -> Text {
    let name = Text::new(format_args!("{}", program_name().escape_ascii()));
    // A daemon may have changed its title, and a report has no room for spaces.
    let name = name.as_str().split(' ').next().unwrap_or_default();
    Text::new(format_args!("{name:.LONGEST_NAME$}"))
}

/// Reports a child whose status from `wait` shows a crash.
pub(crate) fn of_child(process: pid_t, status: c_int) {
    let is_crash = libc::WIFSIGNALED(status) && SYNCHRONOUS.contains(&libc::WTERMSIG(status));
    if is_crash && FIRST_PROCESS.get().is_some() && !is_check() {
        report(Fact::Crash {
            process,
            signal: libc::WTERMSIG(status),
            name: "",
            parent: 0,
        });
    }
}

/// Reports a signal to other processes, if it would look like their crash.
pub(crate) fn before_sending(receiver: pid_t, signal: c_int) {
    if SYNCHRONOUS.contains(&signal) && receiver as u32 != std::process::id() {
        report(Fact::Sent {
            process: receiver.max(0),
            signal,
        });
    }
}
