//! Finds the command `quorate`, and starts `quorate serve` as the process of a new cluster.

use std::ffi::{CStr, OsStr, OsString};
use std::io::{self, Read};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};

use quorate_preload_protocol::programs::COMMAND_PLACES;

use crate::error::Error;

/// The environment variable with which a user sets the path of the command `quorate`.
const VARIABLE: &str = "QUORATE_COMMAND";

/// Returns the path of the command `quorate`. Tries `QUORATE_COMMAND` first, then the usual places
/// relative to this library, and then `PATH`.
fn find_command() -> Result<PathBuf, Error> {
    if let Some(given) = std::env::var_os(VARIABLE).filter(|given| !given.is_empty()) {
        return Ok(given.into());
    }
    let own = own_file();
    let directory = own.as_deref().and_then(Path::parent);
    let mut beside = directory
        .into_iter()
        .flat_map(|directory| COMMAND_PLACES.iter().map(|place| directory.join(place)));
    beside
        .find(|path| path.is_file())
        .or_else(|| which::which("quorate").ok())
        .ok_or_else(|| {
            Error::system(format!(
                "the command quorate was not found; set {VARIABLE} to its path"
            ))
        })
}

/// Returns the path of the shared library or executable that contains this code.
fn own_file() -> Option<PathBuf> {
    // SAFETY: Dl_info is plain data; all zeros is a valid value.
    let mut info: libc::Dl_info = unsafe { std::mem::zeroed() };
    let here = own_file as fn() -> Option<PathBuf>;
    // SAFETY: the address is only looked up, and `info` is writable.
    if unsafe { libc::dladdr(here as *const libc::c_void, &mut info) } == 0 {
        return None;
    }
    // SAFETY: dladdr has set a terminated name that lives as long as the library is loaded.
    let name = unsafe { info.dli_fname.as_ref().map(|name| CStr::from_ptr(name)) }?;
    std::fs::canonicalize(OsStr::from_bytes(name.to_bytes())).ok()
}

/// A `quorate serve --detach` process that has not yet reported whether its cluster is ready.
pub(crate) struct StartingServer {
    /// The path of the command `quorate`, for error messages.
    program: PathBuf,
    /// The directory that the cluster will have.
    directory: PathBuf,
    child: Child,
    /// The standard output of `quorate serve`. The command writes to this pipe when the cluster is
    /// ready, and closes it without writing if the start fails.
    stdout: ChildStdout,
}

impl StartingServer {
    /// Spawns `quorate serve`, and does not wait for it. The cluster ends when this process exits.
    pub(crate) fn spawn(arguments: &[OsString], directory: PathBuf) -> Result<Self, Error> {
        let program = find_command()?;
        let mut command = Command::new(&program);
        command
            .args(["serve", "--shared-network", "--detach", "--owner"])
            .arg(std::process::id().to_string())
            .args(arguments)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        // SAFETY: `prepare_child` neither allocates nor locks, so it may run between fork and exec.
        unsafe { command.pre_exec(prepare_child) };
        let failed = |error: io::Error| Error::system(format!("{}: {error}", program.display()));
        let mut child = command.spawn().map_err(failed)?;
        let stdout = child.stdout.take().expect("it is a pipe");
        Ok(Self {
            program,
            directory,
            child,
            stdout,
        })
    }

    /// Collects the command's output and exit status. Returns the cluster's directory, or an error
    /// with the command's message. Call this only when `stdout` is readable, because it blocks
    /// otherwise.
    pub(crate) fn finish(&mut self) -> Result<PathBuf, Error> {
        let program = self.program.display();
        let failed = |error: io::Error| Error::system(format!("{program}: {error}"));
        let (mut output, mut errors) = (Vec::new(), String::new());
        let stdout = self.stdout.read_to_end(&mut output);
        let stderr = self.child.stderr.take();
        let stderr = stderr.map(|mut pipe| pipe.read_to_string(&mut errors));
        // `wait` fails if the test ignores SIGCHLD or has already waited for all its children. So
        // the output, and not the exit status, tells whether the cluster has started.
        let _ = self.child.wait();
        stdout.map_err(failed)?;
        stderr.transpose().map_err(failed)?;
        if !output.is_empty() {
            return Ok(self.directory.clone());
        }
        // Cut off the usage text, which would show options that the caller did not use.
        let error = errors.split("\n\nUsage:").next().unwrap_or_default();
        let error = match error.trim().trim_start_matches("quorate: ") {
            "" => "exited immediately",
            error => error,
        };
        Err(Error::system(format!("{program}: {error}")))
    }
}

impl AsFd for StartingServer {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.stdout.as_fd()
    }
}

/// Prepares a forked child before it executes `quorate serve`. Unblocks all signals, because
/// libquorate blocks them during a call. Marks the test program's descriptors as close-on-exec,
/// because an inherited pipe would stay open as long as the cluster runs.
fn prepare_child() -> io::Result<()> {
    // SAFETY: sigset_t is plain data, which sigemptyset initializes.
    unsafe {
        let mut none = std::mem::zeroed();
        libc::sigemptyset(&mut none);
        libc::sigprocmask(libc::SIG_SETMASK, &none, std::ptr::null_mut());
    }
    // Standard input, output and error stay open.
    let first: libc::c_uint = 3;
    // SAFETY: close_range takes no pointers. Before Linux 5.11 it fails, and changes nothing.
    unsafe {
        libc::syscall(
            libc::SYS_close_range,
            first,
            libc::c_uint::MAX,
            CLOSE_RANGE_CLOEXEC,
        )
    };
    Ok(())
}

/// The flag that makes close_range(2) mark descriptors as close-on-exec, instead of closing them.
const CLOSE_RANGE_CLOEXEC: libc::c_uint = 4;
