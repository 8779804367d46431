//! Interposes the functions that write to files, so that the simulator learns of each write, and a
//! failing disk can refuse it.
//!
//! stdio writes through the C library's internal calls, which cannot be interposed. Of those
//! writes, this library sees only the ones that `fflush` and `fclose` make.

use libc::{FILE, c_int, c_uint, c_void, iovec, off_t, size_t, ssize_t};
use quorate_preload_protocol::disks::{Change, DiskAction, FileUse};

use crate::descriptors::close::before_closing;
use crate::files::disk::{Disk, StoredFile};
use crate::files::syncs::flags_of;
use crate::files::times::{forget_descriptors, written};
use crate::sockets::own_network::explain;
use crate::sockets::socket_timeouts::{Direction, part_of, transfer_parts};
use crate::support::errno::{errno, fail, keeping_errno};
use crate::support::interpose::interpose;
use crate::support::kernel::kernel;
use crate::time::clock::Clock;
use crate::waits::unannounced;

/// The flag in the first field of a `FILE` that `ferror` tests. The macros of old headers have made
/// it a part of the ABI.
const ERROR_SEEN: c_int = 0x20;

unsafe extern "C" {
    fn __fpending(stream: *mut FILE) -> size_t;
    fn __fpurge(stream: *mut FILE);
}

/// A program's call that writes to a descriptor, whichever function the program has used.
#[derive(Clone, Copy)]
pub(crate) struct Write {
    fd: c_int,
    /// The call's first buffer, of which a failing disk may accept only a part. It is empty if the
    /// data is not in a buffer of the program.
    first: iovec,
    /// The most bytes that the call writes.
    size: size_t,
    /// The offset in the file, or a negative value to write at the descriptor's position.
    offset: off_t,
    /// The `RWF_*` flags of `pwritev2`.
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

    /// Describes a call of `writev` with these buffers.
    ///
    /// # Safety
    ///
    /// `parts` must be null or point to `count` valid entries.
    pub(crate) unsafe fn of_parts(fd: c_int, parts: *const iovec, count: c_int) -> Self {
        if parts.is_null() || !(1..=libc::UIO_MAXIOV).contains(&count) {
            return Self::new(fd, std::ptr::null(), 0);
        }
        // SAFETY: `parts` is not null, so the caller guarantees `count` entries.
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

    /// Describes a call whose data is in another descriptor or in a stream's buffer, such as
    /// `sendfile`.
    ///
    /// # Safety
    ///
    /// `offset` must be null or point to a valid offset.
    unsafe fn copying(fd: c_int, offset: *const off_t, size: size_t) -> Self {
        // SAFETY: the caller passes null or a valid offset.
        let offset = unsafe { offset.as_ref() }.copied().unwrap_or(-1);
        Self {
            size,
            ..Self::new(fd, std::ptr::null(), 0).at(offset)
        }
    }

    fn at(self, offset: off_t) -> Self {
        Self { offset, ..self }
    }

    /// Makes the write by calling `original`, whether or not the simulator tracks the file.
    fn make(self, original: impl Fn() -> ssize_t) -> Option<ssize_t> {
        let plain = || written(self.fd, original());
        Some(self.make_stored(plain).unwrap_or_else(plain))
    }

    /// Makes the write by calling `original`, unless the failing disk refuses it, and reports what
    /// was written. Returns `None`, without writing, if the simulator does not track the file.
    fn make_stored(self, original: impl FnOnce() -> ssize_t) -> Option<ssize_t> {
        let file = StoredFile::of(self.fd)?;
        let flags = flags_of(self.fd);
        // Find out where in the file the write will begin.
        let start = match u64::try_from(self.offset) {
            _ if flags & libc::O_APPEND != 0 || self.flags & libc::RWF_APPEND != 0 => file.len,
            Ok(offset) => offset,
            Err(_) => position(self.fd),
        };
        let end_of = |size: size_t| start.saturating_add(size as u64);
        let refusal = |usage| file.disk.refusal(DiskAction::WillUse(file.id, usage));
        // A failing disk may cut the first buffer short. The rest of the data is written whole, or
        // the call fails.
        let first_len = self.first.iov_len;
        let end = end_of(first_len);
        let of_first = (first_len > 0).then_some(FileUse::Write { start, end });
        let end = end_of(self.size);
        let of_all = (self.size > first_len).then_some(FileUse::WholeWrite { start, end });
        file.before_change(start, end);
        // Ask the simulator about each of the two parts. The first refusal decides.
        let result = match of_first.into_iter().chain(of_all).find_map(refusal) {
            None => original(),
            Some(refusal) if refusal.part == 0 => fail(refusal.error) as ssize_t,
            Some(refusal) => written(self.fd, self.write_short(refusal.part)),
        };
        // Report the bytes that were really written, which a power cut may lose until a sync.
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

    /// Writes at most `limit` bytes of the first buffer, as a failing disk does.
    fn write_short(self, limit: usize) -> ssize_t {
        let number = if self.offset < 0 {
            libc::SYS_write
        } else {
            libc::SYS_pwrite64
        };
        let buffer = self.first.iov_base as usize;
        let size = limit.min(self.first.iov_len);
        let arguments = [self.fd as usize, buffer, size, self.offset as usize, 0, 0];
        // SAFETY: `size` does not exceed the length of the program's first buffer, which the kernel
        // only reads.
        unsafe { kernel(number, arguments) as ssize_t }
    }
}

fn position(fd: c_int) -> u64 {
    // SAFETY: `lseek` takes no pointers.
    keeping_errno(|| unsafe { libc::lseek(fd, 0, libc::SEEK_CUR) }).max(0) as u64
}

/// Flushes a stream by calling `original`, unless the failing disk refuses the write, and reports
/// what was written. After an error, discards the buffered data and sets the stream's error flag,
/// as the C library does. Returns `None`, without flushing, if nothing is buffered or the simulator
/// does not track the file.
///
/// # Safety
///
/// `stream` must be null or a valid stream.
unsafe fn flush(stream: *mut FILE, original: impl FnOnce() -> c_int) -> Option<c_int> {
    Disk::current()?;
    // SAFETY: the caller passes null, which is checked first, or a valid stream, whose first field
    // is the `int` with its flags.
    unsafe {
        if stream.is_null() || __fpending(stream) == 0 {
            return None;
        }
        let size = __fpending(stream);
        let fd = keeping_errno(|| libc::fileno(stream));
        let write = Write::copying(fd, std::ptr::null(), size);
        // A flush that succeeds has written all pending bytes.
        let result = write.make_stored(|| if original() == 0 { size as ssize_t } else { -1 })?;
        if result < 0 {
            __fpurge(stream);
            *stream.cast::<c_int>() |= ERROR_SEEN;
            return Some(libc::EOF);
        }
        Some(0)
    }
}

/// Defines replacements for `pwrite`, `pwritev`, `pwritev2` and `sendfile`. The names are
/// parameters because each function has a second name for large files, which is the same function
/// on 64-bit CPUs.
macro_rules! interpose_writes {
    ($($pwrite:ident $pwritev:ident $pwritev2:ident $sendfile:ident;)*) => {$(
        interpose! {
            missing fail(libc::ENOSYS);

            fn $pwrite(fd: c_int, buffer: *const c_void, size: size_t, offset: off_t) -> ssize_t {
                let original = $pwrite::original()?;
                // SAFETY: the program's arguments are valid for `pwrite`, and are passed on
                // unchanged.
                Write::new(fd, buffer, size).at(offset).make(|| unsafe { original(fd, buffer, size, offset) })
            }

            fn $pwritev(fd: c_int, parts: *const iovec, count: c_int, offset: off_t) -> ssize_t {
                let original = Clock::current().and($pwritev::original())?;
                // SAFETY: the program's arguments are valid for `pwritev`, and are passed on
                // unchanged.
                unsafe { Write::of_parts(fd, parts, count).at(offset).make(|| original(fd, parts, count, offset)) }
            }

            fn $pwritev2(fd: c_int, parts: *const iovec, count: c_int, offset: off_t, flags: c_int) -> ssize_t {
                let original = Clock::current().and($pwritev2::original())?;
                // SAFETY: the program's arguments are valid for `pwritev2`, and are passed on
                // unchanged.
                unsafe {
                    let write = Write { flags, ..Write::of_parts(fd, parts, count).at(offset) };
                    write.make(|| original(fd, parts, count, offset, flags))
                }
            }

            fn $sendfile(fd: c_int, from: c_int, offset: *mut off_t, size: size_t) -> ssize_t {
                let original = $sendfile::original()?;
                // SAFETY: the program's arguments are valid for `sendfile`, and are passed on
                // unchanged.
                unsafe { Write::copying(fd, std::ptr::null(), size).make(|| unannounced::call(|| original(fd, from, offset, size))) }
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
        // SAFETY: the program passes a readable buffer of `size` bytes, as write(2) requires.
        unsafe {
            // There are three cases: a file that the simulator tracks, a socket with a timeout, and
            // any other descriptor, which gets the original call.
            let plain = || written(fd, unannounced::call(|| original(fd, buffer, size)));
            let to_file = if size > 0 { Write::new(fd, buffer, size).make_stored(plain) } else { None };
            let to_socket = || transfer_parts(Direction::Send, fd, &part_of(buffer, size), 1);
            Some(to_file.or_else(to_socket).unwrap_or_else(plain))
        }
    } => |result| explain(fd, result);

    fn writev(fd: c_int, parts: *const iovec, count: c_int) -> ssize_t {
        let original = writev::original()?;
        // SAFETY: the program passes `count` valid parts, as writev(2) requires.
        unsafe {
            // The three cases are those of `write`.
            let plain = || written(fd, unannounced::call(|| original(fd, parts, count)));
            let write_file = |_| Write::of_parts(fd, parts, count).make_stored(plain);
            let to_file = Disk::current().and_then(write_file);
            let to_socket = || transfer_parts(Direction::Send, fd, parts, count);
            Some(to_file.or_else(to_socket).unwrap_or_else(plain))
        }
    } => |result| explain(fd, result);

    fn copy_file_range(from: c_int, start: *mut off_t, fd: c_int, offset: *mut off_t, size: size_t, flags: c_uint) -> ssize_t {
        let original = Clock::current().and(copy_file_range::original())?;
        // SAFETY: the program's arguments are valid for `copy_file_range`, and are passed on
        // unchanged.
        unsafe { Write::copying(fd, offset, size).make(|| original(from, start, fd, offset, size, flags)) }
    }

    fn splice(from: c_int, start: *mut off_t, fd: c_int, offset: *mut off_t, size: size_t, flags: c_uint) -> ssize_t {
        let original = Clock::current().and(splice::original())?;
        // SAFETY: the program's arguments are valid for `splice`, and are passed on unchanged.
        unsafe { Write::copying(fd, offset, size).make(|| original(from, start, fd, offset, size, flags)) }
    }

    fn fflush(stream: *mut FILE) -> c_int {
        let original = fflush::original()?;
        // SAFETY: the program passes null or a valid stream, as fflush(3) requires.
        unsafe { flush(stream, || original(stream)) }
    }

    fn fflush_unlocked(stream: *mut FILE) -> c_int {
        let original = fflush_unlocked::original()?;
        // SAFETY: the program passes null or a valid stream, as fflush(3) requires.
        unsafe { flush(stream, || original(stream)) }
    }

    fn fclose(stream: *mut FILE) -> c_int {
        // Flush separately first, because the write inside the original `fclose` cannot be seen.
        let (write, close) = (fflush::original()?, fclose::original()?);
        // SAFETY: the program passes a valid stream, which is not used after `close`.
        unsafe {
            let fd = keeping_errno(|| libc::fileno(stream));
            before_closing(fd, fd);
            let (flushed, flush_error) = (flush(stream, || write(stream)).unwrap_or(0), errno());
            let closed = close(stream);
            forget_descriptors(fd, fd);
            Some(if flushed == 0 { closed } else { fail(flush_error) })
        }
    }
}
