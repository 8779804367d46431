//! Preserves the behaviour of read-write locks that prefer writers.
//!
//! Such a lock holds back new readers while a writer is waiting. With a seeded schedule, the writer
//! waits in this library, so the C library does not know of it. This module therefore holds back
//! the new readers.

use std::ffi::c_void;
use std::sync::atomic::Ordering::SeqCst;

use libc::c_int;

use crate::locking::locks::field;
use crate::locking::parking;
use crate::scheduling::connection::{ThreadSlot, slots};
use crate::support::cleanup::with_cleanup;

/// The index of `__cur_writer` among the `int` fields of glibc's `pthread_rwlock_t`. The field has
/// the id of the thread that holds the lock for writing, or 0.
const WRITER: usize = 6;
/// The index of `__flags` among the `int` fields of glibc's `pthread_rwlock_t`. The field says
/// whether the lock prefers readers or writers.
const FLAGS: usize = 12;

/// `PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP`, the only kind of lock whose readers wait for a
/// waiting writer.
const PREFERS_WRITERS: c_int = 2;

/// What a thread wants to lock: a mutex, or a read-write lock for reading or for writing.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Access {
    Mutex,
    Read,
    Write,
}

impl Access {
    /// Returns whether this is a read of `lock` that must be held back, because the lock prefers
    /// writers and a writer is waiting.
    ///
    /// # Safety
    ///
    /// `lock` must point to a valid lock of the type for this access.
    pub(super) unsafe fn is_overtaking<L>(self, lock: *mut L) -> bool {
        self == Self::Read
            // SAFETY: the access is a read, so the caller has passed a valid `pthread_rwlock_t`.
            && unsafe { field(lock, FLAGS) == PREFERS_WRITERS && field(lock, WRITER) == 0 }
            && slots().iter().any(|slot| slot.wanted_lock.load(SeqCst) == lock.addr())
    }

    /// Calls `wait`, which waits for `lock`. If the thread wants to write and the lock prefers
    /// writers, new readers are held back meanwhile.
    ///
    /// # Safety
    ///
    /// `lock` must point to a valid lock of the type for this access.
    pub(super) unsafe fn queued<L>(self, lock: *mut L, wait: impl FnOnce() -> c_int) -> c_int {
        extern "C-unwind" fn leave(lock: *mut c_void) {
            ThreadSlot::own().inspect(|slot| slot.wanted_lock.store(0, SeqCst));
            // The writer may have given up, in which case no unlock would wake the readers.
            parking::wake(lock.addr(), usize::MAX);
        }
        // SAFETY: the field is read only for a write, for which the caller has passed a valid
        // `pthread_rwlock_t`.
        if self != Self::Write || unsafe { field(lock, FLAGS) } != PREFERS_WRITERS {
            return wait();
        }
        ThreadSlot::own().inspect(|slot| slot.wanted_lock.store(lock.addr(), SeqCst));
        with_cleanup(leave, lock.cast(), wait)
    }
}
