//! Types and constants of libcpg's C API.
//!
//! A *model* is a version of the set of callbacks. A "totem confchg" reports a change of the
//! cluster's nodes, and a plain "confchg" a change of the group's processes.
//!
//! cbindgen turns the public items and their doc comments into `corosync/cpg.h`, so they have the C
//! API's names and layouts. A callback's type is an `Option`, whose `None` is C's NULL.

use crate::arguments::CpgModelNumber;
use libc::{c_char, c_uint, c_void};
use std::mem::offset_of;

/// A connection, from cpg_initialize(); never 0.
pub type cpg_handle_t = u64;
/// A list of groups or members, from cpg_iteration_initialize(); never 0.
pub type cpg_iteration_handle_t = u64;

/// Maximum length of a group's name in bytes.
pub const CPG_MAX_NAME_LENGTH: usize = 128;
/// Maximum number of members that cpg_membership_get() returns.
pub const CPG_MEMBERS_MAX: usize = 128;
/// Requests a cpg_totem_confchg_fn_t with the present ring after cpg_join().
pub const CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF: c_uint = 1;

/// A member of a group.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct cpg_address {
    /// Node id.
    pub nodeid: u32,
    /// Process id.
    pub pid: u32,
    /// A cpg_reason_t.
    pub reason: u32,
}

/// A group's name.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct cpg_name {
    /// Length in bytes.
    pub length: u32,
    /// Any bytes, without a terminating NUL.
    pub value: [c_char; CPG_MAX_NAME_LENGTH],
}

/// An entry of a list.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct cpg_iteration_description_t {
    /// The group.
    pub group: cpg_name,
    /// The member's node, or 0.
    pub nodeid: u32,
    /// The member's process id, or 0.
    pub pid: u32,
}

/// A ring, as corosync calls a membership.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct cpg_ring_id {
    /// Node id of the node that formed the ring.
    pub nodeid: u32,
    /// Number of the ring; rises with every membership change.
    pub seq: u64,
}

/// A message to the group has arrived.
///
/// Called by cpg_dispatch(). `msg` is aligned to eight bytes, valid until the callback returns, and
/// can be changed in place.
pub type cpg_deliver_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: cpg_handle_t,
        group_name: *const cpg_name,
        nodeid: u32,
        pid: u32,
        msg: *mut c_void,
        msg_len: usize,
    ),
>;

/// The group's members have changed.
///
/// Called by cpg_dispatch(). The lists are valid until the callback returns. A group can have more
/// than CPG_MEMBERS_MAX members.
pub type cpg_confchg_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: cpg_handle_t,
        group_name: *const cpg_name,
        member_list: *const cpg_address,
        member_list_entries: usize,
        left_list: *const cpg_address,
        left_list_entries: usize,
        joined_list: *const cpg_address,
        joined_list_entries: usize,
    ),
>;

/// The ring has changed.
///
/// Called by cpg_dispatch(). `member_list` has `member_list_entries` node ids, and is valid until
/// the callback returns.
pub type cpg_totem_confchg_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: cpg_handle_t,
        ring_id: cpg_ring_id,
        member_list_entries: u32,
        member_list: *const u32,
    ),
>;

/// The callbacks for cpg_initialize(); each can be NULL.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct cpg_callbacks {
    /// Called for each message.
    pub cpg_deliver_fn: cpg_deliver_fn_t,
    /// Called when the group's members have changed.
    pub cpg_confchg_fn: cpg_confchg_fn_t,
}
/// See struct cpg_callbacks.
pub type cpg_callbacks_t = cpg_callbacks;

/// What the structures of all models begin with.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct cpg_model_data {
    /// Not read.
    pub model: CpgModelNumber,
}
/// See struct cpg_model_data.
pub type cpg_model_data_t = cpg_model_data;

/// The callbacks of model 1 for cpg_model_initialize(); each can be NULL.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct cpg_model_v1_data {
    /// Not read.
    pub model: CpgModelNumber,
    /// Called for each message.
    pub cpg_deliver_fn: cpg_deliver_fn_t,
    /// Called when the group's members have changed.
    pub cpg_confchg_fn: cpg_confchg_fn_t,
    /// Called when the ring has changed.
    pub cpg_totem_confchg_fn: cpg_totem_confchg_fn_t,
    /// 0 or CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF.
    pub flags: c_uint,
}
/// See struct cpg_model_v1_data.
pub type cpg_model_v1_data_t = cpg_model_v1_data;

// Compiled C programs rely on these sizes and offsets.
const _: () = {
    assert!(size_of::<cpg_address>() == 12);
    assert!(size_of::<cpg_name>() == 132);
    assert!(size_of::<cpg_iteration_description_t>() == 140);
    assert!(size_of::<cpg_model_v1_data>() == 40);
    assert!(offset_of!(cpg_model_v1_data, flags) == 32);
};
