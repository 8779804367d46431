//! `read`, for the descriptors whose data this library changes.

use libc::{c_int, c_void, size_t, ssize_t};

use crate::errno::fail;
use crate::original::{self, interpose};
use crate::random;

interpose! {
    missing fail(libc::ENOSYS);

    fn read(fd: c_int, buffer: *mut c_void, size: size_t) -> ssize_t {
        // SAFETY: the caller's own arguments, of which this many bytes were written.
        unsafe {
            let result = original::read.get()?(fd, buffer, size);
            // A device of random numbers fills the buffer.
            if result > 0 && result as usize == size {
                random::after_read(fd, buffer, size);
            }
            Some(result)
        }
    }

    /// `read` in programs compiled with `_FORTIFY_SOURCE`.
    ///
    fn __read_chk(fd: c_int, buffer: *mut c_void, size: size_t, capacity: size_t) -> ssize_t {
        // SAFETY: the caller's own arguments.
        (size <= capacity).then(|| unsafe { read(fd, buffer, size) })
    }
}
