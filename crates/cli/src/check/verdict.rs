//! The result of `quorate check`.

use quorate_conf::{Advice, ConfigError, Review};
use quorate_sim::failures::{Failure, Failures, simulate_failures};
use serde::Serialize;

use super::advice::Watchdog;
use super::edit::EditVerdict;
use super::rows::{Row, rows};
use super::summary::{Statement, summary};

/// The corosync whose rules decide.
pub(super) const COROSYNC: &str = "3.1.7";

/// The result, as in the output of `--json`.
#[derive(Debug, Serialize)]
pub(super) struct Verdict {
    pub(super) file: String,
    /// The version of corosync that `valid` and `errors` are about.
    corosync: &'static str,
    /// The major version of corosync that the file is written for.
    pub(super) written_for: u8,
    /// Whether corosync starts with the file.
    pub(super) valid: bool,
    pub(super) errors: Vec<FileError>,
    pub(super) advice: Vec<Advice>,
    pub(super) notes: Vec<Advice>,
    pub(super) cluster_name: Option<String>,
    pub(super) summary: Vec<Statement>,
    pub(super) rows: Vec<Row>,
    /// `None` if neither corosync 2 nor 3 starts, or without votequorum.
    pub(super) failures: Option<Failures>,
    /// With `--from`, if corosync starts with the file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) edit: Option<EditVerdict>,
}

#[derive(Debug, Serialize)]
pub(super) struct FileError {
    pub(super) line: Option<usize>,
    pub(super) column: Option<usize>,
    pub(super) reason: String,
    /// corosync's message.
    pub(super) corosync: String,
    /// Whether `corosync -t` accepts the file although the daemon does not start.
    pub(super) passes_test: bool,
}

impl From<&ConfigError> for FileError {
    fn from(error: &ConfigError) -> Self {
        let place = error.place.as_ref();
        FileError {
            line: place.map(|place| place.line),
            column: place.map(|place| place.column),
            reason: error.reason.clone(),
            corosync: error.corosync.clone(),
            passes_test: error.passes_test(),
        }
    }
}

impl Verdict {
    pub(super) fn new(
        file: String,
        review: &mut Review,
        watchdog: Watchdog,
    ) -> Result<Self, String> {
        let config = review.config.clone();
        let (mut failures, mut statements, mut table) = (None, Vec::new(), Vec::new());
        if let Some(config) = config.as_ref().filter(|config| config.has_votequorum()) {
            let mut simulated = simulate_failures(config).map_err(|error| error.to_string())?;
            if review.upgraded.is_some() {
                forget_times_of_knet(&mut simulated);
            }
            super::advice::add(review, config, &simulated, watchdog);
            statements = summary(config, &simulated);
            table = rows(&simulated, config.device());
            failures = Some(simulated);
        }
        Ok(Verdict {
            file,
            corosync: COROSYNC,
            written_for: if review.is_for_corosync_2 { 2 } else { 3 },
            valid: review.errors.is_empty(),
            errors: review.errors.iter().map(FileError::from).collect(),
            advice: review.advice.clone(),
            notes: review.notes.clone(),
            cluster_name: config.and_then(|config| config.cluster_name().map(str::to_owned)),
            summary: statements,
            rows: table,
            failures,
            edit: None,
        })
    }
}

/// corosync 2 changes to another ring by rules of its own.
fn forget_times_of_knet(failures: &mut Failures) {
    for case in &mut failures.cases {
        let has = |is_it: fn(&Failure) -> bool| case.failures.iter().any(is_it);
        let is_whole = case.quorate.len() + case.inquorate.len() == 1;
        if is_whole && has(Failure::is_link) && !has(Failure::is_node) {
            case.stall_ms = None;
        }
    }
}
