//! Calls on a handle.

use super::core::{Call, CallingThread, Core};
use super::threads::{self, WAIT_FOR_THREADS};
use super::{Sdk, Step, Wait, after, wait_until};
use crate::types::Key;
use crate::{Code, Input, LockCall, Request, View, node_bit};
use quorate_client::process;
use quorate_client::wait::Hint;
use std::time::{Duration, Instant};

/// The time that the group gets to answer a request with a shorter limit. Without it, a limit of 0
/// could not even take a free lock.
const TIME_TO_ANSWER: Duration = Duration::from_millis(100);

/// The progress of [`Sdk::deregister`] between its steps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deregistration {
    /// The handle still exists.
    New,
    /// The handle is removed, but its callback may be running.
    AwaitsCallback,
    /// The call waits for the end of the library's threads, until this deadline.
    AwaitsThreads(Option<Instant>),
}

/// Why a lock or unlock call failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Refused {
    /// The result.
    pub code: Code,
    /// With [`Code::TryLockHeld`], the bit of the node that holds the lock.
    pub holder: u32,
}

impl From<Code> for Refused {
    fn from(code: Code) -> Self {
        Self { code, holder: 0 }
    }
}

impl<C: Copy + Send + 'static> Sdk<C> {
    /// Deregisters a handle and releases its locks. No further callback of the handle will begin.
    /// Waits for the handle's running callback, unless the call comes from that callback or the
    /// program dispatches the callback itself. For the last handle, also waits briefly for the
    /// library's threads to exit.
    ///
    /// # Errors
    ///
    /// [`Code::BadHandle`].
    pub fn deregister(
        &'static self,
        handle: u32,
        progress: &mut Deregistration,
    ) -> Result<Step<(), Wait>, Code> {
        let mut core = self.lock_core();
        if *progress == Deregistration::New {
            core.registered(handle)?;
            let fault = core.reporter.called("NCS_Deregister", b"");
            fault.inspect_err(|code| core.reporter.returned(*code))?;
            core.reporter.returned(Code::Success);
            self.remove(&mut core, handle);
            core.threads.deregistrations += 1;
            *progress = Deregistration::AwaitsCallback;
        }
        if let waiting @ Step::Wait(_) = self.after_callback(&core, handle, ()) {
            return Ok(waiting);
        }
        let deadline = match *progress {
            Deregistration::AwaitsThreads(deadline) => deadline,
            Deregistration::New | Deregistration::AwaitsCallback => after(Some(WAIT_FOR_THREADS)),
        };
        *progress = Deregistration::AwaitsThreads(deadline);
        match wait_until(&self.changed, deadline) {
            Some(wait) if core.has_ending_thread() => Ok(Step::Wait(wait)),
            _ => {
                core.threads.deregistrations -= 1;
                threads::clean_up(core);
                Ok(Step::Done(()))
            }
        }
    }

    /// Removes a handle from this process, and the handle's lock requests from the group.
    pub(super) fn remove(&self, core: &mut Core<C>, handle: u32) {
        let membership = core.handles.remove(&handle).and_then(|it| it.membership);
        core.due.retain(|due| due.handle != handle);
        core.update_ready_fd();
        if membership.is_some() && membership == core.membership.as_ref().map(|member| member.id) {
            self.feed(core, Input::Deregister { handle });
        }
        if let Some(membership) = &core.membership {
            // Wake the reader, which leaves the group if this was the last handle.
            membership.connections.wakeup.wake();
        }
        self.changed.notify();
    }

    /// The result of a function that has no counterpart on corosync.
    pub fn unsupported(&self, function: &str, handle: u32) -> Code {
        let core = self.lock_core();
        let checked = core
            .registered(handle)
            .and_then(|_| core.reporter.apply_fault(function));
        checked.err().unwrap_or(Code::NotSupported)
    }

    /// The bit of the node on which the handle was registered, even if that node has left the
    /// cluster.
    ///
    /// # Errors
    ///
    /// [`Code::BadHandle`].
    pub fn local_node(&self, handle: u32) -> Result<u32, Code> {
        Ok(node_bit(self.lock_core().registered(handle)?.node))
    }

    /// The current view. It can be ahead of the callbacks.
    ///
    /// # Errors
    ///
    /// [`Code::BadHandle`]; [`Code::NotMember`] once the node has left the cluster.
    pub fn view(&self, handle: u32) -> Result<View, Code> {
        let mut core = self.lock_core();
        if core.reporter.is_simulated() {
            // The preload library may let time pass, during which the reader needs the lock.
            drop(core);
            Hint::SdkQuery.give();
            core = self.lock_core();
        }
        core.reporter.apply_fault("NCS_Query_Epoch")?;
        core.membership_of(handle)?.machine.view(handle)
    }

    /// Runs one step of a lock or unlock call. Pass `None` as `request` in the first step, and keep
    /// the updated value for later steps.
    ///
    /// # Errors
    ///
    /// The errors of the [`Machine`](crate::Machine); [`Code::Failure`]: the group did not order
    /// the request in time, or the same thread has made another call since. A request for a lock is
    /// withdrawn then; a lock that was to be released is released when the group orders the
    /// request. The wait for a lock's holder ends only at `limit`, with [`Code::TimedOut`].
    pub fn call(
        &'static self,
        call: LockCall,
        handle: u32,
        key: &[u8],
        limit: Option<Duration>,
        request: &mut Option<u64>,
    ) -> Result<Step<(), Wait>, Refused> {
        let mut core = self.lock_core();
        let result = self.call_step(&mut core, call, handle, key, limit, request);
        match result {
            Ok(Step::Wait(_)) => {}
            Ok(Step::Done(())) => core.reporter.returned(Code::Success),
            Err(refused) => core.reporter.returned(refused.code),
        }
        if result.is_err() && core.reporter.is_simulated() {
            drop(core);
            Hint::SdkQuery.give();
        }
        result
    }

    fn call_step(
        &'static self,
        core: &mut Core<C>,
        call: LockCall,
        handle: u32,
        key: &[u8],
        limit: Option<Duration>,
        request: &mut Option<u64>,
    ) -> Result<Step<(), Wait>, Refused> {
        let request = match *request {
            Some(request) => request,
            None => *request.insert(self.start(core, call, handle, key, limit)?),
        };
        let Some(pending) = core.calls.get(&request) else {
            return Err(Code::Failure.into());
        };
        if let Some((code, holder)) = pending.result {
            core.calls.remove(&request);
            return match code {
                Code::Success => Ok(Step::Done(())),
                code => Err(Refused { code, holder }),
            };
        }
        let (deadline, code) = pending.timeout();
        match wait_until(self.completions(request), deadline) {
            Some(wait) => Ok(Step::Wait(wait)),
            None => {
                self.withdraw(core, request);
                Err(code.into())
            }
        }
    }

    fn start(
        &self,
        core: &mut Core<C>,
        call: LockCall,
        handle: u32,
        name: &[u8],
        limit: Option<Duration>,
    ) -> Result<u64, Refused> {
        let function = match call {
            LockCall::Lock if limit.is_some() => "ncs_timed_lock",
            LockCall::Lock => "NCS_Lock",
            LockCall::TryLock => "NCS_TryLock",
            LockCall::Unlock => "NCS_UnLock",
        };
        match core.reporter.called(function, name) {
            Err(code @ Code::TryLockHeld) => {
                let holder = holder_for_fault(core, handle)?;
                return Err(Refused { code, holder });
            }
            other => other?,
        }
        let deadline = after(core.membership_of(handle)?.connections.limit);
        let key = Key::new(name).ok_or(Code::BadParameter)?;
        let thread = process::this_thread();
        self.withdraw_if(core, |call| call.caller.thread == thread);
        let request = core.new_request();
        core.calls.insert(
            request,
            Call {
                handle,
                key,
                acquires: call != LockCall::Unlock,
                result: None,
                is_queued: false,
                limit: limit.map(|limit| (Instant::now(), limit)),
                caller: CallingThread {
                    thread,
                    deadline,
                    missed_checks: 0,
                },
            },
        );
        let request_input = Request {
            handle,
            request,
            key: name,
        };
        let input = match call {
            // In a queue, the lock would pass from one expired request to the next.
            LockCall::Lock if limit == Some(Duration::ZERO) => Input::TryLock(request_input),
            LockCall::Lock => Input::Lock(request_input),
            LockCall::TryLock => Input::TryLock(request_input),
            LockCall::Unlock => Input::Unlock(request_input),
        };
        self.feed(core, input);
        Ok(request)
    }

    /// Undoes the calls that their threads have abandoned.
    pub(super) fn withdraw_if(&self, core: &mut Core<C>, is_abandoned: impl Fn(&Call) -> bool) {
        let left = core.calls.iter().filter(|(_, call)| is_abandoned(call));
        for request in left.map(|(request, _)| *request).collect::<Vec<_>>() {
            self.withdraw(core, request);
        }
    }

    fn withdraw(&self, core: &mut Core<C>, request: u64) {
        let Some(call) = core.calls.remove(&request) else {
            return;
        };
        match call.result {
            None => self.feed(core, Input::Withdraw { request }),
            Some((Code::Success, _)) if call.acquires => {
                let release = Request {
                    handle: call.handle,
                    request: core.new_request(),
                    key: call.key.as_bytes(),
                };
                self.feed(core, Input::Unlock(release));
            }
            Some(_) => {}
        }
    }
}

impl Call {
    /// Returns when the call is given up, and its result then.
    fn timeout(&self) -> (Option<Instant>, Code) {
        match self.limit {
            Some((began, limit)) if self.is_queued => (began.checked_add(limit), Code::TimedOut),
            Some((began, limit)) => (began.checked_add(limit.max(TIME_TO_ANSWER)), Code::TimedOut),
            None if self.is_queued => (None, Code::Failure),
            None => (self.caller.deadline, Code::Failure),
        }
    }
}

/// The holder that an injected `NCS_TRYLOCK_HELD` names: the lowest other member, or else this
/// node.
fn holder_for_fault<C>(core: &Core<C>, handle: u32) -> Result<u32, Code> {
    let membership = core.membership_of(handle)?;
    let own = node_bit(membership.node);
    Ok(match membership.machine.view(handle)?.members & !own {
        0 => own,
        others => 1 << others.trailing_zeros(),
    })
}
