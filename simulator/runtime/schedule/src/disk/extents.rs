//! Which parts of a file have data, and which have space on the disk.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;

use rustix::fs::{SeekFrom, seek};
use rustix::io::Errno;

/// The parts of a range that are no holes.
pub(crate) fn data(file: &File, mut range: Range<u64>) -> io::Result<Vec<Range<u64>>> {
    let mut extents = Vec::new();
    while !range.is_empty() {
        let start = match seek(file, SeekFrom::Data(range.start)) {
            Ok(start) if start < range.end => start,
            Ok(_) | Err(Errno::NXIO) => break,
            Err(error) => return Err(error.into()),
        };
        // A program that time does not wait for may shorten the file meanwhile.
        range.start = seek(file, SeekFrom::Hole(start))
            .unwrap_or(start)
            .clamp(start + 1, range.end);
        extents.push(start..range.start);
    }
    Ok(extents)
}

/// The offset up to which a file has space that `fallocate` has reserved; 0 if it has none.
///
/// Not every file system says where that space is. So it counts for all holes, and the rest of it follows the end.
pub(crate) fn reserved_end(file: &File) -> io::Result<u64> {
    let metadata = file.metadata()?;
    let allocated = metadata.blocks() * 512;
    let blocks = |extent: &Range<u64>| {
        (extent.end - extent.start).next_multiple_of(metadata.blksize().max(1))
    };
    let written: u64 = data(file, 0..metadata.len())?.iter().map(blocks).sum();
    Ok(if allocated > written {
        allocated.max(metadata.len())
    } else {
        0
    })
}

/// Whether a write to this range succeeds on a full disk.
pub(crate) fn has_space(file: &File, range: Range<u64>) -> io::Result<bool> {
    Ok(data(file, range.clone())?.first() == Some(&range) || range.end <= reserved_end(file)?)
}
