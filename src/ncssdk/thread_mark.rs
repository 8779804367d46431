//! Calls a function at the end of each marked thread, whatever ends the thread.
//!
//! libncssdk must notice the end of its own callback thread, and of the program's threads. A thread
//! can return, call `pthread_exit` or be cancelled. In each case, the C library runs the destructor
//! of every pthread key that is not NULL in that thread. A thread is therefore *marked* by giving
//! such a key a value.

use libc::{c_void, pthread_key_t};
use quorate_client::process;
use std::ptr;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};

/// A pthread key whose destructor is `on_thread_exit`. A thread's mark is its process's
/// [generation](process::generation), normally its depth in the tree of forks, so that a forked
/// child can recognize an inherited mark.
pub(super) struct ThreadMark {
    /// The pthread key plus 1, or 0 until the key is created. A forked child inherits the key.
    key: AtomicU32,
    on_thread_exit: extern "C" fn(*mut c_void),
}

impl ThreadMark {
    pub(super) const fn new(on_thread_exit: extern "C" fn(*mut c_void)) -> Self {
        Self {
            key: AtomicU32::new(0),
            on_thread_exit,
        }
    }

    /// Returns the pthread key, and creates it on first use. Returns `None` if that fails. Takes no
    /// lock, which a fork could leave locked.
    pub(super) fn key(&self) -> Option<pthread_key_t> {
        if self.key.load(SeqCst) == 0 {
            let mut key = 0;
            // SAFETY: `key` is writable. The library is never unloaded, so `on_thread_exit` stays
            // callable.
            if unsafe { libc::pthread_key_create(&mut key, Some(self.on_thread_exit)) } != 0 {
                return None;
            }
            // 0 is a valid key, so 1 is added. If another thread has stored its key first, that key
            // is used, and this one is deleted.
            let stored = self.key.compare_exchange(0, key + 1, SeqCst, SeqCst);
            if stored.is_err() {
                // SAFETY: no other thread knows this key.
                unsafe { libc::pthread_key_delete(key) };
            }
        }
        Some(self.key.load(SeqCst) - 1)
    }

    /// Marks the calling thread. Returns `None` if the process is out of memory or of pthread keys.
    pub(super) fn set(&self) -> Option<()> {
        // The value is a number in the form of a pointer. A generation is never 0, which would mean
        // "not marked".
        let generation = ptr::without_provenance(process::generation() as usize);
        // SAFETY: the key exists.
        let error = unsafe { libc::pthread_setspecific(self.key()?, generation) };
        (error == 0).then_some(())
    }

    /// Returns whether the calling thread has called `set` in this process.
    pub(super) fn is_set(&self) -> bool {
        // SAFETY: the key exists.
        let mark = self
            .key()
            .map(|key| unsafe { libc::pthread_getspecific(key) });
        mark.is_some_and(Self::is_of_this_process)
    }

    /// Returns whether `mark`, a thread's value of the pthread key, was set in this process, and
    /// not inherited through a fork.
    pub(super) fn is_of_this_process(mark: *mut c_void) -> bool {
        mark.addr() == process::generation() as usize
    }
}
