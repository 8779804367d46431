//! Joins or detaches the library's two threads when they exit: the reader, and the *callback
//! thread*, which runs the program's callbacks.
//!
//! Both threads end when the last handle (a registration by `NCS_Register`) is gone. The call that
//! has removed the handle joins them, so that a program which exits next is clean under a leak
//! checker. For this, an exiting thread *retires*: it puts itself on a list of threads to join. A
//! thread for which no call waits detaches itself, because ThreadSanitizer reports threads that
//! nobody has joined.

use std::time::Duration;

use quorate_client::process::Thread;
use quorate_ffi::MutexGuard;

use super::core::{Core, Registration};

/// How long a call such as `NCS_Deregister` waits for a thread of the library to exit. The wait
/// needs a limit, because one thread can be waiting for a frozen corosync, and the other runs the
/// destructors of the program's thread-local variables.
pub(super) const WAIT_FOR_THREADS: Duration = Duration::from_millis(500);

/// The threads that libncssdk has started, and has neither joined nor detached.
pub(super) struct Threads {
    /// The reader, if it is running. There is at most one. Before it exits, it connects again for
    /// any `NCS_Register` call that still waits.
    pub(super) reader: Option<Thread>,
    /// The callback thread, if it is running.
    pub(super) callbacks: Option<Thread>,
    /// The number of `NCS_Deregister` calls that are in progress. While there is one, an exiting
    /// thread is kept for `pthread_join` instead of being detached.
    pub(super) deregistrations: u32,
    /// The threads that have finished their work. `NCS_Deregister` or a failing `NCS_Register` will
    /// join them.
    retired: Vec<Thread>,
}

impl Threads {
    pub(super) const fn new() -> Self {
        Self {
            reader: None,
            callbacks: None,
            deregistrations: 0,
            retired: Vec::new(),
        }
    }
}

impl<C> Core<C> {
    /// Returns whether a thread of the library, other than the calling thread, is about to exit
    /// because no handle is left. `NCS_Deregister` waits for such a thread.
    pub(super) fn has_ending_thread(&self) -> bool {
        let mut running = self.threads.reader.iter().chain(&self.threads.callbacks);
        self.handles.is_empty() && running.any(|thread| !thread.is_current())
    }

    /// Keeps an exiting thread for `pthread_join` if an `NCS_Deregister` or a failed `NCS_Register`
    /// is still in progress. Otherwise detaches it.
    pub(super) fn retire(&mut self, thread: Option<Thread>) {
        let has_refusal = self
            .handles
            .values()
            .any(|handle| matches!(handle.registration, Registration::Refused(_)));
        // Otherwise `thread` is dropped, which detaches it.
        if has_refusal || self.threads.deregistrations > 0 {
            self.threads.retired.extend(thread);
        }
    }
}

/// Joins the retired threads and frees unused memory, so that a leak checker finds nothing after
/// the last deregistration. Unlocks `core`.
pub(super) fn clean_up<C>(mut core: MutexGuard<'_, Core<C>>) {
    core.free_empty_collections();
    let retired = std::mem::take(&mut core.threads.retired);
    // An exiting thread may still need the mutex.
    drop(core);
    for thread in retired {
        thread.join(WAIT_FOR_THREADS);
    }
}
