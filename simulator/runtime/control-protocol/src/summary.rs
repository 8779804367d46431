//! The messages by which a test learns its cluster's verdict.
//!
//! The types `Request` and `Reply` are stable, and cannot get new variants or fields. So a
//! [`Summary`] travels as additional JSON keys in the reply to `stop`. The request `judge`, which
//! asks for the failures so far and carries [`Note`]s, is parsed apart from `Request`.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// A verdict as messages for the user. The server sends a summary in reply to `stop` and `judge`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    pub failures: Vec<String>,
    /// A message for each thing that the test may not have intended, or that the cluster could not
    /// check.
    pub warnings: Vec<String>,
    /// The text that explains the crashes among `failures`, ready to be printed.
    pub evidence: String,
    /// Whether `failures` are no verdict on the programs, as when something was not tested.
    pub is_void: bool,
}

/// The facts about a test's child process that the server cannot observe itself. A test sends them
/// with the request `judge`, so that the server can decide whether the process has failed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Note {
    /// The process id, as the test has passed it in `Request::Attach`.
    pub process: u32,
    /// The name by which failure messages refer to the program.
    pub title: Option<String>,
    /// The file that contains the program's output, in which the server looks for a sanitizer's
    /// report.
    pub output: Option<PathBuf>,
    /// The program's exit status as a shell shows it (128 plus the number of a fatal signal), if
    /// the status has been collected.
    pub status: Option<i32>,
    /// Whether the child was reaped without the test's code looking at its exit status, for example
    /// during cleanup or after the test has ended it. The server then judges the status.
    pub is_unseen: bool,
    /// Whether the test has asked its living child to end, which excuses an error status.
    pub is_signalled: bool,
}
