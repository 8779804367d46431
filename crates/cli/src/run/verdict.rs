//! Outputs the verdict of a run: as messages for the user, as a TAP or JUnit report, or as JSON for
//! a search.

use std::fs::File;
use std::io::{self, BufWriter, Write as _};
use std::os::fd::AsFd as _;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context as _;
use quorate_conf::input::is_stdio;
use quorate_programs::signals;
use quorate_scenario::{Check, Verdict};

use super::arguments::Arguments;
use crate::{files, output};

/// Prints the failures of a failed run, or else warnings about what the run could not examine.
///
/// Warnings that the simulation has reached one of its limits are printed in both cases, because
/// they may explain a failure. Failed programs come before the scenario's failed expectations,
/// because they often cause those.
pub(crate) fn print_verdict(verdict: &Verdict) {
    verdict.messages.iter().for_each(output::failure);
    output::eprint(&verdict.evidence);
    verdict.warnings().for_each(output::warn);
    verdict.expectation_messages().for_each(output::failure);
    verdict.doubt_messages().for_each(output::failure);
    if verdict.failed_expectations().next().is_some() {
        output::report(format_args!("seed {}", verdict.seed));
    }
}

/// Sends the verdict as JSON to the `quorate search` that has started this run. `channel` is the
/// run's original standard output, which the search reads.
pub(super) fn send_to_search(verdict: &Verdict, channel: File) -> io::Result<()> {
    let mut channel = BufWriter::new(channel);
    serde_json::to_writer(&mut channel, verdict)?;
    channel.flush()
}

/// Reserves standard output for a report, and returns a descriptor for it. From then on, whatever
/// this process and its programs print to standard output goes to standard error.
pub(super) fn take_standard_output() -> io::Result<File> {
    let reserved = io::stdout().as_fd().try_clone_to_owned()?;
    nix::unistd::dup2_stdout(io::stderr())?;
    Ok(reserved.into())
}

/// Writes the test reports that the options `--tap` and `--junit` ask for.
pub(super) struct Reports<'a> {
    arguments: &'a Arguments,
    /// The original standard output, if a report goes there. Programs then print to standard error,
    /// so that their output does not corrupt the report.
    standard_output: Option<File>,
}

impl<'a> Reports<'a> {
    /// Prepares the reports, and reserves standard output if one of them is to go there. Files are
    /// opened only when they are written.
    pub(super) fn open(arguments: &'a Arguments) -> io::Result<Self> {
        let mut files = arguments.tap.iter().chain(&arguments.junit);
        let is_reserved = files.any(|file| is_stdio(file));
        let standard_output = is_reserved.then(take_standard_output).transpose()?;
        Ok(Self {
            arguments,
            standard_output,
        })
    }

    /// Writes the verdict to the files of `--tap` and `--junit`. A termination signal can interrupt
    /// the writing, because opening a FIFO may block.
    pub(super) fn write(&self, verdict: &Verdict) -> anyhow::Result<()> {
        // A report of skipped tests alone would look green.
        let mut verdict = verdict.clone();
        let doubts = Vec::from_iter(verdict.doubt_messages().map(Some));
        let failed = |text| Check::new("the run has a verdict", Duration::ZERO, text);
        verdict.checks.extend(doubts.into_iter().map(failed));
        let write = |file: &Option<PathBuf>, text: String| {
            let Some(file) = file else { return Ok(()) };
            signals::unblocked(|| match self.standard_output.as_ref() {
                Some(mut output) if is_stdio(file) => {
                    output.write_all(text.as_bytes()).context("-")
                }
                _ => files::write(file, &text),
            })?
        };
        write(&self.arguments.tap, crate::tap_junit::tap(&verdict))?;
        write(&self.arguments.junit, crate::tap_junit::junit(&verdict))
    }
}
