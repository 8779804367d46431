//! Writes files into a directory that may also contain the user's files.
//!
//! An export lists the size and the modification time of each file that it has written. A later export replaces only files
//! that still match that list. It checks all files first, then writes them under temporary names, and renames them last.
//! So a conflict or a full disk changes no file, and running programs keep the libraries that they have mapped.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, symlink};
use std::path::{Path, PathBuf};

use quorate_spawn::carried::EXPORT_LIST;

const LIST_HEADING: &str = "# 'quorate export' wrote these files, and replaces them while their size and time are unchanged.\n";

/// What a file is to contain.
pub(super) enum Content {
    Text(String),
    Executable(Vec<u8>),
    Link(&'static str),
}

/// A file of the export.
pub(super) struct Entry {
    /// The path relative to the directory.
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

    /// The line of the list that describes `file` as this entry. `None` if the file does not exist.
    fn line_for(&self, file: &Path) -> Option<String> {
        let found = file.symlink_metadata().ok()?;
        Some(format!(
            "{} {} {}.{:09}\n",
            self.name,
            found.len(),
            found.mtime(),
            found.mtime_nsec()
        ))
    }
}

impl Content {
    fn is_in(&self, file: &Path) -> bool {
        match self {
            Self::Text(text) => read(file).is_some_and(|found| found == text.as_bytes()),
            Self::Executable(bytes) => read(file).is_some_and(|found| found == *bytes),
            Self::Link(target) => file
                .read_link()
                .is_ok_and(|found| found == Path::new(target)),
        }
    }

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

/// The content of a regular file. Reading a FIFO could block.
fn read(file: &Path) -> Option<Vec<u8>> {
    if file.is_file() {
        fs::read(file).ok()
    } else {
        None
    }
}

/// Makes the directory `root` contain the entries.
pub(super) fn update(root: &Path, entries: &[Entry]) -> Result<(), String> {
    let list_file = root.join("lib").join(EXPORT_LIST);
    let old_list = String::from_utf8(read(&list_file).unwrap_or_default()).unwrap_or_default();
    if list_file.symlink_metadata().is_ok() && !old_list.starts_with(LIST_HEADING) {
        return Err(conflict(&list_file));
    }

    let mut list = LIST_HEADING.to_owned();
    let mut outdated = Vec::new();
    for entry in entries {
        let file = root.join(&entry.name);
        let Some(line) = entry.line_for(&file) else {
            outdated.push(entry);
            continue;
        };
        let is_ours = old_list.contains(&line);
        if entry.content.is_in(&file) {
            // An equal file that someone else has installed, such as the command itself, does not become ours.
            if is_ours {
                list += &line;
            }
        } else if is_ours {
            outdated.push(entry);
        } else {
            return Err(conflict(&file));
        }
    }

    let mut drafts = Vec::new();
    for entry in outdated {
        let draft = Draft::write(root.join(&entry.name), &entry.content)?;
        list.extend(entry.line_for(&draft.temporary));
        drafts.push(draft);
    }
    drafts.push(Draft::write(list_file, &Content::Text(list))?);
    drafts.into_iter().try_for_each(Draft::publish)
}

fn conflict(file: &Path) -> String {
    format!(
        "{} is not an unchanged file of an earlier export, so nothing was written; move that file, or choose another directory",
        file.display()
    )
}

/// A file under a temporary name. Dropping the draft removes that file.
struct Draft {
    temporary: PathBuf,
    file: PathBuf,
}

impl Draft {
    fn write(file: PathBuf, content: &Content) -> Result<Self, String> {
        let directory = file
            .parent()
            .expect("the path is below the directory of the export");
        fs::create_dir_all(directory)
            .map_err(|error| format!("{}: {error}", directory.display()))?;
        let number = u64::from_ne_bytes(quorate_client::process::random());
        let temporary = directory.join(format!(".quorate-{number:x}"));
        let draft = Self { temporary, file };
        content
            .create(&draft.temporary)
            .map_err(|error| draft.failure(&error))?;
        Ok(draft)
    }

    fn publish(self) -> Result<(), String> {
        fs::rename(&self.temporary, &self.file).map_err(|error| self.failure(&error))
    }

    fn failure(&self, error: &io::Error) -> String {
        format!("{}: {error}", self.file.display())
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        // A published draft has no temporary file.
        let _ = fs::remove_file(&self.temporary);
    }
}
