//! Handles the futex operations that Rust, C++ and GLib make through [`syscall`](crate::syscall).
//!
//! A plain wait is [parked](crate::locking::parking) in this library where possible, so a wake
//! operation must wake the parked threads as well as the kernel's waiters. Other waits with a
//! timeout go to the kernel in [repeated attempts](crate::locking::timed_waits).

use std::cell::Cell;
use std::sync::atomic::{AtomicU32, Ordering};

use libc::{c_int, c_long, clockid_t, timespec};
use quorate_preload_protocol::NEVER;
use quorate_preload_protocol::waits::WaitKind;

use crate::locking::parking;
use crate::locking::timed_waits::{self, Object, time_until};
use crate::scheduling::turns;
use crate::scheduling::wait::Wait;
use crate::support::cleanup::without_deferred_cancellation;
use crate::support::errno::{errno, fail};
use crate::support::kernel::kernel;
use crate::time::clock::{Clock, Epoch, nanoseconds_at};

const FUTEX_LOCK_PI2: c_int = 13;

/// The number of the system call `futex_wait`, which Linux 6.7 has added. It is the same on all
/// CPUs.
const SYS_FUTEX_WAIT: c_long = 455;

/// Returns the index of a futex wait's timeout argument, the epoch of its clock, and whether the
/// timeout is relative. Returns `None` for any other system call.
fn timeout_of(number: c_long, arguments: [usize; 6]) -> Option<(usize, Epoch, bool)> {
    // In the newer system calls, the clock is the argument after the timeout.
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

/// Handles a system call that waits for or wakes a futex. Returns `None` for other system calls,
/// and if the kernel can get the call unchanged.
///
/// # Safety
///
/// The arguments must be valid for the system call `number`.
pub(crate) unsafe fn call(number: c_long, arguments: [usize; 6]) -> Option<c_long> {
    // SAFETY: both functions require only that the arguments are valid for the system call, as this
    // function does.
    unsafe { wake(number, arguments).or_else(|| wait(number, arguments)) }
}

/// Handles a futex operation that wakes threads. Returns the number of woken threads, whether they
/// were parked or waited in the kernel, or -1. Returns `None` for any other system call.
///
/// # Safety
///
/// The arguments must be valid for the system call `number`.
unsafe fn wake(number: c_long, mut arguments: [usize; 6]) -> Option<c_long> {
    let [address, operation, count, _, second, bits] = arguments;
    let operation =
        (number == libc::SYS_futex).then_some(operation as c_int & libc::FUTEX_CMD_MASK)?;
    // A plain operation wakes up to `count` waiters of one address, and does nothing else.
    let is_plain = match operation {
        libc::FUTEX_WAKE => true,
        // A set of all bits matches every waiter.
        libc::FUTEX_WAKE_BITSET => bits as u32 == u32::MAX,
        libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE | libc::FUTEX_WAKE_OP => false,
        _ => return None,
    };
    turns::regain();
    // The kernel wakes one waiter even if the count is 0 or negative.
    let count = (count as c_int).max(1) as usize;
    // Wake the parked threads first. The kernel gets the rest of the count.
    let mut parked = 0;
    if is_plain {
        parked = parking::wake(address, count);
        arguments[2] = count - parked;
    }
    let others = if parked < count {
        // SAFETY: the caller's arguments are valid for the system call, and only the count has
        // changed.
        unsafe { kernel(number, arguments) }
    } else {
        0
    };
    if !is_plain {
        // The library cannot requeue or match bit sets, so it wakes all parked threads. A futex
        // waiter has to expect spurious wake-ups.
        parked = parking::wake(address, usize::MAX) + parking::wake(second, usize::MAX);
    }
    turns::may_stall("futex");
    Some(if others < 0 {
        others
    } else {
        others + parked as c_long
    })
}

/// Handles a futex operation that waits, with its timeout in virtual time. Returns `None` for any
/// other system call, and if the kernel can get the call unchanged.
///
/// # Safety
///
/// The arguments must be valid for the system call `number`.
unsafe fn wait(number: c_long, arguments: [usize; 6]) -> Option<c_long> {
    let (position, epoch, is_relative) = timeout_of(number, arguments)?;
    let clock = Clock::regained()?;
    let time = arguments[position] as *const timespec;
    // SAFETY: `timeout_of` has found the argument that is null or a valid `timespec`.
    let wait = match unsafe { nanoseconds_at(time) } {
        Some(time) if is_relative => Wait::new(clock, WaitKind::Parked, "futex", clock.after(time)),
        Some(time) => Wait::absolute(clock, "futex", epoch, time),
        None if time.is_null() => timed_waits::untimed("futex")?,
        None => return None,
    }
    .restarting();
    let result = Cell::new(0);
    // An attempt makes the program's system call with a real deadline in place of its timeout.
    let attempt = |until: &timespec| {
        let until = if is_relative {
            time_until(epoch, until)
        } else {
            *until
        };
        let mut arguments = arguments;
        arguments[position] = (&raw const until).expose_provenance();
        // SAFETY: the program's arguments are valid for `futex`, and only the timeout is replaced,
        // by a local value.
        result.set(unsafe { kernel(number, arguments) });
        if result.get() < 0 { errno() } else { 0 }
    };
    // Park the thread if possible. Otherwise repeat the attempt until the virtual deadline, or
    // leave a call without a timeout to the kernel.
    let error = without_deferred_cancellation(|| {
        // SAFETY: the caller's arguments are valid for `futex`.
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

/// Parks the thread until it is woken or `wait` times out. Returns 0 or an error number. Returns
/// `None` for a wait that must go to the kernel, because this library would not see its end.
///
/// # Safety
///
/// The arguments must be valid for `futex`.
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
        // Another process may wake a shared futex, which this library notices only by retrying.
        0 => turns::clock().map(|_| WaitKind::Retrying)?,
        _ => WaitKind::Parked,
    };
    // SAFETY: the address is the program's futex word, and was checked to be aligned and not null.
    let word = unsafe { AtomicU32::from_ptr(address as *mut u32) };
    // As in the kernel, a word that differs at the start gives `EAGAIN`.
    let mut is_first = true;
    let attempt = |is_woken: bool| {
        let has_changed = || word.load(Ordering::SeqCst) != value as u32;
        // After the first attempt, a changed word stands for the wake-up of a shared futex, which
        // this library cannot see.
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
