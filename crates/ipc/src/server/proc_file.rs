//! Reads the files in `/proc` by which the simulator observes its clients.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

/// Reads a file in `/proc` with few system calls. `fs::read` would ask for the file's size, which
/// is 0, and then begin with a read of only 32 bytes.
pub fn read_proc_file(path: impl AsRef<Path>) -> Option<Vec<u8>> {
    let mut bytes = Vec::with_capacity(8 << 10);
    // `take` sets no real limit. It only bypasses the `read_to_end` of `File`, which asks for the
    // size.
    let mut file = File::open(path).ok()?.take(u64::MAX);
    file.read_to_end(&mut bytes).ok()?;
    Some(bytes)
}
