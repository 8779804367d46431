//! Types and constants of libcfg's C API.
//!
//! A *link* is one of up to eight network paths between two nodes, and *knet* is the transport that
//! provides them.
//!
//! cbindgen turns the public items and their doc comments into `corosync/cfg.h`, so they have the C
//! API's names and layouts. A callback's type is an `Option`, whose `None` is C's NULL.

use crate::arguments::{NodeStatusVersion, ShutdownFlags};
use libc::{c_char, c_int, c_uint};
use quorate_client::raw::NodeStatus;
use std::mem::offset_of;

/// A connection, from corosync_cfg_initialize(); never 0.
pub type corosync_cfg_handle_t = u64;

/// Size of an address in text form.
pub const CFG_MAX_HOST_LEN: usize = 256;
/// Maximum number of links between two nodes.
pub const CFG_MAX_LINKS: usize = 8;

/// A program asks to shut corosync down on this node.
///
/// Called by corosync_cfg_dispatch(). The program answers with corosync_cfg_replyto_shutdown(), in
/// the callback or later.
pub type corosync_cfg_shutdown_callback_t =
    Option<unsafe extern "C-unwind" fn(cfg_handle: corosync_cfg_handle_t, flags: ShutdownFlags)>;

/// The callback for corosync_cfg_initialize(); can be NULL.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct corosync_cfg_callbacks {
    /// Called before corosync shuts down.
    pub corosync_cfg_shutdown_callback: corosync_cfg_shutdown_callback_t,
}
/// See struct corosync_cfg_callbacks.
pub type corosync_cfg_callbacks_t = corosync_cfg_callbacks;

/// An address of a node.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct corosync_cfg_node_address {
    /// Length of the structure in `address`.
    pub address_length: c_int,
    /// A struct sockaddr_in or sockaddr_in6 without a port.
    pub address: [c_char; 28],
}
/// See struct corosync_cfg_node_address.
pub type corosync_cfg_node_address_t = corosync_cfg_node_address;

/// The state of a link to a node.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct corosync_knet_link_status_v1 {
    /// 1 if the link is configured.
    pub enabled: u8,
    /// 1 if the link is connected.
    pub connected: u8,
    /// 1 if the node has connected from a dynamic address.
    pub dynconnected: u8,
    /// MTU in bytes.
    pub mtu: c_uint,
    /// Address of this node as text.
    pub src_ipaddr: [c_char; CFG_MAX_HOST_LEN],
    /// Address of the other node as text.
    pub dst_ipaddr: [c_char; CFG_MAX_HOST_LEN],
}

/// The state of the links to a node.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct corosync_cfg_node_status_v1 {
    /// CFG_NODE_STATUS_V1.
    pub version: NodeStatusVersion,
    /// Node id.
    pub nodeid: c_uint,
    /// 1 if a link is connected.
    pub reachable: u8,
    /// Always 0: knet does not implement this flag.
    pub remote: u8,
    /// Always 0: knet does not implement this flag.
    pub external: u8,
    /// Lowest supported packet version; 0 with every release of knet up to 1.90.
    pub onwire_min: u8,
    /// Highest supported packet version; 0 likewise.
    pub onwire_max: u8,
    /// Packet version in use; 0 likewise.
    pub onwire_ver: u8,
    /// The links.
    pub link_status: [corosync_knet_link_status_v1; CFG_MAX_LINKS],
}

// Compiled C programs rely on these sizes and offsets.
const _: () = {
    assert!(size_of::<corosync_cfg_node_address>() == 32);
    assert!(size_of::<corosync_knet_link_status_v1>() == 520);
    assert!(offset_of!(corosync_knet_link_status_v1, src_ipaddr) == 8);
    // The daemon's reply is copied into the C structure unchanged, so their layouts must match.
    assert!(size_of::<corosync_cfg_node_status_v1>() == size_of::<NodeStatus>());
    assert!(offset_of!(corosync_cfg_node_status_v1, link_status) == offset_of!(NodeStatus, links));
};
