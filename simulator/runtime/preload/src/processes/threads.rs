//! Interposes `pthread_create` and `fork`. With a seeded schedule, a new thread or process waits
//! for its first turn before it runs the program's code. A forked child also drops the state that
//! belongs to its parent.

use std::ffi::c_void;

use libc::{c_int, pid_t, pthread_attr_t, pthread_t};
use quorate_preload_protocol::waits::WaitKind;

use crate::randomness::random_stream;
use crate::scheduling::{connection, turns};
use crate::support::errno::fail;
use crate::support::interpose::interpose;
use crate::time::{cpu_time, ledger};
use crate::tools::debugger;

/// The start function of a thread. The function of `thrd_create` returns an `int`, but in the same
/// register.
pub(crate) type Routine = unsafe extern "C-unwind" fn(*mut c_void) -> *mut c_void;

/// The program's start function for a new thread, and its argument.
type Start = (Routine, *mut c_void);

/// Runs first in a new thread: waits for a turn, and then calls the program's start function.
unsafe extern "C-unwind" fn begin(start: *mut c_void) -> *mut c_void {
    turns::ask(WaitKind::Turn, "pthread_create");
    // SAFETY: `start` is the allocation from `create`, which this thread owns, and which contains
    // the program's function and its argument.
    unsafe {
        let (routine, argument) = start.cast::<Start>().read();
        libc::free(start);
        routine(argument)
    }
}

/// Starts a thread that waits for a turn before it calls the program's function in `start`.
/// `original` creates the thread, and returns 0 for success. Returns `None` without a seeded
/// schedule. Like the original, this function allocates.
fn create(start: Start, original: impl FnOnce(Routine, *mut c_void) -> c_int) -> Option<c_int> {
    turns::regain()?;
    // SAFETY: the new allocation has room for a `Start`. The new thread frees it, or this code does
    // if no thread was created.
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
    // SAFETY: the handlers are functions of this library, which stays loaded for the life of the
    // process.
    unsafe { libc::pthread_atfork(Some(before_fork), None, Some(in_child)) };
}

extern "C" fn before_fork() {
    random_stream::before_fork();
}

/// Resets the library's state in the child of a `fork`, and waits for the child's first turn.
extern "C" fn in_child() {
    random_stream::in_child();
    connection::forget_all();
    cpu_time::restart();
    ledger::in_child();
    debugger::allow_tracing();
    turns::ask_after_start("fork");
}

/// Calls `fork`, a way of forking that skips the handlers of `pthread_atfork`, and runs this
/// library's handlers around it.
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
        // SAFETY: the program's arguments are valid for the original, and `begin` passes the
        // program's argument on to the program's function.
        create((routine, argument), |routine, argument| unsafe { original(thread, attributes, routine, argument) })
    }

    fn thrd_create(thread: *mut pthread_t, routine: Routine, argument: *mut c_void) -> c_int {
        let original = thrd_create::original()?;
        // SAFETY: the program's arguments are valid for the original, and `begin` passes the
        // program's argument on to the program's function.
        create((routine, argument), |routine, argument| unsafe { original(thread, routine, argument) })
    }
}

interpose! {
    missing fail(libc::ENOSYS);

    fn fork() -> pid_t {
        turns::regain()?;
        // SAFETY: the function takes no arguments, and the program has asked for the fork.
        let process = unsafe { fork::original()?() };
        turns::may_stall("fork");
        Some(process)
    }

    fn _Fork() -> pid_t {
        let original = _Fork::original()?;
        // SAFETY: the function takes no arguments, and the program has asked for the fork.
        Some(fork_with(|| unsafe { original() }))
    }
}
