//! Represents a *find*: a failing history that is stored in a subdirectory of `--finds`.
//!
//! Each search gives every find a [`FindStatus`], which `campaign/recheck.rs` decides. The status
//! is what the command prints beside the find's path. Unless the find has passed or was not tried,
//! the search exits with 123.

pub(crate) mod description;
pub(crate) mod directory;
pub(crate) mod overview;

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use quorate_scenario::find_files::SCENARIO;
use quorate_timeline::Synopsis;

use crate::failed_run::{FailedRun, synopsis_of};
use crate::identity::Identity;
use crate::stored::{Remark, StoredFind};
use description::Description;
use directory::DESCRIPTION;

/// A stored failure in a subdirectory of `--finds`, with what the present search has learned about
/// it.
#[derive(Debug)]
pub struct Find {
    pub directory: PathBuf,
    /// The content of the find's `find.json`.
    pub description: Description,
    pub(crate) stored: StoredFind,
    /// Whether the find still fails, according to this search.
    pub status: FindStatus,
    /// Notes for the user on how this search has rerun the saved scenario, such as which program or
    /// property the command line has replaced.
    pub remarks: Vec<Remark>,
    /// How many runs of this search have shown the same failure as this saved scenario.
    pub runs: u64,
}

/// The result that a search reports for one find, such as "still fails" or "no longer fails".
#[derive(Debug)]
pub enum FindStatus {
    /// An earlier search has stored the find, and this search has not finished running it.
    Untried,
    /// Another `quorate search` on the same directory has saved this failing scenario while this
    /// search was running. It counts as failing.
    OfOtherSearch,
    /// "not examined": this search cannot tell whether the bug is still there, for the given
    /// reason.
    NotExamined(String),
    /// "no longer fails": the find has passed with its own seed, and with other seeds and timings.
    Passes(Passes),
    /// The saved scenario has run with its original seed, and has failed in the recorded way again.
    /// Reported as "still fails". Any failure counts if the scenario was saved by release 0.1.0, or
    /// for other programs than those now under test.
    StillFails(FailedRun),
    /// The saved scenario still fails, but not in the way that was recorded. The new failure is
    /// saved separately. Reported as "still fails, but with another failure".
    FailsOtherwise(FailedRun),
    /// The saved scenario has passed with its own seed, but this run with another seed or timing
    /// has shown the recorded failure, and has replaced the scenario. Reported as "still fails, but
    /// with another seed or timing".
    Refreshed(FailedRun),
    /// This search has discovered the failing scenario, or has shrunk it. Reported as "new".
    New(FailedRun),
}

/// Counts the variants of a stored find that have passed. A variant has the find's steps with
/// another seed and timing.
#[derive(Clone, Copy, Debug)]
pub struct Passes {
    /// The number of reruns with other seeds and timings that have passed in this search.
    pub now: usize,
    /// The number of reruns with other seeds and timings that have passed in earlier searches, and
    /// were not repeated.
    pub earlier: usize,
    /// The number of reruns with other seeds and timings that were skipped because `--duration` was
    /// over. They must still pass before the saved failure counts as fixed.
    pub missing: usize,
}

impl Find {
    /// Loads the find in `directory` from its `find.json` and its scenario, as a find that has not
    /// been run yet.
    pub(crate) fn open(directory: &Path) -> anyhow::Result<Self> {
        let description = directory::read_description(directory)
            .with_context(|| format!("--finds: {}", directory.join(DESCRIPTION).display()))?;
        let mut stored = StoredFind::load(&directory.join(SCENARIO))?;
        // If the user has edited the command of the failed property, it cannot be identified, so
        // all stored properties must keep running.
        let failed = description.failed_command(&stored.scenario);
        if failed.is_some() || !description.is_of_property() {
            stored.essential_commands = Vec::from_iter(failed.map(str::to_owned));
        }
        // Trust the recorded number of the user's own steps only if the total still matches the
        // scenario.
        let counts = description
            .step_counts
            .filter(|it| it.all == stored.step_count() && it.own <= it.all);
        stored.own_steps = counts.map(|it| it.own);
        Ok(Self {
            directory: directory.to_owned(),
            description,
            stored,
            status: FindStatus::Untried,
            remarks: Vec::new(),
            runs: 0,
        })
    }

    /// Returns the run in which this saved scenario has failed during the current search. Returns
    /// `None` if it has passed, or if this search has no result for it.
    #[must_use]
    pub fn found(&self) -> Option<&FailedRun> {
        match &self.status {
            FindStatus::StillFails(found)
            | FindStatus::FailsOtherwise(found)
            | FindStatus::Refreshed(found)
            | FindStatus::New(found) => Some(found),
            FindStatus::Untried
            | FindStatus::OfOtherSearch
            | FindStatus::NotExamined(_)
            | FindStatus::Passes(_) => None,
        }
    }

    /// Returns whether this saved scenario makes `quorate search` report a failure: it is new,
    /// still fails, or could not be examined.
    #[must_use]
    pub fn fails_search(&self) -> bool {
        !matches!(self.status, FindStatus::Untried | FindStatus::Passes(_))
    }

    /// Summarizes the find's steps and the programs' last output: from this search if the find has
    /// failed, and otherwise as stored.
    #[must_use]
    pub fn synopsis(&self) -> Synopsis {
        match self.found() {
            Some(found) => found.synopsis(),
            None => Synopsis {
                last_words: self.description.last_words.clone(),
                ..synopsis_of(&self.stored.scenario)
            },
        }
    }

    /// Returns whether a search has finished reducing this saved scenario to the steps that its
    /// failure needs, and has replayed the result.
    #[must_use]
    pub fn is_shrunk(&self) -> bool {
        self.description.replays.is_some()
    }

    /// Returns the path of the scenario file that replays the find.
    #[must_use]
    pub fn scenario(&self) -> PathBuf {
        self.directory.join(SCENARIO)
    }

    /// Returns whether this saved failing scenario tests other programs than the current command
    /// line names. It then runs with its own saved programs, and any failure is taken to be the
    /// saved one.
    pub(crate) fn is_of_other_programs(&self) -> bool {
        matches!(self.remarks[..], [Remark::OtherPrograms(_), ..])
    }

    /// Returns the features, such as the message and the crash site, that a new failure must share
    /// with this saved one to count as the same bug. Returns `None` unless the saved failure has
    /// appeared in this search.
    pub(crate) fn identity(&self) -> Option<Identity> {
        if matches!(self.status, FindStatus::FailsOtherwise(_)) {
            return None;
        }
        Some(Identity {
            effects: self.description.effects.clone(),
            ..Identity::of(self.found()?)
        })
    }
}
