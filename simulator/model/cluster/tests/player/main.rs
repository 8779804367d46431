//! Tests the scenario player's decisions on a simulated cluster, without any process.

mod conditions;
mod expectations;
mod overlaps;
mod triggers;

use quorate_scenario::{Check, Scenario, ScenarioError};

fn parse(text: &str) -> Result<Scenario, ScenarioError> {
    Scenario::parse("s.toml", text, &|name| Err(name.to_owned()))
}

/// Parses a scenario of three nodes with these further keys.
fn on_three_nodes(keys: &str) -> Scenario {
    parse(&format!("cluster.nodes = 3\n{keys}")).unwrap()
}

fn failures(checks: &[Check]) -> Vec<&str> {
    checks
        .iter()
        .filter_map(|check| check.failure.as_deref())
        .collect()
}
