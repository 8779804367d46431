//! The return codes of the C functions of Novell's cluster SDK.
//!
//! The doc comments of the exported items become `ncssdk.h`. In them, `[DOC]` marks what follows
//! Novell's guide, and `[OURS]` what Quorate has decided because the guide leaves it open.
//! "`[OURS]` The value" means that the guide names the code, but not its number.

use super::scalars::NCS_RETURN;
use quorate_ncs::Code;

/// [DOC] Success. [OURS] The value.
pub const NCS_SUCCESS: NCS_RETURN = 0;
/// [DOC] Failed for a reason without a code of its own. [OURS] The value.
pub const NCS_FAILURE: NCS_RETURN = 1;
/// [DOC] Invalid argument. [OURS] The value.
pub const NCS_BAD_PARAMETER: NCS_RETURN = 2;
/// [DOC] Not supported. [OURS] The value.
pub const NCS_NOT_SUPPORTED: NCS_RETURN = 3;
/// [DOC] Out of resources. [OURS] The value. The resources are descriptors, threads, /dev/shm, the
/// cluster's 128 processes and the 65,536 entries of the lock table.
pub const NCS_NO_RESOURCES: NCS_RETURN = 4;
/// [DOC] The lock is held. [OURS] The value.
pub const NCS_TRYLOCK_HELD: NCS_RETURN = 5;
/// [DOC] Out of memory. [OURS] The value.
pub const NCS_ALLOC_ERROR: NCS_RETURN = 6;
/// [DOC] Unknown error. [OURS] The value; never returned.
pub const NCS_UNKNOWN: NCS_RETURN = 7;
/// [OURS] This node is not in the cluster now: register again later.
pub const NCS_NOT_MEMBER: NCS_RETURN = 8;
/// [OURS] The handle is unknown, deregistered, or belongs to the parent process.
pub const NCS_BAD_HANDLE: NCS_RETURN = 9;
/// [OURS] The limit of ncs_timed_lock() has passed.
pub const NCS_TIMED_OUT: NCS_RETURN = 10;

/// Converts a result of `quorate-ncs` to the number that a C function of the SDK returns.
pub(super) fn return_code(code: Code) -> NCS_RETURN {
    match code {
        Code::Success => NCS_SUCCESS,
        Code::Failure => NCS_FAILURE,
        Code::BadParameter => NCS_BAD_PARAMETER,
        Code::NotSupported => NCS_NOT_SUPPORTED,
        Code::NoResources => NCS_NO_RESOURCES,
        Code::TryLockHeld => NCS_TRYLOCK_HELD,
        Code::AllocError => NCS_ALLOC_ERROR,
        Code::Unknown => NCS_UNKNOWN,
        Code::NotMember => NCS_NOT_MEMBER,
        Code::BadHandle => NCS_BAD_HANDLE,
        Code::TimedOut => NCS_TIMED_OUT,
    }
}
