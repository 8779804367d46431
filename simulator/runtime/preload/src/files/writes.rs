//! The functions that write to files.
//!
//! stdio writes by the C library's own calls. Of those, only the ones that `fflush` and `fclose` make can be seen.

use libc::{FILE, c_int, c_uint, c_void, iovec, off_t, size_t, ssize_t};
use quorate_preload_protocol::disks::{DiskAction, Change, FileUse};

use crate::descriptors::close::before_closing;
use crate::files::disk::{Disk, StoredFile};
use crate::files::syncs::flags_of;
use crate::sockets::socket_timeouts::{Direction, part_of, transfer_parts};
use crate::support::errno::{errno, fail, keeping_errno};
use crate::support::interpose::interpose;
use crate::support::kernel::kernel;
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
    first: iovec,
    /// The most bytes that it writes.
    size: size_t,
    /// Negative for the position of the descriptor.
    offset: off_t,
    /// The flags of `pwritev2`.
    flags: c_int,
}

impl Write {
    pub(crate) fn new(fd: c_int, buffer: *const c_void, size: size_t) -> Self {
        Self {
            fd,
            first: part_of(buffer, size),
            offset: -1,
            size,
            flags: 0,
        }
    }

    /// # Safety
    ///
    /// As for `writev`.
    pub(crate) unsafe fn of_parts(fd: c_int, parts: *const iovec, count: c_int) -> Self {
        if parts.is_null() || !(1..=libc::UIO_MAXIOV).contains(&count) {
            return Self::new(fd, std::ptr::null(), 0);
        }
        // SAFETY: by the contract.
        let parts = unsafe { std::slice::from_raw_parts(parts, count as usize) };
        let size = parts
            .iter()
            .map(|part| part.iov_len)
            .fold(0, size_t::saturating_add);
        Self {
            size,
            ..Self::new(fd, parts[0].iov_base, parts[0].iov_len)
        }
    }

    /// A call whose data is in another descriptor, or in a stream.
    ///
    /// # Safety
    ///
    /// `offset` is null or valid.
    unsafe fn copying(fd: c_int, offset: *const off_t, size: size_t) -> Self {
        // SAFETY: by the contract.
        let offset = unsafe { offset.as_ref() }.copied().unwrap_or(-1);
        Self {
            size,
            ..Self::new(fd, std::ptr::null(), 0).at(offset)
        }
    }

    fn at(self, offset: off_t) -> Self {
        Self { offset, ..self }
    }

    /// Makes the call by `original`; `None` if the simulation need not know of it.
    pub(crate) fn make(self, original: impl FnOnce() -> ssize_t) -> Option<ssize_t> {
        let file = StoredFile::of(self.fd)?;
        let flags = flags_of(self.fd);
        let start = match u64::try_from(self.offset) {
            _ if flags & libc::O_APPEND != 0 || self.flags & libc::RWF_APPEND != 0 => file.len,
            Ok(offset) => offset,
            Err(_) => position(self.fd),
        };
        let end_of = |size: size_t| start.saturating_add(size as u64);
        let refusal = |usage| file.disk.refusal(DiskAction::WillUse(file.id, usage));
        let first_len = self.first.iov_len;
        let end = end_of(first_len);
        let of_first = (first_len > 0).then_some(FileUse::Write { start, end });
        let end = end_of(self.size);
        let of_all = (self.size > first_len).then_some(FileUse::WholeWrite { start, end });
        file.before_change(start, end);
        let result = match of_first.into_iter().chain(of_all).find_map(refusal) {
            None => original(),
            Some(refusal) if refusal.part == 0 => fail(refusal.error) as ssize_t,
            Some(refusal) => self.write_short(refusal.part),
        };
        if result > 0 && file.disk.loses_writes() {
            let end = if self.offset < 0 {
                position(self.fd)
            } else {
                end_of(result as size_t)
            };
            let start = end.saturating_sub(result as u64);
            file.report(if end > file.len {
                Change::Extended { start, end }
            } else {
                Change::Overwrote { start, end }
            });
            if flags & libc::O_DSYNC != 0 || self.flags & (libc::RWF_SYNC | libc::RWF_DSYNC) != 0 {
                file.sync("a write with O_SYNC");
            }
        }
        Some(result)
    }

    fn write_short(self, limit: usize) -> ssize_t {
        let number = if self.offset < 0 {
            libc::SYS_write
        } else {
            libc::SYS_pwrite64
        };
        let buffer = self.first.iov_base as usize;
        let size = limit.min(self.first.iov_len);
        let arguments = [self.fd as usize, buffer, size, self.offset as usize, 0, 0];
        // SAFETY: the beginning of the caller's own buffer.
        unsafe { kernel(number, arguments) as ssize_t }
    }
}

fn position(fd: c_int) -> u64 {
    // SAFETY: no pointers.
    keeping_errno(|| unsafe { libc::lseek(fd, 0, libc::SEEK_CUR) }).max(0) as u64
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
        let size = __fpending(stream);
        let fd = keeping_errno(|| libc::fileno(stream));
        let write = Write::copying(fd, std::ptr::null(), size);
        if write.make(|| if original() == 0 { size as ssize_t } else { -1 })? < 0 {
            __fpurge(stream);
            *stream.cast::<c_int>() |= ERROR_SEEN;
            return Some(libc::EOF);
        }
        Some(0)
    }
}

/// The functions that have a second name for large files. Both are equal on 64-bit CPUs.
macro_rules! interpose_writes {
    ($($pwrite:ident $pwritev:ident $pwritev2:ident $sendfile:ident;)*) => {$(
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
                // SAFETY: the caller's own arguments.
                unsafe {
                    let write = Write { flags, ..Write::of_parts(fd, parts, count).at(offset) };
                    write.make(|| original(fd, parts, count, offset, flags))
                }
            }

            fn $sendfile(fd: c_int, from: c_int, offset: *mut off_t, size: size_t) -> ssize_t {
                let original = $sendfile::original()?;
                // SAFETY: the caller's own arguments.
                unsafe { Write::copying(fd, std::ptr::null(), size).make(|| original(fd, from, offset, size)) }
            }
        }
    )*};
}

interpose_writes! {
    pwrite pwritev pwritev2 sendfile;
    pwrite64 pwritev64 pwritev64v2 sendfile64;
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
        unsafe { Write::copying(fd, offset, size).make(|| original(from, start, fd, offset, size, flags)) }
    }

    fn splice(from: c_int, start: *mut off_t, fd: c_int, offset: *mut off_t, size: size_t, flags: c_uint) -> ssize_t {
        let original = Disk::current().and(splice::original())?;
        // SAFETY: the caller's own arguments.
        unsafe { Write::copying(fd, offset, size).make(|| original(from, start, fd, offset, size, flags)) }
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
