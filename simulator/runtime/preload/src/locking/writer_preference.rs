//! Read-write locks that prefer writers.
//!
//! In turns, a writer waits in this library, so the C library does not know of it. New readers are held back here instead.

use std::ffi::c_void;
use std::sync::atomic::Ordering::SeqCst;

use libc::c_int;

use crate::locking::locks::field;
use crate::locking::parking;
use crate::scheduling::connection::{ThreadSlot, slots};
use crate::support::cleanup::with_cleanup;

/// The fields `__cur_writer` and `__flags` of a `pthread_rwlock_t`.
const WRITER: usize = 6;
const FLAGS: usize = 12;

/// `PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP`, the only kind with which readers wait for a writer.
const PREFERS_WRITERS: c_int = 2;

/// How a thread takes a lock.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Access {
    Mutex,
    Read,
    Write,
}

impl Access {
    /// Whether a waiting writer goes first, although the C library would grant the lock.
    ///
    /// # Safety
    ///
    /// The lock is valid, and of the type for this access.
    pub(super) unsafe fn is_overtaking<L>(self, lock: *mut L) -> bool {
        self == Self::Read
            // SAFETY: by the contract.
            && unsafe { field(lock, FLAGS) == PREFERS_WRITERS && field(lock, WRITER) == 0 }
            && slots().iter().any(|slot| slot.wanted_lock.load(SeqCst) == lock.addr())
    }

    /// Calls `wait`, during which readers know of a writer.
    ///
    /// # Safety
    ///
    /// As for [`Self::is_overtaking`].
    pub(super) unsafe fn queued<L>(self, lock: *mut L, wait: impl FnOnce() -> c_int) -> c_int {
        extern "C-unwind" fn leave(lock: *mut c_void) {
            ThreadSlot::own().inspect(|slot| slot.wanted_lock.store(0, SeqCst));
            // The writer may have given up.
            parking::wake(lock.addr(), usize::MAX);
        }
        // SAFETY: by the contract.
        if self != Self::Write || unsafe { field(lock, FLAGS) } != PREFERS_WRITERS {
            return wait();
        }
        ThreadSlot::own().inspect(|slot| slot.wanted_lock.store(lock.addr(), SeqCst));
        with_cleanup(leave, lock.cast(), wait)
    }
}
