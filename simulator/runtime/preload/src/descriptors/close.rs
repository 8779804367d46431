//! `close`, `dup2` and their relatives. They spare the [private](super::private) descriptors and the [awaited](super::awaited) files.

use libc::{c_int, c_uint};

use crate::descriptors::private::{self, is_private};
use crate::scheduling::connection::slots;
use crate::scheduling::turns;
use crate::support::errno::{fail, keeping_errno};
use crate::support::interpose::interpose;
use crate::support::kernel::direct;
use crate::waits::unannounced;

/// Precedes a call that closes the program's descriptors from `first` to `last`. Keeps `errno`.
pub(crate) fn before_closing(first: c_int, last: c_int) {
    for slot in slots() {
        // A signal handler that closes a descriptor ends the call of its own thread.
        let is_closing =
            |fd| (first..=last).contains(&fd) && slot.is_of_sibling() && !is_private(fd);
        keeping_errno(|| {
            // Without turns, the waiter polls the old number by itself.
            if slot.awaited.duplicate(is_closing) && !turns::are_enabled() {
                slot.wake();
            }
        });
    }
}

/// The result of a call on a descriptor that the program has not opened; `None` for the program's own.
pub(crate) fn refusal(fd: c_int) -> Option<c_int> {
    is_private(fd).then(|| fail(libc::EBADF))
}

/// Makes a call of `fcntl` that waits for a lock; `None` for any other command.
fn await_lock(command: c_int, original: impl FnOnce() -> c_int) -> Option<c_int> {
    matches!(command, libc::F_SETLKW | libc::F_OFD_SETLKW).then(|| unannounced::call(original))
}

/// Precedes `close`, and returns its result if the original must not be called.
pub(crate) fn closing(fd: c_int) -> Option<c_int> {
    before_closing(fd, fd);
    refusal(fd)
}

/// The same for `dup2`.
pub(crate) fn replacing(source: c_int, target: c_int) -> Option<c_int> {
    refusal(source).or_else(|| {
        before_closing(target, target);
        keeping_errno(|| private::vacate(target));
        None
    })
}

/// Closes the program's descriptors up to the last private one in a range, and returns the number after that.
fn close_around_private(mut first: c_int, last: c_int) -> c_int {
    before_closing(first, last);
    while let Some(private) = private::next(first).filter(|fd| *fd <= last) {
        // SAFETY: no pointers, and the program has asked for it.
        keeping_errno(|| unsafe {
            if first < private && direct!(SYS_close_range(first, private - 1)) < 0 {
                (first..private).for_each(|fd| _ = direct!(SYS_close(fd)));
            }
        });
        first = private + 1;
    }
    first
}

/// `close_range`, whose `original` gets another first descriptor.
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
        // SAFETY: no pointers.
        closing_range(first, last, flags, |rest| unsafe { original(rest, last, flags) })
    }

    /// The original returns nothing, and its callers ignore this result.
    ///
    fn closefrom(first: c_int) -> c_int {
        // SAFETY: no pointers.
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
        // SAFETY: the caller's own arguments.
        refusal(fd).or_else(|| await_lock(command, || unsafe { original(fd, command, argument) }))
    }

    fn fcntl64(fd: c_int, command: c_int; ... argument: usize) -> c_int {
        let original = fcntl64::original()?;
        // SAFETY: the caller's own arguments.
        refusal(fd).or_else(|| await_lock(command, || unsafe { original(fd, command, argument) }))
    }
}
