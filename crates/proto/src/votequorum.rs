//! The messages of corosync's votequorum service, which counts the votes of nodes to decide quorum.
//!
//! A client can read and change votes, subscribe to events, and act as the node's quorum device, as
//! corosync-qdevice does. Since libvotequorum 8.1.0, a device can publish *extra information*,
//! which is opaque bytes that the clients on all nodes can read.

mod info_flags;

pub use info_flags::*;

use crate::reply::{Decoder, Encoder, list_mut};
use crate::wire::{self, Fault, Field, Word, requests};
use crate::{CsError, ReplyError};
use quorate_ipc::header::ResponseHeader;
use zerocopy::{FromBytes, FromZeros, Immutable, IntoBytes, KnownLayout};

/// The size of the field for a quorum device's name, in bytes. It includes the terminating NUL, so
/// a name has at most 254 bytes.
pub const NAME_LEN: usize = 255;

/// The maximum length of the extra information that a quorum device can publish to the cluster, in
/// bytes.
pub const EXTRA_INFO_MAX: usize = 4096;

/// The maximum number of nodes that corosync supports in a cluster.
pub const NODES_MAX: usize = 384;

/// The length of the longest encoded event in bytes, which is an [`Event::ExtraInfo`] with the most
/// information.
pub const EVENT_MAX: usize = 48 + EXTRA_INFO_MAX;

// A row reads `CONSTANT = id: Struct[size in bytes] { field: Rust type as layout
// };`. It defines a constant in `request_id`, the struct that a client sends, and a variant of
// `Request`. `Word` is padded to eight bytes, and a plain `u32` is not. See `wire.rs`.
requests! {
    /// A request to the votequorum service, as a daemon decodes it. A field `name` is the quorum
    /// device's name, which has at most 254 bytes.
    pub enum Request<'a> {
        /// Asks for a node's votes and the state of quorum, as in `struct votequorum_info`. Node id
        /// 0 means the local node.
        GET_INFO = 0: GetInfo[24] { nodeid: u32 as Word };
        /// Changes the cluster's expected votes, from which the votes required for quorum are
        /// calculated.
        SET_EXPECTED = 1: SetExpected[24] { expected_votes: u32 as Word };
        /// Changes the number of votes that a node has. Node id 0 means the quorum device.
        SET_VOTES = 2: SetVotes[24] { votes: u32 as u32, nodeid: u32 as u32 };
        TRACK_START = 3: TrackStart[32] {
            /// A number of the client's choice, which the daemon repeats in every event.
            context: u64 as u64,
            /// A combination of the `CS_TRACK_*` flags, which select the current state, later
            /// changes, or both.
            flags: u32 as Word,
        };
        TRACK_STOP = 4: TrackStop[16];
        /// Registers a quorum device with this name on the local node.
        REGISTER = 5: Register[272] { name: &'a [u8] as DeviceName<1> };
        /// Unregisters the local node's quorum device.
        UNREGISTER = 6: Unregister[272] { name: &'a [u8] as DeviceName<1> };
        /// Renames the quorum device.
        UPDATE = 7: Update[528] {
            old_name: &'a [u8] as DeviceName<0>,
            new_name: &'a [u8] as DeviceName<2>,
        };
        /// Tells the daemon that the quorum device is alive, and whether it votes for the local
        /// node.
        POLL = 8: Poll[296] {
            name: &'a [u8] as DeviceName<1>,
            /// Non-zero if the quorum device casts its votes for the local node.
            cast_vote: u32 as Word,
            /// The ring for which the quorum device has decided its vote.
            ring: RingId as WireRingId,
        };
        /// Sets the quorum device's mode `master_wins`, in which the device's vote can make a
        /// minority partition quorate.
        MASTER_WINS = 9: MasterWins[280] {
            name: &'a [u8] as DeviceName<1>,
            /// Non-zero turns the mode on.
            allow: u32 as Word,
        };
        /// Publishes the extra information of the local quorum device.
        SET_EXTRA_INFO = 10: SetExtraInfo[24] {
            /// The bytes to publish, at most [`EXTRA_INFO_MAX`] of them.
            info: &'a [u8] as ExtraInfoField,
        };
        /// Asks for the extra information that a node's quorum device has published.
        GET_EXTRA_INFO = 11: GetExtraInfo[24] { nodeid: u32 as Word };
    }
}

impl SetExtraInfo {
    pub const MAX_LEN: usize = size_of::<Self>() + EXTRA_INFO_MAX;

    /// Encodes the request into `buffer`. Returns the used part of the buffer, or `None` if `info`
    /// is longer than [`EXTRA_INFO_MAX`].
    pub fn encode<'a>(info: &[u8], buffer: &'a mut [u8; Self::MAX_LEN]) -> Option<&'a [u8]> {
        let message = buffer.get_mut(..size_of::<Self>() + info.len())?;
        wire::write_fixed(message, 0, Self::new(info));
        // The information follows the header and four bytes of length: see `ExtraInfoField`.
        message[20..20 + info.len()].copy_from_slice(info);
        Some(message)
    }
}

/// The length field in a [`SetExtraInfo`] request. The request's size counts eight bytes for this
/// field, but the information starts after four of them. So the request ends with four unused
/// bytes.
#[derive(Clone, Copy, Debug, IntoBytes, Immutable)]
#[repr(transparent)]
struct ExtraInfoField(Word);

impl Field for ExtraInfoField {
    type Value<'a> = &'a [u8];

    fn new(info: &[u8]) -> Self {
        Self(Word::new(info.len() as u32))
    }

    fn read(message: &[u8], at: usize) -> Result<&[u8], Fault> {
        let len = Self::tail(message, at) as usize;
        if len > EXTRA_INFO_MAX {
            return Err(Fault::Value("extra information has more than 4096 bytes"));
        }
        message.get(at + 4..at + 4 + len).ok_or(Fault::Short)
    }

    fn tail(message: &[u8], at: usize) -> u64 {
        wire::read::<u32>(message, at).map_or(u64::MAX, u64::from)
    }
}

/// A quorum device's NUL-terminated name, followed by `PAD` bytes that align the next field or the
/// end of the request.
#[derive(Clone, Copy, Debug, IntoBytes, Immutable)]
#[repr(C)]
struct DeviceName<const PAD: usize> {
    value: [u8; NAME_LEN],
    pad: [u8; PAD],
}

impl<const PAD: usize> Field for DeviceName<PAD> {
    type Value<'a> = &'a [u8];

    fn new(name: &[u8]) -> Self {
        Self {
            value: wire::c_field(name),
            pad: [0; PAD],
        }
    }

    fn read(message: &[u8], at: usize) -> Result<&[u8], Fault> {
        wire::c_string(message.get(at..at + NAME_LEN).ok_or(Fault::Short)?)
    }
}

/// A ring's id with the plain integers that messages and the C API use. It converts to
/// [`crate::RingId`], whose node is a `NodeId`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RingId {
    /// The id of the node that represents the ring, normally the lowest id among the members.
    pub nodeid: u32,
    /// The ring's sequence number, which grows with every membership change.
    pub seq: u64,
}

impl From<RingId> for crate::RingId {
    fn from(RingId { nodeid, seq }: RingId) -> Self {
        let node = nodeid.into();
        Self { node, seq }
    }
}

/// The layout of a [`RingId`] in a message, where the node id is padded to eight bytes.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct WireRingId {
    nodeid: Word,
    seq: u64,
}

impl Field for WireRingId {
    type Value<'a> = RingId;

    fn new(ring: RingId) -> Self {
        Self {
            nodeid: Word::new(ring.nodeid),
            seq: ring.seq,
        }
    }

    fn read(message: &[u8], at: usize) -> Result<RingId, Fault> {
        let ring: Self = wire::read(message, at)?;
        Ok(RingId {
            nodeid: ring.nodeid.get(),
            seq: ring.seq,
        })
    }
}

/// The values of `header.id` in replies.
pub mod reply_id {
    /// The id of the bare header that answers every request that returns only an error code.
    pub const STATUS: i32 = 0;
    pub const GET_INFO: i32 = 1;
    pub const GET_EXTRA_INFO: i32 = 6;
}

/// The reply to [`GetInfo`], with a node's votes and the state of quorum. The C API returns these
/// fields as `struct votequorum_info`.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct InfoReply {
    pub header: ResponseHeader,
    pub nodeid: u32,
    /// The node's [state](crate::NodeState) as a number: 1 member, 2 dead or 3 leaving.
    pub state: u32,
    /// The number of votes that the node has.
    pub votes: u32,
    /// The total number of votes that the node expects the whole cluster to have.
    pub expected_votes: u32,
    /// The highest `expected_votes` of any member node.
    pub highest_expected: u32,
    /// The sum of the member nodes' votes. It includes the quorum device's votes if the device
    /// casts them for the requested node.
    pub total_votes: u32,
    /// The number of votes that a partition needs to be quorate.
    pub quorum: u32,
    /// A combination of the `VOTEQUORUM_INFO_*` flags, such as [`VOTEQUORUM_INFO_QUORATE`].
    pub flags: u32,
    pub qdevice_votes: u32,
    /// The name of the quorum device, terminated by a NUL.
    pub qdevice_name: [u8; NAME_LEN],
    pad: [u8; 5],
}

impl InfoReply {
    /// Builds a reply with this error code, in which all fields after the header are zero.
    pub fn new(error: CsError) -> Self {
        let mut reply = Self::new_zeroed();
        reply.header = ResponseHeader::new(reply_id::GET_INFO, size_of::<Self>(), error as i32);
        reply
    }

    /// Stores the name of the quorum device, which must have at most 254 bytes.
    pub fn set_qdevice_name(&mut self, name: &[u8]) {
        self.qdevice_name = wire::c_field(name);
    }
}

const _: () = assert!(size_of::<InfoReply>() == 320);

/// The reply to [`GetExtraInfo`]. This struct has room for the longest reply, and serves as a
/// receive buffer.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct ExtraInfoReply {
    pub header: ResponseHeader,
    /// The number of bytes of extra information at the start of `data`.
    pub len: u32,
    /// The extra information in the first `len` bytes. The daemon sends four unused bytes after it.
    pub data: [u8; EXTRA_INFO_MAX + 4],
}

impl ExtraInfoReply {
    /// The length of a reply that contains no extra information, in bytes.
    pub const EMPTY_LEN: usize = 32;

    pub fn message(info: &[u8]) -> Vec<u8> {
        Encoder::reply(reply_id::GET_EXTRA_INFO, CsError::CS_OK)
            .field::<u32>(info.len() as u32)
            .bytes(info)
            .pad_to(Self::EMPTY_LEN + info.len())
            .finish()
    }

    /// Encodes a reply that reports an error, and contains no information.
    pub fn refusal(error: CsError) -> Vec<u8> {
        let reply = Encoder::reply(reply_id::GET_EXTRA_INFO, error);
        reply.pad_to(Self::EMPTY_LEN).finish()
    }

    /// Returns the extra information. `len` is the number of bytes of this reply that were
    /// received. Returns `None` if the reply's length field claims more data than that.
    pub fn info(&self, len: usize) -> Option<&[u8]> {
        let start = std::mem::offset_of!(Self, data);
        let end = start.checked_add(self.len as usize)?;
        self.as_bytes()[..len.min(size_of::<Self>())].get(start..end)
    }
}

mod event_id {
    pub(super) const QUORUM: i32 = 3;
    pub(super) const EXPECTED_VOTES: i32 = 4;
    pub(super) const NODE_LIST: i32 = 5;
    pub(super) const EXTRA_INFO: i32 = 7;
}

/// An element of the node list in an [`Event::Quorum`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct Node {
    /// The node's id. The id 0 stands for the local quorum device.
    pub nodeid: u32,
    /// The node's [state](crate::NodeState) as a number: 1 member, 2 dead or 3 leaving. The quorum
    /// device has state 0.
    pub state: u32,
}

/// An event of the votequorum service. `context` is the number that the client has passed in its
/// [`TrackStart`] request. The lists borrow the received message mutably, because the C callbacks
/// take pointers that are not `const`.
#[derive(Debug, PartialEq, Eq)]
pub enum Event<'a> {
    /// The local partition has gained or lost quorum, or its quorum was confirmed after a
    /// membership change.
    Quorum {
        context: u64,
        /// 1 if the local node's partition is quorate, otherwise 0.
        quorate: u32,
        /// All nodes that votequorum knows, dead nodes included.
        nodes: &'a mut [Node],
    },
    /// The cluster's expected votes have changed.
    ExpectedVotes { context: u64, expected_votes: u32 },
    /// The members have formed a new ring.
    NodeList {
        context: u64,
        ring: RingId,
        members: &'a mut [u32],
    },
    /// A node's quorum device has published or cleared its extra information.
    ExtraInfo {
        context: u64,
        nodeid: u32,
        /// The published bytes, which are empty if the information was cleared.
        info: &'a mut [u8],
    },
}

impl<'a> Event<'a> {
    pub fn encode(&self) -> Vec<u8> {
        // The fields follow the order of corosync's C struct. Only `Quorum` has a field before
        // `context`.
        match self {
            Self::Quorum {
                context,
                quorate,
                nodes,
            } => Encoder::event(event_id::QUORUM)
                .field::<Word>(*quorate)
                .field::<u64>(*context)
                .field::<Word>(nodes.len() as u32)
                .bytes(&**nodes),
            Self::ExpectedVotes {
                context,
                expected_votes,
            } => Encoder::event(event_id::EXPECTED_VOTES)
                .field::<u64>(*context)
                .field::<Word>(*expected_votes),
            Self::NodeList {
                context,
                ring,
                members,
            } => Encoder::event(event_id::NODE_LIST)
                .field::<u64>(*context)
                .field::<WireRingId>(*ring)
                .field::<Word>(members.len() as u32)
                .bytes(&**members),
            Self::ExtraInfo {
                context,
                nodeid,
                info,
            } => Encoder::event(event_id::EXTRA_INFO)
                .field::<u64>(*context)
                .field::<Word>(*nodeid)
                .field::<Word>(info.len() as u32)
                .bytes(&**info),
        }
        .finish()
    }

    /// Decodes an event. `bytes` must be aligned to eight bytes. Returns `None` for an unknown
    /// event, which a newer daemon may send.
    pub fn decode(bytes: &'a mut [u8]) -> Result<Option<Self>, ReplyError> {
        // The decoder reads the fields in the order in which they are written below, which is their
        // order in the message. A list comes last. The decoder only locates it, so that it can then
        // be borrowed mutably from `bytes`.
        let (id, mut event) = Decoder::event(bytes)?;
        Ok(Some(match id {
            event_id::QUORUM => Self::Quorum {
                quorate: event.field::<Word>()?,
                context: event.field::<u64>()?,
                nodes: {
                    let position = event.list_position::<Word>()?;
                    list_mut(bytes, position)?
                },
            },
            event_id::EXPECTED_VOTES => Self::ExpectedVotes {
                context: event.field::<u64>()?,
                expected_votes: event.field::<Word>()?,
            },
            event_id::NODE_LIST => Self::NodeList {
                context: event.field::<u64>()?,
                ring: event.field::<WireRingId>()?,
                members: {
                    let position = event.list_position::<Word>()?;
                    list_mut(bytes, position)?
                },
            },
            event_id::EXTRA_INFO => Self::ExtraInfo {
                context: event.field::<u64>()?,
                nodeid: event.field::<Word>()?,
                info: {
                    let position = event.list_position::<Word>()?;
                    list_mut(bytes, position)?
                },
            },
            _ => return Ok(None),
        }))
    }
}
