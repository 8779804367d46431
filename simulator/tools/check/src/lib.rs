//! Computes the result of `quorate check`. The command itself only reads its arguments into a
//! [`Question`], and prints the [`Assessment`].
//!
//! `quorate-conf` judges the corosync.conf itself. This crate adds everything that requires a
//! simulated cluster:
//!
//! | module | job |
//! |---|---|
//! | `failures` | simulates network splits, and failures of nodes, links and the quorum device |
//! | `table` | puts the results into words: the table of failures, and the summary above it |
//! | `advice` | derives advice from the results |
//! | `split_brain` | finds the settings that let two sides have quorum, each with a history that shows it |
//! | `down` | interprets `--down`, which names what has failed already |
//! | `edit` | plans the steps from the running file to the new file, for `--from` |
//! | `scenarios` | writes the table's rows and the planned steps as scenarios, for `--scenarios` |
//!
//! Internal to Quorate: any release may change its interface.
#![forbid(unsafe_code)]

mod advice;
mod assessment;
mod down;
mod edit;
mod failures;
mod question;
mod scenarios;
mod split_brain;
mod table;

pub use assessment::{Assessment, COROSYNC, CheckError};
pub use edit::{EditVerdict, Procedure, ReloadEffect};
pub use question::{Question, SourceFile};
pub use scenarios::write_scenarios;
pub use table::{Effect, Sign, Statement, seconds};
