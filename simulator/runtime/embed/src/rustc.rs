//! Reads the command line of the rustc that expands the macro.

use std::path::PathBuf;
use std::process::Command;

/// The values of all arguments `NAME=VALUE` and `-CNAME=VALUE`.
fn values_of(name: &str) -> impl Iterator<Item = String> {
    std::env::args_os().filter_map(move |argument| {
        let (key, value) = argument.to_str()?.split_once('=')?;
        (key.trim_start_matches("-C") == name).then(|| value.to_owned())
    })
}

/// The `rlib` of the dependency with this crate name. `cargo check` builds none.
pub(crate) fn rlib_of(name: &str) -> Option<PathBuf> {
    let rlib = values_of(name).find(|path| path.ends_with(".rlib"));
    rlib.map(PathBuf::from)
}

/// The C compiler with which rustc links for the target, and the user's arguments for it.
pub(crate) fn linker() -> Command {
    let mut command = Command::new(values_of("linker").last().as_deref().unwrap_or("cc"));
    command.args(values_of("link-arg"));
    for arguments in values_of("link-args") {
        command.args(arguments.split_whitespace());
    }
    command
}
