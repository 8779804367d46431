//! `--finds`: a directory for each distinct failure, which later searches try first.
//!
//! `identity` decides which failures are distinct. A find goes through four stages, and its files show how far it has come.
//! So however a search ends, the next one continues its work.
//!
//! | stage | how the directory shows it |
//! |---|---|
//! | stored | it exists, under a name that ends with `-unshrunk` |
//! | shrunk and replayed | a new directory, with `replays` in `find.json`, supersedes it |
//! | drawn | it contains `timeline.svg` |
//! | confirmed | `find.json` contains `real` |
//!
//! A shrunk find is never removed.

mod description;
mod directory;
mod find;

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

pub use description::Description;
pub use directory::{READABLE_FILES, replace_file};
pub use find::{Find, Standing};

use crate::explore::Found;
use crate::find_text;
use crate::histories::Generator;
use crate::identity::Identity;
use crate::observer::Event;
use crate::reduce::{self, Confirmation, Likeness, Replays};
use crate::retry::{Retried, retry};
use crate::search::Context;
use crate::trial::Stop;

/// The finds in the directory of `--finds`.
#[derive(Debug)]
pub struct Campaign {
    directory: PathBuf,
    pub(crate) finds: Vec<Find>,
}

impl Campaign {
    /// Reads the finds of a directory, which need not exist.
    ///
    /// # Errors
    ///
    /// If a find cannot be read.
    pub fn open(directory: &Path) -> Result<Self, String> {
        let entries = match fs::read_dir(directory) {
            Ok(entries) => Vec::from_iter(entries.flatten()),
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            Err(error) => return Err(format!("--finds: {}: {error}", directory.display())),
        };
        // A hidden directory is still being written.
        let visible = entries
            .iter()
            .filter(|entry| !entry.file_name().as_encoded_bytes().starts_with(b"."));
        let paths = visible
            .map(fs::DirEntry::path)
            .filter(|path| path.join(directory::DESCRIPTION).exists());
        let mut finds = paths
            .map(|path| Find::open(&path))
            .collect::<Result<Vec<_>, _>>()?;
        // A shrunk find may explain one that is not.
        finds.sort_by_key(|find| (!find.is_shrunk(), find.directory.clone()));
        Ok(Self {
            directory: directory.to_owned(),
            finds,
        })
    }

    /// Runs the finds of earlier searches, and completes those that still fail.
    pub(crate) fn try_stored(
        &mut self,
        cx: Context<'_>,
        generator: &Generator,
    ) -> Result<(), Stop> {
        let mut others = Vec::new();
        while let Some(index) = self
            .finds
            .iter()
            .position(|find| matches!(find.standing, Standing::Untried))
        {
            let found = try_find(cx, generator, &mut self.finds[index], &mut others)?;
            cx.observer.notify(Event::Tried(&self.finds[index]));
            match found {
                Some(found) if self.finds[index].is_shrunk() => {
                    complete(cx, &mut self.finds[index], &found)?
                }
                Some(found) => self.resume(cx, generator, index, found)?,
                None => {}
            }
        }
        cx.observer.notify(Event::Changed(&self.finds));
        others.into_iter().try_for_each(|found| self.add(cx, found))
    }

    /// Merges or shrinks a find that an earlier search has only stored.
    fn resume(
        &mut self,
        cx: Context<'_>,
        generator: &Generator,
        index: usize,
        mut found: Found,
    ) -> Result<(), Stop> {
        // Another bug may hide this one for now, and must not take its place.
        if !self.finds[index].description.describes(&found.failed) {
            return Ok(());
        }
        if let Some(known) = explaining(
            self.finds.iter_mut().filter(|find| find.is_shrunk()),
            &found,
        ) {
            known.runs += 1;
            let merged = self.finds.remove(index).directory;
            return directory::remove(&merged).map_err(broken(&merged));
        }
        if let Some(history) = generator.reopen(&found.history) {
            let failed = cx
                .trial
                .run(&history, &|| cx.options.is_out_of_time())?
                .failed;
            if let Some(failed) = failed.filter(|it| self.finds[index].description.describes(it)) {
                found = Found {
                    history,
                    failed,
                    ..found
                };
            }
        }
        self.shrink(cx, index, found)
    }

    /// Counts a failure that is known, or else stores and examines it.
    pub(crate) fn add(&mut self, cx: Context<'_>, found: Found) -> Result<(), Stop> {
        if let Some(known) = explaining(self.finds.iter_mut(), &found) {
            known.runs += 1;
            return Ok(());
        }
        self.finds.push(self.store(cx, &found, None)?);
        cx.observer.notify(Event::Failed(&found));
        cx.observer.notify(Event::Changed(&self.finds));
        let result = self.shrink(cx, self.finds.len() - 1, found);
        cx.observer.notify(Event::Changed(&self.finds));
        result
    }

    /// Replaces a find by its shrunk form, or after an interruption by the shortest form so far.
    fn shrink(&mut self, cx: Context<'_>, index: usize, mut found: Found) -> Result<(), Stop> {
        let steps = found.history.len();
        let replays = reduce::shrink_and_replay(cx, &mut found, Likeness::Symptom);
        if replays.is_ok() || found.history.len() < steps {
            let shorter = self.store(cx, &found, replays.as_ref().ok())?;
            let longer = std::mem::replace(&mut self.finds[index], shorter).directory;
            directory::remove(&longer).map_err(broken(&longer))?;
        }
        let result = replays.and_then(|_| complete(cx, &mut self.finds[index], &found));
        cx.observer.notify(Event::Saved(&self.finds[index]));
        result
    }

    fn store(
        &self,
        cx: Context<'_>,
        found: &Found,
        replays: Option<&Replays>,
    ) -> Result<Find, Stop> {
        let mut description = Description::of(found);
        description.replays = replays.map(ToString::to_string);
        let name = Identity::of(found).name() + if replays.is_some() { "" } else { "-unshrunk" };
        let created = directory::create(&self.directory, &name, cx.options, found, &description);
        let directory = created.map_err(|error| {
            let text = find_text::of_failure(cx.options, found, None);
            Stop::Broken(format!(
                "--finds {}: {error}; the find is:\n{text}",
                self.directory.display()
            ))
        })?;
        Ok(Find {
            directory,
            description,
            standing: Standing::New(found.failed.clone()),
            runs: 1,
        })
    }
}

fn explaining<'a>(
    finds: impl Iterator<Item = &'a mut Find>,
    found: &Found,
) -> Option<&'a mut Find> {
    Identity::of(found).explained_by(finds.filter_map(|find| Some((find.identity()?, find))))
}

/// Sets the standing of a stored find, and returns its failure. Runs that fail in another way are added to `others`.
fn try_find(
    cx: Context<'_>,
    generator: &Generator,
    find: &mut Find,
    others: &mut Vec<Found>,
) -> Result<Option<Found>, Stop> {
    let history = match find.history(generator) {
        Ok(history) => history,
        Err(reason) => {
            find.standing = Standing::NotExamined(reason);
            return Ok(None);
        }
    };
    let retried = retry(cx, &history, None, |failed| {
        find.description.describes(failed)
    });
    if let Err(Stop::Cancelled) = retried {
        let reason = "it passed with its own seed, but --duration left no time for the other seeds";
        find.standing = Standing::NotExamined(reason.to_owned());
        return Ok(None);
    }
    match retried? {
        Retried::Passes(passed) => {
            let command = find.description.failed_command(history.base_scenario());
            let skipped = command.and_then(|command| {
                passed
                    .skipped
                    .into_iter()
                    .find(|what| what.contains(command))
            });
            find.standing = skipped.map_or(
                Standing::NoLongerFails(passed.variants),
                Standing::NotExamined,
            );
            others.extend(passed.others);
            Ok(None)
        }
        Retried::Fails(found) if find.description.excludes(&found.failed) => {
            find.standing = Standing::FailsOtherwise(found.failed.clone());
            others.push(found);
            Ok(None)
        }
        Retried::Fails(found) => {
            find.standing = Standing::StillFails(found.failed.clone());
            Ok(Some(found))
        }
        Retried::VariantFails(found) => {
            find.standing = Standing::Refreshed(found.failed.clone());
            if find.is_shrunk() {
                find.description.real = None;
                find.description.replays = Some(reduce::replay(cx, &found)?.to_string());
                find_text::RELEASE.clone_into(&mut find.description.release);
                find.description
                    .crash_site
                    .clone_from(&found.failed.crash_site);
                directory::refresh(&find.directory, cx.options, &found, &find.description)
                    .map_err(broken(&find.directory))?;
            }
            Ok(Some(found))
        }
    }
}

/// Draws and confirms a shrunk find, as far as that has not been done.
fn complete(cx: Context<'_>, find: &mut Find, found: &Found) -> Result<(), Stop> {
    let path = &find.directory;
    if !directory::is_drawn(path) {
        match draw(cx, path, found) {
            Err(Stop::Broken(reason)) => cx.observer.notify(Event::Incomplete(&reason)),
            result => result?,
        }
    }
    if cx.options.confirms && find.description.real.is_none() {
        let confirmation = reduce::confirm(cx, found)?;
        if !matches!(confirmation, Confirmation::Broken(_)) {
            find.description.real = Some(confirmation.to_string());
            directory::describe(path, &find.description).map_err(broken(path))?;
        }
    }
    Ok(())
}

/// Runs a find once more, for its log and the nodes' files.
fn draw(cx: Context<'_>, find: &Path, found: &Found) -> Result<(), Stop> {
    directory::remove_drawing(find).map_err(broken(find))?;
    let options = [
        "--log".into(),
        find.join(directory::LOG).into(),
        "--keep".into(),
        find.join(directory::FILES).into(),
    ];
    cx.trial
        .run_once(&found.history, &options, &|| cx.options.is_out_of_time())?;
    directory::draw(find, found)
        .map_err(|error| Stop::Broken(format!("{}: the timeline: {error}", find.display())))
}

fn broken(find: &Path) -> impl Fn(io::Error) -> Stop {
    move |error| Stop::Broken(format!("--finds: {}: {error}", find.display()))
}
