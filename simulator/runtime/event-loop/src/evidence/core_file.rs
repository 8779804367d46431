//! Says where the kernel has put the core file of a program that has crashed; see core(5).

use std::fmt;
use std::fs;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use rustix::process::{Resource, getrlimit};

/// A file's modification time can be this much too early, because the kernel takes it from its last
/// tick.
const TICK: Duration = Duration::from_millis(10);

/// The number of bytes at the end of a core file that are searched for an environment variable,
/// which shows whose core it is. The environment is at the top of the stack, which comes late in
/// the file.
const TAIL: u64 = 4 << 20;

/// The result of looking for a crashed program's core file. It displays as advice for the user.
#[derive(Debug)]
pub enum CoreFile {
    /// The path of the core file, and the time at which the file was written.
    Found(PathBuf, SystemTime),
    /// No core file was found. The value is the kernel's `core_pattern`, from which advice is
    /// derived.
    Pattern(String),
}

impl CoreFile {
    /// Finds the newest core file that a program has left since `start`. Other programs and runs
    /// write to the same directory, and private nodes share process ids. So the file must contain
    /// `mark`, the value of an environment variable that only this program has.
    #[must_use]
    pub fn since(start: SystemTime, mark: &Path) -> Self {
        let pattern = fs::read_to_string("/proc/sys/kernel/core_pattern").unwrap_or_default();
        let pattern = pattern.trim_end();
        match find_newest(pattern, start, mark) {
            Some((time, file)) => Self::Found(file, time),
            None => Self::Pattern(pattern.to_owned()),
        }
    }
}

/// Searches the directory in `pattern` for core files that contain `mark` and were written since
/// `start`. Returns the newest, with its modification time.
fn find_newest(pattern: &str, start: SystemTime, mark: &Path) -> Option<(SystemTime, PathBuf)> {
    let path = std::path::absolute(pattern).ok()?;
    let name_pattern = path.file_name()?.to_str()?;
    let entries = path.parent()?.read_dir().ok()?;
    let mut cores = Vec::new();
    for entry in entries.flatten() {
        if !matches_pattern(&entry.file_name().to_string_lossy(), name_pattern) {
            continue;
        }
        let file = entry.path();
        let Some(time) = modification_time(&file) else {
            continue;
        };
        if time + TICK >= start && is_core_with(&file, mark).unwrap_or(false) {
            cores.push((time, file));
        }
    }
    cores.into_iter().max()
}

/// Returns whether a file name begins with the part of `core_pattern` before the first `%`.
fn matches_pattern(name: &str, pattern: &str) -> bool {
    name.starts_with(pattern.split('%').next().unwrap_or_default())
}

/// Returns when a file was last written, or `None` if it is missing or not a regular file.
fn modification_time(file: &Path) -> Option<SystemTime> {
    let metadata = file.metadata().ok().filter(fs::Metadata::is_file)?;
    metadata.modified().ok()
}

/// Returns whether a file is an ELF core dump of a process that had an environment variable with
/// this value.
fn is_core_with(file: &Path, value: &Path) -> io::Result<bool> {
    let file = fs::File::open(file)?;
    let mut header = [0; 18];
    file.read_exact_at(&mut header, 0)?;
    // The header is read up to the field `e_type`, which is 4 (`ET_CORE`) in a core file.
    if !(header.starts_with(b"\x7fELF") && header.ends_with(&4_u16.to_ne_bytes())) {
        return Ok(false);
    }
    let size = file.metadata()?.len();
    let mut tail = vec![0; size.min(TAIL) as usize];
    file.read_exact_at(&mut tail, size.saturating_sub(TAIL))?;
    // Each variable is a string NAME=VALUE that ends with a NUL.
    let mut strings = tail.rsplit(|byte| *byte == 0);
    Ok(strings.any(|string| string.ends_with(value.as_os_str().as_encoded_bytes())))
}

impl fmt::Display for CoreFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Found(file, time) if modification_time(file) == Some(*time) => {
                write!(f, "its core file is {}", file.display())
            }
            Self::Found(file, _) => write!(
                f,
                "its core file was {}, which now is that of a later crash",
                file.display()
            ),
            Self::Pattern(pattern) if pattern.contains("systemd-coredump") => {
                f.write_str("'coredumpctl debug' opens its core file")
            }
            // After `|` comes a program that receives the core, and after `@` a socket.
            Self::Pattern(pattern) if pattern.starts_with(['|', '@']) => {
                let receiver = pattern[1..].split_whitespace().next().unwrap_or_default();
                write!(f, "the kernel passes core files to {receiver}")
            }
            Self::Pattern(_) if getrlimit(Resource::Core).current == Some(0) => {
                f.write_str("'ulimit -c unlimited' gives a core file")
            }
            Self::Pattern(pattern) => write!(
                f,
                "look for its core file as '{pattern}', from the program's working directory"
            ),
        }
    }
}
