//! Runs each history in a `quorate run` of its own. The printed scenario therefore reproduces exactly what the search saw,
//! and a program that damages its host process ends only one run.

mod interrupt;
mod result;

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, BufReader, Seek as _, Write as _};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;
use std::time::Duration;

use nix::sys::memfd::{MFdFlags, memfd_create};
use parking_lot::RwLock;
use quorate_programs::{Tail, launch};
use quorate_scenario::{Coverage, Failure, Observations};

pub use interrupt::Interrupt;
pub use result::{RunResult, take_standard_output};

use crate::histories::History;
use crate::identity::gist;

/// The file from which a run reads its history.
const SCENARIO: &str = "/dev/stdin";

/// The most bytes that are kept of the output of a run.
const MAX_OUTPUT: usize = 256 << 10;

/// The lines that are shown of a run without a result.
const LAST_LINES: usize = 20;

/// The result of a run.
#[derive(Debug)]
pub struct Outcome {
    /// `None` if it passed.
    pub failed: Option<Failed>,
    /// What it has not examined.
    pub skipped: Vec<String>,
    /// Whether it passed only when it ran again alone.
    pub was_slow: bool,
    steps_seen: Option<usize>,
    /// The operations, errors and events that have reached its programs.
    pub coverage: Coverage,
    /// What further histories are derived from.
    pub observations: Observations,
}

/// How a run failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failed {
    /// All failures, the earliest first. There is at least one.
    pub why: Vec<Failure>,
    /// The output of the programs and other messages of quorate.
    pub output: String,
    /// The output of the commands that failed.
    pub check_output: String,
    /// The part of the output that leads to the failure; empty if the output has no labels.
    pub excerpt: String,
    /// The programs that have failed, each with its node.
    pub programs: Vec<String>,
    /// Empty if no sanitizer has made one.
    pub sanitizer_report: String,
    /// What the first failure has printed, without what differs from run to run.
    pub gist: String,
    /// See [`Observations::waits`].
    pub waits: Vec<Duration>,
    /// Whether it took until the timeout, as each repetition will.
    pub hung: bool,
    /// The files that have lost writes.
    pub lost: BTreeSet<String>,
}

impl Failed {
    /// All that the run has printed, for files.
    pub fn full_output(&self) -> String {
        let programs = self.programs.iter().flat_map(|line| [line.as_str(), "\n"]);
        [&*self.output, &self.check_output]
            .into_iter()
            .chain(programs)
            .collect()
    }

    /// The first failure.
    pub fn first(&self) -> &Failure {
        &self.why[0]
    }
}

/// Why a run has no result.
#[derive(Debug)]
pub enum Stop {
    /// A signal ends the search.
    Interrupted,
    /// Quorate or the machine has failed, with this message.
    Broken(String),
}

/// The command line of the runs.
#[derive(Debug)]
pub struct Trial {
    /// The options for the daemons.
    options: Vec<OsString>,
    timeout: Duration,
    interrupt: Arc<Interrupt>,
    /// Shared by parallel runs, and exclusive to one that runs alone.
    machine: RwLock<()>,
}

impl Trial {
    /// `options` are those of `quorate run` that choose the daemons, and `timeout` is real time.
    pub fn new(options: Vec<OsString>, timeout: Duration, interrupt: Arc<Interrupt>) -> Self {
        Self {
            options,
            timeout,
            interrupt,
            machine: RwLock::new(()),
        }
    }

    /// The same for other daemons.
    pub fn with(&self, options: Vec<OsString>, timeout: Duration) -> Self {
        Self::new(options, timeout, Arc::clone(&self.interrupt))
    }

    /// Runs a history. One that exceeds the timeout runs again alone, because the machine may have been too busy, unless
    /// its result `is_obsolete` by then.
    pub fn run(&self, history: &History, is_obsolete: impl Fn() -> bool) -> Result<Outcome, Stop> {
        let shared = self.machine.read();
        let first = self.run_with(history, &[])?;
        drop(shared);
        if !first.failed.as_ref().is_some_and(|failed| failed.hung) {
            return Ok(first);
        }
        let _alone = self.machine.write();
        if is_obsolete() {
            return Ok(first);
        }
        let second = self.run_with(history, &[])?;
        let was_slow = second.failed.is_none();
        Ok(Outcome { was_slow, ..second })
    }

    /// The failure of a run, if it has this expectation among those that did not hold.
    pub fn fails(&self, history: &History, why: &Failure) -> Result<Option<Failed>, Stop> {
        let failed = self.run_with(history, &[])?.failed;
        Ok(failed.filter(|failed| failed.why.contains(why)))
    }

    /// With further options of `quorate run`.
    pub fn run_with(&self, history: &History, options: &[OsString]) -> Result<Outcome, Stop> {
        let mut outcome = self.outcome(SCENARIO.as_ref(), &history.to_toml(), options)?;
        let seen = outcome.steps_seen;
        if !history.is_empty() && seen.is_some_and(|seen| seen <= history.first_step()) {
            let reason = "the random steps: the program had ended before the first one";
            outcome.skipped.push(reason.to_owned());
        }
        history
            .operations()
            .for_each(|name| outcome.coverage.operations.add(name, 1));
        Ok(outcome)
    }

    /// Runs a stored scenario.
    pub fn run_file(&self, file: &Path) -> Result<Outcome, Stop> {
        self.outcome(file, "", &[])
    }

    fn outcome(&self, file: &Path, input: &str, options: &[OsString]) -> Result<Outcome, Stop> {
        if self.interrupt.has_come() {
            return Err(Stop::Interrupted);
        }
        let output = self.output(file, input, options);
        if self.interrupt.has_come() {
            return Err(Stop::Interrupted);
        }
        let (status, printed, result) = output.map_err(|error| Stop::Broken(error.to_string()))?;
        let result = result.filter(|result| status.success() || !result.failures.is_empty());
        let Some(RunResult {
            failures,
            skipped,
            has_timed_out,
            steps_seen,
            reason,
            messages,
            sanitizer_report,
            excerpt,
            coverage,
            observations,
        }) = result
        else {
            let last: Vec<_> = printed.lines().rev().take(LAST_LINES).collect();
            let last = Vec::from_iter(last.into_iter().rev()).join("\n");
            return Err(Stop::Broken(format!("a run ended with {status}:\n{last}")));
        };
        let of_command = failures.first().filter(|first| first.is_command);
        let gist = gist(
            of_command
                .map(|first| &first.output)
                .or(reason.as_ref())
                .map_or("", String::as_str),
        );
        let failed = (!failures.is_empty()).then(|| Failed {
            check_output: failures
                .iter()
                .map(|failure| failure.output.as_str())
                .collect(),
            why: failures.into_iter().map(|check| check.failure).collect(),
            output: printed,
            excerpt,
            programs: messages,
            sanitizer_report,
            gist,
            waits: observations.waits.clone(),
            hung: has_timed_out,
            lost: coverage.losses.clone(),
        });
        Ok(Outcome {
            failed,
            skipped,
            was_slow: false,
            steps_seen,
            coverage,
            observations,
        })
    }

    /// The exit status of a run, what it has printed, and its result.
    fn output(
        &self,
        file: &Path,
        input: &str,
        options: &[OsString],
    ) -> io::Result<(ExitStatus, String, Option<RunResult>)> {
        let timeout = format!("{}us", self.timeout.as_micros());
        let fixed = [
            launch::SELF,
            "run",
            "--quiet",
            "--stop-at-end",
            "--in-search",
        ];
        let fixed = fixed
            .into_iter()
            .chain(["--timeout", &timeout, "--scenario"]);
        let words = [
            &Vec::from_iter(fixed.map(OsString::from).chain([file.into()])),
            options,
            &self.options,
        ]
        .concat();
        let mut result = File::from(memfd_create("result", MFdFlags::MFD_CLOEXEC)?);
        let mut child = launch::command(launch::Options::default(), &[], &words)
            // If the shell of a search ends, the kernel sends SIGHUP to the search's group if a step has stopped a member.
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(result.try_clone()?)
            .stderr(Stdio::piped())
            .spawn()?;
        self.interrupt.during(child.id(), || {
            if let Some(mut stdin) = child.stdin.take() {
                // A run that exits early reports why.
                let _ = stdin.write_all(input.as_bytes());
            }
            let mut printed = Tail::new(MAX_OUTPUT, 0);
            let read = child
                .stderr
                .take()
                .map(|mut stderr| io::copy(&mut stderr, &mut printed));
            let status = child.wait()?;
            read.transpose()?;
            result.rewind()?;
            let result = serde_json::from_reader(BufReader::new(result)).ok();
            Ok((status, printed.to_string(), result))
        })
    }
}
