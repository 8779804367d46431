//! Puts simulated failures into words: the rows of the table, and the summary above the table.
//!
//! `outcome` classifies a single simulated case. `rows` groups the cases into rows, and uses
//! `decision_tree` where cases of one kind have different outcomes. `summary` writes the sentences.

mod decision_tree;
mod outcome;
mod rows;
mod summary;

pub(crate) use outcome::name;
pub use outcome::{Effect, seconds};
pub(crate) use rows::{Row, rows};
pub(crate) use summary::summary;
pub use summary::{Sign, Statement};
