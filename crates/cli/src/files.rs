//! Reads and writes the files that options name. The name `-` stands for standard input or output.
//!
//! A mistyped command line such as `--log scenario.toml` must not destroy the user's file. So
//! before a subcommand writes anything, [`validate_outputs`] compares its outputs with its inputs
//! and with each other. The inputs include the programs and scripts that the commands of a run
//! name.

use std::ffi::{OsStr, OsString};
use std::fs::{File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::os::fd::AsFd as _;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use nix::unistd::{AccessFlags, access};
use quorate_conf::input;
use quorate_scenario::Scenario;
use quorate_scenario::log::{LogLine, LogReader};

use crate::output;

/// The maximum number of lines in a recording for `--replay`. A replay looks ahead, and so keeps
/// the whole recording in memory.
const REPLAY_LINES: usize = 200_000;
/// The maximum size of a recording for `--replay`, in bytes.
const REPLAY_SIZE: u64 = 32 << 20;

/// Reads an event log or a recording, and warns if it is cut off or has unknown events. Calls
/// `each` with every line, and with the number of bytes up to the end of that line.
pub(crate) fn read_log(
    path: &Path,
    mut each: impl FnMut(LogLine, u64) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let name = path.display().to_string();
    let file = input::stream(path).with_context(|| name.clone())?;
    let mut reader = LogReader::new(&name, file);
    while let Some(line) = reader.next() {
        let line = line?;
        let number = line.number;
        each(line, reader.size()).with_context(|| format!("{name}:{number}"))?;
    }
    reader.unknown_event().iter().for_each(output::warn);
    reader.warning().iter().for_each(output::warn);
    Ok(())
}

pub(crate) fn read_recording(path: &Path) -> anyhow::Result<Vec<LogLine>> {
    let mut lines = Vec::new();
    read_log(path, |line, size| {
        if lines.len() == REPLAY_LINES || size > REPLAY_SIZE {
            bail!(
                "the recording exceeds the limit of {REPLAY_LINES} lines or {} MiB for a replay; \
                 replay the lines before this one",
                REPLAY_SIZE >> 20
            );
        }
        lines.push(line);
        Ok(())
    })?;
    Ok(lines)
}

/// Opens a file for writing, or standard output for `-`. An existing regular file is an error
/// unless `replace` is true. A FIFO or a device may always exist.
pub(crate) fn create(path: &Path, replace: bool) -> io::Result<File> {
    if input::is_stdio(path) {
        return Ok(io::stdout().as_fd().try_clone_to_owned()?.into());
    }
    if replace || path.metadata().is_ok_and(|meta| !meta.is_file()) {
        return File::create(path);
    }
    OpenOptions::new().write(true).create_new(true).open(path)
}

/// Writes `text` to a file, which it replaces, or to standard output for `-`.
pub(crate) fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    let written = create(path, true).and_then(|mut file| file.write_all(text.as_bytes()));
    written.with_context(|| path.display().to_string())
}

/// An option that names an output, such as `--log`, and the path if the user has given one.
pub(crate) type Output<'a> = (&'static str, &'a Option<PathBuf>);

/// Identifies a regular file, so that two paths to the same file compare equal.
#[derive(PartialEq, Eq)]
enum FileIdentity {
    /// The device and inode numbers of a file that exists.
    Inode(u64, u64),
    /// The resolved path of a file that does not exist yet.
    Path(PathBuf),
}

impl FileIdentity {
    /// Returns the identity of a file, or `None` for a device, FIFO or directory, which an output
    /// cannot overwrite.
    fn of(path: &Path) -> Option<Self> {
        match path.metadata() {
            Ok(meta) => meta.is_file().then(|| Self::Inode(meta.dev(), meta.ino())),
            Err(_) => input::resolve(path).ok().map(Self::Path),
        }
    }
}

/// Returns the existing files, such as programs and scripts, that occur as words in the commands of
/// `scenario` or in the commands `others`. These files count as inputs, which no output may
/// overwrite.
///
/// The output of an earlier run is left out. A check may read the log, and the next run must still
/// be allowed to replace that log.
pub(crate) fn named_by<'a>(
    scenario: &'a Scenario,
    others: impl IntoIterator<Item = &'a OsStr>,
) -> Vec<PathBuf> {
    let arguments = scenario.programs.iter().flat_map(|program| &program.words);
    let texts = others.into_iter().chain(arguments.map(OsString::as_os_str));
    // A text may be a whole shell command, so try both its parts and the text itself as paths.
    let words = texts
        .chain(scenario.commands().map(OsStr::new))
        .flat_map(|text| {
            let parts = text
                .as_bytes()
                .split(|byte| b" \t\n'\"<;&|()=".contains(byte));
            parts.map(OsStr::from_bytes).chain([text])
        });
    words
        .map(PathBuf::from)
        .filter(|path| has_user_content(path))
        .collect()
}

/// Returns whether a file is worth protecting: it is a regular file, is not empty, and does not
/// look like Quorate's own output.
fn has_user_content(path: &Path) -> bool {
    /// The strings by which Quorate's own output is recognized. They occur near the beginning of an
    /// event log, a TAP report, a JUnit report and a find, in this order.
    const MARKS: [&str; 4] = [
        "{\"time_us\":",
        "TAP version",
        "<testsuites",
        "--scenario FILE",
    ];
    if !path
        .metadata()
        .is_ok_and(|meta| meta.is_file() && meta.len() > 0)
    {
        return false;
    }
    let mut start = Vec::new();
    let _ = File::open(path).and_then(|file| file.take(1024).read_to_end(&mut start));
    let start = String::from_utf8_lossy(&start);
    !MARKS.iter().any(|mark| start.contains(mark))
}

/// Fails if an output is the same file as an input or as another output, even under a different
/// name.
pub(crate) fn validate_outputs(outputs: &[Output<'_>], inputs: &[PathBuf]) -> anyhow::Result<()> {
    let input = |path: &PathBuf| {
        let file = if input::is_stdio(path) {
            Path::new("/dev/stdin")
        } else {
            path
        };
        Some((
            FileIdentity::of(file)?,
            format!("the input {}", path.display()),
        ))
    };
    // `taken` has each file that is in use, with its description for the error message.
    let mut taken: Vec<_> = inputs.iter().filter_map(input).collect();
    for (option, path) in outputs {
        let Some(path) = path.as_ref().filter(|path| !input::is_stdio(path)) else {
            continue;
        };
        let Some(own) = FileIdentity::of(path) else {
            continue;
        };
        let name = format!("{option} {}", path.display());
        if let Some((_, other)) = taken.iter().find(|(other, _)| *other == own) {
            bail!("{name}: would replace {other}; choose another file");
        }
        taken.push((own, format!("the output of {name}")));
    }
    Ok(())
}

/// Fails if [`write()`] could not write to this path. Does not change an existing file, and leaves
/// no new file behind.
pub(crate) fn ensure_writable(path: &Path) -> io::Result<()> {
    match path.metadata() {
        _ if input::is_stdio(path) => Ok(()),
        Ok(meta) if meta.is_file() || meta.is_dir() => {
            OpenOptions::new().write(true).open(path).map(drop)
        }
        // Only ask for permission: opening and closing a FIFO would send its reader the end of the
        // file.
        Ok(_) => Ok(access(path, AccessFlags::W_OK)?),
        // Writing to a dangling symbolic link creates the link's target.
        Err(_) => match path.read_link() {
            Ok(target) if !path.ends_with(&target) => {
                ensure_creatable(&path.with_file_name(target))
            }
            _ => ensure_creatable(path),
        },
    }
}

fn ensure_creatable(path: &Path) -> io::Result<()> {
    File::create_new(path).and_then(|_| std::fs::remove_file(path))
}

/// Changes the working directory. First makes the paths in `options` absolute, so that they still
/// name the same files afterwards.
pub(crate) fn change_directory<const N: usize>(
    directory: &Path,
    options: [&mut Option<PathBuf>; N],
) -> anyhow::Result<()> {
    let name = || directory.display().to_string();
    let paths = options.into_iter().flatten();
    for path in paths.filter(|path| !input::is_stdio(path)) {
        *path = std::path::absolute(&*path).with_context(name)?;
    }
    output::report(format_args!("the programs run in {}", directory.display()));
    std::env::set_current_dir(directory).with_context(name)
}
