//! Reads the command line of the rustc process in which the macro runs.
//!
//! That command line says where cargo has put the dependencies, and which linker the user has
//! chosen.

use std::path::PathBuf;
use std::process::Command;
use std::{env, fs, io};

/// Returns rustc's arguments. Cargo passes a very long command line in a file, as `@PATH`.
fn arguments() -> Vec<String> {
    let mut arguments = Vec::new();
    for argument in env::args_os().filter_map(|it| it.into_string().ok()) {
        match argument.strip_prefix('@').map(fs::read_to_string) {
            Some(Ok(text)) => arguments.extend(text.lines().map(str::to_owned)),
            _ => arguments.push(argument),
        }
    }
    arguments
}

/// Returns the values of all arguments `NAME=VALUE`, `-CNAME=VALUE` and `-ZNAME=VALUE`.
fn values_of(name: &str) -> impl Iterator<Item = String> {
    arguments().into_iter().filter_map(move |argument| {
        let (key, value) = argument.split_once('=')?;
        (key.trim_start_matches("-C").trim_start_matches("-Z") == name).then(|| value.to_owned())
    })
}

/// Returns whether the compiler is producing code. That is false under `cargo check`, rustdoc or an
/// editor, where the libraries need not be embedded.
pub(crate) fn generates_code() -> bool {
    let kinds = Vec::from_iter(values_of("--emit")).join(",");
    if kinds.is_empty() {
        // rustc links by default.
        return env::current_exe().is_ok_and(|program| program.ends_with("rustc"));
    }
    kinds.split(',').any(|kind| kind.starts_with("link"))
}

/// Returns whether the code is compiled with a sanitizer (`-Zsanitizer`).
pub(crate) fn has_sanitizer() -> bool {
    values_of("sanitizer").next().is_some()
}

/// Returns the path of the `rlib` of the dependency with this crate name. The dependency's static
/// and shared libraries have the same path with another extension.
pub(crate) fn rlib_of(name: &str) -> io::Result<PathBuf> {
    let rlib = values_of(name).find(|path| path.ends_with(".rlib"));
    rlib.map(PathBuf::from)
        .ok_or_else(|| io::Error::other(format!("rustc has no argument --extern {name}=FILE.rlib")))
}

/// Returns a command for the C compiler with which rustc links for the target, including the linker
/// arguments that the user has passed to rustc.
pub(crate) fn linker() -> Command {
    let mut command = Command::new(values_of("linker").last().as_deref().unwrap_or("cc"));
    command.args(values_of("link-arg"));
    for arguments in values_of("link-args") {
        command.args(arguments.split_whitespace());
    }
    command
}
