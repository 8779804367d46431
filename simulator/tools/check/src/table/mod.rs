//! Puts simulated failures into words: the rows of the table, and the statements above it.

mod outcome;
mod rows;
mod decision_tree;
mod summary;

pub(crate) use outcome::name;
pub use outcome::{Effect, seconds};
pub(crate) use rows::{Row, rows};
pub(crate) use summary::summary;
pub use summary::{Sign, Statement};
