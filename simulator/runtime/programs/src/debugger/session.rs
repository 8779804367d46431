//! Runs the debugger's process. One debugger lasts through all restarts of the program, and so
//! keeps its breakpoints.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{fs, io};

use quorate_machines::Child;
use quorate_schedule::POLL;
use quorate_schedule::process::send;
use rustix::process::Signal;

use crate::launch::{self, Options};

/// The text in the command of `--debugger` that is replaced by the id of the process to debug.
const PLACEHOLDER: &str = "{}";

/// The time that the debugger gets from SIGTERM to SIGKILL.
const QUIT_TIMEOUT: Duration = Duration::from_secs(2);

/// A running debugger. Dropping this value ends the debugger.
#[derive(Debug)]
pub(super) struct Session {
    child: Child,
    /// The file from which gdb reads its next command after the debugged process has ended. It is
    /// `None` if the debugger is not gdb.
    next: Option<PathBuf>,
}

impl Session {
    /// Starts a debugger that attaches to a process. The scripts for gdb are written to
    /// `directory`.
    pub(super) fn start(command: &[String], process: u32, directory: &Path) -> io::Result<Self> {
        let id = process.to_string();
        let mut words = Vec::from_iter(
            command
                .iter()
                .map(|word| OsString::from(word.replace(PLACEHOLDER, &id))),
        );
        let name = command[0].rsplit('/').next().unwrap_or_default();
        let is_gdb = name.split('-').any(|part| part == "gdb" || part == "cgdb");
        let next = is_gdb.then(|| directory.join("next.gdb"));
        if let Some(next) = &next {
            let script = directory.join("commands.gdb");
            fs::write(
                &script,
                include_str!("commands.gdb").replace("@NEXT@", &next.to_string_lossy()),
            )?;
            words.extend(["-q".into(), "-ix".into(), script.into()]);
        }
        // Without a placeholder, name the process with `-p`, as gdb and lldb expect.
        if !command.iter().any(|word| word.contains(PLACEHOLDER)) {
            words.extend(["-p".into(), id.into()]);
        }
        let variable = next.clone().map(|next| ("QUORATE_DEBUG_NEXT", next.into()));
        let child = launch::command(Options::default(), variable.as_slice(), &words)
            .spawn()?
            .into();
        Ok(Self { child, next })
    }

    pub(super) fn has_ended(&mut self) -> io::Result<bool> {
        Ok(self.child.try_wait()?.is_some())
    }

    /// Writes a command to the file `next`, which gdb executes before the user's next `continue`.
    /// For example, `attach 4711` makes gdb follow a program that has been restarted. Returns
    /// false, and does nothing, if the debugger is not gdb.
    pub(super) fn prepare(&self, command: &str) -> io::Result<bool> {
        let Some(next) = &self.next else {
            return Ok(false);
        };
        // Write the file under another name first, so that gdb never reads half a command.
        let new = next.with_extension("new");
        fs::write(&new, format!("{command}\n"))?;
        fs::rename(new, next).map(|()| true)
    }

    /// Removes the command that `prepare` has written. Call this once gdb has attached.
    pub(super) fn withdraw(&self) {
        self.next
            .iter()
            .for_each(|next| drop(fs::remove_file(next)));
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        // Unlike SIGKILL, SIGTERM lets the debugger restore the terminal and remove its
        // breakpoints.
        if let Ok(false) = self.has_ended() {
            send(&[self.child.id()], Signal::TERM);
        }
        let end = Instant::now() + QUIT_TIMEOUT;
        while matches!(self.has_ended(), Ok(false)) && Instant::now() < end {
            std::thread::sleep(POLL);
        }
        launch::kill_program(&mut self.child);
    }
}
