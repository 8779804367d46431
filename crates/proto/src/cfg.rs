//! The cfg service (node status, shutdown, configuration reload).

use crate::wire::{self, Decoder, Encoder, Fault, Field, Octet, Word, requests};
use crate::{CsError, ReplyError};
use quorate_ipc::header::ResponseHeader;
use zerocopy::{FromBytes, FromZeros, Immutable, IntoBytes, KnownLayout};

requests! {
    /// A decoded request.
    pub enum Request<'a> {
        /// The state of the local node's links.
        RING_STATUS_GET = 0: RingStatusGet[16];
        /// Obsolete; always `CS_ERR_NOT_SUPPORTED`.
        RING_REENABLE = 1: RingReenable[16];
        /// Kills corosync on another node.
        KILL_NODE = 2: KillNode[288] {
            nodeid: u32 as Word,
            /// At most 255 bytes.
            reason: &'a [u8] as Reason,
        };
        /// Requests the local node's shutdown.
        TRY_SHUTDOWN = 3: TryShutdown[24] {
            /// 0 lets clients vote, 1 (REGARDLESS) only notifies them, 2 (IMMEDIATE) does neither.
            flags: u32 as Word,
        };
        /// A client's vote on a shutdown.
        REPLY_TO_SHUTDOWN = 4: ReplyToShutdown[24] {
            /// 0 no, 1 yes.
            response: u32 as Word,
        };
        /// The addresses of a node; 0 is the local one.
        GET_NODE_ADDRS = 5: GetNodeAddrs[24] { nodeid: u32 as Word };
        /// The local node's id.
        LOCAL_GET = 6: LocalGet[16];
        /// Reloads the configuration on all nodes.
        RELOAD_CONFIG = 7: ReloadConfig[16];
        /// Reopens the log files.
        REOPEN_LOG_FILES = 8: ReopenLogFiles[16];
        /// The state of the links to a node.
        NODE_STATUS_GET = 9: NodeStatusGet[32] {
            nodeid: u32 as Word,
            /// Requested version of the structure: 1.
            version: u32 as Word,
        };
        /// Subscribes to shutdown events.
        TRACK_START = 10: TrackStart[24] {
            /// `CS_TRACK_*` bits.
            flags: u8 as Octet,
        };
        /// Unsubscribes from shutdown events.
        TRACK_STOP = 11: TrackStop[16];
    }
}

/// The reason of [`KillNode`]. Its length counts the terminating NUL.
#[derive(Clone, Copy, Debug, IntoBytes, Immutable)]
#[repr(C)]
struct Reason {
    length: u16,
    value: [u8; 256],
    pad: [u8; 6],
}

impl Field for Reason {
    type Value<'a> = &'a [u8];

    fn new(reason: &[u8]) -> Self {
        Self {
            length: (reason.len().min(255) + 1) as u16,
            value: wire::c_field(reason),
            pad: [0; 6],
        }
    }

    fn read(message: &[u8], at: usize) -> Result<&[u8], Fault> {
        let length: u16 = wire::read(message, at)?;
        let field = message.get(at + 2..at + 258).ok_or(Fault::Short)?;
        let field = field.get(..length.into()).ok_or(Fault::NameTooLong)?;
        Ok(wire::c_string(field).unwrap_or(field))
    }
}

/// `header.id` of each reply.
pub mod reply_id {
    /// [`super::RingStatusReply`].
    pub const RING_STATUS_GET: i32 = 0;
    /// A bare header, always `CS_ERR_NOT_SUPPORTED`.
    pub const RING_REENABLE: i32 = 1;
    /// A bare header.
    pub const TRACK_START: i32 = 2;
    /// A bare header.
    pub const TRACK_STOP: i32 = 3;
    /// A bare header.
    pub const KILL_NODE: i32 = 8;
    /// A bare header, possibly seconds later.
    pub const TRY_SHUTDOWN: i32 = 9;
    /// [`super::NodeAddrsReply`].
    pub const GET_NODE_ADDRS: i32 = 11;
    /// A [`WordReply`](crate::WordReply) with the local node's id.
    pub const LOCAL_GET: i32 = 12;
    /// A bare header.
    pub const REPLY_TO_SHUTDOWN: i32 = 13;
    /// A bare header.
    pub const RELOAD_CONFIG: i32 = 14;
    /// The same from corosync 2.
    pub const RELOAD_CONFIG_OF_2: i32 = 15;
    /// A bare header.
    pub const REOPEN_LOG_FILES: i32 = 15;
    /// [`super::NodeStatusReply`].
    pub const NODE_STATUS_GET: i32 = 16;
}

/// Links that the status of the local node has room for.
pub const INTERFACES_MAX: usize = 16;

/// A link's status text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkStatus<'a> {
    /// "LINK ADDRESS".
    pub name: &'a [u8],
    /// For example "OK".
    pub status: &'a [u8],
}

/// The state of the local node's links: their number, then names and status texts in arrays of fixed size.
#[derive(Clone, Copy, Debug)]
pub struct RingStatusReply;

impl RingStatusReply {
    const NAME_LEN: usize = 128;
    const STATUS_LEN: usize = 512;
    const STATUSES: usize = 32 + INTERFACES_MAX * Self::NAME_LEN;
    /// Length of every reply.
    pub const LEN: usize = Self::STATUSES + INTERFACES_MAX * Self::STATUS_LEN;

    /// A successful reply with at most sixteen links. corosync has eight.
    pub fn message(links: &[LinkStatus<'_>]) -> Vec<u8> {
        let links = &links[..links.len().min(INTERFACES_MAX)];
        let mut reply = Encoder::reply(reply_id::RING_STATUS_GET, CsError::CS_OK)
            .field::<Word>(links.len() as u32);
        for link in links {
            reply = reply.bytes(&wire::c_field::<{ Self::NAME_LEN }>(link.name));
        }
        reply = reply.pad_to(Self::STATUSES);
        for link in links {
            reply = reply.bytes(&wire::c_field::<{ Self::STATUS_LEN }>(link.status));
        }
        reply.pad_to(Self::LEN).finish()
    }

    /// An error reply, of the same size.
    pub fn refusal(error: CsError) -> Vec<u8> {
        let reply = Encoder::reply(reply_id::RING_STATUS_GET, error);
        reply.pad_to(Self::LEN).finish()
    }

    /// Decodes the links of a reply into `links`.
    ///
    /// # Errors
    ///
    /// The daemon's error, or [`ReplyError::Malformed`].
    pub fn decode<'a, 'b>(
        bytes: &'b [u8],
        links: &'a mut [LinkStatus<'b>; INTERFACES_MAX],
    ) -> Result<&'a [LinkStatus<'b>], ReplyError> {
        const WRONG: ReplyError = ReplyError::Malformed("the state of links is malformed");
        let mut reply = Decoder::reply(bytes, reply_id::RING_STATUS_GET, Self::LEN)?;
        let count = reply.field::<Word>()? as usize;
        let links = links.get_mut(..count).ok_or(WRONG)?;
        let field = |at: usize, len| wire::c_string(&bytes[at..at + len]).map_err(|_| WRONG);
        for (i, link) in links.iter_mut().enumerate() {
            link.name = field(32 + i * Self::NAME_LEN, Self::NAME_LEN)?;
            link.status = field(Self::STATUSES + i * Self::STATUS_LEN, Self::STATUS_LEN)?;
        }
        Ok(links)
    }
}

/// An address: IPv4 in the first four bytes, or IPv6.
pub type Address = [u8; 16];

/// A node's addresses, with their family (`AF_INET` or `AF_INET6`) and number.
#[derive(Clone, Copy, Debug)]
pub struct NodeAddrsReply;

impl NodeAddrsReply {
    /// The reply with addresses of one family, or an error.
    pub fn message(addresses: Result<(u32, &[Address]), CsError>) -> Vec<u8> {
        let error = addresses.err().unwrap_or(CsError::CS_OK);
        let (family, list) = addresses.unwrap_or_default();
        Encoder::reply(reply_id::GET_NODE_ADDRS, error)
            .field::<u32>(family)
            .field::<u32>(list.len() as u32)
            .bytes(list)
            .finish()
    }

    /// Family and addresses of a reply.
    ///
    /// # Errors
    ///
    /// The daemon's error, or [`ReplyError::Malformed`].
    pub fn decode(bytes: &[u8]) -> Result<(u32, &[Address]), ReplyError> {
        let mut reply = Decoder::reply(bytes, reply_id::GET_NODE_ADDRS, 32)?;
        Ok((reply.field::<u32>()?, reply.counted_list()?))
    }
}

/// Maximum number of links between two nodes.
pub const LINKS_MAX: usize = 8;

const ADDRESS_LEN: usize = 256;

/// One link to a node.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct Link {
    /// 1 if configured.
    pub enabled: u8,
    /// 1 if connected.
    pub connected: u8,
    /// 1 if the remote address is dynamic.
    pub dynamic: u8,
    pad: u8,
    /// MTU in bytes.
    pub mtu: u32,
    source: [u8; ADDRESS_LEN],
    destination: [u8; ADDRESS_LEN],
}

impl Link {
    /// A configured link between two addresses in text form of at most 255 bytes.
    pub fn new(connected: bool, mtu: u32, source: &[u8], destination: &[u8]) -> Self {
        Self {
            enabled: 1,
            connected: connected.into(),
            dynamic: 0,
            pad: 0,
            mtu,
            source: wire::c_field(source),
            destination: wire::c_field(destination),
        }
    }

    /// The local address in text form.
    pub fn source(&self) -> &[u8] {
        wire::c_string(&self.source).unwrap_or(&self.source)
    }

    /// The remote address in text form.
    pub fn destination(&self) -> &[u8] {
        wire::c_string(&self.destination).unwrap_or(&self.destination)
    }
}

/// Reachability of a node.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct NodeStatus {
    /// 1.
    pub version: u32,
    /// Node id.
    pub nodeid: u32,
    /// 1 if a link is connected.
    pub reachable: u8,
    /// 1 if reached through another node.
    pub remote: u8,
    /// 1 if the node is not part of the mesh.
    pub external: u8,
    /// Lowest packet version that both nodes support.
    pub onwire_min: u8,
    /// Highest one.
    pub onwire_max: u8,
    /// The one in use.
    pub onwire_version: u8,
    pad: [u8; 2],
    /// The links.
    pub links: [Link; LINKS_MAX],
}

impl NodeStatus {
    /// An unreachable node without links.
    pub fn of(nodeid: u32) -> Self {
        Self {
            version: 1,
            nodeid,
            ..Self::new_zeroed()
        }
    }
}

/// The reply with a node's status. An error reply has 32 bytes.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct NodeStatusReply {
    /// [`reply_id::NODE_STATUS_GET`].
    pub header: ResponseHeader,
    /// The status.
    pub status: NodeStatus,
}

impl NodeStatusReply {
    /// The message about a node.
    pub fn message(status: &NodeStatus) -> Vec<u8> {
        let reply = Encoder::reply(reply_id::NODE_STATUS_GET, CsError::CS_OK);
        reply.bytes(status).finish()
    }

    /// An error reply.
    pub fn refusal(error: CsError) -> Vec<u8> {
        let reply = Encoder::reply(reply_id::NODE_STATUS_GET, error);
        reply.pad_to(32).finish()
    }
}

const _: () = assert!(size_of::<Link>() == 520 && size_of::<NodeStatusReply>() == 4200);

/// `header.id` of [`Event`].
const TEST_SHUTDOWN: i32 = 10;

/// The only event: the client is asked to vote on the node's shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Event {
    /// `CS_OK`, or `CS_ERR_TIMEOUT` if the vote is over.
    pub error: CsError,
    /// Flags of the shutdown request.
    pub flags: u32,
}

impl Event {
    /// Encodes the message.
    pub fn encode(&self) -> Vec<u8> {
        let event = Encoder::reply(TEST_SHUTDOWN, self.error);
        event.field::<Word>(self.flags).finish()
    }

    /// Decodes an event. Returns `None` for an unknown event, which a newer daemon may send.
    ///
    /// # Errors
    ///
    /// [`ReplyError::Malformed`] if the message is too short.
    pub fn decode(bytes: &[u8]) -> Result<Option<Self>, ReplyError> {
        let (TEST_SHUTDOWN, mut event) = Decoder::event(bytes)? else {
            return Ok(None);
        };
        Ok(Some(Self {
            error: event.error(),
            flags: event.field::<Word>()?,
        }))
    }
}
