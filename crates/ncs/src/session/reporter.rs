//! Tells a simulated cluster about the program's calls and callbacks, and asks it for faults. On a
//! real corosync, nothing here has an effect.
//!
//! The simulator cannot see locks and callbacks in the requests to corosync. A *report* is a line
//! about a call or callback, written to a FIFO beside the simulated node's run directory. A *fault*
//! is an error that the scenario wants a function to return; the library asks for it on a socket in
//! the run directory that has the function's name. [`quorate_proto::ncs_report`] has the formats.

use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{FileTypeExt as _, OpenOptionsExt as _};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

use quorate_client::Endpoint;
use quorate_proto::ncs_report::{FIFO, Report, ReportKind};

use crate::Code;

/// The channel to the simulator. It holds the run directory of the simulated node, or `None` on a
/// real corosync.
pub(super) struct Reporter(Option<PathBuf>);

impl Reporter {
    pub(super) const SILENT: Self = Self(None);

    /// Returns the channel to the node at `endpoint`. It does nothing unless that node is
    /// simulated.
    pub(super) fn to(endpoint: &Endpoint) -> Self {
        match endpoint {
            Endpoint::RunDir(run_dir) => Self(Some(run_dir.clone())),
            Endpoint::Corosync | Endpoint::Filesystem(_) => Self::SILENT,
        }
    }

    pub(super) fn is_simulated(&self) -> bool {
        self.0.is_some()
    }

    /// Reports a call of the C function `function`. `key` is empty if the call concerns no lock.
    /// Returns the error that the scenario injects, if any.
    pub(super) fn called(&self, function: &str, key: &[u8]) -> Result<(), Code> {
        self.send(|| {
            // Programs often pass a string with its terminating NUL.
            let key = key.trim_suffix(b"\0");
            ReportKind::Call {
                function: function.to_owned(),
                key: key.escape_ascii().to_string(),
            }
        });
        self.apply_fault(function)
    }

    /// Asks the simulator whether this call must fail, and returns the error if so. Blocks until
    /// the answer arrives, so that the scenario can also act at this moment, for example kill a
    /// node.
    pub(super) fn apply_fault(&self, function: &str) -> Result<(), Code> {
        let Some(run_dir) = &self.0 else {
            return Ok(());
        };
        // If the simulator cannot be asked, or names no known error, the call proceeds.
        let answer = ask(run_dir, function).unwrap_or_default();
        let injected = NAMES_IN_C.iter().find(|(_, name)| *name == answer);
        injected.map_or(Ok(()), |(code, _)| Err(*code))
    }

    /// Reports that this thread's current call returns `code`. `called` has reported the start of
    /// that call.
    pub(super) fn returned(&self, code: Code) {
        self.send(|| ReportKind::Return(name_in_c(code).to_owned()));
    }

    /// Writes a report to the simulator. `kind` builds it, and is not called on a real corosync.
    pub(super) fn send(&self, kind: impl FnOnce() -> ReportKind) {
        if let Some(run_dir) = &self.0 {
            // Ignore errors: the program must keep working if the simulator has ended.
            let _ = write(run_dir, kind());
        }
    }
}

/// Writes one report to the FIFO, and returns `None` if that fails. If the FIFO is full, the report
/// is lost, so that the program never blocks.
fn write(run_dir: &Path, kind: ReportKind) -> Option<()> {
    // Extracts the node id from `…/nodeN`, and the thread id from `PID/task/TID`.
    let number_in = |path: &Path| {
        path.file_name()?
            .to_str()?
            .trim_start_matches("node")
            .parse()
            .ok()
    };
    let thread = fs::read_link("/proc/thread-self").unwrap_or_default();
    let report = Report {
        node: number_in(run_dir)?,
        process: std::process::id(),
        thread: number_in(&thread).unwrap_or_default(),
        kind,
    };
    // Open for reading too, so that the write never raises SIGPIPE.
    let mut fifo = File::options()
        .read(true)
        .write(true)
        .custom_flags(libc::O_NONBLOCK | libc::O_NOFOLLOW)
        .open(run_dir.with_file_name(FIFO))
        .ok()?;
    // Never write into another kind of file that has taken the FIFO's name.
    if !fifo.metadata().ok()?.file_type().is_fifo() {
        return None;
    }
    fifo.write_all(format!("{report}\n").as_bytes()).ok()
}

/// Asks the simulator for a fault. Returns the name of the error to inject, or an empty string if
/// the call may proceed. Fails if the function has no socket in `run_dir`, which means that the
/// scenario does not intercept it.
fn ask(run_dir: &Path, function: &str) -> io::Result<String> {
    let path = run_dir.join(function);
    // Usually there is no socket, so fail before trying two ways to connect.
    path.metadata()?;
    let mut socket = UnixStream::connect(path).or_else(|_: io::Error| {
        // The path may be too long for the address of a socket.
        let directory = File::open(run_dir)?;
        UnixStream::connect(format!(
            "/proc/self/fd/{}/{function}",
            directory.as_raw_fd()
        ))
    })?;
    let mut answer = String::new();
    socket.read_to_string(&mut answer)?;
    Ok(answer)
}

/// Each result code with its name in the C header, by which reports and scenarios refer to it.
const NAMES_IN_C: [(Code, &str); 11] = [
    (Code::Success, "NCS_SUCCESS"),
    (Code::Failure, "NCS_FAILURE"),
    (Code::BadParameter, "NCS_BAD_PARAMETER"),
    (Code::NotSupported, "NCS_NOT_SUPPORTED"),
    (Code::NoResources, "NCS_NO_RESOURCES"),
    (Code::TryLockHeld, "NCS_TRYLOCK_HELD"),
    (Code::AllocError, "NCS_ALLOC_ERROR"),
    (Code::Unknown, "NCS_UNKNOWN"),
    (Code::NotMember, "NCS_NOT_MEMBER"),
    (Code::BadHandle, "NCS_BAD_HANDLE"),
    (Code::TimedOut, "NCS_TIMED_OUT"),
];

fn name_in_c(code: Code) -> &'static str {
    let entry = NAMES_IN_C.iter().find(|(other, _)| *other == code);
    entry.map_or("NCS_UNKNOWN", |(_, name)| name)
}
