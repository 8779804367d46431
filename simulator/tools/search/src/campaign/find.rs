//! One find of a campaign, and what the present search knows of it.

use std::path::{Path, PathBuf};

use quorate_scenario::Scenario;

use super::description::Description;
use super::directory::{DESCRIPTION, SCENARIO};
use crate::histories::{Generator, History};
use crate::identity::Identity;
use crate::trial::Failed;

/// A directory of `--finds`.
#[derive(Debug)]
pub struct Find {
    /// Its path.
    pub directory: PathBuf,
    /// What is stored about the find.
    pub description: Description,
    /// What this search knows of the find.
    pub standing: Standing,
    /// The number of histories of this search that have failed in the same way.
    pub runs: u64,
}

/// What a search knows of a find.
#[derive(Debug)]
pub enum Standing {
    /// An earlier search has stored the find, and this search has not run it.
    Untried,
    /// This search cannot tell whether the bug is still there, for this reason.
    NotExamined(String),
    /// The stored find has passed, and so has this number of its variants.
    NoLongerFails(usize),
    /// The stored find has failed again.
    StillFails(Failed),
    /// The stored find has run into another failure, which gets a find of its own.
    FailsOtherwise(Failed),
    /// The stored find has passed, but a variant has failed and has taken its place.
    Refreshed(Failed),
    /// This search has made or shrunk the find.
    New(Failed),
}

impl Find {
    pub(super) fn open(directory: &Path) -> Result<Self, String> {
        let file = directory.join(DESCRIPTION);
        let failed =
            |error: &dyn std::fmt::Display| format!("--finds: {}: {error}", file.display());
        let text = quorate_conf::input::text(&file).map_err(|error| failed(&error))?;
        let description = serde_json::from_str(&text).map_err(|error| failed(&error))?;
        Scenario::load(&directory.join(SCENARIO)).map_err(|error| error.render())?;
        Ok(Self {
            directory: directory.to_owned(),
            description,
            standing: Standing::Untried,
            runs: 0,
        })
    }

    /// How the find has failed in this search.
    #[must_use]
    pub fn failed(&self) -> Option<&Failed> {
        match &self.standing {
            Standing::StillFails(failed)
            | Standing::FailsOtherwise(failed)
            | Standing::Refreshed(failed)
            | Standing::New(failed) => Some(failed),
            Standing::Untried | Standing::NotExamined(_) | Standing::NoLongerFails(_) => None,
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

    /// The find as a history of the present search, or the reason why that search cannot examine it.
    pub(super) fn history(&self, generator: &Generator) -> Result<History, String> {
        let (stored, text) =
            Scenario::load_with_text(&self.scenario()).map_err(|error| error.to_string())?;
        if let Some(command) = self.description.failed_command(&stored) {
            let is_present = match self.description.failed_property(&stored) {
                Some((key, property)) => generator.has_property(&stored, key, property),
                None => generator.has_command(command),
            };
            if !is_present {
                return Err(format!(
                    "this search lacks the property '{command}' in the form that failed"
                ));
            }
        }
        generator.adopt(&stored, &text)
    }

    pub(super) fn identity(&self) -> Option<Identity> {
        if let Standing::FailsOtherwise(_) = self.standing {
            return None;
        }
        let failed = self.failed()?;
        Some(Identity {
            failure: failed.first().clone(),
            gist: failed.gist.clone(),
            crash_site: failed.crash_site.clone(),
            effects: self.description.effects.clone(),
        })
    }
}
