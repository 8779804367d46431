//! Relays standard output through a pipe, so that programs do not die of SIGPIPE as soon as the
//! reader of their output exits.
//!
//! Quorate makes programs write each line at once, so that a reader sees the line in time and a
//! crash does not lose it. But `| grep -q` exits after the first match. The next line would then
//! kill a program that works without Quorate, where all its lines fit into one buffer.
//!
//! So if standard output is a pipe or a socket, the command puts a pipe of its own in front of it,
//! and a thread passes the bytes on. Once the reader has gone, the thread discards as much as a
//! buffer would have held, for a limited time. Then the thread closes its pipe, and the next write
//! raises SIGPIPE. Standard error is relayed too if it has the same reader, which keeps the order
//! of the lines.

use std::fs::File;
use std::io::{self, ErrorKind, PipeReader, PipeWriter, Read as _, Write as _};
use std::os::fd::{AsFd as _, BorrowedFd};
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{SigSet, SigmaskHow};
use nix::unistd::{dup2_stderr, dup2_stdout};
use rustix::io::ioctl_fionread;
use rustix::time::Timespec;

use crate::signals::{self, PIPE_BUF};

/// The most bytes that are discarded after the reader has gone. The C library's buffer for a pipe
/// has this size.
const MAX_DISCARDED: usize = 4096;

/// The longest time for which output is discarded. On a simulated node, this time is virtual.
const MAX_DISCARD_TIME: Duration = Duration::from_secs(10);

/// The poll timeout while output is being discarded. After each timeout, the clock is compared with
/// [`MAX_DISCARD_TIME`].
const CLOCK_CHECK_MS: u16 = 1000;

/// After a signal or a timeout, the command drops its remaining output if the reader has read
/// nothing for this long.
const STALL: Timespec = Timespec {
    tv_sec: 2,
    tv_nsec: 0,
};

/// A pipe that replaces the command's standard output, with a thread that copies from the pipe to
/// the original standard output.
#[derive(Debug)]
pub struct Relay {
    original: File,
    /// Whether standard error goes through the relay too, because it is the same file as standard
    /// output.
    has_standard_error: bool,
    /// The thread that copies the output, and a descriptor that is closed to stop the thread. The
    /// thread then returns the output that it has not copied.
    thread: Option<(JoinHandle<Option<Backlog>>, PipeWriter)>,
}

impl Relay {
    /// Redirects standard output through a new relay. Returns `None` if standard output is neither
    /// a pipe nor a socket, and so needs no relay.
    pub fn start() -> io::Result<Option<Self>> {
        let original = duplicate(io::stdout().as_fd())?;
        let output = original.metadata()?;
        if !output.file_type().is_fifo() && !output.file_type().is_socket() {
            return Ok(None);
        }
        let has_standard_error = are_streams_merged()?;
        let (source, writer) = io::pipe()?;
        let (stop, stopper) = io::pipe()?;
        let destination = original.try_clone()?;
        // The thread inherits this mask, and so takes no signal away from the command.
        let mask = SigSet::all().thread_swap_mask(SigmaskHow::SIG_SETMASK)?;
        let thread = thread::Builder::new().spawn(move || pass_on(source, &destination, &stop));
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

    /// Stops the thread, restores the original standard output and standard error, and writes the
    /// output that is still buffered. It does not wait for end of file on the relay's pipe, which a
    /// process that cannot be killed may keep open.
    ///
    /// # Errors
    ///
    /// If `quorate` has to exit, as after a signal, and drops output because its reader does not
    /// read.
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

    /// Waits up to [`STALL`] for the original standard output to become writable, and returns true
    /// if it does not. The wait bypasses the C library, whose timeouts are virtual if the command
    /// runs on a simulated node.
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
        // The error is ignored. A caller that wants to report lost output calls `finish` itself.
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

/// The output that has not yet reached the original standard output: the reading end of the relay's
/// pipe, and the bytes that have been read from it but not written.
#[derive(Debug)]
struct Backlog {
    source: PipeReader,
    bytes: Vec<u8>,
}

impl Backlog {
    /// Appends all that is in the pipe `source` to `bytes`, and returns the number of bytes read.
    /// Emptying the pipe ensures that a program's short write is never split.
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

/// Copies bytes from `source` to `destination` until `stop` is closed, and then returns the bytes
/// that are left. If the reader of `destination` has gone, discards output for a while, and then
/// closes `source` and returns `None`.
fn pass_on(source: PipeReader, destination: &File, stop: &PipeReader) -> Option<Backlog> {
    let mut backlog = Backlog {
        source,
        bytes: Vec::new(),
    };
    loop {
        // Read only while nothing is left to write, so that a slow reader slows the programs down
        // as it would without the relay.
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
        // Repeat the poll if it fails, as when it is interrupted.
        while poll(&mut fds, PollTimeout::NONE).is_err() {}
        // `any` returns `None` for events that nix does not know. They count as events too.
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

/// Reads and drops output until `MAX_DISCARDED` or `MAX_DISCARD_TIME` is exceeded, or `stop` is
/// closed. The time limit applies even without any output, because `tail -f` ends only when it sees
/// that its pipe has no reader.
fn discard(mut backlog: Backlog, stop: &PipeReader) {
    let end = Instant::now() + MAX_DISCARD_TIME;
    while backlog.bytes.len() <= MAX_DISCARDED && Instant::now() < end {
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
