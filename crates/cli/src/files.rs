//! The files of options, where `-` is standard input or output.

use std::fs::{File, OpenOptions};
use std::io::{self, Write as _};
use std::os::fd::AsFd as _;
use std::path::Path;

use quorate_sim::{LogLine, LogReader, input};

use crate::output;

/// The most that a recording may have for a replay, which looks ahead and so keeps all of it.
const REPLAY_LINES: usize = 200_000;
const REPLAY_SIZE: u64 = 32 << 20;

/// Reads a log or a recording, and warns if it is cut off. `each` gets every line and the bytes up to its end.
pub(crate) fn read_log(
    path: &Path,
    mut each: impl FnMut(LogLine, u64) -> Result<(), String>,
) -> Result<(), String> {
    let name = path.display().to_string();
    let file = input::stream(path).map_err(|error| format!("{name}: {error}"))?;
    let mut reader = LogReader::new(&name, file);
    while let Some(line) = reader.next() {
        let line = line.map_err(|error| error.to_string())?;
        let number = line.number;
        each(line, reader.size()).map_err(|reason| format!("{name}:{number}: {reason}"))?;
    }
    reader.warning().iter().for_each(output::warn);
    Ok(())
}

/// Reads a whole recording for a replay.
pub(crate) fn read_recording(path: &Path) -> Result<Vec<LogLine>, String> {
    let mut lines = Vec::new();
    read_log(path, |line, size| {
        if lines.len() == REPLAY_LINES || size > REPLAY_SIZE {
            return Err(format!(
                "the recording exceeds the limit of {REPLAY_LINES} lines or {} MiB for a replay; \
                 replay the lines before this one",
                REPLAY_SIZE >> 20
            ));
        }
        lines.push(line);
        Ok(())
    })?;
    Ok(lines)
}

/// Opens a file for writing. Unless it may `replace` one, it refuses a regular file that exists.
pub(crate) fn create(path: &Path, replace: bool) -> io::Result<File> {
    if input::is_standard(path) {
        return Ok(io::stdout().as_fd().try_clone_to_owned()?.into());
    }
    match replace || path.metadata().is_ok_and(|meta| !meta.is_file()) {
        true => File::create(path),
        false => OpenOptions::new().write(true).create_new(true).open(path),
    }
}

/// Writes a whole file.
pub(crate) fn write(path: &Path, text: &str) -> Result<(), String> {
    let written = create(path, true).and_then(|mut file| file.write_all(text.as_bytes()));
    written.map_err(|error| format!("{}: {error}", path.display()))
}
