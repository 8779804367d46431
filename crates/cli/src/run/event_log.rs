//! Writes the event log of `quorate run` and `quorate serve`: as text on standard error, and as
//! JSON lines in the file of `--log`.
//!
//! That file may be a FIFO whose reader is slow or has stopped. It is therefore written without
//! blocking, and a termination signal ends the wait for the reader.

use std::fs::File;
use std::io::{self, Write};
use std::os::fd::AsFd as _;
use std::path::Path;

use anyhow::Context as _;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use quorate_programs::signals;
use quorate_scenario::log::Record;

use crate::output;

#[derive(Debug, Default)]
pub(crate) struct EventLog {
    /// Whether the events are kept off standard error, as with `--quiet`. The log file still gets
    /// them.
    pub(crate) quiet: bool,
    file: Option<LogFile>,
}

#[derive(Debug)]
struct LogFile {
    name: String,
    file: File,
    /// Whether no event has been written yet. The first line also has the version of the format.
    is_empty: bool,
}

impl EventLog {
    /// Opens the log file, if there is a `path`. Opening a FIFO blocks until it has a reader, so
    /// the caller must not have blocked the termination signals yet.
    pub(crate) fn open(quiet: bool, path: Option<&Path>) -> anyhow::Result<Self> {
        let file = path.map(|path| {
            let name = path.display().to_string();
            let file = crate::files::create(path, true).with_context(|| name.clone())?;
            // Leave standard output blocking, because the programs share its flags.
            if !quorate_conf::input::is_stdio(path) {
                fcntl(&file, FcntlArg::F_SETFL(OFlag::O_NONBLOCK)).with_context(|| name.clone())?;
            }
            anyhow::Ok(LogFile {
                name,
                file,
                is_empty: true,
            })
        });
        let file = file.transpose()?;
        Ok(Self { quiet, file })
    }

    /// Prints the events, and appends them to the log file. If the file cannot be written, reports
    /// and returns that error once, and does without the file afterwards so that the run can
    /// continue.
    pub(crate) fn write(&mut self, records: &[Record]) -> io::Result<()> {
        for record in records.iter().filter(|record| !record.event.is_detail()) {
            if !self.quiet {
                output::eprint(record);
            }
        }
        let Some(log) = &mut self.file else {
            return Ok(());
        };
        let line = |record: &Record| match std::mem::take(&mut log.is_empty) {
            true => record.to_first_json() + "\n",
            false => record.to_json() + "\n",
        };
        let lines: String = records.iter().map(line).collect();
        let Err(error) = log.write(lines.as_bytes()) else {
            return Ok(());
        };
        let error = format!("{}: {error}; the event log is incomplete", log.name);
        output::report(&error);
        self.file = None;
        Err(io::Error::other(error))
    }
}

impl LogFile {
    /// Writes all bytes, and waits whenever the pipe is full.
    fn write(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            match self.file.write(bytes) {
                Ok(written) => bytes = &bytes[written..],
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    signals::wait_writable(self.file.as_fd())?;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}
