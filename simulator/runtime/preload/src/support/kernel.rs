//! Direct system calls, which bypass this library's interposed functions and a sanitizer's
//! interceptors.

use libc::c_long;

use crate::support::errno::fail;
use crate::support::interpose::declare_original;

declare_original!(syscall(c_long, usize, usize, usize, usize, usize, usize) -> c_long);

/// Makes a system call that nothing intercepts, and that is no cancellation point. Returns -1 and
/// sets `errno` on failure.
///
/// # Safety
///
/// The arguments must be valid for the system call `number`.
pub(crate) unsafe fn kernel(number: c_long, [a, b, c, d, e, f]: [usize; 6]) -> c_long {
    match syscall::original() {
        // SAFETY: the caller guarantees that the arguments are valid for this system call.
        Some(original) => unsafe { original(number, a, b, c, d, e, f) },
        None => fail(libc::ENOSYS).into(),
    }
}

/// Makes a system call through [`kernel`], as in `direct!(SYS_close(fd))`. Arguments that are left
/// out are 0, and the result is cast to `c_int`.
macro_rules! direct {
    ($number:ident($($argument:expr),*)) => {{
        let mut given = [$($argument as usize),*].into_iter();
        let all = std::array::from_fn(|_| given.next().unwrap_or(0));
        $crate::support::kernel::kernel(libc::$number, all) as libc::c_int
    }};
}
pub(crate) use direct;

/// Lets the kernel run another thread. Unlike the interposed `sched_yield`, this does not involve
/// the simulator.
pub(crate) fn yield_processor() {
    // SAFETY: `sched_yield` takes no pointers.
    unsafe { kernel(libc::SYS_sched_yield, [0; 6]) };
}
