//! Interposes the functions that may block in the kernel without a timeout, such as `waitpid`,
//! `flock` and `pthread_join`.
//!
//! The result of these functions does not depend on when the thread continues, so they need not
//! announce their wait. With a seeded schedule, the simulator sees in `/proc` that the thread is
//! blocked. When the kernel wakes the thread, the thread asks for a turn before it returns to the
//! program.

use std::ffi::c_void;

use libc::{
    FILE, c_char, c_int, c_uint, id_t, idtype_t, off_t, pid_t, pthread_barrier_t, pthread_t,
    rusage, sembuf, siginfo_t, sigset_t, size_t, ssize_t,
};

use crate::limits::crashes;
use crate::processes::environment::FIRST_PROCESS;
use crate::scheduling::turns;
use crate::support::errno::fail;
use crate::support::interpose::interpose;
use crate::time::{busy_wait, cpu_time};

/// Calls `function`, which may block in the kernel. With a seeded schedule, makes sure that the
/// thread has a turn both before and after the call, because other threads run while it blocks.
pub(crate) fn call<R>(function: impl FnOnce() -> R) -> R {
    turns::regain();
    let result = function();
    turns::resume();
    result
}

/// Returns whether this library must wrap `waitpid` and its variants. With a seeded schedule, the
/// caller must afterwards wait for a turn. If Quorate has started the program, a child's crash must
/// be reported.
fn is_watched() -> bool {
    turns::are_enabled() || FIRST_PROCESS.get().is_some()
}

/// The result of a function that the C library lacks, which becomes 0 or a null pointer.
const MISSING: usize = 0;

/// Interposes functions that need nothing but [`call`] around their originals.
macro_rules! interpose_unannounced {
    ($($name:ident($($argument:ident: $type:ty),*) -> $result:ty;)*) => {
        interpose! {
            missing MISSING;
            $(fn $name($($argument: $type),*) -> $result {
                let original = turns::clock().and($name::original())?;
                // SAFETY: the program's arguments are valid for the original, and are passed on
                // unchanged.
                Some(call(|| unsafe { original($($argument),*) }))
            })*
        }
    };
}

interpose_unannounced! {
    pthread_join(thread: pthread_t, result: *mut *mut c_void) -> c_int;
    thrd_join(thread: pthread_t, result: *mut c_int) -> c_int;
    pthread_barrier_wait(barrier: *mut pthread_barrier_t) -> c_int;
    waitid(kind: idtype_t, id: id_t, info: *mut siginfo_t, options: c_int) -> c_int;
    pclose(stream: *mut FILE) -> c_int;
    sigwait(set: *const sigset_t, number: *mut c_int) -> c_int;
    flock(fd: c_int, operation: c_int) -> c_int;
    lockf(fd: c_int, operation: c_int, length: off_t) -> c_int;
    lockf64(fd: c_int, operation: c_int, length: off_t) -> c_int;
    eventfd_write(fd: c_int, value: u64) -> c_int;
    semop(set: c_int, operations: *mut sembuf, count: size_t) -> c_int;
    mq_receive(queue: c_int, message: *mut c_char, size: size_t, priority: *mut c_uint) -> ssize_t;
    mq_send(queue: c_int, message: *const c_char, size: size_t, priority: c_uint) -> c_int;
    getline(line: *mut *mut c_char, size: *mut size_t, stream: *mut FILE) -> ssize_t;
    getc(stream: *mut FILE) -> c_int;
    fgetc(stream: *mut FILE) -> c_int;
    getchar() -> c_int;
    getc_unlocked(stream: *mut FILE) -> c_int;
    fgetc_unlocked(stream: *mut FILE) -> c_int;
    getchar_unlocked() -> c_int;
    _IO_getc(stream: *mut FILE) -> c_int;
    __uflow(stream: *mut FILE) -> c_int;
    getdelim(line: *mut *mut c_char, size: *mut size_t, end: c_int, stream: *mut FILE) -> ssize_t;
    __getdelim(line: *mut *mut c_char, size: *mut size_t, end: c_int, stream: *mut FILE) -> ssize_t;
    fgets(line: *mut c_char, size: c_int, stream: *mut FILE) -> *mut c_char;
    fgets_unlocked(line: *mut c_char, size: c_int, stream: *mut FILE) -> *mut c_char;
    __fgets_chk(line: *mut c_char, capacity: size_t, size: c_int, stream: *mut FILE) -> *mut c_char;
    __fgets_unlocked_chk(line: *mut c_char, capacity: size_t, size: c_int, stream: *mut FILE) -> *mut c_char;
}

interpose! {
    missing fail(libc::ENOSYS);

    fn wait4(process: pid_t, status: *mut c_int, options: c_int, usage: *mut rusage) -> pid_t {
        let original = wait4::original()?;
        // The status shows a crash, so get it even if the program does not want it.
        let mut own = 0;
        let status = if status.is_null() { &raw mut own } else { status };
        if options & libc::WNOHANG == 0 {
            turns::warn_of_silence();
        }
        // SAFETY: `status` is the program's pointer or points to `own`, and the other arguments are
        // the program's.
        let child = call(|| unsafe { original(process, status, options, usage) });
        // With a seeded schedule, a `WNOHANG` that finds nothing may be part of a loop that spins,
        // and a child that is found gets a simulated CPU time.
        match (child, turns::clock()) {
            (0, Some(clock)) => busy_wait::count(clock),
            // SAFETY: the program passes null or a writable `rusage`.
            (1.., Some(_)) => cpu_time::add_child(unsafe { usage.as_mut() }),
            _ => {}
        }
        if child > 0 {
            // SAFETY: `status` is not null, and the kernel has just written to it.
            crashes::report_child_failure(child, unsafe { *status });
        }
        Some(child)
    }

    fn wait3(status: *mut c_int, options: c_int, usage: *mut rusage) -> pid_t {
        // SAFETY: the program's pointers are null or writable, which is all that `wait4` requires.
        is_watched().then(|| unsafe { wait4(-1, status, options, usage) })
    }

    fn waitpid(process: pid_t, status: *mut c_int, options: c_int) -> pid_t {
        // SAFETY: the program's pointers are null or writable, which is all that `wait4` requires.
        is_watched().then(|| unsafe { wait4(process, status, options, std::ptr::null_mut()) })
    }

    fn wait(status: *mut c_int) -> pid_t {
        // SAFETY: the program's pointers are null or writable, which is all that `wait4` requires.
        is_watched().then(|| unsafe { wait4(-1, status, 0, std::ptr::null_mut()) })
    }
}
