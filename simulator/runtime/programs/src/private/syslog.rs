//! The `/dev/log` of a private node.

use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::net::UnixDatagram;
use std::path::Path;

/// The socket's name among those of the node.
pub(super) const NAME: &str = "syslog";

/// The most messages that are kept while a program logs without ever blocking.
const MAX_UNREAD: usize = 100_000;

/// Receives what the programs of a node send to syslog.
#[derive(Debug)]
pub(crate) struct Syslog {
    pub(crate) socket: UnixDatagram,
    /// The messages that have not been taken, without their priorities and dates.
    pub(crate) messages: Vec<String>,
}

impl Syslog {
    pub(crate) fn new(run_dir: &Path) -> io::Result<Self> {
        // The path of a socket must be short.
        let directory = std::fs::File::open(run_dir)?;
        let socket = UnixDatagram::bind(format!("/proc/self/fd/{}/{NAME}", directory.as_raw_fd()))?;
        socket.set_nonblocking(true)?;
        let messages = Vec::new();
        Ok(Self { socket, messages })
    }

    /// Reads what has arrived, since senders block while a few messages wait.
    pub(crate) fn receive(&mut self) {
        let mut buffer = [0; 8192];
        while let Ok(size) = self.socket.recv(&mut buffer) {
            let message = String::from_utf8_lossy(&buffer[..size]);
            if self.messages.len() < MAX_UNREAD {
                self.messages
                    .extend(without_header(&message).lines().map(str::to_owned));
            }
        }
    }
}

/// `sbd[7]: text` for `<30>Jan  1 00:00:00 sbd[7]: text`. The date is the machine's.
fn without_header(message: &str) -> &str {
    let message = message.trim_end_matches('\0');
    let priority = message
        .strip_prefix('<')
        .and_then(|rest| rest.split_once('>'));
    let message = priority.map_or(message, |(_, rest)| rest);
    let is_dated = matches!(
        message.as_bytes().get(9..16),
        Some([b':', _, _, b':', _, _, b' '])
    );
    if is_dated { &message[16..] } else { message }
}
