//! Types and constants of libquorum's C API.
//!
//! A *model* is a version of the set of callbacks. Model 0 has one callback. Model 1 has a second
//! one, which lists the nodes that have joined and left.
//!
//! cbindgen turns the public items and their doc comments into `corosync/quorum.h`, so they have
//! the C API's names and layouts. A callback's type is an `Option`, whose `None` is C's NULL.

use crate::arguments::QuorumModelNumber;
use std::mem::offset_of;

/// A connection, from quorum_initialize(); never 0.
pub type quorum_handle_t = u64;

/// No quorum provider is configured: every partition is quorate.
pub const QUORUM_FREE: u32 = 0;
/// A quorum provider, votequorum, is configured.
pub const QUORUM_SET: u32 = 1;

/// A ring, as corosync calls a membership.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct quorum_ring_id {
    /// Node id of the node that formed the ring.
    pub nodeid: u32,
    /// Number of the ring; rises with every membership change.
    pub seq: u64,
}

/// Quorum or membership changed.
///
/// Called by quorum_dispatch(). `ring_seq` is the number of the ring. `view_list` has
/// `view_list_entries` node ids, the ring's members, and is valid until the callback returns.
pub type quorum_notification_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: quorum_handle_t,
        quorate: u32,
        ring_seq: u64,
        view_list_entries: u32,
        view_list: *mut u32,
    ),
>;

/// Quorum or membership changed (model 1).
///
/// Called by quorum_dispatch(). `member_list` has `member_list_entries` node ids, the ring's
/// members, and is valid until the callback returns.
pub type quorum_v1_quorum_notification_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: quorum_handle_t,
        quorate: u32,
        ring_id: quorum_ring_id,
        member_list_entries: u32,
        member_list: *const u32,
    ),
>;

/// A new ring was formed (model 1). A quorum notification follows.
///
/// Called by quorum_dispatch(). The lists contain node ids: the ring's members, the members that
/// joined, and the nodes that left. The lists are valid until the callback returns.
pub type quorum_v1_nodelist_notification_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: quorum_handle_t,
        ring_id: quorum_ring_id,
        member_list_entries: u32,
        member_list: *const u32,
        joined_list_entries: u32,
        joined_list: *const u32,
        left_list_entries: u32,
        left_list: *const u32,
    ),
>;

/// The callback for quorum_initialize(); can be NULL.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct quorum_callbacks {
    /// Called when quorum or membership changes.
    pub quorum_notify_fn: quorum_notification_fn_t,
}
/// See struct quorum_callbacks.
pub type quorum_callbacks_t = quorum_callbacks;

/// The common beginning of the structures for quorum_model_initialize().
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct quorum_model_data {
    /// Not read: the model is an argument of the function.
    pub model: QuorumModelNumber,
}
/// See struct quorum_model_data.
pub type quorum_model_data_t = quorum_model_data;

/// The callback for quorum_model_initialize() with QUORUM_MODEL_V0; can be NULL.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct quorum_model_v0_data {
    /// Not read.
    pub model: QuorumModelNumber,
    /// Called when quorum or membership changes.
    pub quorum_notify_fn: quorum_notification_fn_t,
}
/// See struct quorum_model_v0_data.
pub type quorum_model_v0_data_t = quorum_model_v0_data;

/// Callbacks for quorum_model_initialize() with QUORUM_MODEL_V1; any can be NULL.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct quorum_model_v1_data {
    /// Not read.
    pub model: QuorumModelNumber,
    /// Called when quorum or membership changes.
    pub quorum_notify_fn: quorum_v1_quorum_notification_fn_t,
    /// Called when a ring was formed.
    pub nodelist_notify_fn: quorum_v1_nodelist_notification_fn_t,
}
/// See struct quorum_model_v1_data.
pub type quorum_model_v1_data_t = quorum_model_v1_data;

// Compiled C programs rely on these sizes and offsets.
const _: () = {
    assert!(size_of::<quorum_ring_id>() == 16 && offset_of!(quorum_ring_id, seq) == 8);
    assert!(size_of::<quorum_callbacks>() == 8 && size_of::<quorum_model_data>() == 4);
    assert!(size_of::<quorum_model_v0_data>() == 16);
    assert!(offset_of!(quorum_model_v0_data, quorum_notify_fn) == 8);
    assert!(size_of::<quorum_model_v1_data>() == 24);
    assert!(offset_of!(quorum_model_v1_data, quorum_notify_fn) == 8);
    assert!(offset_of!(quorum_model_v1_data, nodelist_notify_fn) == 16);
};
