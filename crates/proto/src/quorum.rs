//! The messages of corosync's quorum service, which tells a client whether its partition is quorate
//! and which nodes are members.
//!
//! A client chooses a *model*, which is a version of the callback interface. With model 0 it gets
//! one kind of event for all changes. With model 1 it gets separate events for quorum and for
//! membership, and learns which nodes have joined and left.

pub use crate::votequorum::RingId;

use crate::ReplyError;
use crate::reply::{Decoder, Encoder, list_mut};
use crate::votequorum::WireRingId;
use crate::wire::{Word, requests};

// A row reads `CONSTANT = id: Struct[size in bytes] { field: Rust type as layout
// };`. It defines a constant in `request_id`, the struct that a client sends, and a variant of
// `Request`. The layout `Word` is 32 bits padded to eight bytes. See `wire.rs`.
requests! {
    /// A request to the quorum service, as a daemon decodes it.
    pub enum Request {
        /// Asks whether the local node's partition is quorate.
        GET_QUORATE = 0: GetQuorate[16];
        /// Subscribes to the events about quorum and membership.
        TRACK_START = 1: TrackStart[24] {
            /// A combination of the `CS_TRACK_*` flags, which select the current state, later
            /// changes, or both.
            flags: u32 as Word,
        };
        TRACK_STOP = 2: TrackStop[16];
        /// Asks whether a quorum provider, such as votequorum, is configured. This is the first
        /// request of a client that uses model 0.
        GET_TYPE = 3: GetType[16];
        /// Asks whether a quorum provider is configured, and selects the model for the client's
        /// events.
        MODEL_GET_TYPE = 4: ModelGetType[24] {
            /// The daemon rejects values other than 0 and 1.
            model: u32 as Word,
        };
    }
}

/// The values of `header.id` in replies. A reply is a bare header unless a type is named here.
pub mod reply_id {
    /// The id of the [`WordReply`](crate::WordReply) whose value is 1 if the partition is quorate.
    pub const GET_QUORATE: i32 = 0;
    pub const TRACK_START: i32 = 1;
    pub const TRACK_STOP: i32 = 2;
    /// The id of the [`WordReply`](crate::WordReply) to [`super::GetType`]. Its value is
    /// `QUORUM_SET` (1) if a quorum provider is configured, or `QUORUM_FREE` (0) if the cluster is
    /// always quorate.
    pub const GET_TYPE: i32 = 4;
    /// The id of the [`WordReply`](crate::WordReply) to [`super::ModelGetType`]. Its value is 1 if
    /// a quorum provider is configured, and otherwise 0.
    pub const MODEL_GET_TYPE: i32 = 5;
}

mod event_id {
    pub(super) const NOTIFICATION: i32 = 3;
    pub(super) const QUORUM: i32 = 6;
    pub(super) const NODE_LIST: i32 = 7;
}

/// An event of the quorum service. Which variants a client receives depends on its model.
#[derive(Debug, PartialEq, Eq)]
pub enum Event<'a> {
    /// Tells a client of model 0 that quorum or the membership has changed.
    Notification {
        /// Whether the local node's partition is quorate.
        quorate: bool,
        ring_seq: u64,
        /// The ids of the member nodes. The list is mutable, because the C callback takes a pointer
        /// that is not `const`.
        members: &'a mut [u32],
    },
    /// Tells a client of model 1 that quorum or the membership has changed.
    Quorum {
        /// Whether the local node's partition is quorate.
        quorate: bool,
        ring: RingId,
        members: &'a [u32],
    },
    /// Tells a client of model 1 which nodes have joined or left. `members` are those of the new
    /// ring.
    NodeList {
        ring: RingId,
        members: &'a [u32],
        joined: &'a [u32],
        left: &'a [u32],
    },
}

impl<'a> Event<'a> {
    /// Encodes the event as the daemon sends it.
    ///
    /// An event's fixed part ends with the length of a list of nodes. Corosync counts eight bytes
    /// for that field, but starts the node ids after four of them. So that length is unpadded here,
    /// and every event ends with four unused bytes.
    pub fn encode(&self) -> Vec<u8> {
        let len = |list: &[u32]| list.len() as u32;
        match *self {
            Self::Notification {
                quorate,
                ring_seq,
                ref members,
            } => Encoder::event(event_id::NOTIFICATION)
                .field::<Word>(quorate.into())
                .field::<u64>(ring_seq)
                .field::<u32>(len(members))
                .bytes(&**members),
            Self::Quorum {
                quorate,
                ring,
                members,
            } => Encoder::event(event_id::QUORUM)
                .field::<Word>(quorate.into())
                .field::<WireRingId>(ring)
                .field::<u32>(len(members))
                .bytes(members),
            Self::NodeList {
                ring,
                members,
                joined,
                left,
            } => Encoder::event(event_id::NODE_LIST)
                .field::<WireRingId>(ring)
                .field::<Word>(len(members))
                .field::<Word>(len(joined))
                .field::<u32>(len(left))
                .bytes(members)
                .bytes(joined)
                .bytes(left),
        }
        .field::<u32>(0)
        .finish()
    }

    /// Decodes an event. `bytes` must be aligned to four bytes. Returns `None` for an unknown
    /// event, which a newer daemon may send.
    pub fn decode(bytes: &'a mut [u8]) -> Result<Option<Self>, ReplyError> {
        let (id, mut event) = Decoder::event(bytes)?;
        if id == event_id::NOTIFICATION {
            return Ok(Some(Self::Notification {
                quorate: event.field::<Word>()? != 0,
                ring_seq: event.field::<u64>()?,
                members: {
                    let position = event.list_position::<u32>()?;
                    list_mut(bytes, position)?
                },
            }));
        }
        // The other events keep `bytes` borrowed in their lists. They need a second decoder,
        // because that borrow would conflict with the mutable list above.
        let (_, mut event) = Decoder::event(bytes)?;
        Ok(Some(match id {
            event_id::QUORUM => Self::Quorum {
                quorate: event.field::<Word>()? != 0,
                ring: event.field::<WireRingId>()?,
                members: event.counted_list()?,
            },
            event_id::NODE_LIST => {
                let ring = event.field::<WireRingId>()?;
                let members = event.field::<Word>()?;
                let joined = event.field::<Word>()?;
                let left = event.field::<u32>()?;
                Self::NodeList {
                    ring,
                    members: event.list(members)?,
                    joined: event.list(joined)?,
                    left: event.list(left)?,
                }
            }
            _ => return Ok(None),
        }))
    }
}
