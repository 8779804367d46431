//! Appends [reports](quorate_preload_protocol::reports) about this process to the cluster's file of
//! reports.

use quorate_preload_protocol::reports::{Fact, Report};

use super::cluster_file::{REPORTS, write_line};
use crate::processes::environment::{node, program_name};
use crate::support::errno::keeping_errno;
use crate::support::text::Text;
use crate::time::clock::{Clock, kernel_now};

const LONGEST_NAME: usize = 64;

/// Returns the name of this process for a report: escaped, without spaces, and of limited length.
pub(super) fn own_name() -> Text {
    let name = Text::new(format_args!("{}", program_name().escape_ascii()));
    // A daemon may have changed its title, and spaces separate the fields of a report.
    let name = name.as_str().split(' ').next().unwrap_or_default();
    Text::new(format_args!("{name:.LONGEST_NAME$}"))
}

/// Returns the current time in units of 10 ms: virtual time, or else `CLOCK_MONOTONIC`. Callers use
/// it to limit the rate of their reports.
pub(super) fn period() -> u64 {
    const PERIOD_NS: u64 = 10_000_000;
    Clock::current().map_or_else(|| kernel_now(libc::CLOCK_MONOTONIC), Clock::now) / PERIOD_NS
}

/// Reports a fact about this process to the cluster, and returns whether that was possible. Leaves
/// `errno` unchanged.
pub(crate) fn report(fact: Fact<'_>) -> bool {
    let report = Report { node: node(), fact };
    REPORTS.append(format_args!("{report}"))
}

/// Reports that the library has refused the use of `what`. A process that was executed as another
/// user cannot open the cluster's files, and prints a warning instead.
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
