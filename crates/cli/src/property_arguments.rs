//! The arguments that say what programs must achieve.

use std::time::Duration;

use quorate_scenario::{Properties, Property, PropertyNodes};

use crate::values;

#[derive(Debug, clap::Args)]
pub(crate) struct PropertyArguments {
    /// A shell command that must succeed after every step and at random moments
    #[arg(long, value_name = "COMMAND", value_parser = values::command, help_heading = "Properties")]
    invariant: Vec<String>,
    /// A shell command that must succeed on each quorate node after the last step, before any repair
    #[arg(long, value_name = "COMMAND", value_parser = values::command, help_heading = "Properties")]
    progress: Vec<String>,
    /// A shell command that must succeed once all nodes are up and the network has healed
    #[arg(long, value_name = "COMMAND", value_parser = values::command, help_heading = "Properties")]
    eventually: Vec<String>,
    /// For how much virtual time --progress and --eventually are each retried [default: 60s]
    #[arg(long, value_name = "TIME", value_parser = values::timeout, help_heading = "Properties", hide_short_help = true)]
    within: Option<Duration>,
    /// Run --invariant and --eventually on every node that has power
    #[arg(long, help_heading = "Properties", hide_short_help = true)]
    all_nodes: bool,
}

impl PropertyArguments {
    /// Adds them to those of a scenario.
    pub(crate) fn add_to(&self, properties: &mut Properties) -> Result<(), String> {
        if self.all_nodes && self.invariant.is_empty() && self.eventually.is_empty() {
            return Err("--all-nodes: requires --invariant or --eventually".to_owned());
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
        properties
            .invariants
            .extend(self.invariant.iter().map(property));
        properties
            .progress
            .extend(self.progress.iter().map(property));
        properties
            .eventually
            .extend(self.eventually.iter().map(property));
        if self.within.is_some() && !properties.follow_repairs() {
            return Err("--within: requires --eventually or --progress, or one of these keys in the scenario".to_owned());
        }
        properties.within = self.within.unwrap_or(properties.within);
        Ok(())
    }
}
