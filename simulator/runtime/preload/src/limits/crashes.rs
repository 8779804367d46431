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
pub(crate) fn report_own_crash(info: &siginfo_t) {
    let process = std::process::id() as pid_t;
    let signal = info.si_signo;
    // The kernel's own signals have positive codes, and those of `kill` or `abort` do not.
    let has_sender = info.si_code <= libc::SI_USER;
    // SAFETY: `si_pid` is read only if a process has sent the signal, and is then set.
    let is_from_other_process = has_sender && unsafe { info.si_pid() } != process;
    if is_from_other_process {
        // This is no crash, although it will look like one to the parent.
        report(Fact::Sent { process, signal });
    } else if !first_process::is_descendant() {
        // A program's first process, which Quorate has started, reports a crash like any other
        // failure.
        exits::report_own_failure(Cause::Crash(signal));
    } else if !is_check() {
        // This is a descendant of a first process. A check is not under test, so its crashes are
        // left out.
        report(Fact::Crash {
            process,
            signal,
            name: own_name().as_str(),
            parent: std::os::unix::process::parent_id(),
        });
    }
}

/// Reports the crash or the error of a child if its `status` from `wait` shows one.
pub(crate) fn report_child_failure(process: pid_t, status: c_int) {
    // Only a program that Quorate has started has the variable `FIRST_PROCESS`.
    if status == 0 || FIRST_PROCESS.get().is_none() || is_check() {
        return;
    }
    let signal = libc::WTERMSIG(status);
    if libc::WIFEXITED(status) {
        exits::report_child_error(process as u32, libc::WEXITSTATUS(status));
    } else if libc::WIFSIGNALED(status) && CRASH_SIGNALS.contains(&signal) {
        // The child is gone, so its name is unknown. The empty name and the parent 0 tell the
        // cluster that this report comes from the parent.
        report(Fact::Crash {
            process,
            signal,
            name: "",
            parent: 0,
        });
    }
}

/// Reports that this process is about to send a signal such as SIGSEGV, so that the receiver's
/// death is not taken for a crash. `receiver` is the argument of `kill`.
pub(crate) fn before_sending(receiver: pid_t, signal: c_int) {
    // A signal to the process itself does count as a crash, so it is not reported here.
    if CRASH_SIGNALS.contains(&signal) && receiver as u32 != std::process::id() {
        // A receiver of 0 or less means a group of processes, for which the report has 0.
        report(Fact::Sent {
            process: receiver.max(0),
            signal,
        });
    }
}
