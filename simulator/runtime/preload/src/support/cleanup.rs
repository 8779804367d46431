//! Cleanup handlers that also run if `pthread_cancel` or `longjmp` leaves a function, and control
//! over thread cancellation.
//!
//! A wait has things to undo, such as a descriptor to close. But `pthread_cancel` may unwind the
//! wait's frame, and a `longjmp` from a signal handler may skip it. Rust permits neither for a
//! frame with a destructor.
//!
//! So frames in this library have no destructors, and use `_pthread_cleanup_push` instead, which
//! the C library provides for programs that are compiled without exceptions. Both cancellation and
//! `longjmp` call the handlers of the frames that they leave.

use std::ffi::c_void;
use std::mem::MaybeUninit;

use libc::c_int;

/// A cleanup handler, which gets the pointer that was registered with it.
type Routine = extern "C-unwind" fn(*mut c_void);

/// The C library's `struct _pthread_cleanup_buffer`: one entry in a thread's stack of cleanup
/// handlers.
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

/// Calls `act`, and then `routine(argument)`. The routine also runs if thread cancellation or
/// `longjmp` leaves `act`.
pub(crate) fn with_cleanup<R>(
    routine: Routine,
    argument: *mut c_void,
    act: impl FnOnce() -> R,
) -> R {
    let mut buffer = MaybeUninit::uninit();
    // SAFETY: the buffer is writable, and stays where it is until it is popped below or this frame
    // is left.
    unsafe { _pthread_cleanup_push(buffer.as_mut_ptr(), routine, argument) };
    let result = act();
    // SAFETY: `act` has popped every handler that it pushed, so `buffer` is the innermost handler.
    without_cancellation(|| unsafe { _pthread_cleanup_pop(buffer.as_mut_ptr(), 1) });
    result
}

pub(crate) fn without_cancellation<R>(act: impl FnOnce() -> R) -> R {
    let mut before = 0;
    // SAFETY: the only pointer is to the local variable `before`.
    unsafe { pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &mut before) };
    let result = act();
    // SAFETY: the only pointer is to `before`, whose value the first call has returned.
    unsafe { pthread_setcancelstate(before, &mut before) };
    result
}

/// Calls `act` while the thread's cancellation type is `kind`, and passes the previous type to
/// `act`.
fn with_cancel_type<R>(kind: c_int, act: impl FnOnce(c_int) -> R) -> R {
    let mut before = 0;
    // SAFETY: the only pointer is to the local variable `before`.
    unsafe { pthread_setcanceltype(kind, &mut before) };
    let result = act(before);
    // SAFETY: the only pointer is to `before`, whose value the first call has returned.
    unsafe { pthread_setcanceltype(before, &mut before) };
    result
}

/// Calls `wait` with thread cancellation disabled, unless the thread has chosen asynchronous
/// cancellation. This is for replacing a blocking function that POSIX does not make a cancellation
/// point.
pub(crate) fn without_deferred_cancellation<R>(wait: impl FnOnce() -> R) -> R {
    with_cancel_type(PTHREAD_CANCEL_DEFERRED, |own| match own {
        PTHREAD_CANCEL_DEFERRED => without_cancellation(wait),
        _ => wait(),
    })
}

/// Makes a direct system call a cancellation point, by enabling asynchronous cancellation during
/// `call`.
pub(crate) fn cancellable<R>(call: impl FnOnce() -> R) -> R {
    with_cancel_type(PTHREAD_CANCEL_ASYNCHRONOUS, |_| call())
}
