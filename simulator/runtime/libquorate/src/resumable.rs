//! Runs the bodies of the C functions, and suspends a body while it waits for another process.
//!
//! Most functions wait for the cluster's process, and a thread may leave a function during that
//! wait: it may be cancelled, or a signal handler may call `siglongjmp`. In Rust that is undefined
//! behaviour if a stack frame has a destructor to run (see [`quorate_ffi`]). Yet the function needs
//! values with destructors, such as its connection.
//!
//! So a body never blocks. To wait, it moves its state into thread-local storage and returns
//! [`Error::Pending`]. [`call_result`] then waits with nothing on the stack, and runs the body
//! again *from its beginning*. For example:
//!
//! ```text
//! first run    checks the arguments, connects, sends the request, saves the connection
//! (wait)       poll(2) on the connection; the thread may leave here
//! second run   checks the arguments again, takes the connection back, reads the reply
//! ```
//!
//! Whatever a body does before it calls [`advance_or_suspend`] must therefore be safe to repeat. If
//! the thread leaves during the wait, the state is dropped when the thread ends.

use std::any::Any;
use std::cell::RefCell;
use std::mem::{ManuallyDrop, needs_drop};
use std::ptr;

use quorate_ffi::{Panicked, Step};

use crate::error::{Error, set_last};
use crate::types::quorate_error;
use crate::waiting::Wait;

/// Runs the `body` of the C function named `function` until it has a result. If the body fails or
/// panics, stores the thread's error message and returns the error code.
#[inline(always)]
pub(crate) fn call_result<T, F: Fn() -> Result<T, Error>>(
    function: &str,
    body: F,
) -> Result<T, quorate_error> {
    // The closure stays on the stack during a wait, so it must not have a destructor.
    const { assert!(!needs_drop::<F>()) };
    // `complete` calls `step` and the wait that it returns in turn, until a step is done. `after`
    // is the previous wait, by which `resume` finds the saved state.
    let mut after = None;
    let step = || match resume(after, &body) {
        Ok(result) => Step::Done(Ok(result)),
        Err(Error::Pending(wait)) => {
            after = Some(wait);
            Step::Wait(wait)
        }
        Err(Error::Failed { code, text }) => {
            set_last(function, &text);
            Step::Done(Err(code))
        }
    };
    match quorate_ffi::complete(step, Wait::wait) {
        Ok(result) => result,
        Err(Panicked) => {
            set_last(function, "internal error in libquorate");
            Err(quorate_error::QUORATE_ERR_SYSTEM)
        }
    }
}

/// Like [`call_result`], for a C function whose only result is an error code.
#[inline(always)]
pub(crate) fn call_status(function: &str, body: impl Fn() -> Result<(), Error>) -> quorate_error {
    match call_result(function, body) {
        Ok(()) => quorate_error::QUORATE_OK,
        Err(code) => code,
    }
}

/// The saved states of a thread's suspended bodies, such as their open connections.
#[derive(Default)]
struct Suspended {
    /// The saved state of each waiting function, with the id of its [`Wait`]. There is more than
    /// one entry if a signal handler calls this library during a wait.
    waiting: Vec<(usize, Box<dyn Any>)>,
    /// The state that was saved before the wait that has just ended, until the body takes it back
    /// through [`advance_or_suspend`].
    resumed: Option<Box<dyn Any>>,
}

thread_local! {
    /// This has no destructor, because handlers of atexit(3) run after those, and may call us.
    static SUSPENDED: RefCell<ManuallyDrop<Suspended>> = RefCell::default();
    static THREAD_END: ThreadEnd = const { ThreadEnd };
}

/// Drops the saved states when the thread ends.
struct ThreadEnd;

impl Drop for ThreadEnd {
    fn drop(&mut self) {
        drop(ManuallyDrop::into_inner(SUSPENDED.take()));
    }
}

/// Runs `body` once. `after` is the wait that has just ended, if any, whose saved state becomes
/// available to [`advance_or_suspend`].
pub(crate) fn resume<T>(after: Option<Wait>, body: impl FnOnce() -> T) -> T {
    // The first access registers the destructor.
    let _ = THREAD_END.try_with(|_| {});
    SUSPENDED.with_borrow_mut(|suspended| {
        let waiting = &mut suspended.waiting;
        let at = after.and_then(|wait| waiting.iter().position(|(id, _)| *id == wait.id));
        suspended.resumed = at.map(|at| waiting.swap_remove(at).1);
    });
    body()
}

/// Continues an operation that may have to wait, such as a request to the cluster. Calls `advance`
/// once with the body's state, which is `initial` in the first run, and returns the result if the
/// operation is done. If `advance` asks to wait, saves the state for the next run and returns
/// [`Error::Pending`].
pub(crate) fn advance_or_suspend<S: 'static, T>(
    initial: S,
    advance: impl FnOnce(&mut S) -> Result<Step<T, Wait>, Error>,
) -> Result<T, Error> {
    let resumed = SUSPENDED.with_borrow_mut(|suspended| suspended.resumed.take());
    let mut state = match resumed.map(Box::<dyn Any>::downcast) {
        Some(Ok(state)) => state,
        _ => Box::new(initial),
    };
    match advance(&mut state)? {
        Step::Done(result) => Ok(result),
        Step::Wait(mut wait) => {
            // The address of the boxed state is unique while the state exists, so it serves as the
            // id.
            wait.id = ptr::from_ref(&*state).addr();
            SUSPENDED.with_borrow_mut(|suspended| suspended.waiting.push((wait.id, state)));
            Err(Error::Pending(wait))
        }
    }
}
