//! The files of options, where `-` is standard input or output. No output may replace an input.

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

/// The most that a recording may have for a replay, which looks ahead and so keeps all of it.
const REPLAY_LINES: usize = 200_000;
const REPLAY_SIZE: u64 = 32 << 20;

/// Reads a log or a recording, and warns if it is cut off. `each` gets every line and the bytes up to its end.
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

/// Reads a whole recording for a replay.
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

/// Opens a file for writing. Unless it may `replace` one, it refuses a regular file that exists.
pub(crate) fn create(path: &Path, replace: bool) -> io::Result<File> {
    if input::is_standard(path) {
        return Ok(io::stdout().as_fd().try_clone_to_owned()?.into());
    }
    if replace || path.metadata().is_ok_and(|meta| !meta.is_file()) {
        return File::create(path);
    }
    OpenOptions::new().write(true).create_new(true).open(path)
}

/// Writes a whole file.
pub(crate) fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    let written = create(path, true).and_then(|mut file| file.write_all(text.as_bytes()));
    written.with_context(|| path.display().to_string())
}

/// An option that names an output, and its value.
pub(crate) type Output<'a> = (&'static str, &'a Option<PathBuf>);

/// What two names of one regular file have in common.
#[derive(PartialEq, Eq)]
enum FileIdentity {
    Inode(u64, u64),
    /// The file does not exist yet.
    Path(PathBuf),
}

impl FileIdentity {
    fn of(path: &Path) -> Option<Self> {
        match path.metadata() {
            Ok(meta) => meta.is_file().then(|| Self::Inode(meta.dev(), meta.ino())),
            Err(_) => input::resolve(path).ok().map(Self::Path),
        }
    }
}

/// The files that the commands of a scenario and the `others` name, such as programs and scripts.
///
/// The output of an earlier run does not count, because a check may read the log.
pub(crate) fn named_by<'a>(
    scenario: &'a Scenario,
    others: impl IntoIterator<Item = &'a OsStr>,
) -> Vec<PathBuf> {
    let arguments = scenario.programs.iter().flat_map(|program| &program.words);
    let texts = others.into_iter().chain(arguments.map(OsString::as_os_str));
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

/// Whether a regular file has content that is not a log, a report or a find.
fn has_user_content(path: &Path) -> bool {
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

/// Refuses an output that is one of the inputs or another output, under any name.
pub(crate) fn validate_outputs(outputs: &[Output<'_>], inputs: &[PathBuf]) -> anyhow::Result<()> {
    let input = |path: &PathBuf| {
        let file = if input::is_standard(path) {
            Path::new("/dev/stdin")
        } else {
            path
        };
        Some((FileIdentity::of(file)?, format!("the input {}", path.display())))
    };
    let mut taken: Vec<_> = inputs.iter().filter_map(input).collect();
    for (option, path) in outputs {
        let Some(path) = path.as_ref().filter(|path| !input::is_standard(path)) else {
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

/// Fails if [`write`] cannot create the file. Leaves it as it is.
pub(crate) fn ensure_writable(path: &Path) -> io::Result<()> {
    match path.metadata() {
        _ if input::is_standard(path) => Ok(()),
        Ok(meta) if meta.is_file() || meta.is_dir() => {
            OpenOptions::new().write(true).open(path).map(drop)
        }
        // Opening a FIFO would end its reader.
        Ok(_) => Ok(access(path, AccessFlags::W_OK)?),
        Err(_) => match path.read_link() {
            Ok(target) if !path.ends_with(&target) => ensure_creatable(&path.with_file_name(target)),
            _ => ensure_creatable(path),
        },
    }
}

fn ensure_creatable(path: &Path) -> io::Result<()> {
    File::create_new(path).and_then(|_| std::fs::remove_file(path))
}

/// Changes the working directory. The files of these options stay the same.
pub(crate) fn change_directory<const N: usize>(
    directory: &Path,
    options: [&mut Option<PathBuf>; N],
) -> anyhow::Result<()> {
    let name = || directory.display().to_string();
    let paths = options.into_iter().flatten();
    for path in paths.filter(|path| !input::is_standard(path)) {
        *path = std::path::absolute(&*path).with_context(name)?;
    }
    output::report(format_args!("the programs run in {}", directory.display()));
    std::env::set_current_dir(directory).with_context(name)
}
