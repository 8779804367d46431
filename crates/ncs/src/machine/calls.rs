//! Handles the program's calls, local reports about nodes, and the end of the membership.

use std::net::IpAddr;

use super::state_transfer::multicast;
use super::{Call, DeliveryQueue, Effect, Machine, Phase, Request, mask};
use crate::state::State;
use crate::types::{Code, Key, LockCall, Owner, View, node_bit};
use crate::wire::Message;

impl Machine {
    pub(super) fn register(&mut self, handle: u32, out: &mut Vec<Effect>) {
        let refusal = if self.is_lost() || self.awaits_fencing() {
            Some(Code::NotMember)
        } else if self.has_unsupported_node() {
            Some(Code::NotSupported)
        } else if self.handles.contains_key(&handle) {
            Some(Code::BadParameter)
        } else {
            None
        };
        if let Some(code) = refusal {
            out.push(Effect::Registered { handle, code });
            return;
        }
        let view = self.member().map(State::view);
        self.handles.insert(handle, view.is_some());
        if let Some(view) = view {
            out.push(Effect::Registered {
                handle,
                code: Code::Success,
            });
            out.push(Effect::Callback { handle, view });
        }
    }

    /// Refuses all registrations that wait for membership.
    pub(super) fn refuse_registrations(&mut self, code: Code, out: &mut Vec<Effect>) {
        self.handles.retain(|&handle, registered| {
            if !*registered {
                out.push(Effect::Registered { handle, code });
            }
            *registered
        });
    }

    pub(super) fn deregister(&mut self, handle: u32, out: &mut Vec<Effect>) {
        let code = Code::BadHandle;
        match self.handles.remove(&handle) {
            None => return,
            Some(false) => out.push(Effect::Registered { handle, code }),
            Some(true) => {}
        }
        self.calls.retain(|request, call| {
            let stays = call.handle != handle;
            if !stays {
                out.push(failed(*request, code));
            }
            stays
        });
        // Registering waits for no message. If every deregistration sent one, a loop of the two
        // would queue messages faster than corosync delivers them.
        if self.requesters.remove(&handle) && self.member().is_some() {
            // CPG delivers this message after all requests of the handle, so no request remains.
            out.push(multicast(&Message::Release { handle }));
        }
    }

    /// Sends a lock or unlock call to the group. Even `NCS_TryLock` is ordered by the group, which
    /// alone knows the holders.
    pub(super) fn call(&mut self, op: LockCall, call: Request<'_>, out: &mut Vec<Effect>) {
        let Request {
            handle,
            request,
            key,
        } = call;
        let refusal = match (Key::new(key), self.handles.get(&handle)) {
            (_, None | Some(false)) => Code::BadHandle,
            (_, Some(true)) if matches!(self.phase, Phase::Lost) => Code::NotMember,
            (None, Some(true)) => Code::BadParameter,
            (Some(key), Some(true)) => {
                let call = Call {
                    op,
                    handle,
                    key,
                    is_sent: false,
                };
                self.calls.insert(request, call);
                if self.awaits_fencing() {
                    return self.answer_alone(request, out);
                }
                return self.send_call(request, out);
            }
        };
        out.push(failed(request, refusal));
    }

    /// Sends a call to the group, unless that has happened already.
    pub(super) fn send_call(&mut self, request: u64, out: &mut Vec<Effect>) {
        if let Some(call) = self.calls.get_mut(&request).filter(|call| !call.is_sent) {
            call.is_sent = true;
            self.requesters.insert(call.handle);
            out.push(multicast(&Message::Lock {
                op: call.op,
                handle: call.handle,
                request,
                key: call.key,
            }));
        }
    }

    /// Withdraws a request whose caller no longer waits. The group receives the withdrawal after
    /// the request. An unlock request is never withdrawn.
    pub(super) fn withdraw(&mut self, request: u64, out: &mut Vec<Effect>) {
        let call = self.calls.remove(&request);
        let call = call.filter(|call| call.is_sent && call.op != LockCall::Unlock);
        if let Some(Call { handle, key, .. }) = call {
            out.push(multicast(&Message::Withdraw {
                handle,
                request,
                key,
            }));
        }
    }

    /// Whether a handle holds a key's lock or waits for it. During a wait for fencing, the table
    /// still has requests that have ended.
    pub(crate) fn has_requested(&self, handle: u32, key: &Key) -> bool {
        let process = self.config.process;
        let has_request = |state: &State| state.locks.has_request(key, Owner { process, handle });
        !self.awaits_fencing() && self.member().is_some_and(has_request)
    }

    /// Reports that a call waits for the lock's holder, unless the caller has abandoned the call.
    pub(super) fn report_queued(&self, request: u64, out: &mut Vec<Effect>) {
        if self.calls.contains_key(&request) {
            out.push(Effect::Queued { request });
        }
    }

    /// Completes a call, unless its handle was deregistered or its caller has gone.
    pub(super) fn complete(
        &mut self,
        request: u64,
        code: Code,
        holder: u32,
        out: &mut Vec<Effect>,
    ) {
        if self.calls.remove(&request).is_some() {
            out.push(Effect::Completed {
                request,
                code,
                holder,
            });
        }
    }

    pub(super) fn node_address(&mut self, node: u32, ip: IpAddr, out: &mut Vec<Effect>) {
        if node_bit(node) == 0 {
            return;
        }
        self.addresses.insert(node, ip);
        // Only addresses in the shared state are used, so that all members elect the same master.
        if self
            .member()
            .is_some_and(|state| state.addresses.get(&node) != Some(&ip))
        {
            out.push(multicast(&Message::NodeAddress { node, ip }));
        }
    }

    pub(super) fn node_leaving(&mut self, node: u32) {
        // Ignore a node that has left already, or the node would count as leaving after it returns.
        self.leaving |= node_bit(node) & mask(self.view_change.nodes());
    }

    /// Ends a machine that was never admitted. The registrations get no result, because the next
    /// machine takes them over.
    pub(super) fn start_over(&mut self, out: &mut Vec<Effect>) {
        self.phase = Phase::Lost;
        self.handles.clear();
        out.push(Effect::Rejoin);
    }

    /// Ends the membership: the cluster continues without this process, or has no quorum.
    pub(super) fn lose_membership(&mut self, out: &mut Vec<Effect>) {
        let epoch = match std::mem::replace(&mut self.phase, Phase::Lost) {
            Phase::Lost => return,
            Phase::Joining(_) | Phase::Starting(_) => 0,
            Phase::Synced(synced) => synced.state.epoch,
        };
        self.queue = DeliveryQueue::default();
        for (request, _) in std::mem::take(&mut self.calls) {
            out.push(failed(request, Code::NotMember));
        }
        self.refuse_registrations(Code::NotMember, out);
        for handle in self.handles.keys().copied() {
            let view = View {
                epoch,
                members: 0,
                failed: 0,
                master: 0,
            };
            out.push(Effect::Callback { handle, view });
        }
        out.push(Effect::Leave);
    }
}

fn failed(request: u64, code: Code) -> Effect {
    Effect::Completed {
        request,
        code,
        holder: 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::{Config, Progress, Synced};
    use crate::state::tests::{new_group, process};

    #[test]
    fn only_the_handle_that_locks_has_requested() {
        let (process, instance) = (process(1), 1);
        let key = Key::new(b"key").unwrap();
        let owner = Owner { process, handle: 7 };
        let mut state = new_group(0b11);
        state
            .locks
            .lock(key, crate::locks::LockRequest { owner, request: 1 });
        let mut machine = Machine::new(Config { process, instance });
        machine.phase = Phase::Synced(Synced::new(state, Progress::Member));
        assert!(machine.has_requested(7, &key));
        assert!(!machine.has_requested(8, &key));
    }
}
