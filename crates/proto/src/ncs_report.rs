//! The reports by which libncssdk tells a simulated cluster about a program's calls and callbacks.
//!
//! libncssdk implements Novell's Cluster Services SDK. The SDK's locks and epochs exist only inside
//! the library, so a simulated daemon cannot see them in the library's requests. On a simulated
//! node the library therefore writes one line for each [`Report`] into a FIFO of the cluster.
//! Unlike a connection, the FIFO also works while the node's corosync is down. On a real corosync
//! the library reports nothing.
//!
//! A line has the node, the process, the thread and the kind of report, followed by the details.
//! The fields are separated by tabs:
//!
//! ```text
//! 1   4711   4712   call     NCS_Lock   my.key
//! 1   4711   4712   return   NCS_SUCCESS
//! ```
//!
//! A scenario can also act on a call. If it has a fault or an `on_call` step for one of the
//! [`FUNCTIONS`], the node's directory contains a stream socket with the function's name. The
//! library connects to that socket before it does anything for the call, and reads until end of
//! file. The answer is the name of the error that the call must return, or empty if the call may
//! proceed.

use std::fmt;

pub use quorate_ipc::side_channels::{MARKED_MESSAGE_SIZE, PROBE_MESSAGE_SIZE};

/// The name of the FIFO. It is in the simulated cluster's directory, beside the directories of the
/// nodes.
pub const FIFO: &str = "ncssdk-reports";

/// The prefix of the names of libncssdk's own threads, by which the simulator tells them from the
/// program's threads.
pub const THREAD_PREFIX: &str = "ncs-";

/// The libncssdk functions that a scenario can make fail, or react to with `on_call`.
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

/// The error codes that a scenario's fault can make a call return.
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

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    pub node: u32,
    /// The program's process id, in the program's own PID namespace.
    pub process: u32,
    /// The id of the reporting thread, in the program's own PID namespace.
    pub thread: u32,
    pub kind: ReportKind,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReportKind {
    Call {
        /// The function's name in C, such as `NCS_Lock`.
        function: String,
        /// The lock's key, escaped to printable ASCII. It is empty if the call concerns no lock.
        key: String,
    },
    /// The thread returns from a call. The string is the name of the result, such as `NCS_SUCCESS`.
    Return(String),
    /// The thread runs the program's callback for a new epoch. The numbers are the callback's
    /// arguments `GroupEpoch`, `Members`, `FailedMask` and `MasterMask`.
    Epoch([u32; 4]),
    /// One of libncssdk's own threads has begun work: it runs a callback, must repeat a request, or
    /// waits for the claims of other sides. The work counts as unfinished until the thread reports
    /// `Idle`, even while the thread sleeps.
    Busy,
    /// A thread of the library has finished the work that it reported with [`Self::Busy`].
    Idle,
}

impl Report {
    /// Parses a line of the FIFO, without its newline. Returns `None` if the line is malformed.
    #[must_use]
    pub fn parse(line: &str) -> Option<Self> {
        let fields = Vec::from_iter(line.split('\t'));
        let number = |index: usize| fields.get(index)?.parse().ok();
        // The node, the process and the thread come first. The fourth field names the kind.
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

/// Writes the report as a line of the FIFO, without the newline.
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
