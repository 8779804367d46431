//! Condition variables that processes share.
//!
//! Another process cannot wake a [parked](super::parking) thread, and the variable has no room for a word of ours. But its first
//! field counts the waits that have begun. So a signal first makes a wait that times out at once, and our waiters watch that count.
//! A signal thus wakes all of them, which POSIX permits.

use std::mem::MaybeUninit;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};

use libc::pthread_cond_t;

use crate::locking::condvar::{pthread_cond_signal, pthread_cond_timedwait};
use crate::locking::locks::{field, pthread_mutex_lock, pthread_mutex_unlock};
use crate::support::cleanup::{cancellable, without_cancellation};
use crate::support::errno::{errno, keeping_errno};
use crate::support::kernel::direct;
use crate::time::clock::timespec_of;

/// A valid condition variable that is shared.
#[derive(Clone, Copy)]
pub(super) struct SharedCondition(*mut pthread_cond_t);

/// The field whose lowest bit says that a variable is shared. Its position depends on the release of the C library.
fn flags_field() -> Option<usize> {
    static KNOWN: AtomicUsize = AtomicUsize::new(0);

    if let known @ 1.. = KNOWN.load(Ordering::Relaxed) {
        return Some(known);
    }
    let mut attributes = MaybeUninit::uninit();
    let mut example = libc::PTHREAD_COND_INITIALIZER;
    // SAFETY: local variables, each initialized before its use.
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
    /// `None` if the variable is private.
    ///
    /// # Safety
    ///
    /// The variable stays mapped while the result is used.
    pub(super) unsafe fn of(condition: *mut pthread_cond_t) -> Option<Self> {
        // SAFETY: by the contract.
        (unsafe { field(condition, flags_field()?) } & 1 != 0).then_some(Self(condition))
    }

    /// The lower half of the count.
    fn word(self) -> *mut u32 {
        self.0
            .cast::<u32>()
            .wrapping_add(cfg!(target_endian = "big").into())
    }

    pub(super) fn count(self) -> u32 {
        // SAFETY: an aligned part of the variable, which the C library changes atomically.
        unsafe { AtomicU32::from_ptr(self.word()) }.load(Ordering::SeqCst)
    }

    /// The count at the beginning of a wait. It is not 0, so a waiter also notices a signal after which the variable was cleared.
    pub(super) fn first_count(self) -> u32 {
        if self.count() == 0 {
            self.notify();
        }
        self.count()
    }

    /// Waits until the count is another one, for at most this many real nanoseconds. Returns false after the timeout.
    pub(super) fn wait(self, count: u32, timeout: u64) -> bool {
        let timeout = timespec_of(timeout);
        // SAFETY: the kernel only reads both.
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

    /// Changes the count, and wakes those who wait for that.
    pub(super) fn notify(self) {
        let mut mutex = libc::PTHREAD_MUTEX_INITIALIZER;
        // SAFETY: both objects are valid, and the C library does not bind a variable to one mutex.
        let notify = || unsafe {
            pthread_mutex_lock::original()?(&mut mutex);
            let has_taken_signal =
                pthread_cond_timedwait::original()?(self.0, &mut mutex, &timespec_of(0)) == 0;
            pthread_mutex_unlock::original()?(&mut mutex);
            if has_taken_signal {
                pthread_cond_signal::original()?(self.0);
            }
            Some(direct!(SYS_futex(self.word(), libc::FUTEX_WAKE, i32::MAX)))
        };
        keeping_errno(|| without_cancellation(notify));
    }
}
