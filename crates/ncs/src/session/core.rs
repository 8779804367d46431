//! The state that all threads share, under one mutex.
//!
//! A *handle* is the number that `NCS_Register` gives the program. It stands for one callback
//! function, and owns the locks that are taken with it. A *call* is a lock or unlock operation in
//! progress. Its thread *collects* the result by removing the call from this state.
//!
//! A handle belongs to one membership for good. When that ends, the handle's lock calls fail with
//! `NCS_NOT_MEMBER`, even if the process joins again for a newer handle: its locks are gone, and
//! the program must register anew.

use super::callbacks::Dispatch;
use super::connections::Connections;
use super::receipts::Receipts;
use super::reporter::Reporter;
use super::threads::Threads;
use crate::types::Key;
use crate::{Code, Machine, View};
use quorate_client::Options;
use quorate_client::wait::Wakeup;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The mutable state of libncssdk in this process. `C` is a pointer to a program's callback.
pub(super) struct Core<C> {
    /// `None` while the process is outside the group.
    pub(super) membership: Option<Membership>,
    pub(super) threads: Threads,
    /// All registrations by handle, including those for which `NCS_Register` has not yet returned.
    pub(super) handles: BTreeMap<u32, Handle<C>>,
    last_handle: Option<u32>,
    last_membership: u64,
    /// The calls that have not yet returned to the program, by request number.
    pub(super) calls: BTreeMap<u64, Call>,
    last_request: u64,
    /// The callbacks that no thread has taken yet, oldest first.
    pub(super) due: VecDeque<DueCallback>,
    /// While the callback thread runs a callback: the thread's `pthread_t`, and the callback's
    /// handle.
    pub(super) running: Option<(usize, u32)>,
    /// Which thread is to run the callbacks of handles that are registered from now on.
    pub(super) default_dispatch: Dispatch,
    /// The eventfd that is readable while a callback waits for `ncs_dispatch`. `None` until the
    /// program asks for it.
    pub(super) ready_fd: Option<Arc<Wakeup>>,
    /// Whether `ready_fd` is now readable.
    is_ready: bool,
    /// The address and timeout for the next membership. `NCS_Register` leaves them here if the
    /// reader already runs, but has no membership that the new registration can share.
    pub(super) next_options: Option<Options>,
    pub(super) reporter: Reporter,
}

/// The connections and the machine of one stay in the group.
pub(super) struct Membership {
    /// A serial number, which reveals the handles of earlier memberships.
    pub(super) id: u64,
    pub(super) node: u32,
    pub(super) machine: Machine,
    pub(super) connections: Arc<Connections>,
    /// The messages that are still to be sent, oldest first. They stay here while corosync has no
    /// room for them.
    pub(super) outbox: VecDeque<Vec<u8>>,
    /// Whether corosync's flow control has refused a message of `outbox`. Only the reader then
    /// tries to send again. Other threads just append their messages.
    pub(super) is_backlogged: bool,
    pub(super) receipts: Receipts,
    /// Whether this process is about to leave the group. A new `NCS_Register` must then wait for
    /// the next membership.
    pub(super) is_closing: bool,
}

/// One registration that the program has made with `NCS_Register`.
pub(super) struct Handle<C> {
    /// The `id` of the handle's membership, or `None` while the registration waits for one.
    pub(super) membership: Option<u64>,
    /// The id of the node on which the handle was registered, or 0 before that. The id is kept
    /// after the node has left the cluster.
    pub(super) node: u32,
    pub(super) callback: C,
    pub(super) registration: Registration,
    pub(super) dispatch: Dispatch,
    /// Whether the program has been told, or will be told by a due callback, that this node has
    /// left the cluster (`Members == 0`). This keeps it from being told twice.
    pub(super) has_left_cluster: bool,
    /// The thread that has called `NCS_Register`. It matters only until that call returns.
    pub(super) caller: CallingThread,
}

/// How far a call of `NCS_Register` has got.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Registration {
    /// The group has yet to admit this process.
    Requested,
    /// The calling thread has yet to collect this error.
    Refused(Code),
    /// The registration has succeeded, but `NCS_Register` has not yet given the handle to the
    /// program. No callback of the handle may run before that.
    Accepted,
    /// The program has received the handle, and may use it.
    Registered,
}

/// A thread of the program that waits in `NCS_Register` or in a lock call, and that may never
/// collect the result, for example after a `longjmp`.
pub(super) struct CallingThread {
    /// The thread's `pthread_t`.
    pub(super) thread: usize,
    /// When the call fails if the group has not answered it. `None` means that the thread waits for
    /// ever.
    pub(super) deadline: Option<Instant>,
    /// The number of the reader's checks that have found the result uncollected. Above
    /// `MAX_CHECKS`, the call counts as abandoned, and the reader releases the handle or lock that
    /// it has won.
    pub(super) missed_checks: u32,
}

#[derive(Clone, Copy)]
pub(super) struct DueCallback {
    pub(super) handle: u32,
    pub(super) view: View,
}

pub(super) struct Call {
    pub(super) handle: u32,
    pub(super) key: Key,
    /// True for a call that takes the lock, false for one that releases it.
    pub(super) acquires: bool,
    /// Once the call has completed: its result code, and with `NCS_TRYLOCK_HELD` the bit of the
    /// node that holds the lock.
    pub(super) result: Option<(Code, u32)>,
    /// Whether the group has queued the request behind the lock's holder. Until then, the call
    /// waits for corosync to deliver the request. From then on, it waits for the holder.
    pub(super) is_queued: bool,
    /// For `ncs_timed_lock`, when the call began and how long it may wait for the lock.
    pub(super) limit: Option<(Instant, Duration)>,
    pub(super) caller: CallingThread,
}

impl<C> Core<C> {
    pub(super) const fn new() -> Self {
        Self {
            membership: None,
            threads: Threads::new(),
            handles: BTreeMap::new(),
            last_handle: None,
            last_membership: 0,
            calls: BTreeMap::new(),
            last_request: 0,
            due: VecDeque::new(),
            running: None,
            default_dispatch: Dispatch::Library,
            ready_fd: None,
            is_ready: false,
            next_options: None,
            reporter: Reporter::SILENT,
        }
    }

    /// Returns a handle that is neither 0 nor in use. It repeats only after four billion
    /// registrations, so that a stale handle is detected.
    pub(super) fn new_handle(&mut self) -> u32 {
        // Starts at random, so that a handle of another process is unlikely to be valid here.
        let random = || u32::from_ne_bytes(quorate_client::process::random());
        let mut handle = self.last_handle.unwrap_or_else(random);
        loop {
            handle = handle.wrapping_add(1);
            if handle != 0 && !self.handles.contains_key(&handle) {
                self.last_handle = Some(handle);
                return handle;
            }
        }
    }

    pub(super) fn new_membership(&mut self) -> u64 {
        self.last_membership += 1;
        self.last_membership
    }

    pub(super) fn new_request(&mut self) -> u64 {
        self.last_request += 1;
        self.last_request
    }

    /// Looks up a handle that `NCS_Register` has returned to the program.
    pub(super) fn registered(&self, handle: u32) -> Result<&Handle<C>, Code> {
        self.handles
            .get(&handle)
            .filter(|found| found.registration == Registration::Registered)
            .ok_or(Code::BadHandle)
    }

    /// Returns the membership to which `handle` belongs. Fails with [`Code::NotMember`] if that
    /// membership has ended, even if the process has joined again.
    pub(super) fn membership_of(&self, handle: u32) -> Result<&Membership, Code> {
        let id = self.registered(handle)?.membership;
        self.membership
            .as_ref()
            .filter(|membership| Some(membership.id) == id)
            .ok_or(Code::NotMember)
    }

    pub(super) fn wake_reader(&self) {
        if let Some(membership) = &self.membership {
            membership.connections.wakeup.wake();
        }
    }

    /// Whether corosync may drop a message. A simulated one never does, and a timer for that would
    /// hide from it that a program waits for ever.
    pub(super) fn may_lose_messages(&self) -> bool {
        !self.reporter.is_simulated()
    }

    /// Frees the memory that the empty maps and the callback queue still keep, once no registration
    /// and no call is left.
    pub(super) fn free_empty_collections(&mut self) {
        if self.handles.is_empty() && self.calls.is_empty() {
            self.handles = BTreeMap::new();
            self.calls = BTreeMap::new();
            self.due = VecDeque::new();
        }
    }

    /// Makes `ready_fd` readable if `ncs_dispatch` has a callback to run, and clears it otherwise.
    /// Call this after every change to the due callbacks or their handles.
    pub(super) fn update_ready_fd(&mut self) {
        let Some(fd) = &self.ready_fd else { return };
        let is_due = self.due.iter().any(|due| {
            let handle = self.handles.get(&due.handle);
            handle.is_some_and(|handle| handle.may_run(Dispatch::Program))
        });
        if is_due != self.is_ready {
            self.is_ready = is_due;
            if is_due {
                fd.wake();
            } else {
                fd.clear();
            }
        }
    }
}

impl<C> Handle<C> {
    /// Returns whether the kind of thread that `dispatch` names may now run this handle's
    /// callbacks. Always false until `NCS_Register` has given the handle to the program.
    pub(super) fn may_run(&self, dispatch: Dispatch) -> bool {
        self.registration == Registration::Registered && self.dispatch == dispatch
    }
}
