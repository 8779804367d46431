//! The timed futex operations, which Rust, C++ and GLib call by [`syscall`](crate::syscall).

use std::cell::Cell;

use libc::{c_int, c_long, clockid_t, timespec};

use crate::clock::{Clock, Epoch, nanoseconds_at};
use crate::deadline::{time_until, wait_in_slices};
use crate::errno::{errno, fail};
use crate::syscall::syscall;

const FUTEX_LOCK_PI2: c_int = 13;

/// `futex_wait` of Linux 6.7, on all CPUs.
const SYS_FUTEX_WAIT: c_long = 455;

/// The position of a call's timeout, its epoch, and whether it is relative.
fn timeout_of(number: c_long, arguments: [usize; 6]) -> Option<(usize, Epoch, bool)> {
    let with_clock = |at: usize| Some((at, Epoch::of(arguments[at + 1] as clockid_t)?, false));
    let operation = match number {
        libc::SYS_futex => arguments[1] as c_int,
        libc::SYS_futex_waitv => return with_clock(3),
        SYS_FUTEX_WAIT => return with_clock(4),
        _ => return None,
    };
    let epoch = match operation & libc::FUTEX_CLOCK_REALTIME {
        0 => Epoch::Boot,
        _ => Epoch::Unix,
    };
    match operation & libc::FUTEX_CMD_MASK {
        libc::FUTEX_WAIT => Some((3, epoch, true)),
        libc::FUTEX_WAIT_BITSET | libc::FUTEX_WAIT_REQUEUE_PI | FUTEX_LOCK_PI2 => {
            Some((3, epoch, false))
        }
        libc::FUTEX_LOCK_PI => Some((3, Epoch::Unix, false)),
        _ => None,
    }
}

/// A system call that waits for a futex with a timeout. `None` for others, in real time, and if the kernel refuses the
/// timeout.
///
/// # Safety
///
/// As for the system call.
pub(crate) unsafe fn wait(number: c_long, arguments: [usize; 6]) -> Option<c_long> {
    let (position, epoch, is_relative) = timeout_of(number, arguments)?;
    // SAFETY: these operations have a time here.
    let time = unsafe { nanoseconds_at(arguments[position] as *const timespec) }?;
    let (clock, original) = (Clock::current()?, syscall::original()?);
    let deadline = match is_relative {
        true => clock.now().saturating_add(time),
        false => clock.time_of(epoch, time),
    };
    let result = Cell::new(0);
    let error = wait_in_slices(clock, epoch, deadline, |until| {
        let until = if is_relative {
            time_until(epoch, until)
        } else {
            *until
        };
        let mut arguments = arguments;
        arguments[position] = (&raw const until).expose_provenance();
        let [a, b, c, d, e, f] = arguments;
        // SAFETY: the caller's own arguments, but for the time.
        result.set(unsafe { original(number, a, b, c, d, e, f) });
        if result.get() < 0 { errno() } else { 0 }
    });
    Some(if error == 0 {
        result.get()
    } else {
        fail(error).into()
    })
}
