//! The question that `quorate check` is asked, and its answer.

use std::time::Duration;

use quorate_cluster::OperationError;
use quorate_conf::{Advice, ClusterConfig, ConfigError, Machine, Review};
use serde::Serialize;
use thiserror::Error;

use crate::advice::Watchdog;
use crate::down;
use crate::edit::EditVerdict;
use crate::failures::{Failures, SimulatedFailure, simulate_failures};
use crate::table::{Row, Statement, rows, summary};

/// The corosync whose rules decide.
pub const COROSYNC: &str = "3.1.7";

/// A file that the user has named.
#[derive(Debug)]
pub struct SourceFile {
    /// The path as the user has written it.
    pub name: String,
    /// The content.
    pub text: Vec<u8>,
}

/// The arguments of `quorate check`, with the content of their files.
#[derive(Debug)]
pub struct Question {
    /// The corosync.conf to judge.
    pub file: SourceFile,
    /// The file that the cluster runs with.
    pub from: Option<SourceFile>,
    /// A file like `/etc/hosts`.
    pub hosts: Option<SourceFile>,
    /// Whether the files are for other machines.
    pub is_other_machine: bool,
    /// The nodes, links and quorum device that have already failed, as the user has named them.
    pub down: Vec<String>,
    /// The timeout of the nodes' watchdog.
    pub watchdog: Option<Duration>,
}

/// Why a question has no answer.
#[derive(Debug, Error)]
pub enum CheckError {
    /// corosync refuses the old file.
    #[error("--from: no cluster runs with this file: {}", .0.render())]
    OldFile(Box<ConfigError>),
    /// The cluster cannot have the failures of `--down`, or they cannot be simulated.
    #[error("--down: {0}")]
    Down(#[source] down::DownError),
    /// The simulation has refused an operation.
    #[error(transparent)]
    Simulation(#[from] OperationError),
}

/// The answer, as in the output of `--json`.
#[derive(Debug, Default, Serialize)]
pub struct Assessment {
    /// The name of the file.
    pub file: String,
    /// The version of corosync that `valid` and `errors` are about.
    corosync: &'static str,
    /// The major version of corosync that the file is written for.
    pub written_for: u8,
    /// Whether corosync starts with the file.
    pub valid: bool,
    /// Why corosync does not start.
    pub errors: Vec<FileError>,
    /// Dangerous settings.
    pub advice: Vec<Advice>,
    /// Remarks that `--strict` ignores.
    pub notes: Vec<Advice>,
    /// `totem.cluster_name`.
    pub cluster_name: Option<String>,
    /// The failures that the cluster survives, in a few sentences.
    pub summary: Vec<Statement>,
    /// The table of failures.
    pub rows: Vec<Row>,
    /// `None` if neither corosync 2 nor 3 starts, or without votequorum.
    pub failures: Option<Failures>,
    /// With `--from`, if corosync starts with the file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub edit: Option<EditVerdict>,
    /// For a file that only corosync 2 runs: an equivalent one for corosync 3.
    #[serde(skip)]
    pub(crate) upgraded: Option<String>,
}

#[derive(Debug, Serialize)]
pub struct FileError {
    pub line: Option<usize>,
    pub column: Option<usize>,
    pub reason: String,
    /// corosync's message.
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

impl Question {
    /// The machine on which the files are read, and a warning for each line of the hosts file that is ignored.
    #[must_use]
    pub fn machine(&self) -> (Machine, Vec<String>) {
        let mut machine = Machine::default().remembering_lookups();
        if self.is_other_machine {
            machine = machine.other();
        }
        match &self.hosts {
            Some(hosts) => machine.with_hosts_file(&hosts.name, &hosts.text),
            None => (machine, Vec::new()),
        }
    }
}

impl Assessment {
    /// Answers a question on its [machine](Question::machine).
    ///
    /// # Errors
    ///
    /// See [`CheckError`]. A file that corosync refuses is not an error, but a verdict.
    pub fn new(question: &Question, machine: &Machine) -> Result<Self, CheckError> {
        let parse = |file: &SourceFile| ClusterConfig::parse_on(machine, &file.name, &file.text);
        let old = question.from.as_ref().map(parse).transpose();
        let old = old.map_err(|error| CheckError::OldFile(Box::new(error)))?;
        let mut review = Review::of(machine, &question.file.name, &question.file.text);
        let mut verdict = Assessment {
            file: question.file.name.clone(),
            corosync: COROSYNC,
            written_for: if review.is_for_corosync_2 { 2 } else { 3 },
            valid: review.errors.is_empty(),
            errors: review.errors.iter().map(FileError::from).collect(),
            upgraded: review.upgraded.clone(),
            ..Assessment::default()
        };
        if let Some(config) = review.config.clone() {
            let running = old.as_ref().unwrap_or(&config);
            let down = down::parse(running, &question.down).map_err(CheckError::Down)?;
            let watchdog = Watchdog {
                timeout: question
                    .watchdog
                    .map(|time| u64::try_from(time.as_millis()).unwrap_or(u64::MAX)),
                is_proxmox: question.file.name.starts_with("/etc/pve/") || is_of_proxmox(&config),
            };
            verdict.cluster_name = config.cluster_name().map(str::to_owned);
            if config.has_votequorum() {
                verdict.add_failures(
                    &mut review,
                    &config,
                    &down::after_edit(&down, running, &config),
                    watchdog,
                )?;
            }
            match &question.from {
                Some(from) if verdict.valid => {
                    let edit = EditVerdict::new((from, running), (&question.file, &config), &down);
                    advise_on_version(&mut review, &edit, watchdog.is_proxmox);
                    verdict.edit = Some(edit);
                }
                _ => {}
            }
        }
        verdict.advice = review.advice;
        verdict.notes = review.notes;
        Ok(verdict)
    }

    /// Whether `--strict` accepts the file and its edit.
    #[must_use]
    pub fn is_safe(&self) -> bool {
        self.advice.is_empty() && self.edit.as_ref().is_none_or(EditVerdict::is_safe)
    }

    /// Whether `--scenarios` has anything to write.
    #[must_use]
    pub fn has_scenarios(&self) -> bool {
        !self.rows.is_empty()
            || self
                .edit
                .as_ref()
                .is_some_and(|edit| edit.scenario.is_some())
    }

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
                forget_times_of_knet(&mut failures);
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

/// pvecm writes a version and every node's votes, which pcs and crmsh leave out.
fn is_of_proxmox(config: &ClusterConfig) -> bool {
    let has = |key: &str| config.keys().get(key).is_some();
    let mut nodes = config.nodes().iter();
    has("totem.config_version")
        && nodes.all(|node| has(&format!("nodelist.node.{}.quorum_votes", node.position)))
}

/// corosync 2 changes to another ring by rules of its own.
fn forget_times_of_knet(failures: &mut Failures) {
    for case in &mut failures.cases {
        let has = |is_it: fn(&SimulatedFailure) -> bool| case.failures.iter().any(is_it);
        let is_whole = case.quorate.len() + case.inquorate.len() == 1;
        if is_whole && has(SimulatedFailure::is_link) && !has(SimulatedFailure::is_node) {
            case.stall_ms = None;
        }
    }
}
