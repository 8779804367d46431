//! Represents a find that is stored in a subdirectory of `--finds`.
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

/// A stored find, with what the present search has learned about it.
#[derive(Debug)]
pub struct Find {
    pub directory: PathBuf,
    /// The content of the find's `find.json`.
    pub description: Description,
    pub(crate) stored: StoredFind,
    pub status: FindStatus,
    /// Notes for the user on how this search has run the find, such as which program or property
    /// the command line has replaced.
    pub remarks: Vec<Remark>,
    /// How many runs of this search have shown the find's failure, apart from the runs that retry,
    /// shrink or replay the find itself.
    pub runs: u64,
}

/// The result that a search reports for one find, such as "still fails" or "no longer fails".
#[derive(Debug)]
pub enum FindStatus {
    /// An earlier search has stored the find, and this search has not finished running it.
    Untried,
    /// Another search on the same directory has stored the find while this search was running. It
    /// counts as failing.
    OfOtherSearch,
    /// "not examined": this search cannot tell whether the bug is still there, for the given
    /// reason.
    NotExamined(String),
    /// "no longer fails": the find has passed with its own seed, and in its variants.
    Passes(Passes),
    /// "still fails": the find has failed with its own seed in the recorded way. Any failure counts
    /// if the find was stored by release 0.1.0, or is of other programs than those now under test.
    StillFails(FailedRun),
    /// "still fails, but with another failure": the find does not fail in the recorded way. The new
    /// failure gets a find of its own.
    FailsOtherwise(FailedRun),
    /// "still fails, but with another seed or timing": the find has passed with its own seed, but
    /// this variant has shown the recorded failure, and has replaced the stored scenario.
    Refreshed(FailedRun),
    /// "new": this search has discovered the find, or has shrunk it.
    New(FailedRun),
}

/// Counts the variants of a find that passes.
#[derive(Clone, Copy, Debug)]
pub struct Passes {
    /// The variants that have passed in this search.
    pub now: usize,
    /// The variants that have passed in earlier searches, and were not repeated.
    pub earlier: usize,
    /// The variants for which `--duration` has left no time. They must still pass before the find
    /// counts as fixed.
    pub missing: usize,
}

impl Find {
    /// Loads the find in `directory` from its `find.json` and its scenario.
    pub(crate) fn open(directory: &Path) -> anyhow::Result<Self> {
        let description = directory::read_description(directory)
            .with_context(|| format!("--finds: {}", directory.join(DESCRIPTION).display()))?;
        let mut stored = StoredFind::load(&directory.join(SCENARIO))?;
        // If the user has edited the command of the failed property, it cannot be identified, so
        // all stored commands count.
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

    /// Returns the run in which the find has failed in this search, or `None` if it has passed or
    /// has no result.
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

    /// Returns whether the find makes the search report a failure. A find that could not be
    /// examined does so too.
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

    /// Returns whether a search has finished shrinking the find, and has replayed the result.
    #[must_use]
    pub fn is_shrunk(&self) -> bool {
        self.description.replays.is_some()
    }

    #[must_use]
    pub fn scenario(&self) -> PathBuf {
        self.directory.join(SCENARIO)
    }

    /// Returns whether the find tests other programs than the command line names. It then runs with
    /// its stored programs, and any failure is taken to be the stored failure.
    pub(crate) fn is_of_other_programs(&self) -> bool {
        matches!(self.remarks[..], [Remark::OtherPrograms(_), ..])
    }

    /// Returns what a new failure must share with the find to count as the same bug, such as the
    /// message and the crash site. Returns `None` unless the find's own failure has appeared in
    /// this search.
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
