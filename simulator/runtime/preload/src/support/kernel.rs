//! System calls.

use libc::c_long;

use crate::support::errno::fail;
use crate::support::interpose::declare_original;

declare_original!(syscall(c_long, usize, usize, usize, usize, usize, usize) -> c_long);

/// A system call that nothing intercepts, and that is no cancellation point.
///
/// # Safety
///
/// As for the system call.
pub(crate) unsafe fn kernel(number: c_long, [a, b, c, d, e, f]: [usize; 6]) -> c_long {
    match syscall::original() {
        // SAFETY: by the contract.
        Some(original) => unsafe { original(number, a, b, c, d, e, f) },
        None => fail(libc::ENOSYS).into(),
    }
}

/// As [`kernel`], with the arguments that the call has, for a result that is an `int`.
macro_rules! direct {
    ($number:ident($($argument:expr),*)) => {{
        let mut given = [$($argument as usize),*].into_iter();
        let all = std::array::from_fn(|_| given.next().unwrap_or(0));
        $crate::support::kernel::kernel(libc::$number, all) as libc::c_int
    }};
}
pub(crate) use direct;

/// Lets the kernel run another thread, without giving up the turn.
pub(crate) fn yield_processor() {
    // SAFETY: no arguments.
    unsafe { kernel(libc::SYS_sched_yield, [0; 6]) };
}
