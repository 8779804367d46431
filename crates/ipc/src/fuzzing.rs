//! Fuzz targets for the client's ends of a ring; requires `--cfg fuzzing`.

use crate::client::file_ring::FileRing;
use crate::client::shm::Ring;
use crate::endpoint::Daemon;
use crate::memory::Memory;
use crate::ring::{
    COUNT, HEADER_LEN, READ_INDEX, REFERENCES, WORD_SIZE, Words, consume, data_len, produce,
};
use crate::sys::RecvBuf;
use std::fs::{File, OpenOptions};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::sync::atomic::Ordering;

/// Interprets the fuzzer's input as a series of reads, writes and corruptions, and applies it to a
/// ring in memory and to a ring in files.
pub fn ring(data: &[u8]) {
    in_memory(data);
    in_files(data);
}

/// Reads and appends chunks (messages) while the words of a ring in memory are overwritten, as by a
/// hostile daemon. The input's first byte sets the ring's size. Each further six bytes are one
/// action: its kind, an index or a length, and a 32-bit value.
fn in_memory(data: &[u8]) {
    let (size, mut steps) = data.split_first().unwrap_or((&0, &[]));
    let memory = Memory::new(4 + usize::from(*size));
    let words = memory.words().len();
    let (mut read, mut written) = (0, 0);
    // The filler 0xEE reveals which bytes a read has overwritten.
    let mut buffer = [0xEE; 256];
    while let Some((step, rest)) = steps.split_first_chunk::<6>() {
        let [kind, at, bytes @ ..] = *step;
        let (at, value) = (usize::from(at), u32::from_ne_bytes(bytes));
        steps = rest;
        match kind % 8 {
            // Kinds 0 to 4 corrupt the ring, 5 reads a chunk, and the others append one.
            0 => memory.read_index().store(value, Ordering::Relaxed),
            1 => memory.semaphore().store(value.into(), Ordering::Relaxed),
            2..=4 => memory.words()[at % words].store(value, Ordering::Relaxed),
            5 => {
                let capacity = usize::from(bytes[0]);
                if let Ok(len) = consume(
                    &memory,
                    &mut read,
                    at,
                    &mut RecvBuf::from(&mut buffer[..capacity]),
                ) {
                    assert!(len <= at);
                }
                assert!(buffer[capacity..].iter().all(|byte| *byte == 0xEE));
                buffer.fill(0xEE);
            }
            // Appending may fail in a corrupted ring, but must not panic.
            _ => drop(produce(&memory, &mut written, &vec![7; at])),
        }
        assert!(read < words && written < words);
    }
}

/// Creates an unnamed file of `len` bytes in `/dev/shm`.
fn file(len: usize) -> File {
    let mut options = OpenOptions::new();
    options.read(true).write(true).custom_flags(libc::O_TMPFILE);
    let file = options.open("/dev/shm").expect("there is /dev/shm");
    file.set_len(len as u64).expect("a file can grow");
    file
}

/// Reads and appends chunks while the ring's files are overwritten and truncated, as by a hostile
/// daemon. Each six bytes of the input are one action: its kind, an index or a length, and a 32-bit
/// value. An action truncates a file if the highest bit of its first byte is set.
fn in_files(data: &[u8]) {
    const MAX: usize = 200;
    // Create the two files of a valid, empty ring, as a daemon would.
    let len = data_len(MAX);
    let (header, chunks) = (file(HEADER_LEN), file(len));
    let word = |file: &File, at: usize, value: u32| {
        let written = file.write_all_at(&value.to_ne_bytes(), at as u64);
        written.expect("a file can be written");
    };
    word(&header, WORD_SIZE, (len / 4) as u32);
    word(&header, REFERENCES, 1);
    // Attach as a client, and keep descriptors through which to damage the files.
    let copy = |file: &File| file.try_clone().expect("a descriptor is free");
    let ring = FileRing::attach(copy(&header), copy(&chunks), MAX, Daemon::UnknownUser)
        .expect("nothing is wrong yet");
    let (mut read, mut written) = (0, 0);
    let mut buffer = [0xEE; MAX];
    for step in data.chunks_exact(6) {
        let [kind, at, bytes @ ..] = step else {
            continue;
        };
        let (at, value) = (
            usize::from(*at),
            u32::from_ne_bytes([bytes[0], bytes[1], bytes[2], bytes[3]]),
        );
        match kind % 8 {
            // Change the length of the header file or of the data file.
            _ if kind & 0x80 != 0 => {
                let cut = if at % 2 == 0 { &header } else { &chunks };
                let len = u64::from(value % 16384);
                cut.set_len(len).expect("a file can be cut");
            }
            // Kinds 0 to 4 corrupt the ring, 5 reads a chunk, 6 uses the header, and 7 appends.
            0 => word(&header, READ_INDEX, value),
            1 => word(&header, COUNT, value),
            2..=4 => word(&chunks, at * 4, value),
            5 => {
                let capacity = usize::from(bytes[0]).min(MAX);
                if let Ok(len) = consume(
                    &ring,
                    &mut read,
                    at.min(MAX),
                    &mut RecvBuf::from(&mut buffer[..capacity]),
                ) {
                    assert!(len <= at);
                }
                // The read must not have written beyond the part of the buffer that it was given.
                assert!(buffer[capacity..].iter().all(|byte| *byte == 0xEE));
                buffer.fill(0xEE);
            }
            6 => {
                // These may fail on a damaged header, but must not panic.
                let _ = (ring.status(), ring.try_wait(), ring.start_wait());
            }
            _ => drop(produce(&ring, &mut written, &vec![7; at.min(MAX)])),
        }
        assert!(read < len / 4 && written < len / 4);
    }
    ring.detach();
}
