//! Generates random histories of a cluster and shrinks those that fail.
//!
//! A [`Generator`] adds random steps to a [`BaseScenario`], reproducibly for each seed, and only
//! steps that are possible in the current state of the nodes. [`shrink`] reduces a failing history
//! to the simplest one that still fails.
//!
//! If the scenario is seeded, most histories are episodes. Each of the others draws its own few kinds of steps and of timing (swarm testing; Groce and
//! others, 2012): where everything happens, one failure repairs the damage of another before it shows.
//!
//! ```
//! use quorate_search::histories::{BaseScenario, Generator, StepKind, shrink};
//!
//! # fn main() -> Result<(), quorate_scenario::ScenarioError> {
//! let base = BaseScenario::parse("base.toml", "[cluster]\nnodes = 3\n", &|_| Err("no".to_owned()))?;
//! let generator = Generator::new(base, &StepKind::ALL, 8);
//! // Stands for a program with a defect.
//! let fails = |toml: &str| toml.contains("partition");
//! let found = (0..).map(|seed| generator.history(seed)).find(|h| fails(&h.to_toml()));
//! let shortest = shrink(&found.expect("there is one"), usize::MAX, &mut |all| all.iter().position(|h| fails(&h.to_toml())));
//! assert_eq!(shortest.len(), 1);
//! # Ok(())
//! # }
//! ```

mod administration;
mod base;
mod derive;
mod episodes;
mod explorer;
mod faults;
mod generate;
mod history;
mod kind;
mod random_steps;
mod shrink;
mod simplify;
mod state;
mod stored;
mod timing;
mod variants;
mod votes;

pub(crate) use base::{ADDED_NODE, RunSettings};
pub use base::{BaseScenario, HistoryCheck};
pub use explorer::{Explorer, Novelty, Planned};
pub use generate::Generator;
pub use history::History;
pub use kind::StepKind;
pub use shrink::{FirstFailing, shrink, shrink_losses, without_triggers};
pub(crate) use variants::Stalls;
