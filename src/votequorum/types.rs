//! Types and constants of libvotequorum's C API.
//!
//! A *model* is a version of the set of callbacks. "Since 8.1.0" refers to the library's version.
//!
//! cbindgen turns the public items and their doc comments into `corosync/votequorum.h`, so they
//! have the C API's names and layouts. A callback's type is an `Option`, whose `None` is C's NULL.

use crate::arguments::ModelNumber;
use libc::{c_char, c_uint, c_void};
use std::mem::offset_of;

/// A connection, from votequorum_initialize(); never 0.
pub type votequorum_handle_t = u64;

/// The node id that stands for the quorum device.
pub const VOTEQUORUM_QDEVICE_NODEID: u32 = 0;
/// Bytes of a quorum device's name, terminating NUL included.
pub const VOTEQUORUM_QDEVICE_MAX_NAME_LEN: usize = 255;
/// The default timeout between polls of a quorum device, in milliseconds.
pub const VOTEQUORUM_QDEVICE_DEFAULT_TIMEOUT: u32 = 10000;
/// The default timeout during a membership change, in milliseconds.
pub const VOTEQUORUM_QDEVICE_DEFAULT_SYNC_TIMEOUT: u32 = 30000;
/// Maximum bytes of extra information (since 8.1.0).
pub const VOTEQUORUM_QDEVICE_EXTRA_NODEINFO_MAXSIZE: usize = 4096;

/// The node is in the partition of the local node.
pub const VOTEQUORUM_NODESTATE_MEMBER: u32 = 1;
/// The node is not in the partition of the local node.
pub const VOTEQUORUM_NODESTATE_DEAD: u32 = 2;
/// The node has announced that it will leave.
pub const VOTEQUORUM_NODESTATE_LEAVING: u32 = 3;

/// The result of votequorum_getinfo().
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct votequorum_info {
    /// The node id.
    pub node_id: c_uint,
    /// One of VOTEQUORUM_NODESTATE_*.
    pub node_state: c_uint,
    /// Votes of the node.
    pub node_votes: c_uint,
    /// Expected votes as the node knows them.
    pub node_expected_votes: c_uint,
    /// Highest expected votes of all members.
    pub highest_expected: c_uint,
    /// Votes present, including those of the node's quorum device if it votes.
    pub total_votes: c_uint,
    /// Votes needed to be quorate.
    pub quorum: c_uint,
    /// VOTEQUORUM_INFO_* bits; the bits with values up to 32 always describe the local node.
    pub flags: c_uint,
    /// Votes of the quorum device.
    pub qdevice_votes: c_uint,
    /// Name of the quorum device, NUL-terminated; empty if there is none.
    pub qdevice_name: [c_char; VOTEQUORUM_QDEVICE_MAX_NAME_LEN],
}

/// A node and its state.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct votequorum_node {
    /// Node id; 0 is the local quorum device.
    pub nodeid: u32,
    /// One of VOTEQUORUM_NODESTATE_*; 0 for the quorum device.
    pub state: u32,
}
/// See struct votequorum_node.
pub type votequorum_node_t = votequorum_node;

/// A ring, as corosync calls a membership.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct votequorum_ring_id {
    /// Node id of the node that formed the ring.
    pub nodeid: u32,
    /// Number of the ring; rises with every membership change.
    pub seq: u64,
}
/// See struct votequorum_ring_id.
pub type votequorum_ring_id_t = votequorum_ring_id;

/// Quorum was gained, lost, or confirmed after a membership change.
///
/// Called by votequorum_dispatch(). `context` was passed to votequorum_trackstart(). `node_list`
/// has `node_list_entries` entries: all known nodes, including failed nodes, the local node last,
/// then the quorum device (node id 0) if one is registered here. The list is valid until the
/// callback returns.
pub type votequorum_quorum_notification_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: votequorum_handle_t,
        context: u64,
        quorate: u32,
        node_list_entries: u32,
        node_list: *mut votequorum_node_t,
    ),
>;

/// A new ring was formed. A quorum notification follows.
///
/// Called by votequorum_dispatch(). `node_list` has `node_list_entries` node ids, the ring's
/// members in ascending order, and is valid until the callback returns.
///
/// Corosync's manual page votequorum_initialize(3) omits `ring_id`. A callback without that
/// parameter reads the wrong arguments, with corosync's library too. It then crashes, or silently
/// takes the id of the ring's first node, usually 1, for the number of nodes.
pub type votequorum_nodelist_notification_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: votequorum_handle_t,
        context: u64,
        ring_id: votequorum_ring_id_t,
        node_list_entries: u32,
        node_list: *mut u32,
    ),
>;

/// The expected votes changed. Called by votequorum_dispatch().
pub type votequorum_expectedvotes_notification_fn_t = Option<
    unsafe extern "C-unwind" fn(handle: votequorum_handle_t, context: u64, expected_votes: u32),
>;

/// The extra information of a node's quorum device was set or cleared (since
/// 8.1.0).
///
/// Called by votequorum_dispatch(). `extra_info` has `ei_size` bytes, 0 when cleared, and is valid
/// until the callback returns.
pub type votequorum_qdevice_extra_info_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: votequorum_handle_t,
        context: u64,
        nodeid: u32,
        ei_size: u32,
        extra_info: *mut c_void,
    ),
>;

/// Callbacks for votequorum_initialize(); any can be NULL.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct votequorum_callbacks {
    /// Called when quorum is gained, lost or confirmed.
    pub votequorum_quorum_notify_fn: votequorum_quorum_notification_fn_t,
    /// Called when the expected votes change.
    pub votequorum_expectedvotes_notify_fn: votequorum_expectedvotes_notification_fn_t,
    /// Called when a ring was formed.
    pub votequorum_nodelist_notify_fn: votequorum_nodelist_notification_fn_t,
}
/// See struct votequorum_callbacks.
pub type votequorum_callbacks_t = votequorum_callbacks;

/// cbindgen:ignore The only model; an enum in the header.
pub(crate) const VOTEQUORUM_MODEL_V1: ModelNumber = 1;

/// Callbacks for votequorum_model_initialize() (since 8.1.0); any can be NULL.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct votequorum_model_v1_data {
    /// VOTEQUORUM_MODEL_V1.
    pub model: ModelNumber,
    /// Called when quorum is gained, lost or confirmed.
    pub votequorum_quorum_notify_fn: votequorum_quorum_notification_fn_t,
    /// Called when the expected votes change.
    pub votequorum_expectedvotes_notify_fn: votequorum_expectedvotes_notification_fn_t,
    /// Called when a ring was formed.
    pub votequorum_nodelist_notify_fn: votequorum_nodelist_notification_fn_t,
    /// Called when a node's extra information is set or cleared.
    pub votequorum_qdevice_extra_info_fn: votequorum_qdevice_extra_info_fn_t,
}
/// See struct votequorum_model_v1_data.
pub type votequorum_model_v1_data_t = votequorum_model_v1_data;

// Compiled C programs rely on these sizes and offsets.
const _: () = {
    assert!(size_of::<votequorum_info>() == 292 && offset_of!(votequorum_info, qdevice_name) == 36);
    assert!(size_of::<votequorum_node>() == 8 && offset_of!(votequorum_node, state) == 4);
    assert!(size_of::<votequorum_ring_id>() == 16 && offset_of!(votequorum_ring_id, seq) == 8);
    assert!(size_of::<votequorum_callbacks>() == 24);
    assert!(offset_of!(votequorum_callbacks, votequorum_expectedvotes_notify_fn) == 8);
    assert!(offset_of!(votequorum_callbacks, votequorum_nodelist_notify_fn) == 16);
    assert!(size_of::<votequorum_model_v1_data>() == 40);
    assert!(offset_of!(votequorum_model_v1_data, votequorum_quorum_notify_fn) == 8);
    assert!(offset_of!(votequorum_model_v1_data, votequorum_expectedvotes_notify_fn) == 16);
    assert!(offset_of!(votequorum_model_v1_data, votequorum_nodelist_notify_fn) == 24);
    assert!(offset_of!(votequorum_model_v1_data, votequorum_qdevice_extra_info_fn) == 32);
};
