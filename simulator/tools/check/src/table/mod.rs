//! Puts simulated failures into words: the rows of the table, and the summary above the table.
//!
//! `quorate check` simulates hundreds of *cases*, each a combination of failures with the nodes
//! that stay quorate. A reader needs a few lines instead, such as "any 1 node" or "a split 2 | 2
//! stops the whole cluster".
//!
//! * `outcome` classifies a single case, and words its result without node ids, so that similar
//!   cases get the same words.
//! * `rows` groups the cases with the same kind of failure and the same result into rows.
//! * `decision_tree` finds a rule such as "including pve1" where cases of one kind have different
//!   results.
//! * `summary` writes the sentences that say what the cluster survives.

mod decision_tree;
mod outcome;
mod rows;
mod summary;

pub(crate) use outcome::name;
pub use outcome::{Effect, seconds};
pub(crate) use rows::{Row, rows};
pub(crate) use summary::summary;
pub use summary::{Sign, Statement};
