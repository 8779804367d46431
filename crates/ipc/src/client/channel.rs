//! Selects the transport of a connection, from the daemon's response to the handshake and from how
//! far the client trusts the daemon.

use super::connection_files::Removal;
use super::datagram::Datagrams;
use super::file_ring::FileRing;
use super::mmap_ring::MmapRing;
use super::shm::Rings;
use crate::endpoint::Daemon;
use crate::error::Error;
use crate::handshake::{ConnectionResponse, TYPE_SHM, TYPE_SOCKET};

/// The transport that a connection uses. An enum instead of a trait object lets the compiler inline
/// the transport's methods.
#[derive(Debug)]
pub(super) enum Channel {
    /// Rings in mapped files, which is the usual case.
    Mmap(Rings<MmapRing>),
    /// Rings that are accessed by system calls, for a daemon whose user is unknown. It might
    /// truncate a mapped file, which would crash the client with SIGBUS: see `file_ring.rs`.
    File(Rings<FileRing>),
    /// Datagram sockets, for a corosync that is configured to use them.
    Datagrams(Datagrams),
}

impl Channel {
    /// Opens the files or sockets that the daemon's response to the handshake names.
    pub(super) fn attach(
        response: &ConnectionResponse,
        daemon: Daemon,
        removal: Removal,
    ) -> Result<Self, Error> {
        match (response.connection_type, daemon) {
            (TYPE_SHM, Daemon::UnknownUser) => {
                Rings::attach(response, daemon, removal).map(Self::File)
            }
            (TYPE_SHM, _) => Rings::attach(response, daemon, removal).map(Self::Mmap),
            (TYPE_SOCKET, _) => Datagrams::attach(response, daemon, removal).map(Self::Datagrams),
            (other, _) => Err(Error::UnknownTransport(other)),
        }
    }
}

/// Evaluates an expression for whichever transport a `Channel` contains, with static dispatch. In
/// `with_transport!(&channel, t => t.has_reply())`, `t` is a reference to that transport.
macro_rules! with_transport {
    ($channel:expr, $transport:ident => $body:expr) => {
        match $channel {
            Channel::Mmap($transport) => $body,
            Channel::File($transport) => $body,
            Channel::Datagrams($transport) => $body,
        }
    };
}
pub(super) use with_transport;
