//! The files of a find. A search may be killed between any two writes, so directories and files appear by a rename.

use std::error::Error;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_scenario::log::LogReader;
use quorate_timeline::{Builder, html, svg};

use super::description::Description;
use crate::explore::Found;
use crate::find_text;
use crate::options::Options;

pub(super) const DESCRIPTION: &str = "find.json";
pub(super) const SCENARIO: &str = "scenario.toml";
const OUTPUT: &str = "output.txt";
pub(super) const LOG: &str = "log.jsonl";
pub(super) const FILES: &str = "files";
const PAGE: &str = "timeline.html";

/// Written last, so a find that has its picture has all its files.
const PICTURE: &str = "timeline.svg";

/// The scenario as it was before its first refresh.
const FIRST_SCENARIO: &str = "scenario.toml.orig";

/// The files that people open, the most useful first.
pub const READABLE_FILES: [&str; 5] = [PAGE, PICTURE, OUTPUT, SCENARIO, LOG];

/// Creates a find in `parent`. If its name is taken, it gets a number.
pub(super) fn create(
    parent: &Path,
    name: &str,
    options: &Options,
    found: &Found,
    description: &Description,
) -> io::Result<PathBuf> {
    fs::create_dir_all(parent)?;
    let new = free_path(parent, &format!(".new-{}", std::process::id()));
    fs::create_dir(&new)?;
    let directory = free_path(parent, name);
    let created =
        write_find(&new, options, found, description).and_then(|()| fs::rename(&new, &directory));
    created.inspect_err(|_| _ = fs::remove_dir_all(&new))?;
    Ok(directory)
}

fn free_path(parent: &Path, name: &str) -> PathBuf {
    let names = [name.to_owned()]
        .into_iter()
        .chain((2..).map(|number| format!("{name}-{number}")));
    names
        .map(|name| parent.join(name))
        .find(|path| path.symlink_metadata().is_err())
        .unwrap_or_default()
}

/// Replaces the scenario of a find by one that fails today.
pub(super) fn refresh(
    find: &Path,
    options: &Options,
    found: &Found,
    description: &Description,
) -> io::Result<()> {
    if !find.join(FIRST_SCENARIO).exists() {
        replace_file(&find.join(FIRST_SCENARIO), fs::read(find.join(SCENARIO))?)?;
    }
    remove_drawing(find)?;
    write_find(find, options, found, description)
}

fn write_find(
    find: &Path,
    options: &Options,
    found: &Found,
    description: &Description,
) -> io::Result<()> {
    let scenario = find.join(SCENARIO);
    replace_file(
        &scenario,
        find_text::of_failure(options, found, Some(&scenario)),
    )?;
    replace_file(&find.join(OUTPUT), found.failed.full_output())?;
    describe(find, description)
}

pub(super) fn describe(find: &Path, description: &Description) -> io::Result<()> {
    replace_file(
        &find.join(DESCRIPTION),
        serde_json::to_string_pretty(description)? + "\n",
    )
}

/// Writes a file so that it always has either its old or its new content.
///
/// # Errors
///
/// If the file cannot be written. The old content then stays.
pub fn replace_file(file: &Path, content: impl AsRef<[u8]>) -> io::Result<()> {
    let new = file.with_file_name(format!(".new-{}", std::process::id()));
    let mut open = File::create(&new)?;
    let written = open
        .write_all(content.as_ref())
        .and_then(|()| open.sync_all());
    written
        .and_then(|()| fs::rename(&new, file))
        .inspect_err(|_| _ = fs::remove_file(&new))
}

/// Removes a find that another one has superseded. Files that a user has added stay.
pub(super) fn remove(find: &Path) -> io::Result<()> {
    remove_drawing(find)?;
    for name in [DESCRIPTION, SCENARIO, OUTPUT] {
        unless_gone(fs::remove_file(find.join(name)))?;
    }
    match fs::remove_dir(find) {
        Err(error) if error.kind() == ErrorKind::DirectoryNotEmpty => Ok(()),
        result => unless_gone(result),
    }
}

pub(super) fn is_drawn(find: &Path) -> bool {
    find.join(PICTURE).exists()
}

/// Removes what a run of the find has left, and the timelines of that run.
pub(super) fn remove_drawing(find: &Path) -> io::Result<()> {
    for name in [PICTURE, PAGE, LOG] {
        unless_gone(fs::remove_file(find.join(name)))?;
    }
    unless_gone(fs::remove_dir_all(find.join(FILES)))
}

fn unless_gone(removed: io::Result<()>) -> io::Result<()> {
    match removed {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

/// Draws the timelines of the find's log.
pub(super) fn draw(find: &Path, found: &Found) -> Result<(), Box<dyn Error>> {
    let mut picture = Builder::new(Duration::ZERO..=Duration::MAX);
    let mut page = html::Page::new(Duration::ZERO..=Duration::MAX);
    for line in LogReader::new(LOG, quorate_conf::input::stream(&find.join(LOG))?) {
        let record = line?.record;
        page.add(&record);
        picture.add(&record)?;
    }
    let failed = &found.failed;
    replace_file(
        &find.join(PAGE),
        page.draw(
            &failed.first().to_string(),
            &failed.programs.join("\n"),
            None,
        ),
    )?;
    Ok(replace_file(
        &find.join(PICTURE),
        svg::draw(&picture.finish(LOG)),
    )?)
}
