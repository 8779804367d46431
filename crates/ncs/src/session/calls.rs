//! The calls that a program makes with a handle from `NCS_Register`: locking, unlocking, queries
//! and deregistration.
//!
//! A lock call multicasts a *request* to the group. corosync delivers requests to all processes in
//! one order, so each process's machine decides alike who holds a lock. A request for a held lock
//! is *queued* behind the holder.
//!
//! No call blocks in here: each step returns the result, or a `Wait` that the caller performs
//! before the next step. A thread may *abandon* its call in that wait, for example because it is
//! cancelled. The call must then be *withdrawn*, or the handle would get a lock that the program
//! does not know of and never releases.

use super::core::{Call, CallingThread, Core};
use super::receipts::PROBE_AFTER;
use super::threads::{self, WAIT_FOR_THREADS};
use super::{Sdk, Step, Wait, after, wait_until};
use crate::types::Key;
use crate::{Code, Input, LockCall, Request, View, node_bit};
use quorate_client::process;
use quorate_client::wait::Hint;
use std::time::{Duration, Instant};

/// The least time that `ncs_timed_lock` waits for corosync to deliver its request, even if the
/// caller's timeout is shorter. Without it, a timeout of 0 could not even take a free lock.
const TIME_TO_ANSWER: Duration = Duration::from_millis(100);

/// How far a call of `NCS_Deregister` has got. The caller passes the same value to each step of
/// [`Sdk::deregister`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deregistration {
    /// The deregistration has not begun, so the handle is still registered.
    New,
    /// The handle has been removed, but one of its callbacks may still be running.
    AwaitsCallback,
    /// The call waits until this deadline for the library's threads to exit, as they do once no
    /// handle is left.
    AwaitsThreads(Option<Instant>),
}

/// Why a lock or unlock call failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Refused {
    pub code: Code,
    /// With [`Code::TryLockHeld`], a node mask with only the bit of the node that holds the lock.
    /// Otherwise 0.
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
        // Only the first step removes the handle. The counter `deregistrations` makes the library's
        // threads stay joinable when they exit, instead of detaching themselves.
        if *progress == Deregistration::New {
            core.registered(handle)?;
            // A simulated cluster may inject an error, which leaves the handle registered.
            let fault = core.reporter.called("NCS_Deregister", b"");
            fault.inspect_err(|code| core.reporter.returned(*code))?;
            core.reporter.returned(Code::Success);
            self.remove(&mut core, handle);
            core.threads.deregistrations += 1;
            *progress = Deregistration::AwaitsCallback;
        }
        // The program may free the callback's data once this call returns.
        if let waiting @ Step::Wait(_) = self.after_callback(&core, handle, ()) {
            return Ok(waiting);
        }
        // The time for the threads to exit starts after the callback has returned, and is not
        // renewed by later steps. Running out of it is no error.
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

    /// Deletes a handle and its due callbacks, and tells the group to release its locks and drop
    /// its waiting requests.
    pub(super) fn remove(&self, core: &mut Core<C>, handle: u32) {
        let membership = core.handles.remove(&handle).and_then(|it| it.membership);
        core.due.retain(|due| due.handle != handle);
        core.update_ready_fd();
        // Only the machine with which the handle was registered knows it. If that membership has
        // ended, the handle's locks are gone already.
        if membership.is_some() && membership == core.membership.as_ref().map(|member| member.id) {
            self.feed(core, Input::Deregister { handle });
        }
        // The reader leaves the group if this was the last handle.
        core.wake_reader();
        self.changed.notify();
    }

    /// Implements a function of Novell's SDK that has no counterpart on corosync, such as
    /// `NCS_WherePools`. Returns `NotSupported`, unless the handle is invalid or a simulated
    /// cluster injects another error into the C function named `function`.
    pub fn unsupported(&self, function: &str, handle: u32) -> Code {
        let core = self.lock_core();
        let checked = core
            .registered(handle)
            .and_then(|_| core.reporter.apply_fault(function));
        checked.err().unwrap_or(Code::NotSupported)
    }

    /// Returns the bit of the node on which the handle was registered, even after that node has
    /// left the cluster.
    ///
    /// # Errors
    ///
    /// [`Code::BadHandle`].
    pub fn local_node(&self, handle: u32) -> Result<u32, Code> {
        Ok(node_bit(self.lock_core().registered(handle)?.node))
    }

    /// Implements `NCS_Query_Epoch`: returns the present view. The program's callback may not have
    /// been told of this view yet.
    ///
    /// # Errors
    ///
    /// [`Code::BadHandle`]; [`Code::NotMember`] once the node has left the cluster.
    pub fn view(&self, handle: u32) -> Result<View, Code> {
        let mut core = self.lock_core();
        if core.reporter.is_simulated() {
            // The program may be polling, so let the simulator charge virtual time for the call.
            // The reader needs the mutex while that time passes.
            drop(core);
            Hint::SdkQuery.give();
            core = self.lock_core();
        }
        core.reporter.apply_fault("NCS_Query_Epoch")?;
        core.membership_of(handle)?.machine.view(handle)
    }

    /// Runs one step of a lock or unlock call on the lock named `key`. Pass `None` as `request` in
    /// the first step, and keep the updated value for the later steps. `limit` is the timeout of
    /// `ncs_timed_lock`.
    ///
    /// # Errors
    ///
    /// The errors of the [`Machine`](crate::Machine); [`Code::Failure`]: corosync did not deliver
    /// the request in time, or the same thread has made another call since. A request for a lock is
    /// withdrawn then; a lock that was to be released is released when the request is delivered.
    /// The wait for a lock's holder ends only at `limit`, with [`Code::TimedOut`].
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
        // The program may repeat a failed call in a loop. Let the simulator charge virtual time for
        // it, so that the loop does not stop the clock.
        if result.is_err() && core.reporter.is_simulated() {
            drop(core);
            Hint::SdkQuery.give();
        }
        result
    }

    /// Sends the request if `request` is `None`, and then returns its result or a `Wait`. Withdraws
    /// the request when its deadline has passed.
    fn call_step(
        &'static self,
        core: &mut Core<C>,
        call: LockCall,
        handle: u32,
        key: &[u8],
        limit: Option<Duration>,
        request: &mut Option<u64>,
    ) -> Result<Step<(), Wait>, Refused> {
        let is_first_step = request.is_none();
        let request = match *request {
            Some(request) => request,
            None => *request.insert(self.start(core, call, handle, key, limit)?),
        };
        // The call is gone if it was taken for abandoned: by a later call of this thread, as from a
        // signal handler, or by the reader.
        let Some(pending) = core.calls.get(&request) else {
            return Err(Code::Failure.into());
        };
        // A result counts even if the deadline has passed meanwhile.
        if let Some((code, holder)) = pending.result {
            core.calls.remove(&request);
            return match code {
                Code::Success => Ok(Step::Done(())),
                code => Err(Refused { code, holder }),
            };
        }
        let (deadline, code) = pending.timeout();
        let Some(mut wait) = wait_until(self.completions(request), deadline) else {
            self.withdraw(core, request);
            return Err(code.into());
        };
        // The sleeping reader does not know of the request, and waking it at once would slow every
        // call down. So this thread tells it only if the request takes long.
        if !pending.is_queued && core.may_lose_messages() {
            if !is_first_step {
                core.wake_reader();
            }
            wait.limit = Some(
                wait.limit
                    .map_or(PROBE_AFTER, |limit| limit.min(PROBE_AFTER)),
            );
        }
        Ok(Step::Wait(wait))
    }

    /// Records a new call on the lock `name`, multicasts its request, and returns the request's
    /// number.
    fn start(
        &self,
        core: &mut Core<C>,
        call: LockCall,
        handle: u32,
        name: &[u8],
        limit: Option<Duration>,
    ) -> Result<u64, Refused> {
        // Report the call to a simulated cluster, whose scenario may make it fail. An injected
        // `NCS_TRYLOCK_HELD` must name a holder, as a real one does.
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
        let deadline = after(core.membership_of(handle)?.connections.options.timeout);
        let key = Key::new(name).ok_or(Code::BadParameter)?;
        // A thread waits in one call at a time, so it has abandoned any earlier call of its own.
        let thread = process::this_thread();
        self.withdraw_if(core, |call| call.caller.thread == thread);
        // Record the call before the machine sees the request, which it may refuse at once.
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
            // A timeout of 0 only tries the lock. If such requests were queued, the lock would pass
            // from one expired request to the next.
            LockCall::Lock if limit == Some(Duration::ZERO) => Input::TryLock(request_input),
            LockCall::Lock => Input::Lock(request_input),
            LockCall::TryLock => Input::TryLock(request_input),
            LockCall::Unlock => Input::Unlock(request_input),
        };
        self.feed(core, input);
        Ok(request)
    }

    pub(super) fn withdraw_if(&self, core: &mut Core<C>, is_abandoned: impl Fn(&Call) -> bool) {
        let left = core.calls.iter().filter(|(_, call)| is_abandoned(call));
        for request in left.map(|(request, _)| *request).collect::<Vec<_>>() {
            self.withdraw(core, request);
        }
    }

    /// Cancels a call that has timed out or is abandoned. If the call has won its lock, releases
    /// that lock. An unlock still takes effect.
    fn withdraw(&self, core: &mut Core<C>, request: u64) {
        let Some(call) = core.calls.remove(&request) else {
            return;
        };
        match call.result {
            // The request is still under way. Should it be granted first, the withdrawal releases
            // the lock.
            None => self.feed(core, Input::Withdraw { request }),
            // The lock was granted, but the program does not know. Nobody waits for this unlock, so
            // it gets no entry in `calls`.
            Some((Code::Success, _)) if call.acquires => {
                let release = Request {
                    handle: call.handle,
                    request: core.new_request(),
                    key: call.key.as_bytes(),
                };
                self.feed(core, Input::Unlock(release));
            }
            Some(_) => return,
        }
        // No thread waits for that message, so the reader must see to it.
        if core.may_lose_messages() {
            core.wake_reader();
        }
    }
}

impl Call {
    /// Returns when the call times out (`None` for never), and the code that it then returns.
    fn timeout(&self) -> (Option<Instant>, Code) {
        // The program's own timeout covers the whole call. Without one, only the delivery of the
        // request has a deadline, because a holder may keep its lock for as long as it likes.
        match self.limit {
            Some((began, limit)) if self.is_queued => (began.checked_add(limit), Code::TimedOut),
            Some((began, limit)) => (began.checked_add(limit.max(TIME_TO_ANSWER)), Code::TimedOut),
            None if self.is_queued => (None, Code::Failure),
            None => (self.caller.deadline, Code::Failure),
        }
    }
}

/// Invents the holder for an injected `NCS_TRYLOCK_HELD`. Returns the bit of the lowest other node
/// in the cluster, or of this node if it is alone.
fn holder_for_fault<C>(core: &Core<C>, handle: u32) -> Result<u32, Code> {
    let membership = core.membership_of(handle)?;
    let own = node_bit(membership.node);
    Ok(match membership.machine.view(handle)?.members & !own {
        0 => own,
        // Keep only the lowest bit that is set.
        others => 1 << others.trailing_zeros(),
    })
}
