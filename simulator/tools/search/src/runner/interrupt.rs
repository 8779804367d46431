//! Catches Ctrl-C, SIGTERM and SIGHUP, so that they end the runs but leave the search time for its
//! reports.

use std::os::fd::AsFd as _;
use std::sync::Arc;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signalfd::SignalFd;

use quorate_programs::signals;

/// A signalfd through which the search learns that a signal such as SIGINT has asked it to end.
/// Polling leaves the signal pending, so that every job sees it.
#[derive(Debug)]
pub struct Interrupt {
    signals: SignalFd,
}

impl Interrupt {
    /// Blocks the signals that end a search. Must be called before other threads start, which
    /// inherit the mask.
    pub fn catch() -> anyhow::Result<Arc<Self>> {
        Ok(Arc::new(Self {
            signals: signals::block(&signals::termination())?,
        }))
    }

    pub(super) fn has_come(&self) -> bool {
        let mut fds = [PollFd::new(self.signals.as_fd(), PollFlags::POLLIN)];
        poll(&mut fds, PollTimeout::ZERO).is_ok_and(|ready| ready > 0)
    }

    /// Consumes the pending signal, if any, and returns the exit status for the process: 128 plus
    /// the signal's number.
    pub fn take_status(&self) -> Option<u8> {
        let signal = self.signals.read_signal().ok()??;
        Some(128 + signal.ssi_signo as u8)
    }
}
