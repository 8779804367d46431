//! Implements `NCS_Register`, by which a program gets a *handle* for its lock calls, and has a
//! callback called whenever nodes join or leave.
//!
//! A registration needs a membership. The first registration starts the reader, which connects to
//! corosync and joins the group. Later registrations share that membership.
//!
//! The call runs in steps, between which its thread waits without the library's mutex. A
//! registration goes from `Requested` to `Accepted` or `Refused` when the result is known. Only the
//! registering thread makes it `Registered`, after it has stored the handle for the program. So no
//! callback reports a handle that the program does not know, and a registration whose thread never
//! returns can be recognized and removed.

use super::core::{CallingThread, Core, Handle, Registration};
use super::reporter::Reporter;
use super::{Sdk, Step, Wait, after, threads, wait_until};
use crate::{Code, Input};
use quorate_client::process::{self, Signals, Thread};
use quorate_client::{Options, OptionsError};

/// The reader's stack size, in bytes.
const STACK_SIZE: usize = 2 << 20;

impl<C: Copy + Send + 'static> Sdk<C> {
    /// Runs one step of `NCS_Register`. Returns a `Wait` while the result is outstanding.
    ///
    /// Pass `None` as `handle` in the first step, and keep the updated value for the later steps.
    /// `publish` gives the handle to the program, before the handle's first callback.
    /// `start_callback_thread` is called if that thread is not running.
    ///
    /// # Errors
    ///
    /// [`Code::NotMember`]: this node is not in the cluster; [`Code::NoResources`]: no descriptor
    /// or thread is left, or the group is full; [`Code::BadParameter`]: the environment is invalid;
    /// [`Code::Failure`]: the group has not admitted this process in time, or the same thread has
    /// made another call since. Nothing of the registration is left then.
    pub fn register(
        &'static self,
        callback: C,
        handle: &mut Option<u32>,
        start_callback_thread: impl FnOnce() -> Option<Thread>,
        publish: impl FnOnce(u32),
    ) -> Result<Step<(), Wait>, Code> {
        let mut core = self.lock_core();
        let result =
            self.registration_step(&mut core, callback, handle, start_callback_thread, publish);
        match result {
            Ok(Step::Wait(_)) => {}
            Ok(Step::Done(())) => core.reporter.returned(Code::Success),
            Err(code) => {
                core.reporter.returned(code);
                // If this was the only registration, the reader may have ended. Join it.
                threads::clean_up(core);
            }
        }
        result
    }

    /// Creates the registration if `handle` is `None`, and then returns its result or a `Wait`. A
    /// registration that fails is removed.
    fn registration_step(
        &'static self,
        core: &mut Core<C>,
        callback: C,
        handle: &mut Option<u32>,
        start_callback_thread: impl FnOnce() -> Option<Thread>,
        publish: impl FnOnce(u32),
    ) -> Result<Step<(), Wait>, Code> {
        let handle = match *handle {
            Some(handle) => handle,
            None => *handle.insert(self.request(core, callback)?),
        };
        // The handle is gone if the call was taken for abandoned: by a later registration of this
        // thread, or by the reader.
        let registered = core.handles.get_mut(&handle).ok_or(Code::Failure)?;
        match registered.registration {
            // The group has not yet admitted this process. Wait, or give up at the deadline.
            Registration::Requested => {
                match wait_until(&self.changed, registered.caller.deadline) {
                    Some(wait) => Ok(Step::Wait(wait)),
                    None => {
                        self.remove(core, handle);
                        Err(Code::Failure)
                    }
                }
            }
            // Make sure that the callback thread runs, while the registration can still fail.
            Registration::Accepted => {
                core.threads.callbacks =
                    core.threads.callbacks.take().or_else(start_callback_thread);
                if core.threads.callbacks.is_none() {
                    self.remove(core, handle);
                    return Err(Code::NoResources);
                }
                // The first callback is already queued. It may run as soon as the state is
                // `Registered`, so the program must have the handle before that.
                publish(handle);
                registered.registration = Registration::Registered;
                core.update_ready_fd();
                self.changed.notify();
                Ok(Step::Done(()))
            }
            Registration::Refused(code) => {
                self.remove(core, handle);
                Err(code)
            }
            Registration::Registered => Err(Code::Failure),
        }
    }

    /// Starts a registration, and returns its new handle. The registration shares the present
    /// membership if possible. Otherwise the reader joins the group for it.
    fn request(&'static self, core: &mut Core<C>, callback: C) -> Result<u32, Code> {
        let options = Options::from_environment().map_err(|_: OptionsError| Code::BadParameter)?;
        // A thread waits in one call at a time, so it has abandoned any earlier registration that
        // it has not completed.
        let thread = process::this_thread();
        self.remove_if(core, |caller| caller.thread == thread);
        // Share the present membership unless it is ending. While a handle uses it, that holds even
        // if the environment now names another node.
        let shares_membership = core.membership.as_ref().is_some_and(|membership| {
            let is_used = core
                .handles
                .values()
                .any(|handle| handle.membership == Some(membership.id));
            // A test may deregister, and at once register on another node.
            !membership.is_closing
                && (is_used || membership.connections.options.endpoint == options.endpoint)
        });
        // A new membership may be on another simulated node, to which reports must go from now on.
        // The report of this call fails if a scenario injects an error.
        if !shares_membership {
            core.reporter = Reporter::to(&options.endpoint);
        }
        core.reporter.called("NCS_Register", b"")?;
        let handle = core.new_handle();
        core.handles.insert(
            handle,
            Handle {
                membership: None,
                node: 0,
                callback,
                registration: Registration::Requested,
                dispatch: core.default_dispatch,
                has_left_cluster: false,
                caller: CallingThread {
                    thread,
                    deadline: after(options.timeout),
                    missed_checks: 0,
                },
            },
        );
        // Without a membership to share, the reader takes on the handle when it next joins the
        // group. Start the reader if necessary, with all signals blocked, so that the program's
        // handlers never run in it.
        if shares_membership {
            self.request_membership(core, handle);
        } else if core.threads.reader.is_some() {
            core.next_options = Some(options);
        } else {
            let run = move || self.run_reader(options);
            let Ok(reader) = Thread::start(c"ncs-reader", STACK_SIZE, Signals::Blocked, run) else {
                self.remove(core, handle);
                return Err(Code::NoResources);
            };
            core.threads.reader = Some(reader);
        }
        Ok(handle)
    }

    /// Ties a handle to the present membership. The machine accepts the handle once the group has
    /// admitted this process.
    pub(super) fn request_membership(&self, core: &mut Core<C>, handle: u32) {
        if let (Some(registered), Some(membership)) =
            (core.handles.get_mut(&handle), &core.membership)
        {
            registered.membership = Some(membership.id);
            registered.node = membership.node;
        }
        self.feed(core, Input::Register { handle });
        // The reader removes the handle if the caller does not collect it.
        core.wake_reader();
    }

    /// Deletes each unfinished registration that its thread has abandoned according to `has_left`,
    /// for example by cancellation or `longjmp`.
    pub(super) fn remove_if(&self, core: &mut Core<C>, has_left: impl Fn(&CallingThread) -> bool) {
        let left = core.handles.iter().filter(|(_, handle)| {
            handle.registration != Registration::Registered && has_left(&handle.caller)
        });
        for handle in left.map(|(handle, _)| *handle).collect::<Vec<_>>() {
            self.remove(core, handle);
        }
    }
}
