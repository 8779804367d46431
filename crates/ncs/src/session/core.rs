//! The state that all threads share, under one mutex.
//!
//! * A *handle* is the number that `NCS_Register` gives the program. It stands for one callback
//!   function, and owns the cluster-wide locks that are taken with it.
//! * The *group* is the CPG group (corosync's ordered multicast) of all processes that use
//!   libncssdk. A *membership* is one stay of this process in the group, shared by its handles.
//! * The *reader* is the library's thread that receives corosync's events.
//! * A *call* is a lock or unlock operation in progress. Its thread *collects* the result by
//!   removing the call from this state.
//!
//! A handle belongs to one membership for good. When that ends, the handle's lock calls fail with
//! `NCS_NOT_MEMBER`, even if the process joins again for a newer handle: its locks are gone, and
//! the program must register anew.

use super::callbacks::Dispatch;
use super::connections::Connections;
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
    /// The connections and protocol state, while this process is in the CPG group.
    pub(super) membership: Option<Membership>,
    pub(super) threads: Threads,
    /// All registrations by handle, including those for which `NCS_Register` has not yet returned.
    pub(super) handles: BTreeMap<u32, Handle<C>>,
    last_handle: Option<u32>,
    last_membership: u64,
    /// The lock and unlock calls that have not yet returned to the program, by request number.
    pub(super) calls: BTreeMap<u64, Call>,
    last_request: u64,
    /// The queue of membership changes that must still be reported to the program's callback
    /// functions, oldest first.
    pub(super) due: VecDeque<DueCallback>,
    /// While the library's callback thread is in a function of the program: the thread's
    /// `pthread_t`, and the handle that was registered with that function.
    pub(super) running: Option<(usize, u32)>,
    /// Which thread is to call the callback functions of future registrations: the library's own,
    /// or a thread of the program.
    pub(super) default_dispatch: Dispatch,
    /// The eventfd that a program polls if it runs its callbacks itself. It is readable while a
    /// callback waits for `ncs_dispatch`, and `None` until the program asks for it.
    pub(super) ready_fd: Option<Arc<Wakeup>>,
    /// Whether `ready_fd` is readable now.
    is_ready: bool,
    /// The corosync endpoint and timeout that the reader thread must use when it next connects. A
    /// registration leaves them here if that thread is running but has no connection to share.
    pub(super) next_options: Option<Options>,
    pub(super) reporter: Reporter,
}

/// The connections and the protocol state of one stay of this process in libncssdk's CPG group,
/// from joining to leaving.
pub(super) struct Membership {
    /// A serial number that tells this stay from the process's earlier and later ones.
    pub(super) id: u64,
    /// The id of the local node.
    pub(super) node: u32,
    /// The state machine of the lock protocol, with this process's copy of the lock table.
    pub(super) machine: Machine,
    pub(super) connections: Arc<Connections>,
    /// The multicast messages that are still to be sent, oldest first. They stay here while
    /// corosync has no room for them.
    pub(super) outbox: VecDeque<Vec<u8>>,
    /// Whether corosync's flow control has refused the last attempt to send `outbox`. Only the
    /// reader thread then tries again, and other threads just append their messages.
    pub(super) is_backlogged: bool,
    /// Whether the reader thread is about to leave the CPG group and disconnect. A new registration
    /// must then wait for a new connection.
    pub(super) is_closing: bool,
}

/// One registration that the program has made with `NCS_Register`.
pub(super) struct Handle<C> {
    /// The `Membership::id` of the stay in the CPG group to which this registration belongs; `None`
    /// while the process has yet to join the group for it.
    pub(super) membership: Option<u64>,
    /// The id of the node on which the handle was registered, or 0 before that. The id is kept
    /// after the node has left the cluster.
    pub(super) node: u32,
    pub(super) callback: C,
    pub(super) registration: Registration,
    pub(super) dispatch: Dispatch,
    /// Whether the program has been told, or will be told by a queued callback, that this node has
    /// left the cluster (`Members == 0`). This keeps it from being told twice.
    pub(super) has_left_cluster: bool,
    /// The thread that has called `NCS_Register`. It matters only until that call returns.
    pub(super) caller: CallingThread,
}

/// How far a call of `NCS_Register` has got.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Registration {
    /// The result is not yet known, because the other processes have yet to admit this one.
    Requested,
    /// The registration has failed with this error, which the calling thread has yet to fetch.
    Refused(Code),
    /// The registration has succeeded, but the program does not know the handle yet, so no callback
    /// may run.
    Accepted,
    /// The program has received the handle, and may use it.
    Registered,
}

/// The program's thread that waits in `NCS_Register` or in a lock call, with the data that reveals
/// whether it has abandoned the call, for example by `longjmp`.
pub(super) struct CallingThread {
    /// The thread's `pthread_t`.
    pub(super) thread: usize,
    /// When the call fails if the cluster has not answered it, or `None` to wait for ever.
    pub(super) deadline: Option<Instant>,
    /// The number of the library's periodic checks at which the call's result was ready, but the
    /// thread had not fetched it. Above a limit, the call counts as abandoned and is undone.
    pub(super) missed_checks: u32,
}

/// A queued call of a handle's callback function, with the cluster membership that it reports.
#[derive(Clone, Copy)]
pub(super) struct DueCallback {
    pub(super) handle: u32,
    pub(super) view: View,
}

/// A program's call to take or release a cluster-wide lock, from its start until the calling thread
/// has fetched the result.
pub(super) struct Call {
    pub(super) handle: u32,
    pub(super) key: Key,
    /// True for a call that takes the lock, false for one that releases it.
    pub(super) acquires: bool,
    /// Once the call has completed: its result code, and with `NCS_TRYLOCK_HELD` the bit of the
    /// node that holds the lock.
    pub(super) result: Option<(Code, u32)>,
    /// Whether the request has reached the lock's queue, so that the call now waits for the holder
    /// to release the lock, and no longer for corosync to deliver the request.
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

    /// Allocates the number that `NCS_Register` will return to the program. It is never 0 or in
    /// use, and repeats only after four billion registrations, so that a stale handle is detected.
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

    /// Returns the connections and protocol state through which a handle's calls go. Fails with
    /// [`Code::NotMember`] if the process has left the CPG group since the handle was registered,
    /// even if it has joined again.
    pub(super) fn membership_of(&self, handle: u32) -> Result<&Membership, Code> {
        let id = self.registered(handle)?.membership;
        self.membership
            .as_ref()
            .filter(|membership| Some(membership.id) == id)
            .ok_or(Code::NotMember)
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

    /// Sets or clears the eventfd that the program polls, so that it is readable exactly while
    /// `ncs_dispatch` has a callback to run. Must follow every change that can affect this.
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
    /// Returns whether the kind of thread in `dispatch` (the library's or the program's) may call
    /// this handle's callback function. None may before `NCS_Register` has given out the handle.
    pub(super) fn may_run(&self, dispatch: Dispatch) -> bool {
        self.registration == Registration::Registered && self.dispatch == dispatch
    }
}
