//! The arguments that say what programs must achieve.

use std::time::Duration;

use quorate_scenario::{Properties, Property};

use crate::values;

#[derive(Debug, clap::Args)]
pub(crate) struct PropertyArguments {
    /// A shell command that must exit with 0 after every step, and at moments that the seed chooses
    #[arg(long, value_name = "COMMAND", value_parser = values::command)]
    invariant: Vec<String>,
    /// A shell command that must come to exit with 0 after the last step, with all nodes up and the network healed
    #[arg(long, value_name = "COMMAND", value_parser = values::command)]
    eventually: Vec<String>,
    /// The virtual time that --eventually may take [default: 60s]
    #[arg(long, value_name = "TIME", value_parser = values::timeout)]
    within: Option<Duration>,
}

impl PropertyArguments {
    /// Adds them to those of a scenario.
    pub(crate) fn add_to(&self, properties: &mut Properties) -> Result<(), String> {
        let property = |command: &String| Property {
            command: command.clone(),
            place: None,
        };
        properties
            .invariants
            .extend(self.invariant.iter().map(property));
        properties
            .eventually
            .extend(self.eventually.iter().map(property));
        if self.within.is_some() && properties.eventually.is_empty() {
            return Err(
                "--within: requires --eventually, or eventually in the scenario".to_owned(),
            );
        }
        properties.within = self.within.unwrap_or(properties.within);
        Ok(())
    }
}
