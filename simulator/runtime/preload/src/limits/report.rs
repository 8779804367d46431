//! Tells the cluster what a process has done.

use quorate_preload_protocol::reports::{Fact, Report};

use super::cluster_file::{REPORTS, write_line};
use crate::processes::environment::{node, program_name};
use crate::support::errno::keeping_errno;
use crate::support::text::Text;
use crate::time::clock::{Clock, kernel_now};

const LONGEST_NAME: usize = 64;

/// The name of this process for a report.
pub(super) fn own_name() -> Text {
    let name = Text::new(format_args!("{}", program_name().escape_ascii()));
    // A daemon may have changed its title, and a report has no room for spaces.
    let name = name.as_str().split(' ').next().unwrap_or_default();
    Text::new(format_args!("{name:.LONGEST_NAME$}"))
}

/// The number of the present period of 10 ms, within which repeated reports may be left out.
pub(super) fn period() -> u64 {
    const PERIOD_NS: u64 = 10_000_000;
    Clock::current().map_or_else(|| kernel_now(libc::CLOCK_MONOTONIC), Clock::now) / PERIOD_NS
}

/// Reports a fact, and returns whether that was possible. Keeps `errno`.
pub(super) fn report(fact: Fact<'_>) -> bool {
    let report = Report { node: node(), fact };
    REPORTS.append(format_args!("{report}"))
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
