//! The machine's inputs and effects.

use std::net::IpAddr;

use crate::continuity::Survey;
use crate::released::Votes;
use crate::types::{Address, Code, Reason, View};

/// \[OURS\] An event. The crate's documentation says in which order events must arrive.
#[derive(Debug, Clone, Copy)]
pub enum Input<'a> {
    /// CPG delivered a message of the group, possibly this process's own.
    Deliver {
        /// The sender.
        from: Address,
        /// The message.
        bytes: &'a [u8],
    },
    /// CPG reported a change of the group.
    Configuration {
        /// Its members.
        members: &'a [Address],
        /// Processes that left, with reasons.
        left: &'a [(Address, Reason)],
        /// Processes that joined, with reasons.
        joined: &'a [(Address, Reason)],
    },
    /// CPG reported a ring (its totem configuration change), the one at the start included.
    Ring {
        /// The ring's sequence number.
        ring: u64,
        /// Its nodes.
        nodes: &'a [u32],
    },
    /// The quorum service reported whether a ring is quorate.
    Quorum {
        /// The ring's sequence number.
        ring: u64,
        /// Whether it has quorum.
        quorate: bool,
        /// Its nodes.
        nodes: &'a [u32],
    },
    /// The quorum service reported a new ring, before its [`Self::Quorum`].
    NodeList {
        /// The ring's sequence number.
        ring: u64,
        /// Its nodes that do not come from this node's last ring.
        joined: &'a [u32],
        /// The nodes of the last list that have not come into this ring together with this node.
        left: &'a [u32],
    },
    /// The answer to [`Machine::due_survey`](super::Machine::due_survey).
    Survey(&'a Survey),
    /// The machine has [waited for other sides](super::Machine::awaits_peers) long enough.
    Silence,
    /// The votes in this node's configuration, which released libraries in the group need.
    Votes(&'a Votes),
    /// A node's address in this node's configuration.
    NodeAddress {
        /// The node.
        node: u32,
        /// Its address.
        ip: IpAddr,
    },
    /// votequorum reports that a node is leaving (`NODESTATE_LEAVING`).
    Leaving {
        /// The node.
        node: u32,
    },
    /// The program registers.
    Register {
        /// The handle that it will have.
        handle: u32,
    },
    /// The program deregisters a handle.
    Deregister {
        /// The handle.
        handle: u32,
    },
    /// `NCS_Lock`.
    Lock(Request<'a>),
    /// `NCS_TryLock`.
    TryLock(Request<'a>),
    /// `NCS_UnLock`.
    Unlock(Request<'a>),
    /// The caller of a call about a key no longer waits, so there will be no [`Effect::Completed`]. A lock
    /// that is granted nevertheless is released; a request to release one stands.
    Withdraw {
        /// The request's number.
        request: u64,
    },
    /// The [transfer's progress](super::Machine::transfer_progress) has not changed for a while:
    /// request the state from another member, because the first one may be stopped.
    RetryTransfer,
    /// The connection to the daemon broke.
    DaemonLost,
}

/// \[OURS\] A call about one key.
#[derive(Debug, Clone, Copy)]
pub struct Request<'a> {
    /// The caller's handle.
    pub handle: u32,
    /// A number that is unique in this process.
    pub request: u64,
    /// The key's bytes.
    pub key: &'a [u8],
}

/// \[OURS\] An action for the session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Send a message to the group, in the order of the effects.
    Multicast(Vec<u8>),
    /// Call a handle's epoch callback.
    Callback {
        /// The handle.
        handle: u32,
        /// The callback's parameters.
        view: View,
    },
    /// The result of a registration.
    Registered {
        /// The handle.
        handle: u32,
        /// [`Code::Success`], or an error that ends the handle.
        code: Code,
    },
    /// The group has ordered a call about a key, which waits for the lock's holder from now on.
    Queued {
        /// The request's number.
        request: u64,
    },
    /// The result of a call about a key.
    Completed {
        /// The request's number.
        request: u64,
        /// The result.
        code: Code,
        /// With [`Code::TryLockHeld`], the bit of the node that holds the lock, else 0.
        holder: u32,
    },
    /// The membership is over: close the CPG connection, without waiting for callbacks.
    Leave,
    /// Joining has to start over: close the CPG connection, and pass the waiting registrations to a new machine.
    Rejoin,
}
