//! Cleanup handlers, which also run if `pthread_cancel` or `longjmp` leaves a function.
//!
//! **Context.** A wait has a descriptor to close. `pthread_cancel` unwinds its frame, `longjmp` from a signal handler
//! skips it. Rust permits neither for a frame with a destructor.
//!
//! **Decision.** `_pthread_cleanup_push`, which the C library provides for programs compiled without
//! exceptions. Cancellation and `longjmp` call the handlers of the frames that they leave.
//!
//! **Consequence.** Frames in this library have no destructors.

use std::ffi::c_void;
use std::mem::MaybeUninit;

use libc::c_int;

type Routine = extern "C-unwind" fn(*mut c_void);

/// The C library's `struct _pthread_cleanup_buffer`.
#[repr(C)]
struct CleanupBuffer {
    routine: Routine,
    argument: *mut c_void,
    cancel_type: c_int,
    previous: *mut CleanupBuffer,
}

unsafe extern "C-unwind" {
    fn _pthread_cleanup_push(buffer: *mut CleanupBuffer, routine: Routine, argument: *mut c_void);
    fn _pthread_cleanup_pop(buffer: *mut CleanupBuffer, execute: c_int);
    fn pthread_setcanceltype(kind: c_int, old: *mut c_int) -> c_int;
    fn pthread_setcancelstate(state: c_int, old: *mut c_int) -> c_int;
}

const PTHREAD_CANCEL_DISABLE: c_int = 1;
const PTHREAD_CANCEL_DEFERRED: c_int = 0;
const PTHREAD_CANCEL_ASYNCHRONOUS: c_int = 1;

/// Calls `act`, then `routine`, which is also called if `act` does not return.
pub(crate) fn with_cleanup<R>(
    routine: Routine,
    argument: *mut c_void,
    act: impl FnOnce() -> R,
) -> R {
    let mut buffer = MaybeUninit::uninit();
    // SAFETY: the buffer is writable, and stays where it is until it is popped below or this frame is left.
    unsafe { _pthread_cleanup_push(buffer.as_mut_ptr(), routine, argument) };
    let result = act();
    // SAFETY: `act` has popped what it pushed, so this is the last one pushed.
    without_cancellation(|| unsafe { _pthread_cleanup_pop(buffer.as_mut_ptr(), 1) });
    result
}

/// Calls `act`, in which functions are not cancellation points.
pub(crate) fn without_cancellation<R>(act: impl FnOnce() -> R) -> R {
    let mut before = 0;
    // SAFETY: the old state is written to a local variable.
    unsafe { pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &mut before) };
    let result = act();
    // SAFETY: as above; the value is one that the function returned.
    unsafe { pthread_setcancelstate(before, &mut before) };
    result
}

/// Calls `act` with this type of cancellation. It gets the thread's own type.
fn with_cancel_type<R>(kind: c_int, act: impl FnOnce(c_int) -> R) -> R {
    let mut before = 0;
    // SAFETY: the old type is written to a local variable.
    unsafe { pthread_setcanceltype(kind, &mut before) };
    let result = act(before);
    // SAFETY: as above; the value is one that the function returned.
    unsafe { pthread_setcanceltype(before, &mut before) };
    result
}

/// Calls a wait that is no cancellation point. It can still be cancelled if the thread has chosen asynchronous cancellation.
pub(crate) fn without_deferred_cancellation<R>(wait: impl FnOnce() -> R) -> R {
    with_cancel_type(PTHREAD_CANCEL_DEFERRED, |own| match own {
        PTHREAD_CANCEL_DEFERRED => without_cancellation(wait),
        _ => wait(),
    })
}

/// Makes a direct system call a cancellation point.
pub(crate) fn cancellable<R>(call: impl FnOnce() -> R) -> R {
    with_cancel_type(PTHREAD_CANCEL_ASYNCHRONOUS, |_| call())
}
