//! Ctrl-C, SIGTERM and SIGHUP end the runs, and leave the search time for its reports.

use std::collections::BTreeSet;
use std::os::fd::AsFd as _;
use std::sync::Arc;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{Signal, kill};
use nix::sys::signalfd::SignalFd;
use nix::unistd::Pid;
use parking_lot::Mutex;

use quorate_programs::signals;

/// The signal stays pending until the search ends. So it is always seen before the result of a run that a terminal has
/// interrupted too.
#[derive(Debug)]
pub struct Interrupt {
    signals: SignalFd,
    runs: Mutex<BTreeSet<u32>>,
}

impl Interrupt {
    /// Must be called before other threads start.
    pub fn catch() -> Result<Arc<Self>, String> {
        let mut caught = signals::termination();
        if signals::is_ignored(Signal::SIGHUP) {
            // The search runs under nohup. A descriptor would receive even an ignored signal.
            caught.remove(Signal::SIGHUP);
        }
        let interrupt = Arc::new(Self {
            signals: signals::block(&caught)?,
            runs: Mutex::default(),
        });
        let shared = Arc::clone(&interrupt);
        let thread = std::thread::Builder::new().spawn(move || {
            while !shared.wait(PollTimeout::NONE) {}
            shared.runs.lock().iter().copied().for_each(terminate);
        });
        thread.map_err(|error| format!("cannot start a thread: {error}"))?;
        Ok(interrupt)
    }

    fn wait(&self, timeout: PollTimeout) -> bool {
        let mut fds = [PollFd::new(self.signals.as_fd(), PollFlags::POLLIN)];
        poll(&mut fds, timeout).is_ok_and(|ready| ready > 0)
    }

    pub(super) fn has_come(&self) -> bool {
        self.wait(PollTimeout::ZERO)
    }

    /// Waits for a run, which an interrupt ends.
    pub(super) fn during<T>(&self, run: u32, wait: impl FnOnce() -> T) -> T {
        self.runs.lock().insert(run);
        if self.has_come() {
            terminate(run);
        }
        let result = wait();
        self.runs.lock().remove(&run);
        result
    }

    /// Takes the signal, and returns the exit status for it.
    pub fn take_status(&self) -> Option<u8> {
        let signal = self.signals.read_signal().ok()??;
        Some(128 + signal.ssi_signo as u8)
    }
}

pub(super) fn terminate(run: u32) {
    // It may have ended already.
    let _ = kill(Pid::from_raw(run as i32), Signal::SIGTERM);
}
