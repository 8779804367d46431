//! Finds and starts the command `quorate`.

use std::ffi::{CStr, OsStr, OsString};
use std::io::{self, Read};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};

use quorate_preload_protocol::programs::COMMAND_PLACES;
use quorate_scenario::search_path::find_in_path;

use crate::error::Error;

const VARIABLE: &str = "QUORATE_COMMAND";

fn command() -> Result<PathBuf, Error> {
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
        .or_else(|| find_in_path("quorate"))
        .ok_or_else(|| {
            Error::system(format!(
                "the command quorate was not found; set {VARIABLE} to its path"
            ))
        })
}

/// The file that this code was loaded from.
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

/// `quorate serve` before it is ready.
pub(crate) struct StartingServer {
    program: PathBuf,
    directory: PathBuf,
    child: Child,
    /// Readable when the cluster is ready, closed when the command fails.
    stdout: ChildStdout,
}

impl StartingServer {
    /// Starts the server of the cluster in `directory`.
    pub(crate) fn spawn(arguments: &[OsString], directory: PathBuf) -> Result<Self, Error> {
        let program = command()?;
        let mut command = Command::new(&program);
        command
            .args(["serve", "--detach", "--owner"])
            .arg(std::process::id().to_string())
            .args(arguments)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        // SAFETY: what runs in the child are system calls, which allocate and lock nothing.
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

    /// Returns the cluster's directory, or the command's error message. Called when `stdout` is readable.
    pub(crate) fn finish(&mut self) -> Result<PathBuf, Error> {
        let program = self.program.display();
        let failed = |error: io::Error| Error::system(format!("{program}: {error}"));
        let (mut output, mut errors) = (Vec::new(), String::new());
        let stdout = self.stdout.read_to_end(&mut output);
        let stderr = self.child.stderr.take();
        let stderr = stderr.map(|mut pipe| pipe.read_to_string(&mut errors));
        // Fails if the program ignores SIGCHLD or has waited for all children.
        let _ = self.child.wait();
        stdout.map_err(failed)?;
        stderr.transpose().map_err(failed)?;
        if !output.is_empty() {
            return Ok(self.directory.clone());
        }
        // The usage would show options that the caller did not use.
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

/// Unblocks signals, which are blocked here, and closes the program's descriptors, because an inherited
/// pipe would stay open as long as the cluster.
fn prepare_child() -> io::Result<()> {
    // SAFETY: sigset_t is plain data, which sigemptyset initializes.
    unsafe {
        let mut none = std::mem::zeroed();
        libc::sigemptyset(&mut none);
        libc::sigprocmask(libc::SIG_SETMASK, &none, std::ptr::null_mut());
    }
    let first: libc::c_uint = 3;
    // SAFETY: the call takes no pointers. Fails on Linux before 5.9.
    unsafe {
        libc::syscall(
            libc::SYS_close_range,
            first,
            libc::c_uint::MAX,
            CLOSE_ON_EXEC,
        )
    };
    Ok(())
}

/// `CLOSE_RANGE_CLOEXEC`
const CLOSE_ON_EXEC: libc::c_uint = 4;
