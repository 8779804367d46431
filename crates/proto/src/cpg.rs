//! The cpg service (closed process groups).

pub use crate::votequorum::RingId;

use crate::reply::MALFORMED;
use crate::votequorum::{NODES_MAX, Ring};
use crate::wire::{self, Data, Decoder, Encoder, Fault, Field, Word, requests};
use crate::{CsError, ReplyError};
use quorate_ipc::header::ResponseHeader;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// Maximum length of a group name in bytes. It may contain any bytes and is not terminated.
pub const GROUP_NAME_MAX: usize = 128;

/// The most members that a group can safely have. Corosync admits more, and then overflows its heap
/// when more than this number appear or disappear in one membership change.
pub const MEMBERS_MAX: usize = 128;

/// Kinds of iterations.
pub mod iter_kind {
    /// Groups, without members.
    pub const NAMES: u32 = 1;
    /// The members of one group.
    pub const ONE_GROUP: u32 = 2;
    /// The members of all groups.
    pub const ALL: u32 = 3;
}

requests! {
    /// A decoded request. `pid` is the client's process id.
    pub enum Request<'a> {
        /// Joins a group.
        JOIN = 0: Join[168] {
            group: &'a [u8] as GroupName,
            pid: u32 as Word,
            /// 1 requests the ring's membership.
            flags: u32 as Word,
        };
        /// Leaves a group.
        LEAVE = 1: Leave[160] { group: &'a [u8] as GroupName, pid: u32 as Word };
        /// Sends a message to the group. It has a reply's header, and no reply follows.
        MCAST = 2: Mcast[40] {
            /// 0 unordered, 1 fifo, 2 agreed, 3 safe. corosync always uses agreed.
            guarantee: u32 as Guarantee,
            data: &'a [u8] as Data,
        };
        /// The members of a group.
        MEMBERSHIP = 3: Membership[152] { group: &'a [u8] as GroupName };
        /// The local node's id.
        LOCAL_GET = 4: LocalGet[16];
        /// Starts an iteration over groups or members.
        ITER_INIT = 5: IterInit[160] {
            /// Empty unless the list is of one group.
            group: &'a [u8] as IterGroup,
            /// One of [`iter_kind`].
            kind: u32 as Word,
        };
        /// Requests the next entry of an iteration.
        ITER_NEXT = 6: IterNext[24] { handle: u64 as u64 };
        /// Ends an iteration.
        ITER_FINALIZE = 7: IterFinalize[24] { handle: u64 as u64 };
        /// The client is about to disconnect.
        FINALIZE = 8: Finalize[16];
        /// Sends a fragment of a message, with a reply's header.
        PARTIAL_MCAST = 12: PartialMcast[56] {
            /// As in [`Mcast`].
            guarantee: u32 as Guarantee,
            /// Bytes of the whole message.
            total: u32 as Word,
            data: &'a [u8] as Data,
            /// 1 first fragment, 2 continued, 3 last.
            kind: u32 as Word,
        };
    }
    /// Zero-copy requests of old versions, in which the daemon opened a path that the client named. The
    /// reply must be `CS_ERR_NOT_SUPPORTED`.
    9..=11 => ZeroCopy;
    without reply: MCAST;
}

impl Mcast {
    /// Bytes before the data.
    pub const FIXED_LEN: usize = size_of::<Self>();

    /// The part of the message before data of `len` bytes.
    pub fn header(guarantee: u32, len: usize) -> [u8; Self::FIXED_LEN] {
        let mut header = [0; Self::FIXED_LEN];
        let mut fixed = Self::new(guarantee, &[]);
        fixed.data = Data(Word::new(len as u32));
        wire::complete(&mut header, len, fixed);
        header
    }

    /// The message that sends `data` to the group.
    pub fn message(guarantee: u32, data: &[u8]) -> Vec<u8> {
        wire::with_data(Self::new(guarantee, data), data)
    }
}

impl PartialMcast {
    /// Bytes before the data.
    pub const FIXED_LEN: usize = size_of::<Self>();

    /// Completes a request whose data starts at [`Self::FIXED_LEN`].
    pub fn complete(request: &mut [u8], guarantee: u32, total: u32, kind: u32) {
        let fixed = Self::new(guarantee, total, &request[Self::FIXED_LEN..], kind);
        wire::complete(request, 0, fixed);
    }

    /// The message that sends a fragment of a message of `total` bytes.
    pub fn message(guarantee: u32, total: u32, kind: u32, data: &[u8]) -> Vec<u8> {
        wire::with_data(Self::new(guarantee, total, data, kind), data)
    }
}

/// Kinds of fragments.
pub mod fragment_kind {
    /// The first one of a message.
    pub const FIRST: u32 = 1;
    /// One in the middle.
    pub const CONTINUED: u32 = 2;
    /// The last one.
    pub const LAST: u32 = 3;
}

/// A group's name.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct GroupName {
    length: Word,
    value: [u8; GROUP_NAME_MAX],
}

impl GroupName {
    /// `name` must have at most [`GROUP_NAME_MAX`] bytes.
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

    /// The name, or `None` if its length exceeds the field.
    pub fn get(&self) -> Option<&[u8]> {
        self.value.get(..self.length.get() as usize)
    }
}

impl Field for GroupName {
    type Value<'a> = &'a [u8];

    fn new(name: &[u8]) -> Self {
        Self::new(name)
    }

    fn read(message: &[u8], at: usize) -> Result<&[u8], Fault> {
        let length = wire::read::<Word>(message, at)?.get() as usize;
        let value = message.get(at + 8..at + size_of::<Self>());
        let value = value.ok_or(Fault::Short)?;
        value.get(..length).ok_or(Fault::NameTooLong)
    }
}

/// The group of [`IterInit`], which the C library leaves uninitialized unless the kind that follows is
/// [`iter_kind::ONE_GROUP`].
#[derive(Clone, Copy, Debug, IntoBytes, Immutable)]
#[repr(transparent)]
struct IterGroup(GroupName);

impl Field for IterGroup {
    type Value<'a> = &'a [u8];

    fn new(name: &[u8]) -> Self {
        Self(GroupName::new(name))
    }

    fn read(message: &[u8], at: usize) -> Result<&[u8], Fault> {
        match wire::read(message, at + size_of::<Self>())? {
            iter_kind::ONE_GROUP => GroupName::read(message, at),
            _ => Ok(&[]),
        }
    }
}

/// Delivery guarantee of a multicast, after the error field of a reply's header.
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

/// A member of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct Address {
    /// Node id.
    pub nodeid: Word,
    /// Process id.
    pub pid: Word,
    /// Reason of a change: 1 join, 2 leave, 3 node down, 4 node up, 5 process ended.
    pub reason: Word,
}

impl Address {
    /// A member.
    pub const fn new(nodeid: u32, pid: u32, reason: u32) -> Self {
        Self {
            nodeid: Word::new(nodeid),
            pid: Word::new(pid),
            reason: Word::new(reason),
        }
    }
}

/// `header.id` of each reply.
pub mod reply_id {
    /// A bare header.
    pub const JOIN: i32 = 0;
    /// A bare header.
    pub const LEAVE: i32 = 1;
    /// [`super::MembershipReply`].
    pub const MEMBERSHIP: i32 = 3;
    /// A [`WordReply`](crate::WordReply) with the local node's id.
    pub const LOCAL_GET: i32 = 7;
    /// A [`HandleReply`](crate::HandleReply).
    pub const ITER_INIT: i32 = 9;
    /// [`super::NextReply`].
    pub const ITER_NEXT: i32 = 10;
    /// A bare header.
    pub const ITER_FINALIZE: i32 = 11;
    /// A bare header; then the client disconnects.
    pub const FINALIZE: i32 = 12;
    /// A bare header, always `CS_ERR_NOT_SUPPORTED`.
    pub const ZERO_COPY: i32 = 14;
    /// A bare header.
    pub const PARTIAL_MCAST: i32 = 18;
}

/// The members of a group, without reasons. The message always has room for 384.
#[derive(Clone, Copy, Debug)]
pub struct MembershipReply;

impl MembershipReply {
    /// Bytes of the message.
    pub const LEN: usize = 32 + NODES_MAX * size_of::<Address>();

    /// The message with a group's members, of which there is room for 384.
    pub fn message(members: &[Address]) -> Vec<u8> {
        let members = &members[..members.len().min(NODES_MAX)];
        Encoder::reply(reply_id::MEMBERSHIP, CsError::CS_OK)
            .field::<Word>(members.len() as u32)
            .bytes(members)
            .pad_to(Self::LEN)
            .finish()
    }

    /// The members of a reply, which must be aligned to four.
    ///
    /// # Errors
    ///
    /// The daemon's error, or [`ReplyError::Malformed`].
    pub fn decode(bytes: &[u8]) -> Result<&[Address], ReplyError> {
        let mut reply = Decoder::reply(bytes, reply_id::MEMBERSHIP, Self::LEN)?;
        let count = reply.field::<Word>()?;
        reply.list(count)
    }
}

/// An entry of an iteration.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct NextReply {
    /// [`reply_id::ITER_NEXT`]; `CS_ERR_NO_SECTIONS` at the end.
    pub header: ResponseHeader,
    /// The group.
    pub group: GroupName,
    /// The member's node.
    pub nodeid: u32,
    /// The member's process id.
    pub pid: u32,
}

impl NextReply {
    /// The next entry (group, node, process id), or why there is none.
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

/// `header.id` of each event.
mod event_id {
    pub(super) const CONFCHG: i32 = 4;
    pub(super) const DELIVER: i32 = 5;
    pub(super) const TOTEM_CONFCHG: i32 = 13;
    pub(super) const PARTIAL_DELIVER: i32 = 17;
}

/// An event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event<'a> {
    /// The group's members changed.
    Confchg {
        group: &'a [u8],
        members: &'a [Address],
        left: &'a [Address],
        joined: &'a [Address],
    },
    /// A message to the group.
    Deliver {
        group: &'a [u8],
        nodeid: u32,
        pid: u32,
        data: &'a [u8],
    },
    /// A fragment of a message to the group.
    PartialDeliver {
        group: &'a [u8],
        total: u32,
        nodeid: u32,
        pid: u32,
        kind: u32,
        data: &'a [u8],
    },
    /// The ring changed. The list starts in the second half of its length's slot, and four unused bytes
    /// follow it.
    TotemConfchg { ring: RingId, nodes: &'a [u32] },
}

/// A message to the group, which the receiver may change in place.
#[derive(Debug, PartialEq, Eq)]
pub struct Message<'a> {
    /// The group's name.
    pub group: &'a [u8],
    /// The sender's node.
    pub nodeid: u32,
    /// The sender's process id.
    pub pid: u32,
    /// The content.
    pub data: &'a mut [u8],
}

impl<'a> Message<'a> {
    /// Bytes of the event before the data.
    const FIXED_LEN: usize = 184;

    /// Decodes an [`Event::Deliver`].
    ///
    /// # Errors
    ///
    /// [`ReplyError::Malformed`] if the event is shorter than its fields say.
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
    /// Encodes the message.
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
            Self::TotemConfchg { ring, nodes } => Encoder::event(event_id::TOTEM_CONFCHG)
                .field::<Ring>(ring)
                .field::<u32>(nodes.len() as u32)
                .bytes(nodes)
                .field::<u32>(0),
        }
        .finish()
    }

    /// Decodes an event. `bytes` must be aligned to four. Returns `None` for an unknown event, which a
    /// newer daemon may send.
    ///
    /// # Errors
    ///
    /// [`ReplyError::Malformed`] if the message is shorter than its fields say.
    pub fn decode(bytes: &'a [u8]) -> Result<Option<Self>, ReplyError> {
        let (id, mut event) = Decoder::event(bytes)?;
        Ok(Some(match id {
            event_id::CONFCHG => {
                let group = event.field::<GroupName>()?;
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
                    data: event.list(len)?,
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
                    data: event.list(len)?,
                }
            }
            event_id::TOTEM_CONFCHG => Self::TotemConfchg {
                ring: event.field::<Ring>()?,
                nodes: event.counted_list()?,
            },
            _ => return Ok(None),
        }))
    }
}
