//! Appends lines to the cluster's files.

use std::fmt;

use libc::c_int;
use quorate_clock::reports::{Fact, REPORTS, Report};

use crate::descriptors::private::Private;
use crate::processes::environment::{any_run_dir, node, run_dir};
use crate::sockets::node_socket::{close, open_in_cluster, status};
use crate::support::errno::keeping_errno;
use crate::support::text::Text;
use crate::syscall::direct;
use crate::time::clock::{Clock, kernel_now};

/// The number of the present period of 10 ms, within which repeated reports may be left out.
pub(super) fn period() -> u64 {
    const PERIOD_NS: u64 = 10_000_000;
    Clock::current().map_or_else(|| kernel_now(libc::CLOCK_MONOTONIC), Clock::now) / PERIOD_NS
}

/// The file of reports, in a process that has changed its user or its root directory.
pub(crate) static KEPT_FILE: Private = Private::new();

/// Opens the file of reports for good. Keeps `errno`.
pub(super) fn keep() {
    if let (Some(run_dir), None) = (run_dir(), keeping_errno(|| KEPT_FILE.get())) {
        keeping_errno(|| {
            match open_in_cluster(run_dir, REPORTS, libc::O_WRONLY | libc::O_APPEND) {
                file @ 0.. => KEPT_FILE.set(file),
                error => error,
            }
        });
    }
}

/// Reports a fact, and returns whether that was possible. Keeps `errno`.
pub(super) fn report(fact: Fact<'_>) -> bool {
    let report = Report { node: node(), fact };
    let write = |file| may_grow(file) && write_line(file, format_args!("{report}"));
    append(REPORTS, format_args!("{report}"))
        || keeping_errno(|| KEPT_FILE.get().is_some_and(write))
}

/// Reports that a call was refused. A process that was executed as another user cannot open the
/// cluster's files, and says so itself.
pub(super) fn report_refusal(fact: Fact<'_>, what: &str) {
    if !report(fact) {
        keeping_errno(|| {
            write_line(
                libc::STDERR_FILENO,
                format_args!("quorate: warning: a test may not use {what}; pass --real"),
            )
        });
    }
}

/// Appends a line to a file of the cluster, and returns whether that was possible. Keeps `errno`.
pub(super) fn append(name: &str, line: fmt::Arguments<'_>) -> bool {
    let written = with_writable(name, libc::O_APPEND, |file| write_line(file, line));
    written.unwrap_or(false)
}

/// Opens a file of the cluster for `act`. Keeps `errno`.
pub(super) fn with_writable<R>(
    name: &str,
    flags: c_int,
    act: impl FnOnce(c_int) -> R,
) -> Option<R> {
    keeping_errno(|| {
        let file = open_in_cluster(any_run_dir()?, name, libc::O_RDWR | flags);
        if file < 0 {
            return None;
        }
        let result = may_grow(file).then(|| act(file));
        close(file);
        result
    })
}

/// Whether a write to the file stays below the program's limit of file sizes. Otherwise the kernel
/// would send the program SIGXFSZ.
fn may_grow(file: c_int) -> bool {
    const MARGIN: u64 = 1 << 16;
    let mut limit = libc::rlimit {
        rlim_cur: 0,
        rlim_max: 0,
    };
    // SAFETY: a local variable.
    unsafe { libc::getrlimit(libc::RLIMIT_FSIZE, &mut limit) };
    limit.rlim_cur == libc::RLIM_INFINITY || status(file).st_size as u64 + MARGIN < limit.rlim_cur
}

fn write_line(file: c_int, line: fmt::Arguments<'_>) -> bool {
    let line = Text::new(format_args!("{line}\n"));
    let line = line.as_str();
    // SAFETY: the text has this length.
    unsafe { direct!(SYS_write(file, line.as_ptr(), line.len())) > 0 }
}
