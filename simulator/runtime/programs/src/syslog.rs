//! Provides a node's `/dev/log`, so that a run can show what programs send to syslog.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::{AsFd as _, AsRawFd as _};
use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use quorate_scenario::NodeId;
use quorate_scenario::log::{LogEvent, Record};

/// The most lines that are kept for a node until they are printed. Printing waits until the
/// programs are blocked, so a program that logs without a pause could otherwise fill the memory.
const MAX_UNREAD: usize = 100_000;

/// Receives what the programs of a node send to syslog.
#[derive(Debug)]
pub(crate) struct Syslog {
    pub(crate) socket: UnixDatagram,
    /// The messages that have not been printed yet, without their priorities and dates.
    pub(crate) messages: Vec<String>,
    /// The latest message, even if it has already been printed.
    last: String,
    /// The virtual time at which messages were last printed.
    pub(crate) taken_at: Duration,
}

impl Syslog {
    /// Creates the socket with this name in a node's directory.
    pub(crate) fn new(run_dir: &Path, name: &str) -> io::Result<Self> {
        // Reach the directory through its descriptor, because a socket's path is limited to 108
        // bytes.
        let directory = std::fs::File::open(run_dir)?;
        let socket = UnixDatagram::bind(format!("/proc/self/fd/{}/{name}", directory.as_raw_fd()))?;
        socket.set_nonblocking(true)?;
        Ok(Self {
            socket,
            messages: Vec::new(),
            last: String::new(),
            taken_at: Duration::ZERO,
        })
    }

    /// Reads the pending messages of all nodes. Call this often, because senders block once a few
    /// messages are queued.
    pub(crate) fn receive_all(all: &mut BTreeMap<NodeId, Self>) {
        let sockets = all
            .values()
            .map(|it| PollFd::new(it.socket.as_fd(), PollFlags::POLLIN));
        if poll(&mut Vec::from_iter(sockets), PollTimeout::ZERO) != Ok(0) {
            all.values_mut().for_each(Self::receive);
        }
    }

    /// Calls `work` while another thread keeps reading the sockets, because the event loop does not
    /// read them meanwhile.
    pub(crate) fn receive_during<T>(
        all: &mut BTreeMap<NodeId, Self>,
        work: impl FnOnce() -> T,
    ) -> T {
        const INTERVAL: Duration = Duration::from_millis(10);
        std::thread::scope(|scope| {
            // Dropping `_working` after `work` closes the channel, which ends the thread.
            let (_working, ended) = mpsc::channel::<()>();
            scope.spawn(move || {
                while ended.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
                    Self::receive_all(all);
                }
            });
            work()
        })
    }

    /// Returns the text that best explains why a program has exited at the virtual time `ended_at`.
    /// `last_line`, its last line of output, may be a mere greeting. So the node's latest syslog
    /// message is put in front if it is from the moment of the exit, or if there is no output.
    pub(crate) fn last_words(&self, last_line: &str, ended_at: Duration) -> String {
        if last_line.is_empty() || (self.taken_at >= ended_at && !last_line.contains(&self.last)) {
            format!("{} {last_line}", self.last)
        } else {
            last_line.to_owned()
        }
    }

    fn receive(&mut self) {
        let mut buffer = [0; 8192];
        while let Ok(size) = self.socket.recv(&mut buffer) {
            let message = String::from_utf8_lossy(&buffer[..size]);
            without_header(&message).clone_into(&mut self.last);
            if self.messages.len() < MAX_UNREAD {
                self.messages.extend(self.last.lines().map(str::to_owned));
            }
        }
    }
}

/// Turns a node's syslog messages into records of the log.
pub(crate) fn label_syslog(at: Duration, node: NodeId, messages: Vec<String>) -> Vec<Record> {
    Vec::from_iter(messages.into_iter().map(|text| Record {
        at,
        node: Some(node),
        event: LogEvent::Output {
            program: "syslog".to_owned(),
            text,
        },
    }))
}

/// Removes the priority and the machine's date from a syslog message:
/// `<30>Jan  1 00:00:00 sbd[7]: text` becomes `sbd[7]: text`.
fn without_header(message: &str) -> &str {
    let message = message.trim_end_matches('\0');
    let priority = message
        .strip_prefix('<')
        .and_then(|rest| rest.split_once('>'));
    let message = priority.map_or(message, |(_, rest)| rest);
    // The date has a fixed width, and is recognized by its end, `:MM:SS `.
    let is_dated = matches!(
        message.as_bytes().get(9..16),
        Some([b':', _, _, b':', _, _, b' '])
    );
    if is_dated { &message[16..] } else { message }
}
