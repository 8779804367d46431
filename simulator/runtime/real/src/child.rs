//! Child processes that [`std::process::Command`] has not forked itself.

use std::io;
use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;
use std::sync::Arc;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use parking_lot::Mutex;

use crate::sys;

/// A child process. Its clones share the exit status.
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

    /// The process id, in the PID namespace of this process.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.id.as_raw().unsigned_abs()
    }

    pub(crate) fn signal(&self, signal: Signal) -> nix::Result<()> {
        kill(self.id, signal)
    }

    /// The process id in its own PID namespace.
    pub(crate) fn inner_id(&self) -> Option<u32> {
        id_on_node(self.id())
    }

    /// The exit status, if the process has ended.
    ///
    /// # Errors
    ///
    /// If other code has reaped the process.
    pub fn try_wait(&mut self) -> io::Result<Option<ExitStatus>> {
        self.reap(false)
    }

    /// Waits for the process to end.
    ///
    /// # Errors
    ///
    /// As for [`Self::try_wait`].
    pub fn wait(&mut self) -> io::Result<ExitStatus> {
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

/// For a child that has not been waited for. Its pipes are closed.
impl From<std::process::Child> for Child {
    fn from(child: std::process::Child) -> Self {
        Self::new(Pid::from_raw(child.id() as i32))
    }
}

/// The id that a process of this machine has in its own PID namespace.
#[must_use]
pub fn id_on_node(process: u32) -> Option<u32> {
    let status = std::fs::read(format!("/proc/{process}/status")).ok()?;
    // The kernel cuts a process's name after 15 bytes, even within a character.
    let status = String::from_utf8_lossy(&status);
    let ids = status
        .lines()
        .find_map(|line| line.strip_prefix("NSpid:"))?;
    ids.split_whitespace().last()?.parse().ok()
}
