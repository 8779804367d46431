//! Events that [`Server::poll`](super::Server::poll) returns.

use crate::Credentials;
use crate::endpoint::Service;
use crate::error::Error;
use crate::side_channels::CallbackSet;

/// A listening socket, made by [`Server::bind_dir`](super::Server::bind_dir).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ListenerId(pub(super) u64);

/// A connection. A server never reuses an id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnId(pub(super) u64);

/// A client and the socket it connects to.
#[derive(Clone, Copy, Debug)]
pub struct ClientInfo {
    /// The listening socket.
    pub listener: ListenerId,
    /// The service of that socket.
    pub service: Service,
    /// The client's process and user.
    pub credentials: Credentials,
    /// The message size that the client has requested.
    pub requested_size: u32,
    /// The callbacks that the client has set.
    pub callbacks: CallbackSet,
}

/// An event that the server reports to its owner.
#[derive(Debug)]
pub enum ServerEvent {
    /// A connection is established.
    Connected {
        /// The new connection.
        conn: ConnId,
        /// The client, and the socket it connected to.
        client: ClientInfo,
    },
    /// A client sent a request.
    Request {
        /// The connection.
        conn: ConnId,
        /// A private copy of the message. Its length and content are unchecked.
        bytes: Vec<u8>,
    },
    /// A connection ended other than by [`Server::close`](super::Server::close).
    Disconnected {
        /// The connection.
        conn: ConnId,
        /// [`Error::Disconnected`] if the client left, otherwise its violation of the protocol.
        why: Error,
        /// Events sent to the client that it has not received.
        unread: usize,
    },
}
