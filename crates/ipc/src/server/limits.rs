//! Limits on the connections and the memory that clients can make a server use.

use crate::endpoint::Service;
use std::ops::RangeInclusive;
use std::time::Duration;

#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The maximum number of pending connections, whose handshake is not complete. To admit another
    /// client, the server closes the oldest pending connection of the process that has the most.
    pub half_open: usize,
    /// How long a client may take to send its handshake before the server closes the socket.
    pub half_open_time: Duration,
    /// The maximum number of established connections. Further clients are refused with `EMFILE`.
    pub connections: usize,
    /// The maximum size in bytes of the replies and events that the server queues for one
    /// connection, outside of its rings. A client that exceeds the limit is disconnected: dropping
    /// events silently would be worse, and an unlimited queue exhausts memory.
    pub queued_bytes: usize,
    /// The maximum size in bytes of the queues of all connections together. Beyond this limit, the
    /// client with the longest queue among those whose output waits for room is disconnected.
    pub queued_bytes_in_all: usize,
    /// Returns the range of message sizes that the server grants for a service. A client's
    /// requested size is clamped to this range, whose lower end must fit the largest reply and
    /// event. Both sides compute the length of the rings from the granted size.
    pub message_size: fn(Service) -> RangeInclusive<u32>,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            half_open: 64,
            half_open_time: Duration::from_secs(5),
            connections: 4096,
            queued_bytes: 8 << 20,
            queued_bytes_in_all: 128 << 20,
            message_size,
        }
    }
}

/// Returns the default range of message sizes for a service, which suffices for 384 nodes. Corosync
/// grants any size, and its own libraries request 1 MiB, but only cpg and cmap need that much.
fn message_size(service: Service) -> RangeInclusive<u32> {
    match service {
        // An event with 4,096 bytes of extra information, or with joined and left nodes.
        Service::VoteQuorum | Service::Quorum => 8 << 10..=64 << 10,
        // The status texts of sixteen links.
        Service::Cfg => 12 << 10..=64 << 10,
        // An event with two values of 16 KiB; a reply of any requested size.
        Service::Cmap => 64 << 10..=1 << 20,
        // Every member must be able to receive the largest multicast.
        Service::Cpg => 1 << 20..=1 << 20,
    }
}

/// Returns an upper bound for the size in bytes of a service's requests. While this much of a ring
/// is free, the server can put off returning the space of the requests that it has read, which
/// saves system calls.
pub(super) fn largest_request(service: Service) -> usize {
    match service {
        // 4,096 bytes of extra information.
        Service::VoteQuorum | Service::Quorum | Service::Cfg => 8 << 10,
        // A value of 16 KiB.
        Service::Cmap => 20 << 10,
        Service::Cpg => usize::MAX,
    }
}
