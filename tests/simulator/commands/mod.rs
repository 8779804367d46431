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

use std::process::Command;

use quorate_testkit::command::{executable, printed};
use quorate_testkit::source_root;

/// Runs a script with the command in PATH.
fn in_source_tree(script: &str) -> String {
    let mut command = Command::new("bash");
    let script = format!("PATH=$(dirname \"$0\"):$PATH\n{script}");
    command
        .args(["-ec", &script, executable()])
        .current_dir(source_root());
    printed(
        &command
            .env_remove("NO_COLOR")
            .output()
            .expect("bash starts"),
    )
}
