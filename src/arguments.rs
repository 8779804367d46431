//! Argument types of the C API.
//!
//! A C program can pass any value for an enum, which a Rust enum does not permit. Enum arguments
//! are therefore integers here, and the generated headers show the names of the C enums.

use crate::corotypes::{CsError, cs_error_t};

/// A `cs_error_t` argument.
pub type ErrorNumber = u32;
/// A `cs_dispatch_flags_t` argument.
pub type DispatchFlags = u32;
/// A `votequorum_model_t` within a structure.
pub type ModelNumber = u32;
/// A `quorum_model_t`.
pub type QuorumModelNumber = u32;
/// A `cmap_value_types_t`.
pub type ValueType = u32;
/// A `cmap_map_t`.
pub type MapNumber = u32;
/// A `corosync_cfg_shutdown_flags_t`.
pub type ShutdownFlags = u32;
/// A `corosync_cfg_shutdown_reply_flags_t`.
pub type ShutdownReplyFlags = u32;
/// A `corosync_cfg_node_status_version_t`.
pub type NodeStatusVersion = u32;
/// A `cpg_model_t`.
pub type CpgModelNumber = u32;
/// A `cpg_guarantee_t`.
pub type Guarantee = u32;
/// A `cpg_iteration_type_t`.
pub type IterationType = u32;
/// A `cpg_flow_control_state_t`.
pub type FlowControlState = u32;

/// Runs `compute` and, if it succeeds, writes the result to the program's output argument.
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
            // SAFETY: not NULL, and otherwise valid by this function's contract.
            unsafe { target.write(value) };
            CsError::CS_OK
        }
        Err(error) => error,
    }
}
