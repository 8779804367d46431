//! Turns `LD_PRELOAD=… QUORATE_SCENARIO=… ./program` into the `quorate run` that it stands for.
//!
//! When the preload library finds `QUORATE_SCENARIO` in a program outside any cluster, the library
//! executes this command in place of the program. The command then executes itself once more, with
//! the arguments of `quorate run`:
//!
//! ```text
//! QUORATE_SCENARIO=a.toml QUORATE_OPTIONS=--stop-at-end ./daemon -f
//! quorate --preloaded /home/me/daemon ./daemon -f
//! quorate run --scenario=a.toml -q --libraries=quorate --stop-at-end -- ./daemon -f
//! ```
//!
//! The last step removes `QUORATE_SCENARIO` and `QUORATE_OPTIONS` from the environment. Otherwise a
//! process that the cluster starts for itself, such as corosync-qdevice, would start another
//! cluster.

use std::env;
use std::ffi::{CStr, OsStr, OsString};
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use anyhow::anyhow;
use quorate_preload_protocol::programs::{
    CONSUMED, LIBRARY, OPTIONS, PRELOADED, SCENARIO, STARTING_SUBCOMMANDS,
};
use quorate_spawn::environment::{find_program, other_preloads};

use crate::exit::CommandError;

/// Executes this command again without `QUORATE_SCENARIO` and `QUORATE_OPTIONS`, as the equivalent
/// `quorate run`, if the preload library has executed it in place of a program. A subcommand that
/// starts programs is also executed again without them if the preload library is loaded, so that
/// its children start no further clusters. In all other cases, does nothing.
pub(crate) fn consume_variables() -> Result<(), CommandError> {
    let scenario = env::var_os(variable(SCENARIO));
    if scenario.is_none() && env::var_os(variable(OPTIONS)).is_none() {
        return Ok(());
    }
    let mut command = Command::new(env::current_exe().map_err(CommandError::internal)?);
    match &Vec::from_iter(env::args_os().skip(1))[..] {
        // The preload library has executed this command in place of a program.
        [first, file, name, arguments @ ..] if first.as_bytes() == PRELOADED.to_bytes() => {
            command
                .arg("run")
                .args(options_of_run(scenario.unwrap_or_default())?);
            command.arg("--").arg(program(file, name)).args(arguments);
            command.env("LD_PRELOAD", other_preloads().join(OsStr::new(" ")));
        }
        // The user has started a subcommand such as `run` while the variables were still exported.
        all @ [first, ..]
            if is_preloaded() && STARTING_SUBCOMMANDS.iter().any(|verb| first == verb) =>
        {
            command.args(all);
        }
        _ => return Ok(()),
    }
    command.env_remove(variable(SCENARIO));
    command.env_remove(variable(OPTIONS));
    // Tell the preload library that the variables were removed on purpose, or it would restore
    // them.
    command.env(variable(CONSUMED), "1");
    Err(CommandError::internal(command.exec()))
}

fn variable(name: &CStr) -> &OsStr {
    OsStr::from_bytes(name.to_bytes())
}

fn is_preloaded() -> bool {
    env::var_os("LD_PRELOAD").is_some_and(|list| list.to_string_lossy().contains(LIBRARY))
}

/// Returns the options of the `quorate run` that the variables stand for: `--scenario`, the
/// defaults `-q` and `--libraries=quorate`, and the words of `QUORATE_OPTIONS`.
fn options_of_run(scenario: OsString) -> Result<Vec<OsString>, CommandError> {
    if scenario.is_empty() {
        return Err(CommandError::usage(anyhow!(
            "QUORATE_SCENARIO is empty; set it to a scenario file, or unset it"
        )));
    }
    let text = env::var_os(variable(OPTIONS)).unwrap_or_default();
    let given = shlex::bytes::split(text.as_bytes());
    let given = given.ok_or_else(|| {
        CommandError::usage(anyhow!("QUORATE_OPTIONS has an unclosed quote; close it"))
    })?;
    // Tests whether the user has given an option, as `NAME` or `NAME=VALUE`, before any `--`.
    let has = |name: &str| {
        let mut options = given.iter().take_while(|word| *word != b"--");
        options.any(|word| word.split(|byte| *byte == b'=').next() == Some(name.as_bytes()))
    };
    if given.iter().any(|word| word == b"--") && !has("--on") {
        return Err(CommandError::usage(anyhow!(
            "QUORATE_OPTIONS contains '--', which would replace your program; give only options of 'quorate run'"
        )));
    }
    let mut options = vec![["--scenario=".into(), scenario].join(OsStr::new(""))];
    if !has("-q") && !has("--quiet") {
        options.push("-q".into());
    }
    if !has("--libraries") {
        options.push("--libraries=quorate".into());
    }
    options.extend(given.into_iter().map(OsString::from_vec));
    Ok(options)
}

/// Chooses the name by which `quorate run` executes the user's program. Returns `name`, the
/// program's original `argv[0]`, if looking that up in `PATH` finds the executable `file`.
/// Otherwise returns `file`.
fn program<'a>(file: &'a OsStr, name: &'a OsStr) -> &'a OsStr {
    let found = find_program(name, &env::var_os("PATH").unwrap_or("/bin:/usr/bin".into()));
    match found.and_then(std::fs::canonicalize) {
        Ok(found) if found == file => name,
        _ => file,
    }
}
