//! What [`Server::poll`](super::Server::poll) reports to its caller: new connections, requests and
//! disconnects.

use crate::Credentials;
use crate::endpoint::Service;
use crate::error::Error;
use crate::side_channels::CallbackSet;

/// Identifies a listening socket that [`Server::bind_dir`](super::Server::bind_dir) has created.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ListenerId(pub(super) u64);

/// Identifies a client's connection to a server. A server never reuses an id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnId(pub(super) u64);

/// What the server knows about a client from its socket and its handshake.
#[derive(Clone, Copy, Debug)]
pub struct ClientInfo {
    /// The listening socket that the client has connected to.
    pub listener: ListenerId,
    /// The service that the client has connected to.
    pub service: Service,
    /// The client's process and user.
    pub credentials: Credentials,
    /// The size in bytes of the largest message, as the client has requested it. The server may
    /// grant another size.
    pub requested_size: u32,
    /// The callbacks that the client's program has set, if its library has reported them.
    pub callbacks: CallbackSet,
}

/// Something that a client has done, as [`Server::poll`](super::Server::poll) reports it.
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
        /// The connection on which the request has arrived.
        conn: ConnId,
        /// A copy of the request, which the client cannot change any more. The request's length and
        /// content are unchecked.
        bytes: Vec<u8>,
    },
    /// A connection ended other than by [`Server::close`](super::Server::close).
    Disconnected {
        /// The connection that has ended.
        conn: ConnId,
        /// The reason: [`Error::Disconnected`] if the client left, or else the client's violation
        /// of the protocol.
        why: Error,
        /// The number of events that were sent to the client and that the client has not taken.
        unread: usize,
    },
}
