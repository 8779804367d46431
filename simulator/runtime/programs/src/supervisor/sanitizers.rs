//! Finds out whether a sanitizer has made a report about a program.
//!
//! The exit status does not tell: a step may kill the program first, and a program that has lost
//! corosync may exit with an error anyway. So the preload library records reports in a file. But if
//! the sanitizer's runtime is linked statically, the library sees only the reports that end the
//! process. Sanitizers are therefore told to halt at their first report, unless the user's options
//! say otherwise.

use std::path::Path;
use std::{env, fs};

use quorate_event_loop::evidence::is_sanitizer_summary;
use quorate_preload_protocol::programs::SANITIZER_LOG;
use quorate_spawn::environment::Variable;

const SUMMARY: &str = "SUMMARY: ";

/// An error that a sanitizer has found in a program. It fails the program whatever its exit status.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SanitizerReport {
    /// The summary line, which is the same in every run, as in
    /// `ThreadSanitizer: data race main.c:7 in work`.
    pub(crate) summary: String,
    /// The lines of the report before its summary, if the program's output contains them.
    pub(crate) text: String,
}

/// Returns the environment variables that make sanitizers halt at their first report, and record it
/// in the file `log`.
pub(super) fn variables(log: &Path) -> Vec<Variable> {
    // The user's own options come last, and so take precedence.
    let before_own = |name, options: &str| {
        (
            name,
            [options.into(), env::var_os(name).unwrap_or_default()].join(":".as_ref()),
        )
    };
    vec![
        (SANITIZER_LOG.to_str().unwrap_or_default(), log.into()),
        before_own("TSAN_OPTIONS", "halt_on_error=1:atexit_sleep_ms=0"),
        before_own(
            "UBSAN_OPTIONS",
            "halt_on_error=1:print_summary=1:print_stacktrace=1",
        ),
    ]
}

impl SanitizerReport {
    /// Finds a sanitizer's first report in the file `log`, or else in the last output of a program
    /// that has ended.
    pub(super) fn find(log: &Path, output: &str) -> Option<Self> {
        let recorded = String::from_utf8_lossy(&fs::read(log).unwrap_or_default()).into_owned();
        let line = recorded
            .lines()
            .chain(output.lines())
            .find(|line| is_sanitizer_summary(line))
            .or(recorded.lines().next())?;
        // A leak's own summary counts bytes and allocations, which can differ between runs.
        let summary = if line.contains(" leaked in ") {
            "LeakSanitizer: memory leak"
        } else {
            line.trim_start_matches(SUMMARY)
        };
        // The text of the report runs from the sanitizer's first line up to its summary.
        let is_first =
            |line: &str| line.contains("Sanitizer: ") || line.contains(": runtime error: ");
        let lines = output
            .lines()
            .skip_while(|line| !is_first(line))
            .take_while(|line| !is_sanitizer_summary(line));
        Some(Self {
            summary: summary.trim_end().to_owned(),
            text: lines.flat_map(|line| [line, "\n"]).collect(),
        })
    }
}
