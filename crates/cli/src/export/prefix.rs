//! The directory of an export, as pkg-config, the compiler and the dynamic linker have to name it.
//!
//! All three skip a directory that they cannot find, and then silently take corosync's library.

use std::io;
use std::path::{Component, Path, PathBuf};

use anyhow::{Context as _, anyhow};

/// One of those tools would misread a path that contains one of these characters.
const REFUSED: &str = ":;,$#\"'\\";

/// pkg-config prints a backslash before every byte except these, and ASCII's letters and digits.
const UNESCAPED: &str = "/._-+=@^~()";

/// An absolute path without `..`.
pub(super) struct Prefix(String);

impl Prefix {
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

    pub(super) fn for_pkgconfig(&self) -> String {
        self.0.trim_end_matches('/').replace(' ', "\\ ")
    }

    /// Warns of a path that works in a Makefile, but not in a shell's `$(pkg-config …)`.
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

    /// The command that makes a shell use the export. `man` finds the pages by `PATH`.
    pub(super) fn shell_line(&self) -> String {
        let path = shlex::try_quote(&self.0).expect("the path has no control characters");
        format!("export PKG_CONFIG_PATH={path}/lib/pkgconfig PATH={path}/bin:\"$PATH\"")
    }
}

/// Resolves `..`, which would stop working when the directory before it is removed. Symbolic links
/// stay where possible, because the user may have made one to avoid a special character.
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
