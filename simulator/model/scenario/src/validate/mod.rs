//! Validates a scenario.

mod cluster;
mod event_expectation;
mod expectations;
mod faults;
mod programs;
mod operations;
mod source;
mod steps;

pub use cluster::add_compat;
pub use operations::Situation;

use std::path::Path;

use quorate_conf::input;
use toml::Spanned;

use crate::error::{ScenarioError, ScenarioErrorKind};
use crate::event_expectation::EventKey;
use crate::find_files;
use crate::operation::Operation;
use crate::toml_schema::{RawFile, RawScenario, STEP_KEYS, gather_operations_of_steps, misplaced_key};
use crate::scenario::{Allowed, SETTLE, Scenario};
use crate::daemon_state::DaemonState;
use crate::toml_values::Word;
use source::{Read, Source, States};

impl Scenario {
    /// Parses a scenario. `file` is its name in errors; `read` returns the content of files that it
    /// names.
    ///
    /// # Errors
    ///
    /// If the scenario is invalid.
    pub fn parse(
        file: &str,
        text: &str,
        read: &dyn Fn(&str) -> Result<Vec<u8>, String>,
    ) -> Result<Self, ScenarioError> {
        // TOML keeps a carriage return in a string of several lines, where a shell takes it for part of a word.
        scenario(file, &text.replace("\r\n", "\n"), read)
    }

    /// Reads a scenario from a file, or from the directory of a find. Other files are relative to
    /// the scenario's directory.
    ///
    /// # Errors
    ///
    /// If it can't be read or is invalid.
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

fn scenario(file: &str, text: &str, read: Read<'_>) -> Result<Scenario, ScenarioError> {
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
    let cluster = cluster::cluster(source, &raw.cluster)?;
    let state = if cluster.start {
        DaemonState::Up
    } else {
        DaemonState::Down
    };
    let nodes = cluster.config.nodes();
    let states: States = nodes.iter().map(|node| (node.id, state)).collect();
    let checker = faults::FaultChecker {
        source,
        nodes: &states,
    };
    let faults = raw.fault.iter().map(|fault| checker.fault(fault));
    let faults = faults.collect::<Result<Vec<_>, _>>()?;
    let situation = Situation {
        nodes: states.clone(),
        config: cluster.config.clone(),
        faults: faults.clone(),
    };
    let (setup, steps) = steps::steps(source, (&raw.setup, &raw.step), situation)?;
    let last = raw.expect.as_ref();
    let received = match &last {
        Some(last) => {
            let lists = [
                (&last.callbacks, EventKey::Callbacks),
                (&last.received, EventKey::Received),
                (&last.received_exactly, EventKey::ReceivedExactly),
            ];
            event_expectation::event_expectations(source, &states, &[], lists)?
        }
        None => Vec::new(),
    };
    let violations = match last.as_ref().and_then(|last| last.violations.as_ref()) {
        None => Some(0),
        Some(text) if text.get_ref().as_str() == Some("any") => None,
        Some(number) => match number.get_ref().as_integer().map(usize::try_from) {
            Some(Ok(number)) => Some(number),
            _ => return source.fail(number, "expected a number or \"any\""),
        },
    };
    let names_violations = last.is_some_and(|last| last.violations.is_some());
    let relies_on_fencing = cluster.config.has_two_node() && !names_violations;
    let allowed = |word: &Spanned<Word>| {
        let mut all = Allowed::ALL.into_iter();
        let found = all.find(|allowed| allowed.name() == &**word.get_ref());
        let reason = "expected \"no-connection\", \"lost-connection\", \"unread-events\", \"restart\", \"device-overlap\", \"brief-split\" or \"worker-crash\"";
        source.require(found, word, reason)
    };
    let allow = last.iter().flat_map(|last| &last.allow).map(allowed);
    let allow = allow.collect::<Result<_, _>>()?;

    let mut operations = setup
        .iter()
        .chain(steps.iter().filter_map(|step| step.operation.as_ref()));
    let has_device_step = operations
        .any(|operation| matches!(operation, Operation::Qdevice(it) if it.action.replaces_qnetd()));
    let mut scenario = Scenario {
        name: raw.name.clone().unwrap_or_else(|| file.to_owned()),
        file: file.to_owned(),

        qnetd: !has_device_step,
        setup,
        faults,
        steps,
        exit_code: last.as_ref().and_then(|last| last.exit_code),
        violations,
        names_violations,
        relies_on_fencing,
        received,
        allow,
        settle: source.optional_time(&raw.settle)?.unwrap_or(SETTLE),
        ..cluster
    };
    programs::add(source, &raw, &mut scenario)?;
    Ok(scenario)
}
