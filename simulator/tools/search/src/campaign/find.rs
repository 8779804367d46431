//! One find of a campaign, and what the present search knows of it.

use std::path::{Path, PathBuf};

use quorate_scenario::find_files::SCENARIO;
use quorate_timeline::Synopsis;

use super::description::Description;
use super::directory::{self, DESCRIPTION};
use crate::found::{Found, synopsis_of};
use crate::identity::Identity;
use crate::stored::{Remark, StoredFind};

/// A directory of `--finds`.
#[derive(Debug)]
pub struct Find {
    /// Its path.
    pub directory: PathBuf,
    /// What is stored about the find.
    pub description: Description,
    pub(super) stored: StoredFind,
    /// What this search knows of the find.
    pub standing: Standing,
    /// With which programs and properties this search has run the find.
    pub remarks: Vec<Remark>,
    /// The number of histories of this search that have failed in the same way.
    pub runs: u64,
}

/// What a search knows of a find.
#[derive(Debug)]
pub enum Standing {
    /// An earlier search has stored the find, and this search has not finished running it.
    Untried,
    /// Another search has stored the find while this one was running.
    OfOtherSearch,
    /// This search cannot tell whether the bug is still there, for this reason.
    NotExamined(String),
    /// The stored find has passed, and so have these variants.
    Passes(Passes),
    /// The stored find has failed again.
    StillFails(Found),
    /// The stored find has run into another failure, which gets a find of its own.
    FailsOtherwise(Found),
    /// The stored find has passed, but a variant has failed and has taken its place.
    Refreshed(Found),
    /// This search has made or shrunk the find.
    New(Found),
}

/// The numbers of variants of a stored find that have passed.
#[derive(Clone, Copy, Debug)]
pub struct Passes {
    /// The variants of this search.
    pub now: usize,
    /// The variants of earlier searches that this search relies on.
    pub earlier: usize,
    /// The variants that a thorough examination still lacks, because the time was over.
    pub missing: usize,
}

impl Find {
    pub(super) fn open(directory: &Path) -> Result<Self, String> {
        let description = directory::read_description(directory).map_err(|error| {
            format!(
                "--finds: {}: {error}",
                directory.join(DESCRIPTION).display()
            )
        })?;
        let mut stored = StoredFind::load(&directory.join(SCENARIO))?;
        // If the user has edited the property that failed, then any property may be that one.
        let failed = description.failed_command(&stored.scenario);
        if failed.is_some() || !description.is_of_property() {
            stored.essential_commands = Vec::from_iter(failed.map(str::to_owned));
        }
        let counts = description
            .step_counts
            .filter(|it| it.all == stored.step_count() && it.own <= it.all);
        stored.own_steps = counts.map(|it| it.own);
        Ok(Self {
            directory: directory.to_owned(),
            description,
            stored,
            standing: Standing::Untried,
            remarks: Vec::new(),
            runs: 0,
        })
    }

    /// How the find has failed in this search.
    #[must_use]
    pub fn found(&self) -> Option<&Found> {
        match &self.standing {
            Standing::StillFails(found)
            | Standing::FailsOtherwise(found)
            | Standing::Refreshed(found)
            | Standing::New(found) => Some(found),
            Standing::Untried
            | Standing::OfOtherSearch
            | Standing::NotExamined(_)
            | Standing::Passes(_) => None,
        }
    }

    /// Whether the find keeps the search from succeeding.
    #[must_use]
    pub fn fails_search(&self) -> bool {
        !matches!(self.standing, Standing::Untried | Standing::Passes(_))
    }

    /// The steps and last words: of this search if the find has failed, and otherwise as stored.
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

    /// Whether the find has been shrunk and replayed.
    #[must_use]
    pub fn is_shrunk(&self) -> bool {
        self.description.replays.is_some()
    }

    /// The file that replays the find.
    #[must_use]
    pub fn scenario(&self) -> PathBuf {
        self.directory.join(SCENARIO)
    }

    pub(super) fn is_of_other_programs(&self) -> bool {
        matches!(self.remarks[..], [Remark::OtherPrograms(_), ..])
    }

    /// What a new failure must have in common with this find to count as the same bug.
    pub(super) fn identity(&self) -> Option<Identity> {
        if matches!(self.standing, Standing::FailsOtherwise(_)) {
            return None;
        }
        Some(Identity {
            effects: self.description.effects.clone(),
            ..Identity::of(self.found()?)
        })
    }
}
