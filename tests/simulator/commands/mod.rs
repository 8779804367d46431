//! The command `quorate`: a directory for each subcommand, and `all` for what they share.

mod all;
pub(crate) mod check;
mod completions;
mod ctl;
mod env;
mod export;
mod fence;
mod record;
pub(crate) mod run;
mod search;
pub(crate) mod serve;
mod timeline;
pub(crate) mod watch;
