//! A fake daemon's end of a connection, with rings or datagram sockets.

use std::fs::File;
use std::io::{Read as _, Write as _};
use std::os::fd::AsFd as _;
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use quorate_ipc::handshake::{ConnectionRequest, ConnectionResponse, TYPE_SHM, TYPE_SOCKET};
use quorate_ipc::header::{AUTHENTICATE, ResponseHeader};
use zerocopy::{FromBytes as _, FromZeros as _, IntoBytes as _};

use super::fake_daemon::{IpcType, private};
use super::fault::MessageType;
use super::rings::{Chunk, Ring, Rings, create};

/// Transport of the messages.
#[derive(Debug)]
pub enum Channel {
    /// Shared memory.
    Rings(Rings),
    /// Datagram sockets.
    Sockets(Sockets),
    /// None: only the handshake is possible.
    Nothing,
}

/// A connection whose client has sent its handshake.
#[derive(Debug)]
pub struct FakeConnection {
    /// Handshake and notifications.
    pub stream: UnixStream,
    /// Created before the handshake is answered.
    pub channel: Channel,
    /// The client's handshake.
    pub request: ConnectionRequest,
    /// The correct response to the handshake.
    pub response: Box<ConnectionResponse>,
    /// Directory of the connection's files. Removed on drop.
    pub directory: PathBuf,
}

impl FakeConnection {
    /// Reads a client's handshake and creates its rings or sockets; none if the client is gone.
    pub(super) fn read_handshake(
        mut stream: UnixStream,
        home: &Path,
        name: &str,
        ipc_type: IpcType,
    ) -> Option<Self> {
        static NUMBER: AtomicU32 = AtomicU32::new(0);
        let mut bytes = [0; size_of::<ConnectionRequest>()];
        stream.read_exact(&mut bytes).ok()?;
        let request = ConnectionRequest::read_from_bytes(&bytes).ok()?;
        let number = NUMBER.fetch_add(1, Ordering::Relaxed);
        let directory = private(&home.join(number.to_string()));
        let mut response = Box::new(ConnectionResponse::new_zeroed());
        response.header = ResponseHeader::new(AUTHENTICATE, size_of::<ConnectionResponse>(), 0);
        response.max_msg_size = request.max_msg_size;
        let channel = match ipc_type {
            IpcType::SystemRings | IpcType::Rings | IpcType::UnknownUserRings => {
                let rings = Rings::create(&directory, name, request.max_msg_size);
                response.connection_type = TYPE_SHM;
                put(&mut response.request, &rings.bases[0]);
                put(&mut response.response, &rings.bases[1]);
                put(&mut response.event, &rings.bases[2]);
                Channel::Rings(rings)
            }
            IpcType::Sockets => {
                let sockets = Sockets::create(&directory, name);
                response.connection_type = TYPE_SOCKET;
                put(&mut response.request, &sockets.control_path);
                put(&mut response.response, &sockets.base);
                Channel::Sockets(sockets)
            }
            IpcType::Nothing => Channel::Nothing,
        };
        Some(Self {
            stream,
            channel,
            request,
            response,
            directory,
        })
    }

    /// Writes to the stream. Returns false if the client has disconnected.
    pub fn write_stream(&mut self, bytes: &[u8]) -> bool {
        self.stream.write_all(bytes).is_ok()
    }

    /// Sends the response that accepts the client.
    pub fn accept(&mut self) -> bool {
        let response = self.response.as_bytes().to_vec();
        self.write_stream(&response)
    }

    /// The files shared with the client.
    #[must_use]
    pub fn files(&self) -> Vec<&File> {
        match &self.channel {
            Channel::Rings(rings) => rings.files().to_vec(),
            Channel::Sockets(sockets) => vec![&sockets.control],
            Channel::Nothing => Vec::new(),
        }
    }

    /// Whether a message of this length fits into the ring, by the client's read index.
    #[must_use]
    pub fn has_room(&self, message_type: MessageType, len: usize) -> bool {
        match (&self.channel, message_type) {
            (Channel::Rings(rings), MessageType::Reply) => rings.response.has_room(len),
            (Channel::Rings(rings), MessageType::Event) => rings.event.has_room(len),
            _ => true,
        }
    }

    /// Whether the connection is open.
    #[must_use]
    pub fn stream_is_open(&self) -> bool {
        let mut fds = [PollFd::new(self.stream.as_fd(), PollFlags::empty())];
        poll(&mut fds, PollTimeout::ZERO) == Ok(0)
    }

    /// Waits for the next request. `None` if the client has disconnected or the request is malformed.
    pub fn next_request(&mut self) -> Option<Vec<u8>> {
        match &mut self.channel {
            Channel::Rings(rings) => {
                self.stream.read_exact(&mut [0]).ok()?;
                rings.request.take()
            }
            Channel::Sockets(sockets) => {
                let mut fds = [
                    PollFd::new(sockets.calls.as_fd(), PollFlags::POLLIN),
                    PollFd::new(self.stream.as_fd(), PollFlags::empty()),
                ];
                while poll(&mut fds, PollTimeout::NONE).is_err() {}
                if fds[0].any() != Some(true) {
                    return None;
                }
                let mut bytes = vec![0; 1 << 16];
                let len = sockets.calls.recv(&mut bytes).ok()?;
                bytes.truncate(len);
                Some(bytes)
            }
            Channel::Nothing => None,
        }
    }
}

impl FakeConnection {
    /// Sends a message as it should be.
    pub fn send(&mut self, message_type: MessageType, bytes: &[u8]) {
        match (&mut self.channel, message_type) {
            (Channel::Rings(_), _) => self.send_chunk(message_type, Chunk::new(bytes)),
            (Channel::Sockets(sockets), MessageType::Reply) => sockets.reply(bytes),
            (Channel::Sockets(sockets), MessageType::Event) => sockets.event(bytes),
            (Channel::Nothing, _) => {}
        }
    }

    /// Writes an event to the ring, without its notification byte.
    pub fn write_event(&mut self, bytes: &[u8]) {
        if let Some(ring) = self.ring(MessageType::Event) {
            ring.write_chunk(Chunk::new(bytes));
            ring.post();
        }
    }

    /// Sends a chunk, if this connection has rings.
    pub(super) fn send_chunk(&mut self, message_type: MessageType, chunk: Chunk<'_>) {
        self.write_chunk(message_type, chunk);
        self.notify(message_type);
    }

    pub(super) fn write_chunk(&mut self, message_type: MessageType, chunk: Chunk<'_>) {
        if let Some(ring) = self.ring(message_type) {
            ring.write_chunk(chunk);
        }
    }

    pub(super) fn notify(&mut self, message_type: MessageType) {
        if let Some(ring) = self.ring(message_type) {
            ring.post();
        }
        if message_type == MessageType::Event {
            self.write_stream(&[0]);
        }
    }

    pub(super) fn ring(&mut self, message_type: MessageType) -> Option<&mut Ring> {
        match (&mut self.channel, message_type) {
            (Channel::Rings(rings), MessageType::Reply) => Some(&mut rings.response),
            (Channel::Rings(rings), MessageType::Event) => Some(&mut rings.event),
            (Channel::Sockets(_) | Channel::Nothing, _) => None,
        }
    }
}

impl Drop for FakeConnection {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.directory);
    }
}

fn put(field: &mut [u8], path: &Path) {
    let path = path.as_os_str().as_bytes();
    field[..path.len()].copy_from_slice(path);
}

/// The length of a name in a socket address, which libqb pads.
const NAME_LEN: usize = 107;

/// Two datagram sockets and the control file.
#[derive(Debug)]
pub struct Sockets {
    /// Three pairs: the number of sent messages, and the flow control flag.
    pub control: File,
    /// Receives requests and sends replies.
    pub calls: UnixDatagram,
    events: UnixDatagram,
    /// Path of the control file.
    pub control_path: PathBuf,
    /// Prefix of the sockets' names.
    pub base: PathBuf,
}

impl Sockets {
    /// Creates the sockets and the control file.
    pub(super) fn create(directory: &Path, service: &str) -> Self {
        let control_path = directory.join(format!("qb-control-{service}"));
        let control = create(&control_path);
        control.set_len(24).expect("a file can grow");
        let base = directory.join(format!("qb-{service}"));
        let bound =
            |suffix| UnixDatagram::bind_addr(&name(&base, suffix)).expect("the name is free");
        let (calls, events) = (bound("-request"), bound("-event-tx"));
        Self {
            control,
            calls,
            events,
            control_path,
            base,
        }
    }

    /// Sends a reply; the client may be gone.
    pub(super) fn reply(&self, bytes: &[u8]) {
        let _ = self
            .calls
            .send_to_addr(bytes, &name(&self.base, "-response"));
    }

    /// Sends an event; the client may be gone.
    pub(super) fn event(&self, bytes: &[u8]) {
        let _ = self.events.send_to_addr(bytes, &name(&self.base, "-event"));
    }
}

fn name(base: &Path, suffix: &str) -> SocketAddr {
    abstract_name(&[base.as_os_str().as_bytes(), suffix.as_bytes()].concat())
}

/// The abstract address that libqb uses for a name.
pub(super) fn abstract_name(name: &[u8]) -> SocketAddr {
    let mut name = name.to_vec();
    name.resize(NAME_LEN, 0);
    SocketAddr::from_abstract_name(name).expect("the name fits an address")
}
