//! Ctrl-C, SIGTERM and SIGHUP end the runs, and leave the search time for its reports.

use std::os::fd::AsFd as _;
use std::sync::Arc;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::Signal;
use nix::sys::signalfd::SignalFd;

use quorate_programs::signals;

/// The signal stays pending until the search ends. So it is always seen before the result of a run that a terminal has
/// interrupted too.
#[derive(Debug)]
pub struct Interrupt {
    signals: SignalFd,
}

impl Interrupt {
    /// Must be called before other threads start.
    pub fn catch() -> Result<Arc<Self>, String> {
        let mut caught = signals::termination();
        if signals::is_ignored(Signal::SIGHUP) {
            // The search runs under nohup. A descriptor would receive even an ignored signal.
            caught.remove(Signal::SIGHUP);
        }
        Ok(Arc::new(Self {
            signals: signals::block(&caught)?,
        }))
    }

    pub(super) fn has_come(&self) -> bool {
        let mut fds = [PollFd::new(self.signals.as_fd(), PollFlags::POLLIN)];
        poll(&mut fds, PollTimeout::ZERO).is_ok_and(|ready| ready > 0)
    }

    /// Takes the signal, and returns the exit status for it.
    pub fn take_status(&self) -> Option<u8> {
        let signal = self.signals.read_signal().ok()??;
        Some(128 + signal.ssi_signo as u8)
    }
}
