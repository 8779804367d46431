//! Connects a program's calls and a corosync daemon to a [`Machine`](crate::Machine), the state
//! machine of the lock protocol.
//!
//! # Terms
//!
//! * The *SDK* is Novell's cluster API, which offers cluster-wide locks and membership callbacks.
//! * A *handle* stands for one registration by `NCS_Register`, and owns the locks taken with it.
//! * An *epoch callback* is a call of the function that the program has passed to `NCS_Register`.
//!   It reports a *view*: the cluster's nodes, the master and the *epoch*, which counts changes of
//!   the nodes.
//! * The *group* is the CPG group of all processes that use the SDK.
//! * A *membership* is one stay of this process in the group, with its own connections and machine.
//!
//! # Threads
//!
//! The SDK runs two threads:
//!
//! * the *reader* owns the connections to corosync (cpg, quorum, votequorum, cmap) and feeds the
//!   machine. It starts with a registration and ends when the last handle is deregistered or the
//!   node has left the cluster. It runs no code of the program.
//! * the *callback thread* runs the program's epoch callbacks, one at a time and in order. Only
//!   [`Sdk::deregister`] and `Sdk::dispatch_by_program` wait for a callback. The thread ends with
//!   the last handle.
//!
//! # Calls are steps
//!
//! A program's thread can leave a call at any time: it exits in a signal handler, is cancelled, or
//! calls `longjmp`. Methods that may have to wait therefore return [`Step::Wait`] and are called
//! again afterwards. Each such invocation is a *step*, and no mutex is held between two steps. The
//! last step *collects* the result. A call whose thread never returns is *abandoned*, and is
//! cleaned up
//!
//! * by the thread's next call of the same kind (a registration or a lock call), because a thread
//!   waits in one call at a time;
//! * by the reader, which releases a lock or handle that has not been collected for ten seconds.
//!   The reader counts checks instead of time, so that a stopped process loses nothing.
//!
//! # What protects locks while a callback runs
//!
//! The process leaves the group as soon as corosync reports that its node has left the cluster,
//! even while a callback runs: other nodes must not wait for the program's code. Other nodes can
//! then get the process's locks before the program is notified. From that moment calls fail with
//! [`Code::NotMember`](crate::Code). Only fencing, or storage that checks a token, stops a write
//! that the program has begun.

mod callbacks;
mod calls;
pub(crate) mod configuration;
pub(crate) mod connections;
mod core;
mod effects;
mod key_watch;
mod reader;
mod receipts;
mod registration;
mod reporter;
pub(crate) mod survey;
mod threads;
mod token_watch;
pub(crate) mod voting;

pub use callbacks::{Callback, Dispatch};
pub use calls::{Deregistration, Refused};
use quorate_ffi::{Mutex, MutexGuard, Step};

use self::core::Core;
use quorate_client::wait::Notifier;
use std::time::{Duration, Instant};

/// The process-wide state behind the C functions of libncssdk: the program's registrations, its
/// pending lock calls, and the connections to corosync. `C` is a pointer to a program's callback
/// function.
pub struct Sdk<C: 'static> {
    core: Mutex<Core<C>>,
    /// Threads wait here for a registration's result, for a callback to be queued or to return, and
    /// for the library's threads to exit.
    changed: Notifier,
    /// Lock and unlock calls wait here for their results. A call uses the entry at its request
    /// number modulo 64, so that a result wakes few other callers.
    completions: [Notifier; 64],
}

/// A prepared wait on a futex, which the caller performs between two steps, without holding a
/// mutex.
#[derive(Clone, Copy, Debug)]
pub struct Wait {
    notifier: &'static Notifier,
    /// The futex's value when this `Wait` was created. Each signal increments the futex, so the
    /// wait misses no signal.
    seen: u32,
    limit: Option<Duration>,
}

impl Wait {
    /// Blocks until another thread signals the futex or the timeout expires, and may wake
    /// spuriously. The thread may exit, be cancelled or call `longjmp` meanwhile.
    #[inline(always)]
    pub fn wait(self) {
        self.notifier.wait(self.seen, self.limit);
    }
}

impl<C> Sdk<C> {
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

    /// Returns the futex on which the call with the number `request` waits. Several calls may share
    /// a futex.
    fn completions(&self, request: u64) -> &Notifier {
        &self.completions[request as usize % self.completions.len()]
    }
}

impl<C> Default for Sdk<C> {
    fn default() -> Self {
        Self::new()
    }
}

/// Returns the deadline that is `limit` from now, or `None` if there is no limit or the clock would
/// overflow.
fn after(limit: Option<Duration>) -> Option<Instant> {
    limit.and_then(|limit| Instant::now().checked_add(limit))
}

/// Returns a `Wait` for the next signal of `notifier`. The caller must hold the mutex of [`Core`],
/// so that no change is missed between its test of the state and this call.
fn wait(notifier: &'static Notifier) -> Wait {
    let (seen, limit) = (notifier.count(), None);
    Wait {
        notifier,
        seen,
        limit,
    }
}

/// Like `wait`, but the `Wait` ends at `deadline`. Returns `None` if the deadline has passed.
fn wait_until(notifier: &'static Notifier, deadline: Option<Instant>) -> Option<Wait> {
    let limit = deadline.map(|deadline| deadline.saturating_duration_since(Instant::now()));
    let wait = wait(notifier);
    (limit != Some(Duration::ZERO)).then_some(Wait { limit, ..wait })
}
