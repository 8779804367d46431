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

/// Identifies one lifetime of libncssdk's shared state, from its creation by the first processes
/// until the last process leaves. It names the corosync membership (ring) and the process that
/// began it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Incarnation {
    pub(crate) ring: u64,
    pub(crate) initiator: Address,
    /// The random number that the creating process chose when it joined the CPG group. It is needed
    /// because one process may create the shared state twice within one corosync membership.
    pub(crate) instance: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Message {
    /// Says that the sender has quorum, but lacks the shared state (the lock table). If all
    /// processes in the CPG group say so, they create a new state.
    JoinAnnounce(JoinAnnounce),
    /// Tells the processes of formerly separate partitions, which have met in the corosync
    /// membership `ring`, how far the sender's partition has got. `head` is that partition's lowest
    /// process. The highest `epoch` wins. Only the rules of version 0.1.0 use this message.
    MemberState {
        ring: u64,
        epoch: u32,
        head: Address,
    },
    /// A joining process asks for a copy of the shared state, which includes the lock table.
    StateRequest(StateRequest),
    /// One piece of the serialized shared state, for the joining process `target`. It shows the
    /// state as it was when that process's request number `serial` was delivered.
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
    /// Releases all locks and withdraws all requests of a handle.
    Release { handle: u32 },
    /// Withdraws a request, or releases the lock if the request has been granted.
    Withdraw { handle: u32, request: u64, key: Key },
    /// Shares the votes that corosync.conf gives the nodes, which the rules of version 0.1.0 need
    /// to recognize a majority. It also shows that the sender is new enough to use them.
    Votes(Votes),
    /// After a membership change, a process that cannot show a majority reports which nodes stayed
    /// together with its own. The processes of the merged partitions compare these reports to
    /// decide which partition keeps its locks.
    Claim(Claim),
    /// Decides which nodes keep their locks after a membership change: those that stayed together
    /// with the sender, which has proof that the cluster has not continued without them. The first
    /// such message counts, and the processes of all other nodes leave.
    Verdict(Verdict),
    /// Proposes to create a new shared state without locks, because every process that the sender
    /// sees in the CPG group has said that it has none. The first proposal that is delivered
    /// counts.
    Started(Bootstrap),
}

/// The message that decides, after one or more changes of corosync's membership (its ring), which
/// nodes' processes keep their locks, and how these processes must apply each change. They apply no
/// later message until it arrives.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Verdict {
    /// The sequence number of the corosync membership for which the decision was made. The message
    /// is ignored if it is delivered in another membership.
    pub(crate) ring: u64,
    /// The mask of the nodes that stayed together with the sender. Their processes keep their
    /// locks, and all others must leave.
    pub(crate) together: u32,
    pub(crate) steps: Vec<RingStep>,
    /// How often corosync has counted each node as joining since the last membership that the
    /// processes have applied; `None` if the sender does not know the counters of that membership.
    pub(crate) joins: Option<JoinCounts>,
    /// New addresses of nodes outside `together`, for example of nodes that a configuration reload
    /// has added.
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
    /// Selects the process that must send the state: 0 is the one that has been a member longest,
    /// and higher numbers select the others in turn, in case that one is stopped.
    pub(crate) attempt: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Fragment {
    pub(crate) index: u32,
    pub(crate) count: u32,
    pub(crate) bytes: Vec<u8>,
}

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
        let (protocol, kind): ((u32, u16), u16) = from.get()?;
        if protocol != (MAGIC, VERSION) {
            return Err(WireError::Unknown);
        }
        let message = Self::read_fields(kind, &mut from)?;
        from.finish()?;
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
