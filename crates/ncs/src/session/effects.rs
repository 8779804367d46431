//! Passes inputs to the machine and applies its effects.
//!
//! An *input* is an event of corosync or a call of the program. The machine of the lock protocol
//! does no I/O, and answers with *effects*: orders to multicast a message, queue a callback,
//! complete a waiting call, or end the membership.
//!
//! Both the program's threads and the reader feed the machine. They hold the library's mutex
//! meanwhile, so nothing here may block or run the program's code. Messages therefore go through a
//! queue, the *outbox*, which keeps their order while corosync has no room for them.

use super::Sdk;
use super::core::{Core, DueCallback, Membership, Registration};
use crate::{Code, Effect, Input, View};
use quorate_client::{Error, IpcError};

/// A view without members, which tells the program that its node has left the cluster, if the
/// membership ends before the machine has said so, for example after a panic.
const NOT_MEMBER_VIEW: View = View {
    epoch: 0,
    members: 0,
    failed: 0,
    master: 0,
};

impl<C: Copy + Send + 'static> Sdk<C> {
    /// Passes an input to the machine, and carries out the effects in order. Does nothing without a
    /// membership.
    pub(super) fn feed(&self, core: &mut Core<C>, input: Input<'_>) {
        let Some(membership) = &mut core.membership else {
            return;
        };
        for effect in membership.machine.handle(input) {
            self.apply_effect(core, effect);
        }
        // While corosync has no room, only the reader sends messages again.
        let membership = core.membership.as_mut();
        if let Some(membership) = membership.filter(|membership| !membership.is_backlogged) {
            membership.flush();
        }
    }

    /// Tells the program that this process has left the group, or has failed to join it. Pending
    /// lock calls fail with `NotMember`. Each registered handle gets a callback without members,
    /// unless it has had one. If `refusal` is set, all waiting `NCS_Register` calls fail with that
    /// code.
    pub(super) fn end_membership(&self, core: &mut Core<C>, refusal: Option<Code>) {
        let ended = core.membership.take().map(|membership| membership.id);
        for (handle, found) in &mut core.handles {
            let was_member = found.membership.is_some() && found.membership == ended;
            match found.registration {
                // Without a refusal, a registration that is tied to no membership keeps waiting,
                // and the reader joins again for it.
                Registration::Requested if was_member || found.membership.is_none() => {
                    if let Some(code) = refusal.or(was_member.then_some(Code::Failure)) {
                        found.registration = Registration::Refused(code);
                    }
                }
                Registration::Accepted | Registration::Registered
                    if was_member && !found.has_left_cluster =>
                {
                    found.has_left_cluster = true;
                    let (handle, view) = (*handle, NOT_MEMBER_VIEW);
                    core.due.push_back(DueCallback { handle, view });
                }
                _ => {}
            }
        }
        // A call that has completed keeps its result, even if its thread has yet to collect it.
        for (request, call) in &mut core.calls {
            call.result.get_or_insert((Code::NotMember, 0));
            self.completions(*request).notify();
        }
        core.update_ready_fd();
        self.changed.notify();
    }

    /// Carries out one effect, such as queueing a callback or completing a lock call, and wakes the
    /// threads that wait for it. A result for a handle or call that no longer exists is dropped.
    fn apply_effect(&self, core: &mut Core<C>, effect: Effect) {
        let Some(membership) = &mut core.membership else {
            return;
        };
        match effect {
            Effect::Multicast(message) => membership.outbox.push_back(message),
            Effect::Callback { handle, view } => {
                if let Some(found) = core.handles.get_mut(&handle) {
                    found.has_left_cluster = view.members == 0;
                }
                core.due.push_back(DueCallback { handle, view });
                core.update_ready_fd();
                self.changed.notify();
            }
            Effect::Registered { handle, code } => {
                if let Some(found) = core.handles.get_mut(&handle) {
                    found.registration = match code {
                        Code::Success => Registration::Accepted,
                        refusal => Registration::Refused(refusal),
                    };
                }
                self.changed.notify();
            }
            // Wake the caller, whose deadline changes now that it waits for the lock's holder.
            Effect::Queued { request } => {
                if let Some(call) = core.calls.get_mut(&request) {
                    call.is_queued = true;
                    self.completions(request).notify();
                }
            }
            Effect::Completed {
                request,
                code,
                holder,
            } => {
                if let Some(call) = core.calls.get_mut(&request) {
                    // `ncs_timed_lock` with the limit 0 is sent as a try-lock, but must return the
                    // errors of a waiting lock call: `BadParameter` if the handle already holds or
                    // awaits the lock, and otherwise `TimedOut`.
                    call.result = Some(match (code, call.limit) {
                        (Code::TryLockHeld, Some(_))
                            if membership.machine.has_requested(call.handle, &call.key) =>
                        {
                            (Code::BadParameter, 0)
                        }
                        (Code::TryLockHeld, Some(_)) => (Code::TimedOut, 0),
                        _ => (code, holder),
                    });
                    self.completions(request).notify();
                }
            }
            Effect::Leave => membership.begin_closing(),
            Effect::Rejoin => {
                membership.begin_closing();
                // Detach the waiting registrations, so that the reader begins a new membership for
                // them.
                for handle in core.handles.values_mut() {
                    if handle.registration == Registration::Requested {
                        handle.membership = None;
                    }
                }
            }
        }
    }
}

impl Membership {
    /// Discards the unsent messages, and wakes the reader, which then leaves the group.
    fn begin_closing(&mut self) {
        self.is_closing = true;
        self.outbox.clear();
        self.connections.wakeup.wake();
    }

    /// Multicasts the queued messages in order, until corosync's flow control refuses one. Never
    /// blocks; the reader sends the rest later.
    pub(super) fn flush(&mut self) {
        while let Some(message) = self.outbox.front() {
            match self.send(message) {
                Ok(()) => {
                    self.outbox.pop_front();
                    self.receipts.count_sent();
                }
                Err(Error::Ipc(IpcError::FlowControl)) => {
                    // Wake the reader so that it starts its retry timer, but only once: it calls
                    // this method itself, and would otherwise never sleep.
                    if !std::mem::replace(&mut self.is_backlogged, true) {
                        self.connections.wakeup.wake();
                    }
                    return;
                }
                // The reader detects the end of the daemon.
                Err(Error::Ipc(IpcError::Disconnected)) => self.outbox.clear(),
                // The group may or may not get the message, so neither repeating nor skipping it is
                // safe. The reader ends the membership when it finds the connection closed.
                Err(_) => {
                    self.outbox.clear();
                    self.connections.cpg.close_at_once();
                }
            }
        }
        self.is_backlogged = false;
    }

    /// Sends a probe if messages have been outstanding for long. If corosync refuses it, the next
    /// one serves.
    pub(super) fn probe(&mut self) {
        if let Some(probe) = self.receipts.take_due_probe() {
            let _ = self.send(&probe);
        }
    }

    /// Multicasts a message. This must not block on a stopped daemon's full socket, because the
    /// caller holds the library's mutex.
    fn send(&self, message: &[u8]) -> Result<(), Error> {
        // If `poll` fails, the socket most likely has room.
        if !self.connections.cpg.has_room().unwrap_or(true) {
            return Err(IpcError::FlowControl.into());
        }
        self.connections.cpg.multicast(message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::session::callbacks::Dispatch;
    use crate::session::core::{CallingThread, Handle};

    #[test]
    fn failed_attempt_refuses_only_requested_handles() {
        let sdk: Sdk<()> = Sdk::new();
        let mut core = sdk.lock_core();
        let states = [
            (1, None, Registration::Requested),
            (2, Some(6), Registration::Registered),
        ];
        for (handle, membership, registration) in states {
            let caller = CallingThread {
                thread: 0,
                deadline: None,
                missed_checks: 0,
            };
            let found = Handle {
                membership,
                node: 1,
                callback: (),
                registration,
                dispatch: Dispatch::Library,
                has_left_cluster: false,
                caller,
            };
            core.handles.insert(handle, found);
        }
        sdk.end_membership(&mut core, None);
        assert_eq!(core.handles[&1].registration, Registration::Requested);
        sdk.end_membership(&mut core, Some(Code::NotMember));
        let refused = Registration::Refused(Code::NotMember);
        assert_eq!(core.handles[&1].registration, refused);
        assert!(core.due.is_empty());
    }
}
