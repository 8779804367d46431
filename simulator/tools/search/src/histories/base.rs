//! The scenario to which random steps are added.

use std::path::PathBuf;
use std::time::Duration;

use quorate_engine::NodeId;
use quorate_scenario::{Allowed, Operation, Scenario, ScenarioError, Step};

use super::history::History;
use super::kind::StepKind;
use super::state::State;
use super::votes::SafeVotes;
use crate::base_scenario::tables;

/// The date of all runs, unless the scenario has one.
const DATE: &str = "2026-01-01T00:00:00Z";

/// The name of the corosync.conf that has a further node.
pub(crate) const ADDED_NODE: &str = "added-node.conf";

/// A scenario to which random steps are added.
#[derive(Clone, Debug)]
pub struct BaseScenario {
    pub(super) table: toml::Table,
    scenario: Scenario,
    state: State,
    /// The node that the kind `reload` adds, and the corosync.conf that has it.
    larger: Option<(NodeId, String)>,
    pub(super) check: Option<HistoryCheck>,
    pub(super) has_safe_votes: bool,
    /// Whether shrinking may turn another failure of corosync into `kill`.
    pub(super) may_kill: bool,
    /// Whether the scenario is a stored history, which has its own last steps.
    pub(super) is_complete: bool,
    /// The number of tables `[[step]]` that the user has written. In a stored history it may be unknown.
    pub(super) own_steps: Option<usize>,
    pub(super) settings: RunSettings,
}

/// The keys of a stored find that take the place of the search's own settings.
#[derive(Clone, Debug, Default)]
pub(crate) struct RunSettings {
    /// Where the programs are if the working directory does not have them.
    pub(crate) directory: Option<PathBuf>,
    /// The timeout that a hang has exceeded.
    pub(crate) timeout: Option<Duration>,
}

/// A shell command that must succeed in every history.
#[derive(Clone, Debug)]
pub struct HistoryCheck {
    /// The command.
    pub command: String,
    /// The node of the program.
    pub node: NodeId,
    /// Whether it must also succeed after each step.
    pub always: bool,
}

impl BaseScenario {
    /// Reads a scenario as [`Scenario::parse`] does. The expected exit code defaults to 0. With a seeded schedule the date
    /// is fixed, and random numbers come from the seed.
    ///
    /// # Errors
    ///
    /// If the scenario is invalid.
    pub fn parse(
        file: &str,
        text: &str,
        read: &dyn Fn(&str) -> Result<Vec<u8>, String>,
    ) -> Result<Self, ScenarioError> {
        let scenario = Scenario::parse(file, text, read)?;
        // A valid scenario is a table.
        let mut table: toml::Table = toml::from_str(text).unwrap_or_default();
        // Other programs may rely on the present date, and on names that differ from run to run.
        if scenario.schedule.is_seeded() {
            table.entry("date").or_insert(DATE.into());
            table.entry("random").or_insert("seeded".into());
        }
        let mut base = BaseScenario {
            own_steps: Some(tables(&mut table, "step").count()),
            settings: RunSettings::default(),
            table,
            state: State::new(&scenario),
            larger: match StepKind::Reload.obstacle(&scenario) {
                None => scenario.config.with_added_node(),
                Some(_) => None,
            },
            scenario,
            check: None,
            has_safe_votes: false,
            may_kill: false,
            is_complete: false,
        };
        base.value("expect", "exit_code", 0.into());
        if StepKind::Qdevice.obstacle(&base.scenario).is_none()
            && base.scenario.violations == Some(0)
        {
            base.allow(Allowed::DeviceOverlap);
        }
        Ok(base)
    }

    fn allow(&mut self, allowed: Allowed) {
        let list = self.value("expect", "allow", toml::Value::Array(Vec::new()));
        let name = allowed.name().into();
        if let Some(list) = list
            .and_then(toml::Value::as_array_mut)
            .filter(|list| !list.contains(&name))
        {
            list.push(name);
        }
    }

    /// Lets quorum devices and their server also fail during a partition, and just before one.
    #[must_use]
    pub fn with_device_overlaps(mut self) -> Self {
        self.state.permits_overlaps = true;
        self
    }

    /// Adds a command to every history. It runs while corosync runs on its node, and at the end.
    #[must_use]
    pub fn with_check(mut self, check: HistoryCheck) -> Self {
        self.check = Some(check);
        self
    }

    /// Permits only the changes of votes after which no two disjoint sets of nodes are ever quorate.
    #[must_use]
    pub fn with_safe_votes(mut self) -> Self {
        self.has_safe_votes = true;
        self
    }

    /// Takes over what the options of a search have decided for another scenario.
    pub(super) fn with_rules_of(mut self, other: &Self) -> Self {
        self.check.clone_from(&other.check);
        self.has_safe_votes = other.has_safe_votes;
        self.may_kill = other.may_kill;
        self.state.permits_overlaps = other.state.permits_overlaps;
        self
    }

    /// The value of a key, or this default.
    fn value(
        &mut self,
        section: &str,
        key: &str,
        default: toml::Value,
    ) -> Option<&mut toml::Value> {
        let section = self
            .table
            .entry(section)
            .or_insert(toml::Table::new().into());
        Some(section.as_table_mut()?.entry(key).or_insert(default))
    }

    pub(super) fn allow_violations(&mut self) {
        self.value("expect", "violations", "any".into());
    }

    /// The scenario without random steps.
    #[must_use]
    pub fn scenario(&self) -> &Scenario {
        &self.scenario
    }

    /// The state after the scenario's own steps.
    pub(super) fn state(&self) -> State {
        let mut state = self.state.clone();
        state.node_to_add = self.larger.as_ref().map(|(node, _)| *node);
        state.votes = self
            .has_safe_votes
            .then(|| SafeVotes::new(&self.scenario.config));
        state
    }

    /// The scenario with the keys of a history, these faults and these steps. Its own keys `stalls` and `slow_children` stay.
    pub(super) fn with(&self, history: &History, faults: &str, steps: &str) -> String {
        let mut base = self.clone();
        // TOML's integers are signed.
        let seed = i64::try_from(history.seed).unwrap_or(i64::MAX);
        if let Some(value) = base.value("cluster", "seed", 0.into()) {
            *value = seed.into();
        }
        if !history.loses_writes() {
            base.table.remove("lose_writes");
        } else if let Some(Ok(losses)) = history.losses.as_ref().map(toml::Value::try_from) {
            base.table.insert("lose_writes".to_owned(), losses);
        }
        if history.stalls {
            base.table.entry("stalls").or_insert(true.into());
        }
        if history.slow_children {
            base.table.entry("slow_children").or_insert(true.into());
        }
        let reloads = |step: &Step| matches!(step.operation, Some(Operation::Reload(_)));
        if let (Some((_, text)), true) = (&self.larger, history.steps.iter().any(reloads)) {
            base.value("files", ADDED_NODE, text.as_str().into());
        }
        let expect = base.table.remove("expect");
        // TOML's writer would make a section of each table within a step.
        let own_steps = Vec::from_iter(tables(&mut base.table, "step").map(|step| {
            let keys = step.iter().map(|(key, value)| format!("{key} = {value}\n"));
            format!("[[step]]\n{}", String::from_iter(keys))
        }));
        base.table.remove("step");
        let mut text = toml::to_string(&base.table).unwrap_or_default();
        for part in [faults, &own_steps.join("\n"), steps] {
            if !part.is_empty() {
                text += "\n";
                text += part;
            }
        }
        if let Some(expect) = expect {
            let mut last = toml::Table::new();
            last.insert("expect".to_owned(), expect);
            text += "\n";
            text += &toml::to_string(&last).unwrap_or_default();
        }
        text
    }
}
