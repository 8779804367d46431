//! The messages of corosync's cfg service, which `corosync-cfgtool` uses. The service reports the
//! addresses and network links of nodes, shuts corosync down, and reloads its configuration.

use crate::reply::{Decoder, Encoder};
use crate::wire::{self, Fault, Field, Octet, Word, requests};
use crate::{CsError, ReplyError};
use quorate_ipc::header::ResponseHeader;
use zerocopy::{FromBytes, FromZeros, Immutable, IntoBytes, KnownLayout};

// A row reads `CONSTANT = id: Struct[size in bytes] { field: Rust type as layout
// };`. It defines a constant in `request_id`, the struct that a client sends, and a variant of
// `Request`. The layouts `Word` and `Octet` are padded to eight bytes. See `wire.rs`.
requests! {
    /// A request to the cfg service, as a daemon decodes it.
    pub enum Request<'a> {
        /// Asks for the name and the status text of each link of the local node.
        RING_STATUS_GET = 0: RingStatusGet[16];
        /// An obsolete request, which corosync always answers with `CS_ERR_NOT_SUPPORTED`.
        RING_REENABLE = 1: RingReenable[16];
        /// Kills corosync on another node.
        KILL_NODE = 2: KillNode[288] {
            nodeid: u32 as Word,
            /// Why the node is killed, as a text of at most 255 bytes.
            reason: &'a [u8] as Reason,
        };
        /// Asks corosync on the local node to shut down.
        TRY_SHUTDOWN = 3: TryShutdown[24] {
            /// How the subscribed clients take part: 0 lets them vote on the shutdown, 1
            /// (REGARDLESS) only notifies them, and 2 (IMMEDIATE) does neither.
            flags: u32 as Word,
        };
        /// Casts a client's vote on a shutdown that an [`Event`] has announced.
        REPLY_TO_SHUTDOWN = 4: ReplyToShutdown[24] {
            /// 1 agrees to the shutdown, and 0 vetoes it.
            response: u32 as Word,
        };
        /// Asks for the IP addresses of a node. Node id 0 means the local node.
        GET_NODE_ADDRS = 5: GetNodeAddrs[24] { nodeid: u32 as Word };
        /// Asks for the id of the local node.
        LOCAL_GET = 6: LocalGet[16];
        /// Makes corosync on all nodes read corosync.conf again.
        RELOAD_CONFIG = 7: ReloadConfig[16];
        /// Makes corosync on the local node reopen its log files.
        REOPEN_LOG_FILES = 8: ReopenLogFiles[16];
        /// Asks whether a node is reachable, and for the state of each link to that node.
        NODE_STATUS_GET = 9: NodeStatusGet[32] {
            nodeid: u32 as Word,
            /// The version of [`NodeStatus`] that the client expects. Only version 1 exists.
            version: u32 as Word,
        };
        /// Subscribes to the events that announce a shutdown of the local corosync.
        TRACK_START = 10: TrackStart[24] {
            /// Corosync ignores these `CS_TRACK_*` flags.
            flags: u8 as Octet,
        };
        /// Ends the subscription to the events that announce a shutdown.
        TRACK_STOP = 11: TrackStop[16];
    }
}

/// The layout of the explanatory text in a [`KillNode`] request. `length` counts the text's
/// terminating NUL.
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
        // The 256 bytes of `value` follow the two bytes of `length`.
        let field = message.get(at + 2..at + 258).ok_or(Fault::Short)?;
        let field = field.get(..length.into()).ok_or(Fault::NameTooLong)?;
        Ok(wire::c_string(field).unwrap_or(field))
    }
}

/// The values of `header.id` in replies. A reply is a bare header unless a type is named here.
pub mod reply_id {
    /// The id of a [`super::RingStatusReply`].
    pub const RING_STATUS_GET: i32 = 0;
    pub const RING_REENABLE: i32 = 1;
    pub const TRACK_START: i32 = 2;
    pub const TRACK_STOP: i32 = 3;
    pub const KILL_NODE: i32 = 8;
    /// The id of the reply to [`super::TryShutdown`], which may take seconds, because other clients
    /// vote first.
    pub const TRY_SHUTDOWN: i32 = 9;
    /// The id of a [`super::NodeAddrsReply`].
    pub const GET_NODE_ADDRS: i32 = 11;
    /// The id of the [`WordReply`](crate::WordReply) that contains the local node's id.
    pub const LOCAL_GET: i32 = 12;
    pub const REPLY_TO_SHUTDOWN: i32 = 13;
    pub const RELOAD_CONFIG: i32 = 14;
    /// The id with which corosync 2 replies to [`super::ReloadConfig`], in place of
    /// [`RELOAD_CONFIG`].
    pub const RELOAD_CONFIG_OF_2: i32 = 15;
    pub const REOPEN_LOG_FILES: i32 = 15;
    /// The id of a [`super::NodeStatusReply`].
    pub const NODE_STATUS_GET: i32 = 16;
}

/// The number of links for which a [`RingStatusReply`] has room.
pub const INTERFACES_MAX: usize = 16;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkStatus<'a> {
    /// The link's number and its address, separated by a space.
    pub name: &'a [u8],
    /// With knet, one character for each node. With the other transports, the text "OK".
    pub status: &'a [u8],
}

/// Encodes and decodes the reply to [`RingStatusGet`]. The reply contains the number of links, an
/// array of their names, and an array of their status texts. Both arrays have a fixed size.
#[derive(Clone, Copy, Debug)]
pub struct RingStatusReply;

impl RingStatusReply {
    const NAME_LEN: usize = 128;
    const STATUS_LEN: usize = 512;
    /// The byte offset of the array of names, which follows the header and the number of links.
    const NAMES_AT: usize = 32;
    const STATUSES_AT: usize = Self::NAMES_AT + INTERFACES_MAX * Self::NAME_LEN;
    /// The reply's length in bytes, whatever the number of links, and even if it reports an error.
    pub const LEN: usize = Self::STATUSES_AT + INTERFACES_MAX * Self::STATUS_LEN;

    /// Encodes a successful reply. Links after the first [`INTERFACES_MAX`] are left out; corosync
    /// itself has at most eight.
    pub fn message(links: &[LinkStatus<'_>]) -> Vec<u8> {
        let links = &links[..links.len().min(INTERFACES_MAX)];
        let mut reply = Encoder::reply(reply_id::RING_STATUS_GET, CsError::CS_OK)
            .field::<Word>(links.len() as u32);
        for link in links {
            reply = reply.bytes(&wire::c_field::<{ Self::NAME_LEN }>(link.name));
        }
        reply = reply.pad_to(Self::STATUSES_AT);
        for link in links {
            reply = reply.bytes(&wire::c_field::<{ Self::STATUS_LEN }>(link.status));
        }
        reply.pad_to(Self::LEN).finish()
    }

    /// Encodes a reply that reports an error.
    pub fn refusal(error: CsError) -> Vec<u8> {
        let reply = Encoder::reply(reply_id::RING_STATUS_GET, error);
        reply.pad_to(Self::LEN).finish()
    }

    /// Decodes a reply into the array `links`, and returns the part of the array that was filled.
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
            link.name = field(Self::NAMES_AT + i * Self::NAME_LEN, Self::NAME_LEN)?;
            link.status = field(Self::STATUSES_AT + i * Self::STATUS_LEN, Self::STATUS_LEN)?;
        }
        Ok(links)
    }
}

/// An IP address in binary form. An IPv6 address fills the array, and an IPv4 address occupies the
/// first four bytes.
pub type Address = [u8; 16];

/// Encodes and decodes the reply to [`GetNodeAddrs`]. The reply contains the address family
/// (`AF_INET` or `AF_INET6`), the number of addresses, and the node's addresses.
#[derive(Clone, Copy, Debug)]
pub struct NodeAddrsReply;

impl NodeAddrsReply {
    /// Encodes a reply from an address family and a node's addresses, or from an error code.
    pub fn message(addresses: Result<(u32, &[Address]), CsError>) -> Vec<u8> {
        let error = addresses.err().unwrap_or(CsError::CS_OK);
        let (family, list) = addresses.unwrap_or_default();
        Encoder::reply(reply_id::GET_NODE_ADDRS, error)
            .field::<u32>(family)
            .field::<u32>(list.len() as u32)
            .bytes(list)
            .finish()
    }

    /// Decodes a reply into the address family and the node's addresses.
    pub fn decode(bytes: &[u8]) -> Result<(u32, &[Address]), ReplyError> {
        // The header, the family and the count take 32 bytes.
        let mut reply = Decoder::reply(bytes, reply_id::GET_NODE_ADDRS, 32)?;
        Ok((reply.field::<u32>()?, reply.counted_list()?))
    }
}

/// The maximum number of network links between two nodes.
pub const LINKS_MAX: usize = 8;

/// The size of a field that holds an IP address as text, with its terminating NUL.
const ADDRESS_LEN: usize = 256;

/// The state of one link from the local node to another node.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct Link {
    /// 1 if the link is configured, otherwise 0.
    pub enabled: u8,
    /// 1 if the link reaches the other node, otherwise 0.
    pub connected: u8,
    /// 1 if the other node's address on this link is dynamic (may change), otherwise 0.
    pub dynamic: u8,
    pad: u8,
    /// The link's maximum transmission unit, in bytes.
    pub mtu: u32,
    source: [u8; ADDRESS_LEN],
    destination: [u8; ADDRESS_LEN],
}

impl Link {
    /// Describes a configured link from the local `source` to the remote `destination`. Each
    /// address is a text of at most 255 bytes.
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

    /// Returns the local node's address on this link, as text.
    pub fn source(&self) -> &[u8] {
        wire::c_string(&self.source).unwrap_or(&self.source)
    }

    /// Returns the other node's address on this link, as text.
    pub fn destination(&self) -> &[u8] {
        wire::c_string(&self.destination).unwrap_or(&self.destination)
    }
}

/// Whether the local node can reach another node, and by which links. The layout is that of
/// `struct corosync_cfg_node_status_v1` in C.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct NodeStatus {
    /// The version of this structure's layout, which is 1.
    pub version: u32,
    pub nodeid: u32,
    /// 1 if at least one link to the node is connected, otherwise 0.
    pub reachable: u8,
    /// This flag and the next are always 0, because knet implements neither.
    pub remote: u8,
    pub external: u8,
    /// The versions of knet's packet format, which no release of knet up to 1.90 reports.
    pub onwire_min: u8,
    pub onwire_max: u8,
    pub onwire_version: u8,
    pad: [u8; 2],
    /// The state of each possible link to the node. A link that is not configured is all zeros.
    pub links: [Link; LINKS_MAX],
}

impl NodeStatus {
    /// Returns the status of a node that is unreachable and has no links.
    pub fn of(nodeid: u32) -> Self {
        Self {
            version: 1,
            nodeid,
            ..Self::new_zeroed()
        }
    }
}

/// The successful reply to [`NodeStatusGet`]. A reply that reports an error has only 32 bytes.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct NodeStatusReply {
    pub header: ResponseHeader,
    pub status: NodeStatus,
}

impl NodeStatusReply {
    pub fn message(status: &NodeStatus) -> Vec<u8> {
        let reply = Encoder::reply(reply_id::NODE_STATUS_GET, CsError::CS_OK);
        reply.bytes(status).finish()
    }

    /// Encodes a reply that reports an error, and contains no status.
    pub fn refusal(error: CsError) -> Vec<u8> {
        let reply = Encoder::reply(reply_id::NODE_STATUS_GET, error);
        reply.pad_to(32).finish()
    }
}

const _: () = assert!(size_of::<Link>() == 520 && size_of::<NodeStatusReply>() == 4200);

/// The value of `header.id` that identifies an [`Event`].
const TEST_SHUTDOWN: i32 = 10;

/// The only event of the cfg service. It announces a shutdown of the local corosync, and asks the
/// client to vote with [`ReplyToShutdown`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Event {
    /// `CS_OK`, or `CS_ERR_TIMEOUT` if the time for voting on the shutdown has expired.
    pub error: CsError,
    /// The flags of the [`TryShutdown`] request that has started the shutdown.
    pub flags: u32,
}

impl Event {
    pub fn encode(&self) -> Vec<u8> {
        let event = Encoder::reply(TEST_SHUTDOWN, self.error);
        event.field::<Word>(self.flags).finish()
    }

    /// Decodes an event. Returns `None` for an unknown event, which a newer daemon may send.
    pub fn decode(bytes: &[u8]) -> Result<Option<Self>, ReplyError> {
        // `TEST_SHUTDOWN` is a constant, so the pattern matches only an event with that id.
        let (TEST_SHUTDOWN, mut event) = Decoder::event(bytes)? else {
            return Ok(None);
        };
        Ok(Some(Self {
            error: event.error(),
            flags: event.field::<Word>()?,
        }))
    }
}
