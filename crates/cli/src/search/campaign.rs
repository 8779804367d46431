//! `--finds`: a directory for each distinct failure, which later searches try first.
//!
//! Two failures are the same if the same expectation fails with the same [gist](Failed::gist), and the history of the
//! second has all [effects](quorate_cluster::search::History::effects) that the first one needs. A find's name follows from
//! these three, so the directories of several jobs merge by copying. A search never changes or removes a find.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use quorate_programs::trial::{Failed, Stop, Trial};
use quorate_timeline::text::plural;

use super::arguments::Arguments;
use super::explore::Found;
use super::progress::{failure, report};
use super::{find, reduce};
use crate::timeline;

/// The files of a find.
const DESCRIPTION: &str = "find.json";
const SCENARIO: &str = "scenario.toml";

/// The most finds for one expectation. Its output may have words that differ in every run.
const MAX_VARIANTS: usize = 8;

const NAME_WORDS: usize = 5;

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
pub(super) struct Find {
    pub(super) directory: PathBuf,
    description: Description,
    /// Whether an earlier search has found it.
    is_stored: bool,
    /// How it fails; `None` if it no longer does, or has not been tried.
    pub(super) failed: Option<Failed>,
    is_tried: bool,
    /// The number of histories of this search that have failed in the same way.
    runs: u64,
}

impl Find {
    pub(super) fn is_tried(&self) -> bool {
        self.is_tried
    }

    /// What has become of it, as a line for people.
    pub(super) fn summary(&self) -> String {
        let Description {
            release,
            replays,
            real,
            ..
        } = &self.description;
        let state = match &self.failed {
            None if !self.is_tried => format!("was not tried; found by {release}"),
            None => format!("no longer fails; found by {release}"),
            Some(_) if self.is_stored => format!("still fails; found by {release}"),
            Some(_) => "new".to_owned(),
        };
        let runs = (self.runs > 0).then(|| format!("in {}", plural(self.runs, "run")));
        let mut parts = Vec::from_iter([state].into_iter().chain(runs));
        if !self.is_stored {
            parts.extend([replays, real].into_iter().flatten().cloned());
        }
        format!("{}: {}", self.directory.display(), parts.join("; "))
    }
}

pub(super) struct Campaign<'a> {
    arguments: &'a Arguments,
    directory: &'a Path,
    pub(super) finds: Vec<Find>,
}

impl<'a> Campaign<'a> {
    /// Reads the finds of a directory, which need not exist.
    pub(super) fn open(arguments: &'a Arguments, directory: &'a Path) -> Result<Self, String> {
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
                is_stored: true,
                failed: None,
                is_tried: false,
                runs: 0,
            });
        }
        Ok(Self {
            arguments,
            directory,
            finds,
        })
    }

    /// Runs the finds of earlier searches.
    pub(super) fn try_stored(&mut self, trial: &Trial) -> Result<(), Stop> {
        for find in &mut self.finds {
            find.failed = trial.run_file(&find.directory.join(SCENARIO))?.failed;
            find.is_tried = true;
            report(find.summary());
        }
        Ok(())
    }

    /// Counts a failure that is known, or else shrinks and keeps it. After an interrupt it is kept as it is by then.
    pub(super) fn add(&mut self, trial: &Trial, mut found: Found) -> Result<(), Stop> {
        if self.count(&found) {
            return Ok(());
        }
        failure(format_args!(
            "{} failed: {}",
            found.origin,
            found.failed.first()
        ));
        let shrunk = if found.history.is_empty() {
            Ok(())
        } else {
            reduce::shrink_failure(trial, &mut found, true)
        };
        let mut description = Description {
            version: 1,
            release: format!("quorate {}", env!("CARGO_PKG_VERSION")),
            failure: found.failed.first().to_string(),
            gist: found.failed.gist.clone(),
            effects: found
                .history
                .effects()
                .into_iter()
                .map(str::to_owned)
                .collect(),
            replays: None,
            real: None,
        };
        let examined = shrunk.and_then(|()| {
            description.replays = Some(reduce::replay(trial, &found)?);
            if self.arguments.confirm {
                description.real = Some(reduce::confirm(trial, &found, self.arguments.timeout)?);
            }
            Ok(())
        });
        let directory = self.save(trial, &found, &description).map_err(|error| {
            let text = find::text(
                self.arguments,
                &found.history,
                found.failed.first(),
                Some(&found.failed),
                None,
            );
            Stop::Broken(format!(
                "--finds {}: {error}; the find is:\n{text}",
                self.directory.display()
            ))
        })?;
        found.failed.programs.iter().for_each(report);
        report(find::whereabouts(self.arguments, &directory.join(SCENARIO)));
        let failed = Some(found.failed);
        self.finds.push(Find {
            directory,
            description,
            is_stored: false,
            failed,
            is_tried: true,
            runs: 1,
        });
        examined
    }

    /// Counts a failure with the find that explains it, and returns whether there is one.
    fn count(&mut self, found: &Found) -> bool {
        let effects = found.history.effects();
        let is_variant = |find: &&mut Find| {
            find.failed
                .as_ref()
                .is_some_and(|it| it.first() == found.failed.first())
        };
        let mut variants = Vec::from_iter(self.finds.iter_mut().filter(is_variant));
        let same = variants.iter().position(|find| {
            find.failed
                .as_ref()
                .is_some_and(|it| it.gist == found.failed.gist)
                && find
                    .description
                    .effects
                    .iter()
                    .all(|effect| effects.contains(effect.as_str()))
        });
        let known = same.or((variants.len() >= MAX_VARIANTS).then_some(0));
        known.map(|at| variants[at].runs += 1).is_some()
    }

    /// Writes a find's directory, which appears only when it is complete.
    fn save(&self, trial: &Trial, found: &Found, description: &Description) -> io::Result<PathBuf> {
        let Found {
            history, failed, ..
        } = found;
        let new = self.directory.join(format!(".new-{}", std::process::id()));
        fs::create_dir_all(self.directory)?;
        fs::create_dir(&new)?;
        let (scenario, log) = (new.join(SCENARIO), new.join("log.jsonl"));
        fs::write(
            &scenario,
            find::text(
                self.arguments,
                history,
                failed.first(),
                Some(failed),
                Some(&scenario),
            ),
        )?;
        fs::write(new.join("output.txt"), failed.full_output())?;
        fs::write(
            new.join(DESCRIPTION),
            serde_json::to_string_pretty(description)? + "\n",
        )?;
        let options = [
            "--log".into(),
            log.clone().into(),
            "--keep".into(),
            new.join("files").into(),
        ];
        match trial.run_with(history, &options) {
            Ok(_) => timeline::write_svg(&log, &new.join("timeline.svg")).unwrap_or_else(report),
            Err(Stop::Broken(reason)) => report(reason),
            Err(Stop::Interrupted) => {}
        }
        let name = name(description);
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

/// The first words of a failure, and a hash that is the same in all releases: FNV-1a.
fn name(description: &Description) -> String {
    let Description {
        failure,
        gist,
        effects,
        ..
    } = description;
    let all = [failure, gist]
        .into_iter()
        .chain(effects)
        .flat_map(|text| text.bytes().chain([0]));
    let hash = all.fold(0x811c_9dc5_u32, |hash, byte| {
        (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193)
    });
    let failure = failure.trim_start_matches("expected ");
    let text = match failure.split_once(' ') {
        Some((kind, _)) if !gist.is_empty() => format!("{kind} {gist}"),
        _ => failure.to_owned(),
    };
    let words = text.split(|letter: char| !letter.is_ascii_alphanumeric());
    let words = words
        .filter(|word| (1..=20).contains(&word.len()))
        .take(NAME_WORDS);
    words
        .map(|word| word.to_lowercase() + "-")
        .collect::<String>()
        + &format!("{hash:08x}")
}
