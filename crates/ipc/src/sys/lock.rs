//! A mutex and the data that it protects, in memory that a process shares with its forked children.
//!
//! Any of these processes can be killed or stopped while it holds the mutex. So locking reports a
//! holder that has died, whose changes the caller must repair, and gives up on a holder that takes
//! too long.

use crate::error::Error;
use std::alloc::{Layout, alloc_zeroed};
use std::marker::PhantomData;
use std::mem::MaybeUninit;
use std::ptr::NonNull;
use std::sync::atomic::{AtomicUsize, Ordering};
use zerocopy::FromZeros;

/// The longest wait for the lock. The wait is limited because signals are blocked meanwhile. The
/// lock is held for microseconds, unless its holder is stopped.
const LOCK_TIMEOUT_NS: libc::c_long = 100_000_000;

/// A value and `len` bytes, protected by a lock, in memory that is shared with forked children.
///
/// The lock is a robust mutex, because its holder may be killed. Clones refer to the same memory.
/// `Arc` is not used, because it aborts the program if its allocation fails.
#[derive(Debug)]
pub(crate) struct ForkShared<T> {
    block: NonNull<Block<T>>,
    /// The length in bytes of the buffer that follows the `Block`.
    len: usize,
    /// A reference count: the number of other clones in this process. Points into a leaked box.
    clones: NonNull<AtomicUsize>,
}

/// The mutex and the value that it protects, at the start of the shared mapping.
#[repr(C)]
struct Block<T> {
    lock: libc::pthread_mutex_t,
    value: T,
}

// SAFETY: the memory belongs to the process, not to a thread, and only shared references to the
// value exist.
unsafe impl<T: Send + Sync> Send for ForkShared<T> {}
// SAFETY: the value is `Sync`, and the bytes after it are accessed only under the lock.
unsafe impl<T: Send + Sync> Sync for ForkShared<T> {}

/// Holds the lock of a [`ForkShared`] until it is dropped, and gives access to the protected data.
pub(crate) struct Locked<'a, T> {
    shared: &'a ForkShared<T>,
    /// Keeps this guard from being sent to another thread, because a mutex must be unlocked by the
    /// thread that locked it.
    not_send: PhantomData<*mut ()>,
}

pub(crate) enum LockResult<'a, T> {
    /// The caller holds the lock, and the previous holder has released it normally.
    Taken(Locked<'a, T>),
    /// The caller now holds the lock, but the previous holder never released it, and may have left
    /// the data half changed. That holder was killed, or a signal handler has left by `longjmp`.
    /// The latter is possible only where a sandbox forbids blocking signals.
    Abandoned(Locked<'a, T>),
    /// Another thread or process still holds the lock after [`LOCK_TIMEOUT_NS`].
    Busy,
}

impl<T: FromZeros + Sync> ForkShared<T> {
    /// Creates a zeroed value, followed by `len` zeroed bytes.
    pub(crate) fn new(len: usize) -> Result<Self, Error> {
        // SAFETY: the layout is that of a box and not empty, and zeros are a valid counter.
        let clones = unsafe {
            let memory = NonNull::new(alloc_zeroed(Layout::new::<AtomicUsize>()));
            Box::from_raw(memory.ok_or(Error::NoMemory)?.cast().as_ptr())
        };
        let block = map_shared_zeros(Self::size(len))?.cast();
        let clones = NonNull::from(Box::leak(clones));
        let shared = Self { block, len, clones };
        let mut attributes = MaybeUninit::uninit();
        let attributes = attributes.as_mut_ptr();
        // SAFETY: the attributes are initialized first, and the mutex is memory of this mapping.
        // Each function fails only for values that pthreads does not define.
        unsafe {
            libc::pthread_mutexattr_init(attributes);
            libc::pthread_mutexattr_settype(attributes, libc::PTHREAD_MUTEX_ERRORCHECK);
            libc::pthread_mutexattr_setpshared(attributes, libc::PTHREAD_PROCESS_SHARED);
            libc::pthread_mutexattr_setrobust(attributes, libc::PTHREAD_MUTEX_ROBUST);
            libc::pthread_mutex_init(shared.mutex(), attributes);
            libc::pthread_mutexattr_destroy(attributes);
        }
        Ok(shared)
    }

    /// Returns the value without taking the lock. Use this only for fields that may be accessed
    /// without the lock.
    #[inline(always)]
    pub(crate) fn get(&self) -> &T {
        // SAFETY: the mapping lives as long as `self`, zeros are a valid `T`, and there is no
        // exclusive reference to the value.
        unsafe { &(*self.block.as_ptr()).value }
    }

    /// Takes the lock, and waits for it at most for [`LOCK_TIMEOUT_NS`].
    #[inline(always)]
    pub(crate) fn lock(&self) -> LockResult<'_, T> {
        // SAFETY: the mutex was initialized by `new`.
        match unsafe { libc::pthread_mutex_trylock(self.mutex()) } {
            0 => LockResult::Taken(self.locked()),
            libc::EBUSY => self.wait(),
            error => self.after_error(error),
        }
    }

    #[cold]
    fn wait(&self) -> LockResult<'_, T> {
        let mut end = libc::timespec {
            tv_sec: 0,
            tv_nsec: 0,
        };
        // SAFETY: `end` is writable, and the mutex was initialized by `new`.
        let error = unsafe {
            libc::clock_gettime(libc::CLOCK_REALTIME, &mut end);
            end.tv_nsec += LOCK_TIMEOUT_NS;
            if end.tv_nsec >= 1_000_000_000 {
                end.tv_nsec -= 1_000_000_000;
                end.tv_sec += 1;
            }
            libc::pthread_mutex_timedlock(self.mutex(), &end)
        };
        match error {
            0 => LockResult::Taken(self.locked()),
            error => self.after_error(error),
        }
    }

    /// Converts an error from locking the robust mutex to a result. `EOWNERDEAD` and `EDEADLK` mean
    /// that the caller now holds a lock that was abandoned. Every other error counts as busy.
    #[cold]
    fn after_error(&self, error: libc::c_int) -> LockResult<'_, T> {
        match error {
            libc::EOWNERDEAD => {
                // SAFETY: this thread holds the mutex.
                unsafe { libc::pthread_mutex_consistent(self.mutex()) };
                LockResult::Abandoned(self.locked())
            }
            // This thread already holds the mutex, so it has left an earlier call by `longjmp`.
            libc::EDEADLK => LockResult::Abandoned(self.locked()),
            _ => LockResult::Busy,
        }
    }
}

impl<T> ForkShared<T> {
    fn size(len: usize) -> usize {
        size_of::<Block<T>>() + len
    }

    fn mutex(&self) -> *mut libc::pthread_mutex_t {
        // SAFETY: the field is inside the mapping.
        unsafe { &raw mut (*self.block.as_ptr()).lock }
    }

    fn clones(&self) -> &AtomicUsize {
        // SAFETY: only the last clone frees the counter.
        unsafe { self.clones.as_ref() }
    }

    fn locked(&self) -> Locked<'_, T> {
        Locked {
            shared: self,
            not_send: PhantomData,
        }
    }
}

impl<T> Clone for ForkShared<T> {
    fn clone(&self) -> Self {
        self.clones().fetch_add(1, Ordering::Relaxed);
        Self { ..*self }
    }
}

impl<T> Drop for ForkShared<T> {
    fn drop(&mut self) {
        // The counter has only the other clones, so the last one finds 0.
        if self.clones().fetch_sub(1, Ordering::AcqRel) > 0 {
            return;
        }
        // SAFETY: the counter came from a box, and this was its last user.
        drop(unsafe { Box::from_raw(self.clones.as_ptr()) });
        // SAFETY: the range was mapped by `new`, and no reference outlives `self`.
        unsafe { libc::munmap(self.block.as_ptr().cast(), Self::size(self.len)) };
    }
}

impl<T> Locked<'_, T> {
    /// Returns the protected value, and the buffer that follows the value in the shared memory.
    pub(crate) fn with_bytes(&mut self) -> (&T, &mut [u8]) {
        let block = self.shared.block.as_ptr();
        // SAFETY: the mapping has `len` bytes after the value, and this thread holds the lock.
        let bytes = unsafe { std::slice::from_raw_parts_mut(block.add(1).cast(), self.shared.len) };
        (self, bytes)
    }
}

impl<T> std::ops::Deref for Locked<'_, T> {
    type Target = T;
    #[inline(always)]
    fn deref(&self) -> &T {
        // SAFETY: the mapping outlives this guard, zeros are a valid `T`, and there is no exclusive
        // reference to the value.
        unsafe { &(*self.shared.block.as_ptr()).value }
    }
}

impl<T> Drop for Locked<'_, T> {
    #[inline(always)]
    fn drop(&mut self) {
        // SAFETY: this thread holds the mutex.
        unsafe { libc::pthread_mutex_unlock(self.shared.mutex()) };
    }
}

/// Maps `len` bytes of zeros that the process shares with its forked children.
pub(super) fn map_shared_zeros(len: usize) -> Result<NonNull<libc::c_void>, Error> {
    let access = libc::PROT_READ | libc::PROT_WRITE;
    let flags = libc::MAP_SHARED | libc::MAP_ANONYMOUS;
    // SAFETY: a new mapping at an address of the kernel's choice touches no existing memory.
    let start = unsafe { libc::mmap(std::ptr::null_mut(), len, access, flags, -1, 0) };
    if start == libc::MAP_FAILED {
        return Err(Error::last_os("mmap"));
    }
    NonNull::new(start).ok_or(Error::NoMemory)
}

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;
    use std::sync::atomic::AtomicU32;

    fn add(shared: &ForkShared<AtomicU32>) -> bool {
        let (LockResult::Taken(value) | LockResult::Abandoned(value)) = shared.lock() else {
            return false;
        };
        let seen = value.load(Ordering::Relaxed);
        std::thread::yield_now();
        value.store(seen + 1, Ordering::Relaxed);
        true
    }

    #[test]
    fn threads_and_forked_children_exclude_each_other() {
        const ROUNDS: u32 = 1000;
        let shared = ForkShared::<AtomicU32>::new(0).unwrap();
        let rounds = || (0..ROUNDS).for_each(|_| while !add(&shared) {});
        std::thread::scope(|scope| {
            scope.spawn(rounds);
            scope.spawn(|| {
                crate::sys::tests::in_child(|| {
                    rounds();
                    0
                })
            });
            rounds();
        });
        assert_eq!(shared.get().load(Ordering::Relaxed), 3 * ROUNDS);
    }

    #[test]
    fn clone_keeps_memory_after_original_is_dropped() {
        let original = ForkShared::<AtomicU32>::new(0).unwrap();
        let clone = original.clone();
        assert!(add(&original));
        drop(original);
        assert_eq!(clone.get().load(Ordering::Relaxed), 1);
    }

    #[test]
    fn lock_of_dead_process_is_abandoned() {
        let shared = ForkShared::<AtomicU32>::new(4).unwrap();
        crate::sys::tests::in_child(|| {
            std::mem::forget(shared.lock());
            0
        });
        assert!(matches!(shared.lock(), LockResult::Abandoned(_)));
        assert!(matches!(shared.lock(), LockResult::Taken(_)));
    }
}
