//! Signals condition variables that are shared between processes.
//!
//! Another process cannot wake a thread that is [parked](super::parking) in this library, and a
//! condition variable has no room for a word of ours. But the variable's first field counts the
//! waits that have begun in the C library. So the interposed signal first makes a wait that times
//! out at once, which changes the count, and this library's waiters watch the count. A signal thus
//! wakes all of these waiters, which POSIX permits.

use std::mem::MaybeUninit;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};

use libc::pthread_cond_t;

use crate::locking::condvar::{pthread_cond_signal, pthread_cond_timedwait};
use crate::locking::locks::{field, pthread_mutex_lock, pthread_mutex_unlock};
use crate::support::cleanup::{cancellable, without_cancellation};
use crate::support::errno::{errno, keeping_errno};
use crate::support::kernel::direct;
use crate::time::clock::timespec_of;

/// A pointer to a valid condition variable that has the attribute `PTHREAD_PROCESS_SHARED`.
#[derive(Clone, Copy)]
pub(super) struct SharedCondition(*mut pthread_cond_t);

/// Returns the index of the `int` in a `pthread_cond_t` whose lowest bit marks the variable as
/// shared. The index depends on the release of the C library, so it is found by initializing an
/// example.
fn flags_field() -> Option<usize> {
    static KNOWN: AtomicUsize = AtomicUsize::new(0);

    // 0 means that the index has not been found yet.
    if let known @ 1.. = KNOWN.load(Ordering::Relaxed) {
        return Some(known);
    }
    let mut attributes = MaybeUninit::uninit();
    let mut example = libc::PTHREAD_COND_INITIALIZER;
    // SAFETY: all pointers are to local variables, each initialized before its use, and the indexes
    // stay within `example`.
    let found = unsafe {
        libc::pthread_condattr_init(attributes.as_mut_ptr());
        libc::pthread_condattr_setpshared(attributes.as_mut_ptr(), libc::PTHREAD_PROCESS_SHARED);
        libc::pthread_cond_init(&mut example, attributes.as_ptr());
        (0..size_of::<pthread_cond_t>() / 4).find(|index| field(&raw mut example, *index) == 1)?
    };
    KNOWN.store(found, Ordering::Relaxed);
    Some(found)
}

impl SharedCondition {
    /// Wraps a condition variable if it is shared between processes, and otherwise returns `None`.
    ///
    /// # Safety
    ///
    /// `condition` must be valid, and stay mapped while the result is used.
    pub(super) unsafe fn of(condition: *mut pthread_cond_t) -> Option<Self> {
        // SAFETY: the caller passes a valid variable, and `flags_field` returns an index within it.
        (unsafe { field(condition, flags_field()?) } & 1 != 0).then_some(Self(condition))
    }

    /// Returns the address of the lower half of glibc's 64-bit count of waits, which this library
    /// uses as a futex.
    fn word(self) -> *mut u32 {
        self.0
            .cast::<u32>()
            .wrapping_add(cfg!(target_endian = "big").into())
    }

    /// Returns the lower 32 bits of glibc's count of waits. A new value tells a waiter to wake up.
    pub(super) fn count(self) -> u32 {
        // SAFETY: the word is an aligned part of the mapped variable, and the C library changes it
        // atomically.
        unsafe { AtomicU32::from_ptr(self.word()) }.load(Ordering::SeqCst)
    }

    /// Returns the count for a new waiter to remember. The count is first made nonzero, so that the
    /// waiter also notices a signal after which the program has zeroed the variable.
    pub(super) fn first_count(self) -> u32 {
        if self.count() == 0 {
            self.notify();
        }
        self.count()
    }

    /// Blocks until a signal changes the count from `count`, for at most `timeout` real
    /// nanoseconds. Returns false after the timeout.
    pub(super) fn wait(self, count: u32, timeout: u64) -> bool {
        let timeout = timespec_of(timeout);
        // SAFETY: the kernel only reads the word and the local `timeout`.
        let wait = || unsafe {
            direct!(SYS_futex(
                self.word(),
                libc::FUTEX_WAIT,
                count,
                &raw const timeout
            ))
        };
        cancellable(wait) == 0 || errno() != libc::ETIMEDOUT
    }

    /// Changes the count by a `pthread_cond_timedwait` that times out at once, and so wakes all
    /// threads, in any process, that wait for the variable through this library.
    pub(super) fn notify(self) {
        let mut mutex = libc::PTHREAD_MUTEX_INITIALIZER;
        // SAFETY: the variable and the local mutex are valid, and the C library does not bind a
        // variable to one mutex.
        let notify = || unsafe {
            pthread_mutex_lock::original()?(&mut mutex);
            let has_taken_signal =
                pthread_cond_timedwait::original()?(self.0, &mut mutex, &timespec_of(0)) == 0;
            pthread_mutex_unlock::original()?(&mut mutex);
            // The dummy wait has consumed a signal that was meant for a real waiter, so pass it on.
            if has_taken_signal {
                pthread_cond_signal::original()?(self.0);
            }
            Some(direct!(SYS_futex(self.word(), libc::FUTEX_WAKE, i32::MAX)))
        };
        keeping_errno(|| without_cancellation(notify));
    }
}
