//! Validates a scenario.

mod cluster;
mod event_expectation;
mod expectations;
mod faults;
mod steps;

pub use cluster::add_compat;

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;

use quorate_engine::NodeId;

use serde::de::DeserializeOwned;
use toml::Spanned;

use super::error::{ScenarioError, ScenarioErrorKind};
use super::raw::{OLD_KEYS, RawScenario, RawStep};
use super::values::Word;
use super::{Allowed, Operation, SETTLE, Scenario, time, values};
use crate::fault::Fault;
use crate::operation::DaemonState;
use quorate_conf::{ClusterConfig, SourceSpan, input};

/// Returns the content of a file.
type Read<'a> = &'a dyn Fn(&str) -> Result<Vec<u8>, String>;

/// A file and its text.
#[derive(Clone, Copy)]
struct Source<'a> {
    file: &'a str,
    text: &'a str,
    /// The position of each line feed.
    line_ends: &'a [usize],
    read: Read<'a>,
}

impl Source<'_> {
    fn error(&self, span: Range<usize>, kind: ScenarioErrorKind) -> ScenarioError {
        let key = match kind.names_key() {
            true => None,
            false => key_of(self.text, span.start),
        };
        ScenarioError::Scenario {
            key: key.map(Box::from),
            place: Box::new(SourceSpan::of_span(self.file, self.text, span)),
            kind,
        }
    }

    fn parse<T: DeserializeOwned>(&self) -> Result<T, ScenarioError> {
        toml::from_str(self.text).map_err(|error| {
            let span = error.span().unwrap_or(0..0);
            let place = SourceSpan::of_span(self.file, self.text, span.clone());
            let kind = values::mistyped(error.message(), &place);
            let kind = kind.unwrap_or_else(|| values::explain(error.message()));
            without_keys(self.error(span, kind), &OLD_KEYS)
        })
    }

    /// The content of a file that it names.
    fn content(&self, file: &Spanned<String>) -> Result<Vec<u8>, ScenarioError> {
        let content = (self.read)(file.get_ref());
        content.map_err(|reason| self.error(file.span(), ScenarioErrorKind::File(reason)))
    }

    fn line(&self, span: &Range<usize>) -> usize {
        self.line_ends.partition_point(|end| *end < span.start) + 1
    }
}

fn line_ends(text: &str) -> Vec<usize> {
    text.match_indices('\n').map(|(at, _)| at).collect()
}

/// The key of the value at this position, or the name of the table.
fn key_of(text: &str, at: usize) -> Option<&str> {
    let header = text.get(at..)?.trim_start_matches('[');
    if header.len() < text.len() - at && header.starts_with(char::is_alphabetic) {
        return header.split([']', '\n']).next();
    }
    let mut closed = 0_usize;
    let equals = text[..at].rfind(|c| {
        match c {
            ']' | '}' => closed += 1,
            '[' | '{' => closed = closed.saturating_sub(1),
            _ => {}
        }
        c == '=' && closed == 0
    })?;
    let is_other = |c: char| !(c.is_alphanumeric() || "_-.\"".contains(c));
    let key = text[..equals].trim_end().rsplit(is_other).next();
    key.filter(|key| !key.is_empty())
}

/// The state of a node after the steps checked so far.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    Down,
    Up,
    Paused,
}

impl State {
    const fn text(self) -> &'static str {
        match self {
            State::Down => "down",
            State::Up => "up",
            State::Paused => "paused",
        }
    }
}

/// The state of all nodes after the steps checked so far.
type States = BTreeMap<NodeId, State>;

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
        scenario(file, text, read)
    }

    /// Reads a scenario from a file. Other files are relative to its directory.
    ///
    /// # Errors
    ///
    /// If it can't be read or is invalid.
    pub fn load(path: &Path) -> Result<Self, ScenarioError> {
        Self::load_with_text(path).map(|(scenario, _)| scenario)
    }

    /// Like [`Self::load`], with the text of the file: a pipe can be read only once.
    ///
    /// # Errors
    ///
    /// The same.
    pub fn load_with_text(path: &Path) -> Result<(Self, String), ScenarioError> {
        let file = path.display().to_string();
        let text = input::text(path).map_err(|reason| ScenarioError::Unreadable {
            file: file.clone(),
            reason,
        })?;
        let directory = input::directory_of(path);
        let read = |name: &str| input::bytes(&directory.join(name));
        Ok((Scenario::parse(&file, &text, &read)?, text))
    }
}

fn scenario(file: &str, text: &str, read: Read<'_>) -> Result<Scenario, ScenarioError> {
    let line_ends = &line_ends(text);
    let source = Source {
        file,
        text,
        line_ends,
        read,
    };
    let raw: RawScenario = source.parse()?;
    let cluster = cluster::cluster(source, &raw.cluster)?;
    let state = if cluster.start {
        State::Up
    } else {
        State::Down
    };
    let nodes = cluster.config.nodes();
    let states: States = nodes.iter().map(|node| (node.id, state)).collect();
    let checker = faults::FaultChecker {
        source,
        nodes: &states,
    };
    let faults = raw.fault.iter().map(|fault| checker.fault(fault));
    let faults = faults.collect::<Result<Vec<_>, _>>()?;
    let (setup, steps) = steps::steps(
        source,
        (&raw.setup, &raw.step),
        &faults,
        states.clone(),
        &cluster.config,
    )?;
    let last = raw.expect;
    let received = match &last {
        Some(last) => {
            let lists = [(&last.received, false), (&last.received_exactly, true)];
            event_expectation::event_expectations(source, &states, &[], lists)?
        }
        None => Vec::new(),
    };
    let violations = match last.as_ref().and_then(|last| last.violations.as_ref()) {
        None => Some(0),
        Some(text) if text.get_ref().as_str() == Some("any") => None,
        Some(number) => match number.get_ref().as_integer().map(usize::try_from) {
            Some(Ok(number)) => Some(number),
            _ => return Err(source.error(number.span(), ScenarioErrorKind::Violations)),
        },
    };
    let allowed = |word: &Spanned<Word>| {
        let mut all = Allowed::ALL.into_iter();
        let found = all.find(|allowed| allowed.name() == &**word.get_ref());
        found.ok_or_else(|| source.error(word.span(), ScenarioErrorKind::Allow))
    };
    let allow = last.iter().flat_map(|last| &last.allow).map(allowed);
    let allow = allow.collect::<Result<_, _>>()?;
    let settle = raw.settle.as_ref().map(|text| {
        let time = time::parse(text.get_ref());
        time.ok_or_else(|| source.error(text.span(), ScenarioErrorKind::Time))
    });
    let mut operations = setup
        .iter()
        .chain(steps.iter().filter_map(|step| step.operation.as_ref()));
    let has_device_step = operations.any(|operation| matches!(operation, Operation::Device(..)));
    Ok(Scenario {
        name: raw.name.unwrap_or_else(|| file.to_owned()),
        file: file.to_owned(),
        config: cluster.config,
        seed: cluster.seed,
        compat: cluster.compat,
        start: cluster.start,
        qnetd: !has_device_step,
        setup,
        faults,
        steps,
        exit_code: last.as_ref().and_then(|last| last.exit_code),
        violations,
        received,
        allow,
        date: None,
        settle: settle.transpose()?.unwrap_or(SETTLE),
        warnings: cluster.warnings,
    })
}

/// A cluster, as far as it decides whether an operation is possible.
#[derive(Clone, Debug)]
pub struct Situation {
    /// The state of each node.
    pub nodes: BTreeMap<NodeId, DaemonState>,
    /// The configuration.
    pub config: ClusterConfig,
    /// The faults.
    pub faults: Vec<Fault>,
}

/// Reads one operation that is possible in the cluster's current state.
pub fn parse_operation(
    file: &str,
    text: &str,
    read: Read<'_>,
    cluster: Situation,
) -> Result<Operation, ScenarioError> {
    let line_ends = &line_ends(text);
    let source = Source {
        file,
        text,
        line_ends,
        read,
    };
    let raw: RawStep = source
        .parse()
        .map_err(|error| without_keys(error, &TIMED_ONLY))?;
    let state = |node| match cluster.nodes.get(&node) {
        Some(DaemonState::Up) => State::Up,
        Some(DaemonState::Paused) => State::Paused,
        Some(DaemonState::Leaving | DaemonState::Down) | None => State::Down,
    };
    let states = cluster
        .nodes
        .keys()
        .map(|&node| (node, state(node)))
        .collect();
    steps::operation(source, &raw, &cluster.faults, states, &cluster.config)
}

/// Keys that are only permitted in the steps of a file.
const TIMED_ONLY: [&str; 9] = [
    "at",
    "after",
    "pace",
    "on_call",
    "expect",
    "connected",
    "check",
    "node",
    "within",
];

/// Removes keys from the error's list of permitted ones.
fn without_keys(mut error: ScenarioError, hidden: &[&str]) -> ScenarioError {
    if let ScenarioError::Scenario {
        kind: ScenarioErrorKind::Key(text),
        ..
    } = &mut error
    {
        const LIST: &str = "expected one of ";
        if let Some((found, list)) = text.split_once(LIST) {
            let permitted = |key: &&str| !hidden.contains(key);
            let keys: Vec<&str> = list.split(", ").filter(permitted).collect();
            *text = format!("{found}{LIST}{}", keys.join(", "));
        }
    }
    error
}
