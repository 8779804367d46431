//! A mutex that ThreadSanitizer recognizes when it checks the host program.
//!
//! Rust's own mutex is an atomic word, which ThreadSanitizer cannot see in an uninstrumented
//! library. The sanitizer still sees the library's `malloc`, `memcpy` and `mmap`, and would report
//! races between these calls. The sanitizer does intercept the pthreads mutex.

use std::cell::UnsafeCell;
use std::marker::PhantomData;
use std::ops::{Deref, DerefMut};

/// A value that a `pthread_mutex_t` protects. A panic does not poison the mutex.
pub struct Mutex<T> {
    /// glibc's default mutex contains no address, so it can be moved while it is unlocked.
    raw: UnsafeCell<libc::pthread_mutex_t>,
    value: UnsafeCell<T>,
}

// SAFETY: only the thread that holds the mutex can reach the value.
unsafe impl<T: Send> Sync for Mutex<T> {}

/// Gives access to the value, and unlocks the mutex when it is dropped.
pub struct MutexGuard<'a, T> {
    mutex: &'a Mutex<T>,
    /// The thread that has locked a mutex must unlock it.
    not_send: PhantomData<*mut ()>,
}

impl<T> Mutex<T> {
    /// An unlocked mutex.
    pub const fn new(value: T) -> Self {
        Self {
            raw: UnsafeCell::new(libc::PTHREAD_MUTEX_INITIALIZER),
            value: UnsafeCell::new(value),
        }
    }

    /// Waits for the mutex.
    pub fn lock(&self) -> MutexGuard<'_, T> {
        // SAFETY: the mutex is initialized. Locking a default mutex cannot fail.
        unsafe { libc::pthread_mutex_lock(self.raw.get()) };
        MutexGuard {
            mutex: self,
            not_send: PhantomData,
        }
    }
}

impl<T> Deref for MutexGuard<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        // SAFETY: this thread holds the mutex.
        unsafe { &*self.mutex.value.get() }
    }
}

impl<T> DerefMut for MutexGuard<'_, T> {
    fn deref_mut(&mut self) -> &mut T {
        // SAFETY: this thread holds the mutex, and the guard is borrowed exclusively.
        unsafe { &mut *self.mutex.value.get() }
    }
}

impl<T> Drop for MutexGuard<'_, T> {
    fn drop(&mut self) {
        // SAFETY: this thread holds the mutex.
        unsafe { libc::pthread_mutex_unlock(self.mutex.raw.get()) };
    }
}
