//! Writes the files of an export into a directory that may also contain the user's files.
//!
//! An export replaces only files that still match the [`Manifest`] of an earlier export. It first
//! checks all files, then writes the new contents under temporary names, and renames them last. So
//! a conflict or a full disk changes no file, and running programs keep the libraries that they
//! have mapped.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, symlink};
use std::path::Path;

use anyhow::{Context as _, anyhow};
use quorate_spawn::embedded::EXPORT_LIST;
use tempfile::NamedTempFile;

use super::manifest::Manifest;

pub(super) enum Content {
    Text(String),
    Executable(Vec<u8>),
    /// A symbolic link to the library with this file name.
    Link(&'static str),
}

pub(super) struct Entry {
    /// The path of the file, relative to the directory of the export.
    name: String,
    content: Content,
}

impl Entry {
    pub(super) fn new(directory: &str, file: &str, content: Content) -> Self {
        Self {
            name: format!("{directory}/{file}"),
            content,
        }
    }

    pub(super) fn text(directory: &str, file: &str, text: &str) -> Self {
        Self::new(directory, file, Content::Text(text.to_owned()))
    }

    /// Returns whether `file` is unchanged since the export that wrote `manifest`. If this entry is
    /// a symbolic link, a copy of the link's target counts too, because `cp -rL` and zip turn links
    /// into copies.
    fn is_listed(&self, manifest: &Manifest, file: &Path) -> bool {
        manifest.describes(&self.name, file)
            || matches!(self.content, Content::Link(target) if manifest.describes(&format!("lib/{target}"), file))
    }
}

impl Content {
    /// Returns the bytes that the manifest's checksum covers: the file's content, or for a symbolic
    /// link the name of its target.
    fn bytes(&self) -> &[u8] {
        match self {
            Self::Text(text) => text.as_bytes(),
            Self::Executable(bytes) => bytes,
            Self::Link(target) => target.as_bytes(),
        }
    }

    /// Returns whether `file` already has this content.
    fn is_in(&self, file: &Path) -> bool {
        match self {
            Self::Text(_) | Self::Executable(_) => {
                file.is_file() && fs::read(file).is_ok_and(|found| found == self.bytes())
            }
            Self::Link(target) => file
                .read_link()
                .is_ok_and(|found| found == Path::new(target)),
        }
    }

    /// Creates a new file or symbolic link with this content. Fails if the path exists.
    fn create(&self, file: &Path) -> io::Result<()> {
        let create = |mode| {
            File::options()
                .write(true)
                .create_new(true)
                .mode(mode)
                .open(file)
        };
        match self {
            Self::Text(text) => create(0o644)?.write_all(text.as_bytes()),
            Self::Executable(bytes) => create(0o755)?.write_all(bytes),
            Self::Link(target) => symlink(target, file),
        }
    }
}

/// Writes the entries and a new manifest into `root`. Fails without changing any file if an entry
/// would overwrite a file of the user.
pub(super) fn update(root: &Path, entries: &[Entry]) -> anyhow::Result<()> {
    let manifest_file = root.join("lib").join(EXPORT_LIST);
    let earlier = Manifest::read(&manifest_file).ok_or_else(|| conflict(&manifest_file))?;

    // First find the files that must be written, and fail if one of them is the user's. A path is
    // ours if nothing exists there, or if an earlier export has written its present content.
    let mut manifest = Manifest::new();
    let mut outdated = Vec::new();
    for entry in entries {
        let file = root.join(&entry.name);
        let is_ours = file.symlink_metadata().is_err() || entry.is_listed(&earlier, &file);
        // A file that someone else has installed, such as the command, stays out of the manifest
        // even if its content is equal. A later export therefore does not replace that file.
        if is_ours {
            manifest.add(&entry.name, entry.content.bytes());
        }
        match (entry.content.is_in(&file), is_ours) {
            (true, _) => {}
            (false, true) => outdated.push((file, &entry.content)),
            (false, false) => return Err(conflict(&file)),
        }
    }

    // Then write all new contents under temporary names, and rename them only when all are
    // complete.
    let text = Content::Text(manifest.into_text());
    outdated.push((manifest_file, &text));
    let staged = outdated.iter().map(|(file, content)| stage(file, content));
    let staged = staged.collect::<anyhow::Result<Vec<_>>>()?;
    for (temporary, (file, _)) in staged.into_iter().zip(&outdated) {
        temporary
            .persist(file)
            .with_context(|| file.display().to_string())?;
    }
    Ok(())
}

fn conflict(file: &Path) -> anyhow::Error {
    anyhow!(
        "{} is not an unchanged file of an earlier export, so nothing was written; move that file, or choose another directory",
        file.display()
    )
}

/// Writes `content` beside `file`, under a temporary name. Dropping the result removes that file.
fn stage(file: &Path, content: &Content) -> anyhow::Result<NamedTempFile<()>> {
    let directory = file.parent().unwrap_or(file);
    fs::create_dir_all(directory).with_context(|| directory.display().to_string())?;
    tempfile::Builder::new()
        .prefix(".quorate-")
        .make_in(directory, |temporary| content.create(temporary))
        .with_context(|| file.display().to_string())
}
