//! Reads the file to which the preload library appends its reports, one on each line.

use std::fs::{File, Permissions};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use quorate_preload_protocol::reports::REPORTS;
use quorate_preload_protocol::version::STAMP;
use rustix::fs::{FallocateFlags, fallocate};

#[derive(Debug)]
pub(super) struct ReportFile {
    file: File,
    /// The number of bytes that have been read.
    position: u64,
    /// The start of a line whose end has not been written yet.
    unfinished: Vec<u8>,
}

impl ReportFile {
    pub(super) fn create(cluster: &Path) -> io::Result<Self> {
        let mut file = create_shared(&cluster.join(REPORTS))?;
        // Reading continues after the stamp.
        file.write_all(&STAMP)?;
        Ok(Self {
            file,
            position: 0,
            unfinished: Vec::new(),
        })
    }

    /// Returns the complete lines that have been appended to the file since the last call.
    pub(super) fn read(&mut self) -> io::Result<String> {
        // Reading through `take` avoids the two system calls by which `read_to_end` estimates a
        // file's size.
        let count = (&self.file)
            .take(u64::MAX)
            .read_to_end(&mut self.unfinished)?;
        if count > 0 {
            self.position += count as u64;
            // Free the part that has been read, because the file is usually in memory. A failure
            // only wastes memory.
            let _ = fallocate(
                &self.file,
                FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE,
                STAMP.len() as u64,
                self.position,
            );
        }
        let end = self.unfinished.iter().rposition(|byte| *byte == b'\n');
        let lines = self.unfinished.drain(..end.map_or(0, |end| end + 1));
        Ok(String::from_utf8_lossy(lines.as_slice()).into_owned())
    }
}

/// Creates a file that every user may write, so that programs can append to it after changing their
/// user. The permissions of the cluster's directory limit who can reach the file.
pub(crate) fn create_shared(path: &Path) -> io::Result<File> {
    let file = File::options()
        .read(true)
        .append(true)
        .create_new(true)
        .open(path)?;
    file.set_permissions(Permissions::from_mode(0o666))?;
    Ok(file)
}
