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

/// Bytes of a snapshot per message: far below CPG's limit of 1 MiB, so that other messages are sent
/// in between.
pub(crate) const MAX_FRAGMENT_LEN: usize = 64 * 1024;

/// The maximum number of fragments of a snapshot. A full lock table needs fewer.
pub(crate) const MAX_FRAGMENTS: u32 = 256;

/// Why bytes are not a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum WireError {
    #[error("the message ends too early")]
    Truncated,
    #[error("the message has an invalid value")]
    Invalid,
    #[error("the message is of another protocol, version or kind")]
    Unknown,
}

/// Identifies a group from its bootstrap to the end of its last member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Incarnation {
    pub(crate) ring: u64,
    pub(crate) initiator: Address,
    /// The initiator's instance, because one process may bootstrap twice in one ring.
    pub(crate) instance: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Message {
    /// A process without the group's state announces itself in a quorate ring.
    JoinAnnounce(JoinAnnounce),
    /// A member announces its state before a merge in the ring `ring`.
    MemberState {
        ring: u64,
        epoch: u32,
        head: Address,
    },
    /// A joining process requests the state.
    StateRequest(StateRequest),
    /// A fragment of the state as it was when `target`'s request number `serial` was delivered.
    Snapshot {
        target: Address,
        instance: u64,
        serial: u32,
        fragment: Fragment,
    },
    /// A joining process has the state, and becomes a member when this message is delivered.
    Ready {
        instance: u64,
        incarnation: Incarnation,
    },
    /// A node's address.
    NodeAddress { node: u32, ip: IpAddr },
    /// A node has announced that it leaves.
    Leaving { node: u32 },
    /// A request for one key.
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
    /// The cluster's votes, from a process with a marked instance.
    Votes(Votes),
    /// A member without a majority says how its node has come into the current ring.
    Claim(Claim),
    /// A member has proof that its side may continue.
    Verdict(Verdict),
    /// A process proposes a new group, because all processes that it lists have announced
    /// themselves.
    Started(Bootstrap),
}

/// How the members of one side apply the rings at which they have stopped.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Verdict {
    /// The current ring. The verdict is void if it is delivered in another ring.
    pub(crate) ring: u64,
    /// The nodes whose members continue.
    pub(crate) together: u32,
    pub(crate) steps: Vec<RingStep>,
    /// The joins that totem has counted since the last applied ring; `None` if the sender does not
    /// know the counts in that ring.
    pub(crate) joins: Option<JoinCounts>,
    /// New addresses of nodes outside `together`, for example of nodes that a configuration reload
    /// has added.
    pub(crate) addresses: BTreeMap<u32, IpAddr>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct JoinAnnounce {
    /// Distinguishes the process from earlier processes with the same address.
    pub(crate) instance: u64,
    pub(crate) ring: u64,
    pub(crate) addresses: Vec<(u32, IpAddr)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct StateRequest {
    pub(crate) instance: u64,
    pub(crate) serial: u32,
    /// Selects the member that answers: the oldest first, then the others in turn.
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
