//! `syscall`: timed futex operations of Rust, C++ and GLib, and clocks, sleeps, polls and exec called by number.

use libc::{c_int, c_long, c_void, clockid_t, timespec};

use crate::clock::{Clock, Epoch, nanoseconds};
use crate::deadline::{time_until, wait_in_slices};
use crate::errno::{error_of, fail, result_of};
use crate::exec::completed;
use crate::not_preloaded::examine;
use crate::{clock_gettime, epoll, exec, hostname, original, poll, random, random_stream, sleep};

/// Declared with all arguments that a system call can have. Callers pass fewer; where a variadic function
/// expects the first seven integers does not depend on their number.
///
/// # Safety
///
/// As for the C library's function.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C-unwind" fn syscall(
    number: c_long,
    a: usize,
    b: usize,
    c: usize,
    d: usize,
    e: usize,
    f: usize,
) -> c_long {
    let Some(original) = original::syscall.get() else {
        return fail(libc::ENOSYS).into();
    };
    // SAFETY: the caller's own arguments; those of a call that is known have its types.
    unsafe {
        match number {
            libc::SYS_futex if d != 0 => {
                if let Some(result) = futex_wait([a, b, c, d, e, f]) {
                    return result.into();
                }
            }
            libc::SYS_clock_gettime => {
                return clock_gettime::clock_gettime(a as clockid_t, b as *mut timespec).into();
            }
            libc::SYS_nanosleep => {
                return sleep::nanosleep(a as *const timespec, b as *mut timespec).into();
            }
            libc::SYS_clock_nanosleep => {
                let (time, rest) = (c as *const timespec, d as *mut timespec);
                let error = sleep::clock_nanosleep(a as clockid_t, b as c_int, time, rest);
                return result_of(error).into();
            }
            libc::SYS_ppoll => {
                let timeout = c as *const timespec;
                return poll::ppoll(a as *mut _, b as libc::nfds_t, timeout, d as *const _).into();
            }
            libc::SYS_epoll_pwait2 => {
                let (size, timeout) = (c as c_int, d as *const timespec);
                return epoll::epoll_pwait2(a as c_int, b as *mut _, size, timeout, e as *const _)
                    .into();
            }
            libc::SYS_execve => {
                return exec::execve(a as *const _, b as *const _, c as *const _).into();
            }
            libc::SYS_execveat => {
                examine(a as c_int, b as *const _);
                let start = |envp| original(number, a, b, c, envp as usize, e, f);
                return completed(d as *const _, start)
                    .unwrap_or_else(|| fail(libc::ENOMEM).into());
            }
            // A fork: one of the two is the flags, and the other a null stack.
            libc::SYS_clone
                if random_stream::is_seeded() && (a | b) & libc::CLONE_VM as usize == 0 =>
            {
                return random_stream::fork_with(|| original(number, a, b, c, d, e, f));
            }
            libc::SYS_uname => return hostname::uname(a as *mut _).into(),
            libc::SYS_getrandom => {
                let written = original(number, a, b, c, d, e, f) as isize;
                return random::after_getrandom(a as *mut _, written) as c_long;
            }
            _ => {}
        }
        original(number, a, b, c, d, e, f)
    }
}

/// A futex operation that waits with a timeout. `None` for others, in real time, and if the original
/// refuses the timeout.
///
/// # Safety
///
/// As for the system call.
unsafe fn futex_wait([word, operation, value, timeout, second, mask]: [usize; 6]) -> Option<c_int> {
    let clock = Clock::current()?;
    let original = original::syscall.get()?;
    let operation = operation as c_int;
    let command = operation & libc::FUTEX_CMD_MASK;
    let epoch = match operation & libc::FUTEX_CLOCK_REALTIME {
        0 => Epoch::Boot,
        _ => Epoch::Unix,
    };
    let (epoch, relative) = match command {
        libc::FUTEX_WAIT => (epoch, true),
        libc::FUTEX_WAIT_BITSET | libc::FUTEX_WAIT_REQUEUE_PI => (epoch, false),
        libc::FUTEX_LOCK_PI => (Epoch::Unix, false),
        _ => return None,
    };
    // SAFETY: these operations have a time here.
    let time = nanoseconds(unsafe { (timeout as *const timespec).as_ref() }?)?;
    let deadline = match relative {
        true => clock.now().saturating_add(time),
        false => clock.time_of(epoch, time),
    };
    let error = wait_in_slices(clock, epoch, deadline, |until| {
        let until = if relative {
            time_until(epoch, until)
        } else {
            *until
        };
        let timeout = std::ptr::from_ref(&until).cast::<c_void>() as usize;
        // SAFETY: the caller's own arguments, but for the time.
        let result = unsafe {
            original(
                libc::SYS_futex,
                word,
                operation as usize,
                value,
                timeout,
                second,
                mask,
            )
        };
        error_of(result as c_int)
    });
    Some(result_of(error))
}
