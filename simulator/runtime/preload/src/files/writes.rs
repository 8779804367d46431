//! The functions that write to files or truncate them.
//!
//! stdio writes by the C library's own calls. Of those, only the ones that `fflush` and `fclose` make can be seen.

use libc::{FILE, c_char, c_int, c_uint, c_void, iovec, mode_t, off_t, size_t, ssize_t};
use quorate_clock::disks::Action;

use crate::descriptors::close::before_closing;
use crate::files::disk::Disk;
use crate::files::syncs::is_synchronous;
use crate::sockets::node_socket::status;
use crate::sockets::socket_timeouts::{Direction, part_of, transfer_parts};
use crate::support::errno::{errno, fail, keeping_errno, set_errno};
use crate::support::original::interpose;
use crate::syscall::kernel;
use crate::waits::unannounced;

/// The flag of `ferror` in the first field of a stream, which the macros of old headers make a part of the ABI.
const ERROR_SEEN: c_int = 0x20;

unsafe extern "C" {
    fn __fpending(stream: *mut FILE) -> size_t;
    fn __fpurge(stream: *mut FILE);
}

/// A call that writes to a descriptor.
#[derive(Clone, Copy)]
pub(crate) struct Write {
    fd: c_int,
    /// The data of which a failing disk may take a part.
    first: (*const c_void, size_t),
    /// Negative for the position of the descriptor.
    offset: off_t,
    /// Whether the call has a flag like `O_DSYNC`.
    syncs: bool,
}

impl Write {
    pub(crate) fn new(fd: c_int, buffer: *const c_void, size: size_t) -> Self {
        Self {
            fd,
            first: (buffer, size),
            offset: -1,
            syncs: false,
        }
    }

    /// # Safety
    ///
    /// As for `writev`.
    pub(crate) unsafe fn of_parts(fd: c_int, parts: *const iovec, count: c_int) -> Self {
        // SAFETY: by the contract.
        match unsafe { parts.as_ref() } {
            Some(first) if count > 0 => Self::new(fd, first.iov_base, first.iov_len),
            _ => Self::new(fd, std::ptr::null(), 0),
        }
    }

    /// A call whose data is in another descriptor.
    ///
    /// # Safety
    ///
    /// `offset` is null or valid.
    unsafe fn copying(fd: c_int, offset: *const off_t) -> Self {
        // SAFETY: by the contract.
        let offset = unsafe { offset.as_ref() }.copied().unwrap_or(-1);
        Self::new(fd, std::ptr::null(), 0).at(offset)
    }

    fn at(self, offset: off_t) -> Self {
        Self { offset, ..self }
    }

    /// Makes the call by `original`; `None` if the simulation need not know of it.
    pub(crate) fn make(self, original: impl FnOnce() -> ssize_t) -> Option<ssize_t> {
        let (disk, file) = Disk::with_file(self.fd)?;
        let result = match disk.refusal(Action::Asks(file, self.first.1 as u64)) {
            None => original(),
            Some(refusal) if refusal.part == 0 => fail(refusal.error) as ssize_t,
            Some(refusal) => {
                let number = if self.offset < 0 {
                    libc::SYS_write
                } else {
                    libc::SYS_pwrite64
                };
                let size = refusal.part.min(self.first.1);
                let arguments = [
                    self.fd as usize,
                    self.first.0 as usize,
                    size,
                    self.offset as usize,
                    0,
                    0,
                ];
                // SAFETY: the beginning of the caller's own buffer.
                unsafe { kernel(number, arguments) as ssize_t }
            }
        };
        if result > 0 && disk.loses_writes() {
            let end = if self.offset < 0 {
                position(self.fd)
            } else {
                self.offset + result as off_t
            };
            disk.tell(Action::Wrote(file, end as u64));
            if self.syncs || is_synchronous(self.fd) {
                disk.sync("a write with O_SYNC", |end| Action::Syncs(file, end));
            }
        }
        Some(result)
    }
}

fn position(fd: c_int) -> off_t {
    // SAFETY: no pointers.
    unsafe { libc::lseek(fd, 0, libc::SEEK_CUR) }
}

/// Reports that a call may have created or emptied a file. Returns the descriptor.
pub(crate) fn after_creating(fd: c_int) -> c_int {
    if let Some((disk, file)) = Disk::with_file(fd) {
        if status(fd).st_size == 0 {
            disk.tell(Action::Truncated(file, 0));
        }
    }
    fd
}

/// The `errno` of a call that allocates space for a file, if it fails.
pub(crate) fn allocation_error(fd: c_int) -> Option<c_int> {
    let (disk, file) = Disk::with_file(fd)?;
    disk.error_of(file)
}

/// Writes what a stream has in its buffer by `original`, or discards it as the C library does after an error.
///
/// # Safety
///
/// The stream is null or valid.
unsafe fn flush(stream: *mut FILE, original: impl FnOnce() -> c_int) -> Option<c_int> {
    Disk::current()?;
    // SAFETY: by the contract.
    unsafe {
        if stream.is_null() || __fpending(stream) == 0 {
            return None;
        }
        let reason = errno();
        let fd = libc::fileno(stream);
        set_errno(reason);
        let (disk, file) = Disk::with_file(fd)?;
        if let Some(error) = disk.error_of(file) {
            __fpurge(stream);
            *stream.cast::<c_int>() |= ERROR_SEEN;
            return Some(fail(error));
        }
        let result = original();
        disk.tell(Action::Wrote(file, position(fd) as u64));
        Some(result)
    }
}

/// The functions that have a second name for large files. Both are equal on 64-bit CPUs.
macro_rules! interpose_writes {
    ($($pwrite:ident $pwritev:ident $pwritev2:ident $sendfile:ident $fallocate:ident $ftruncate:ident $creat:ident;)*) => {$(
        interpose! {
            missing fail(libc::ENOSYS);

            fn $pwrite(fd: c_int, buffer: *const c_void, size: size_t, offset: off_t) -> ssize_t {
                let original = $pwrite::original()?;
                // SAFETY: the caller's own arguments.
                Write::new(fd, buffer, size).at(offset).make(|| unsafe { original(fd, buffer, size, offset) })
            }

            fn $pwritev(fd: c_int, parts: *const iovec, count: c_int, offset: off_t) -> ssize_t {
                let original = Disk::current().and($pwritev::original())?;
                // SAFETY: the caller's own arguments.
                unsafe { Write::of_parts(fd, parts, count).at(offset).make(|| original(fd, parts, count, offset)) }
            }

            fn $pwritev2(fd: c_int, parts: *const iovec, count: c_int, offset: off_t, flags: c_int) -> ssize_t {
                let original = Disk::current().and($pwritev2::original())?;
                let syncs = flags & (libc::RWF_SYNC | libc::RWF_DSYNC) != 0;
                // SAFETY: the caller's own arguments.
                unsafe {
                    let write = Write { syncs, ..Write::of_parts(fd, parts, count).at(offset) };
                    write.make(|| original(fd, parts, count, offset, flags))
                }
            }

            fn $sendfile(fd: c_int, from: c_int, offset: *mut off_t, size: size_t) -> ssize_t {
                let original = $sendfile::original()?;
                // SAFETY: the caller's own arguments.
                unsafe { Write::copying(fd, std::ptr::null()).make(|| original(fd, from, offset, size)) }
            }

            fn $fallocate(fd: c_int, mode: c_int, offset: off_t, size: off_t) -> c_int {
                allocation_error(fd).map(fail)
            }

            fn $ftruncate(fd: c_int, length: off_t) -> c_int {
                let (disk, file) = Disk::with_file(fd)?;
                // SAFETY: no pointers.
                let result = unsafe { $ftruncate::original()?(fd, length) };
                if result == 0 {
                    disk.tell(Action::Truncated(file, length as u64));
                }
                Some(result)
            }

            fn $creat(path: *const c_char, mode: mode_t) -> c_int {
                // SAFETY: the caller's own arguments.
                Some(after_creating(unsafe { $creat::original()?(path, mode) }))
            }
        }
    )*};
}

interpose_writes! {
    pwrite pwritev pwritev2 sendfile fallocate ftruncate creat;
    pwrite64 pwritev64 pwritev64v2 sendfile64 fallocate64 ftruncate64 creat64;
}

interpose! {
    missing fail(libc::ENOSYS);

    fn write(fd: c_int, buffer: *const c_void, size: size_t) -> ssize_t {
        let original = write::original()?;
        // SAFETY: the caller's own arguments.
        unsafe {
            let original = || unannounced::call(|| original(fd, buffer, size));
            let written = (size > 0).then(|| Write::new(fd, buffer, size).make(original)).flatten();
            Some(written.or_else(|| transfer_parts(Direction::Send, fd, &part_of(buffer, size), 1)).unwrap_or_else(original))
        }
    }

    fn writev(fd: c_int, parts: *const iovec, count: c_int) -> ssize_t {
        let original = writev::original()?;
        // SAFETY: the caller's own arguments.
        unsafe {
            let original = || unannounced::call(|| original(fd, parts, count));
            let written = Disk::current().and_then(|_| Write::of_parts(fd, parts, count).make(original));
            Some(written.or_else(|| transfer_parts(Direction::Send, fd, parts, count)).unwrap_or_else(original))
        }
    }

    fn copy_file_range(from: c_int, start: *mut off_t, fd: c_int, offset: *mut off_t, size: size_t, flags: c_uint) -> ssize_t {
        let original = Disk::current().and(copy_file_range::original())?;
        // SAFETY: the caller's own arguments.
        unsafe { Write::copying(fd, offset).make(|| original(from, start, fd, offset, size, flags)) }
    }

    fn splice(from: c_int, start: *mut off_t, fd: c_int, offset: *mut off_t, size: size_t, flags: c_uint) -> ssize_t {
        let original = Disk::current().and(splice::original())?;
        // SAFETY: the caller's own arguments.
        unsafe { Write::copying(fd, offset).make(|| original(from, start, fd, offset, size, flags)) }
    }

    fn fflush(stream: *mut FILE) -> c_int {
        let original = fflush::original()?;
        // SAFETY: the caller's own argument.
        unsafe { flush(stream, || original(stream)) }
    }

    fn fflush_unlocked(stream: *mut FILE) -> c_int {
        let original = fflush_unlocked::original()?;
        // SAFETY: the caller's own argument.
        unsafe { flush(stream, || original(stream)) }
    }

    fn fclose(stream: *mut FILE) -> c_int {
        let (write, close) = (fflush::original()?, fclose::original()?);
        // SAFETY: the caller's own argument.
        unsafe {
            let fd = keeping_errno(|| libc::fileno(stream));
            before_closing(fd, fd);
            let (flushed, reason) = (flush(stream, || write(stream))?, errno());
            let closed = close(stream);
            Some(if flushed == 0 { closed } else { fail(reason) })
        }
    }
}
