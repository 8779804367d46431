//! Interposes libqb's `qb_ipcc_sendv`, to detect two threads that multicast on one handle of
//! corosync's own libcpg at once, and to report the multicasts that libcpg refuses.
//!
//! libqb writes a request into its ring buffer without a lock, so on a real machine two concurrent
//! messages can overwrite each other. With a seeded schedule only one thread runs, so that never
//! happens. But a thread can stall inside the call, and a second thread that then enters the call
//! reports the race.

use std::ffi::{CStr, c_void};
use std::sync::atomic::{AtomicPtr, Ordering::Relaxed};

use libc::{iovec, size_t, ssize_t};
use quorate_preload_protocol::waits::WaitKind;

use crate::limits::refusals;
use crate::scheduling::connection::Connection;
use crate::scheduling::turns;
use crate::support::cleanup::with_cleanup;
use crate::support::interpose::find_in_library;

/// The id in the header of libcpg's multicast request.
const MULTICAST: i32 = 2;

/// The libqb connections on which a thread is in the middle of a multicast. Unused entries are
/// null.
static SENDING: [AtomicPtr<c_void>; 16] = [const { AtomicPtr::new(std::ptr::null_mut()) }; 16];

/// Clears an entry of [`SENDING`] when its multicast has ended. This is a cleanup handler.
extern "C-unwind" fn leave(slot: *mut c_void) {
    // SAFETY: `multicast` passes a pointer to an element of the static `SENDING`.
    unsafe { &*slot.cast::<AtomicPtr<c_void>>() }.store(std::ptr::null_mut(), Relaxed);
}

/// Replaces the function by which libqb sends a request that consists of several buffers.
///
/// # Safety
///
/// The arguments must be valid for `qb_ipcc_sendv`.
#[unsafe(no_mangle)]
unsafe extern "C-unwind" fn qb_ipcc_sendv(
    connection: *mut c_void,
    parts: *const iovec,
    count: size_t,
) -> ssize_t {
    type Send = unsafe extern "C-unwind" fn(*mut c_void, *const iovec, size_t) -> ssize_t;
    static ORIGINAL: AtomicPtr<c_void> = AtomicPtr::new(std::ptr::null_mut());
    const LIBQB: [&CStr; 2] = [c"libqb.so.100", c"libqb.so.0"];
    let original = find_in_library(&LIBQB, c"qb_ipcc_sendv", &ORIGINAL);
    // SAFETY: the address is null, which becomes `None`, or is the address of libqb's function,
    // which has this type.
    let Some(original) = (unsafe { std::mem::transmute::<*mut c_void, Option<Send>>(original) })
    else {
        return -libc::ENOSYS as ssize_t;
    };
    let send = || {
        turns::may_stall("qb_ipcc_sendv");
        // SAFETY: the program's arguments are valid for `qb_ipcc_sendv`, and are passed on
        // unchanged.
        unsafe { original(connection, parts, count) }
    };
    // SAFETY: the caller passes `count` valid parts, and the first part is checked to have 4 bytes.
    // Of corosync's requests with this id, only a multicast has several parts.
    let is_multicast = || unsafe {
        count > 1
            && (*parts).iov_len >= 4
            && (*parts).iov_base.cast::<i32>().read_unaligned() == MULTICAST
    };
    if !is_multicast() {
        return send();
    }
    let sent = multicast(connection, send);
    if sent == -libc::EAGAIN as ssize_t {
        refusals::multicast_refused();
    }
    sent
}

/// Calls `send`, which multicasts on a libqb connection. With a seeded schedule, first reports a
/// race if another thread is in the middle of a multicast on the same connection.
fn multicast(connection: *mut c_void, send: impl FnOnce() -> ssize_t + Copy) -> ssize_t {
    let Some(clock) = turns::regain() else {
        return send();
    };
    if SENDING
        .iter()
        .any(|other| other.load(Relaxed) == connection)
    {
        Connection::own(clock).inspect(|own| own.tell(WaitKind::SendsConcurrently, 0));
    }
    // Enter the connection into a free entry of `SENDING` for as long as `send` runs.
    let null = std::ptr::null_mut();
    let mut slots = SENDING.iter();
    match slots.find(|slot| {
        slot.compare_exchange(null, connection, Relaxed, Relaxed)
            .is_ok()
    }) {
        Some(slot) => with_cleanup(leave, std::ptr::from_ref(slot).cast_mut().cast(), send),
        None => send(),
    }
}
