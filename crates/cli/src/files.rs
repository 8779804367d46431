//! The files of options, where `-` is standard input or output.

use std::fs::{File, OpenOptions};
use std::io::{self, Write as _};
use std::os::fd::AsFd as _;
use std::path::Path;

use quorate_sim::{LogLine, input, read_log_from};

use crate::output;

/// Reads a log or a recording, and warns if it is cut off.
pub(crate) fn read_log(path: &Path) -> Result<Vec<LogLine>, String> {
    let name = path.display().to_string();
    let file = input::stream(path).map_err(|error| format!("{name}: {error}"))?;
    let (lines, warning) = read_log_from(&name, file).map_err(|error| error.to_string())?;
    warning.iter().for_each(output::warn);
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
