//! Finds the libraries and programs that are installed on this machine.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::{env, fs, io};

use nix::errno::Errno;
use nix::unistd::{AccessFlags, access};
use quorate_scenario::Vendor;

use crate::embedded::EXPORT_LIST;
use crate::preload::own_directory;

/// Returns the path of Quorate's library with this SONAME, if `make install` or a package has
/// installed it under the same prefix as the `quorate` command or the running executable.
pub(crate) fn beside_command(soname: &str) -> Option<PathBuf> {
    // The RPM packages put all replacements for corosync's libraries into one directory. Debian's
    // packages have a directory for each service.
    let service = soname.trim_start_matches("lib").split('.').next()?;
    let below = ["", "quorate", &format!("quorate/{service}")];
    let mut files = LIBRARY_DIRS
        .iter()
        .flat_map(|place| below.map(|below| place.join(below).join(soname)));
    files.find(|file| Vendor::of_file(file).is_ok_and(|vendor| vendor == Vendor::Quorate))
}

/// Returns whether the dynamic linker finds the library in its cache or in the system's
/// directories.
pub(crate) fn is_in_system(soname: &str) -> bool {
    static CACHE: LazyLock<Vec<u8>> =
        LazyLock::new(|| fs::read("/etc/ld.so.cache").unwrap_or_default());
    let system = ["/lib", "/usr/lib", "/lib64", "/usr/lib64"].map(Path::new);
    let mut directories = system
        .iter()
        .flat_map(|lib| [lib.to_path_buf(), lib.join(multiarch())]);
    // The cache ends with the paths as C strings. It may name files that were removed.
    let is_cached = |path: &[u8]| {
        path.starts_with(b"/")
            && path.ends_with(soname.as_bytes())
            && Path::new(OsStr::from_bytes(path)).exists()
    };
    directories.any(|directory| directory.join(soname).exists())
        || CACHE.split(|byte| *byte == 0).any(is_cached)
}

/// The directories to search for installed copies of Quorate's libraries, such as `../lib` from the
/// running executable. A test executable also searches beside the `quorate` command, whose
/// libraries, unlike those embedded in the test, are sure to be optimized.
static LIBRARY_DIRS: LazyLock<Vec<PathBuf>> = LazyLock::new(|| {
    let other = other_command();
    let multiarch = format!("../lib/{}", multiarch());
    let mut places = Vec::new();
    for directory in own_directory().iter().chain(&other) {
        places.extend(["../lib", "../lib64", &multiarch].map(|place| directory.join(place)));
    }
    places.extend(other.map(|directory| directory.join("../../build/lib")));
    // Skip libraries that `quorate export` has written, because they are not upgraded with the
    // command.
    places.retain(|place| place.is_dir() && !place.join(EXPORT_LIST).exists());
    places
});

/// Returns the directory of the `quorate` executable, which is the file in `QUORATE_COMMAND` or
/// else is searched in `PATH`. Returns `None` if it is not found, or if this process is `quorate`
/// itself.
fn other_command() -> Option<PathBuf> {
    if env::current_exe().ok()?.ends_with("quorate") {
        return None;
    }
    let named = env::var_os("QUORATE_COMMAND").map(PathBuf::from);
    let named = named.filter(|file| file.is_file());
    let command = named.or_else(|| which::which("quorate").ok())?;
    Some(command.canonicalize().ok()?.parent()?.to_owned())
}

/// Returns the name of Debian's library directory for this CPU, such as `x86_64-linux-gnu`.
fn multiarch() -> String {
    let cpu = env::consts::ARCH.replace("powerpc64", "powerpc64le");
    format!("{cpu}-linux-gnu")
}

/// Returns the file that execvp would run for the program `name`, if `PATH` had the value `path`.
/// If none of the files with that name is executable, returns the first, so that running it reports
/// the reason. The crate which cannot tell such a file from a missing one.
pub fn find_program(name: &OsStr, path: &OsStr) -> io::Result<PathBuf> {
    if name.as_bytes().contains(&b'/') {
        return Ok(name.into());
    }
    // The "." turns an empty entry into `./name`. Joining an absolute entry replaces it.
    let files = env::split_paths(path).map(|directory| Path::new(".").join(directory).join(name));
    let mut files = files.filter(|file| file.is_file()).peekable();
    let first = files.peek().cloned();
    let executable = files.find(|file| access(file, AccessFlags::X_OK).is_ok());
    executable.or(first).ok_or(Errno::ENOENT.into())
}
