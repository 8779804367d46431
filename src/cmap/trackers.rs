//! The C functions that add and delete a tracker: a subscription to changes of a key, with its own
//! callback.
//!
//! A tracker has two ids. The daemon assigns a *number*, which the request to delete it must state.
//! The library chooses a *cookie*, which corosync returns with each event so that `service.rs` can
//! find the callback. The cookie is the tracker's handle in a table of this library, since a
//! pointer from the daemon could not be trusted. The program gets the same handle.
//!
//! `guarded`, `status` and `Session::status` run a closure with signals and cancellation blocked,
//! as each use of the table requires.

use super::calls::{KeyArg, read_key};
use super::service::Session;
use super::types::{cmap_handle_t, cmap_notify_fn_t, cmap_notify_value, cmap_track_handle_t};
use crate::corotypes::{CsError, cs_error_t};
use crate::guard::{guarded, status};
use crate::handles::{Handles, try_box};
use libc::{c_char, c_void};
use quorate_client::{cmap::TrackFlags, process};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// The trackers of all cmap connections, by the handles that `cmap_track_add` has returned.
pub(super) static TRACKERS: Handles<Tracker> = Handles::new();

pub(super) struct Tracker {
    pub(super) callback: Callback,
    /// The daemon's id for the tracker. It is 0 until the daemon has replied to `cmap_track_add`.
    number: AtomicU64,
}

/// The function and the `user_data` that the program has passed to `cmap_track_add`, with the
/// connection's handle.
#[derive(Clone, Copy)]
pub(super) struct Callback {
    pub(super) session: cmap_handle_t,
    pub(super) notify: unsafe extern "C-unwind" fn(
        cmap_handle_t,
        cmap_track_handle_t,
        i32,
        *const c_char,
        cmap_notify_value,
        cmap_notify_value,
        *mut c_void,
    ),
    pub(super) user_data: *mut c_void,
}

/// Runs in each forked child, and forgets the references into `TRACKERS` that the parent's other
/// threads held. Those threads do not exist in the child.
extern "C" fn reset_ref_counts() {
    TRACKERS.reset_ref_counts();
}

/// Requests notifications of changes of a key on this node, which cmap_dispatch() delivers.
///
/// @param key_name the key, which need not exist; with CMAP_TRACK_PREFIX a prefix, or NULL for all
/// keys
/// @param track_type the changes: bits of CMAP_TRACK_*
/// @param notify_fn the function that cmap_dispatch() calls
/// @param user_data passed to `notify_fn`
/// @param cmap_track_handle receives the tracker, on success only
///
/// @return CS_OK; CS_ERR_INVALID_PARAM: `notify_fn` or `cmap_track_handle` is NULL, or unknown
/// `track_type`; CS_ERR_NAME_TOO_LONG; CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY; CS_ERR_TIMEOUT;
/// CS_ERR_NO_MEMORY
///
/// # Safety
///
/// `key_name` must be NULL or a string, `cmap_track_handle` NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_track_add(
    handle: cmap_handle_t,
    key_name: *const c_char,
    track_type: i32,
    notify_fn: cmap_notify_fn_t,
    user_data: *mut c_void,
    cmap_track_handle: *mut cmap_track_handle_t,
) -> cs_error_t {
    let (Some(notify), false) = (notify_fn, cmap_track_handle.is_null()) else {
        return CsError::CS_ERR_INVALID_PARAM;
    };
    // SAFETY: the caller passes a `key_name` that is NULL or a string.
    let key = match unsafe { read_key(key_name, KeyArg::Optional) } {
        Ok(key) => key,
        Err(error) => return error,
    };
    let callback = Callback {
        session: handle,
        notify,
        user_data,
    };
    // The tracker is inserted before the request is sent, because events can arrive before the
    // reply is read.
    let inserted = guarded(|| {
        static HAS_FORK_HANDLER: AtomicBool = AtomicBool::new(false);
        process::run_in_children(reset_ref_counts, &HAS_FORK_HANDLER);
        TRACKERS.insert(try_box(Tracker {
            callback,
            number: AtomicU64::new(0),
        })?)
    });
    let tracker = match inserted {
        Ok(tracker) => tracker,
        Err(error) => return error,
    };
    // Subscribe with the tracker's handle as the cookie, and record the daemon's number.
    let added = Session::status(handle, |cmap| {
        let number = cmap.track_add(key, TrackFlags(track_type as u32), tracker)?;
        if let Ok(tracker) = TRACKERS.get(tracker) {
            tracker.number.store(number, Ordering::Relaxed);
        }
        // SAFETY: not NULL, and otherwise writable by this function's contract.
        unsafe { cmap_track_handle.write(tracker) };
        Ok(())
    });
    // The program has not received the handle, so remove the tracker from the table again.
    if added != CsError::CS_OK {
        status(|| TRACKERS.remove(tracker).map(drop));
    }
    added
}

/// Ends the notifications of a tracker. Queued notifications are not delivered. The tracker's own
/// callback may call this function.
///
/// @return CS_OK; CS_ERR_BAD_HANDLE: there is no such tracker or connection; CS_ERR_LIBRARY;
/// CS_ERR_TIMEOUT
#[unsafe(no_mangle)]
pub extern "C-unwind" fn cmap_track_delete(
    handle: cmap_handle_t,
    track_handle: cmap_track_handle_t,
) -> cs_error_t {
    // Look up the daemon's number. The result is `None` for a tracker of another connection.
    let number = guarded(|| {
        let tracker = TRACKERS.get(track_handle)?;
        let is_own = tracker.callback.session == handle;
        Ok(is_own.then(|| tracker.number.load(Ordering::Relaxed)))
    });
    match number {
        Ok(Some(number)) => Session::status(handle, |cmap| {
            cmap.track_delete(number)?;
            drop(TRACKERS.remove(track_handle));
            Ok(())
        }),
        Ok(None) => CsError::CS_ERR_BAD_HANDLE,
        Err(error) => error,
    }
}
