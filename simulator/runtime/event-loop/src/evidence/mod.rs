//! Reads what a program leaves behind when it fails: a backtrace, a core file, or a sanitizer's
//! report.

mod backtrace;
mod core_file;

use nix::sys::signal::Signal;

pub use backtrace::Backtrace;
pub use core_file::CoreFile;

/// Returns whether a signal indicates a bug of the process that it ends, as SIGSEGV and SIGABRT do.
#[must_use]
pub fn is_crash(signal: Signal) -> bool {
    use Signal::{SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS, SIGTRAP};
    [SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS, SIGTRAP].contains(&signal)
}

/// Returns the signal of the crash for which an exit status stands. As in a shell, signal N gives
/// the status 128 + N.
#[must_use]
pub fn crash_of(status: i32) -> Option<Signal> {
    Signal::try_from(status - 128)
        .ok()
        .filter(|it| is_crash(*it))
}

/// Returns whether a line of output is the summary with which a sanitizer's report ends.
#[must_use]
pub fn is_sanitizer_summary(line: &str) -> bool {
    line.starts_with("SUMMARY: ") && line.contains("Sanitizer: ")
}
