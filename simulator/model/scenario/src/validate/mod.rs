//! Turns the TOML text of a scenario into a validated [`Scenario`].
//!
//! A mistake in a scenario should be reported before the cluster starts, with its line and column.
//! So the text is first deserialized into the types of `toml_schema`, which keep the position of
//! each value. The submodules then check one table after another, and the first error ends the
//! validation.
//!
//! Whether an operation is possible depends on the steps before it. A [`Situation`] therefore
//! tracks the state of each node from step to step, without simulating the cluster.

mod cluster;
mod event_expectation;
mod expectations;
mod faults;
mod operations;
mod programs;
mod source;
mod steps;

pub use cluster::add_compat;
pub use operations::Situation;

use std::path::Path;

use quorate_conf::input;

use crate::daemon_state::DaemonState;
use crate::error::{ScenarioError, ScenarioErrorKind};
use crate::find_files;
use crate::operation::Operation;
use crate::scenario::{SETTLE, Scenario};
use crate::toml_schema::{
    RawFile, RawScenario, STEP_KEYS, gather_operations_of_steps, misplaced_key,
};
use source::{NodeStates, ReadFile, Source};

impl Scenario {
    /// Parses and validates the TOML text of a scenario. `file` is the name that errors use for the
    /// text. `read` is called to get the content of each file that the scenario names.
    ///
    /// # Errors
    ///
    /// If the scenario is invalid.
    pub fn parse(
        file: &str,
        text: &str,
        read: &dyn Fn(&str) -> Result<Vec<u8>, String>,
    ) -> Result<Self, ScenarioError> {
        // TOML keeps the carriage returns in a multi-line string, where a shell would take them for
        // a part of a word.
        scenario(file, &text.replace("\r\n", "\n"), read)
    }

    /// Reads and validates a scenario file. `path` may also be the directory in which a search has
    /// stored a failure. The files that the scenario names are relative to the scenario's
    /// directory.
    ///
    /// # Errors
    ///
    /// If the scenario can't be read or is invalid.
    pub fn load(path: &Path) -> Result<Self, ScenarioError> {
        let path = &find_files::resolve(path, find_files::SCENARIO);
        let file = path.display().to_string();
        let text = input::text(path).map_err(|reason| ScenarioError::Unreadable {
            file: file.clone(),
            reason: reason.to_string(),
        })?;
        let directory = input::directory_of(path);
        let read =
            |name: &str| input::bytes(&directory.join(name)).map_err(|error| error.to_string());
        Scenario::parse(&file, &text, &read)
    }
}

/// Does the work of `Scenario::parse`. The lines of `text` must end without carriage returns.
fn scenario(file: &str, text: &str, read: ReadFile<'_>) -> Result<Scenario, ScenarioError> {
    let source = Source::new(file, text, read);
    if let Some((span, key)) = misplaced_key(text) {
        let reason =
            format!("{key}: belongs to the table above it here; move it before the first table");
        return Err(source.error(span, ScenarioErrorKind::Key(reason)));
    }
    let raw: RawScenario = source.parse(gather_operations_of_steps, &STEP_KEYS)?;
    let read = |name: &str| match raw.files.get(name) {
        Some(RawFile::Text(text)) => Ok(text.clone().into_bytes()),
        Some(RawFile::Bytes(bytes)) => Ok(bytes.clone()),
        None => read(name),
    };
    let source = &Source::new(file, text, &read);
    let mut scenario = cluster::cluster(source, &raw.cluster)?;
    scenario.name = raw.name.clone().unwrap_or_else(|| file.to_owned());
    scenario.file = file.to_owned();

    // Faults and the table `[expect]` may name only the nodes that the cluster starts with.
    let state = if scenario.start {
        DaemonState::Up
    } else {
        DaemonState::Down
    };
    let nodes = scenario.config.nodes();
    let states: NodeStates = nodes.iter().map(|node| (node.id, state)).collect();
    let validator = faults::FaultValidator {
        source,
        nodes: &states,
    };
    let faults = raw.fault.iter().map(|fault| validator.fault(fault));
    scenario.faults = faults.collect::<Result<_, _>>()?;

    // Follow the nodes' states through the setup and the steps, to refuse impossible operations.
    let situation = Situation {
        nodes: states.clone(),
        config: scenario.config.clone(),
        faults: scenario.faults.clone(),
    };
    (scenario.setup, scenario.steps) = steps::steps(source, &raw.setup, &raw.step, situation)?;
    // If any operation sets a quorum device's vote or registration, corosync-qnetd decides no
    // votes.
    let controls_device = scenario.operations().any(|operation| {
        matches!(operation, Operation::Qdevice(device) if device.action.replaces_qnetd())
    });
    scenario.qnetd = !controls_device;

    scenario.violations = Some(0);
    if let Some(expect) = &raw.expect {
        expectations::add_final(source, expect, &states, &mut scenario)?;
    }
    scenario.relies_on_fencing = scenario.config.has_two_node() && !scenario.names_violations;
    scenario.settle = source.optional_time(&raw.settle)?.unwrap_or(SETTLE);
    programs::add(source, &raw, &mut scenario)?;
    Ok(scenario)
}
