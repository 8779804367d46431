//! Interposes `close`, `dup2` and related functions.
//!
//! A program may close or overwrite any descriptor number. These functions hide the library's
//! [private](super::private) descriptors from it, and keep open the files for which other threads
//! are [waiting](super::awaited).

use libc::{c_int, c_uint};

use crate::descriptors::private::{self, is_private};
use crate::scheduling::connection::slots;
use crate::scheduling::turns;
use crate::support::errno::{fail, keeping_errno};
use crate::support::interpose::interpose;
use crate::support::kernel::direct;
use crate::waits::unannounced;

/// Keeps open the files for which other threads wait, before the program closes its descriptors
/// from `first` to `last`. Leaves `errno` unchanged.
pub(crate) fn before_closing(first: c_int, last: c_int) {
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

/// Fails with `EBADF` if `fd` is one of the library's private descriptors. Returns `None` for any
/// other descriptor.
pub(crate) fn refusal(fd: c_int) -> Option<c_int> {
    is_private(fd).then(|| fail(libc::EBADF))
}

/// Calls `original` as a blocking call if `command` makes `fcntl` wait for a file lock. Returns
/// `None` for any other command.
fn await_lock(command: c_int, original: impl FnOnce() -> c_int) -> Option<c_int> {
    matches!(command, libc::F_SETLKW | libc::F_OFD_SETLKW).then(|| unannounced::call(original))
}

/// Prepares for `close(fd)`. Returns the result of the call if the original must not be called.
pub(crate) fn closing(fd: c_int) -> Option<c_int> {
    before_closing(fd, fd);
    refusal(fd)
}

/// Prepares for `dup2(source, target)`, and moves a private descriptor away from `target`. Returns
/// the result of the call if the original must not be called.
pub(crate) fn replacing(source: c_int, target: c_int) -> Option<c_int> {
    refusal(source).or_else(|| {
        before_closing(target, target);
        keeping_errno(|| private::vacate(target));
        None
    })
}

/// Closes the program's descriptors from `first` up to the last private descriptor in
/// `first..=last`, and skips the private descriptors. Returns the first number that is left for the
/// caller to close.
fn close_around_private(mut first: c_int, last: c_int) -> c_int {
    before_closing(first, last);
    while let Some(private) = private::next(first).filter(|fd| *fd <= last) {
        // SAFETY: these calls take no pointers, and close only descriptors that the program has
        // asked to close.
        keeping_errno(|| unsafe {
            if first < private && direct!(SYS_close_range(first, private - 1)) < 0 {
                (first..private).for_each(|fd| _ = direct!(SYS_close(fd)));
            }
        });
        first = private + 1;
    }
    first
}

/// Implements `close_range` without closing the library's private descriptors. `original` gets the
/// first descriptor of the remaining range. Returns `None` if the call has flags or an empty range.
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
    Some(if rest > last { 0 } else { original(rest) })
}

interpose! {
    missing fail(libc::ENOSYS);

    fn close(fd: c_int) -> c_int {
        closing(fd)
    }

    fn close_range(first: c_uint, last: c_uint, flags: c_int) -> c_int {
        let original = close_range::original()?;
        // SAFETY: `close_range` takes no pointers.
        closing_range(first, last, flags, |rest| unsafe { original(rest, last, flags) })
    }

    /// The original `closefrom` returns nothing, so callers ignore this result.
    ///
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

    fn fstat(fd: c_int, status: *mut libc::stat) -> c_int {
        refusal(fd)
    }

    fn fstat64(fd: c_int, status: *mut libc::stat) -> c_int {
        refusal(fd)
    }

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
