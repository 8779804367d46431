//! Argument types of the C API.
//!
//! A C program can pass any value for an enum, which a Rust enum does not permit. Enum arguments
//! are therefore integers here, and the generated headers show the names of the C enums.

use crate::corotypes::{CsError, cs_error_t};

/// An error code that a program passes in: the C enum `cs_error_t`.
pub type ErrorNumber = u32;
/// How many events a `*_dispatch` function delivers, and whether it waits: the C enum
/// `cs_dispatch_flags_t`.
pub type DispatchFlags = u32;
/// The version of libvotequorum's callbacks: the C enum `votequorum_model_t`.
pub type ModelNumber = u32;
/// The version of libquorum's callbacks: the C enum `quorum_model_t`.
pub type QuorumModelNumber = u32;
/// The type of a cmap key's value: the C enum `cmap_value_types_t`.
pub type ValueType = u32;
/// Selects cmap's configuration or its statistics: the C enum `cmap_map_t`.
pub type MapNumber = u32;
/// Whether programs are told of a shutdown, and may veto it: the C enum
/// `corosync_cfg_shutdown_flags_t`.
pub type ShutdownFlags = u32;
/// A program's yes or no to a shutdown: the C enum `corosync_cfg_shutdown_reply_flags_t`.
pub type ShutdownReplyFlags = u32;
/// The version of the structure for a node's links: the C enum
/// `corosync_cfg_node_status_version_t`.
pub type NodeStatusVersion = u32;
/// The version of libcpg's callbacks: the C enum `cpg_model_t`.
pub type CpgModelNumber = u32;
/// The delivery order of a multicast: the C enum `cpg_guarantee_t`.
pub type Guarantee = u32;
/// Whether an iteration lists groups, one group's members or all members: the C enum
/// `cpg_iteration_type_t`.
pub type IterationType = u32;
/// Whether multicasts are being throttled: the C enum `cpg_flow_control_state_t`.
pub type FlowControlState = u32;

/// Does the work of a C function whose one output argument is `target`: runs `compute` and, if it
/// succeeds, writes the result there. If `target` is NULL, `compute` does not run and the code is
/// `CS_ERR_INVALID_PARAM`.
///
/// # Safety
///
/// `target` must be NULL or valid for a write of a `T`.
#[inline(always)]
pub(crate) unsafe fn store<T>(
    target: *mut T,
    compute: impl FnOnce() -> Result<T, CsError>,
) -> cs_error_t {
    if target.is_null() {
        return CsError::CS_ERR_INVALID_PARAM;
    }
    match compute() {
        Ok(value) => {
            // SAFETY: `target` is not NULL, so the caller guarantees that it is valid for a write.
            unsafe { target.write(value) };
            CsError::CS_OK
        }
        Err(error) => error,
    }
}
