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

/// SIGPIPE also comes when the reader has been gone for so long.
const PATIENCE: Duration = Duration::from_secs(10);

/// How often the relay checks whether [`PATIENCE`] is over.
const CLOCK_CHECK_MS: u16 = 1000;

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
    thread: Option<(JoinHandle<Option<Backlog>>, OwnedFd)>,
}

impl Relay {
    /// Returns `None` if standard output is neither a pipe nor a socket.
    pub fn start() -> io::Result<Option<Self>> {
        let original = duplicate(io::stdout().as_fd())?;
        let output = original.metadata()?;
        if !output.file_type().is_fifo() && !output.file_type().is_socket() {
            return Ok(None);
        }
        let has_standard_error = are_streams_merged()?;
        let (source, writer) = pipe2(OFlag::O_CLOEXEC)?;
        let (stop, stopper) = pipe2(OFlag::O_CLOEXEC)?;
        let destination = original.try_clone()?;
        // The thread inherits this mask, and so takes no signal away from the command.
        let mask = SigSet::all().thread_swap_mask(SigmaskHow::SIG_SETMASK)?;
        let thread =
            thread::Builder::new().spawn(move || pass_on(source.into(), &destination, &stop));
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
        let backlog = self.thread.take().and_then(|(thread, stopper)| {
            drop(stopper);
            thread.join().ok()?
        });
        self.redirect_to(self.original.as_fd())?;
        let Some(mut backlog) = backlog else {
            return Ok(());
        };
        backlog.fill()?;
        while !backlog.bytes.is_empty() {
            if signals::wait_writable(self.original.as_fd()).is_err() && self.has_stalled() {
                return Err(io::Error::other(format!(
                    "the last {} bytes of standard output are lost, because its reader does not read",
                    backlog.bytes.len()
                )));
            }
            // As with any pipe, the last bytes are lost if their reader has gone.
            if backlog.write_lines(&self.original).is_err() {
                break;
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

/// Returns whether standard output and standard error are one file, as after `2>&1`.
pub(crate) fn are_streams_merged() -> io::Result<bool> {
    let output = duplicate(io::stdout().as_fd())?.metadata()?;
    let error = duplicate(io::stderr().as_fd())?.metadata()?;
    Ok((output.dev(), output.ino()) == (error.dev(), error.ino()))
}

fn duplicate(stream: BorrowedFd<'_>) -> io::Result<File> {
    stream.try_clone_to_owned().map(File::from)
}

/// The relay's own pipe, and the bytes from it that have not been passed on.
#[derive(Debug)]
struct Backlog {
    source: File,
    bytes: Vec<u8>,
}

impl Backlog {
    /// Takes all that is in the pipe, and so never a part of a short write.
    fn fill(&mut self) -> io::Result<usize> {
        let len = ioctl_fionread(&self.source)?;
        (&self.source).take(len).read_to_end(&mut self.bytes)
    }

    /// Writes as many whole lines as a pipe takes atomically, because parallel commands may share
    /// the destination. Fails if the reader has gone.
    fn write_lines(&mut self, mut destination: &File) -> io::Result<()> {
        let mut len = self.bytes.len();
        if len > PIPE_BUF {
            let last_newline = self.bytes[..PIPE_BUF].iter().rposition(|it| *it == b'\n');
            len = last_newline.map_or(PIPE_BUF, |at| at + 1);
        }
        match destination.write(&self.bytes[..len]) {
            Ok(written) => _ = self.bytes.drain(..written),
            // Another writer has filled a destination that does not block.
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

/// Copies bytes until `stop` is closed, and then returns the rest. Returns `None` if the reader has
/// gone, and the time for SIGPIPE has come.
fn pass_on(source: File, destination: &File, stop: &OwnedFd) -> Option<Backlog> {
    let mut backlog = Backlog {
        source,
        bytes: Vec::new(),
    };
    loop {
        let (input, output) = if backlog.bytes.is_empty() {
            (PollFlags::POLLIN, PollFlags::empty())
        } else {
            (PollFlags::empty(), PollFlags::POLLOUT)
        };
        let mut fds = [
            PollFd::new(stop.as_fd(), PollFlags::POLLIN),
            PollFd::new(backlog.source.as_fd(), input),
            PollFd::new(destination.as_fd(), output),
        ];
        while poll(&mut fds, PollTimeout::NONE).is_err() {}
        let [is_stopped, has_input, _] = fds.map(|fd| fd.any() != Some(false));
        if is_stopped {
            return Some(backlog);
        }
        if has_input {
            backlog.fill().ok()?;
        } else if backlog.bytes.is_empty() || backlog.write_lines(destination).is_err() {
            // With nothing to write, only the reader's leaving ends the poll.
            discard(backlog, stop);
            return None;
        }
    }
}

/// Keeps the pipe open for a while after the reader has gone. The time runs without any output too,
/// because `tail -f` ends as soon as it sees that its pipe has no reader.
fn discard(mut backlog: Backlog, stop: &OwnedFd) {
    let end = real_time() + PATIENCE;
    while backlog.bytes.len() <= MAX_DISCARDED && real_time() < end {
        let mut fds = [
            PollFd::new(stop.as_fd(), PollFlags::POLLIN),
            PollFd::new(backlog.source.as_fd(), PollFlags::POLLIN),
        ];
        // On a simulated node this timeout is virtual, because a real one would keep time from
        // skipping. After an error, the loop polls again.
        let _ = poll(&mut fds, CLOCK_CHECK_MS);
        if fds[0].any() != Some(false) || backlog.fill().is_err() {
            return;
        }
    }
}

/// Bypasses the C library, whose clock is virtual in a command that runs on a simulated node.
fn real_time() -> Duration {
    Duration::try_from(clock_gettime(ClockId::Monotonic)).unwrap_or_default()
}
