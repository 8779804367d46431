//! Reports the crash of a process whose exit status Quorate does not get, such as a forked worker.
//!
//! The process itself reports if it reaches the handler of `backtrace`. After a stack overflow it
//! does not, so its parent reports the status too. A parent cannot tell a crash from a signal that
//! was sent, so senders report as well.

use libc::{c_int, pid_t, siginfo_t};
use quorate_preload_protocol::reports::{Cause, Fact};

use super::exits;
use super::report::{own_name, report};
use crate::processes::environment::{FIRST_PROCESS, is_check};
use crate::processes::first_process;

/// Signals that a thread's own instructions raise. If one arrives during a wait, another thread has sent it.
pub(crate) const CRASH_SIGNALS: [c_int; 7] = [
    libc::SIGSEGV,
    libc::SIGBUS,
    libc::SIGFPE,
    libc::SIGILL,
    libc::SIGTRAP,
    libc::SIGSYS,
    libc::SIGABRT,
];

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

/// Reports a child whose status from `wait` shows a crash.
pub(crate) fn of_child(process: pid_t, status: c_int) {
    let is_crash = libc::WIFSIGNALED(status) && CRASH_SIGNALS.contains(&libc::WTERMSIG(status));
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
    if CRASH_SIGNALS.contains(&signal) && receiver as u32 != std::process::id() {
        report(Fact::Sent {
            process: receiver.max(0),
            signal,
        });
    }
}
