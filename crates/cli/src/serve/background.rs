//! Moves the server of `quorate serve --detach` into a background process.
//!
//! The command must return only when the cluster is ready, and must still show an error of the
//! start. So it executes itself again with the hidden option `--detached`, and reads that server's
//! standard output and standard error through pipes. The server prints its introduction and closes
//! both pipes when it is ready. If the pipes close without an introduction, the server has failed.

use std::io::Read as _;
use std::process::{Command, Stdio};

use anyhow::bail;
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, dup2_stderr, dup2_stdin, dup2_stdout, getppid};

use crate::exit::Exit;

/// Starts the server in the background, and returns when its cluster is ready or has failed to
/// start. The server then has none of the standard streams of this command's caller open, and is
/// not that caller's child. `owner` is the process of `--owner`, with whose exit the cluster stops.
pub(super) fn start(owner: Option<i32>) -> anyhow::Result<Exit> {
    let words = std::env::args_os().skip(1).map(|word| match word.to_str() {
        Some("--detach") => "--detached".into(),
        _ => word,
    });
    let mut child = Command::new("/proc/self/exe")
        .args(words)
        .stdin(Stdio::inherit())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;
    let (mut output, mut errors) = (Vec::new(), Vec::new());
    if let Some(mut stdout) = child.stdout.take() {
        stdout.read_to_end(&mut output)?;
    }
    if let Some(mut stderr) = child.stderr.take() {
        stderr.read_to_end(&mut errors)?;
    }
    crate::output::eprint(String::from_utf8_lossy(&errors));
    // A server that has printed no introduction has failed, so pass its exit status on.
    if output.is_empty() {
        let status = child.wait()?;
        let code = status.code().and_then(|code| u8::try_from(code).ok());
        return Ok(code.map_or(Exit::Internal, Exit::Program));
    }
    // The server already watches the owner's process id. If the owner is still this process's
    // parent, that id cannot have been reused, so the server watches the right process.
    if owner.is_some_and(|owner| getppid().as_raw() != owner) {
        kill(Pid::from_raw(child.id() as i32), Signal::SIGTERM)?;
        child.wait()?;
        bail!("--owner: is not the parent of this process");
    }
    // Standard output may be closed.
    let _ = crate::output::print(String::from_utf8_lossy(&output));
    Ok(Exit::Success)
}

/// Redirects the server's standard streams to `/dev/null`, which tells `start` that the cluster is
/// ready.
pub(super) fn close_standard_streams() -> std::io::Result<()> {
    let null = std::fs::OpenOptions::new()
        .read(true)
        .write(true)
        .open("/dev/null")?;
    dup2_stdin(&null)?;
    dup2_stdout(&null)?;
    dup2_stderr(&null)?;
    Ok(())
}
