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
    /// This process's connections to corosync, and its copy of the lock table. `None` while the
    /// process is outside the CPG group through which libncssdk's processes communicate.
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
    /// Whether the eventfd `ready_fd` is now set, which tells a polling program that `ncs_dispatch`
    /// has a callback to run.
    is_ready: bool,
    /// The address and timeout for the library's next connection to corosync. `NCS_Register` leaves
    /// them here for the library's thread that connects and reads events, if that thread already
    /// runs but has no connection that the new registration can use.
    pub(super) next_options: Option<Options>,
    pub(super) reporter: Reporter,
}

/// The connections to corosync and the lock protocol's state that this process has while it is in
/// libncssdk's CPG group. Each time the process joins that group, it creates a new value.
pub(super) struct Membership {
    /// A serial number that is new each time this process joins libncssdk's CPG group. It reveals
    /// the handles that were registered before the process last left the group.
    pub(super) id: u64,
    /// The id of the local node.
    pub(super) node: u32,
    /// The state machine of the lock protocol, with this process's copy of the lock table.
    pub(super) machine: Machine,
    pub(super) connections: Arc<Connections>,
    /// The multicast messages that are still to be sent, oldest first. They stay here while
    /// corosync has no room for them.
    pub(super) outbox: VecDeque<Vec<u8>>,
    /// Whether corosync's flow control has refused a message, so that it still waits in `outbox`.
    /// Only the library's thread that reads corosync's events then tries to send again. Other
    /// threads just append their messages.
    pub(super) is_backlogged: bool,
    /// Whether this process is about to leave libncssdk's CPG group and to disconnect from
    /// corosync. A new `NCS_Register` must then wait for a new connection.
    pub(super) is_closing: bool,
}

/// One registration that the program has made with `NCS_Register`.
pub(super) struct Handle<C> {
    /// The serial number (`Membership::id`) that this process got when it joined the CPG group
    /// through which this registration works. A later join has another number. `None` until the
    /// process has joined for this registration.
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
    /// The registration has succeeded, but `NCS_Register` has not yet given the handle to the
    /// program. The handle's callback function must not be called before that.
    Accepted,
    /// The program has received the handle, and may use it.
    Registered,
}

/// Identifies a thread of the program that waits in `NCS_Register` or in a lock call, and holds
/// that call's deadline. The library also uses it to notice that the thread will never fetch the
/// result, for example after a `longjmp`.
pub(super) struct CallingThread {
    /// The thread's `pthread_t`.
    pub(super) thread: usize,
    /// The time at which the thread's `NCS_Register` or lock call fails if the cluster has not
    /// answered it. `None` means that the thread waits for ever.
    pub(super) deadline: Option<Instant>,
    /// Counts how long the thread has left the result of its `NCS_Register` or lock call unfetched,
    /// in periodic checks by the library. Above `MAX_CHECKS`, the library assumes that the thread
    /// is gone, and releases the handle or lock that the call has won.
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
    /// Whether the cluster has received this lock request, and has queued it behind the lock's
    /// holder. Until then, the call waits for corosync to deliver the request. From then on, it
    /// waits for the holder to release the lock.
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

    /// Returns the connections to corosync and the lock protocol's state that serve the
    /// registration `handle`. Fails with [`Code::NotMember`] if the process has left libncssdk's
    /// CPG group since the handle was registered, even if it has joined again.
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

    /// Makes the eventfd `ready_fd` readable if `ncs_dispatch` has a callback to run, and clears it
    /// otherwise. A program that runs its own callbacks polls that descriptor. Call this after
    /// every change to the queued callbacks or their handles.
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
    /// Returns whether this handle's callback function may now be called by the caller that
    /// `dispatch` names: the library's thread, or the program's `ncs_dispatch`. Always false until
    /// `NCS_Register` has given the handle to the program.
    pub(super) fn may_run(&self, dispatch: Dispatch) -> bool {
        self.registration == Registration::Registered && self.dispatch == dispatch
    }
}
