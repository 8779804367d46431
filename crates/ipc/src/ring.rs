//! libqb's ring buffer, which passes messages from one producer to one consumer in shared memory.
//!
//! Each message is stored as a *chunk*: two 32-bit words, the length in bytes and a magic number,
//! followed by the payload rounded up to whole words. Indexes count words, and wrap around at the
//! end of the ring. A semaphore counts the unread chunks. A ring of 12 words with one unread
//! message of 10 bytes may look like this:
//!
//! ```text
//! index   0        1        2   ...   8    9        10          11
//!         payload  payload  free           len=10   COMMITTED   payload
//!                           ▲ write index  ▲ read index
//! ```
//!
//! The peer can change the shared memory at any time. So each side keeps its own index privately,
//! and only writes the shared copy of that index. An index or a length that the peer writes is
//! loaded once and checked before use.
//!
//! # Order on weakly ordered processors
//!
//! The producer publishes a chunk by its magic number, then posts the semaphore; both are release
//! operations, also in libqb. The consumer acquires the semaphore's value, then the magic number.
//! Without the first acquire, a chunk could appear posted but not yet committed. The consumer
//! releases the read index after it has copied the chunk, and the producer acquires that index
//! before it reuses the space. libqb's consumer stores the read index without a barrier, which a
//! producer cannot compensate for. `tests/dropin/loom` has models of all this.
//!
//! # Access
//!
//! The algorithm accesses a ring through [`SharedRing`]. Mapped rings implement [`Words`]; rings
//! whose files the peer can truncate are accessed by system calls.

use crate::atomic::{AtomicU32, AtomicU64, Ordering};
use crate::error::Error;
use crate::semaphore;
use crate::sys::{self, RecvBuf, copy};

/// The magic number of a chunk that is complete and may be read.
pub(crate) const COMMITTED: u32 = 0xA1A1_A1A1;
/// The magic number of a chunk that the producer is still writing.
const ALLOCATED: u32 = 0xA110_CED0;
/// The magic number of a chunk that the consumer has read.
const CONSUMED: u32 = 0xD0D0_D0D0;

/// The size in bytes of a chunk's header.
pub(crate) const CHUNK_HEADER: usize = 8;
const CHUNK_HEADER_WORDS: usize = CHUNK_HEADER / 4;
/// The number of bytes that must be free beyond the payload before libqb writes a chunk.
pub(crate) const CHUNK_MARGIN: usize = 12;

/// The byte offset of the write index in a ring's header file. The following constants are such
/// offsets too.
pub(crate) const WRITE_INDEX: usize = 0;
/// The offset of the read index.
pub(crate) const READ_INDEX: usize = 4;
/// The offset of the ring's length in words.
pub(crate) const WORD_SIZE: usize = 8;
/// The offset of the reference count. The daemon and the client each add 1 while they use the ring.
pub(crate) const REFERENCES: usize = 8204;
/// The offset of glibc's semaphore. The lower half of the semaphore's first 64-bit word counts the
/// unread chunks, and the upper half counts the waiters.
pub(crate) const SEMAPHORE: usize = 8208;
/// The offset of the semaphore's count of unread chunks.
pub(crate) const COUNT: usize = SEMAPHORE + if cfg!(target_endian = "big") { 4 } else { 0 };
/// The offset of the semaphore's count of waiting threads.
pub(crate) const WAITERS: usize = SEMAPHORE + if cfg!(target_endian = "big") { 0 } else { 4 };
/// The offset of the daemon's level of flow control, in the request ring.
pub(crate) const FLOW_CONTROL: usize = 8240;
/// The number of bytes at the start of a ring's header file that contain all fields used here.
pub(crate) const HEADER_LEN: usize = 8244;

/// Appends and reads chunks, whether the ring is mapped or accessed by system calls.
pub(crate) trait SharedRing {
    /// Returns the ring's length in words.
    fn size(&self) -> usize;
    /// Returns whether a payload of `len` bytes fits at the write index `at`.
    fn has_room(&self, at: usize, len: usize) -> Result<bool, Error>;
    /// Writes a chunk at index `at`, and posts the semaphore. Also stores `next` as the shared
    /// write index, if that requires no system call.
    fn append(&self, at: usize, payload: Parts<'_>, next: usize) -> Result<(), Error>;
    /// Copies the payload of the chunk at index `at` into `room`, truncated if necessary, and
    /// leaves the chunk in the ring. Fails if the chunk is not committed or is longer than `max`
    /// bytes.
    fn read(&self, at: usize, max: usize, room: &mut RecvBuf<'_>) -> Result<Chunk, Error>;
    /// Frees the chunk at index `at` after it has been read. `next` is the index of the following
    /// chunk.
    fn release(&self, at: usize, next: usize) -> Result<(), Error>;
}

/// A message as a list of slices, such as a header and a payload. The slices are copied straight
/// into the ring, without being joined first.
pub(crate) type Parts<'a> = &'a [&'a [u8]];

pub(crate) struct Chunk {
    /// The payload's full length in bytes, even if the copy was truncated.
    pub(crate) len: usize,
    /// The index of the following chunk.
    pub(crate) next: usize,
}

pub(crate) fn parts_len(parts: Parts<'_>) -> usize {
    parts.iter().map(|part| part.len()).sum()
}

/// Returns how many words a chunk with a payload of `len` bytes occupies, including its header.
pub(crate) fn chunk_words(len: usize) -> usize {
    CHUNK_HEADER_WORDS + len.div_ceil(4)
}

/// Adds `by` to the index `at`, and wraps around in a ring of length `words`. `by` must not exceed
/// that length.
pub(crate) fn advance(at: usize, by: usize, words: usize) -> usize {
    let next = at + by;
    if next < words { next } else { next - words }
}

/// Returns the index that follows a chunk at `at` with a payload of `len` bytes.
#[inline(always)]
pub(crate) fn next(at: usize, len: usize, words: usize) -> usize {
    advance(at, chunk_words(len), words)
}

/// Validates `len` and `magic`, the two words of a chunk's header, and returns the payload's length
/// in bytes. The chunk must be committed. The payload may have at most `max` bytes, and the chunk
/// must fit into a ring of `words` words.
#[inline(always)]
pub(crate) fn payload_len(len: u32, magic: u32, max: usize, words: usize) -> Result<usize, Error> {
    if magic != COMMITTED {
        return Err(Error::Protocol("a chunk in the ring is not committed"));
    }
    let len = len as usize;
    if len > max || chunk_words(len) > words {
        return Err(Error::Protocol("a chunk in the ring is longer than agreed"));
    }
    Ok(len)
}

/// Takes the chunk at index `at` out of the ring: copies it into `room`, truncated if necessary,
/// frees its space, and advances `at`.
///
/// Must be called once for each decrement of the semaphore. Returns the chunk's length.
#[cfg(any(test, fuzzing))]
pub(crate) fn consume(
    ring: &impl SharedRing,
    at: &mut usize,
    max: usize,
    room: &mut RecvBuf<'_>,
) -> Result<usize, Error> {
    let chunk = ring.read(*at, max, room)?;
    ring.release(*at, chunk.next)?;
    *at = chunk.next;
    Ok(chunk.len)
}

/// Appends a chunk at index `at`, and advances `at`. Fails if the ring is full. Splits the payload
/// in two, so that tests cover messages in several parts.
#[cfg(any(test, fuzzing, loom))]
pub(crate) fn produce(ring: &impl SharedRing, at: &mut usize, payload: &[u8]) -> Result<(), Error> {
    if !ring.has_room(*at, payload.len())? {
        return Err(Error::FlowControl);
    }
    let next = next(*at, payload.len(), ring.size());
    let (first, second) = payload.split_at(payload.len() / 2);
    ring.append(*at, &[first, second], next)?;
    *at = next;
    Ok(())
}

/// Returns whether a payload of `len` bytes fits between the write index `at` and the read index
/// `read`, in a ring of `words` words. Equal indexes can mean a full or an empty ring, so `pending`
/// is then asked whether a chunk is unread.
#[inline(always)]
pub(crate) fn fits(
    len: usize,
    at: usize,
    read: usize,
    words: usize,
    pending: impl FnOnce() -> Result<bool, Error>,
) -> Result<bool, Error> {
    if read >= words {
        return Err(Error::Protocol("the ring's read index is outside the ring"));
    }
    // The distance from `at` forward to `read`, in words. One word of it stays unused.
    let free = match advance(read, words - at, words) {
        // The indexes are equal, so the ring is either full or empty.
        0 if pending()? => 0,
        0 => words,
        gap => gap - 1,
    };
    Ok(free * 4 >= len + CHUNK_MARGIN)
}

/// Gives direct access to a ring in this process's memory. Every type with this trait is also a
/// [`SharedRing`].
pub(crate) trait Words {
    fn write_index(&self) -> &AtomicU32;
    fn read_index(&self) -> &AtomicU32;
    fn semaphore(&self) -> &AtomicU64;
    fn words(&self) -> &[AtomicU32];
    /// Wakes one thread that waits on the semaphore.
    fn wake(&self);
}

/// Copies a payload behind the header of the chunk at index `at`. The payload may wrap around.
#[inline(always)]
fn store_payload(words: &[AtomicU32], at: usize, payload: Parts<'_>) {
    let ring_bytes = words.len() * 4;
    let mut offset = advance(at, CHUNK_HEADER_WORDS, words.len()) * 4;
    for part in payload {
        let (head, tail) = part.split_at(part.len().min(ring_bytes - offset));
        copy::store(words, offset, head);
        if !tail.is_empty() {
            copy::store(words, 0, tail);
        }
        offset = advance(offset, part.len(), ring_bytes);
    }
}

/// Copies the payload of the chunk at index `at`, which has `len` bytes and wraps around, into
/// `room`.
#[cold]
fn load_around(words: &[AtomicU32], at: usize, len: usize, room: &mut RecvBuf<'_>) {
    let from = advance(at, CHUNK_HEADER_WORDS, words.len());
    let head = len.min((words.len() - from) * 4);
    room.reserve(len);
    copy::load(&words[from..], head, room);
    copy::load(words, len - head, room);
}

/// Returns the length word and the magic number of the chunk at index `at`. The ring may wrap
/// around between the two.
#[inline(always)]
fn header(words: &[AtomicU32], at: usize) -> [&AtomicU32; CHUNK_HEADER_WORDS] {
    [&words[at], words.get(at + 1).unwrap_or(&words[0])]
}

impl<T: Words> SharedRing for T {
    #[inline(always)]
    fn size(&self) -> usize {
        self.words().len()
    }

    #[inline(always)]
    fn has_room(&self, at: usize, len: usize) -> Result<bool, Error> {
        let read = self.read_index().load(Ordering::Acquire) as usize;
        let pending = || Ok(semaphore::count(self.semaphore()) > 0);
        fits(len, at, read, self.words().len(), pending)
    }

    #[inline(always)]
    fn append(&self, at: usize, payload: Parts<'_>, next: usize) -> Result<(), Error> {
        let words = self.words();
        let payload_len = parts_len(payload);
        let [len, magic] = header(words, at);
        // Mark the chunk as being written, fill it, and only then mark it as complete.
        len.store(0, Ordering::Relaxed);
        magic.store(ALLOCATED, Ordering::Release);
        store_payload(words, at, payload);
        len.store(payload_len as u32, Ordering::Relaxed);
        self.write_index().store(next as u32, Ordering::Relaxed);
        magic.store(COMMITTED, Ordering::Release);
        if semaphore::post(self.semaphore()) {
            self.wake();
        }
        Ok(())
    }

    #[inline(always)]
    fn read(&self, at: usize, max: usize, room: &mut RecvBuf<'_>) -> Result<Chunk, Error> {
        let words = self.words();
        let [word, magic] = header(words, at);
        let seen = magic.load(Ordering::Acquire);
        let len = payload_len(word.load(Ordering::Relaxed), seen, max, words.len())?;
        match words.get(at + CHUNK_HEADER_WORDS..at + chunk_words(len)) {
            // The caller discards the chunk, or will read it again into a larger buffer.
            _ if room.left() == 0 || len > room.longest() => {}
            Some(payload) => copy::load(payload, len, room),
            None => load_around(words, at, len, room),
        }
        let next = next(at, len, words.len());
        Ok(Chunk { len, next })
    }

    #[inline(always)]
    fn release(&self, at: usize, next: usize) -> Result<(), Error> {
        let [word, magic] = header(self.words(), at);
        word.store(0, Ordering::Relaxed);
        magic.store(CONSUMED, Ordering::Release);
        self.read_index().store(next as u32, Ordering::Release);
        Ok(())
    }
}

/// Returns the length in bytes of the data file of a ring for messages of up to `max_msg_size`
/// bytes.
pub(crate) fn data_len(max_msg_size: usize) -> usize {
    // libqb adds its margin and one byte, and rounds up to whole pages. On PowerPC it assumes pages
    // of at least 16 KiB.
    let smallest = if cfg!(target_arch = "powerpc64") {
        16384
    } else {
        4096
    };
    (max_msg_size + CHUNK_MARGIN + 1).next_multiple_of(sys::page_size().max(smallest))
}
