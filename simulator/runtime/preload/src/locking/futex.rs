//! The futex operations, which Rust, C++ and GLib call by [`syscall`](crate::syscall).

use std::cell::Cell;
use std::sync::atomic::{AtomicU32, Ordering};

use libc::{c_int, c_long, clockid_t, timespec};
use quorate_preload_protocol::NEVER;
use quorate_preload_protocol::waits::WaitKind;

use crate::locking::timed_waits::{self, Object, time_until};
use crate::locking::parking;
use crate::scheduling::turns;
use crate::scheduling::wait::Wait;
use crate::support::cleanup::without_deferred_cancellation;
use crate::support::errno::{errno, fail};
use crate::support::kernel::kernel;
use crate::time::clock::{Clock, Epoch, nanoseconds_at};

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

/// A system call for a futex. `None` for others, and if the kernel can have it.
///
/// # Safety
///
/// As for the system call.
pub(crate) unsafe fn call(number: c_long, arguments: [usize; 6]) -> Option<c_long> {
    // SAFETY: by the contract.
    unsafe { wake(number, arguments).or_else(|| wait(number, arguments)) }
}

/// # Safety
///
/// As for the system call.
unsafe fn wake(number: c_long, mut arguments: [usize; 6]) -> Option<c_long> {
    let [address, operation, count, _, second, bits] = arguments;
    let operation =
        (number == libc::SYS_futex).then_some(operation as c_int & libc::FUTEX_CMD_MASK)?;
    let is_plain = match operation {
        libc::FUTEX_WAKE => true,
        libc::FUTEX_WAKE_BITSET => bits as u32 == u32::MAX,
        libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE | libc::FUTEX_WAKE_OP => false,
        _ => return None,
    };
    turns::regain();
    let count = (count as c_int).max(1) as usize;
    let mut parked = 0;
    if is_plain {
        parked = parking::wake(address, count);
        arguments[2] = count - parked;
    }
    let others = if parked < count {
        // SAFETY: the caller's own arguments, but for the count.
        unsafe { kernel(number, arguments) }
    } else {
        0
    };
    if !is_plain {
        // A waiter has to expect that it is woken without a reason.
        parked = parking::wake(address, usize::MAX) + parking::wake(second, usize::MAX);
    }
    turns::may_stall("futex");
    Some(if others < 0 {
        others
    } else {
        others + parked as c_long
    })
}

/// # Safety
///
/// As for the system call.
unsafe fn wait(number: c_long, arguments: [usize; 6]) -> Option<c_long> {
    let (position, epoch, is_relative) = timeout_of(number, arguments)?;
    let clock = Clock::regained()?;
    let time = arguments[position] as *const timespec;
    // SAFETY: these operations have a time here.
    let wait = match unsafe { nanoseconds_at(time) } {
        Some(time) if is_relative => Wait::new(clock, WaitKind::Parked, "futex", clock.after(time)),
        Some(time) => Wait::absolute(clock, "futex", epoch, time),
        None if time.is_null() => timed_waits::untimed("futex")?,
        None => return None,
    }
    .restarting();
    let result = Cell::new(0);
    let attempt = |until: &timespec| {
        let until = if is_relative {
            time_until(epoch, until)
        } else {
            *until
        };
        let mut arguments = arguments;
        arguments[position] = (&raw const until).expose_provenance();
        // SAFETY: the caller's own arguments, but for the time.
        result.set(unsafe { kernel(number, arguments) });
        if result.get() < 0 { errno() } else { 0 }
    };
    let error = without_deferred_cancellation(|| {
        // SAFETY: by the contract.
        let parked = (number == libc::SYS_futex)
            .then(|| unsafe { park(wait, arguments) })
            .flatten();
        parked.or_else(|| {
            (wait.deadline != NEVER).then(|| timed_waits::wait(wait, Object::Other, epoch, attempt))
        })
    })?;
    Some(if error == 0 {
        result.get()
    } else {
        fail(error).into()
    })
}

/// Waits without the kernel, and returns an error code. `None` if only the kernel would see the end of the wait.
///
/// # Safety
///
/// As for the system call.
unsafe fn park(
    wait: Wait<'_>,
    [address, operation, value, _, _, bits]: [usize; 6],
) -> Option<c_int> {
    let is_plain = match operation as c_int & libc::FUTEX_CMD_MASK {
        libc::FUTEX_WAIT => true,
        libc::FUTEX_WAIT_BITSET => bits as u32 == u32::MAX,
        _ => false,
    };
    let kind = match operation as c_int & libc::FUTEX_PRIVATE_FLAG {
        _ if !is_plain || address == 0 || address % 4 != 0 => return None,
        0 => turns::clock().map(|_| WaitKind::Retrying)?,
        _ => WaitKind::Parked,
    };
    // SAFETY: the program's own word, which is aligned.
    let word = unsafe { AtomicU32::from_ptr(address as *mut u32) };
    let mut is_first = true;
    let attempt = |is_woken: bool| {
        let has_changed = || word.load(Ordering::SeqCst) != value as u32;
        match std::mem::take(&mut is_first) {
            _ if is_woken => Some(0),
            true => has_changed().then_some(libc::EAGAIN),
            false => (kind == WaitKind::Retrying && has_changed()).then_some(0),
        }
    };
    let wait = Wait { kind, ..wait };
    let result = parking::until(wait, address, attempt, |socket, timeout| {
        wait.park(socket, timeout)
    });
    Some(result.unwrap_or_else(|error| error))
}
