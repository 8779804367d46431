//! The state that all threads share, under one lock.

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

pub(super) struct Core<C> {
    pub(super) membership: Option<Membership>,
    pub(super) threads: Threads,
    pub(super) handles: BTreeMap<u32, Handle<C>>,
    last_handle: Option<u32>,
    last_membership: u64,
    /// Lock and unlock calls in progress, by request number.
    pub(super) calls: BTreeMap<u64, Call>,
    last_request: u64,
    /// Callbacks that have not begun, in order.
    pub(super) due: VecDeque<DueCallback>,
    /// The callback thread and the handle whose callback it runs.
    pub(super) running: Option<(usize, u32)>,
    /// Where the callbacks of newly registered handles run.
    pub(super) default_dispatch: Dispatch,
    /// Readable while a callback waits for `ncs_dispatch`.
    pub(super) ready_fd: Option<Arc<Wakeup>>,
    is_ready: bool,
    /// The options for the next membership, if they have changed while the reader runs.
    pub(super) next_options: Option<Options>,
    pub(super) reporter: Reporter,
}

/// One membership in the group.
pub(super) struct Membership {
    pub(super) id: u64,
    /// The id of the local node.
    pub(super) node: u32,
    pub(super) machine: Machine,
    pub(super) connections: Arc<Connections>,
    /// Messages for which corosync had no room.
    pub(super) outbox: VecDeque<Vec<u8>>,
    /// Whether corosync had no room for the outbox, so that only the reader retries sending.
    pub(super) is_backlogged: bool,
    /// Whether the reader is about to leave the group.
    pub(super) is_closing: bool,
}

pub(super) struct Handle<C> {
    /// The id of the membership that the handle was registered with; `None` while the handle waits
    /// for a membership.
    pub(super) membership: Option<u64>,
    /// The id of the node on which the handle was registered, or 0 before that. The id stays after
    /// the membership ends.
    pub(super) node: u32,
    pub(super) callback: C,
    pub(super) registration: Registration,
    pub(super) dispatch: Dispatch,
    /// Whether the handle's latest callback, run or still queued, has `Members == 0`.
    pub(super) has_left_cluster: bool,
    pub(super) caller: CallingThread,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Registration {
    Requested,
    Refused(Code),
    /// The registration has succeeded, but the program does not know the handle yet, so no callback
    /// may run.
    Accepted,
    Registered,
}

/// The thread that made a call.
pub(super) struct CallingThread {
    pub(super) thread: usize,
    pub(super) deadline: Option<Instant>,
    /// How often the reader has found that the thread has not collected the result.
    pub(super) missed_checks: u32,
}

#[derive(Clone, Copy)]
pub(super) struct DueCallback {
    pub(super) handle: u32,
    pub(super) view: View,
}

/// A lock or unlock call.
pub(super) struct Call {
    pub(super) handle: u32,
    pub(super) key: Key,
    /// Whether success means that the handle has the lock.
    pub(super) acquires: bool,
    pub(super) result: Option<(Code, u32)>,
    /// Whether the group has received the request, and the call waits for the lock's holder.
    pub(super) is_queued: bool,
    /// When a wait with a limit began, and its limit.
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

    /// A handle that is not 0 and was not used for the last four billion registrations.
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

    /// The membership that a handle was registered with; [`Code::NotMember`] once that membership
    /// has ended.
    pub(super) fn membership_of(&self, handle: u32) -> Result<&Membership, Code> {
        let id = self.registered(handle)?.membership;
        self.membership
            .as_ref()
            .filter(|membership| Some(membership.id) == id)
            .ok_or(Code::NotMember)
    }

    /// Frees the memory that collections keep when their last element is removed.
    pub(super) fn free_empty_collections(&mut self) {
        if self.handles.is_empty() && self.calls.is_empty() {
            self.handles = BTreeMap::new();
            self.calls = BTreeMap::new();
            self.due = VecDeque::new();
        }
    }

    /// Keeps the dispatch descriptor readable exactly while the program has callbacks to run.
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
    /// Whether the handle's callbacks may run now in the thread that `dispatch` names.
    pub(super) fn may_run(&self, dispatch: Dispatch) -> bool {
        self.registration == Registration::Registered && self.dispatch == dispatch
    }
}
