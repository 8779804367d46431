//! Links the shared libraries from cargo's static libraries, by the same table as the Makefile.
//!
//! A `cdylib` cannot take their place. rustc gives its symbols no versions, and one library with
//! all functions would also replace those of corosync's libraries that a program is meant to keep.

use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::rustc;
use crate::table::{self, Recipe};

/// The file name of a shared library, and its content.
pub(crate) type Library = (String, Vec<u8>);

/// Links the libraries that the directory `abi` describes. Temporary files go into `scratch`.
pub(crate) fn link_all(abi: &Path, scratch: &Path) -> io::Result<Vec<Library>> {
    let linker = Linker {
        maps: abi,
        output: scratch.join(format!("quorate-link-{}", std::process::id())),
    };
    fs::create_dir_all(&linker.output)?;
    let table = fs::read_to_string(abi.join("libraries.txt"))?;
    table::recipes(&table)
        .iter()
        .map(|recipe| linker.link(recipe))
        .collect()
}

struct Linker<'a> {
    maps: &'a Path,
    /// A temporary directory.
    output: PathBuf,
}

impl Linker<'_> {
    fn link(&self, recipe: &Recipe<'_>) -> io::Result<Library> {
        let archive = rustc::rlib_of(recipe.archive)?.with_extension("a");
        let parts = Vec::from_iter(recipe.file.split('.'));
        let soname = parts[..3].join(".");
        let map = self.maps.join(parts[0]).with_extension("map");
        // Under this name, the option -l of a later library finds the file.
        let library = self.output.join(parts[0]).with_extension("so");

        let mut command = rustc::linker();
        command.args(["-Wl,--strip-debug", &format!("-Wl,-soname,{soname}")]);
        command
            .args(["-Xlinker", "--version-script", "-Xlinker"])
            .arg(map);
        command
            .arg("-Wl,--whole-archive")
            .arg(archive)
            .arg("-Wl,--no-whole-archive");
        command.arg("-L").arg(&self.output).args(&recipe.options);
        // A user's RUSTFLAGS may add a sanitizer, whose runtime is only in the final program.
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
        // What remains is in cargo's target directory, and does no harm.
        let _ = fs::remove_dir_all(&self.output);
    }
}
