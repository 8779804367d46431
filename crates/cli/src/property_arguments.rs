//! The arguments with which `run` and `search` define properties.

use std::path::Path;
use std::time::Duration;

use anyhow::bail;
use quorate_scenario::{Properties, Property, PropertyNodes, Scenario};
use quorate_search::stored;

use crate::value_parsers;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct PropertyArguments {
    /// A shell command that must succeed after every step and at random moments
    #[arg(long, value_name = "COMMAND", value_parser = value_parsers::command, help_heading = "Properties")]
    invariant: Vec<String>,
    /// A shell command that must succeed on each quorate node after the last step, before any repair
    #[arg(long, value_name = "COMMAND", value_parser = value_parsers::command, help_heading = "Properties")]
    progress: Vec<String>,
    /// A shell command that must succeed once all nodes are up and the network has healed
    #[arg(long, value_name = "COMMAND", value_parser = value_parsers::command, help_heading = "Properties")]
    eventually: Vec<String>,
    /// For how much virtual time --progress and --eventually are each retried [default: 60s]
    #[arg(long, value_name = "TIME", value_parser = value_parsers::timeout, help_heading = "Properties", hide_short_help = true)]
    pub(crate) within: Option<Duration>,
    /// Run --invariant and --eventually on every node that has power
    #[arg(long, help_heading = "Properties", hide_short_help = true)]
    all_nodes: bool,
}

impl PropertyArguments {
    /// Returns the properties of `--invariant`, `--progress` and `--eventually`, without those of a
    /// scenario.
    pub(crate) fn given(&self) -> anyhow::Result<Properties> {
        if self.all_nodes && self.invariant.is_empty() && self.eventually.is_empty() {
            bail!("--all-nodes: requires --invariant or --eventually");
        }
        let property = |command: &String| Property {
            command: command.clone(),
            place: None,
            nodes: if self.all_nodes {
                PropertyNodes::All
            } else {
                PropertyNodes::Default
            },
        };
        Ok(Properties {
            invariants: self.invariant.iter().map(property).collect(),
            progress: self.progress.iter().map(property).collect(),
            eventually: self.eventually.iter().map(property).collect(),
            ..Properties::default()
        })
    }

    /// Adds the properties of the command line, and `--within`, to `scenario`, whose commands run
    /// in `directory`. A find also learns from them where its scripts have moved.
    pub(crate) fn add_to(
        &self,
        scenario: &mut Scenario,
        directory: Option<&Path>,
    ) -> anyhow::Result<()> {
        let given = self.given()?;
        if scenario.found_by.is_some() {
            let (properties, remarks) =
                stored::merged_properties(&scenario.properties, &given, directory)?;
            scenario.properties = properties;
            crate::find_overrides::show(&remarks);
        } else {
            scenario.properties.invariants.extend(given.invariants);
            scenario.properties.progress.extend(given.progress);
            scenario.properties.eventually.extend(given.eventually);
        }
        let postpones = scenario.progress_while_ended || scenario.progress_while_stopped;
        if postpones && scenario.properties.progress.is_empty() {
            crate::output::warn(format_args!(
                "{}: progress_while_ended and progress_while_stopped examine nothing without the property progress",
                scenario.file
            ));
        }
        let properties = &mut scenario.properties;
        if self.within.is_some() && !properties.follow_repairs() {
            bail!(
                "--within: requires --eventually or --progress, or one of these keys in the scenario"
            );
        }
        properties.within = self.within.unwrap_or(properties.within);
        Ok(())
    }
}
