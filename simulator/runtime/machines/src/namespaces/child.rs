//! Waits for and signals child processes that [`std::process::Command`] has not forked itself.
//!
//! A program on a node is forked by an intermediate process, so the standard library has no
//! [`std::process::Child`] for it. Both the caller and the node's namespaces may also have to reap
//! the program, which a process id allows only once.

use std::io;
use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;
use std::sync::Arc;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use parking_lot::Mutex;

use crate::namespaces::sys;

/// A handle to a child process. All clones of a handle share the exit status, so any of them may
/// reap the process.
#[derive(Clone, Debug)]
pub struct Child {
    id: Pid,
    status: Arc<Mutex<Option<ExitStatus>>>,
}

impl Child {
    pub(crate) fn new(id: Pid) -> Self {
        let status = Arc::default();
        Self { id, status }
    }

    /// Returns the child's process id, as this process sees it.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.id.as_raw().unsigned_abs()
    }

    /// Sends a signal to the child. The child must not have been reaped, or its id may belong to
    /// another process.
    pub(crate) fn signal(&self, signal: Signal) -> nix::Result<()> {
        kill(self.id, signal)
    }

    /// Returns the child's exit status if the child has ended, without blocking.
    ///
    /// # Errors
    ///
    /// If other code has reaped the process.
    pub fn try_wait(&mut self) -> io::Result<Option<ExitStatus>> {
        self.reap(false)
    }

    /// Waits for the child to end, and returns its exit status.
    ///
    /// # Errors
    ///
    /// If other code has reaped the process.
    pub fn wait(&mut self) -> io::Result<ExitStatus> {
        // A blocking wait always yields a status, so the default is never used.
        self.reap(true).map(Option::unwrap_or_default)
    }

    fn reap(&self, blocks: bool) -> io::Result<Option<ExitStatus>> {
        let mut status = self.status.lock();
        if status.is_none() {
            *status = sys::wait(self.id, blocks)?.map(ExitStatus::from_raw);
        }
        Ok(*status)
    }
}

/// Takes over a child of the standard library, which must not have been waited for. The pipes to
/// the child are closed.
impl From<std::process::Child> for Child {
    fn from(child: std::process::Child) -> Self {
        Self::new(Pid::from_raw(child.id() as i32))
    }
}

/// Translates the id of a process on the host to the id that the process has in its own PID
/// namespace. Returns `None` if the process does not exist.
#[must_use]
pub fn id_on_node(process: u32) -> Option<u32> {
    let status = std::fs::read(format!("/proc/{process}/status")).ok()?;
    // The file need not be valid UTF-8: the kernel cuts a process's name after 15 bytes, even
    // within a character.
    let status = String::from_utf8_lossy(&status);
    // The line has an id for each nested PID namespace, with the innermost last: `NSpid: 4711 7`.
    let ids = status
        .lines()
        .find_map(|line| line.strip_prefix("NSpid:"))?;
    ids.split_whitespace().last()?.parse().ok()
}
