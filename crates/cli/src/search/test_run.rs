//! Runs the program in one history, by `quorate run`, so that the printed scenario reproduces the result.

use std::ffi::OsString;
use std::io::Write as _;
use std::process::{Output, Stdio};

use super::Arguments;
use crate::launch;
use crate::run::{FailedCheck, RunResult};
use crate::values::timeout_text;

/// The file from which a run reads its history.
const SCENARIO: &str = "/dev/stdin";

/// The result of a failed run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Failed {
    /// The expectations that did not hold, in order, without times and line numbers.
    pub(super) why: Vec<String>,
    /// The output of the program and other messages of quorate.
    pub(super) output: String,
}

impl Failed {
    /// The first failure.
    pub(super) fn first(&self) -> &str {
        self.why.first().map_or("", String::as_str)
    }
}

/// The command line of the runs.
#[derive(Clone, Debug)]
pub(super) struct Trial {
    arguments: Vec<OsString>,
}

impl Trial {
    pub(super) fn new(arguments: &Arguments) -> Self {
        let mut all: Vec<OsString> = [
            launch::SELF,
            "run",
            "--quiet",
            "--pace",
            "idle",
            "--stop-at-end",
            "--in-search",
        ]
        .map(OsString::from)
        .to_vec();
        all.extend(["--timeout".into(), timeout_text(arguments.timeout).into()]);
        if let Some(node) = &arguments.node {
            all.extend(["--node".into(), node.into()]);
        }
        all.extend(["--scenario", SCENARIO, "--"].map(OsString::from));
        all.extend(arguments.words.iter().cloned());
        Self { arguments: all }
    }

    /// Returns `None` if the run succeeds.
    pub(super) fn run(&self, scenario: &str) -> Result<Option<Failed>, String> {
        let output = self.output(scenario).map_err(|error| error.to_string())?;
        let mut printed = String::from_utf8_lossy(&output.stderr).into_owned();
        let result = serde_json::from_slice::<RunResult>(&output.stdout);
        match result.map(|result| result.failures) {
            Ok(failures) if !failures.is_empty() => {
                printed.extend(failures.iter().map(|failure| failure.output.as_str()));
                let why = failures
                    .into_iter()
                    .map(|FailedCheck { summary, .. }| summary);
                Ok(Some(Failed {
                    why: why.collect(),
                    output: printed,
                }))
            }
            Ok(_) if output.status.success() => Ok(None),
            _ => Err(format!("a run exited with {}: {printed}", output.status)),
        }
    }

    fn output(&self, scenario: &str) -> std::io::Result<Output> {
        let mut child = launch::command(launch::Options::default(), &[], &self.arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        if let Some(mut stdin) = child.stdin.take() {
            // A run that exits early reports why.
            let _ = stdin.write_all(scenario.as_bytes());
        }
        child.wait_with_output()
    }
}
