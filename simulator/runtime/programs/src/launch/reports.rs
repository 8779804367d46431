//! Tells the supervisor about the children of each launcher.
//!
//! Only a launcher gets the exit status of a daemon, and only the supervisor knows whether that
//! status is a failure. So the launchers of a run write lines of JSON to one named pipe, which
//! private nodes can reach too.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use nix::fcntl::OFlag;
use nix::sys::stat::Mode;

/// What a launcher tells the supervisor about one of its children. Process ids are those of the
/// launcher's PID namespace.
#[derive(Clone, Copy, Debug, serde::Serialize, serde::Deserialize)]
pub(crate) enum Report {
    /// The program's first process has ended with this status.
    First { process: u32, code: i32 },
    /// An orphan that the launcher has adopted has ended with this status.
    Orphan { process: u32, code: i32 },
    /// A child of the launcher has loaded one of corosync's client libraries.
    Client { process: u32 },
}

/// The named pipe that carries the reports.
#[derive(Debug)]
pub(crate) struct Pipe(pub(crate) File);

impl Pipe {
    pub(crate) fn create(path: &Path) -> io::Result<Self> {
        nix::unistd::mkfifo(path, Mode::S_IRUSR | Mode::S_IWUSR)?;
        Self::open(path)
    }

    /// Opens the pipe without blocking. A launcher must never wait for the pipe, because the
    /// supervisor does not read while it kills a program.
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        let mut options = File::options();
        options
            .read(true)
            .write(true)
            .custom_flags(OFlag::O_NONBLOCK.bits());
        options.open(path).map(Self)
    }

    /// Writes a report about the program with this index. The line is written in one call, so that
    /// the lines of several launchers do not mix.
    pub(super) fn send(&self, program: usize, report: Report) -> io::Result<()> {
        let line = serde_json::to_string(&(program, report))? + "\n";
        (&self.0).write_all(line.as_bytes())
    }

    /// Returns the reports since the last call, each with the index of its program.
    pub(crate) fn take(&self) -> Vec<(usize, Report)> {
        let lines = BufReader::new(&self.0).lines().map_while(Result::ok);
        lines
            .filter_map(|line| serde_json::from_str(&line).ok())
            .collect()
    }
}
