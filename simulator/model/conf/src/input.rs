//! Reads the input files that users name on the command line or in a scenario.
//!
//! Such a file may be standard input, may begin with the byte order mark of UTF-8 or UTF-16, or may
//! be no text at all.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read};
use std::path::Path;

use encoding_rs_io::DecodeReaderBytesBuilder;

/// The size limit in bytes for a scenario, a corosync.conf or a file of hosts, and for one line of
/// a log.
pub const MAX_SIZE: usize = 16 << 20;

/// Returns whether a path is `-`, which stands for standard input or standard output.
#[must_use]
pub fn is_stdio(path: &Path) -> bool {
    path == Path::new("-")
}

/// Returns the directory against which relative paths inside the file at `path` are resolved. For a
/// pipe or standard input, returns the empty path, which means the current directory.
#[must_use]
pub fn directory_of(path: &Path) -> &Path {
    let is_file =
        !is_stdio(path) && !path.starts_with("/dev/fd") && path != Path::new("/dev/stdin");
    match path.parent() {
        Some(directory) if is_file && path.is_file() => directory,
        _ => Path::new(""),
    }
}

/// Opens a file or standard input. Fails if there is a control character at the start of its first line.
fn open(path: &Path) -> io::Result<impl Read + use<>> {
    let mut file: Box<dyn Read> = if is_stdio(path) {
        Box::new(io::stdin())
    } else {
        Box::new(File::open(path)?)
    };
    let mut head = Vec::new();
    file.by_ref().take(16).read_to_end(&mut head)?;
    let mut line = as_utf8(&head).into_iter().take_while(|byte| *byte != b'\n');
    if line.any(|byte| byte.is_ascii_control() && !byte.is_ascii_whitespace()) {
        let reason = "is not text; if it is compressed or in UTF-16, convert it to plain UTF-8";
        return Err(io::Error::other(reason));
    }
    Ok(Cursor::new(head).chain(file))
}

/// Converts what follows a byte order mark to UTF-8, and drops the mark. Other bytes stay as they
/// are, even if they are not valid UTF-8.
fn decode(bytes: impl Read) -> impl Read {
    DecodeReaderBytesBuilder::new()
        .utf8_passthru(true)
        .strip_bom(true)
        .build(bytes)
}

/// Reads a whole file without converting it. The path `-` means standard input.
///
/// # Errors
///
/// Fails if the file cannot be read, is no text, or is larger than [`MAX_SIZE`].
pub fn bytes(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    open(path)?
        .take(MAX_SIZE as u64 + 1)
        .read_to_end(&mut bytes)?;
    if bytes.len() > MAX_SIZE {
        let reason = format!("is larger than the limit of {} MiB", MAX_SIZE >> 20);
        return Err(io::Error::other(reason));
    }
    Ok(bytes)
}

/// Reads a whole file of UTF-8 or UTF-16 text, and replaces CRLF by LF.
///
/// # Errors
///
/// Fails if [`bytes`] does, or if the file is neither UTF-8 nor UTF-16.
pub fn text(path: &Path) -> io::Result<String> {
    let text = String::from_utf8(as_utf8(&bytes(path)?));
    text.map(|text| text.replace("\r\n", "\n"))
        .map_err(|error| {
            let valid = &error.as_bytes()[..error.utf8_error().valid_up_to()];
            let line = valid.split(|byte| *byte == b'\n').count();
            io::Error::other(format!("line {line} is not text; expected UTF-8 or UTF-16"))
        })
}

/// Opens a file of any size for reading as UTF-8. The reader converts UTF-16, and skips a byte
/// order mark.
///
/// # Errors
///
/// Fails if the file cannot be read or is no text.
pub fn stream(path: &Path) -> io::Result<Box<dyn BufRead>> {
    Ok(Box::new(BufReader::new(decode(open(path)?))))
}

/// Converts a file's bytes as [`stream`] does.
pub(crate) fn as_utf8(bytes: &[u8]) -> Vec<u8> {
    let mut converted = Vec::new();
    // Reading a slice cannot fail.
    let _ = decode(bytes).read_to_end(&mut converted);
    converted
}

/// Describes a flaw in a corosync.conf that editors do not show and corosync does not accept:
/// UTF-16, a byte order mark, or the first invisible character outside of comments.
pub(crate) fn describe_invisible(text: &[u8]) -> Option<String> {
    if let [0xff, 0xfe, ..] | [0xfe, 0xff, ..] = text {
        return Some("the file is in UTF-16, which corosync cannot read".to_owned());
    }
    if text.starts_with("\u{feff}".as_bytes()) {
        let cause = "the file begins with a byte order mark, which corosync does not skip";
        return Some(cause.to_owned());
    }
    let text = String::from_utf8_lossy(text);
    let lines = (1..).zip(text.lines());
    let mut lines =
        lines.filter(|(_, line)| !line.trim_start_matches([' ', '\t']).starts_with('#'));
    lines.find_map(|(number, line)| {
        let name = line.chars().find_map(|character| match character {
            '\r' => Some("a carriage return without a line feed"),
            '\u{a0}' => Some("a no-break space"),
            '\u{200b}' | '\u{feff}' => Some("a space without width"),
            _ => None,
        })?;
        Some(format!("line {number} has {name}"))
    })
}

/// Returns the absolute path of a file, with the symbolic links in its directory resolved. The
/// directory must exist, but the file need not.
pub fn resolve(path: &Path) -> std::io::Result<std::path::PathBuf> {
    let path = std::path::absolute(path)?;
    match (path.parent(), path.file_name()) {
        (Some(directory), Some(name)) => Ok(directory.canonicalize()?.join(name)),
        _ => path.canonicalize(),
    }
}
