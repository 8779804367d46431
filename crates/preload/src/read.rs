//! `read` and `readv`, for the descriptors whose data or timeout this library changes.

use libc::{c_int, c_void, iovec, size_t, ssize_t};

use crate::errno::fail;
use crate::original::interpose;
use crate::socket_timeouts::{Direction, transfer_parts};
use crate::{overruns, random, timerfd};

/// Changes the bytes that a call has read into a buffer, and returns its result.
///
/// # Safety
///
/// The buffer is valid.
unsafe fn completed(fd: c_int, buffer: iovec, result: ssize_t) -> ssize_t {
    let Ok(size @ 1..) = usize::try_from(result).map(|size| size.min(buffer.iov_len)) else {
        return result;
    };
    // SAFETY: the buffer has at least this size.
    unsafe {
        if size == size_of::<u64>() {
            timerfd::after_read(fd, buffer.iov_base);
        }
        // A device of random numbers fills the buffer.
        if size == buffer.iov_len {
            random::after_read(fd, buffer.iov_base, size);
        }
        overruns::after_read(fd, buffer.iov_base, size);
    }
    result
}

interpose! {
    missing fail(libc::ENOSYS);

    fn read(fd: c_int, buffer: *mut c_void, size: size_t) -> ssize_t {
        let (original, part) = (read::original()?, iovec { iov_base: buffer, iov_len: size });
        // SAFETY: the caller's own arguments.
        unsafe {
            let timed = (size > 0).then(|| transfer_parts(Direction::Receive, fd, &part, 1)).flatten();
            Some(timed.unwrap_or_else(|| completed(fd, part, original(fd, buffer, size))))
        }
    }

    /// `read` in programs compiled with `_FORTIFY_SOURCE`.
    ///
    fn __read_chk(fd: c_int, buffer: *mut c_void, size: size_t, capacity: size_t) -> ssize_t {
        // SAFETY: the caller's own arguments.
        (size <= capacity).then(|| unsafe { read(fd, buffer, size) })
    }

    fn readv(fd: c_int, parts: *const iovec, count: c_int) -> ssize_t {
        let original = readv::original()?;
        // SAFETY: the caller's own arguments; there is a first part if bytes were read.
        unsafe {
            transfer_parts(Direction::Receive, fd, parts, count).or_else(|| match original(fd, parts, count) {
                result @ 1.. => Some(completed(fd, *parts, result)),
                result => Some(result),
            })
        }
    }
}
