//! Reports the crash of a process whose exit status Quorate does not get, such as a forked worker.
//!
//! The process reports its own crash if it reaches the signal handler in `tools::backtrace`. After
//! a stack overflow it does not reach the handler, so its parent reports the status too. A parent
//! cannot tell a crash from a signal that another process has sent, so the senders of such signals
//! report as well.

use libc::{c_int, pid_t, siginfo_t};
use quorate_preload_protocol::reports::{Cause, Fact};

use super::exits;
use super::report::{own_name, report};
use crate::processes::environment::{FIRST_PROCESS, is_check};
use crate::processes::first_process;

/// The signals that a thread's own instructions raise, and that therefore indicate a crash.
pub(crate) const CRASH_SIGNALS: [c_int; 7] = [
    libc::SIGSEGV,
    libc::SIGBUS,
    libc::SIGFPE,
    libc::SIGILL,
    libc::SIGTRAP,
    libc::SIGSYS,
    libc::SIGABRT,
];

/// Reports that this process is about to die of the signal that `info` describes.
pub(crate) fn of_self(info: &siginfo_t) {
    let process = std::process::id() as pid_t;
    let signal = info.si_signo;
    // SAFETY: a signal with a code of at most `SI_USER` was sent by a process, so `si_pid` is set.
    let is_sent = info.si_code <= libc::SI_USER && unsafe { info.si_pid() } != process;
    // A signal from another process is no crash. The first process of a program reports as for any
    // other failure. A descendant reports a crash, unless it belongs to a scenario's check.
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

/// Reports a child's crash if its `status` from `wait` shows one.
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

/// Tells the cluster that this process is about to send a signal such as SIGSEGV, so that the
/// receiver's death is not taken for a crash. `receiver` is the argument of `kill`.
pub(crate) fn before_sending(receiver: pid_t, signal: c_int) {
    if CRASH_SIGNALS.contains(&signal) && receiver as u32 != std::process::id() {
        report(Fact::Sent {
            process: receiver.max(0),
            signal,
        });
    }
}
