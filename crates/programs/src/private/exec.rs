//! `quorate exec` on a private node.

use std::path::Path;
use std::process::Command;
use std::{fs, io};

use nix::sys::signal::{Signal, kill};
use nix::sys::signalfd::SignalFd;
use nix::unistd::Pid;
use quorate_real::Entrance;

use super::ADDRESS;
use crate::{launch, signals};

/// Whether the node of this directory has private paths.
pub fn is_private(run_dir: &Path) -> bool {
    run_dir.join(ADDRESS).exists()
}

/// The namespaces that a program of this node has to enter, if there are any.
pub fn entrance(run_dir: &Path) -> Result<Option<Entrance>, String> {
    match fs::read_to_string(run_dir.join(ADDRESS)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error.to_string()),
        Ok(address) if address.is_empty() => Err("it has private paths, and no power".to_owned()),
        Ok(address) => Entrance::open(&address).map_err(|error| error.to_string()),
    }
}

/// Runs a `quorate launch` in the namespaces to its end, and forwards signals to it.
pub fn run_inside(entrance: &Entrance, command: Command) -> io::Result<std::process::ExitStatus> {
    let signals = launch::supervised();
    signals.thread_block()?;
    let signals = SignalFd::new(&signals)?;
    let mut child = entrance.spawn(command)?;
    loop {
        if let Some(status) = child.try_wait()? {
            return Ok(status);
        }
        let info = signals.read_signal()?;
        let info = info.filter(|info| info.ssi_code != signals::FROM_TERMINAL);
        match info.and_then(|info| Signal::try_from(info.ssi_signo as i32).ok()) {
            Some(Signal::SIGCHLD) | None => {}
            Some(signal) => kill(Pid::from_raw(child.id() as i32), signal)?,
        }
    }
}
