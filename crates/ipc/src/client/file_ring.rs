//! The client's end of a ring that is accessed by system calls instead of a mapping.
//!
//! The client uses such rings if the daemon's user is unknown. That daemon might truncate the
//! ring's two files, which would raise SIGBUS in a mapping: see `shared_file.rs`.

use super::shm::{Ring, RingStatus, check_ring_size};
use crate::endpoint::Daemon;
use crate::error::Error;
use crate::ring::{
    CHUNK_HEADER, COMMITTED, COUNT, Chunk, FLOW_CONTROL, HEADER_LEN, Parts, READ_INDEX, REFERENCES,
    SharedRing, WAITERS, WORD_SIZE, advance, chunk_words, data_len, fits, parts_len, payload_len,
};
use crate::shared_file::{Data, Header, TRUNCATED};
use crate::sys::{self, RecvBuf, Until};
use std::fs::File;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

/// How many bytes at the start of a chunk (a message in the ring) are written with one system call,
/// or read before the chunk's length is known. Most chunks are shorter, and every ring is longer.
const HEAD_LEN: usize = 512;
/// The length in bytes of the part of the header that contains a [`RingStatus`], which one system
/// call reads.
const STATUS_LEN: usize = FLOW_CONTROL + 4 - REFERENCES;

/// A ring whose header file and data file are read and written with `pread` and `pwrite`.
#[derive(Debug)]
pub(crate) struct FileRing {
    header: Header,
    data: Data,
    /// A cached copy of the daemon's read index, refreshed when the ring seems full.
    read: AtomicUsize,
    /// Whether the client is counted among the waiters of the ring's semaphore.
    waits: AtomicBool,
}

impl Ring for FileRing {
    const IS_MAPPED: bool = false;

    fn attach(header: File, data: File, max_msg_size: usize, _: Daemon) -> Result<Self, Error> {
        let data_len = data_len(max_msg_size);
        if sys::fstat(&data)?.st_size < data_len as i64 {
            return Err(TRUNCATED);
        }
        // Unlike a store to a mapping, a write beyond the file size limit raises SIGXFSZ.
        if sys::file_size_limit() < data_len.max(HEADER_LEN) as u64 {
            let error = io::Error::from_raw_os_error(libc::EFBIG);
            return Err(Error::system("RLIMIT_FSIZE", error));
        }
        let ring = Self {
            header: Header::new(header, HEADER_LEN)?,
            data: Data::new(data, data_len),
            read: AtomicUsize::new(0),
            waits: AtomicBool::new(false),
        };
        check_ring_size(ring.header.get(WORD_SIZE)?, data_len)?;
        ring.header.add(REFERENCES, 1)?;
        Ok(ring)
    }

    fn detach(&self) {
        // Fails if the file was truncated, which does not matter any more.
        if self.waits.load(Ordering::Relaxed) {
            let _ = self.header.add(WAITERS, -1);
        }
        let _ = self.header.add(REFERENCES, -1);
    }

    fn status(&self) -> Result<RingStatus, Error> {
        let bytes = self.header.read::<STATUS_LEN>(REFERENCES)?;
        let word = |at: usize| {
            let at = at - REFERENCES;
            u32::from_ne_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]])
        };
        Ok(RingStatus {
            references: word(REFERENCES),
            flow_control: word(FLOW_CONTROL),
            backlog: word(COUNT),
        })
    }

    /// Prepares to wait for the daemon's next message. Returns `None` if a message is already in
    /// the ring.
    ///
    /// The client registers as a waiter of the ring's semaphore once, and stays registered until
    /// the connection ends. It waits most of the time, and needless wake-ups by the daemon cost
    /// less than registering for each wait.
    fn start_wait(&self) -> Result<Option<Until>, Error> {
        if !self.waits.swap(true, Ordering::Relaxed) {
            self.header.add(WAITERS, 1)?;
        }
        Ok((!self.has_chunk()?).then(|| self.header.until_changed(COUNT, 0)))
    }

    /// Does nothing, because the client stays registered as a waiter: see `start_wait`.
    fn end_wait(&self) {}

    /// Does nothing, because the client's one registration as a waiter must stay.
    fn forget_waiters(&self) {}

    /// Would tell whether a process that was killed while sending had posted the semaphore. Always
    /// fails, because a ring that is accessed by system calls keeps no record of its posts. The
    /// semaphore's value does not show a post, because the daemon decrements that value at some
    /// later time.
    fn is_posted(&self, _: u32) -> Result<bool, Error> {
        Err(Error::Protocol(
            "a process was killed while it sent a request",
        ))
    }

    /// Decrements the semaphore if it is positive, and returns whether it was. The check and the
    /// decrement are two system calls. They cannot race, because only the client decrements, one
    /// thread at a time.
    fn try_wait(&self) -> Result<bool, Error> {
        let has_chunk = self.has_chunk()?;
        if has_chunk {
            self.header.add(COUNT, -1)?;
        }
        Ok(has_chunk)
    }

    fn count(&self) -> Result<u32, Error> {
        self.header.get(COUNT)
    }

    fn interrupt(&self) {
        self.header.wake_all(COUNT);
    }
}

impl SharedRing for FileRing {
    fn size(&self) -> usize {
        self.data.words()
    }

    fn has_room(&self, at: usize, len: usize) -> Result<bool, Error> {
        // Try the cached read index first, and fetch the daemon's only if the ring seems full.
        let pending = || Ok(self.header.get_untorn(COUNT)? > 0);
        let fits_before = |read| fits(len, at, read, self.size(), pending);
        if fits_before(self.read.load(Ordering::Relaxed))? {
            return Ok(true);
        }
        let read = self.header.get_untorn(READ_INDEX)? as usize;
        let has_room = fits_before(read)?;
        self.read.store(read, Ordering::Relaxed);
        Ok(has_room)
    }

    /// Does not update the shared write index, because in libqb only the writer reads that.
    fn append(&self, at: usize, payload: Parts<'_>, _: usize) -> Result<(), Error> {
        let mut start = [0; HEAD_LEN];
        // The chunk's header consists of the payload's length and the magic number.
        start[..4].copy_from_slice(&(parts_len(payload) as u32).to_ne_bytes());
        start[4..CHUNK_HEADER].copy_from_slice(&COMMITTED.to_ne_bytes());
        let mut len = CHUNK_HEADER;
        // Gather the header and the first bytes in `start`, so that a short chunk takes one write.
        // Whatever does not fit there is written to the file directly.
        for part in payload {
            let vacant = &mut start[len.min(HEAD_LEN)..];
            let (head, rest) = part.split_at(part.len().min(vacant.len()));
            vacant[..head.len()].copy_from_slice(head);
            self.data.write_at_byte(at * 4 + len + head.len(), rest)?;
            len += part.len();
        }
        self.data.write(at, &start[..len.min(HEAD_LEN)])?;
        // Post last: the daemon reads the chunk only after it has decremented the semaphore.
        self.header.add(COUNT, 1)
    }

    fn read(&self, at: usize, max: usize, buf: &mut RecvBuf<'_>) -> Result<Chunk, Error> {
        let mut start = [0; HEAD_LEN];
        self.data.read(at, &mut start)?;
        let [len, magic] = [0, 4]
            .map(|i| u32::from_ne_bytes([start[i], start[i + 1], start[i + 2], start[i + 3]]));
        let len = payload_len(len, magic, max, self.size())?;
        // The first read has also fetched the start of the payload. Read the rest separately.
        let in_start = len.min(HEAD_LEN - CHUNK_HEADER);
        buf.reserve(len);
        buf.push(&start[CHUNK_HEADER..][..in_start]);
        if len > in_start {
            let after = advance(at, HEAD_LEN / 4, self.size());
            buf.read(len - in_start, |rest| {
                self.data.read(after, rest).map(|()| rest.len())
            })?;
        }
        let next = advance(at, chunk_words(len), self.size());
        Ok(Chunk { len, next })
    }

    /// Frees a chunk by only setting the shared read index to `next`. The chunk need not be marked
    /// as consumed, because the writer overwrites its header without reading it.
    fn release(&self, _: usize, next: usize) -> Result<(), Error> {
        self.header.set(READ_INDEX, next as u32)
    }
}
