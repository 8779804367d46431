//! Generates histories, and shrinks those that fail.
//!
//! A [`Generator`] adds random steps to a [`BaseScenario`]. A seed always gives the same steps, and
//! each step is possible in the state that the earlier steps leave. [`shrink`] removes and
//! simplifies steps for as long as the history still fails.
//!
//! With a seeded schedule, most histories consist of episodes: a few failures, followed by their
//! repairs. Each remaining history draws its own timing and a few kinds of steps (swarm testing;
//! Groce and others, 2012). With all kinds mixed, one failure often repairs the damage of another
//! before the damage shows.
//!
//! | module | job |
//! |---|---|
//! | `base`, `history`, `stored` | parse the user's scenario, and write and load histories |
//! | `generator`, `fresh`, `episodes` | build a history from a seed |
//! | `kind`, `random_steps`, `administration`, `faults` | draw what a step does |
//! | `timing` | draws when a step runs |
//! | `state`, `votes` | predict which steps are possible |
//! | `planner`, `derive` | choose the next history, or derive it from a run that has passed |
//! | `shrink` | proposes shorter and simpler histories |
//! | `retry_variants` | changes the seed and timing of a stored history |
//!
//! ```
//! use quorate_search::histories::{BaseScenario, Generator, StepKind, shrink};
//!
//! # fn main() -> Result<(), quorate_scenario::ScenarioError> {
//! let text = "[cluster]\nnodes = 3\n";
//! let base = BaseScenario::parse("base.toml", text, &|_| Err("no".to_owned()))?;
//! let generator = Generator::new(base, &StepKind::ALL, 8);
//! // Imitate a program that fails whenever the network is partitioned.
//! let fails = |toml: &str| toml.contains("partition");
//! let found = (0..).map(|seed| generator.history(seed)).find(|h| fails(&h.to_toml()));
//! let shortest = shrink(&found.expect("there is one"), usize::MAX, &mut |all| {
//!     all.iter().position(|h| fails(&h.to_toml()))
//! });
//! assert_eq!(shortest.len(), 1);
//! # Ok(())
//! # }
//! ```

mod administration;
mod base;
mod derive;
mod episodes;
mod faults;
mod fresh;
mod generator;
mod history;
mod kind;
mod outage;
mod planner;
mod random_steps;
mod retry_variants;
mod shrink;
mod state;
mod stored;
mod timing;
mod votes;

pub use base::BaseScenario;
pub(crate) use base::{ADDED_NODE, RunSettings};
pub use generator::Generator;
pub use history::History;
pub use kind::StepKind;
pub use planner::{Novelty, Planned, Planner};
pub(crate) use retry_variants::Stalls;
pub use shrink::{FirstFailing, shrink, shrink_losses, without_triggers};
