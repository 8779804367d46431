//! New threads and processes wait for their first turn.

use std::ffi::c_void;

use libc::{c_int, pid_t, pthread_attr_t, pthread_t};
use quorate_preload_protocol::waits::WaitKind;

use crate::randomness::random_stream;
use crate::scheduling::{connection, turns};
use crate::support::errno::fail;
use crate::support::interpose::interpose;
use crate::time::cpu_time;
use crate::tools::debugger;

/// The function of `thrd_create` returns an `int` in the same register.
pub(crate) type Routine = unsafe extern "C-unwind" fn(*mut c_void) -> *mut c_void;

type Start = (Routine, *mut c_void);

unsafe extern "C-unwind" fn begin(start: *mut c_void) -> *mut c_void {
    turns::ask(WaitKind::Turn, "pthread_create");
    // SAFETY: the allocation of `create`, with the program's own function and argument.
    unsafe {
        let (routine, argument) = start.cast::<Start>().read();
        libc::free(start);
        routine(argument)
    }
}

/// Starts a thread by `original`, which returns 0 for success. Like it, this allocates.
fn create(start: Start, original: impl FnOnce(Routine, *mut c_void) -> c_int) -> Option<c_int> {
    turns::regain()?;
    // SAFETY: the new allocation has room for this, and belongs to the thread if there is one.
    let result = unsafe {
        let copy = std::ptr::NonNull::new(libc::malloc(size_of::<Start>()))?;
        copy.cast::<Start>().write(start);
        let result = original(begin, copy.as_ptr());
        if result != 0 {
            libc::free(copy.as_ptr());
        }
        result
    };
    turns::may_stall("pthread_create");
    Some(result)
}

#[used]
#[unsafe(link_section = ".init_array")]
static WATCH_FORKS: extern "C" fn() = watch_forks;

extern "C" fn watch_forks() {
    // SAFETY: the handlers live as long as the process.
    unsafe { libc::pthread_atfork(Some(before_fork), None, Some(in_child)) };
}

extern "C" fn before_fork() {
    random_stream::before_fork();
}

extern "C" fn in_child() {
    random_stream::in_child();
    connection::forget_all();
    cpu_time::restart();
    debugger::allow_tracing();
    turns::ask(WaitKind::Turn, "fork");
}

/// Forks by a function that runs no handlers.
pub(crate) fn fork_with<R: Copy + Into<i64>>(fork: impl FnOnce() -> R) -> R {
    before_fork();
    let process = fork();
    if process.into() == 0 {
        in_child();
    }
    process
}

interpose! {
    missing libc::ENOSYS;

    fn pthread_create(thread: *mut pthread_t, attributes: *const pthread_attr_t, routine: Routine, argument: *mut c_void) -> c_int {
        let original = pthread_create::original()?;
        // SAFETY: the caller's own arguments, which `begin` passes on.
        create((routine, argument), |routine, argument| unsafe { original(thread, attributes, routine, argument) })
    }

    fn thrd_create(thread: *mut pthread_t, routine: Routine, argument: *mut c_void) -> c_int {
        let original = thrd_create::original()?;
        // SAFETY: the caller's own arguments, which `begin` passes on.
        create((routine, argument), |routine, argument| unsafe { original(thread, routine, argument) })
    }
}

interpose! {
    missing fail(libc::ENOSYS);

    fn fork() -> pid_t {
        turns::regain()?;
        // SAFETY: no arguments.
        let process = unsafe { fork::original()?() };
        turns::may_stall("fork");
        Some(process)
    }

    fn _Fork() -> pid_t {
        let original = _Fork::original()?;
        // SAFETY: no arguments.
        Some(fork_with(|| unsafe { original() }))
    }
}
