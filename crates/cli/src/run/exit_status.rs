//! Exit statuses of programs, and their report.

use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_engine::NodeId;
use quorate_sim::scenario::{Check, Report};

use crate::output;

/// The exit of a program.
#[derive(Clone, Debug)]
pub(super) struct ProgramExit {
    pub(super) node: NodeId,
    pub(super) program: String,
    /// Its status and the virtual time; `None` if it outlived the main program.
    pub(super) status: Option<(ExitStatus, Duration)>,
    /// It was killed because its node was powered off.
    pub(super) killed: bool,
}

/// What decides whether an exit status is a failure.
#[derive(Clone, Debug)]
pub(super) struct ExitContext {
    /// The signals that quorate sent to the programs.
    pub(super) signals: Vec<Signal>,
    /// The exit status of the main program, unless the scenario expects one.
    pub(super) main: Option<i32>,
    /// The number of steps after the main program, which should have run until the last, had exited.
    pub(super) steps_missed: usize,
    /// The virtual time at the end.
    pub(super) at: Duration,
}

impl ExitContext {
    fn missed(&self) -> Option<String> {
        match self.steps_missed {
            0 => None,
            1 => Some("1 step ran without it".to_owned()),
            n => Some(format!("{n} steps ran without it")),
        }
    }
}

/// The failure of a main program that succeeded before the scenario was over: the rest has tested nothing.
pub(super) fn early_exit(exits: &[ProgramExit], context: &ExitContext) -> Option<Check> {
    let main = exits.first().filter(|_| context.main == Some(0))?;
    let missed = context.missed()?;
    Some(Check::new(
        format!(
            "node {}: {}: runs until the scenario is over",
            main.node, main.program
        ),
        main.status.map_or(context.at, |(_, at)| at),
        Some(format!(
            "it ended with 0, and {missed}; a daemon has to stay in the foreground; [expect] exit_code = 0 \
             permits this"
        )),
    ))
}

/// Reports the programs that failed, on standard error and in the report. Returns
/// the exit status of the first other program that failed.
pub(super) fn report(
    exits: &[ProgramExit],
    context: &ExitContext,
    report: &mut Report,
) -> Option<i32> {
    let (main, others) = exits.split_first()?;
    let success = context.main.is_none_or(|code| code == 0);
    if !success {
        let missed = context.missed();
        let missed = missed.map(|steps| format!(", before the scenario was over: {steps}"));
        output::report(main.line() + &missed.unwrap_or_default());
    }
    if context.main.is_some() {
        report.checks.push(main.check(success, context.at));
    }
    let mut first = None;
    for exit in others {
        let failure = exit.failure(&context.signals);
        if failure.is_some() {
            output::report(exit.line());
        }
        report
            .checks
            .push(exit.check(failure.is_none(), context.at));
        first = first.or(failure);
    }
    first
}

impl ProgramExit {
    /// The exit status, if the program failed.
    fn failure(&self, signals: &[Signal]) -> Option<i32> {
        let code = self.status.map(|(status, _)| code(status))?;
        let excused =
            self.killed || code == 0 || signals.iter().any(|&signal| code == 128 + signal as i32);
        (!excused).then_some(code)
    }

    fn line(&self) -> String {
        let at = self.status.map_or(Duration::ZERO, |(_, at)| at);
        format!(
            "node {}: {}: {} at {at:?}",
            self.node,
            self.program,
            self.describe()
        )
    }

    fn check(&self, success: bool, over: Duration) -> Check {
        Check::new(
            format!("node {}: {}: exits successfully", self.node, self.program),
            self.status.map_or(over, |(_, at)| at),
            (!success).then(|| format!("it {}", self.describe())),
        )
    }

    /// `ended with 139 (SIGSEGV)`
    fn describe(&self) -> String {
        let Some((status, _)) = self.status else {
            return "was still running".to_owned();
        };
        let code = code(status);
        let signal = Signal::try_from(code - 128);
        let name = signal.map_or_else(|_| String::new(), |signal| format!(" ({signal})"));
        format!("ended with {code}{name}")
    }
}

/// The exit status as a shell shows it.
pub(super) fn code(status: ExitStatus) -> i32 {
    let signal = status.signal().map(|signal| 128 + signal);
    status.code().or(signal).unwrap_or(1)
}
