//! Validates and formats the path of an export's directory, for pkg-config, the compiler and the
//! dynamic linker.
//!
//! Each of these tools gives some characters in a path a special meaning. All three skip a
//! directory that they cannot find, and then silently take corosync's library in place of
//! Quorate's. So a path that cannot work is refused, and a path that works only in some cases
//! causes a warning.

use std::io;
use std::path::{Component, Path, PathBuf};

use anyhow::{Context as _, anyhow};

/// The characters that pkg-config, the compiler or the dynamic linker would misread in a path.
const REFUSED: &str = ":;,$#\"'\\";

/// The punctuation that pkg-config prints unchanged. It puts a backslash before every other byte
/// that is not an ASCII letter or digit.
const UNESCAPED: &str = "/._-+=@^~()";

/// The directory of an export, as an absolute path without `..` that the build tools can use.
pub(super) struct Prefix(String);

impl Prefix {
    /// Makes the directory of an export absolute. Fails if its path is not UTF-8, or has a
    /// character that the build tools would misread.
    pub(super) fn new(directory: &Path) -> anyhow::Result<Self> {
        let path = without_parents(directory);
        let path = path.with_context(|| directory.display().to_string())?;
        let is_refused = |character: char| character.is_control() || REFUSED.contains(character);
        match path.to_str() {
            Some(text) if !text.contains(is_refused) => Ok(Self(text.to_owned())),
            _ => Err(anyhow!(
                "{}: programs could not find libraries in this directory; choose a path in UTF-8 \
                 without any of {REFUSED}",
                path.display()
            )),
        }
    }

    pub(super) fn path(&self) -> &Path {
        Path::new(&self.0)
    }

    /// Returns the path as the value of `prefix` in a pkg-config file, with its spaces escaped and
    /// without a final slash.
    pub(super) fn for_pkgconfig(&self) -> String {
        self.0.trim_end_matches('/').replace(' ', "\\ ")
    }

    /// Returns a warning if the path works in a Makefile, but not in a shell's `$(pkg-config …)`.
    pub(super) fn warning(&self) -> Option<String> {
        let path = &self.0;
        let escaped = path
            .chars()
            .find(|c| !c.is_ascii_alphanumeric() && !UNESCAPED.contains(*c))?;
        let preload = if path.contains(' ') {
            ", and LD_PRELOAD cannot name a path with a space"
        } else {
            ""
        };
        Some(format!(
            "{path}: pkg-config escapes the '{escaped}' in this path, so 'cc $(pkg-config ...)' \
             misses this directory and may link corosync's library instead{preload}; export into \
             a path with only ASCII letters, digits, '-', '_' and '.'"
        ))
    }

    /// Returns the shell command that points `PKG_CONFIG_PATH` and `PATH` at the exported files.
    /// The command needs no `MANPATH`, because `man` finds the pages through `PATH`.
    pub(super) fn shell_line(&self) -> String {
        let path = shlex::try_quote(&self.0).expect("the path has no control characters");
        format!("export PKG_CONFIG_PATH={path}/lib/pkgconfig PATH={path}/bin:\"$PATH\"")
    }
}

/// Makes a path absolute and resolves each `..`, which would stop working when the directory before
/// it is removed. Symbolic links stay where possible, because the user may have made a link to
/// avoid a special character.
fn without_parents(path: &Path) -> io::Result<PathBuf> {
    let mut resolved = PathBuf::new();
    for component in std::path::absolute(path)?.components() {
        if component != Component::ParentDir {
            resolved.push(component);
            continue;
        }
        if resolved.is_symlink() {
            resolved = resolved.canonicalize()?;
        }
        resolved.pop();
    }
    Ok(resolved)
}
