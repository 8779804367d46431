//! The SDK of one process: drives a [`Machine`](crate::Machine) with a corosync daemon.
//!
//! The SDK runs two threads:
//!
//! * the *reader* owns the connections to corosync (cpg, quorum, votequorum, cmap) and feeds the
//!   machine. It starts with a registration and ends when the last handle is deregistered or the
//!   node has left the cluster. It runs no code of the program.
//! * the *callback thread* runs the program's epoch callbacks, one at a time and in order. Nothing
//!   waits for a callback but [`Sdk::deregister`]. The thread ends with the last handle.
//!
//! # Calls are steps
//!
//! A program's thread can leave a call at any time: it exits in a signal handler, is cancelled, or
//! calls `longjmp`. Methods that may have to wait therefore return [`Step::Wait`] and are called
//! again afterwards; no lock is held between two steps. An abandoned call is cleaned up
//!
//! * by the thread's next call, because a thread waits in one call at a time;
//! * by the reader, which releases a lock or handle that has not been collected for ten seconds.
//!   The reader counts checks instead of time, so that a stopped process loses nothing.
//!
//! # What protects locks while a callback runs
//!
//! The process leaves the group as soon as corosync reports that its node has left the cluster,
//! even while a callback runs: other nodes must not wait for the program's code. Other nodes can
//! then get the process's locks before the program is notified. From that moment calls fail with
//! [`Code::NotMember`](crate::Code). Only fencing, or storage that checks the epoch, stops a write
//! that the program has begun.

mod callbacks;
mod calls;
mod configuration;
mod connections;
mod core;
mod effects;
mod reader;
mod registration;
mod reporter;
mod survey;
mod threads;

pub use callbacks::{Callback, Dispatch};
pub use calls::{Deregistration, Refused};
use quorate_ffi::{Mutex, MutexGuard, Step};

use self::core::Core;
use quorate_client::wait::Notifier;
use std::time::{Duration, Instant};

/// The SDK of one process. `C` is a pointer to a program's callback.
pub struct Sdk<C: 'static> {
    core: Mutex<Core<C>>,
    /// Counts changes of registrations, callbacks and handles.
    changed: Notifier,
    /// Counts completed calls, by request number, so that a result wakes few other callers.
    completions: [Notifier; 64],
}

/// What a call waits for before its next step.
#[derive(Clone, Copy, Debug)]
pub struct Wait {
    notifier: &'static Notifier,
    seen: u32,
    limit: Option<Duration>,
}

impl Wait {
    /// Blocks until a change or the timeout, and may wake spuriously. The thread may exit, be
    /// cancelled or call `longjmp` meanwhile.
    #[inline(always)]
    pub fn wait(self) {
        self.notifier.wait(self.seen, self.limit);
    }
}

impl<C> Sdk<C> {
    /// An SDK without handles.
    pub const fn new() -> Self {
        Self {
            core: Mutex::new(Core::new()),
            changed: Notifier::new(),
            completions: [const { Notifier::new() }; 64],
        }
    }

    fn lock_core(&self) -> MutexGuard<'_, Core<C>> {
        // A panic under the lock only fails the call that panicked, so the lock stays usable.
        self.core.lock()
    }

    fn completions(&self, request: u64) -> &Notifier {
        &self.completions[request as usize % self.completions.len()]
    }
}

impl<C> Default for Sdk<C> {
    fn default() -> Self {
        Self::new()
    }
}

/// The deadline `limit` from now; `None` if there is no limit or the clock would overflow.
fn after(limit: Option<Duration>) -> Option<Instant> {
    limit.and_then(|limit| Instant::now().checked_add(limit))
}

/// Prepares a wait for the next notification. The caller must hold the lock of [`Core`], so that no
/// change is missed.
fn wait(notifier: &'static Notifier) -> Wait {
    let (seen, limit) = (notifier.count(), None);
    Wait {
        notifier,
        seen,
        limit,
    }
}

/// Prepares a wait for the next notification or `deadline`. Returns `None` if the deadline has
/// passed.
fn wait_until(notifier: &'static Notifier, deadline: Option<Instant>) -> Option<Wait> {
    let limit = deadline.map(|deadline| deadline.saturating_duration_since(Instant::now()));
    let wait = wait(notifier);
    (limit != Some(Duration::ZERO)).then_some(Wait { limit, ..wait })
}
