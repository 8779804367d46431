//! The server's ends of the rings: the [`Consumer`] of requests, and a [`Producer`] each of replies
//! and events. [`crate::ring`] describes the format.
//!
//! A client can write and truncate the files at any time, so the server accesses them by system
//! calls, through [`crate::shared_file`]. The server keeps sizes, paths and its own index
//! privately, and accepts the client's index only if that index is at the end of a chunk.

use crate::error::Error;
use crate::ring::{
    CHUNK_HEADER, CHUNK_MARGIN, COMMITTED, COUNT, FLOW_CONTROL, HEADER_LEN, READ_INDEX, REFERENCES,
    SEMAPHORE, WORD_SIZE, advance, chunk_words, data_len, payload_len,
};
use crate::shared_file::{Data, Header};
use std::collections::VecDeque;
use std::fs::{File, OpenOptions};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

/// The length in bytes of a ring's header file. New versions of libqb map only 8,248 bytes of the
/// file, but old versions check the length.
const HEADER_FILE_LEN: usize = 8252;
/// The byte offset at which a ring's header file contains its own path.
const HEADER_PATH: usize = 12;
/// The byte offset at which a ring's header file contains the path of the data file.
const DATA_PATH: usize = 4108;
const PATH_LEN: usize = 4096;
/// The byte offset, in a ring's header file, of the word that marks glibc's semaphore as private or
/// shared.
const SEMAPHORE_FLAGS: usize = SEMAPHORE + 8;
/// The value with which glibc marks a semaphore as shared between processes.
const PROCESS_SHARED: u32 = 0x80;

/// The endings that turn a ring's base path into the paths of its two files.
pub(super) const SUFFIXES: [&str; 2] = ["-header", "-data"];

/// The most requests that the server takes before it publishes its read index, which returns their
/// space in the ring to the client. Publishing late saves system calls.
const MAX_LAG: u32 = 16;
/// How many bytes of a chunk (a message in a ring) the server reads before it knows the chunk's
/// length. Most requests fit into that one read, and every ring is longer.
const FIRST_READ: usize = 512;

const MISCOUNTED: Error = Error::Protocol("the count of chunks in the ring is impossible");

/// A ring's header file, with the indexes and the semaphore, and its data file, with the messages.
#[derive(Debug)]
struct RingFiles {
    header: Header,
    data: Data,
    /// The size in bytes of the largest message that the ring carries.
    max: usize,
}

impl RingFiles {
    /// Creates the files of an empty ring for messages of up to `max` bytes, with the header that
    /// libqb's client expects.
    fn create(base: &Path, max: usize) -> Result<Self, Error> {
        let [header_path, data_path] = SUFFIXES.map(|suffix| with_suffix(base, suffix));
        let (header, data) = (create(&header_path)?, create(&data_path)?);
        let data_len = data_len(max);
        let mut image = vec![0; HEADER_FILE_LEN];
        let mut set = |offset: usize, bytes: &[u8]| {
            image[offset..offset + bytes.len()].copy_from_slice(bytes);
        };
        for (offset, path) in [(HEADER_PATH, &header_path), (DATA_PATH, &data_path)] {
            let path = path.as_os_str().as_bytes();
            if path.len() >= PATH_LEN {
                return Err(Error::Untrusted("the directory's path is too long"));
            }
            set(offset, path);
        }
        set(WORD_SIZE, &((data_len / 4) as u32).to_ne_bytes());
        // The server holds one reference, and the client adds the other.
        set(REFERENCES, &1u32.to_ne_bytes());
        set(SEMAPHORE_FLAGS, &PROCESS_SHARED.to_ne_bytes());
        // The file stays sparse, because most connections use a few pages of up to 3 MiB.
        data.set_len(data_len as u64)
            .map_err(|e| Error::system("ftruncate", e))?;
        header
            .write_all_at(&image, 0)
            .map_err(|e| Error::system("pwrite", e))?;
        Ok(Self {
            header: Header::new(header, HEADER_LEN)?,
            data: Data::new(data, data_len),
            max,
        })
    }
}

pub(super) fn with_suffix(base: &Path, suffix: &str) -> PathBuf {
    let mut path = base.as_os_str().to_owned();
    path.push(suffix);
    path.into()
}

fn create(path: &Path) -> Result<File, Error> {
    OpenOptions::new()
        .read(true)
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)
        .map_err(|e| Error::system("open", e))
}

/// The server's end of a request ring.
///
/// The server reports what it has read by the shared read index and the semaphore, which the client
/// needs to compute the free space. To save system calls, the server updates both late: after at
/// most [`MAX_LAG`] requests, and always in time to leave room for the service's largest request.
///
/// Requests that were read are not marked as consumed. A client that increments the semaphore
/// without writing therefore makes the server read old requests again.
#[derive(Debug)]
pub(super) struct Consumer {
    files: RingFiles,
    /// The index of the next unread request, in 32-bit words.
    at: usize,
    /// The number of requests that were taken, but whose space `publish` has not yet returned to
    /// the client.
    lag_chunks: u32,
    /// The size of these requests in 32-bit words.
    lag_words: usize,
    /// The size in bytes of the service's largest request.
    largest: usize,
}

impl Consumer {
    pub(super) fn create(base: &Path, max: usize, largest: usize) -> Result<Self, Error> {
        Ok(Self {
            files: RingFiles::create(base, max)?,
            at: 0,
            lag_chunks: 0,
            lag_words: 0,
            largest: largest.min(max),
        })
    }

    /// Returns the number of unread requests according to the semaphore. Fails if the ring cannot
    /// hold that many.
    pub(super) fn waiting(&self) -> Result<usize, Error> {
        let counted = self.files.header.get(COUNT)?;
        let waiting = counted.checked_sub(self.lag_chunks).ok_or(MISCOUNTED)? as usize;
        // Even an empty request occupies a header.
        if waiting > self.capacity() / CHUNK_HEADER {
            return Err(MISCOUNTED);
        }
        Ok(waiting)
    }

    /// Returns the size of the ring in bytes, including the space for chunk headers.
    pub(super) fn capacity(&self) -> usize {
        self.files.data.words() * 4
    }

    /// Takes the next request out of the ring. Call this only while [waiting](Self::waiting) is
    /// above 0.
    pub(super) fn take(&mut self) -> Result<Vec<u8>, Error> {
        let mut first = [0; FIRST_READ];
        self.files.data.read(self.at, &mut first)?;
        let word =
            |i: usize| u32::from_ne_bytes([first[i], first[i + 1], first[i + 2], first[i + 3]]);
        // The chunk's header has the payload's length at byte 0, and the magic number at byte 4.
        let len = payload_len(word(0), word(4), self.files.max, self.files.data.words())?;
        let end = CHUNK_HEADER + len;
        let chunk = if end <= FIRST_READ {
            first[CHUNK_HEADER..end].to_vec()
        } else {
            let mut chunk = vec![0; len];
            let start = advance(self.at, CHUNK_HEADER / 4, self.files.data.words());
            self.files.data.read(start, &mut chunk)?;
            chunk
        };
        let words = chunk_words(len);
        self.at = advance(self.at, words, self.files.data.words());
        self.lag_chunks += 1;
        self.lag_words += words;
        // To the client, the chunks taken since the last `publish` still occupy the ring. A
        // faulty client can claim lengths that add up to more than the ring holds.
        let room = self.capacity().saturating_sub(self.lag_words * 4);
        if self.lag_chunks == MAX_LAG || room < self.largest + CHUNK_HEADER + CHUNK_MARGIN {
            self.publish()?;
        }
        Ok(chunk)
    }

    /// Lets the client reuse the space of the requests that were taken: subtracts them from the
    /// semaphore, and stores the new read index.
    pub(super) fn publish(&mut self) -> Result<(), Error> {
        let chunks = std::mem::take(&mut self.lag_chunks);
        self.lag_words = 0;
        // The count is at most `MAX_LAG`, so it fits into an `i8`.
        self.files.header.add(COUNT, -(chunks as i8))?;
        self.files.header.set(READ_INDEX, self.at as u32)
    }

    /// Publishes the level of flow control, which the client checks before it sends a request.
    pub(super) fn set_flow_control(&self, value: u32) -> Result<(), Error> {
        self.files.header.set(FLOW_CONTROL, value)
    }

    /// Clears the ring's reference count, so that the client's next call fails at once.
    pub(super) fn mark_closed(&self) -> Result<(), Error> {
        self.files.header.set(REFERENCES, 0)
    }
}

/// The server's end of a reply ring or event ring.
#[derive(Debug)]
pub(super) struct Producer {
    files: RingFiles,
    /// The index, in words, at which the next chunk is written. The client does not need this
    /// index, so it is never published.
    at: usize,
    /// The client's read index in words, as the server has last seen it.
    read: usize,
    /// The index in words at which each unread chunk ends, oldest first.
    ends: VecDeque<u32>,
}

impl Producer {
    pub(super) fn create(base: &Path, max: usize) -> Result<Self, Error> {
        Ok(Self {
            files: RingFiles::create(base, max)?,
            at: 0,
            read: 0,
            ends: VecDeque::new(),
        })
    }

    /// Appends a message as one chunk, and wakes the client if it waits for the semaphore. Returns
    /// false if the ring is full.
    pub(super) fn put(&mut self, payload: &[u8]) -> Result<bool, Error> {
        if payload.len() > self.files.max {
            return Err(Error::TooBig {
                size: payload.len(),
                limit: self.files.max,
            });
        }
        // Fetching the client's index takes system calls, so do that only if the ring seems full.
        if self.free() < payload.len() + CHUNK_MARGIN {
            self.update_read_index()?;
            if self.free() < payload.len() + CHUNK_MARGIN {
                return Ok(false);
            }
        }
        let mut chunk = Vec::with_capacity(CHUNK_HEADER + payload.len());
        chunk.extend_from_slice(&(payload.len() as u32).to_ne_bytes());
        chunk.extend_from_slice(&COMMITTED.to_ne_bytes());
        chunk.extend_from_slice(payload);
        self.files.data.write(self.at, &chunk)?;
        self.at = advance(self.at, chunk_words(payload.len()), self.files.data.words());
        self.ends.push_back(self.at as u32);
        // Posting the semaphore publishes the chunk, and wakes a waiting client.
        self.files.header.add(COUNT, 1)?;
        Ok(true)
    }

    /// Returns whether the client has read all messages in the ring.
    pub(super) fn drained(&mut self) -> Result<bool, Error> {
        Ok(self.untaken()? == 0)
    }

    /// Returns the number of messages in the ring that the client has not read.
    pub(super) fn untaken(&mut self) -> Result<usize, Error> {
        if !self.ends.is_empty() {
            self.update_read_index()?;
        }
        Ok(self.ends.len())
    }

    /// Returns the number of free bytes according to the client's last known read index. More may
    /// be free by now.
    fn free(&self) -> usize {
        if self.ends.is_empty() {
            return self.files.data.words() * 4;
        }
        // The distance from the write index forward to the read index. One word stays unused.
        let gap = (self.read + self.files.data.words() - self.at) % self.files.data.words();
        gap.saturating_sub(1) * 4
    }

    /// Fetches the client's read index, and forgets the chunks before it. Fails if the index has
    /// moved to a position at which no unread chunk ends.
    fn update_read_index(&mut self) -> Result<(), Error> {
        let index = self.files.header.get_untorn(READ_INDEX)?;
        if index as usize == self.read {
            return Ok(());
        }
        let Some(taken) = self.ends.iter().position(|end| *end == index) else {
            return Err(Error::Protocol("the ring's read index is not at a chunk"));
        };
        self.ends.drain(..=taken);
        self.read = index as usize;
        Ok(())
    }
}
