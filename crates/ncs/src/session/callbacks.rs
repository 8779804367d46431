//! Selects the next epoch callback, and the thread that runs it.

use super::core::Core;
use super::{Sdk, Step, Wait, wait};
use crate::{Code, View};
use quorate_client::process::{self, Thread};
use quorate_client::wait::Wakeup;
use quorate_proto::ncs_report::ReportKind;
use std::os::fd::{AsFd, AsRawFd, RawFd};
use std::sync::Arc;

/// Where a callback runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dispatch {
    /// In the library's callback thread.
    Library,
    /// In a thread of the program, by `ncs_dispatch`.
    Program,
}

/// A callback to be run now.
#[derive(Clone, Copy, Debug)]
pub struct Callback<C> {
    /// The handle that the callback belongs to.
    pub handle: u32,
    /// The callback's parameters.
    pub view: View,
    /// The function to call.
    pub function: C,
}

impl<C: Copy + Send + 'static> Sdk<C> {
    /// Lets the program run a handle's callbacks from now on, with [`Self::next_callback`]. Handle
    /// 0 stands for all handles that are registered later. Returns a descriptor that is readable
    /// while a callback is due.
    ///
    /// # Errors
    ///
    /// [`Code::BadHandle`]; [`Code::NoResources`]: no descriptor is left.
    pub fn dispatch_by_program(&'static self, handle: u32) -> Result<Step<RawFd, Wait>, Code> {
        let mut core = self.lock_core();
        if handle != 0 {
            core.registered(handle)?;
        }
        let ready = match &core.ready_fd {
            Some(ready) => Arc::clone(ready),
            None => Arc::new(Wakeup::new().map_err(|_| Code::NoResources)?),
        };
        let fd = ready.as_fd().as_raw_fd();
        core.ready_fd = Some(ready);
        match core.handles.get_mut(&handle) {
            Some(known) => known.dispatch = Dispatch::Program,
            None => core.default_dispatch = Dispatch::Program,
        }
        core.update_ready_fd();
        Ok(self.after_callback(&core, handle, fd))
    }

    /// Takes the next callback of `handle`, or of any handle if `handle` is 0. Returns
    /// [`Step::Wait`] while no callback is due.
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

    /// Ends the waits that [`Self::next_callback`] has returned.
    pub fn wake_waiters(&self) {
        self.changed.notify();
    }

    /// Records that the calling callback thread exits. If the program has ended the thread,
    /// `restart` starts a new callback thread.
    pub fn callback_thread_ended(&self, restart: impl FnOnce() -> Option<Thread>) {
        let mut core = self.lock_core();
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

    /// Records that a callback in the callback thread has returned.
    pub fn callback_ended(&self) {
        let mut core = self.lock_core();
        core.running = None;
        core.reporter.send(|| ReportKind::Idle);
        drop(core);
        self.changed.notify();
    }

    /// Holds back `result` while the callback thread runs a callback of `handle`. A call from the
    /// callback thread itself does not wait.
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
