//! The C functions of Novell's cluster SDK that register, query the epoch, and lock. Their doc
//! comments become `ncssdk.h`, where `[DOC]` marks what follows Novell's guide, and `[OURS]` what
//! the guide leaves open. The functions for event loops are in `dispatch.rs`.
//!
//! An *epoch* is a numbered membership of the cluster. A set of nodes is a bit mask, in which bit 0
//! stands for node 1. The *group* consists of all processes of the cluster that use the SDK.
//!
//! Each function checks its arguments, and passes a closure to `guarded` or `status`. The closure
//! calls the process's `Sdk` without blocking, and returns `Step::Done` with a result, or
//! `Step::Wait`. After a wait it runs again, so its progress is kept in a variable outside of it.

use super::callback_thread;
use super::codes::{NCS_BAD_PARAMETER, NCS_SUCCESS, NCS_TRYLOCK_HELD, return_code};
use super::scalars::{EpochChangeCallback, NCS_HANDLE, NCS_KEY, NCS_POOL_INFO, NCS_RETURN, UINT32};
use super::session::{guarded, status};
use super::types::NCS_MAX_KEY_LEN;
use crate::environment;
use libc::c_char;
use quorate_ffi::Step;
use quorate_ncs::{Deregistration, LockCall, Refused};
use std::time::Duration;

/// [DOC] Registers an epoch callback and returns the handle that identifies it. Fails while this
/// node is not in the cluster; the program polls until it is accepted. [OURS] The prototype.
///
/// [OURS] Waits until the group of programs that use the SDK has admitted this program, for
/// QUORATE_TIMEOUT_MS at most. `*Handle` is written before the first callback, which shows the
/// current state of the cluster. A program may register several times. A forked child inherits
/// neither handles nor locks, so register after daemon().
///
/// @param AppName the program's name, for information only; neither NULL nor empty
/// @param EpochChange the callback
/// @param Handle receives the handle, on success only
///
/// @return NCS_SUCCESS; NCS_NOT_MEMBER [OURS]: this node is not in the cluster now, because
/// corosync does not run or has no quorum, because the partition has no majority of the node list,
/// or because with two_node the other node is absent and not known to be down;
/// NCS_NOT_SUPPORTED: a node id is above MAX_NODES;
/// NCS_BAD_PARAMETER: a pointer is NULL, the name is empty, or QUORATE_TIMEOUT_MS is not a number;
/// NCS_NO_RESOURCES: no descriptor, thread or space in /dev/shm is left, or 128 processes of the
/// cluster are registered; NCS_ALLOC_ERROR: corosync or the kernel has no memory for a connection
/// (if malloc() fails, the library usually aborts); NCS_FAILURE: corosync does not admit this user
/// or does not run votequorum, or QUORATE_TIMEOUT_MS has passed. Nothing is registered then
///
/// # Safety
///
/// `AppName` must be NULL or a string, `Handle` NULL or writable, and `EpochChange` a function that
/// may be called until the handle is deregistered.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn NCS_Register(
    AppName: *const c_char,
    EpochChange: EpochChangeCallback,
    Handle: *mut NCS_HANDLE,
) -> NCS_RETURN {
    // SAFETY: a string has at least its terminating 0.
    let is_named = !AppName.is_null() && unsafe { AppName.read() } != 0;
    let (true, Some(callback), false) = (is_named, EpochChange, Handle.is_null()) else {
        return NCS_BAD_PARAMETER;
    };
    // Callbacks will run with the first caller's signal mask. It is read here, because `status`
    // blocks signals.
    let mask = quorate_ffi::signal_mask::current();
    // `register` stores the new handle here, and so recognizes a repeated attempt.
    let mut handle = None;
    status(|sdk| {
        if handle.is_none() {
            environment::configure_guard();
            callback_thread::add_caller(mask)?;
        }
        sdk.register(callback, &mut handle, callback_thread::start, |handle| {
            // SAFETY: not NULL, and otherwise writable by this function's contract.
            unsafe { Handle.write(handle) };
        })
    })
}

/// [DOC] Deregisters a callback. [OURS] The prototype.
///
/// [OURS] Releases all locks of the handle; calls that wait with the handle return NCS_BAD_HANDLE.
/// Waits until the library's thread has returned from a callback of the handle, unless called in a
/// callback. The function does not wait for a callback that ncs_dispatch() runs in another thread,
/// but no further callback will begin. The library's threads end with the last handle. The function
/// waits for these threads, but only half a second if corosync does not answer.
///
/// @return NCS_SUCCESS, also after this node has left the cluster; NCS_BAD_HANDLE [OURS]
#[unsafe(no_mangle)]
pub extern "C-unwind" fn NCS_Deregister(Handle: NCS_HANDLE) -> NCS_RETURN {
    let mut progress = Deregistration::New;
    status(|sdk| sdk.deregister(Handle, &mut progress))
}

/// [DOC] Returns the epoch and the nodes in the cluster.
///
/// [OURS] The result can be ahead of callbacks that have not run yet.
///
/// @param GroupEpoch receives the epoch, on success only
/// @param Members receives a bit for each node, on success only
///
/// @return NCS_SUCCESS; NCS_BAD_PARAMETER: a pointer is NULL; NCS_NOT_MEMBER [OURS]: this node has
/// left the cluster; NCS_BAD_HANDLE [OURS]; NCS_FAILURE
///
/// # Safety
///
/// `GroupEpoch` and `Members` must be NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn NCS_Query_Epoch(
    Handle: NCS_HANDLE,
    GroupEpoch: *mut UINT32,
    Members: *mut UINT32,
) -> NCS_RETURN {
    if GroupEpoch.is_null() || Members.is_null() {
        return NCS_BAD_PARAMETER;
    }
    match guarded(|sdk| sdk.view(Handle).map(Step::Done)) {
        Ok(view) => {
            // SAFETY: not NULL, and otherwise writable by this function's contract.
            unsafe {
                GroupEpoch.write(view.epoch);
                Members.write(view.members);
            }
            NCS_SUCCESS
        }
        Err(code) => return_code(code),
    }
}

/// [OURS] Returns this node's bit. The node is the master if the bit equals a callback's
/// MasterMask.
///
/// The function works from the handle's first callback on, also after this node has left the
/// cluster. It does not wait for corosync.
///
/// @param Mask receives the bit, on success only: 1 << (N - 1) on node N
///
/// @return NCS_SUCCESS; NCS_BAD_PARAMETER: `Mask` is NULL; NCS_BAD_HANDLE
///
/// # Safety
///
/// `Mask` must be NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn ncs_local_node(
    Handle: NCS_HANDLE,
    Mask: *mut UINT32,
) -> NCS_RETURN {
    if Mask.is_null() {
        return NCS_BAD_PARAMETER;
    }
    status(|sdk| {
        let bit = sdk.local_node(Handle)?;
        // SAFETY: not NULL, and otherwise writable by this function's contract.
        unsafe { Mask.write(bit) };
        Ok(Step::Done(()))
    })
}

/// [DOC] Waits for a cluster-wide lock and takes it. Obsolete since October 2005, says the guide.
///
/// [OURS] Waiters are served in the order of their requests, cluster-wide. A lock belongs to the
/// handle. The lock is released when the handle is deregistered, the process ends, or its node
/// leaves the cluster. A node that is cut off finds out later than the others, which may have been
/// granted the lock by then: see "What locks protect" in ncssdk_overview(3).
///
/// [OURS] There is no limit for waiting for a holder. QUORATE_TIMEOUT_MS is the limit for corosync
/// and the group to accept the request.
///
/// @param Key the lock's name, any bytes
/// @param KeyLen the name's length, 1 to 32
///
/// @return NCS_SUCCESS; NCS_BAD_PARAMETER: `Key` is NULL, `KeyLen` is not 1 to 32, or [OURS] the
/// handle holds the lock or waits for it; NCS_NO_RESOURCES: the lock table is full; NCS_NOT_MEMBER
/// [OURS]: this node has left the cluster; NCS_BAD_HANDLE [OURS], also when the handle is
/// deregistered meanwhile; NCS_FAILURE: QUORATE_TIMEOUT_MS has passed, and the request is withdrawn
///
/// # Safety
///
/// `Key` must be NULL or have `KeyLen` readable bytes.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn NCS_Lock(
    Handle: NCS_HANDLE,
    Key: NCS_KEY,
    KeyLen: UINT32,
) -> NCS_RETURN {
    // SAFETY: the caller passes a `Key` that is NULL or has `KeyLen` readable bytes.
    unsafe { lock_request(Handle, Key, KeyLen, LockCall::Lock, None) }.0
}

/// [OURS] Waits for a cluster-wide lock as NCS_Lock() does, but for a limited time.
///
/// After a timeout, the handle neither holds the lock nor gets it later, and has lost its place in
/// the queue. The limit also applies while corosync does not answer, and replaces
/// QUORATE_TIMEOUT_MS. The group always gets 100 ms to answer, so a limit of 0 takes a free lock.
/// With that limit the call does not enter the queue. Under contention, a limit of a few
/// milliseconds is too short: the lock passes from one expired request to the next.
///
/// @param Key the lock's name, any bytes
/// @param KeyLength the name's length, 1 to 32
/// @param Milliseconds the limit, by the monotonic clock
///
/// @return NCS_SUCCESS; NCS_TIMED_OUT: the limit has passed; otherwise as NCS_Lock()
///
/// # Safety
///
/// `Key` must be NULL or have `KeyLength` readable bytes.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn ncs_timed_lock(
    Handle: NCS_HANDLE,
    Key: NCS_KEY,
    KeyLength: UINT32,
    Milliseconds: UINT32,
) -> NCS_RETURN {
    let limit = Some(Duration::from_millis(Milliseconds.into()));
    // SAFETY: the caller passes a `Key` that is NULL or has `KeyLength` readable bytes.
    unsafe { lock_request(Handle, Key, KeyLength, LockCall::Lock, limit) }.0
}

/// [DOC] Takes a cluster-wide lock if it is free; never waits for a holder. Obsolete since October
/// 2005, says the guide.
///
/// @param Key the lock's name, any bytes
/// @param KeyLen the name's length, 1 to 32
/// @param Holder receives the bit of the node that holds the lock, with NCS_TRYLOCK_HELD only
///
/// @return NCS_SUCCESS; NCS_TRYLOCK_HELD: the lock is held, [OURS] possibly by the same handle, or
/// this node waits for the fencing of the other of two nodes; otherwise as NCS_Lock();
/// NCS_BAD_PARAMETER also: `Holder` is NULL
///
/// # Safety
///
/// `Key` must be NULL or have `KeyLen` readable bytes, `Holder` must be NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn NCS_TryLock(
    Handle: NCS_HANDLE,
    Key: NCS_KEY,
    KeyLen: UINT32,
    Holder: *mut UINT32,
) -> NCS_RETURN {
    if Holder.is_null() {
        return NCS_BAD_PARAMETER;
    }
    // SAFETY: the caller passes a `Key` that is NULL or has `KeyLen` readable bytes.
    let (result, holder) = unsafe { lock_request(Handle, Key, KeyLen, LockCall::TryLock, None) };
    if result == NCS_TRYLOCK_HELD {
        // SAFETY: not NULL, and otherwise writable by this function's contract.
        unsafe { Holder.write(holder) };
    }
    result
}

/// [DOC] Releases a lock that NCS_Lock() or NCS_TryLock() took. Obsolete since October 2005, says
/// the guide.
///
/// @param Key the lock's name
/// @param KeyLen the name's length, 1 to 32
///
/// @return NCS_SUCCESS; NCS_BAD_PARAMETER: `Key` is NULL, `KeyLen` is not 1 to 32, or [OURS] the
/// handle does not hold the lock; NCS_NOT_MEMBER [OURS]; NCS_BAD_HANDLE [OURS]; NCS_FAILURE:
/// QUORATE_TIMEOUT_MS has passed, and the lock is released as soon as the group receives the
/// request
///
/// # Safety
///
/// `Key` must be NULL or have `KeyLen` readable bytes.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn NCS_UnLock(
    Handle: NCS_HANDLE,
    Key: NCS_KEY,
    KeyLen: UINT32,
) -> NCS_RETURN {
    // SAFETY: the caller passes a `Key` that is NULL or has `KeyLen` readable bytes.
    unsafe { lock_request(Handle, Key, KeyLen, LockCall::Unlock, None) }.0
}

/// Locks, tries to lock or unlocks the lock named `Key`, as `call` selects. `limit` is the longest
/// wait, for `ncs_timed_lock`. The second result is the bit of the holder's node if the code is
/// `NCS_TRYLOCK_HELD`, and otherwise 0.
///
/// # Safety
///
/// `Key` must be NULL or have `KeyLen` readable bytes.
#[inline(always)]
unsafe fn lock_request(
    Handle: NCS_HANDLE,
    Key: NCS_KEY,
    KeyLen: UINT32,
    call: LockCall,
    limit: Option<Duration>,
) -> (NCS_RETURN, UINT32) {
    let len = KeyLen as usize;
    if Key.is_null() || !(1..=NCS_MAX_KEY_LEN).contains(&len) {
        return (NCS_BAD_PARAMETER, 0);
    }
    // SAFETY: not NULL, and readable by this function's contract.
    let key = unsafe { std::slice::from_raw_parts(Key.cast::<u8>(), len) };
    // `sdk.call` stores the request's id here, so that it sends the request only once.
    let mut request = None;
    match guarded(|sdk| sdk.call(call, Handle, key, limit, &mut request)) {
        Ok(()) => (NCS_SUCCESS, 0),
        Err(Refused { code, holder }) => (return_code(code), holder),
    }
}

/// [DOC] Rebuilds the cluster volume broker's database, on NetWare 6.5 only.
///
/// @return NCS_NOT_SUPPORTED [OURS]: there is no such database on corosync; NCS_BAD_HANDLE [OURS]
#[unsafe(no_mangle)]
pub extern "C-unwind" fn NCS_Rebuild_Database(Handle: NCS_HANDLE) -> NCS_RETURN {
    status(|sdk| Err(sdk.unsupported("NCS_Rebuild_Database", Handle)))
}

/// [DOC] Lists the storage pools and their nodes.
///
/// @param NumPools not written
/// @param PoolArray not written
///
/// @return NCS_NOT_SUPPORTED [OURS]: there are no such pools on corosync; NCS_BAD_PARAMETER:
/// `NumPools` is NULL; NCS_BAD_HANDLE [OURS]
///
/// # Safety
///
/// None: nothing is read or written.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn NCS_WherePools(
    Handle: NCS_HANDLE,
    NumPools: *mut UINT32,
    PoolArray: *mut NCS_POOL_INFO,
) -> NCS_RETURN {
    let _ = PoolArray;
    if NumPools.is_null() {
        return NCS_BAD_PARAMETER;
    }
    status(|sdk| Err(sdk.unsupported("NCS_WherePools", Handle)))
}
