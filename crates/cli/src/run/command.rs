//! `check` in scenarios: runs a shell command that examines what programs have done.

use std::fs::File;
use std::io::{self, Read as _, Seek as _};
use std::path::Path;
use std::process::{Child, Stdio};

use quorate_sim::scenario::CommandResult;

use super::exit_status::code;
use super::program_output::MAX_REPORTED;
use crate::{environment, launch};

#[derive(Debug)]
pub(super) struct RunningCommand {
    child: Child,
    output: File,
}

impl RunningCommand {
    /// Runs a shell command on the node of this directory.
    pub(super) fn start(run_dir: &Path, command: &str) -> Result<Self, super::Failure> {
        let variables = environment::of_program(run_dir)?;
        let words = ["sh", "-c", command].map(Into::into);
        let output = tempfile(run_dir)?;
        let child = launch::command(None, &variables, &words)
            .stdin(Stdio::null())
            .stdout(output.try_clone()?)
            .stderr(output.try_clone()?)
            .spawn()?;
        Ok(Self { child, output })
    }

    pub(super) fn process(&self) -> u32 {
        self.child.id()
    }

    /// Its result, once it has ended.
    pub(super) fn result(&mut self) -> io::Result<Option<CommandResult>> {
        let Some(status) = self.child.try_wait()? else {
            return Ok(None);
        };
        let mut output = Vec::new();
        self.output.rewind()?;
        (&self.output)
            .take(MAX_REPORTED as u64)
            .read_to_end(&mut output)?;
        Ok(Some(CommandResult {
            status: code(status),
            output: String::from_utf8_lossy(&output).into_owned(),
        }))
    }
}

impl Drop for RunningCommand {
    fn drop(&mut self) {
        launch::kill_program(&mut self.child);
    }
}

/// A file without a name.
fn tempfile(run_dir: &Path) -> io::Result<File> {
    let path = run_dir.join("check-output");
    let options = File::options()
        .read(true)
        .write(true)
        .create_new(true)
        .open(&path);
    std::fs::remove_file(&path)?;
    options
}
