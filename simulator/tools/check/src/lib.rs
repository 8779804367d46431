//! Computes the result of `quorate check`. The command only reads its arguments and prints the [`Assessment`].
//!
//! Internal to Quorate: any release may change its interface.
//!
//! `quorate-conf` judges the file itself. This crate adds everything that requires a simulated cluster: `failures` simulates
//! them, `table` and `advice` put them into words, and `edit` plans the way from a running file to the new one.
#![forbid(unsafe_code)]

mod advice;
mod assessment;
mod down;
mod edit;
mod failures;
mod scenarios;
mod table;

pub use edit::{EditVerdict, Procedure, ReloadEffect};
pub use scenarios::write_scenarios;
pub use table::{Effect, Sign, Statement, seconds};
pub use assessment::{Assessment, COROSYNC, CheckError, Question, SourceFile};
