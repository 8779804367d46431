//! What [`Server::poll`](super::Server::poll) reports to its caller: new connections, requests and
//! disconnects.

use crate::Credentials;
use crate::endpoint::Service;
use crate::error::Error;
use crate::side_channels::CallbackSet;

/// Identifies a listening socket that [`Server::bind_dir`](super::Server::bind_dir) has created.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ListenerId(pub(super) u64);

/// Identifies a connection. A server never reuses an id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnId(pub(super) u64);

/// What the server knows about a client from its socket and its handshake.
#[derive(Clone, Copy, Debug)]
pub struct ClientInfo {
    pub listener: ListenerId,
    pub service: Service,
    /// The client's process and user.
    pub credentials: Credentials,
    /// The maximum message size that the client has requested, in bytes. The server may grant
    /// another size.
    pub requested_size: u32,
    /// The callbacks that the client's program has set, if its library has reported them.
    pub callbacks: CallbackSet,
}

#[derive(Debug)]
pub enum ServerEvent {
    Connected {
        conn: ConnId,
        client: ClientInfo,
    },
    Request {
        conn: ConnId,
        /// A copy of the request, which the client cannot change any more. The request's length and
        /// content are unchecked.
        bytes: Vec<u8>,
    },
    /// A connection ended other than by [`Server::close`](super::Server::close).
    Disconnected {
        conn: ConnId,
        /// The reason is [`Error::Disconnected`] if the client left. Otherwise the client has
        /// violated the protocol, a message was too big for its ring, or a system call has failed.
        why: Error,
        /// The number of events that were sent to the client and that the client has not taken.
        unread: usize,
    },
}
