//! Delays the SIGPIPE of programs whose reader has gone.
//!
//! Quorate makes programs write each line at once, so that a reader sees the line in time and a
//! crash does not lose it. But `| grep -q` leaves after the first match, and the next line would
//! kill a program that works without Quorate, where all its lines fit into one buffer.
//!
//! So if standard output is a pipe or a socket, the command puts a pipe of its own in front of it,
//! and a thread passes the bytes on. Once the reader has gone, the thread discards as much as a
//! buffer would have held, for a limited time. Then the thread closes its pipe, and the next write
//! raises SIGPIPE. Standard error takes the same way if it has the same reader, which keeps the
//! order of the lines.

use std::fs::File;
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::os::fd::{AsFd as _, BorrowedFd, OwnedFd};
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use nix::fcntl::OFlag;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{SigSet, SigmaskHow};
use nix::unistd::{dup2_stderr, dup2_stdout, pipe2};
use rustix::io::ioctl_fionread;
use rustix::time::{ClockId, Timespec, clock_gettime};

use crate::signals::{self, PIPE_BUF};

/// SIGPIPE comes when more bytes than this have found no reader. The C library's buffer for a pipe
/// has this size.
const MAX_DISCARDED: usize = 4096;

/// SIGPIPE also comes when bytes have found no reader for so long.
const PATIENCE: Duration = Duration::from_secs(10);

/// After a signal or a timeout, the command gives up a reader that has taken nothing for so long.
const STALL: Timespec = Timespec {
    tv_sec: 2,
    tv_nsec: 0,
};

/// The pipe in front of standard output.
#[derive(Debug)]
pub struct Relay {
    original: File,
    has_standard_error: bool,
    /// The thread, and a descriptor whose closing makes the thread return its end of the pipe.
    thread: Option<(JoinHandle<Option<File>>, OwnedFd)>,
}

impl Relay {
    /// Returns `None` if standard output is neither a pipe nor a socket.
    pub fn start() -> io::Result<Option<Self>> {
        let original = duplicate(io::stdout().as_fd())?;
        let output = original.metadata()?;
        if !output.file_type().is_fifo() && !output.file_type().is_socket() {
            return Ok(None);
        }
        let error = duplicate(io::stderr().as_fd())?.metadata()?;
        let has_standard_error = (error.dev(), error.ino()) == (output.dev(), output.ino());
        let (source, writer) = pipe2(OFlag::O_CLOEXEC)?;
        let (stop, stopper) = pipe2(OFlag::O_CLOEXEC)?;
        let destination = original.try_clone()?;
        // The thread inherits this mask, and so takes no signal away from the command.
        let mask = SigSet::all().thread_swap_mask(SigmaskHow::SIG_SETMASK)?;
        let thread =
            thread::Builder::new().spawn(move || pass_on(source.into(), destination, &stop));
        mask.thread_set_mask()?;
        let relay = Self {
            original,
            has_standard_error,
            thread: Some((thread?, stopper)),
        };
        relay.redirect_to(writer.as_fd())?;
        Ok(Some(relay))
    }

    fn redirect_to(&self, file: BorrowedFd<'_>) -> io::Result<()> {
        if self.has_standard_error {
            dup2_stderr(file)?;
        }
        Ok(dup2_stdout(file)?)
    }

    /// Passes the remaining bytes on, and restores the standard streams. Does not wait for the end
    /// of the pipe, which a process that cannot be killed may keep open.
    ///
    /// # Errors
    ///
    /// If a reader that is still there has lost bytes, because the command had to end.
    pub fn finish(&mut self) -> io::Result<()> {
        let source = self.thread.take().and_then(|(thread, stopper)| {
            drop(stopper);
            thread.join().ok()?
        });
        self.redirect_to(self.original.as_fd())?;
        let Some(source) = source else {
            return Ok(());
        };
        let mut rest = Vec::new();
        let len = ioctl_fionread(&source)?;
        source.take(len).read_to_end(&mut rest)?;
        let mut rest = &rest[..];
        while !rest.is_empty() {
            if signals::wait_writable(self.original.as_fd()).is_err() && self.has_stalled() {
                return Err(io::Error::other(format!(
                    "the last {} bytes of standard output are lost, because its reader does not read",
                    rest.len()
                )));
            }
            match self.original.write(&rest[..rest.len().min(PIPE_BUF)]) {
                Ok(written) => rest = &rest[written..],
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                // As with any pipe, the last bytes are lost if their reader has gone.
                Err(_) => break,
            }
        }
        Ok(())
    }

    /// Bypasses the C library, as [`real_time`] does.
    fn has_stalled(&self) -> bool {
        use rustix::event::{PollFd, PollFlags, poll};
        poll(
            &mut [PollFd::new(&self.original, PollFlags::OUT)],
            Some(&STALL),
        ) == Ok(0)
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        // The command is reporting another error.
        let _ = self.finish();
    }
}

fn duplicate(stream: BorrowedFd<'_>) -> io::Result<File> {
    stream.try_clone_to_owned().map(File::from)
}

/// Copies bytes until `stop` is closed, and then returns `source`. Closes `source` instead when the
/// time for SIGPIPE has come.
fn pass_on(mut source: File, mut destination: File, stop: &OwnedFd) -> Option<File> {
    let is_ready = |file: &File, event| {
        let mut fds = [
            PollFd::new(file.as_fd(), event),
            PollFd::new(stop.as_fd(), PollFlags::POLLIN),
        ];
        while poll(&mut fds, PollTimeout::NONE).is_err() {}
        fds[1].any() == Some(false)
    };
    let mut buffer = [0; PIPE_BUF];
    let mut discarded = 0;
    let mut unread_since = None;
    // Bytes are taken only when they can be written, so that none is left in the buffer.
    while is_ready(&source, PollFlags::POLLIN) && is_ready(&destination, PollFlags::POLLOUT) {
        let len = source.read(&mut buffer).ok().filter(|len| *len > 0)?;
        let mut bytes = &buffer[..len];
        while !bytes.is_empty() {
            match destination.write(bytes) {
                Ok(written) => bytes = &bytes[written..],
                // Another writer has filled a destination that does not block.
                Err(error)
                    if error.kind() == ErrorKind::WouldBlock
                        && is_ready(&destination, PollFlags::POLLOUT) => {}
                Err(_) => break,
            }
        }
        if !bytes.is_empty() {
            discarded += bytes.len();
            let now = real_time();
            if discarded > MAX_DISCARDED || now - *unread_since.get_or_insert(now) > PATIENCE {
                return None;
            }
        }
    }
    Some(source)
}

/// Bypasses the C library, whose clock is virtual in a command that runs on a simulated node.
fn real_time() -> Duration {
    Duration::try_from(clock_gettime(ClockId::Monotonic)).unwrap_or_default()
}
