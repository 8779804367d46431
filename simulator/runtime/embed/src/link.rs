//! Links the shared libraries from cargo's static libraries, following `abi/libraries.txt` as the
//! Makefile does.
//!
//! cargo's own `cdylib` cannot be used instead. rustc gives its symbols no versions, and one
//! library with all functions would also replace those of corosync's libraries that a program is
//! meant to keep.

use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::rustc;
use crate::table::{self, Recipe};

/// The file name of a shared library, and its content.
pub(crate) type Library = (String, Vec<u8>);

/// Links all libraries that `libraries.txt` in the directory `abi` lists. The output goes into a
/// temporary directory below `scratch`.
pub(crate) fn link_all(abi: &Path, scratch: &Path) -> io::Result<Vec<Library>> {
    let linker = Linker {
        abi,
        output: scratch.join(format!("quorate-link-{}", std::process::id())),
    };
    fs::create_dir_all(&linker.output)?;
    let table = fs::read_to_string(abi.join("libraries.txt"))?;
    table::recipes(&table)
        .iter()
        .map(|recipe| linker.link(recipe))
        .collect()
}

/// Links shared libraries in a temporary directory, which is removed when the linker is dropped.
struct Linker<'a> {
    /// The directory that contains the version script `NAME.map` of each library.
    abi: &'a Path,
    output: PathBuf,
}

impl Linker<'_> {
    fn link(&self, recipe: &Recipe<'_>) -> io::Result<Library> {
        let archive = rustc::rlib_of(recipe.archive)?.with_extension("a");
        // For the file libcpg.so.4.1.0, the SONAME is libcpg.so.4 and the version script is
        // libcpg.map.
        let parts = Vec::from_iter(recipe.file.split('.'));
        let soname = parts[..3].join(".");
        let version_script = self.abi.join(parts[0]).with_extension("map");
        // The output is named like libcpg.so, so that the option -l of a later library finds it.
        let library = self.output.join(parts[0]).with_extension("so");

        let mut command = rustc::linker();
        command.args(["-Wl,--strip-debug", &format!("-Wl,-soname,{soname}")]);
        command
            .args(["-Xlinker", "--version-script", "-Xlinker"])
            .arg(version_script);
        command
            .arg("-Wl,--whole-archive")
            .arg(archive)
            .arg("-Wl,--no-whole-archive");
        command.arg("-L").arg(&self.output).args(&recipe.options);
        // A user's RUSTFLAGS may add a sanitizer. Its runtime is only in the final program, so the
        // library must be allowed to have undefined symbols.
        if rustc::has_sanitizer() {
            command.arg("-Wl,-z,undefs");
        }
        command.arg("-o").arg(&library);
        let reason = match command.output() {
            Ok(output) if output.status.success() => {
                return Ok((recipe.file.to_owned(), fs::read(library)?));
            }
            Ok(output) => String::from_utf8_lossy(&output.stderr).into_owned(),
            Err(error) => error.to_string(),
        };
        Err(io::Error::other(format!("{command:?}: {reason}")))
    }
}

impl Drop for Linker<'_> {
    fn drop(&mut self) {
        // An error is ignored, because leftover files are in cargo's target directory and do no
        // harm.
        let _ = fs::remove_dir_all(&self.output);
    }
}
