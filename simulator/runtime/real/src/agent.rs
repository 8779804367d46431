//! What the agent on a real node says. It is a client of the node's corosync, which only a process inside can be.

use std::io::{self, Read as _};
use std::os::unix::net::UnixStream;

use quorate_scenario::message::NodeStatus;
use serde::{Deserialize, Serialize};

/// The state of a node, as a line of JSON on the agent's standard output whenever it changes.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Observation {
    /// What votequorum says.
    pub status: NodeStatus,
    /// Whether the node has finished the synchronization of its ring.
    pub is_synchronized: bool,
}

/// The reading end of an agent's output.
#[derive(Debug)]
pub(crate) struct Observations {
    socket: UnixStream,
    unread: Vec<u8>,
}

impl Observations {
    /// Returns the writing end too.
    pub(crate) fn new() -> io::Result<(Self, UnixStream)> {
        let (socket, writer) = UnixStream::pair()?;
        socket.set_nonblocking(true)?;
        let unread = Vec::new();
        Ok((Self { socket, unread }, writer))
    }

    /// Those that have arrived since the last call.
    pub(crate) fn take(&mut self) -> Vec<Observation> {
        // It ends when nothing more has arrived.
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
