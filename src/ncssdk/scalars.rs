//! The Rust counterparts of the SDK's basic C types, such as `UINT32` and `NCS_HANDLE`.
//!
//! cbindgen generates most of `ncssdk.h`, but can't generate these definitions. They are written by
//! hand in `src/headers/ncssdk.h`, and the two files must agree.
//!
//! A *registration* is the result of one `NCS_Register` call. Its *epoch callback* is called for
//! each numbered membership of the cluster (epoch), with bit masks of the members, the failed nodes
//! and the master node. A *resource* is a service that Novell's cluster runs: see `types.rs`.

use libc::c_void;

/// The result of a function of Novell's SDK, such as `NCS_SUCCESS`.
pub type NCS_RETURN = u32;
/// The number that identifies a registration by `NCS_Register`. It is never 0.
pub type NCS_HANDLE = u32;
/// A pointer to the bytes that name a cluster-wide lock.
pub type NCS_KEY = *const c_void;
/// The state of a resource, such as running or offline.
pub type NCS_STATE = i32;
/// The administrator's decision for which a resource waits.
pub type NCS_ALERT = i32;
/// Novell's name for an unsigned integer of 8 bits.
pub type UINT8 = u8;
/// Novell's name for an unsigned integer of 32 bits.
pub type UINT32 = u32;
/// Novell's name for a byte.
pub type BYTE = u8;

/// A storage pool. Its members are not public.
#[repr(C)]
#[derive(Debug)]
pub struct NCS_POOL_INFO {
    nothing: [u8; 0],
}

/// A pointer to an epoch callback. The header's `NCS_EPOCH_CHANGE_CALLBACK` is
/// the function's type.
pub type EpochChangeCallback = Option<
    unsafe extern "C-unwind" fn(
        Handle: NCS_HANDLE,
        GroupEpoch: UINT32,
        Members: UINT32,
        FailedMask: UINT32,
        MasterMask: UINT32,
    ),
>;
