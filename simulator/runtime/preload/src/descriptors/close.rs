//! Interposes `close`, `dup2` and related functions, so that a program cannot take away a
//! descriptor that this library still needs.
//!
//! A program may close or overwrite any descriptor number. That endangers two kinds of descriptors:
//!
//! * The library's [private](super::private) descriptors, such as its sockets to the simulator. To
//!   the program they must look unused: `close`, `dup`, `fstat` and `fcntl` fail with `EBADF`,
//!   `close_range` and `closefrom` skip them, and `dup2` first moves them to another number.
//! * The program's descriptors for which another thread is [waiting](super::awaited). The kernel
//!   would keep such a file open until the wait ends, so the waiter first gets a duplicate.
//!
//! For example, if the library has a socket at 960:
//!
//! ```text
//! close(960)      fails with EBADF, and the socket stays open
//! dup2(5, 960)    the library switches to a duplicate, 961; then the C library replaces 960
//! closefrom(3)    closes 3 to 959, and everything from 961
//! ```

use libc::{c_int, c_uint};

use crate::descriptors::private::{self, is_private};
use crate::files::times;
use crate::scheduling::connection::slots;
use crate::scheduling::turns;
use crate::sockets::own_network::{linger_of, report_linger};
use crate::support::errno::{fail, keeping_errno};
use crate::support::interpose::interpose;
use crate::support::kernel::direct;
use crate::waits::unannounced;

/// Gives a duplicate to each other thread that waits for one of the descriptors `first..=last`.
/// Call this before the program closes them. Leaves `errno` unchanged.
pub(crate) fn before_closing(first: c_int, last: c_int) {
    times::forget_descriptors(first, last);
    if first == last {
        report_linger(first);
    }
    for slot in slots() {
        // Only other threads get a duplicate: a signal handler that closes a descriptor ends the
        // call of its own thread.
        let is_closing =
            |fd| (first..=last).contains(&fd) && slot.is_of_sibling() && !is_private(fd);
        keeping_errno(|| {
            // Without a seeded schedule, the waiter polls the old number itself, so wake it to poll
            // the duplicate.
            if slot.awaited.duplicate(is_closing) && !turns::are_enabled() {
                slot.wake();
            }
        });
    }
}

/// Fails with `EBADF` if `fd` is private. Returns `None` if the call may proceed.
pub(crate) fn refusal(fd: c_int) -> Option<c_int> {
    is_private(fd).then(|| fail(libc::EBADF))
}

/// If `command` makes `fcntl` wait for a file lock, calls `original` as an unannounced wait, after
/// which the thread may need a new turn. Returns `None` for any other command.
fn await_lock(command: c_int, original: impl FnOnce() -> c_int) -> Option<c_int> {
    matches!(command, libc::F_SETLKW | libc::F_OFD_SETLKW).then(|| unannounced::call(original))
}

/// Prepares for `close(fd)`. Fails with `EBADF` if `fd` is private. After `None`, the caller must
/// close `fd`.
pub(crate) fn closing(fd: c_int) -> Option<c_int> {
    before_closing(fd, fd);
    refusal(fd)
}

/// Prepares for `dup2(source, target)`, which closes `target`, and moves a private descriptor away
/// from that number. Fails with `EBADF` if `source` is private. After `None`, the caller must make
/// the call.
pub(crate) fn replacing(source: c_int, target: c_int) -> Option<c_int> {
    refusal(source).or_else(|| {
        before_closing(target, target);
        keeping_errno(|| private::vacate(target));
        None
    })
}

/// Closes the range `first..=last` up to its last private descriptor, and spares the private ones.
/// Returns the number from which the caller must close the rest. For 3 to 1000 with a private 960,
/// this closes 3 to 959 and returns 961.
fn close_around_private(mut first: c_int, last: c_int) -> c_int {
    before_closing(first, last);
    while let Some(private) = private::next(first).filter(|fd| *fd <= last) {
        // SAFETY: these calls take no pointers, and close only descriptors that the program has
        // asked to close.
        keeping_errno(|| unsafe {
            // Close the gap below `private`, one by one if the kernel lacks `close_range`.
            if first < private && direct!(SYS_close_range(first, private - 1)) < 0 {
                (first..private).for_each(|fd| _ = direct!(SYS_close(fd)));
            }
        });
        first = private + 1;
    }
    first
}

/// Implements `close_range`. `original` closes the part of the range above the private descriptors,
/// and gets the first number of that part. Returns `None`, so that the caller makes the call
/// unchanged, if the call has flags or an empty range.
pub(crate) fn closing_range(
    first: c_uint,
    last: c_uint,
    flags: c_int,
    original: impl FnOnce(c_uint) -> c_int,
) -> Option<c_int> {
    if flags != 0 || first > last {
        return None;
    }
    let last_possible = last.try_into().unwrap_or(c_int::MAX);
    let rest = close_around_private(first.try_into().ok()?, last_possible) as c_uint;
    // Nothing is left if the range ends with a private descriptor.
    Some(if rest > last { 0 } else { original(rest) })
}

interpose! {
    missing fail(libc::ENOSYS);

    fn close(fd: c_int) -> c_int {
        closing(fd).or_else(|| {
            let original = linger_of(fd).and(close::original())?;
            // SAFETY: `close` takes no pointers.
            Some(unannounced::call(|| unsafe { original(fd) }))
        })
    }

    fn close_range(first: c_uint, last: c_uint, flags: c_int) -> c_int {
        let original = close_range::original()?;
        // SAFETY: `close_range` takes no pointers.
        closing_range(first, last, flags, |rest| unsafe { original(rest, last, flags) })
    }

    /// Closes all descriptors from `first` upwards, except the private ones. The C library's
    /// `closefrom` returns nothing, so callers ignore this result.
    fn closefrom(first: c_int) -> c_int {
        // SAFETY: `closefrom` takes no pointers.
        Some(unsafe { closefrom::original()?(close_around_private(first.max(0), c_int::MAX)) })
    }

    fn dup(fd: c_int) -> c_int {
        refusal(fd)
    }

    fn dup2(source: c_int, target: c_int) -> c_int {
        replacing(source, target)
    }

    fn dup3(source: c_int, target: c_int, flags: c_int) -> c_int {
        replacing(source, target)
    }

    // Programs use `fcntl` to find out which descriptors are open.
    fn fcntl(fd: c_int, command: c_int; ... argument: usize) -> c_int {
        let original = fcntl::original()?;
        // SAFETY: the program's arguments are valid for `fcntl`, and are passed on unchanged.
        refusal(fd).or_else(|| await_lock(command, || unsafe { original(fd, command, argument) }))
    }

    fn fcntl64(fd: c_int, command: c_int; ... argument: usize) -> c_int {
        let original = fcntl64::original()?;
        // SAFETY: the program's arguments are valid for `fcntl`, and are passed on unchanged.
        refusal(fd).or_else(|| await_lock(command, || unsafe { original(fd, command, argument) }))
    }
}
