//! The parts of the control protocol by which a test gets its verdict.
//!
//! The types `Request` and `Reply` are frozen. So a [`Summary`] travels as further keys of the reply
//! to `stop`, which released clients ignore, and the request `judge` is no `Request`.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// The verdict of a served cluster, in words for the user.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    /// What fails the test.
    pub failures: Vec<String>,
    /// What the test may not have intended, and what it has not examined.
    pub warnings: Vec<String>,
    /// The lines that explain the crashes among the failures.
    pub evidence: String,
    /// Whether `quorate ctl stop` fails.
    pub is_decisive: bool,
}

impl Summary {
    /// The summary that stands in for the one that an older server has not sent.
    pub(crate) fn of_old_server() -> Self {
        let warning = "not examined: the end of this cluster: the command quorate is too old to \
            judge it; use release 0.1.4 or later";
        Self {
            warnings: vec![warning.to_owned()],
            ..Self::default()
        }
    }
}

/// What only a test knows about a process that it has attached.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Note {
    pub process: u32,
    /// The name of the program in messages.
    pub title: Option<String>,
    /// The file with the program's output.
    pub output: Option<PathBuf>,
    /// The exit status as a shell shows it, if it has been collected.
    pub status: Option<i32>,
    /// Whether the status was collected although the test has not asked for it.
    pub is_unseen: bool,
    /// Whether the test has sent the process a signal.
    pub is_signalled: bool,
}
