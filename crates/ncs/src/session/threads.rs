//! Joins or detaches the reader and the callback thread when they exit.
//!
//! Both threads end when the last handle is gone. The call that has removed the handle joins them,
//! so that a program which exits next is clean under a leak checker. A thread for which no call
//! waits detaches itself, because ThreadSanitizer reports threads that nobody has joined.

use std::time::Duration;

use quorate_client::process::Thread;
use quorate_ffi::MutexGuard;

use super::core::{Core, Registration};

/// The longest wait for a thread. The reader can be waiting for a frozen corosync, and the callback
/// thread runs the destructors of the program's thread-local variables.
pub(super) const WAIT_FOR_THREADS: Duration = Duration::from_millis(500);

pub(super) struct Threads {
    /// While the reader runs, it takes on the registrations that have no membership.
    pub(super) reader: Option<Thread>,
    pub(super) callbacks: Option<Thread>,
    /// The number of calls of `NCS_Deregister` that have not returned.
    pub(super) deregistrations: u32,
    /// Threads that are about to exit, and that a call will join.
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
    /// Whether no handle is left, but a library thread other than the calling thread still runs.
    pub(super) fn has_ending_thread(&self) -> bool {
        let mut running = self.threads.reader.iter().chain(&self.threads.callbacks);
        self.handles.is_empty() && running.any(|thread| !thread.is_current())
    }

    /// Keeps a thread that is about to exit if a call will join it, and otherwise detaches it.
    pub(super) fn retire(&mut self, thread: Option<Thread>) {
        let has_refusal = self
            .handles
            .values()
            .any(|handle| matches!(handle.registration, Registration::Refused(_)));
        if has_refusal || self.threads.deregistrations > 0 {
            self.threads.retired.extend(thread);
        }
    }
}

/// Frees what the removed handles have left behind: memory, and the retired threads.
pub(super) fn clean_up<C>(mut core: MutexGuard<'_, Core<C>>) {
    core.free_empty_collections();
    let retired = std::mem::take(&mut core.threads.retired);
    drop(core);
    for thread in retired {
        thread.join(WAIT_FOR_THREADS);
    }
}
