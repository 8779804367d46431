//! The bits of the field `flags` in `struct votequorum_info`. The C header `corosync/votequorum.h`
//! is generated from this file, among others.
//!
//! The flags up to `VOTEQUORUM_INFO_ALLOW_DOWNSCALE` describe the local node, which sends the
//! reply. The other flags describe the node that the request has named.

/// The option two_node of votequorum(5) is in effect on the local node.
pub const VOTEQUORUM_INFO_TWONODE: u32 = 1;
/// The partition of the local node is quorate.
pub const VOTEQUORUM_INFO_QUORATE: u32 = 2;
/// The option wait_for_all of votequorum(5) is in effect on the local node.
pub const VOTEQUORUM_INFO_WAIT_FOR_ALL: u32 = 4;
/// The option last_man_standing of votequorum(5) is in effect on the local node.
pub const VOTEQUORUM_INFO_LAST_MAN_STANDING: u32 = 8;
/// The option auto_tie_breaker of votequorum(5) is in effect on the local node.
pub const VOTEQUORUM_INFO_AUTO_TIE_BREAKER: u32 = 16;
/// The option allow_downscale of votequorum(5) is in effect on the local node.
pub const VOTEQUORUM_INFO_ALLOW_DOWNSCALE: u32 = 32;
/// A quorum device is registered on the queried node.
pub const VOTEQUORUM_INFO_QDEVICE_REGISTERED: u32 = 64;
/// The queried node's quorum device has called votequorum_qdevice_poll() within its timeout.
pub const VOTEQUORUM_INFO_QDEVICE_ALIVE: u32 = 128;
/// The queried node's quorum device casts its votes for that node.
pub const VOTEQUORUM_INFO_QDEVICE_CAST_VOTE: u32 = 256;
/// The queried node's quorum device is in master-wins mode: its vote alone makes a partition
/// quorate.
pub const VOTEQUORUM_INFO_QDEVICE_MASTER_WINS: u32 = 512;
/// The queried node's quorum device has published extra information (since 8.1.0).
pub const VOTEQUORUM_INFO_QDEVICE_HAS_EXTRA_INFO: u32 = 1024;
