//! Reads the scenarios from which the `TestCluster` of `quorate-control` starts a simulated
//! cluster.
//!
//! This crate only re-exports the two stable types. The simulator itself is in the directory
//! `simulator` of Quorate's repository.
#![forbid(unsafe_code)]
#![deny(missing_docs)]

/// Scenarios: TOML files that describe a simulated cluster and what happens to it. The manual page
/// quorate-scenario(5) lists their keys. `Scenario::parse` and `Scenario::load` are stable.
pub mod scenario {
    pub use quorate_scenario::{Scenario, ScenarioError};
}
