//! Keeps the `[[program]]`s of a served cluster running.

use std::collections::BTreeSet;
use std::io;
use std::os::fd::{AsFd as _, BorrowedFd};
use std::time::Duration;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signalfd::SignalFd;
use quorate_run::{DriverError, EventLoop, Programs, Stop, Testbed, findings};
use quorate_scenario::{Check, Verdict};

use crate::output::Console;
use crate::supervisor::Supervisor;

type Result<T> = std::result::Result<T, DriverError>;

/// Manages the `[[program]]`s from within the event loop of `quorate serve`. The programs of
/// `quorate exec` and `quorate env` are left to their users, even on a node that has lost power.
struct Service<'a, 'b> {
    programs: &'b mut Supervisor<'a>,
    children: &'b SignalFd,
    ends: &'b [BorrowedFd<'b>],
    console: &'b dyn Console,
    /// The indices of the programs whose failure has already been recorded.
    failed: BTreeSet<usize>,
}

impl Programs for Service<'_, '_> {
    fn collect(&mut self, testbed: &mut Testbed<'_>, is_readable: bool) -> Result<Option<Stop>> {
        if !is_readable {
            return Ok(None);
        }
        while self
            .children
            .read_signal()
            .map_err(io::Error::from)?
            .is_some()
        {}
        self.programs.collect(testbed)?;
        for (at, program) in self.programs.iter().enumerate() {
            if program.failure.is_some() && self.failed.insert(at) {
                let check = program.check(program.failure, Duration::ZERO);
                testbed.add_check(Check {
                    name: format!("{}: expected to succeed", program.title()),
                    ..check
                });
            }
        }
        let mut ends = Vec::from_iter(
            self.ends
                .iter()
                .map(|end| PollFd::new(*end, PollFlags::POLLIN)),
        );
        let ready = poll(&mut ends, PollTimeout::ZERO).map_err(io::Error::from)?;
        Ok((ready > 0).then_some(Stop::Requested))
    }

    fn follow(&mut self, testbed: &mut Testbed<'_>) -> Result<Option<Duration>> {
        findings::take_notices(testbed)
            .iter()
            .for_each(|notice| self.console.report(notice));
        self.programs.follow(testbed)?;
        Ok(None)
    }

    fn next_action(&self, testbed: &Testbed<'_>) -> Option<Duration> {
        self.programs.due(testbed)
    }

    fn act(&mut self, testbed: &mut Testbed<'_>, _: bool) -> Result<Option<Duration>> {
        self.programs.show_syslog(testbed);
        Ok(self.programs.wake_next(testbed)?.then_some(Duration::ZERO))
    }
}

/// Runs the programs and serves the cluster until a control client stops it or one of `ends` is
/// readable. `children` must receive SIGCHLD.
pub fn serve(
    events: &mut EventLoop<'_>,
    programs: &mut Supervisor<'_>,
    children: &SignalFd,
    ends: &[BorrowedFd<'_>],
) -> Result<Verdict> {
    for fd in ends.iter().chain([&children.as_fd()]) {
        events.testbed.watch_fd(*fd)?;
    }
    // Confine each program separately. The server has to reach the sockets of all programs, and so
    // cannot be confined with them.
    programs.environments.confines = events.testbed.backend.shares_network();
    programs.begin(&mut events.testbed)?;
    let console = programs.output.borrow().console;
    events.run(&mut Service {
        programs,
        children,
        ends,
        console,
        failed: BTreeSet::new(),
    })?;

    let testbed = &mut events.testbed;
    programs.abort(testbed)?;
    let mut verdict = Verdict::new(testbed.state.scenario);
    findings::add_to(&mut verdict, testbed, None);
    verdict.checks.extend(programs.untested(testbed.now()));
    Ok(verdict)
}
