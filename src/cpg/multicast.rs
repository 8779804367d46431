//! The C functions that send a message to the members of a process group.
//!
//! A message of up to `CPG_ATOMIC_MAX` bytes (almost 1 MiB) is one request to the daemon. A longer
//! message is sent in fragments, which the receivers' libraries put together again. Only one thread
//! at a time may send fragments on a handle.
//!
//! `status` runs its closure inside the guard, and again after each wait for the daemon. Progress
//! that must survive a wait is therefore kept outside of the closure, in a `GroupCall` and a
//! `Sending`.
//!
//! The `cpg_zcb_*` functions are corosync's "zero-copy buffer" interface. Here they use plain
//! `malloc` memory and send it like any other message.

use super::replacement::GroupCall;
use super::service::Session;
use super::types::cpg_handle_t;
use crate::arguments::Guarantee;
use crate::corotypes::{CsError, cs_error_t};
use crate::error::Failure;
use crate::guard::status;
use libc::{c_uint, c_void, iovec};
use quorate_client::raw::{CpgOutgoing, Link};
use quorate_client::{CPG_ATOMIC_MAX, Cpg, cpg};
use quorate_ffi::{CleanupBox, cancellation_point};
use std::slice;
use std::time::Duration;

/// The interval between attempts to take a `SenderLock` that another thread holds.
const LOCK_RETRY_INTERVAL: Duration = Duration::from_millis(1);

/// Sends a message to all members of the group, including the sender.
///
/// Returns when the message is queued for corosync, not when the members have received it. A
/// message that exceeds cpg_max_atomic_msgsize_get() is sent in parts, and the function returns
/// when corosync has accepted the last part.
///
/// @param guarantee not used: all members receive all messages in the same order
/// @param iovec the parts of the message
/// @param iov_len the number of parts
///
/// @return CS_OK, also if the handle has not joined a group and the message is not long;
/// CS_ERR_TRY_AGAIN: no member receives the message, because too many messages are queued, or nodes
/// are joining or leaving the cluster; CS_ERR_INVALID_PARAM: `iovec` is NULL. For long messages
/// also: CS_ERR_NOT_EXIST: not a member; CS_ERR_INTERRUPT: the group's members have changed, and
/// none receives the message; CS_ERR_TOO_BIG: the message has 4 GiB or more, or with qb_ipc_type:
/// socket exceeds the socket's buffer; CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY; CS_ERR_TIMEOUT;
/// CS_ERR_NO_MEMORY
///
/// # Safety
///
/// `iovec` must be NULL or have `iov_len` readable parts.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cpg_mcast_joined(
    handle: cpg_handle_t,
    guarantee: Guarantee,
    iovec: *const iovec,
    iov_len: c_uint,
) -> cs_error_t {
    // Turn the C array into an iterator over byte slices, and add up their lengths.
    let parts = match iov_len {
        0 => &[],
        _ if iovec.is_null() => return CsError::CS_ERR_INVALID_PARAM,
        // SAFETY: `iovec` is not NULL, so the caller passes `iov_len` entries.
        len => unsafe { slice::from_raw_parts(iovec, len as usize) },
    };
    let lens = parts.iter().map(|part| part.iov_len);
    let total = lens.fold(0, usize::saturating_add);
    let parts = parts.iter().filter(|part| part.iov_len > 0);
    // SAFETY: the caller passes readable parts. Parts without bytes, which may be NULL, are left
    // out.
    let bytes = |part: &iovec| unsafe { slice::from_raw_parts(part.iov_base.cast(), part.iov_len) };
    let parts = parts.map(bytes);
    // A message that fits into one request needs neither fragments nor the sender's lock.
    if total <= CPG_ATOMIC_MAX {
        cancellation_point();
        let call = GroupCall::default();
        return status(|| {
            let session = Session::of(handle)?;
            let cpg = Cpg::from(call.link(&session));
            Ok(cpg.multicast_parts(cpg::Guarantee(guarantee), parts.clone())?)
        });
    }
    if u32::try_from(total).is_err() {
        return CsError::CS_ERR_TOO_BIG;
    }
    multicast_large(handle, cpg::Guarantee(guarantee), parts)
}

/// The progress of a message that is being sent in fragments. It holds the session's `SenderLock`
/// until it is dropped.
struct Sending {
    handle: cpg_handle_t,
    message: CpgOutgoing,
}

impl Drop for Sending {
    fn drop(&mut self) {
        if let Ok(session) = Session::of(self.handle) {
            session.state.sender_lock.unlock();
        }
    }
}

/// Sends the concatenation of `parts` in fragments. First waits until no other thread sends
/// fragments on this handle.
#[inline(always)]
fn multicast_large<'p>(
    handle: cpg_handle_t,
    guarantee: cpg::Guarantee,
    parts: impl Iterator<Item = &'p [u8]> + Clone,
) -> cs_error_t {
    cancellation_point();
    let call = GroupCall::default();
    // If the thread is cancelled during a wait, the box drops `Sending`, which unlocks.
    let mut sending = CleanupBox::none();
    let sent = status(|| {
        let session = Session::of(handle)?;
        let link = call.link(&session);
        // The box is empty until this call has taken the lock.
        if sending.get().is_none() {
            if !session.state.sender_lock.try_lock() {
                // This line never returns `Ok`. `restart` fails with `Pending`, so that `status`
                // waits and runs this closure again, unless the call has timed out.
                return Ok(link.restart(LOCK_RETRY_INTERVAL)?);
            }
            sending.insert(Sending {
                handle,
                message: CpgOutgoing::default(),
            });
        }
        // The box is still empty if `insert` could not allocate.
        let Sending { message, .. } = sending.get().ok_or(Failure::NoMemory)?;
        Ok(Cpg::from(link).multicast_fragments(message, guarantee, parts.clone())?)
    });
    // Drop `Sending`, and thereby unlock.
    sending.release();
    sent
}

/// Allocates memory for a message. The memory comes from malloc(), as in corosync 3.2.
///
/// @param size the message's size in bytes
/// @param buffer receives the memory, on success only
///
/// @return CS_OK; CS_ERR_INVALID_PARAM: `buffer` is NULL; CS_ERR_NO_MEMORY
///
/// # Safety
///
/// `buffer` must be NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cpg_zcb_alloc(
    _handle: cpg_handle_t,
    size: usize,
    buffer: *mut *mut c_void,
) -> cs_error_t {
    if buffer.is_null() {
        return CsError::CS_ERR_INVALID_PARAM;
    }
    // SAFETY: malloc accepts any size. One byte at least, since malloc(0) may return NULL.
    let memory = unsafe { libc::malloc(size.max(1)) };
    if memory.is_null() {
        return CsError::CS_ERR_NO_MEMORY;
    }
    // SAFETY: not NULL, and otherwise writable by this function's contract.
    unsafe { buffer.write(memory) };
    CsError::CS_OK
}

/// Frees memory of cpg_zcb_alloc().
///
/// @return CS_OK
///
/// # Safety
///
/// `buffer` must be NULL or come from cpg_zcb_alloc().
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cpg_zcb_free(
    _handle: cpg_handle_t,
    buffer: *mut c_void,
) -> cs_error_t {
    // SAFETY: the caller passes NULL or a `buffer` from `cpg_zcb_alloc`, which uses `malloc`.
    unsafe { libc::free(buffer) };
    CsError::CS_OK
}

/// Sends a message, like cpg_mcast_joined(). The memory can be used again when this returns.
///
/// @param guarantee not used
/// @param msg the message
/// @param msg_len the message's length in bytes
///
/// @return as cpg_mcast_joined(), but CS_ERR_TRY_AGAIN in place of CS_ERR_INTERRUPT
///
/// # Safety
///
/// `msg` must be readable for `msg_len` bytes.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cpg_zcb_mcast_joined(
    handle: cpg_handle_t,
    guarantee: Guarantee,
    msg: *mut c_void,
    msg_len: usize,
) -> cs_error_t {
    let part = iovec {
        iov_base: msg,
        iov_len: msg_len,
    };
    // SAFETY: one part, readable by this function's contract.
    match unsafe { cpg_mcast_joined(handle, guarantee, &part, 1) } {
        // The original sends up to 1 MiB whole, so programs do not expect an interruption.
        CsError::CS_ERR_INTERRUPT => CsError::CS_ERR_TRY_AGAIN,
        result => result,
    }
}
