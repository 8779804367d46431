//! Reads signals from a descriptor, so that they do not end the process before it has cleaned up.

use std::io::{self, Write};
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::Context as _;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd, siginfo};
use quorate_machines::signals::{ignore, is_ignored, restore_default};

/// Restores the default actions of SIGINT, SIGTERM and SIGCHLD, in case the command's parent has
/// ignored them.
///
/// A shell ignores SIGINT in its background jobs, but scripts send that signal to them all the
/// same. While SIGCHLD is ignored, children leave no exit status. An ignored SIGHUP stays ignored,
/// because that is what `nohup` asks for. Returns whether SIGINT was ignored.
pub fn reset_ignored() -> bool {
    let ignored_interrupt = is_ignored(Signal::SIGINT);
    [Signal::SIGINT, Signal::SIGTERM, Signal::SIGCHLD]
        .into_iter()
        .for_each(restore_default);
    ignored_interrupt
}

/// Ignores SIGINT, so that the programs of this process inherit that and survive Ctrl-C. The signal
/// is blocked too, because the kernel then keeps it for a signalfd.
pub fn ignore_interrupt() {
    let _ = SigSet::from(Signal::SIGINT).thread_block();
    ignore(Signal::SIGINT);
}

/// Returns the signals that ask the command to terminate: SIGINT, SIGTERM and SIGHUP. An ignored
/// SIGHUP is left out, because a signalfd would receive the signal although it is ignored.
pub fn termination() -> SigSet {
    let hangup = (!is_ignored(Signal::SIGHUP)).then_some(Signal::SIGHUP);
    SigSet::from_iter([Signal::SIGINT, Signal::SIGTERM].into_iter().chain(hangup))
}

pub fn termination_and_children() -> SigSet {
    termination() | Signal::SIGCHLD
}

/// The `si_code` of a signal from the terminal (`SI_KERNEL`). Programs receive such a signal
/// themselves, so it is not forwarded.
pub(crate) const FROM_TERMINAL: i32 = 128;

/// Blocks signals in this thread and in the threads that it starts. Returns a descriptor that is
/// readable while one of the signals is pending.
pub fn block(signals: &SigSet) -> anyhow::Result<SignalFd> {
    let blocked = signals.thread_block().and_then(|()| descriptor(signals));
    blocked.context("signals")
}

/// Returns a descriptor that is readable while one of the signals is pending.
fn descriptor(signals: &SigSet) -> nix::Result<SignalFd> {
    SignalFd::with_flags(signals, SfdFlags::SFD_NONBLOCK | SfdFlags::SFD_CLOEXEC)
}

/// Whether `quorate` is about to exit, as after SIGINT or SIGTERM. While this is set, a write to a
/// full standard output or standard error fails instead of blocking.
static TERMINATING: AtomicBool = AtomicBool::new(false);

/// Returns the signal of a signalfd's record. For SIGINT, SIGTERM or SIGHUP, it also calls
/// `begin_termination`, so that a full output pipe cannot keep `quorate` from exiting.
pub(crate) fn note(info: &siginfo) -> Option<Signal> {
    let signal = Signal::try_from(info.ssi_signo as i32).ok()?;
    if signal != Signal::SIGCHLD && termination().contains(signal) {
        begin_termination();
    }
    Some(signal)
}

/// Makes later writes to a full standard output or standard error fail instead of blocking, so that
/// a reader that does not read cannot keep `quorate` from exiting. A signal to terminate has the
/// same effect.
pub fn begin_termination() {
    TERMINATING.store(true, Ordering::Relaxed);
}

/// Returns whether the command has read a signal to terminate, or has called [`begin_termination`].
pub fn is_terminating() -> bool {
    TERMINATING.load(Ordering::Relaxed)
}

/// Waits until a descriptor is writable. Fails instead of waiting if the command has received a
/// signal to terminate.
pub fn wait_writable(file: BorrowedFd<'_>) -> io::Result<()> {
    let file = PollFd::new(file, PollFlags::POLLOUT);
    if poll(&mut [file.clone()], PollTimeout::ZERO)? > 0 {
        return Ok(());
    }
    let unread = || io::Error::other("its reader does not read");
    if is_terminating() {
        return Err(unread());
    }
    let termination = descriptor(&termination())?;
    let mut fds = [file, PollFd::new(termination.as_fd(), PollFlags::POLLIN)];
    poll(&mut fds, PollTimeout::NONE)?;
    match fds[0].any() {
        Some(true) => Ok(()),
        _ => Err(unread()),
    }
}

/// The number of bytes that a writable pipe accepts at once and without blocking; see pipe(7).
pub(crate) const PIPE_BUF: usize = 4096;

/// Writes to standard output or standard error, and waits as `wait_writable` does while the stream
/// is full.
pub fn write_all(mut stream: impl Write + AsFd, bytes: &[u8]) -> io::Result<()> {
    for part in bytes.chunks(PIPE_BUF) {
        wait_writable(stream.as_fd())?;
        stream.write_all(part)?;
        stream.flush()?;
    }
    Ok(())
}

/// Runs code that may block, such as opening a FIFO, and lets SIGINT, SIGTERM and SIGHUP end the
/// process meanwhile.
pub fn unblocked<T>(code: impl FnOnce() -> T) -> anyhow::Result<T> {
    let signals = termination();
    signals.thread_unblock().context("signals")?;
    let result = code();
    signals.thread_block().context("signals")?;
    Ok(result)
}
