//! The result of `quorate check`, and the order in which its parts are computed.
//!
//! [`Assessment::new`] first lets `quorate-conf` review the file. If the file describes a cluster,
//! it then simulates the cluster's failures, and with `--from` plans the edit. The field names of
//! the types here are the keys of `--json`.

use quorate_cluster::OperationError;
use quorate_conf::{Advice, ClusterConfig, ConfigError, Machine, Review};
use serde::Serialize;
use thiserror::Error;

use crate::advice::Watchdog;
use crate::down;
use crate::edit::EditVerdict;
use crate::failures::{Failures, SimulatedFailure, simulate_failures};
use crate::question::{Question, SourceFile};
use crate::table::{Row, Statement, rows, summary};

/// The version of corosync by whose rules a file is accepted or refused.
pub const COROSYNC: &str = "3.1.7";

#[derive(Debug, Error)]
pub enum CheckError {
    /// corosync refuses the file that `--from` names, so no cluster can be running with it.
    #[error("--from: no cluster runs with this file: {}", .0.render())]
    OldFile(Box<ConfigError>),
    /// The cluster cannot have the failures that `--down` names, or they cannot be simulated.
    #[error("--down: {0}")]
    Down(#[source] down::DownError),
    #[error(transparent)]
    Simulation(#[from] OperationError),
}

/// Everything that `quorate check` has found out about a corosync.conf.
#[derive(Debug, Default, Serialize)]
pub struct Assessment {
    /// The path of the corosync.conf, as the user has written it.
    pub file: String,
    corosync: &'static str,
    /// The major version of corosync that the file is written for.
    pub written_for: u8,
    /// Whether corosync starts with the file.
    pub valid: bool,
    pub errors: Vec<FileError>,
    /// Warnings about dangerous settings.
    pub advice: Vec<Advice>,
    /// Less urgent remarks, which `--strict` ignores.
    pub notes: Vec<Advice>,
    /// The value of `totem.cluster_name`, if the file has that key.
    pub cluster_name: Option<String>,
    /// The failures that the cluster survives, in a few sentences.
    pub summary: Vec<Statement>,
    /// The rows of the table of failures, which shows which nodes keep quorum.
    pub rows: Vec<Row>,
    /// The results of the simulated failures. `None` if neither corosync 2 nor corosync 3 starts
    /// with the file, or if the cluster does not use votequorum.
    pub failures: Option<Failures>,
    /// The recommended procedure for the edit. `None` without `--from`, or if corosync refuses the
    /// new file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub edit: Option<EditVerdict>,
    /// The text of an equivalent file for corosync 3, if only corosync 2 runs the user's file.
    #[serde(skip)]
    pub(crate) upgraded: Option<String>,
}

/// An error that keeps corosync from starting with the file.
#[derive(Debug, Serialize)]
pub struct FileError {
    pub line: Option<usize>,
    pub column: Option<usize>,
    pub reason: String,
    /// The message that corosync itself prints for this error.
    pub corosync: String,
    /// Whether `corosync -t` accepts the file although the daemon does not start.
    pub passes_test: bool,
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

impl Assessment {
    /// Does the work of `quorate check`. `machine` must come from `Question::machine`.
    ///
    /// # Errors
    ///
    /// See [`CheckError`]. If corosync refuses the file to be judged, that is a result and not an
    /// error.
    pub fn new(question: &Question, machine: &Machine) -> Result<Self, CheckError> {
        let parse = |file: &SourceFile| ClusterConfig::parse_on(machine, &file.name, &file.text);
        let old = question.from.as_ref().map(parse).transpose();
        let old = old.map_err(|error| CheckError::OldFile(Box::new(error)))?;
        // Review the file's text. Its errors are part of the result.
        let mut review = Review::of(machine, &question.file.name, &question.file.text);
        let mut assessment = Assessment {
            file: question.file.name.clone(),
            corosync: COROSYNC,
            written_for: if review.is_for_corosync_2 { 2 } else { 3 },
            valid: review.errors.is_empty(),
            errors: review.errors.iter().map(FileError::from).collect(),
            upgraded: review.upgraded.clone(),
            ..Assessment::default()
        };
        // `config` exists if the file is valid, or can be translated from corosync 2 into a valid
        // file.
        if let Some(config) = review.config.clone() {
            // `--down` names parts of the running cluster, which with `--from` has the old file.
            let running = old.as_ref().unwrap_or(&config);
            let down = down::parse(running, &question.down).map_err(CheckError::Down)?;
            let watchdog = Watchdog {
                timeout: question
                    .watchdog
                    .map(|time| u64::try_from(time.as_millis()).unwrap_or(u64::MAX)),
                is_proxmox: question.file.name.starts_with("/etc/pve/") || is_of_proxmox(&config),
            };
            assessment.cluster_name = config.cluster_name().map(str::to_owned);
            // Simulate the failures of the new cluster, on top of those that the edit does not end.
            if config.has_votequorum() {
                assessment.add_failures(
                    &mut review,
                    &config,
                    &down::after_edit(&down, running, &config),
                    watchdog,
                )?;
            }
            // With `--from`, plan how the running cluster gets the new file.
            match &question.from {
                Some(from) if assessment.valid => {
                    let edit = EditVerdict::new((from, running), (&question.file, &config), &down);
                    advise_on_version(&mut review, &edit, watchdog.is_proxmox);
                    assessment.edit = Some(edit);
                }
                _ => {}
            }
        }
        // Take the advice last, because the simulations have added to it.
        assessment.advice = review.advice;
        assessment.notes = review.notes;
        Ok(assessment)
    }

    /// Returns whether `--strict` accepts the file: there is no advice, and any edit is known to
    /// keep quorum.
    #[must_use]
    pub fn is_safe(&self) -> bool {
        self.advice.is_empty() && self.edit.as_ref().is_none_or(EditVerdict::is_safe)
    }

    /// Returns whether `--scenarios` has anything to write: a row of the table, or the steps of an
    /// edit.
    #[must_use]
    pub fn has_scenarios(&self) -> bool {
        !self.rows.is_empty()
            || self
                .edit
                .as_ref()
                .is_some_and(|edit| edit.scenario.is_some())
    }

    /// Simulates the failures on top of `down`, fills in the summary and the table, and adds the
    /// resulting advice to `review`.
    fn add_failures(
        &mut self,
        review: &mut Review,
        config: &ClusterConfig,
        down: &[SimulatedFailure],
        watchdog: Watchdog,
    ) -> Result<(), CheckError> {
        let simulate = |down| {
            let mut failures = simulate_failures(config, down)?;
            if self.upgraded.is_some() {
                clear_link_stalls(&mut failures);
            }
            Ok::<_, OperationError>(failures)
        };
        // Advice is about the file, so it does not depend on what is down.
        let mut failures = simulate(&[])?;
        crate::advice::add(review, config, &failures, watchdog);
        if !down.is_empty() {
            failures = simulate(down).map_err(|error| CheckError::Down(error.into()))?;
        }
        self.summary = summary(config, &failures, review.explain_token(config));
        self.rows = rows(&failures, config.device());
        self.failures = Some(failures);
        Ok(())
    }
}

/// Warns if an edit does not raise `config_version`, or leaves no number for each intermediate
/// file. Without Proxmox the second case is only a note, which `--strict` ignores.
fn advise_on_version(review: &mut Review, edit: &EditVerdict, is_proxmox: bool) {
    if let Some(advice) = edit.advice() {
        review.advise(advice);
    }
    match edit.advice_for_proxmox() {
        Some(advice) if is_proxmox => review.advise(advice),
        Some(note) => review.note(note),
        None => {}
    }
}

/// Guesses whether Proxmox has written a configuration. Its tool pvecm writes `config_version` and
/// every node's votes, which pcs and crmsh leave out.
fn is_of_proxmox(config: &ClusterConfig) -> bool {
    let has = |key: &str| config.keys().get(key).is_some();
    let mut nodes = config.nodes().iter();
    has("totem.config_version")
        && nodes.all(|node| has(&format!("nodelist.node.{}.quorum_votes", node.position)))
}

/// Erases the time without message delivery (`stall_ms`) from the cases in which a link fails and
/// all nodes stay together. This is for a file of corosync 2: the time is calculated from knet's
/// timers, but corosync 2 switches links by rules of its own.
fn clear_link_stalls(failures: &mut Failures) {
    for case in &mut failures.cases {
        let has = |predicate: fn(&SimulatedFailure) -> bool| case.failures.iter().any(predicate);
        let is_whole = case.quorate.len() + case.inquorate.len() == 1;
        if is_whole && has(SimulatedFailure::is_link) && !has(SimulatedFailure::is_node) {
            case.stall_ms = None;
        }
    }
}
