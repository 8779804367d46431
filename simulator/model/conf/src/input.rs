//! Reads the input files that users name on the command line or in a scenario.
//!
//! Such a file may be standard input, may have been saved as UTF-16 or with a byte order mark, or
//! may be compressed by mistake. The functions here convert what they can, and otherwise return an
//! error that names the cause.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read as _};
use std::path::Path;

/// The size limit in bytes for a scenario, a corosync.conf or a file of hosts, and for one line of
/// a log.
pub const MAX_SIZE: usize = 16 << 20;

const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// The magic bytes with which compressed files begin, each with the program that writes that
/// format.
const COMPRESSED: [(&[u8], &str); 5] = [
    (b"\x1f\x8b", "gzip"),
    (b"BZh91AY", "bzip2"),
    (b"\xfd7zXZ\0", "xz"),
    (b"\x28\xb5\x2f\xfd", "zstd"),
    (b"PK\x03\x04", "zip"),
];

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

/// Opens a file or standard input, and refuses a compressed file. Returns up to eight bytes from
/// the start of the file, by which the caller can detect its encoding, and a reader for the whole
/// file including these bytes.
fn open(path: &Path) -> io::Result<(Vec<u8>, impl BufRead + use<>)> {
    let mut file: Box<dyn io::Read> = if is_stdio(path) {
        Box::new(io::stdin())
    } else {
        Box::new(File::open(path)?)
    };
    let mut head = Vec::new();
    file.by_ref().take(8).read_to_end(&mut head)?;
    if let Some((_, program)) = COMPRESSED.iter().find(|(magic, _)| head.starts_with(magic)) {
        let reason = format!("is compressed with {program}; expected text");
        return Err(io::Error::other(reason));
    }
    Ok((head.clone(), BufReader::new(Cursor::new(head).chain(file))))
}

/// Reads a whole file without converting it. The path `-` means standard input.
///
/// # Errors
///
/// Fails if the file cannot be read, is compressed, or is larger than [`MAX_SIZE`].
pub fn bytes(path: &Path) -> io::Result<Vec<u8>> {
    let (_, file) = open(path)?;
    let mut bytes = Vec::new();
    file.take(MAX_SIZE as u64 + 1).read_to_end(&mut bytes)?;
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
/// Fails if the file cannot be read or is compressed.
pub fn stream(path: &Path) -> io::Result<Box<dyn BufRead>> {
    let (head, mut file) = open(path)?;
    let marks = [BYTE_ORDER_MARK, b"\xff\xfe", b"\xfe\xff"];
    if let Some(mark) = marks.iter().find(|mark| head.starts_with(mark)) {
        file.read_exact(&mut vec![0; mark.len()])?;
    }
    Ok(match utf16_unit(&head) {
        None => Box::new(file),
        Some(unit) => {
            let part = Cursor::default();
            Box::new(BufReader::new(Utf16 { file, unit, part }))
        }
    })
}

/// A reader that converts a UTF-16 file to UTF-8, in parts of 64 KiB.
struct Utf16<R> {
    file: R,
    /// Decodes one 16-bit code unit in the file's byte order.
    unit: fn([u8; 2]) -> u16,
    /// The latest part of the file, converted to UTF-8. The cursor marks how much of it has been
    /// consumed.
    part: Cursor<String>,
}

impl<R: io::Read> io::Read for Utf16<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.part.fill_buf()?.is_empty() {
            let mut bytes = Vec::new();
            self.file.by_ref().take(1 << 16).read_to_end(&mut bytes)?;
            // If the part ends with a high surrogate, also read the second half of that character.
            let last = bytes.last_chunk().map(|pair| (self.unit)(*pair));
            if matches!(last, Some(0xd800..0xdc00)) {
                self.file.by_ref().take(2).read_to_end(&mut bytes)?;
            }
            self.part = Cursor::new(from_utf16(&bytes, self.unit));
        }
        self.part.read(buffer)
    }
}

/// Decodes UTF-16, with `unit` for the byte order. Invalid code units become U+FFFD.
fn from_utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> String {
    let units = bytes
        .chunks(2)
        .map(|pair| pair.try_into().map_or(0xfffd, unit));
    String::from_utf16_lossy(&units.collect::<Vec<_>>())
}

/// Converts a file's bytes to UTF-8 if they are UTF-16, and removes a byte order mark. Other bytes
/// stay as they are, even if they are not valid UTF-8.
#[must_use]
pub fn as_utf8(bytes: &[u8]) -> Vec<u8> {
    let converted = utf16_unit(bytes).map(|unit| from_utf16(bytes, unit));
    let bytes = converted.as_ref().map_or(bytes, String::as_bytes);
    bytes
        .strip_prefix(BYTE_ORDER_MARK)
        .unwrap_or(bytes)
        .to_vec()
}

/// Detects UTF-16 at the start of a file, by a byte order mark or by two ASCII characters. Returns
/// the function that decodes a code unit in that byte order, or `None` for other encodings.
fn utf16_unit(head: &[u8]) -> Option<fn([u8; 2]) -> u16> {
    match head {
        [0xff, 0xfe, ..] | [1..0x80, 0, 1..0x80, 0, ..] => Some(u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, 1..0x80, 0, 1..0x80, ..] => Some(u16::from_be_bytes),
        _ => None,
    }
}

/// Describes a flaw in a corosync.conf that editors do not show and corosync does not accept:
/// UTF-16, a byte order mark, or the first invisible character outside of comments.
pub(crate) fn describe_invisible(text: &[u8]) -> Option<String> {
    if utf16_unit(text).is_some() {
        return Some("the file is in UTF-16, which corosync cannot read".to_owned());
    }
    if text.starts_with(BYTE_ORDER_MARK) {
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
