//! Finds which parts of a sparse file contain data, and for which parts the file system has
//! allocated space.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;

use rustix::fs::{SeekFrom, seek};
use rustix::io::Errno;

/// The unit in which `st_blocks` counts a file's allocated space, in bytes.
pub(crate) const STAT_BLOCK: u64 = 512;

/// Returns the parts of a range of the file that contain data, leaving out the holes.
pub(crate) fn data(file: &File, mut range: Range<u64>) -> io::Result<Vec<Range<u64>>> {
    let mut extents = Vec::new();
    while !range.is_empty() {
        let start = match seek(file, SeekFrom::Data(range.start)) {
            Ok(start) if start < range.end => start,
            Ok(_) | Err(Errno::NXIO) => break,
            Err(error) => return Err(error.into()),
        };
        // A program for which virtual time does not wait may shorten the file between the two
        // seeks.
        range.start = seek(file, SeekFrom::Hole(start))
            .unwrap_or(start)
            .clamp(start + 1, range.end);
        extents.push(start..range.start);
    }
    Ok(extents)
}

/// Returns the offset up to which a file has space that `fallocate` has reserved, or 0 if the file
/// has no reserved space.
///
/// Not every file system says where the reserved space is. So if more is allocated than the data
/// needs, all holes count as reserved, and space beyond the file's length follows its end.
pub(crate) fn reserved_end(file: &File) -> io::Result<u64> {
    let metadata = file.metadata()?;
    let allocated = metadata.blocks() * STAT_BLOCK;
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

/// Returns whether a write to this range of the file succeeds on a full disk, because the whole
/// range already contains data or is reserved.
pub(crate) fn has_space(file: &File, range: Range<u64>) -> io::Result<bool> {
    Ok(data(file, range.clone())?.first() == Some(&range) || range.end <= reserved_end(file)?)
}
