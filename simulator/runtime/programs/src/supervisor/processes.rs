//! Finds and signals the processes of one program, which are the descendants of its
//! [`quorate launch`](crate::launch).

use std::collections::BTreeSet;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use quorate_schedule::process::{
    ancestors_in_run, children, has_signal, is_zombie, signal_descendants, start_order,
};

use crate::launch::{LAUNCH, SELF};

/// Sends a signal to a process, and ignores that the process may already have ended.
pub(super) fn send(process: u32, signal: Signal) {
    let _ = kill(Pid::from_raw(process as i32), signal);
}

pub(super) fn kill_descendants(process: u32) {
    signal_descendants(process, rustix::process::Signal::KILL);
}

pub(super) fn continue_descendants(process: u32) {
    signal_descendants(process, rustix::process::Signal::CONT);
}

/// Returns the processes of a program that get SIGTERM: the topmost processes that have `connected`
/// to corosync, or the children of `launcher` if there are none. These are expected to end their
/// own helpers. So a wrapper script gets its signal only after the daemon that it runs has ended.
pub(super) fn to_terminate(launcher: u32, connected: &BTreeSet<u32>) -> Vec<u32> {
    let started = children(launcher);
    // Search the tree of processes from the top, and stop at the first connected process of each
    // branch.
    let (mut found, mut next) = (Vec::new(), started.clone());
    while let Some(process) = next.pop() {
        if connected.contains(&process) && !is_zombie(process) {
            found.push(first_of_program(process, launcher));
        } else {
            next.extend(children(process));
        }
    }
    let mut found = if found.is_empty() { started } else { found };
    found.sort_unstable_by_key(|id| start_order(*id));
    found.dedup();
    found
}

pub(super) fn ignores_sigterm(process: u32) -> bool {
    has_signal(process, process, "SigIgn", Signal::SIGTERM as u32)
}

/// Returns the topmost ancestor below the launcher that runs the same executable as this process. A
/// daemon may connect to corosync in a child, but expects SIGTERM in its parent.
fn first_of_program(process: u32, launcher: u32) -> u32 {
    let executable = |id: u32| std::fs::read_link(format!("/proc/{id}/exe")).ok();
    let own: Option<PathBuf> = executable(process);
    let ancestors = ancestors_in_run(process).into_iter();
    let ancestors = ancestors.take_while(|&id| id != launcher);
    let same = ancestors.take_while(|&id| own.is_some() && executable(id) == own);
    same.last().unwrap_or(process)
}

/// Returns whether the launcher with this process id has yet to execute its program: it has no
/// child, or a child is still a copy of the launcher.
pub(super) fn is_launching(launcher: u32) -> io::Result<bool> {
    let launch = format!("{SELF}\0{LAUNCH}\0");
    let own = std::fs::metadata(SELF)?;
    let launches = |pid: u32| match std::fs::metadata(format!("/proc/{pid}/exe")) {
        Ok(file) if (file.dev(), file.ino()) == (own.dev(), own.ino()) => {
            let words = std::fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
            // The command line in `/proc` is empty while a process is in execve(2).
            words.is_empty() || words.starts_with(launch.as_bytes())
        }
        Ok(_) => false,
        // A process that is exiting has no executable.
        Err(error) => error.kind() == io::ErrorKind::NotFound,
    };
    let children = children(launcher);
    Ok(children.is_empty() || children.into_iter().any(launches))
}
