//! Keeps the `[[program]]`s of a served cluster running, and ends them when the cluster stops.

use std::collections::BTreeSet;
use std::io;
use std::os::fd::{AsFd as _, BorrowedFd};
use std::time::Duration;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::Signal;
use nix::sys::signalfd::SignalFd;
use quorate_event_loop::{DriverError, EventLoop, Programs, Stop, Testbed, findings, judge};
use quorate_scenario::{Check, Verdict};
use quorate_schedule::{POLL, Pace};

use crate::output::Console;
use crate::run::Termination;
use crate::signals;
use crate::supervisor::{Failed, Program, Supervisor};
use crate::syslog::Syslog;

type Result<T> = std::result::Result<T, DriverError>;

/// The settings of a served cluster that are not in [`Setup`](crate::Setup).
#[derive(Clone, Copy, Debug)]
pub struct ServeOptions<'a> {
    /// The descriptor that receives SIGCHLD, and the signals that terminate the command.
    pub signals: &'a SignalFd,
    /// A descriptor that becomes readable when the process that has started the cluster exits.
    pub owner: Option<BorrowedFd<'a>>,
    /// Whether the log gets the syslog messages of the programs that a test starts.
    pub captures_syslog: bool,
}

/// Manages the `[[program]]`s from within the event loop of `quorate serve`. The programs of
/// `quorate exec` and `quorate env` are left to their users, even on a node that has lost power.
struct Service<'a, 'b> {
    programs: &'b mut Supervisor<'a>,
    options: ServeOptions<'b>,
    console: &'b dyn Console,
    /// The indices of the programs whose failure has already been recorded.
    failed: BTreeSet<usize>,
    /// The number of signals that have asked the command to terminate.
    interrupts: usize,
    cleanup: Option<Cleanup>,
}

/// The state of a stopping cluster, whose programs get SIGTERM.
struct Cleanup {
    /// Whether virtual time may pass until the programs have exited.
    has_time: bool,
    termination: Termination,
    is_over: bool,
}

impl Service<'_, '_> {
    /// Returns whether the programs are to be killed without an orderly stop, because the cluster's
    /// owner has exited or the user has sent a second signal.
    fn is_abandoned(&self) -> bool {
        let has_exited = |owner| {
            let mut fds = [PollFd::new(owner, PollFlags::POLLIN)];
            poll(&mut fds, PollTimeout::ZERO) == Ok(1)
        };
        self.interrupts > 1 || self.options.owner.is_some_and(has_exited)
    }

    /// Adds a failed check for each program that has newly failed, unless the scenario's
    /// `exit_code` expects its status.
    fn record_failures(&mut self, testbed: &mut Testbed<'_>) {
        for (index, program) in self.programs.iter().enumerate() {
            if let Some(failed) = &program.failure {
                let is_new = self.failed.insert(index);
                if is_new && !failed.is_expected(testbed.state.scenario.exit_code) {
                    testbed.add_check(expectation(failed));
                }
            }
        }
    }

    /// Sends the programs SIGTERM one after another, and runs the cluster until they have exited or
    /// their time to stop is over.
    fn terminate(&mut self, event_loop: &mut EventLoop<'_>) -> Result<()> {
        let testbed = &event_loop.testbed;
        // At the manual pace, time must not run a step that the test has not reached.
        let has_time =
            testbed.scheduler().pace() != Pace::Manual || testbed.player().steps_left() == 0;
        let termination = Termination::begin(self.programs, testbed.now());
        self.cleanup = Some(Cleanup {
            has_time,
            termination,
            is_over: false,
        });
        event_loop.run(self).map(drop)
    }
}

/// A served cluster passes on no program's status, so a failure counts as an expectation.
fn expectation(failed: &Failed) -> Check {
    Check {
        is_of_exit: false,
        ..failed.check.clone()
    }
}

impl Programs for Service<'_, '_> {
    fn collect(&mut self, testbed: &mut Testbed<'_>, is_readable: bool) -> Result<Option<Stop>> {
        let interrupts_before = self.interrupts;
        if is_readable {
            let signal_fd = self.options.signals;
            while let Some(info) = signal_fd.read_signal().map_err(io::Error::from)? {
                if signals::note(&info) != Some(Signal::SIGCHLD) {
                    self.interrupts += 1;
                }
            }
            self.programs.collect(testbed)?;
        }
        // Stop the loop when the cleanup is over, or once for each new signal before the cleanup.
        let has_ended = match &mut self.cleanup {
            Some(cleanup) => {
                cleanup
                    .termination
                    .kill_late_programs(self.programs, testbed.now());
                cleanup.is_over || !self.programs.has_running()
            }
            // After a signal, exits are not recorded as failures. The signal may have reached the
            // programs too, as that of a terminal or of timeout(1) does.
            None if self.interrupts > 0 => self.interrupts > interrupts_before,
            None => {
                self.record_failures(testbed);
                false
            }
        };
        Ok((has_ended || (is_readable && self.is_abandoned())).then_some(Stop::Ended))
    }

    fn follow(&mut self, testbed: &mut Testbed<'_>) -> Result<Option<Duration>> {
        for notice in findings::take_notices(testbed) {
            self.console.report(&notice);
        }
        self.programs.follow(testbed)?;
        Ok(self.cleanup.as_ref().map(|_| POLL))
    }

    fn next_action(&self, testbed: &Testbed<'_>) -> Option<Duration> {
        let is_frozen = self.cleanup.as_ref().is_some_and(|it| !it.has_time);
        if is_frozen {
            Some(testbed.now())
        } else {
            self.programs.due(testbed)
        }
    }

    fn needed_time(&self) -> Option<Duration> {
        let has_time = self.cleanup.as_ref()?.has_time;
        has_time.then(|| self.programs.next_stop_deadline(None))?
    }

    fn act(&mut self, testbed: &mut Testbed<'_>, _: bool) -> Result<Option<Duration>> {
        self.programs.show_syslog(testbed);
        let has_woken = self.programs.wake_next(testbed)?;
        if has_woken {
            return Ok(Some(Duration::ZERO));
        }
        let Some(cleanup) = &mut self.cleanup else {
            return Ok(None);
        };
        // During the cleanup, send one SIGTERM at a time.
        let has_signalled = cleanup.termination.signal_next(self.programs, testbed);
        cleanup.is_over = !has_signalled && !cleanup.has_time;
        Ok((has_signalled || cleanup.is_over).then_some(Duration::ZERO))
    }
}

/// Runs the programs and serves the cluster until a control client or a signal stops it, or its
/// owner exits. Calls `announce` once `quorate exec` can enter the nodes, and before a program can
/// inherit the standard streams.
pub fn serve(
    event_loop: &mut EventLoop<'_>,
    programs: &mut Supervisor<'_>,
    options: ServeOptions<'_>,
    announce: impl FnOnce() -> io::Result<()>,
) -> Result<Verdict> {
    let testbed = &mut event_loop.testbed;
    for fd in options.owner.into_iter().chain([options.signals.as_fd()]) {
        testbed.watch_fd(fd)?;
    }
    // Confine each program separately. The server has to reach the sockets of all programs, and so
    // cannot be confined with them.
    programs.environments.confines = testbed.backend.shares_network();
    programs.prepare(testbed)?;
    if options.captures_syslog {
        for node in testbed.nodes().ids() {
            programs.environments.capture_syslog(testbed, node)?;
        }
    }
    announce()?;
    programs.follow(testbed)?;
    let console = programs.output.borrow().console;
    let mut service = Service {
        programs,
        options,
        console,
        failed: BTreeSet::new(),
        interrupts: 0,
        cleanup: None,
    };
    // After a first signal, stop as orderly as if a control client had asked for the stop.
    let stop = event_loop.run(&mut service)?;
    if stop == Stop::Ended && !service.is_abandoned() {
        event_loop.begin_stop();
        event_loop.run(&mut service)?;
    }

    // Judge the scenario before the cleanup, whose events it does not expect.
    let testbed = &mut event_loop.testbed;
    let mut verdict = Verdict::new(testbed.state.scenario);
    let all = &service.programs.all;
    let failed = service.failed.iter().map(|index| &all[*index]);
    judge::conclude(&mut verdict, testbed, Program::first_failed_status(failed));
    let now = testbed.now();
    verdict.checks.extend(service.programs.untested(now));
    if !service.is_abandoned() {
        service.terminate(event_loop)?;
    }
    let has_exited = Vec::from_iter(service.programs.iter().map(|it| it.process().is_none()));
    service.programs.abort(&mut event_loop.testbed)?;
    // The loop has ended with the last program, whose last syslog messages may explain its crash.
    Syslog::receive_all(&mut service.programs.environments.syslogs);
    service.programs.show_syslog(&mut event_loop.testbed);
    for (index, program) in service.programs.iter().enumerate() {
        let Some(failed) = &program.failure else {
            continue;
        };
        // A signal to this command may have reached the programs too.
        let counts = service.interrupts == 0 && has_exited[index] && !program.spec.is_client;
        if (counts || program.has_crashed()) && !service.failed.contains(&index) {
            verdict.checks.push(expectation(failed));
        }
        verdict.evidence += &failed.evidence().backtrace;
    }
    event_loop.announce(&verdict);
    Ok(verdict)
}
