//! Files shared with a peer that can truncate them at any moment.
//!
//! An access to a mapping beyond the end of its file raises SIGBUS, whose handler belongs to the
//! host program. These files are therefore accessed with `pread` and `pwrite`; atomic changes are
//! made by the kernel (`FUTEX_WAKE_OP`), which reports a missing page as an error.
//!
//! On weakly ordered processors, `pread` and `pwrite` imply no memory ordering. Fences make reads
//! of the header act as acquire loads, and writes to the header as release stores. `FUTEX_WAKE_OP`
//! is a full barrier.

use crate::error::Error;
use crate::sys::{SharedFutex, Until};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::atomic::{Ordering, fence};

/// The error for an access to a part of a shared file that no longer exists.
pub(crate) const TRUNCATED: Error = Error::Protocol("a shared file was cut short");

/// A shared file of 32-bit control words, such as a ring's indexes and semaphore. The words are
/// addressed by byte offset.
#[derive(Debug)]
pub(crate) struct Header {
    file: File,
    /// A mapping of the file, through which the kernel changes words atomically and waits for them.
    words: SharedFutex,
}

impl Header {
    /// Prepares access to the first `len` bytes of the file, which must exist.
    pub(crate) fn new(file: File, len: usize) -> Result<Self, Error> {
        let words = SharedFutex::new(&file, len)?;
        Ok(Self { file, words })
    }

    pub(crate) fn get(&self, offset: usize) -> Result<u32, Error> {
        self.read(offset).map(u32::from_ne_bytes)
    }

    pub(crate) fn read<const N: usize>(&self, offset: usize) -> Result<[u8; N], Error> {
        let mut bytes = [0; N];
        read(&self.file, &mut bytes, offset)?;
        fence(Ordering::Acquire);
        Ok(bytes)
    }

    /// Reads a word that the peer may be writing. To avoid a torn value, reads up to four times,
    /// until two successive reads agree.
    pub(crate) fn get_untorn(&self, offset: usize) -> Result<u32, Error> {
        let mut seen = self.get(offset)?;
        for _ in 0..3 {
            let again = self.get(offset)?;
            if again == seen {
                break;
            }
            seen = again;
        }
        Ok(seen)
    }

    pub(crate) fn set(&self, offset: usize, value: u32) -> Result<(), Error> {
        fence(Ordering::Release);
        write(&self.file, &value.to_ne_bytes(), offset)
    }

    /// Adds `delta` to the word at `offset` atomically, and wakes one thread that waits for the
    /// word.
    pub(crate) fn add(&self, offset: usize, delta: i8) -> Result<(), Error> {
        if self.words.add_and_wake(offset, delta) {
            Ok(())
        } else {
            Err(TRUNCATED)
        }
    }

    /// Describes a futex wait that ends when the word at `offset` no longer equals `value`. Does
    /// not wait itself.
    pub(crate) fn until_changed(&self, offset: usize, value: u32) -> Until {
        self.words.until_changed(offset, value)
    }

    /// Wakes all threads that wait for the word at `offset`.
    pub(crate) fn wake_all(&self, offset: usize) {
        self.words.wake_all(offset);
    }
}

/// A ring's data file: a circular buffer of 32-bit words.
#[derive(Debug)]
pub(crate) struct Data {
    file: File,
    words: usize,
}

impl Data {
    /// Uses the first `len` bytes of the file as the buffer. `len` must be a multiple of 4.
    pub(crate) fn new(file: File, len: usize) -> Self {
        let words = len / 4;
        Self { file, words }
    }

    pub(crate) fn words(&self) -> usize {
        self.words
    }

    /// Fills `buffer` from the word with index `at` on, and wraps around at the end of the file.
    pub(crate) fn read(&self, at: usize, buffer: &mut [u8]) -> Result<(), Error> {
        let to_end = (self.words - at) * 4;
        let (first, second) = buffer.split_at_mut(to_end.min(buffer.len()));
        read(&self.file, first, at * 4)?;
        read(&self.file, second, 0)
    }

    /// Writes `bytes` from the word with index `at` on, and wraps around at the end of the file.
    pub(crate) fn write(&self, at: usize, bytes: &[u8]) -> Result<(), Error> {
        self.write_at_byte(at * 4, bytes)
    }

    /// Writes like [`Self::write`], but from an offset in bytes, which is taken modulo the buffer's
    /// length.
    pub(crate) fn write_at_byte(&self, offset: usize, bytes: &[u8]) -> Result<(), Error> {
        let offset = offset % (self.words * 4);
        let to_end = self.words * 4 - offset;
        let (first, second) = bytes.split_at(to_end.min(bytes.len()));
        write(&self.file, first, offset)?;
        write(&self.file, second, 0)
    }
}

fn read(file: &File, buffer: &mut [u8], offset: usize) -> Result<(), Error> {
    file.read_exact_at(buffer, offset as u64)
        .map_err(|error| match error.kind() {
            io::ErrorKind::UnexpectedEof => TRUNCATED,
            _ => Error::system("pread", error),
        })
}

fn write(file: &File, bytes: &[u8], offset: usize) -> Result<(), Error> {
    file.write_all_at(bytes, offset as u64)
        .map_err(|error| match error.kind() {
            // The write hit a hole, in a file that was truncated or in a simulated node's sparse
            // ring.
            io::ErrorKind::StorageFull => TRUNCATED,
            _ => Error::system("pwrite", error),
        })
}
