//! Selects the next epoch callback, and the thread that runs it.
//!
//! An *epoch callback* is a call of the function that the program has passed to `NCS_Register`,
//! which has returned a *handle* for it. A callback is *due* from when it is queued until a thread
//! takes it.
//!
//! By default the library's *callback thread* runs the callbacks, one at a time. A program can
//! *dispatch* them instead: it polls a descriptor, and calls `ncs_dispatch` in a thread of its own.
//! Either way, one handle's callbacks are taken in the order in which they were queued.
//!
//! This module only hands callbacks out. Its caller runs them without the library's mutex, so that
//! a callback may call the library.

use super::core::Core;
use super::{Sdk, Step, Wait, wait};
use crate::{Code, View};
use quorate_client::process::{self, Thread};
use quorate_client::wait::Wakeup;
use quorate_proto::ncs_report::ReportKind;
use std::os::fd::{AsFd, AsRawFd, RawFd};
use std::sync::Arc;

/// Which thread runs a handle's callbacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dispatch {
    /// The callback thread runs them. This is the default.
    Library,
    /// Any thread of the program that calls `ncs_dispatch` runs them.
    Program,
}

/// A callback that the receiver of this value must now run.
#[derive(Clone, Copy, Debug)]
pub struct Callback<C> {
    pub handle: u32,
    pub view: View,
    pub function: C,
}

impl<C: Copy + Send + 'static> Sdk<C> {
    /// Lets the program dispatch a handle's callbacks, with [`Self::next_callback`]. Handle 0
    /// stands for all handles that are registered later. Returns a descriptor that is readable
    /// while a callback is due for the program.
    ///
    /// # Errors
    ///
    /// [`Code::BadHandle`]; [`Code::NoResources`]: no descriptor is left.
    pub fn dispatch_by_program(&'static self, handle: u32) -> Result<Step<RawFd, Wait>, Code> {
        let mut core = self.lock_core();
        if handle != 0 {
            core.registered(handle)?;
        }
        // All handles share one descriptor. It is never closed, because the program may poll it.
        let ready = match &core.ready_fd {
            Some(ready) => Arc::clone(ready),
            None => Arc::new(Wakeup::new().map_err(|_| Code::NoResources)?),
        };
        let fd = ready.as_fd().as_raw_fd();
        core.ready_fd = Some(ready);
        // No registration has the handle 0.
        match core.handles.get_mut(&handle) {
            Some(known) => known.dispatch = Dispatch::Program,
            None => core.default_dispatch = Dispatch::Program,
        }
        core.update_ready_fd();
        // Wait for a callback that the callback thread has begun, or the program could run the
        // handle's next callback at the same time.
        Ok(self.after_callback(&core, handle, fd))
    }

    /// Takes the oldest due callback of `handle`, or of any handle if that is 0. `dispatch` says
    /// whether the callback thread or the program asks. Returns [`Step::Wait`] while no callback is
    /// due.
    ///
    /// # Errors
    ///
    /// [`Code::BadHandle`], also when the handle is deregistered meanwhile; [`Code::BadParameter`]:
    /// the program asks for a handle whose callbacks the library runs. The callback thread gets
    /// [`Code::BadHandle`] once no handle is left, and must exit then.
    pub fn next_callback(
        &'static self,
        handle: u32,
        dispatch: Dispatch,
    ) -> Result<Step<Callback<C>, Wait>, Code> {
        let mut core = self.lock_core();
        // The program may ask only for the callbacks that it dispatches. The callback thread is
        // told to exit once no handle is left; a deregistration may be waiting for that.
        if dispatch == Dispatch::Program {
            let is_dispatched = match handle {
                0 => core.ready_fd.is_some(),
                _ => core.registered(handle)?.dispatch == Dispatch::Program,
            };
            if !is_dispatched {
                return Err(Code::BadParameter);
            }
        } else if core.handles.is_empty() {
            let thread = core.threads.callbacks.take();
            core.retire(thread);
            self.changed.notify();
            return Err(Code::BadHandle);
        }
        // Skip the callbacks that are for the other kind of thread, or whose `NCS_Register` has not
        // yet given out the handle. That skips all callbacks of a handle or none, and so keeps
        // their order.
        let due = core.due.iter().position(|due| {
            let registered = core.handles.get(&due.handle);
            (handle == 0 || due.handle == handle)
                && registered.is_some_and(|registered| registered.may_run(dispatch))
        });
        let next = due.and_then(|at| core.due.remove(at));
        let Some(next) = next else {
            return Ok(Step::Wait(wait(&self.changed)));
        };
        core.update_ready_fd();
        // Record the running callback, for which a deregistration must wait.
        if dispatch == Dispatch::Library {
            core.running = Some((process::this_thread(), next.handle));
            core.reporter.send(|| ReportKind::Busy);
        }
        let view = next.view;
        core.reporter
            .send(|| ReportKind::Epoch([view.epoch, view.members, view.failed, view.master]));
        let function = core.registered(next.handle)?.callback;
        Ok(Step::Done(Callback {
            handle: next.handle,
            view,
            function,
        }))
    }

    /// Makes all threads that wait for a callback call [`Self::next_callback`] again.
    pub fn wake_waiters(&self) {
        self.changed.notify();
    }

    /// Replaces the callback thread by the thread that `restart` starts, if the program has ended
    /// it, for example by `pthread_exit` in a callback. The exiting thread calls this method.
    /// Nothing happens if it exits because no handle is left.
    pub fn callback_thread_ended(&self, restart: impl FnOnce() -> Option<Thread>) {
        let mut core = self.lock_core();
        // After a regular exit, `next_callback` has already removed this thread from `threads`.
        if !core
            .threads
            .callbacks
            .as_ref()
            .is_some_and(Thread::is_current)
        {
            return;
        }
        core.running = None;
        core.reporter.send(|| ReportKind::Idle);
        core.threads.callbacks = restart();
        self.changed.notify();
    }

    /// Records that a callback has returned to the callback thread, and wakes the calls, such as
    /// `NCS_Deregister`, that wait for this.
    pub fn callback_ended(&self) {
        let mut core = self.lock_core();
        core.running = None;
        core.reporter.send(|| ReportKind::Idle);
        drop(core);
        self.changed.notify();
    }

    /// Holds back the `result` of a call, such as `NCS_Deregister`, by returning a `Wait` while the
    /// callback thread runs a callback of `handle`. A call from within that callback gets `result`
    /// at once, because it would wait for itself.
    pub(super) fn after_callback<T>(
        &'static self,
        core: &Core<C>,
        handle: u32,
        result: T,
    ) -> Step<T, Wait> {
        let me = process::this_thread();
        let is_running = |(thread, running)| running == handle && thread != me;
        if core.running.is_some_and(is_running) {
            Step::Wait(wait(&self.changed))
        } else {
            Step::Done(result)
        }
    }
}
