//! Reads and writes the files in the directory of a find.
//!
//! The artifacts of a find are the event log, the nodes' files and the timelines, which an
//! additional run produces. The parameter `campaign` is always the directory of `--finds`, which
//! has a subdirectory for each find.
//!
//! A search may be killed between any two writes, so directories and files appear by a rename.
//! Several searches may share the directory of `--finds`, so they [`lock`] it for each change.
//!
//! The user may have changed any file. So a file that a search replaces moves to `earlier/N` in the
//! find. A search deletes only an unshrunk find that is still as the same search has written it.

use std::collections::BTreeMap;
use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use nix::fcntl::{Flock, FlockArg};
use quorate_scenario::find_files::{LOG, SCENARIO};
use tempfile::TempDir;

use super::description::Description;
use crate::failed_run::FailedRun;
use crate::find_text;
use crate::options::Options;

pub(crate) const DESCRIPTION: &str = "find.json";
const OUTPUT: &str = "output.txt";
pub(crate) const FILES: &str = "files";
pub(crate) const PAGE: &str = "timeline.html";
const EARLIER: &str = "earlier";

/// The picture of the timeline. This file is written last, so a find that contains it has all its
/// artifacts.
pub(crate) const PICTURE: &str = "timeline.svg";

/// The backup of the find's scenario, made when a variant first replaces it.
const FIRST_SCENARIO: &str = "scenario.toml.orig";

/// The files of a find that people open, with the most useful file first.
pub const READABLE_FILES: [&str; 5] = [PAGE, PICTURE, OUTPUT, SCENARIO, LOG];

/// Locks `campaign` against other searches until the result is dropped. Returns `None` if that
/// fails, so that a file system without locks still works for a single search.
pub(crate) fn lock(campaign: &Path) -> Option<Flock<File>> {
    Flock::lock(File::open(campaign).ok()?, FlockArg::LockExclusive).ok()
}

/// Lists the directories of the finds. A missing `campaign` has no finds.
pub(crate) fn list(campaign: &Path) -> io::Result<Vec<PathBuf>> {
    let mut finds = subdirectories(campaign)?;
    finds.retain(|path| path.join(DESCRIPTION).exists());
    Ok(finds)
}

/// Lists the subdirectories of `campaign`, except for hidden ones, such as drafts.
pub(crate) fn subdirectories(campaign: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = entries(campaign)?;
    paths.retain(|path| path.is_dir() && !name_of(path).as_encoded_bytes().starts_with(b"."));
    Ok(paths)
}

fn entries(directory: &Path) -> io::Result<Vec<PathBuf>> {
    match fs::read_dir(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        entries => entries?.map(|entry| Ok(entry?.path())).collect(),
    }
}

pub(super) fn name_of(path: &Path) -> &std::ffi::OsStr {
    path.file_name().unwrap_or_default()
}

/// The start of the name of each file and directory that is not complete yet.
const UNFINISHED: &str = ".new-";

/// Creates a hidden directory for files that are not complete yet. Dropping the draft removes the
/// directory with any files that have not been moved out.
pub(crate) fn create_draft(campaign: &Path) -> io::Result<TempDir> {
    TempDir::with_prefix_in(UNFINISHED, campaign)
}

/// Creates a find in `parent`, and returns its path. If `name` is taken, a number is appended.
pub(crate) fn create(
    parent: &Path,
    name: &str,
    options: &Options,
    found: &FailedRun,
    description: &Description,
) -> io::Result<PathBuf> {
    let draft = create_draft(parent)?;
    write_find(draft.path(), options, found, description)?;
    let directory = free_path(parent, name);
    fs::rename(draft.path(), &directory)?;
    Ok(directory)
}

/// Returns the first unused path among `name`, `name-2`, `name-3` and so on in `parent`.
fn free_path(parent: &Path, name: &str) -> PathBuf {
    let numbered = (2..).map(|number| format!("{name}-{number}"));
    first_free(parent, [name.to_owned()].into_iter().chain(numbered))
}

fn first_free(parent: &Path, names: impl Iterator<Item = String>) -> PathBuf {
    names
        .map(|name| parent.join(name))
        .find(|path| path.symlink_metadata().is_err())
        .unwrap_or_default()
}

/// Returns an unused path `earlier/N` inside a find, for files that are being replaced.
fn next_earlier(find: &Path) -> PathBuf {
    first_free(
        &find.join(EARLIER),
        (1..).map(|number: u32| number.to_string()),
    )
}

/// Replaces the scenario of `find` by that of the failed variant `found`. The previous files are
/// archived in `earlier/N`.
pub(crate) fn refresh(
    find: &Path,
    options: &Options,
    found: &FailedRun,
    description: &Description,
) -> io::Result<()> {
    if !find.join(FIRST_SCENARIO).exists() {
        replace_file(&find.join(FIRST_SCENARIO), fs::read(find.join(SCENARIO))?)?;
    }
    let earlier = next_earlier(find);
    fs::create_dir_all(&earlier)?;
    // Copy the scenario and the description instead of moving them, so that the find is valid at
    // every moment.
    for name in [SCENARIO, DESCRIPTION] {
        replace_file(&earlier.join(name), fs::read(find.join(name))?)?;
    }
    move_artifacts(find, &earlier)?;
    move_if_present(&find.join(OUTPUT), &earlier.join(OUTPUT))?;
    write_find(find, options, found, description)
}

fn write_find(
    find: &Path,
    options: &Options,
    found: &FailedRun,
    description: &Description,
) -> io::Result<()> {
    let scenario = find.join(SCENARIO);
    let text = find_text::of_failure(options, found, Some(&scenario));
    replace_file(&scenario, text)?;
    replace_file(&find.join(OUTPUT), found.full_output())?;
    describe(find, description)
}

pub(crate) fn read_description(find: &Path) -> io::Result<Description> {
    let text = quorate_conf::input::text(&find.join(DESCRIPTION))?;
    Ok(serde_json::from_str(&text)?)
}

/// Writes `find.json`, and keeps any keys that the user has added to the file.
pub(crate) fn describe(find: &Path, description: &Description) -> io::Result<()> {
    let mut description = description.clone();
    if find.join(DESCRIPTION).exists() {
        description.other_keys = read_description(find)?.other_keys;
    }
    let text = serde_json::to_string_pretty(&description)? + "\n";
    replace_file(&find.join(DESCRIPTION), text)
}

/// Writes a file so that it always has either its old or its new content.
pub(crate) fn replace_file(file: &Path, content: impl AsRef<[u8]>) -> io::Result<()> {
    let mut new = tempfile::Builder::new()
        .prefix(UNFINISHED)
        .permissions(Permissions::from_mode(0o666))
        .tempfile_in(file.with_file_name("."))?;
    new.write_all(content.as_ref())?;
    new.as_file().sync_all()?;
    new.persist(file)?;
    Ok(())
}

/// A copy of a find's files in memory, by which the search can later tell whether the user has
/// changed the find.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Snapshot(BTreeMap<PathBuf, Vec<u8>>);

impl Snapshot {
    pub(crate) fn of(find: &Path) -> Option<Self> {
        let files = entries(find).ok()?.into_iter();
        let contents = files.map(|path| Some((path.clone(), fs::read(path).ok()?)));
        contents.collect::<Option<_>>().map(Self)
    }

    pub(crate) fn remove_if_unchanged(&self, find: &Path) -> io::Result<()> {
        if Self::of(find).as_ref() == Some(self) {
            // Remove `find.json` first, so that a half-removed directory no longer counts as a
            // find.
            fs::remove_file(find.join(DESCRIPTION))?;
            fs::remove_dir_all(find)?;
        }
        Ok(())
    }
}

/// Archives the find `old` in `earlier/N` inside the find `new`, which replaces it.
pub(crate) fn supersede(old: &Path, new: &Path) -> io::Result<()> {
    move_if_present(old, &next_earlier(new))
}

pub(crate) fn has_artifacts(find: &Path) -> bool {
    find.join(PICTURE).exists()
}

/// Moves the artifacts from `draft` into `find`. Any previous artifacts move to `earlier/N`.
pub(crate) fn install_artifacts(draft: &TempDir, find: &Path) -> io::Result<()> {
    move_artifacts(find, &next_earlier(find))?;
    let mut names = list_artifacts(draft.path())?;
    // Move the picture last, because its presence marks the artifacts as complete.
    names.reverse();
    names
        .iter()
        .try_for_each(|name| move_if_present(&draft.path().join(name), &find.join(name)))
}

fn move_artifacts(find: &Path, to: &Path) -> io::Result<()> {
    list_artifacts(find)?
        .iter()
        .try_for_each(|name| move_if_present(&find.join(name), &to.join(name)))
}

/// Lists the relative paths of a find's artifacts, with the picture first.
fn list_artifacts(find: &Path) -> io::Result<Vec<PathBuf>> {
    let mut names = Vec::from([PICTURE, PAGE, LOG].map(PathBuf::from));
    for path in entries(&find.join(FILES))? {
        let name = name_of(&path).to_string_lossy();
        let is_node = name
            .strip_prefix("node")
            .is_some_and(|id| id.parse::<u32>().is_ok());
        if is_node || name == "shared" {
            names.push(Path::new(FILES).join(&*name));
        }
    }
    Ok(names)
}

fn move_if_present(from: &Path, to: &Path) -> io::Result<()> {
    if from.symlink_metadata().is_err() {
        return Ok(());
    }
    fs::create_dir_all(to.parent().unwrap_or(to))?;
    fs::rename(from, to)
}
