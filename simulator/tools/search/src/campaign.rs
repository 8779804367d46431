//! `--finds`: a directory for each distinct failure, which later searches try first.
//!
//! `identity` decides which failures are distinct. A search never changes or removes a find.

use std::collections::BTreeSet;
use std::error::Error;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_scenario::log::LogReader;
use quorate_timeline::{Builder, svg};
use serde::{Deserialize, Serialize};

use crate::explore::Found;
use crate::find_text;
use crate::identity::Identity;
use crate::observer::Event;
use crate::reduce::{self, Confirmation, Likeness, Replays};
use crate::search::Context;
use crate::trial::{Failed, Stop};

/// The files of a find.
const DESCRIPTION: &str = "find.json";
const SCENARIO: &str = "scenario.toml";
const LOG: &str = "log.jsonl";

/// The content of [`DESCRIPTION`].
#[derive(Debug, Serialize, Deserialize)]
struct Description {
    version: u32,
    /// The release of Quorate that has found it.
    release: String,
    failure: String,
    gist: String,
    effects: BTreeSet<String>,
    replays: Option<String>,
    real: Option<String>,
}

/// A directory of `--finds`.
#[derive(Debug)]
pub struct Find {
    /// Its path.
    pub directory: PathBuf,
    description: Description,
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
    /// The stored find has passed.
    NoLongerFails,
    /// The stored find has failed again.
    StillFails(Failed),
    /// This search has made the find, and has examined it unless it was interrupted.
    New(Failed, Option<Replays>, Option<Confirmation>),
}

impl Find {
    /// How the find has failed in this search.
    #[must_use]
    pub fn failed(&self) -> Option<&Failed> {
        match &self.standing {
            Standing::StillFails(failed) | Standing::New(failed, ..) => Some(failed),
            Standing::Untried | Standing::NoLongerFails => None,
        }
    }

    /// The release of Quorate that has made the find.
    #[must_use]
    pub fn release(&self) -> &str {
        &self.description.release
    }

    /// The file that replays the find.
    #[must_use]
    pub fn scenario(&self) -> PathBuf {
        self.directory.join(SCENARIO)
    }

    fn identity(&self) -> Option<Identity> {
        let failed = self.failed()?;
        Some(Identity {
            failure: failed.first().clone(),
            gist: failed.gist.clone(),
            effects: self.description.effects.clone(),
        })
    }
}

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
        let failed = |path: &Path, error: &dyn std::fmt::Display| {
            format!("--finds: {}: {error}", path.display())
        };
        let mut entries = match fs::read_dir(directory) {
            Ok(entries) => Vec::from_iter(entries.flatten().map(|entry| entry.path())),
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            Err(error) => return Err(failed(directory, &error)),
        };
        entries.sort();
        // A search that was killed may have left an incomplete one.
        entries.retain(|entry| {
            !entry
                .file_name()
                .unwrap_or_default()
                .as_encoded_bytes()
                .starts_with(b".")
        });
        let mut finds = Vec::new();
        for directory in entries
            .into_iter()
            .filter(|entry| entry.join(DESCRIPTION).exists())
        {
            let file = directory.join(DESCRIPTION);
            let text = quorate_conf::input::text(&file).map_err(|error| failed(&file, &error))?;
            let description = serde_json::from_str(&text).map_err(|error| failed(&file, &error))?;
            quorate_scenario::Scenario::load(&directory.join(SCENARIO))
                .map_err(|error| error.render())?;
            finds.push(Find {
                directory,
                description,
                standing: Standing::Untried,
                runs: 0,
            });
        }
        Ok(Self {
            directory: directory.to_owned(),
            finds,
        })
    }

    /// Runs the finds of earlier searches.
    pub(crate) fn try_stored(&mut self, cx: Context<'_>) -> Result<(), Stop> {
        for find in &mut self.finds {
            let failed = cx.trial.run_file(&find.scenario())?.failed;
            find.standing = failed.map_or(Standing::NoLongerFails, Standing::StillFails);
            cx.observer.notify(Event::Tried(find));
        }
        Ok(())
    }

    /// Counts a failure that is known, or else shrinks and keeps it. After an interrupt it is kept as it is by then.
    pub(crate) fn add(&mut self, cx: Context<'_>, mut found: Found) -> Result<(), Stop> {
        let known = self
            .finds
            .iter_mut()
            .filter_map(|find| Some((find.identity()?, find)));
        if let Some(find) = Identity::of(&found).explained_by(known) {
            find.runs += 1;
            return Ok(());
        }
        cx.observer.notify(Event::Failed(&found));
        let mut replays = None;
        let mut confirmation = None;
        let mut examine = || {
            if !found.history.is_empty() {
                reduce::shrink_failure(cx, &mut found, Likeness::FailureAndGist)?;
            }
            replays = Some(reduce::replay(cx, &found)?);
            if cx.options.confirms {
                confirmation = Some(reduce::confirm(cx, &found)?);
            }
            Ok(())
        };
        let examined = examine();
        let Identity {
            failure,
            gist,
            effects,
        } = Identity::of(&found);
        let description = Description {
            version: 1,
            release: format!("quorate {}", env!("CARGO_PKG_VERSION")),
            failure: failure.to_string(),
            gist,
            effects,
            replays: replays.as_ref().map(ToString::to_string),
            real: confirmation.as_ref().map(ToString::to_string),
        };
        let directory = self.save(cx, &found, &description).map_err(|error| {
            let text = find_text::of_failure(cx.options, &found, None);
            Stop::Broken(format!(
                "--finds {}: {error}; the find is:\n{text}",
                self.directory.display()
            ))
        })?;
        let standing = Standing::New(found.failed, replays, confirmation);
        let find = Find {
            directory,
            description,
            standing,
            runs: 1,
        };
        cx.observer.notify(Event::Saved(&find));
        self.finds.push(find);
        examined
    }

    /// Writes a find's directory, which appears only when it is complete.
    fn save(
        &self,
        cx: Context<'_>,
        found: &Found,
        description: &Description,
    ) -> io::Result<PathBuf> {
        let new = self.directory.join(format!(".new-{}", std::process::id()));
        fs::create_dir_all(&self.directory)?;
        fs::create_dir(&new)?;
        let scenario = new.join(SCENARIO);
        fs::write(
            &scenario,
            find_text::of_failure(cx.options, found, Some(&scenario)),
        )?;
        fs::write(new.join("output.txt"), found.failed.full_output())?;
        fs::write(
            new.join(DESCRIPTION),
            serde_json::to_string_pretty(description)? + "\n",
        )?;
        let options = [
            "--log".into(),
            new.join(LOG).into(),
            "--keep".into(),
            new.join("files").into(),
        ];
        let drawn = match cx.trial.run_with(&found.history, &options) {
            Ok(_) => {
                draw_timeline(&new).map_err(|error| format!("the timeline of the find: {error}"))
            }
            Err(Stop::Broken(reason)) => Err(reason),
            Err(Stop::Interrupted) => Ok(()),
        };
        if let Err(reason) = drawn {
            cx.observer.notify(Event::Incomplete(&reason));
        }
        let name = Identity::of(found).name();
        let names = [name.clone()]
            .into_iter()
            .chain((2..).map(|number| format!("{name}-{number}")));
        let free = names
            .map(|name| self.directory.join(name))
            .find(|path| path.symlink_metadata().is_err());
        let free = free.unwrap_or_default();
        fs::rename(new, &free).map(|()| free)
    }
}

fn draw_timeline(find: &Path) -> Result<(), Box<dyn Error>> {
    let mut builder = Builder::new(Duration::ZERO..=Duration::MAX);
    for line in LogReader::new(LOG, quorate_conf::input::stream(&find.join(LOG))?) {
        builder.add(&line?.record)?;
    }
    Ok(fs::write(
        find.join("timeline.svg"),
        svg::draw(&builder.finish(LOG)),
    )?)
}
