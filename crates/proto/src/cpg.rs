//! The messages of corosync's cpg service, which provides closed process groups.
//!
//! All members of a group receive its messages and its changes in the same order. A message that is
//! too long for one request travels in *fragments*, which the receivers reassemble.

pub use crate::votequorum::RingId;

use crate::reply::{Decoder, Encoder, MALFORMED};
use crate::votequorum::{NODES_MAX, WireRingId};
use crate::wire::{self, Data, Fault, Field, Word, requests};
use crate::{CsError, ReplyError};
use quorate_ipc::header::ResponseHeader;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The maximum length of a group's name in bytes. A name may contain any bytes, and has no
/// terminating NUL.
pub const GROUP_NAME_MAX: usize = 128;

/// The most members that a group can safely have. Corosync admits more, but overflows its heap when
/// more than this number appear or disappear in one membership change.
pub const MEMBERS_MAX: usize = 128;

/// The values that select what an iteration lists, as in `cpg_iteration_type_t` in C.
pub mod iter_kind {
    /// Lists the name of each group, without its members.
    pub const NAMES: u32 = 1;
    /// Lists the members of the group that the request names.
    pub const ONE_GROUP: u32 = 2;
    /// Lists the members of all groups.
    pub const ALL: u32 = 3;
}

// A row reads `CONSTANT = id: Struct[size in bytes] { field: Rust type as layout
// };`. It defines a constant in `request_id`, the struct that a client sends, and a variant of
// `Request`. The layout `Word` is padded to eight bytes, and `Data` is the length of data that
// follows the struct. The two lines after the table name the ids whose fields are not decoded, and
// the request that gets no reply. See `wire.rs`.
requests! {
    /// A request to the cpg service, as a daemon decodes it. A field `pid` is the process id that
    /// the client states for itself.
    pub enum Request<'a> {
        JOIN = 0: Join[168] {
            group: &'a [u8] as GroupName,
            pid: u32 as Word,
            /// The options of the join. With 1, the daemon also sends an [`Event::TotemConfchg`]
            /// for the current ring.
            flags: u32 as Word,
        };
        LEAVE = 1: Leave[160] { group: &'a [u8] as GroupName, pid: u32 as Word };
        /// Sends a message to the group that the client has joined. The daemon does not reply.
        /// Unlike most requests, this one begins with the longer header of a reply.
        MCAST = 2: Mcast[40] {
            /// The requested delivery order: 0 unordered, 1 FIFO, 2 agreed or 3 safe. Corosync
            /// ignores the value, and always uses agreed order.
            guarantee: u32 as Guarantee,
            data: &'a [u8] as Data,
        };
        /// Asks for the present members of a group.
        MEMBERSHIP = 3: Membership[152] { group: &'a [u8] as GroupName };
        /// Asks for the id of the local node.
        LOCAL_GET = 4: LocalGet[16];
        /// Starts an iteration over the names of groups, or over their members.
        ITER_INIT = 5: IterInit[160] {
            /// The group whose members are listed. It is empty unless `kind` is
            /// [`iter_kind::ONE_GROUP`].
            group: &'a [u8] as IterGroup,
            /// One of the values in [`iter_kind`].
            kind: u32 as Word,
        };
        ITER_NEXT = 6: IterNext[24] { handle: u64 as u64 };
        ITER_FINALIZE = 7: IterFinalize[24] { handle: u64 as u64 };
        /// Tells the daemon that the client is about to disconnect.
        FINALIZE = 8: Finalize[16];
        /// Sends one fragment of a long message. Like an [`Mcast`], this request begins with the
        /// header of a reply.
        PARTIAL_MCAST = 12: PartialMcast[56] {
            guarantee: u32 as Guarantee,
            /// The length of the whole message, over all its fragments.
            total: u32 as Word,
            data: &'a [u8] as Data,
            /// One of the values in [`fragment_kind`].
            kind: u32 as Word,
        };
    }
    /// One of the zero-copy requests, for which corosync up to 3.1.10 opens a path that the client
    /// names. Version 3.2.0 has dropped them, and the reply must be `CS_ERR_NOT_SUPPORTED`, as
    /// there.
    9..=11 => ZeroCopy;
    without reply: MCAST;
}

impl Membership {
    /// The start of the request by which a join counts the members: the id, and a mark in the
    /// padding behind it, which corosync ignores. A simulated node does not take a request with
    /// this mark for a call of the program.
    pub const OF_JOIN: [u8; 8] =
        zerocopy::transmute!([request_id::MEMBERSHIP, i32::from_ne_bytes(*b"join")]);

    pub fn for_join(group: &[u8]) -> [u8; size_of::<Self>()] {
        let mut request: [u8; size_of::<Self>()] = zerocopy::transmute!(Self::new(group));
        request[..Self::OF_JOIN.len()].copy_from_slice(&Self::OF_JOIN);
        request
    }
}

impl Mcast {
    /// The request's length in bytes without the payload.
    pub const FIXED_LEN: usize = size_of::<Self>();

    /// Encodes the part of the request that precedes a payload of `len` bytes, for a caller that
    /// sends the payload from its own buffers.
    pub fn header(guarantee: u32, len: usize) -> [u8; Self::FIXED_LEN] {
        let mut header = [0; Self::FIXED_LEN];
        // The payload is not at hand, so build an empty request and then correct its length.
        let mut fixed = Self::new(guarantee, &[]);
        fixed.data = Data(Word::new(len as u32));
        wire::write_fixed(&mut header, len, fixed);
        header
    }

    /// Encodes the complete request, including the payload that follows the struct.
    pub fn message(guarantee: u32, data: &[u8]) -> Vec<u8> {
        wire::with_data(Self::new(guarantee, data), data)
    }
}

impl PartialMcast {
    /// The request's length in bytes without the fragment's data.
    pub const FIXED_LEN: usize = size_of::<Self>();

    /// Encodes the part of the request that precedes a fragment of `len` bytes. `total` is the length
    /// of the whole message, and `kind` is one of the values in `fragment_kind`.
    pub fn header(guarantee: u32, total: u32, kind: u32, len: usize) -> [u8; Self::FIXED_LEN] {
        let mut header = [0; Self::FIXED_LEN];
        let mut fixed = Self::new(guarantee, total, &[], kind);
        fixed.data = Data(Word::new(len as u32));
        wire::write_fixed(&mut header, len, fixed);
        header
    }

    /// Encodes the complete request that sends `data` as one fragment of a message of `total`
    /// bytes.
    pub fn message(guarantee: u32, total: u32, kind: u32, data: &[u8]) -> Vec<u8> {
        wire::with_data(Self::new(guarantee, total, data, kind), data)
    }
}

/// The values that mark a fragment's position in its message.
pub mod fragment_kind {
    pub const FIRST: u32 = 1;
    pub const CONTINUED: u32 = 2;
    pub const LAST: u32 = 3;
}

#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct GroupName {
    length: Word,
    value: [u8; GROUP_NAME_MAX],
}

impl GroupName {
    /// Copies a name into the layout. A name of more than [`GROUP_NAME_MAX`] bytes panics in a
    /// debug build, and is truncated otherwise.
    pub fn new(name: &[u8]) -> Self {
        debug_assert!(name.len() <= GROUP_NAME_MAX);
        let name = &name[..name.len().min(GROUP_NAME_MAX)];
        let mut value = [0; GROUP_NAME_MAX];
        value[..name.len()].copy_from_slice(name);
        Self {
            length: Word::new(name.len() as u32),
            value,
        }
    }

    /// Returns the name, or `None` if the stated length exceeds [`GROUP_NAME_MAX`].
    pub fn get(&self) -> Option<&[u8]> {
        self.value.get(..self.length.get() as usize)
    }
}

impl Field for GroupName {
    type Value<'a> = &'a [u8];

    fn new(name: &[u8]) -> Self {
        // This calls the inherent `GroupName::new` above.
        Self::new(name)
    }

    fn read(message: &[u8], at: usize) -> Result<&[u8], Fault> {
        let length = wire::read::<Word>(message, at)?.get() as usize;
        // The name follows the eight bytes of `length`.
        let value = message.get(at + 8..at + size_of::<Self>());
        let value = value.ok_or(Fault::Short)?;
        value.get(..length).ok_or(Fault::NameTooLong)
    }
}

/// The layout of the group's name in an [`IterInit`] request. The name is valid only if the next
/// field, `kind`, is [`iter_kind::ONE_GROUP`]. Otherwise corosync's C library leaves it
/// uninitialized, so decoding checks `kind` first.
#[derive(Clone, Copy, Debug, IntoBytes, Immutable)]
#[repr(transparent)]
struct IterGroup(GroupName);

impl Field for IterGroup {
    type Value<'a> = &'a [u8];

    fn new(name: &[u8]) -> Self {
        Self(GroupName::new(name))
    }

    fn read(message: &[u8], at: usize) -> Result<&[u8], Fault> {
        // Look ahead at `kind`, which directly follows this field.
        match wire::read(message, at + size_of::<Self>())? {
            iter_kind::ONE_GROUP => GroupName::read(message, at),
            _ => Ok(&[]),
        }
    }
}

/// The layout of the requested delivery order in a multicast request, with an unused error code
/// before it. The error code is there because a multicast begins with the header of a reply, which
/// is a request's header plus that code.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
struct Guarantee {
    error: Word,
    guarantee: Word,
}

impl Field for Guarantee {
    type Value<'a> = u32;

    fn new(guarantee: u32) -> Self {
        Self {
            error: Word::new(0),
            guarantee: Word::new(guarantee),
        }
    }

    fn read(message: &[u8], at: usize) -> Result<u32, Fault> {
        Ok(wire::read::<Self>(message, at)?.guarantee.get())
    }
}

/// A process that is a member of a group, or that has just joined or left it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct Address {
    pub nodeid: Word,
    pub pid: Word,
    /// Why the process has joined or left the group: 1 it called join, 2 it called leave, 3 its
    /// node went down, 4 its node came up, 5 it ended.
    pub reason: Word,
}

impl Address {
    pub const fn new(nodeid: u32, pid: u32, reason: u32) -> Self {
        Self {
            nodeid: Word::new(nodeid),
            pid: Word::new(pid),
            reason: Word::new(reason),
        }
    }
}

/// The values of `header.id` in replies. A reply is a bare header unless a type is named here.
pub mod reply_id {
    pub const JOIN: i32 = 0;
    pub const LEAVE: i32 = 1;
    /// The id of a [`super::MembershipReply`].
    pub const MEMBERSHIP: i32 = 3;
    /// The id of the [`WordReply`](crate::WordReply) that contains the local node's id.
    pub const LOCAL_GET: i32 = 7;
    /// The id of the [`HandleReply`](crate::HandleReply) that contains a new iteration's handle.
    pub const ITER_INIT: i32 = 9;
    /// The id of a [`super::NextReply`].
    pub const ITER_NEXT: i32 = 10;
    pub const ITER_FINALIZE: i32 = 11;
    /// The id of the reply to [`super::Finalize`], after which the client disconnects.
    pub const FINALIZE: i32 = 12;
    /// The id of the reply to the obsolete zero-copy requests, a header with
    /// `CS_ERR_NOT_SUPPORTED`.
    pub const ZERO_COPY: i32 = 14;
    pub const PARTIAL_MCAST: i32 = 18;
}

/// Encodes and decodes the reply to [`Membership`], which lists a group's members. The members'
/// `reason` has no meaning here. The reply always has room for 384 members.
#[derive(Clone, Copy, Debug)]
pub struct MembershipReply;

impl MembershipReply {
    /// The length of the reply in bytes, whatever the number of members.
    pub const LEN: usize = 32 + NODES_MAX * size_of::<Address>();

    /// Encodes a successful reply. Members after the first 384 are left out.
    pub fn message(members: &[Address]) -> Vec<u8> {
        let members = &members[..members.len().min(NODES_MAX)];
        Encoder::reply(reply_id::MEMBERSHIP, CsError::CS_OK)
            .field::<Word>(members.len() as u32)
            .bytes(members)
            .pad_to(Self::LEN)
            .finish()
    }

    /// Encodes an error, with a count of 0. Corosync's libcpg copies that many members all the same.
    pub fn error(error: CsError) -> Vec<u8> {
        Encoder::reply(reply_id::MEMBERSHIP, error)
            .field::<Word>(0)
            .finish()
    }

    /// Returns the members that a reply lists. `bytes` must be aligned to four bytes.
    pub fn decode(bytes: &[u8]) -> Result<&[Address], ReplyError> {
        let mut reply = Decoder::reply(bytes, reply_id::MEMBERSHIP, Self::LEN)?;
        let count = reply.field::<Word>()?;
        reply.list(count)
    }
}

/// The reply to [`IterNext`], which names the next group or group member of an iteration.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct NextReply {
    /// The reply's header. After the last entry, its error code is `CS_ERR_NO_SECTIONS`.
    pub header: ResponseHeader,
    pub group: GroupName,
    /// The member's node. This field and `pid` are 0 if the iteration lists only the names of
    /// groups.
    pub nodeid: u32,
    pub pid: u32,
}

impl NextReply {
    /// Builds the reply from an iteration's next group name, node id and process id, or from an
    /// error such as the end of the iteration.
    pub fn new(entry: Result<(&[u8], u32, u32), CsError>) -> Self {
        let error = entry.err().unwrap_or(CsError::CS_OK);
        let (group, nodeid, pid) = entry.unwrap_or_default();
        Self {
            header: ResponseHeader::new(reply_id::ITER_NEXT, size_of::<Self>(), error as i32),
            group: GroupName::new(group),
            nodeid,
            pid,
        }
    }
}

const _: () = assert!(size_of::<NextReply>() == 168 && size_of::<Address>() == 24);

mod event_id {
    pub(super) const CONFCHG: i32 = 4;
    pub(super) const DELIVER: i32 = 5;
    pub(super) const TOTEM_CONFCHG: i32 = 13;
    pub(super) const PARTIAL_DELIVER: i32 = 17;
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event<'a> {
    /// Processes have joined or left the group. `members` lists the members after the change.
    Confchg {
        group: &'a [u8],
        members: &'a [Address],
        left: &'a [Address],
        joined: &'a [Address],
    },
    /// The process `pid` on the node `nodeid` has multicast a message.
    Deliver {
        group: &'a [u8],
        nodeid: u32,
        pid: u32,
        data: &'a [u8],
    },
    /// One fragment of a message of `total` bytes. `kind` is one of the values in
    /// [`fragment_kind`].
    PartialDeliver {
        group: &'a [u8],
        total: u32,
        nodeid: u32,
        pid: u32,
        kind: u32,
        data: &'a [u8],
    },
    /// `nodes` have formed a new ring.
    TotemConfchg { ring: RingId, nodes: &'a [u32] },
}

/// A multicast message as a member of the group receives it. Unlike in [`Event::Deliver`], the
/// payload is mutable, because C programs may change it in place.
#[derive(Debug, PartialEq, Eq)]
pub struct Message<'a> {
    pub group: &'a [u8],
    pub nodeid: u32,
    pub pid: u32,
    /// The payload that the sender has multicast.
    pub data: &'a mut [u8],
}

impl<'a> Message<'a> {
    /// The length of an encoded [`Event::Deliver`] without the payload.
    pub const FIXED_LEN: usize = 184;

    /// Decodes the bytes of an [`Event::Deliver`]. The caller must have checked the event's id.
    pub fn decode(event: &'a mut [u8]) -> Result<Self, ReplyError> {
        let split = event.split_at_mut_checked(Self::FIXED_LEN);
        let (fixed, data) = split.ok_or(MALFORMED)?;
        let (_, mut fields) = Decoder::event(fixed)?;
        let group = fields.field::<GroupName>()?;
        let len = fields.field::<Word>()? as usize;
        Ok(Self {
            group,
            nodeid: fields.field::<Word>()?,
            pid: fields.field::<Word>()?,
            data: data.get_mut(..len).ok_or(MALFORMED)?,
        })
    }
}

impl<'a> Event<'a> {
    pub fn encode(&self) -> Vec<u8> {
        match *self {
            Self::Confchg {
                group,
                members,
                left,
                joined,
            } => Encoder::event(event_id::CONFCHG)
                .field::<GroupName>(group)
                .field::<Word>(members.len() as u32)
                .field::<Word>(joined.len() as u32)
                .field::<Word>(left.len() as u32)
                .bytes(members)
                .bytes(left)
                .bytes(joined),
            Self::Deliver {
                group,
                nodeid,
                pid,
                data,
            } => Encoder::event(event_id::DELIVER)
                .field::<GroupName>(group)
                .field::<Word>(data.len() as u32)
                .field::<Word>(nodeid)
                .field::<Word>(pid)
                .bytes(data),
            Self::PartialDeliver {
                group,
                total,
                nodeid,
                pid,
                kind,
                data,
            } => Encoder::event(event_id::PARTIAL_DELIVER)
                .field::<GroupName>(group)
                .field::<Word>(total)
                .field::<Word>(data.len() as u32)
                .field::<Word>(nodeid)
                .field::<Word>(pid)
                .field::<Word>(kind)
                .bytes(data),
            // Corosync counts eight bytes for the number of nodes, but starts the list after four
            // of them. So the event ends with four unused bytes.
            Self::TotemConfchg { ring, nodes } => Encoder::event(event_id::TOTEM_CONFCHG)
                .field::<WireRingId>(ring)
                .field::<u32>(nodes.len() as u32)
                .bytes(nodes)
                .field::<u32>(0),
        }
        .finish()
    }

    /// Decodes an event. `bytes` must be aligned to four bytes. Returns `None` for an unknown
    /// event, which a newer daemon may send.
    pub fn decode(bytes: &'a [u8]) -> Result<Option<Self>, ReplyError> {
        let start = Self::payload_start(bytes).min(bytes.len());
        let (fields, payload) = bytes.split_at(start);
        Self::decode_apart(fields, payload)
    }

    /// Returns the offset of the payload in the event that starts with `head`, or `usize::MAX` if
    /// the event is neither a message nor a fragment.
    pub fn payload_start(head: &[u8]) -> usize {
        match Decoder::event(head) {
            Ok((event_id::DELIVER, _)) => Message::FIXED_LEN,
            // A fragment also has its kind, and the length of the whole message.
            Ok((event_id::PARTIAL_DELIVER, _)) => Message::FIXED_LEN + 2 * size_of::<Word>(),
            _ => usize::MAX,
        }
    }

    /// Decodes an event like [`Self::decode`], after it was split at [`Self::payload_start`].
    pub fn decode_apart(fields: &'a [u8], payload: &'a [u8]) -> Result<Option<Self>, ReplyError> {
        let (id, mut event) = Decoder::event(fields)?;
        let data = |len: u32| payload.get(..len as usize).ok_or(MALFORMED);
        Ok(Some(match id {
            event_id::CONFCHG => {
                let group = event.field::<GroupName>()?;
                // The counts are in the order members, joined, left. The lists are in the order
                // members, left, joined.
                let members = event.field::<Word>()?;
                let joined = event.field::<Word>()?;
                let left = event.field::<Word>()?;
                Self::Confchg {
                    group,
                    members: event.list(members)?,
                    left: event.list(left)?,
                    joined: event.list(joined)?,
                }
            }
            event_id::DELIVER => {
                let group = event.field::<GroupName>()?;
                let len = event.field::<Word>()?;
                Self::Deliver {
                    group,
                    nodeid: event.field::<Word>()?,
                    pid: event.field::<Word>()?,
                    data: data(len)?,
                }
            }
            event_id::PARTIAL_DELIVER => {
                let group = event.field::<GroupName>()?;
                let total = event.field::<Word>()?;
                let len = event.field::<Word>()?;
                Self::PartialDeliver {
                    group,
                    total,
                    nodeid: event.field::<Word>()?,
                    pid: event.field::<Word>()?,
                    kind: event.field::<Word>()?,
                    data: data(len)?,
                }
            }
            event_id::TOTEM_CONFCHG => Self::TotemConfchg {
                ring: event.field::<WireRingId>()?,
                nodes: event.counted_list()?,
            },
            _ => return Ok(None),
        }))
    }
}
