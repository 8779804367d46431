//! Receives the state of a real node from the node's agent.
//!
//! Only a process inside a node's namespaces can connect to its corosync. The cluster therefore
//! runs `quorate agent` on each node. The agent prints a line of JSON whenever the node's state
//! changes, and this module reads these lines.

use std::io::{self, Read as _};
use std::os::unix::net::UnixStream;

use quorate_scenario::message::NodeStatus;
use serde::{Deserialize, Serialize};

/// The state of one real corosync daemon.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Observation {
    /// The node's ring, members and votes, as its votequorum reports them.
    pub status: NodeStatus,
    /// Whether corosync has finished synchronizing its services after the last membership change.
    pub is_synchronized: bool,
}

/// The socket from which the cluster reads what one agent prints.
#[derive(Debug)]
pub(crate) struct Observations {
    socket: UnixStream,
    /// The beginning of a line whose end has not arrived yet.
    unread: Vec<u8>,
}

impl Observations {
    /// Returns the reader, and the socket that becomes the agent's standard output.
    pub(crate) fn new() -> io::Result<(Self, UnixStream)> {
        let (socket, writer) = UnixStream::pair()?;
        socket.set_nonblocking(true)?;
        let unread = Vec::new();
        Ok((Self { socket, unread }, writer))
    }

    /// Returns the states that the agent has reported since the last call, without blocking.
    pub(crate) fn take(&mut self) -> Vec<Observation> {
        // The read ends with `WouldBlock` when nothing more has arrived, and keeps the bytes so
        // far.
        let _ = self.socket.read_to_end(&mut self.unread);
        let complete = self
            .unread
            .iter()
            .rposition(|byte| *byte == b'\n')
            .map_or(0, |end| end + 1);
        let lines = Vec::from_iter(self.unread.drain(..complete));
        serde_json::Deserializer::from_slice(&lines)
            .into_iter()
            .map_while(Result::ok)
            .collect()
    }
}
