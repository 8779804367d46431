//! Argument types of the C API.
//!
//! A C program can pass any value for an enum, which a Rust enum does not permit. Enum arguments
//! are therefore integers here, and the generated headers show the names of the C enums.

use crate::corotypes::{CsError, cs_error_t};

/// An error code that a C program passes in: the C enum `cs_error_t` as a plain integer.
pub type ErrorNumber = u32;
/// Selects how many events a `*_dispatch` function delivers, and whether it waits for them: the C
/// enum `cs_dispatch_flags_t` as a plain integer.
pub type DispatchFlags = u32;
/// The version of libvotequorum's callback interface, as a field of a program's structure: the C
/// enum `votequorum_model_t` as a plain integer.
pub type ModelNumber = u32;
/// The version of libquorum's callback interface: the C enum `quorum_model_t` as a plain integer.
pub type QuorumModelNumber = u32;
/// The type of a cmap key's value, such as a string or a 32-bit number: the C enum
/// `cmap_value_types_t` as a plain integer.
pub type ValueType = u32;
/// Selects cmap's configuration keys or its statistics: the C enum `cmap_map_t` as a plain integer.
pub type MapNumber = u32;
/// Selects whether programs are told of a shutdown of corosync, and may veto it: the C enum
/// `corosync_cfg_shutdown_flags_t` as a plain integer.
pub type ShutdownFlags = u32;
/// A program's yes or no to a shutdown of corosync: the C enum
/// `corosync_cfg_shutdown_reply_flags_t` as a plain integer.
pub type ShutdownReplyFlags = u32;
/// The version of the structure in which a program receives the state of the links to a node: the C
/// enum `corosync_cfg_node_status_version_t` as a plain integer.
pub type NodeStatusVersion = u32;
/// The version of libcpg's callback interface: the C enum `cpg_model_t` as a plain integer.
pub type CpgModelNumber = u32;
/// The delivery order that a program requests for a multicast: the C enum `cpg_guarantee_t` as a
/// plain integer.
pub type Guarantee = u32;
/// Selects whether an iteration lists the names of groups, the members of one group, or all
/// members: the C enum `cpg_iteration_type_t` as a plain integer.
pub type IterationType = u32;
/// Tells a program whether its multicasts are being throttled: the C enum
/// `cpg_flow_control_state_t` as a plain integer.
pub type FlowControlState = u32;

/// Does the work of a C function with one output argument, `target`: runs `compute` and, if it
/// succeeds, writes the result there. Returns the code for the C function to return. If `target` is
/// NULL, `compute` does not run and the code is `CS_ERR_INVALID_PARAM`.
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
