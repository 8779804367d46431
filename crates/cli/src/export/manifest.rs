//! The manifest of an export, by which a later export tells its own files from the user's files.
//!
//! Each line has a file's name, its size and a checksum, so the manifest stays valid in a copy of
//! the directory. Release 0.1.1 wrote the modification time in place of the checksum, and such
//! lines are accepted too.

use std::fs;
use std::hash::Hasher as _;
use std::os::unix::ffi::OsStringExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use fnv::FnvHasher;

/// The first words of the manifest. They are the same in every release, and tell a manifest from a
/// user's file of the same name.
const SIGNATURE: &str = "# 'quorate export' wrote these files";

pub(super) struct Manifest(String);

impl Manifest {
    pub(super) fn new() -> Self {
        Self(format!(
            "{SIGNATURE}, and replaces them while their content is unchanged.\n"
        ))
    }

    /// Reads a manifest. Returns an empty manifest if the file is missing, and `None` if the file
    /// is unreadable or is not a manifest.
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

    /// Returns whether `file` is unchanged since an export has listed it under `name`.
    pub(super) fn describes(&self, name: &str, file: &Path) -> bool {
        let (Some(content), Ok(found)) = (content_of(file), file.symlink_metadata()) else {
            return false;
        };
        let by_content = line(name, &content);
        // Release 0.1.1 wrote lines of the form `NAME SIZE SECONDS.NANOSECONDS`.
        let mut by_time = format!("{name} {} {}.", found.len(), found.mtime());
        // tar keeps only whole seconds, so a time without nanoseconds matches any fraction in the
        // manifest.
        if found.mtime_nsec() != 0 {
            by_time += &format!("{:09}", found.mtime_nsec());
        }
        self.0
            .lines()
            .any(|line| line == by_content || line.starts_with(&by_time))
    }
}

/// Returns the manifest's line `NAME SIZE CHECKSUM` for a file.
fn line(name: &str, content: &[u8]) -> String {
    let mut checksum = FnvHasher::default();
    checksum.write(content);
    format!("{name} {} {:016x}", content.len(), checksum.finish())
}

/// Returns the target of a symbolic link, or the content of a regular file. Other files give
/// `None`, because reading a FIFO could block.
fn content_of(file: &Path) -> Option<Vec<u8>> {
    match file.read_link() {
        Ok(target) => Some(target.into_os_string().into_vec()),
        Err(_) if file.is_file() => fs::read(file).ok(),
        Err(_) => None,
    }
}
