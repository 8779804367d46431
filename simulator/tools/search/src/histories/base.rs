//! Parses the user's scenario, and adds the defaults and rules that all of its histories share.

use std::path::PathBuf;
use std::time::Duration;

use quorate_engine::NodeId;
use quorate_scenario::{Allowed, Scenario, ScenarioError};

use super::kind::StepKind;
use super::state::PredictedState;
use super::votes::SafeVotes;
use crate::base_scenario::{self, tables};

/// The start date of runs with a seeded schedule, unless the scenario sets `date`.
const DATE: &str = "2026-01-01T00:00:00Z";

/// The file name of the generated corosync.conf that lists one additional node.
pub(crate) const ADDED_NODE: &str = "added-node.conf";

/// The user's scenario, to which a search adds random steps.
#[derive(Clone, Debug)]
pub struct BaseScenario {
    /// The scenario's TOML with the defaults of a search, from which each history is written.
    pub(super) table: toml::Table,
    scenario: Scenario,
    state: PredictedState,
    /// The node that a `reload` step adds, and the text of a corosync.conf that lists that node.
    pub(super) added_node: Option<(NodeId, String)>,
    /// Whether generated changes of votes are limited, as `with_safe_votes` describes.
    pub(super) has_safe_votes: bool,
    /// Whether shrinking may simplify a clean stop, pause or restart of corosync to `kill`.
    pub(super) may_kill: bool,
    /// Whether the scenario is a stored find. It then runs as it is, and no repairs are appended.
    pub(super) is_complete: bool,
    /// The number of `[[step]]` tables that the user wrote. For a find it may be unknown.
    pub(super) own_steps: Option<usize>,
    pub(super) settings: RunSettings,
}

/// The settings that are stored with a find: where its programs are, and its timeout. They override
/// those of the search when the find runs again.
#[derive(Clone, Debug, Default)]
pub(crate) struct RunSettings {
    /// The directory in which to look for programs that are not in the working directory.
    pub(crate) directory: Option<PathBuf>,
    /// The time limit for a run. Only a find that hangs has a timeout of its own.
    pub(crate) timeout: Option<Duration>,
}

impl BaseScenario {
    /// Parses a scenario with [`Scenario::parse`], and adds the defaults of a search. With a seeded
    /// schedule, the date is fixed and programs get their random
    /// numbers from the seed.
    ///
    /// # Errors
    ///
    /// Returns an error if the scenario is invalid.
    pub fn parse(
        file: &str,
        text: &str,
        read: &dyn Fn(&str) -> Result<Vec<u8>, String>,
    ) -> Result<Self, ScenarioError> {
        let mut scenario = Scenario::parse(file, text, read)?;
        scenario.seed_by_default();
        // The text has just been parsed as a scenario, so parsing it as TOML cannot fail.
        let mut table: toml::Table = toml::from_str(text).unwrap_or_default();
        // Fix the date and the random numbers only for a seeded schedule. Otherwise programs may
        // rely on the real date, and on random names that differ from run to run.
        if scenario.schedule.is_seeded() {
            table.entry("date").or_insert(DATE.into());
            table.entry("random").or_insert("seeded".into());
        }
        let mut base = BaseScenario {
            own_steps: Some(tables(&mut table, "step").count()),
            settings: RunSettings::default(),
            table,
            state: PredictedState::new(&scenario),
            added_node: match StepKind::Reload.obstacle(&scenario) {
                None => scenario.config.with_added_node(),
                Some(_) => None,
            },
            scenario,
            has_safe_votes: false,
            may_kill: false,
            is_complete: false,
        };
        // A quorum device can briefly leave both sides of a split quorate, which is no bug of the
        // programs.
        if StepKind::Qdevice.obstacle(&base.scenario).is_none()
            && base.scenario.violations == Some(0)
        {
            base.allow(Allowed::DeviceOverlap);
        }
        Ok(base)
    }

    /// Makes all histories tolerate the condition `allowed`, by adding it to the list `allow` in
    /// the scenario's table `[expect]`.
    pub(super) fn allow(&mut self, allowed: Allowed) {
        let expect = self
            .table
            .entry("expect")
            .or_insert(toml::Table::new().into());
        if let toml::Value::Table(expect) = expect {
            base_scenario::allow(expect, allowed);
        }
    }

    /// Allows generated steps to fail a quorum device or corosync-qnetd during or just before a
    /// network partition. By default such steps are avoided, because both sides of the partition
    /// can then briefly be quorate.
    #[must_use]
    pub fn with_device_overlaps(mut self) -> Self {
        self.state.permits_overlaps = true;
        self
    }

    /// Limits generated changes of votes to those that can neither cause a split brain nor leave
    /// the complete cluster without quorum.
    #[must_use]
    pub fn with_safe_votes(mut self) -> Self {
        self.has_safe_votes = true;
        self
    }

    /// Copies from `other` the rules of the search, which a scenario file does not store: whether
    /// steps may risk a split brain, and whether shrinking may simplify a step to `kill`.
    pub(super) fn with_rules_of(mut self, other: &Self) -> Self {
        self.has_safe_votes = other.has_safe_votes;
        self.may_kill = other.may_kill;
        self.state.permits_overlaps = other.state.permits_overlaps;
        self
    }

    /// Returns the value of `section.key`, and inserts `default` if the key is absent.
    pub(super) fn value(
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

    #[must_use]
    pub fn scenario(&self) -> &Scenario {
        &self.scenario
    }

    /// Returns the state of the cluster after the user's steps and before any generated step.
    pub(super) fn state(&self) -> PredictedState {
        let mut state = self.state.clone();
        state.node_to_add = self.added_node.as_ref().map(|(node, _)| *node);
        state.votes = self
            .has_safe_votes
            .then(|| SafeVotes::new(&self.scenario.config));
        state
    }
}
