//! Runs a *campaign*: a search with `--finds`, which stores each distinct failure in a directory,
//! and tries the stored failures first.
//!
//! Each find is a subdirectory with the failing scenario, its description `find.json`, and its
//! timelines. To *confirm* a find is to run it on real daemons.
//!
//! `identity` decides which failures are distinct. A find goes through four stages, and its files
//! show how far it has come. So however a search ends, the next one continues its work.
//!
//! | stage | how the directory shows it |
//! |---|---|
//! | stored | it exists, under a name that ends with `-unshrunk` |
//! | shrunk and replayed | a new directory, with `replays` in `find.json`, supersedes it |
//! | drawn | it contains `timeline.svg` |
//! | confirmed | `find.json` contains `real` |
//!
//! A shrunk find is never removed. `recheck` decides whether it still fails.

mod artifacts;
mod recheck;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{fs, io};

use anyhow::{Context as _, anyhow, bail};
use quorate_scenario::find_files::SCENARIO;

use crate::confirm::{Confirmation, confirm};
use crate::context::Context;
use crate::error::SearchError;
use crate::failed_run::FailedRun;
use crate::find::description::Description;
use crate::find::directory::{self, DESCRIPTION, Snapshot};
use crate::find::{Find, FindStatus};
use crate::find_text;
use crate::histories::Generator;
use crate::identity::Identity;
use crate::observer::Event;
use crate::shrink_and_replay::{Likeness, is_explained_by_load, replay, shrink_and_replay};
use crate::statistics::Replays;
use crate::stored::Given;

/// The finds in the directory of `--finds`.
#[derive(Debug)]
pub struct Campaign {
    directory: PathBuf,
    /// The programs, properties and settings of the command line, with which stored finds run.
    given: Given,
    pub(crate) finds: Vec<Find>,
    /// The real time that shrinking, replaying and confirming have taken.
    spent: Duration,
    /// The number of runs to subtract from the search's count of failures. They timed out and were
    /// counted as failed, but no repetition timed out again, so a busy machine is blamed.
    pub(crate) withdrawn: u64,
}

impl Campaign {
    /// Reads the finds in a directory, which need not exist. The finds will run with the programs
    /// and properties that are `given`.
    ///
    /// # Errors
    ///
    /// If a find cannot be read.
    pub fn open(directory: &Path, given: Given) -> anyhow::Result<Self> {
        let name = directory.display();
        if directory.join(DESCRIPTION).exists() {
            bail!(
                "--finds {name}: this is a single find; pass the directory that contains it, or use --retry --scenario {}",
                quorate_conf::shell_word(directory)
            );
        }
        let _lock = directory::lock(directory);
        let paths = directory::list(directory).with_context(|| format!("--finds: {name}"))?;
        let mut finds = paths
            .iter()
            .map(|path| Find::open(path))
            .collect::<Result<Vec<_>, _>>()?;
        // Handle shrunk finds first, because an unshrunk find may turn out to be a duplicate of a
        // shrunk find.
        finds.sort_by_key(|find| (!find.is_shrunk(), find.directory.clone()));
        Ok(Self {
            directory: directory.to_owned(),
            given,
            finds,
            spent: Duration::ZERO,
            withdrawn: 0,
        })
    }

    /// Returns the subdirectories of `--finds` that have a scenario but no `find.json`. The search
    /// does not run them, which the user may not expect.
    #[must_use]
    pub fn ignored(&self) -> Vec<PathBuf> {
        let mut paths = directory::subdirectories(&self.directory).unwrap_or_default();
        paths.retain(|path| path.join(SCENARIO).exists() && !path.join(DESCRIPTION).exists());
        paths
    }

    /// Runs the stored finds again. For each find that still fails, does the stages that an earlier
    /// search has left undone.
    pub(crate) fn try_stored(
        &mut self,
        cx: Context<'_>,
        generator: &Generator,
    ) -> Result<(), SearchError> {
        // `others` are the runs in which a stored find has shown another failure than its own. They
        // are added as new failures at the end.
        let others = recheck::recheck(cx, &self.given, &mut self.finds);
        // Store the variants that have failed before returning an error, so that an interrupted
        // search keeps them.
        for index in 0..self.finds.len() {
            if let FindStatus::Refreshed(found) = &self.finds[index].status {
                self.refresh(cx, index, &found.clone())?;
            }
        }
        let others = others?;
        // Look each find up by its path, because shrinking or merging a find can remove it from the
        // list.
        for path in Vec::from_iter(self.finds.iter().map(|find| find.directory.clone())) {
            let Some(index) = self.finds.iter().position(|find| find.directory == path) else {
                continue;
            };
            let find = &self.finds[index];
            let (FindStatus::StillFails(found) | FindStatus::Refreshed(found)) = &find.status
            else {
                continue;
            };
            if find.is_shrunk() {
                self.complete(cx, index, &found.clone())?;
            } else if !find.is_of_other_programs() {
                self.resume(cx, generator, index, found.clone())?;
            }
        }
        cx.observer.notify(Event::Changed(&self.finds));
        others.into_iter().try_for_each(|found| self.add(cx, found))
    }

    /// Runs `work` within the share of `--duration` for shrinking, replaying and confirming.
    /// Returns `None` if that time runs out.
    fn spend<T>(
        &mut self,
        cx: Context<'_>,
        work: impl FnOnce(Context<'_>) -> Result<T, SearchError>,
    ) -> Result<Option<T>, SearchError> {
        let time = cx.options.shared_time();
        let cx = cx.within(time.map(|time| time.for_shrinking().saturating_sub(self.spent)));
        if cx.is_out_of_time() {
            return Ok(None);
        }
        let began = Instant::now();
        let result = work(cx);
        self.spent += began.elapsed();
        match result {
            Err(SearchError::Cancelled) => Ok(None),
            result => result.map(Some),
        }
    }

    /// Keeps a find reproducible after its stored seed has stopped failing: replaces its scenario
    /// by that of `found`, a variant that still fails.
    fn refresh(
        &mut self,
        cx: Context<'_>,
        index: usize,
        found: &FailedRun,
    ) -> Result<(), SearchError> {
        let mut description = Description::of(found);
        if self.finds[index].is_shrunk() {
            description.replays = Some(match self.spend(cx, |cx| replay(cx, found)) {
                Ok(Some(replays)) => replays.to_string(),
                Ok(None) | Err(SearchError::Interrupted) => {
                    "not replayed, for lack of time".to_owned()
                }
                Err(error) => return Err(error),
            });
        }
        let find = &mut self.finds[index];
        description.effects.clone_from(&find.description.effects);
        let _lock = directory::lock(&self.directory);
        // The directory may be gone, because a parallel search can supersede an unshrunk find.
        if find.directory.exists() {
            directory::refresh(&find.directory, cx.options, found, &description)
                .map_err(broken(&find.directory))?;
        }
        find.description = description;
        Ok(())
    }

    /// Continues with an unshrunk find, which has just failed again in `found`. If a shrunk find
    /// shows the same bug, that find supersedes the unshrunk one. Otherwise the find is shrunk now.
    fn resume(
        &mut self,
        cx: Context<'_>,
        generator: &Generator,
        index: usize,
        mut found: FailedRun,
    ) -> Result<(), SearchError> {
        let find = &self.finds[index];
        let expected = find
            .description
            .with_present_commands(&find.stored.scenario, &find.remarks);
        // Leave the find alone if it now fails differently. The other bug may only hide the stored
        // bug, and must not replace it.
        if !expected.describes(&found) {
            return Ok(());
        }
        let shrunk = self.finds.iter_mut().filter(|find| find.is_shrunk());
        if let Some(known) = find_of_same_bug(shrunk, &found) {
            known.runs += 1;
            let known = known.directory.clone();
            let merged = self.finds.remove(index).directory;
            let _lock = directory::lock(&self.directory);
            return directory::supersede(&merged, &known).map_err(broken(&merged));
        }
        // Only generated steps can be shrunk, so separate them from the user's steps, and use the
        // result if it still shows the stored failure.
        if let Some(history) = generator.reopen(&found.history) {
            let Some(verdict) =
                self.spend(cx, |cx| cx.runner.run(&history, &|| cx.is_out_of_time()))?
            else {
                return Ok(());
            };
            let again = FailedRun::of(&history, &verdict, &found.origin);
            found = again.filter(|it| expected.describes(it)).unwrap_or(found);
        }
        self.shrink(cx, index, found, None)
    }

    /// Stores `found` and shrinks it. If a find already shows the same bug, only counts the run for
    /// that find.
    pub(crate) fn add(&mut self, cx: Context<'_>, found: FailedRun) -> Result<(), SearchError> {
        if let Some(known) = find_of_same_bug(self.finds.iter_mut(), &found) {
            known.runs += 1;
            return Ok(());
        }
        let find = self.store(cx, &found, None)?;
        let written = Snapshot::of(&find.directory);
        self.finds.push(find);
        cx.observer.notify(Event::Failed(&found));
        cx.observer.notify(Event::Changed(&self.finds));
        let result = self.shrink(cx, self.finds.len() - 1, found, written);
        cx.observer.notify(Event::Changed(&self.finds));
        result
    }

    /// Shrinks `found`, and stores the result in place of the find at `index`. After an
    /// interruption, the shortest version so far is stored.
    ///
    /// `written` is a copy of the old find's files, if this search has stored them. See `retire`.
    fn shrink(
        &mut self,
        cx: Context<'_>,
        index: usize,
        mut found: FailedRun,
        written: Option<Snapshot>,
    ) -> Result<(), SearchError> {
        let steps = found.history.len();
        let result = self.spend(cx, |cx| {
            shrink_and_replay(cx, &mut found, Likeness::Symptom)
        });
        // `replays` is `None` if an error or the time limit has cut the shrinking short.
        let replays = result.as_ref().ok().copied().flatten();
        let longer = self.finds[index].directory.clone();
        // Withdraw a find that was only a timeout on a busy machine.
        if replays.is_some_and(|it| is_explained_by_load(&found, it)) {
            cx.observer.notify(Event::Slow {
                origin: &found.origin,
                history: &found.history,
            });
            self.withdrawn += self.finds.remove(index).runs;
            return self.retire(&longer, written, None).map_err(broken(&longer));
        }
        // Save whatever shrinking has achieved, even if it is unfinished.
        if replays.is_some() || found.history.len() < steps {
            self.finds[index] = self.store(cx, &found, replays)?;
            let shorter = &self.finds[index].directory;
            self.retire(&longer, written, Some(shorter))
                .map_err(broken(&longer))?;
        }
        let result = match result {
            Ok(Some(_)) => self.complete(cx, index, &found),
            unfinished => unfinished.map(drop),
        };
        cx.observer.notify(Event::Saved(&self.finds[index]));
        result
    }

    /// Clears away the directory of a find that was shrunk or withdrawn. It is deleted if its files
    /// still match `written`, and so were not edited by the user. Otherwise it moves to `earlier/`
    /// in `successor`, the shrunk find's directory, or stays if there is no successor.
    fn retire(
        &self,
        find: &Path,
        written: Option<Snapshot>,
        successor: Option<&Path>,
    ) -> io::Result<()> {
        let _lock = directory::lock(&self.directory);
        if let Some(written) = written {
            written.remove_if_unchanged(find)?;
        }
        successor.map_or(Ok(()), |successor| directory::supersede(find, successor))
    }

    /// Stores `found` in a new subdirectory. `replays` says how reliably the shrunk history fails;
    /// with `None`, the find is marked as unshrunk. If another search has just stored the same
    /// shrunk find, that directory is used instead.
    fn store(
        &self,
        cx: Context<'_>,
        found: &FailedRun,
        replays: Option<Replays>,
    ) -> Result<Find, SearchError> {
        let unsaved = |error| {
            let text = find_text::of_failure(cx.options, found, None);
            SearchError::Broken(anyhow!(
                "--finds {}: {error}; the find is:\n{text}",
                self.directory.display()
            ))
        };
        let mut description = Description::of(found);
        description.replays = replays.map(|it| it.to_string());
        let name = Identity::of(found).name() + if replays.is_some() { "" } else { "-unshrunk" };
        fs::create_dir_all(&self.directory).map_err(unsaved)?;
        let _lock = directory::lock(&self.directory);
        let mut path = self.directory.join(&name);
        if replays.is_none() || !self.has_other_search_stored(&path, found) {
            path = directory::create(&self.directory, &name, cx.options, found, &description)
                .map_err(unsaved)?;
        }
        Ok(Find {
            status: FindStatus::New(found.clone()),
            runs: 1,
            ..Find::open(&path)?
        })
    }

    /// Returns whether `path` holds a find of the same programs as in `found`, which another search
    /// has stored since this search began.
    fn has_other_search_stored(&self, path: &Path, found: &FailedRun) -> bool {
        let own = found.history.base_scenario();
        let has_same_programs = |find: Find| {
            find.stored.scenario.main == own.main && find.stored.scenario.programs == own.programs
        };
        self.finds.iter().all(|find| find.directory != path)
            && Find::open(path).is_ok_and(has_same_programs)
    }

    /// Adds what a shrunk find still lacks: its event log and timelines, and with `--confirm` the
    /// result on real daemons.
    fn complete(
        &mut self,
        cx: Context<'_>,
        index: usize,
        found: &FailedRun,
    ) -> Result<(), SearchError> {
        let find = &self.finds[index];
        if !directory::has_artifacts(&find.directory) {
            match artifacts::create(cx, &self.directory, find, found) {
                Err(SearchError::Broken(reason)) => cx
                    .observer
                    .notify(Event::Incomplete(&format!("{reason:#}"))),
                Err(SearchError::Cancelled) => {}
                result => result?,
            }
        }
        if !cx.options.confirms || find.description.real.is_some() {
            return Ok(());
        }
        match self.spend(cx, |cx| confirm(cx, found))? {
            None | Some(Confirmation::Broken(_)) => Ok(()),
            Some(confirmation) => {
                let find = &mut self.finds[index];
                find.description.real = Some(confirmation.to_string());
                let _lock = directory::lock(&self.directory);
                directory::describe(&find.directory, &find.description)
                    .map_err(broken(&find.directory))
            }
        }
    }
}

/// Returns the find that shows the same bug as `found`. Finds of other programs than those now
/// under test are ignored.
fn find_of_same_bug<'a>(
    finds: impl Iterator<Item = &'a mut Find>,
    found: &FailedRun,
) -> Option<&'a mut Find> {
    let own = finds.filter(|find| !find.is_of_other_programs());
    Identity::of(found).explained_by(own.filter_map(|find| Some((find.identity()?, find))))
}

/// Returns a function that converts an I/O error to a search error which names the find.
fn broken(find: &Path) -> impl Fn(io::Error) -> SearchError {
    move |error| SearchError::Broken(anyhow!(error).context(format!("--finds: {}", find.display())))
}
