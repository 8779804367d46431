//! The event log of `run` and `serve`: lines on standard error, JSON in a file.

use std::fs::File;
use std::io::{self, Write};
use std::os::fd::AsFd as _;
use std::path::Path;

use anyhow::Context as _;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use quorate_programs::signals;
use quorate_scenario::log::Record;

use crate::output;

/// Where events are written.
#[derive(Debug, Default)]
pub(crate) struct EventLog {
    pub(crate) quiet: bool,
    file: Option<LogFile>,
}

/// A file, or a pipe whose reader may be slow or absent.
#[derive(Debug)]
struct LogFile {
    name: String,
    file: File,
    is_empty: bool,
}

impl EventLog {
    /// Opens the file. Opening a FIFO blocks until it has a reader, so signals must not be blocked yet.
    pub(crate) fn open(quiet: bool, path: Option<&Path>) -> anyhow::Result<Self> {
        let file = path.map(|path| {
            let name = path.display().to_string();
            let file = crate::files::create(path, true).with_context(|| name.clone())?;
            // The programs share the flags of standard output.
            if !quorate_conf::input::is_standard(path) {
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

    /// Writes events. If the file cannot be written, that is reported once, and the run continues.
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
