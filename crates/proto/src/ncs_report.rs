//! What libncssdk tells a simulated cluster about the program's calls and callbacks.
//!
//! Epochs and locks exist only inside the library, so a simulated daemon cannot see them in its traffic. On a simulated node
//! the library therefore writes one line for each [`Report`] into the cluster's FIFO. Unlike a connection, the FIFO also works
//! while the node's corosync is down. On a real corosync the library reports nothing.
//!
//! If a scenario has a fault or an `on_call` for one of the [`FUNCTIONS`], the node's directory has a
//! stream socket with the function's name. The library connects to that socket before it does
//! anything for the call, and reads until the end. The answer is the name of the error to return,
//! or nothing.

use std::fmt;

pub use quorate_ipc::side_channels::{MARKED_MESSAGE_SIZE, PROBE_MESSAGE_SIZE};

/// The name of the FIFO, which is beside the directories of the nodes.
pub const FIFO: &str = "ncssdk-reports";

/// The start of the names of libncssdk's threads.
pub const THREAD_PREFIX: &str = "ncs-";

/// The functions of Novell's SDK.
pub const FUNCTIONS: [&str; 9] = [
    "NCS_Register",
    "NCS_Deregister",
    "NCS_Query_Epoch",
    "NCS_Lock",
    "NCS_TryLock",
    "NCS_UnLock",
    "NCS_Rebuild_Database",
    "NCS_WherePools",
    "ncs_timed_lock",
];

/// The errors of Novell's SDK.
pub const ERRORS: [&str; 10] = [
    "NCS_FAILURE",
    "NCS_BAD_PARAMETER",
    "NCS_NOT_SUPPORTED",
    "NCS_NO_RESOURCES",
    "NCS_TRYLOCK_HELD",
    "NCS_ALLOC_ERROR",
    "NCS_UNKNOWN",
    "NCS_NOT_MEMBER",
    "NCS_BAD_HANDLE",
    "NCS_TIMED_OUT",
];

/// A line of the FIFO.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// The node of the program.
    pub node: u32,
    /// The id of the process in its own PID namespace.
    pub process: u32,
    /// The id of the thread in that namespace.
    pub thread: u32,
    /// What has happened.
    pub kind: ReportKind,
}

/// What libncssdk reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReportKind {
    /// The thread begins a call.
    Call {
        /// As in `NCS_Lock`.
        function: String,
        /// The key of the lock in printable ASCII, or nothing.
        key: String,
    },
    /// The thread's call returns this result, as in `NCS_SUCCESS`.
    Return(String),
    /// The thread runs an epoch callback with these arguments: `GroupEpoch`, `Members`, `FailedMask` and `MasterMask`.
    Epoch([u32; 4]),
    /// The library's thread has unfinished work although it may be asleep: a callback, or a request to repeat.
    Busy,
    /// The library's thread has finished that work.
    Idle,
}

impl Report {
    /// Parses a line without its end. `None` for what a later release has added.
    #[must_use]
    pub fn parse(line: &str) -> Option<Self> {
        let fields = Vec::from_iter(line.split('\t'));
        let number = |index: usize| fields.get(index)?.parse().ok();
        let kind = match *fields.get(3..)? {
            ["call", function, key] => ReportKind::Call {
                function: function.to_owned(),
                key: key.to_owned(),
            },
            ["return", result] => ReportKind::Return(result.to_owned()),
            ["epoch", ..] => ReportKind::Epoch([number(4)?, number(5)?, number(6)?, number(7)?]),
            ["busy"] => ReportKind::Busy,
            ["idle"] => ReportKind::Idle,
            _ => return None,
        };
        Some(Self {
            node: number(0)?,
            process: number(1)?,
            thread: number(2)?,
            kind,
        })
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}\t{}\t{}\t", self.node, self.process, self.thread)?;
        match &self.kind {
            ReportKind::Call { function, key } => write!(f, "call\t{function}\t{key}"),
            ReportKind::Return(result) => write!(f, "return\t{result}"),
            ReportKind::Epoch([epoch, members, failed, master]) => {
                write!(f, "epoch\t{epoch}\t{members}\t{failed}\t{master}")
            }
            ReportKind::Busy => f.write_str("busy"),
            ReportKind::Idle => f.write_str("idle"),
        }
    }
}
