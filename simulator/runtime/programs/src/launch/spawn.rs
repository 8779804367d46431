//! Starts the program of `quorate launch` as a child process: finds its executable, completes its
//! environment, and sets its signal mask.

use std::ffi::{CString, OsStr, OsString};
use std::io;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::Path;

use nix::errno::Errno;
use nix::spawn::{PosixSpawnAttr, PosixSpawnFileActions, PosixSpawnFlags, posix_spawn};
use nix::sys::signal::{SigSet, Signal};
use nix::unistd::{Pid, setsid};
use quorate_machines::spawn_gated;

use super::simple_command;
use crate::not_preloaded::NotPreloaded;
use quorate_spawn::environment::{RUN_DIR, find_program};
use quorate_spawn::libraries::{SEARCH_PATH, yield_to_run_path};

#[derive(Clone, Copy)]
pub(super) struct Attrs {
    /// The program's signal mask, which leaves out the signals that the launcher blocks for its own
    /// use.
    pub(super) mask: SigSet,
    /// Whether the launcher calls setsid(2) between forking and executing its program. The program
    /// stays in the old process group, and the launcher survives a SIGKILL to that group. The
    /// launcher must leave before the program can start a daemon. A mere new group would not do:
    /// that could change whether the old group is orphaned, and so cause a SIGHUP.
    pub(super) leaves_group: bool,
}

/// A program's environment variables, each as NAME=VALUE.
struct Environment(Vec<OsString>);

impl Environment {
    fn inherited() -> Self {
        let variables = std::env::vars_os().map(|(name, value)| assignment(name, value));
        Self(variables.collect())
    }

    /// Adds variables, each as NAME=VALUE, in place of any that have the same names.
    fn with(mut self, variables: &[OsString]) -> Self {
        fn name(variable: &OsString) -> Option<&[u8]> {
            variable.as_bytes().split(|&byte| byte == b'=').next()
        }
        let replaced: Vec<_> = variables.iter().map(name).collect();
        self.0.retain(|old| !replaced.contains(&name(old)));
        self.0.extend_from_slice(variables);
        self
    }

    fn get(&self, name: &str) -> Option<&OsStr> {
        let mut entries = self.0.iter().map(|entry| entry.as_bytes());
        let value =
            entries.find_map(|entry| entry.strip_prefix(name.as_bytes())?.strip_prefix(b"="));
        value.map(OsStr::from_bytes)
    }
}

/// Joins the name and the value of an environment variable to NAME=VALUE.
fn assignment(name: impl AsRef<OsStr>, value: impl AsRef<OsStr>) -> OsString {
    [name.as_ref(), value.as_ref()].join(OsStr::new("="))
}

/// Starts a program with these additional environment variables.
pub(super) fn program(words: &[OsString], variables: &[OsString], attrs: Attrs) -> io::Result<Pid> {
    spawn(words, Environment::inherited().with(variables), attrs)
}

/// Starts a program like [`program`], but runs `sh -c COMMAND` without the shell if the command is
/// simple. If that fails, the shell runs after all, and prints the reason.
pub(super) fn command(words: &[OsString], variables: &[OsString], attrs: Attrs) -> io::Result<Pid> {
    match spawn_without_shell(words, variables, attrs) {
        Some(process) => Ok(process),
        None => program(words, variables, attrs),
    }
}

/// Starts the COMMAND of `sh -c COMMAND` directly. Returns `None` if `words` has another form, if
/// the command needs a shell, or if it cannot be started.
fn spawn_without_shell(words: &[OsString], variables: &[OsString], attrs: Attrs) -> Option<Pid> {
    let command = match words {
        [shell, option, command] if shell == "sh" && option == "-c" => command.to_str()?,
        _ => return None,
    };
    let mut environment = Environment::inherited().with(variables);
    let command_words = simple_command::words(command, |name| environment.get(name))?;
    // Correct a stale `PWD`, as a shell would.
    let here = std::env::current_dir().ok()?;
    let pwd = environment.get("PWD").map(Path::new);
    let is_here = |path: &Path| path.canonicalize().is_ok_and(|path| path == here);
    if !pwd.is_some_and(|path| path.is_absolute() && is_here(path)) {
        environment = environment.with(&[assignment("PWD", here)]);
    }
    spawn(&command_words, environment, attrs).ok()
}

/// Finds the executable for `words[0]` in the environment's `PATH`, and starts it.
fn spawn(words: &[OsString], mut environment: Environment, attrs: Attrs) -> io::Result<Pid> {
    let path = environment.get("PATH");
    let program = find_program(&words[0], path.unwrap_or(OsStr::new("/usr/bin:/bin")))?;
    // `LD_LIBRARY_PATH` overrides a program's run path, so remove the stand-ins for libraries that
    // the program brings along.
    let search_path = environment.get(SEARCH_PATH).unwrap_or_default();
    if let Some(reduced_path) = yield_to_run_path(&program, search_path) {
        environment = environment.with(&[assignment(SEARCH_PATH, reduced_path)]);
    }
    // Leave a warning for the user if the preload library cannot be loaded into the program.
    let run_dir = environment.get(RUN_DIR);
    if let Some(cluster) = run_dir.and_then(|dir| Path::new(dir).parent()) {
        // Ignore an unreadable program here, because starting it reports the error.
        let _ = NotPreloaded::from_now(cluster).add_if_affected(&program);
    }
    let mut arguments = to_c_strings(words)?;
    let variables = to_c_strings(&environment.0)?;
    // The child waits before it executes the program, until the launcher has left the process
    // group.
    if attrs.leaves_group {
        let program = to_c_string(program.into())?;
        let leave_group = || _ = setsid();
        return spawn_gated(&program, &arguments, &variables, &attrs.mask, leave_group);
    }

    let mut attributes = PosixSpawnAttr::init()?;
    attributes.set_flags(
        PosixSpawnFlags::POSIX_SPAWN_SETSIGMASK | PosixSpawnFlags::POSIX_SPAWN_SETSIGDEF,
    )?;
    attributes.set_sigmask(&attrs.mask)?;
    // Restore the default action of SIGPIPE, which Rust's runtime ignores.
    attributes.set_sigdefault(&SigSet::from(Signal::SIGPIPE))?;
    let actions = PosixSpawnFileActions::init()?;
    let execute = |path: &Path, arguments: &[CString]| {
        posix_spawn(path, &actions, &attributes, arguments, &variables)
    };
    match execute(&program, &arguments) {
        // Run a script that has no `#!` line with the shell, as execvp(3) does.
        Err(Errno::ENOEXEC) => {
            arguments[0] = to_c_string(program.into())?;
            arguments.insert(0, c"/bin/sh".to_owned());
            Ok(execute(Path::new("/bin/sh"), &arguments)?)
        }
        result => Ok(result?),
    }
}

fn to_c_string(text: OsString) -> io::Result<CString> {
    CString::new(text.into_vec()).map_err(io::Error::from)
}

fn to_c_strings(texts: &[OsString]) -> io::Result<Vec<CString>> {
    texts.iter().cloned().map(to_c_string).collect()
}
