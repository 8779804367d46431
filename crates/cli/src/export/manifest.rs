//! The list of an export's files, by which a later export tells them from the user's files.
//!
//! A line has a file's name, its size and a checksum, so it stays true in a copy of the directory.
//! Release 0.1.1 wrote the modification time in place of the checksum.

use std::fs;
use std::hash::Hasher as _;
use std::os::unix::ffi::OsStringExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use fnv::FnvHasher;

/// How the list of every release begins.
const SIGNATURE: &str = "# 'quorate export' wrote these files";

pub(super) struct Manifest(String);

impl Manifest {
    pub(super) fn new() -> Self {
        Self(format!(
            "{SIGNATURE}, and replaces them while their content is unchanged.\n"
        ))
    }

    /// The list in a file, which may be missing. `None` if the file is something else.
    pub(super) fn read(file: &Path) -> Option<Self> {
        if file.symlink_metadata().is_err() {
            return Some(Self::new());
        }
        let text = String::from_utf8(content_of(file)?).ok()?;
        text.starts_with(SIGNATURE).then_some(Self(text))
    }

    pub(super) fn into_text(self) -> String {
        self.0
    }

    pub(super) fn add(&mut self, name: &str, content: &[u8]) {
        self.0 += &line(name, content);
        self.0 += "\n";
    }

    /// Whether `file` is what an export has written under this name.
    pub(super) fn describes(&self, name: &str, file: &Path) -> bool {
        let (Some(content), Ok(found)) = (content_of(file), file.symlink_metadata()) else {
            return false;
        };
        let by_content = line(name, &content);
        let mut by_time = format!("{name} {} {}.", found.len(), found.mtime());
        // tar keeps only whole seconds.
        if found.mtime_nsec() != 0 {
            by_time += &format!("{:09}", found.mtime_nsec());
        }
        self.0
            .lines()
            .any(|line| line == by_content || line.starts_with(&by_time))
    }
}

fn line(name: &str, content: &[u8]) -> String {
    let mut checksum = FnvHasher::default();
    checksum.write(content);
    format!("{name} {} {:016x}", content.len(), checksum.finish())
}

/// The target of a link, or the content of a regular file. Reading a FIFO could block.
fn content_of(file: &Path) -> Option<Vec<u8>> {
    match file.read_link() {
        Ok(target) => Some(target.into_os_string().into_vec()),
        Err(_) if file.is_file() => fs::read(file).ok(),
        Err(_) => None,
    }
}
