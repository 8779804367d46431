//! Tests the decisions of `quorate check`, without starting the command.
//!
//! Expected values come from quorum arithmetic, or from the promises in `man/quorate.1`,
//! `docs/check.md`.

mod advice;
mod down;
mod edit;
mod failures;
mod split_brains;
mod verdict;

use std::time::Duration;

use quorate_check::{Assessment, CheckError, Question, SourceFile};
use quorate_testkit::check_files::File;

/// Builds the arguments of `quorate check --other-machine`.
struct Check(Question);

impl Check {
    fn of(file: &File) -> Self {
        Self(Question {
            file: source("new.conf", file),
            from: None,
            hosts: None,
            is_other_machine: true,
            down: Vec::new(),
            watchdog: None,
        })
    }

    fn of_edit(old: &File, new: &File) -> Self {
        let mut check = Self::of(new);
        check.0.from = Some(source("old.conf", old));
        check
    }

    /// Edits a file by changes in the notation of [`File::with`].
    fn of_changes(old: &File, changes: &str) -> Self {
        Self::of_edit(old, &old.clone().with(changes))
    }

    fn down(mut self, names: &str) -> Self {
        self.0.down = names.split(',').map(str::to_owned).collect();
        self
    }

    fn watchdog(mut self, seconds: Option<u64>) -> Self {
        self.0.watchdog = seconds.map(Duration::from_secs);
        self
    }

    fn answer(&self) -> Result<Assessment, CheckError> {
        let (machine, _) = self.0.machine();
        Assessment::new(&self.0, &machine)
    }

    #[track_caller]
    fn verdict(&self) -> Assessment {
        self.answer().expect("the question has an answer")
    }
}

fn source(name: &str, file: &File) -> SourceFile {
    SourceFile {
        name: name.to_owned(),
        text: file.text().into_bytes(),
    }
}

/// Returns how many nodes may fail at once, whichever they are.
fn spare_nodes(verdict: &Assessment) -> usize {
    let failures = verdict.failures.as_ref().unwrap();
    failures.survives.as_ref().unwrap().at_once.nodes
}

fn advised_keys(verdict: &Assessment) -> Vec<&str> {
    Vec::from_iter(verdict.advice.iter().map(|advice| advice.key.as_str()))
}
