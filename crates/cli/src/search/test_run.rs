//! Runs one history by `quorate run`, so that the printed scenario reproduces the result.

use std::ffi::OsString;
use std::io::Write as _;
use std::process::{Output, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_scenario::Coverage;
use quorate_sim::search::History;

use super::interrupt::Interrupt;
use crate::launch;
use crate::run::RunResult;
use crate::values::timeout_text;

/// The file from which a run reads its history.
const SCENARIO: &str = "/dev/stdin";

/// The result of a run.
#[derive(Debug)]
pub(super) struct Outcome {
    pub(super) failed: Option<Failed>,
    pub(super) coverage: Coverage,
}

/// How a run failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Failed {
    /// The expectations that did not hold, in order, without times and line numbers.
    pub(super) why: Vec<String>,
    /// The output of the programs and other messages of quorate.
    pub(super) output: String,
    /// The output of the commands that failed.
    pub(super) check_output: String,
    /// Whether it took until the timeout, as each repetition will.
    pub(super) hung: bool,
}

impl Failed {
    /// The first failure.
    pub(super) fn first(&self) -> &str {
        self.why.first().map_or("", String::as_str)
    }
}

/// Why a run has no result.
#[derive(Debug)]
pub(super) enum Stop {
    Interrupted,
    Broken(String),
}

/// The command line of the runs.
#[derive(Clone, Debug)]
pub(super) struct Trial {
    /// The daemons; the node and the program, unless the scenario has the programs.
    program: Vec<OsString>,
    timeout: Duration,
    interrupt: Arc<Interrupt>,
}

impl Trial {
    pub(super) fn new(
        program: Vec<OsString>,
        timeout: Duration,
        interrupt: Arc<Interrupt>,
    ) -> Self {
        Self {
            program,
            timeout,
            interrupt,
        }
    }

    pub(super) fn run(&self, history: &History) -> Result<Outcome, Stop> {
        self.run_with(history, &[])
    }

    /// The failure of a run, if it has this expectation among those that did not hold.
    pub(super) fn fails(&self, history: &History, why: &str) -> Result<Option<Failed>, Stop> {
        let failed = self.run(history)?.failed;
        Ok(failed.filter(|failed| failed.why.iter().any(|other| other == why)))
    }

    /// With further options of `quorate run`.
    pub(super) fn run_with(
        &self,
        history: &History,
        options: &[OsString],
    ) -> Result<Outcome, Stop> {
        let began = Instant::now();
        let output = self.output(&history.to_toml(), options);
        if self.interrupt.has_come() {
            return Err(Stop::Interrupted);
        }
        let output = output.map_err(|error| Stop::Broken(error.to_string()))?;
        let printed = String::from_utf8_lossy(&output.stderr).into_owned();
        let result = serde_json::from_slice::<RunResult>(&output.stdout).ok();
        let result = result.filter(|result| output.status.success() || !result.failures.is_empty());
        let Some(RunResult {
            failures,
            mut coverage,
        }) = result
        else {
            return Err(Stop::Broken(format!(
                "a run exited with {}: {printed}",
                output.status
            )));
        };
        history
            .operations()
            .for_each(|name| coverage.operations.add(name, 1));
        let failed = (!failures.is_empty()).then(|| Failed {
            check_output: failures
                .iter()
                .map(|failure| failure.output.as_str())
                .collect(),
            why: failures
                .into_iter()
                .map(|failure| failure.summary)
                .collect(),
            output: printed,
            hung: began.elapsed() >= self.timeout,
        });
        Ok(Outcome { failed, coverage })
    }

    fn output(&self, scenario: &str, options: &[OsString]) -> std::io::Result<Output> {
        let timeout = timeout_text(self.timeout);
        let fixed = [
            launch::SELF,
            "run",
            "--quiet",
            "--stop-at-end",
            "--in-search",
        ];
        let fixed = fixed
            .into_iter()
            .chain(["--timeout", &timeout, "--scenario", SCENARIO]);
        let words = [
            &Vec::from_iter(fixed.map(OsString::from)),
            options,
            &self.program,
        ]
        .concat();
        let mut child = launch::command(launch::Options::default(), &[], &words)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        self.interrupt.during(child.id(), || {
            if let Some(mut stdin) = child.stdin.take() {
                // A run that exits early reports why.
                let _ = stdin.write_all(scenario.as_bytes());
            }
            child.wait_with_output()
        })
    }
}
