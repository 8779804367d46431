//! Maps a file that is shared with another process, and gives access to its words as atomics.

use crate::atomic::{AtomicU32, AtomicU64};
use crate::error::Error;
use std::fs::File;
use std::os::fd::AsRawFd;
use std::ptr::NonNull;

/// A file shared with another process, mapped readable and writable.
///
/// All access is atomic, so that concurrent writes by the peer are not undefined behaviour. An
/// access to a truncated file raises SIGBUS, so [`super::SharedFutex`] serves untrusted peers.
#[derive(Debug)]
pub(crate) struct Mapping {
    start: NonNull<u8>,
    len: usize,
}

// SAFETY: the mapping belongs to the process, not to a thread, and hands out atomics only.
unsafe impl Send for Mapping {}
// SAFETY: all access to the mapping is atomic, so threads may share it.
unsafe impl Sync for Mapping {}

impl Mapping {
    /// Maps the first `len` bytes of the file, and fails if the file is shorter. The file's size is
    /// not checked if a sandbox refuses `fstat`.
    pub(crate) fn new(file: &File, len: usize) -> Result<Self, Error> {
        if len == 0 || super::fstat(file).is_ok_and(|file| file.st_size < len as i64) {
            return Err(Error::Protocol("a shared file is smaller than announced"));
        }
        // SAFETY: a new mapping at an address of the kernel's choice touches no
        // existing memory.
        let start = unsafe {
            libc::mmap(
                std::ptr::null_mut(),
                len,
                libc::PROT_READ | libc::PROT_WRITE,
                libc::MAP_SHARED,
                file.as_raw_fd(),
                0,
            )
        };
        if start == libc::MAP_FAILED {
            return Err(Error::last_os("mmap"));
        }
        if super::close_on_fork::is_enabled() {
            // Keep the mapping out of children, or the file would occupy /dev/shm while one lives.
            // SAFETY: the range was just mapped, and no child uses this connection.
            unsafe { libc::madvise(start, len, libc::MADV_DONTFORK) };
        }
        let start = NonNull::new(start.cast()).ok_or(Error::NoMemory)?;
        Ok(Self { start, len })
    }

    /// Returns the address of the 32-bit word at a byte offset, which must be aligned and in
    /// bounds.
    pub(super) fn address(&self, offset: usize) -> *mut u8 {
        assert!(offset.is_multiple_of(4) && offset + 4 <= self.len);
        self.start.as_ptr().wrapping_add(offset)
    }

    /// Returns the whole mapping as 32-bit words.
    #[inline(always)]
    pub(crate) fn words(&self) -> &[AtomicU32] {
        // SAFETY: the mapping is page-aligned, has `len` bytes, lives as long as `self`, and is
        // only accessed through atomics.
        unsafe { std::slice::from_raw_parts(self.start.as_ptr().cast(), self.len / 4) }
    }
}

/// A mapping of constant length, so that the compiler removes bounds checks of constant offsets.
#[derive(Debug)]
pub(crate) struct FixedMapping<const LEN: usize>(Mapping);

impl<const LEN: usize> FixedMapping<LEN> {
    /// Maps the first `LEN` bytes of the file, which must exist.
    pub(crate) fn new(file: &File) -> Result<Self, Error> {
        Mapping::new(file, LEN).map(Self)
    }

    /// Returns the 32-bit word at a byte offset, which must be aligned and in bounds.
    #[inline(always)]
    pub(crate) fn u32_at(&self, offset: usize) -> &AtomicU32 {
        assert!(offset.is_multiple_of(4) && offset + 4 <= LEN);
        // SAFETY: `new` has mapped `LEN` page-aligned bytes, so the word is in bounds and aligned
        // by the assertion. The word lives as long as `self`, and is only used as an atomic.
        unsafe { self.0.start.add(offset).cast::<AtomicU32>().as_ref() }
    }

    /// Returns the 64-bit word at a byte offset, which must be aligned and in bounds.
    #[inline(always)]
    pub(crate) fn u64_at(&self, offset: usize) -> &AtomicU64 {
        assert!(offset.is_multiple_of(8) && offset + 8 <= LEN);
        // SAFETY: `new` has mapped `LEN` page-aligned bytes, so the word is in bounds and aligned
        // by the assertion. The word lives as long as `self`, and is only used as an atomic.
        unsafe { self.0.start.add(offset).cast::<AtomicU64>().as_ref() }
    }
}

impl Drop for Mapping {
    fn drop(&mut self) {
        // SAFETY: the range was mapped by `new`, and no reference outlives `self`.
        unsafe { libc::munmap(self.start.as_ptr().cast(), self.len) };
    }
}
