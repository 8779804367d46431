//! The messages of the group, and their wire format.
//!
//! \[OURS\] Little-endian throughout. A message is a header of 8 bytes and a body:
//!
//! | at | size | what |
//! |---|---|---|
//! | 0 | 4 | `NCSQ` |
//! | 4 | 2 | version, 1 |
//! | 6 | 2 | kind |
//! | 8 | | the fields of the kind, in the order of the table below, without padding |
//!
//! A list is preceded by its length, an IP address by a byte 4 or 6. A message with a wrong length
//! or an invalid value is rejected; an unknown message is ignored. Processes of a later version can
//! therefore use the same group, but a joining process whose announcement is unknown blocks
//! bootstraps and merges until it leaves.

mod bytes;

use std::collections::BTreeMap;
use std::net::IpAddr;

pub(crate) use bytes::{Reader, Wire, structs};

use crate::continuity::{Claim, JoinCounts, Leg, Ring, RingStep};
use crate::state::Bootstrap;
use crate::types::{Address, Key, LockCall, MAX_NODES, node_bit};
use crate::v0_1_0::Votes;

const MAGIC: u32 = u32::from_le_bytes(*b"NCSQ");
const VERSION: u16 = 1;

/// The maximum number of bytes of the serialized shared state that one message carries to a joining
/// process. It is far below CPG's limit of 1 MiB, so that other messages are sent in between.
pub(crate) const MAX_FRAGMENT_LEN: usize = 64 * 1024;

/// The maximum number of messages into which the shared state may be split for a joining process.
/// Even a full lock table needs fewer.
pub(crate) const MAX_FRAGMENTS: u32 = 256;

/// The reason why received bytes could not be decoded as a message of libncssdk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum WireError {
    #[error("the message ends too early")]
    Truncated,
    #[error("the message has an invalid value")]
    Invalid,
    #[error("the message is of another protocol, version or kind")]
    Unknown,
}

/// An id that tells one cluster-wide lock table from earlier and later ones. The first processes
/// that use libncssdk create a table, and it lasts until the last process leaves. The id names the
/// corosync membership (ring) in which the table was created, and the process that did so.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Incarnation {
    pub(crate) ring: u64,
    pub(crate) initiator: Address,
    /// The random number that the process `initiator` chose when it joined the CPG group. It keeps
    /// two lock tables apart if that process creates both within one corosync membership.
    pub(crate) instance: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Message {
    /// A joining process says that its node has quorum, but that it has no copy of the lock table.
    /// If all processes in the CPG group say so, they create a new, empty table.
    JoinAnnounce(JoinAnnounce),
    /// After a network partition has healed, reports the `epoch` (the count of membership changes)
    /// of the sender's side. The side with the highest epoch keeps its locks. `ring` is the
    /// corosync membership in which the sides have met, and `head` is the side's lowest process.
    /// Only the rules of version 0.1.0 use this message.
    MemberState {
        ring: u64,
        epoch: u32,
        head: Address,
    },
    /// A joining process asks for a copy of the shared state, which includes the lock table.
    StateRequest(StateRequest),
    /// One piece of the serialized lock table and other shared state, for the joining process
    /// `target` that has asked for it. The copy was made when that process's `StateRequest` with
    /// the number `serial` was delivered.
    Snapshot {
        target: Address,
        instance: u64,
        serial: u32,
        fragment: Fragment,
    },
    /// A joining process says that it has received the shared state. From the delivery of this
    /// message on, it is a full member and may take locks.
    Ready {
        instance: u64,
        incarnation: Incarnation,
    },
    /// Shares a node's IP address, so that all processes elect the same master node, namely the one
    /// with the highest address.
    NodeAddress { node: u32, ip: IpAddr },
    /// Says that a node has announced its clean shutdown, so that no process reports it as failed
    /// when it is gone.
    Leaving { node: u32 },
    /// Asks to take, try or release the lock named `key` for one of the sender's registrations.
    Lock {
        op: LockCall,
        handle: u32,
        request: u64,
        key: Key,
    },
    /// Releases all locks that the sender's registration `handle` holds, and cancels all its
    /// waiting lock requests.
    Release { handle: u32 },
    /// Cancels the sender's earlier request, with the number `request`, for the lock `key`. If the
    /// lock has been granted meanwhile, it is released.
    Withdraw { handle: u32, request: u64, key: Key },
    /// Tells all processes how many quorum votes corosync.conf gives each node. They need these to
    /// recognize a majority under the rules of libncssdk 0.1.0. The message also shows that its
    /// sender is new enough to use the votes.
    Votes(Votes),
    /// Reports which nodes have stayed connected to the sender's node through a membership change.
    /// A process sends it if it cannot show that these nodes are a majority. When partitions merge,
    /// the processes compare these reports to decide which partition keeps its locks.
    Claim(Claim),
    /// Tells all processes which nodes keep their locks after a membership change: those that have
    /// stayed connected to the sender's node. The processes of all other nodes leave. A process
    /// sends this only if it can prove that the cluster has not continued without these nodes. The
    /// first such message counts.
    Verdict(Verdict),
    /// Proposes to create a new, empty lock table. A process sends this once every process that it
    /// sees in the CPG group has said that it has no table. The first proposal that is delivered
    /// counts.
    Started(Bootstrap),
}

/// The message that says which nodes keep their locks after corosync's membership (its ring) has
/// changed once or several times. It also lists the changes, so that all remaining processes apply
/// them alike. After a change, the processes apply no other message until this one arrives.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Verdict {
    /// The sequence number of the corosync membership in which the sender has decided who keeps
    /// their locks. If the membership changes again before this message is delivered, it is
    /// ignored.
    pub(crate) ring: u64,
    /// A bit mask of the nodes that have stayed connected to the sender's node through the
    /// membership changes. Their processes keep their locks. The processes of all other nodes must
    /// leave.
    pub(crate) together: u32,
    pub(crate) steps: Vec<RingStep>,
    /// For each node, how many times corosync has seen it join during the membership changes that
    /// this message covers. Receivers add these numbers to their own counts. `None` if the sender
    /// does not know the counts from before the changes.
    pub(crate) joins: Option<JoinCounts>,
    /// The newly learned IP addresses of nodes that are not in the mask `together`, by node id. An
    /// example is a node that a reload of corosync.conf has added.
    pub(crate) addresses: BTreeMap<u32, IpAddr>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct JoinAnnounce {
    /// A random number that distinguishes the sender from earlier processes with the same node and
    /// process number.
    pub(crate) instance: u64,
    pub(crate) ring: u64,
    pub(crate) addresses: Vec<(u32, IpAddr)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct StateRequest {
    pub(crate) instance: u64,
    pub(crate) serial: u32,
    /// Selects which process must answer with a copy of the lock table. 0 is the process that has
    /// been a member longest. Higher numbers select the others in turn, so that a joining process
    /// can ask again if one is stopped.
    pub(crate) attempt: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Fragment {
    pub(crate) index: u32,
    pub(crate) count: u32,
    pub(crate) bytes: Vec<u8>,
}

// Each line lists a struct's fields in the order in which they are encoded: see `bytes.rs`.
structs! {
    Incarnation { ring, initiator, instance }
    JoinAnnounce { instance, ring, addresses }
    StateRequest { instance, serial, attempt }
    Fragment { index, count, bytes }
    Ring { number, nodes }
    Leg { from, to, together, met, is_single_join }
    Claim { leg, epoch, locks }
    RingStep { ring, returned, has_callback }
    Verdict { ring, together, steps, joins, addresses }
    Bootstrap { incarnation, members, unmarked, addresses }
}

/// Generates the encoder and decoder from a table of each message's kind number and its fields in
/// wire order.
macro_rules! messages {
    ($(
        $kind:literal: $Name:ident
            $(($payload:ident))?
            $({ $($field:ident),* $(; $constant:ident: $value:path)? })?,
    )*) => {
        impl Message {
            pub(crate) fn encode(&self) -> Vec<u8> {
                let mut out = Vec::new();
                (MAGIC, VERSION).write(&mut out);
                match self {
                    $(Self::$Name $(($payload))? $({ $($field,)* $($constant: $value)? })? => {
                        <u16 as Wire>::write(&$kind, &mut out);
                        $($payload.write(&mut out);)?
                        $($($field.write(&mut out);)*)?
                    })*
                }
                out
            }

            fn read_fields(kind: u16, from: &mut Reader<'_>) -> Result<Self, WireError> {
                Ok(match kind {
                    $($kind => {
                        $(let $payload = from.get()?;)?
                        $($(let $field = from.get()?;)*)?
                        Self::$Name $(($payload))? $({ $($field,)* $($constant: $value)? })?
                    })*
                    _ => return Err(WireError::Unknown),
                })
            }
        }
    };
}

// A row reads `kind number: variant and its fields`. A field after a semicolon is not encoded,
// because the kind number implies its value.
messages! {
    1: JoinAnnounce(announce),
    2: MemberState { ring, epoch, head },
    3: Snapshot { target, instance, serial, fragment },
    4: Ready { instance, incarnation },
    5: NodeAddress { node, ip },
    6: Leaving { node },
    7: Lock { handle, request, key; op: LockCall::Lock },
    8: Lock { handle, request, key; op: LockCall::TryLock },
    9: Lock { handle, request, key; op: LockCall::Unlock },
    10: Release { handle },
    11: StateRequest(request),
    12: Withdraw { handle, request, key },
    13: Votes(votes),
    14: Claim(claim),
    15: Verdict(verdict),
    16: Started(bootstrap),
}

impl Message {
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, WireError> {
        let mut from = Reader::new(bytes);
        // The header consists of the magic number, the version and the kind.
        let (protocol, kind): ((u32, u16), u16) = from.get()?;
        if protocol != (MAGIC, VERSION) {
            return Err(WireError::Unknown);
        }
        let message = Self::read_fields(kind, &mut from)?;
        from.finish()?;
        // Reject values that are well encoded, but exceed the limits on nodes or fragments.
        let is_valid = match &message {
            Self::JoinAnnounce(announce) => announce.addresses.len() <= MAX_NODES as usize,
            Self::Votes(votes) => votes.nodes.len() <= MAX_NODES as usize,
            Self::Verdict(verdict) => {
                let counted = verdict.joins.iter().flat_map(JoinCounts::keys);
                let mut nodes = counted.chain(verdict.addresses.keys());
                nodes.all(|node| node_bit(*node) != 0)
            }
            Self::Snapshot { fragment, .. } => {
                fragment.index < fragment.count
                    && fragment.count <= MAX_FRAGMENTS
                    && fragment.bytes.len() <= MAX_FRAGMENT_LEN
            }
            _ => true,
        };
        is_valid.then_some(message).ok_or(WireError::Invalid)
    }
}

#[cfg(test)]
mod tests;
