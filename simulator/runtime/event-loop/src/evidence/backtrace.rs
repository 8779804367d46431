//! Reads the backtrace that the preload library has written for a crash, and looks up the function
//! and source line of each frame with binutils' `addr2line`.
//!
//! Without `addr2line`, or without symbols, a frame is shown as a file and an offset.
//!
//! The library writes one line for each frame, with an address in hexadecimal and the path of the
//! executable or library:
//!
//! ```text
//! 11a9 /home/user/daemon
//! ```

use std::collections::BTreeSet;
use std::fmt;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A function whose name ends in one of these words, such as `die` or `log_fatal`, is assumed to do
/// nothing but abort the program.
const ABORT_WORDS: [&str; 6] = ["abort", "assert", "bug", "die", "fatal", "panic"];

/// The call stack of a program that has crashed, with the innermost frame first.
#[derive(Clone, Debug, Default)]
pub struct Backtrace(Vec<Frame>);

#[derive(Clone, Debug)]
struct Frame {
    /// The executable or shared library that contains the frame's code.
    object: PathBuf,
    address: u64,
    function: Option<String>,
    /// The source file and line of the frame, as in `daemon.c:12`.
    line: Option<String>,
}

impl Backtrace {
    /// Reads and removes the file with a program's backtrace. The backtrace is empty if the file
    /// does not exist.
    #[must_use]
    pub fn take(file: &Path) -> Self {
        let bytes = fs::read(file).unwrap_or_default();
        // The file only exists after a crash, so an error is normal.
        let _ = fs::remove_file(file);
        let frame = |line: &str| {
            let (address, object) = line.split_once(' ')?;
            Some(Frame {
                object: object.into(),
                address: u64::from_str_radix(address, 16).ok()?,
                function: None,
                line: None,
            })
        };
        Self(
            String::from_utf8_lossy(&bytes)
                .lines()
                .filter_map(frame)
                .collect(),
        )
    }

    /// Looks up the function and the source line of each frame. The system's libraries are left
    /// out, because their debug files take seconds to read.
    #[must_use]
    pub fn with_names(mut self) -> Self {
        let own = self.0.iter().filter(|frame| !frame.is_system_library());
        for object in BTreeSet::from_iter(own.map(|frame| frame.object.clone())) {
            let frames = Vec::from_iter(self.0.iter_mut().filter(|frame| frame.object == object));
            let mut command = Command::new("addr2line");
            command
                .args(["--functions", "--demangle", "--basenames", "--exe"])
                .arg(&object);
            command.args(frames.iter().map(|frame| format!("{:x}", frame.address)));
            let printed = command.output().map_or_default(|output| output.stdout);
            let printed = String::from_utf8_lossy(&printed);
            // `addr2line` prints two lines for each address: the function, and then `FILE:LINE`.
            // Question marks stand for what it does not know.
            let mut names = printed.lines().map(|name| {
                let name = name.split(" (discriminator").next()?;
                (!name.contains('?')).then(|| name.to_owned())
            });
            for frame in frames {
                frame.function = names.next().flatten();
                frame.line = names.next().flatten();
            }
        }
        self
    }

    /// Returns where the program has crashed, as in `renew at lease.c:12`. That is the innermost
    /// frame outside the system's libraries, apart from functions such as `die` that only abort the
    /// program.
    #[must_use]
    pub fn place(&self) -> Option<String> {
        let own = self
            .0
            .iter()
            .find(|frame| !frame.is_system_library() && !frame.only_aborts());
        own.or(self.0.first()).map(ToString::to_string)
    }
}

impl Frame {
    /// Returns whether the frame is in a library of the system or of Quorate, rather than in the
    /// program's own code.
    fn is_system_library(&self) -> bool {
        let directories = ["/lib", "/lib64", "/usr/lib", "/usr/lib64"];
        let name = self.file_name();
        name.starts_with("libquorate")
            || (name.contains(".so") && directories.iter().any(|it| self.object.starts_with(it)))
    }

    /// Returns whether the name of the frame's function suggests that it only aborts the program.
    fn only_aborts(&self) -> bool {
        // C++ adds the parameters to a name, and gcc adds suffixes such as `.part.0`.
        let name = self
            .function
            .as_deref()
            .and_then(|name| name.split(['(', '.']).next());
        let last_word = name.and_then(|name| name.rsplit(['_', ':']).next());
        last_word.is_some_and(|word| ABORT_WORDS.contains(&word.to_lowercase().as_str()))
    }

    fn file_name(&self) -> String {
        self.object
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned()
    }
}

impl fmt::Display for Frame {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(function) = &self.function {
            write!(f, "{function} at ")?;
        }
        match &self.line {
            Some(line) => f.write_str(line),
            None => write!(f, "{}+{:#x}", self.file_name(), self.address),
        }
    }
}

impl fmt::Display for Backtrace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0
            .iter()
            .enumerate()
            .try_for_each(|(number, frame)| writeln!(f, "    #{number} {frame}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn crash_site_is_first_own_frame_that_does_not_only_abort() {
        let frames = [
            ("/usr/lib/libc.so.6", "raise"),
            ("/opt/daemon", "log_fatal.part.0"),
            ("/opt/daemon", "renew"),
            ("/opt/daemon", "main"),
        ];
        let frames = frames.map(|(object, function)| Frame {
            object: object.into(),
            address: 16,
            function: Some(function.to_owned()),
            line: None,
        });
        assert_eq!(
            Backtrace(frames.into()).place().unwrap(),
            "renew at daemon+0x10"
        );
    }
}
