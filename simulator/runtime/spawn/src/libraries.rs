//! Gives programs Quorate's client libraries: either only the libraries that they would not find
//! otherwise, or all of them in place of the installed ones.
//!
//! `LD_LIBRARY_PATH` takes precedence over the system's directories. It cannot simply name the
//! directory of Quorate's libraries, because that directory may contain any other libraries too. So
//! the variable names directories of the cluster, which have a link for each library that programs
//! are to get. A link leads to the library that is installed beside the command, or else to a copy
//! of the embedded library.
//!
//! ```text
//! Libraries::Installed   INHERITED:CLUSTER/lib-missing:CLUSTER/lib-own
//! Libraries::Quorate     CLUSTER/lib-replacing:INHERITED:CLUSTER/lib-own
//! ```
//!
//! These are the values of `LD_LIBRARY_PATH` for the two choices. `INHERITED` is the value that the
//! program would otherwise have, and `CLUSTER` is the cluster's directory.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{LazyLock, Mutex, PoisonError};
use std::{fs, io};

use quorate_scenario::{CorosyncLibraryUsers, Libraries};

use crate::dynamic_section::DynamicSection;
use crate::error::LibraryError;
use crate::installed::{beside_command, find_program, is_in_system};
use crate::{cache, embedded};

pub const SEARCH_PATH: &str = "LD_LIBRARY_PATH";

/// The SONAMEs of the libraries that replace a library of corosync.
const REPLACEMENTS: [&str; 6] = [
    "libvotequorum.so.8",
    "libquorum.so.5",
    "libcmap.so.4",
    "libcfg.so.7",
    "libcpg.so.4",
    "libcorosync_common.so.4",
];

pub const NCSSDK: &str = "libncssdk.so.1";

/// The SONAMEs of the libraries that corosync does not have, and so no distribution provides.
const ONLY_OURS: [&str; 2] = [NCSSDK, "libquorate.so.0"];

/// The cluster's directory of links to [`ONLY_OURS`].
const OWN: &str = "lib-own";
/// The directory of links to those [`REPLACEMENTS`] that are not installed on this machine.
const MISSING: &str = "lib-missing";
/// The directory of links to all [`REPLACEMENTS`].
const REPLACING: &str = "lib-replacing";

/// The file whose presence in a cluster's directory means that the cluster's programs get
/// [`Libraries::Quorate`].
const MARKER_FILE: &str = "uses-quorate-libraries";

/// Sets which client libraries the programs of a cluster get by default. The choice is stored in
/// the directory `cluster`, so that other commands see it too.
pub fn choose(cluster: &Path, libraries: Libraries) -> io::Result<()> {
    match libraries {
        Libraries::Installed => Ok(()),
        Libraries::Quorate => {
            CorosyncLibraryUsers::record_from_now(cluster)?;
            fs::write(cluster.join(MARKER_FILE), "")
        }
    }
}

/// Returns which client libraries [`choose`] has set for the cluster.
pub fn chosen(cluster: &Path) -> Libraries {
    if cluster.join(MARKER_FILE).exists() {
        Libraries::Quorate
    } else {
        Libraries::Installed
    }
}

/// Returns the value of [`SEARCH_PATH`] for a program that would otherwise have `inherited`, and
/// creates the directories of links that the value names. If `libraries` is `None`, the program
/// gets the libraries that were [`chosen`] for the cluster.
pub fn search_path(
    cluster: &Path,
    libraries: Option<Libraries>,
    inherited: &OsStr,
) -> Result<OsString, LibraryError> {
    static LACKING: LazyLock<Vec<&str>> = LazyLock::new(|| {
        REPLACEMENTS
            .into_iter()
            .filter(|soname| !is_in_system(soname))
            .collect()
    });
    // A library that is installed beside the command is preferred to the system's.
    static SUPPLIED: LazyLock<Vec<&str>> = LazyLock::new(|| {
        let is_supplied = |soname: &&str| beside_command(soname).is_some() || !is_in_system(soname);
        ONLY_OURS.into_iter().filter(is_supplied).collect()
    });
    let link = |directory, sonames: &[&'static str]| {
        let directory = cluster.join(directory);
        make_links(&directory, sonames)
            .map_err(|error| LibraryError::Directory(directory, error.into()))
    };
    let mut parts = vec![inherited.to_owned()];
    match libraries.unwrap_or_else(|| chosen(cluster)) {
        Libraries::Quorate => parts.insert(0, link(REPLACING, &REPLACEMENTS)?),
        // Errors are ignored here and below: a program that requires one of the libraries will
        // itself say which is missing.
        Libraries::Installed => parts.extend(link(MISSING, &LACKING)),
    }
    parts.extend(link(OWN, &SUPPLIED));
    parts.retain(|part| !part.is_empty());
    Ok(parts.join(OsStr::new(":")))
}

/// Lets `program` load the libraries in its own `DT_RUNPATH` instead of Quorate's fallback copies.
/// Returns `search_path`, a value of `LD_LIBRARY_PATH`, without the directories of those copies,
/// because the variable takes precedence over `DT_RUNPATH`. A directory stays if the program needs
/// another library from it. Returns `None` if there is nothing to remove.
pub fn yield_to_run_path(program: &Path, search_path: &OsStr) -> Option<OsString> {
    let program = DynamicSection::of(program)?;
    let is_superfluous = |directory: &PathBuf| {
        let sonames = match directory.file_name().and_then(OsStr::to_str) {
            Some(MISSING) => &REPLACEMENTS[..],
            Some(OWN) => &ONLY_OURS[..],
            _ => return false,
        };
        let is_required =
            |soname: &String| !program.finds(soname) && directory.join(soname).exists();
        sonames.iter().any(|soname| program.finds(soname))
            && !program.needed.iter().any(is_required)
    };
    let (superfluous, others): (Vec<_>, Vec<_>) =
        std::env::split_paths(search_path).partition(is_superfluous);
    if superfluous.is_empty() {
        return None;
    }
    std::env::join_paths(others).ok()
}

/// Applies [`yield_to_run_path`] to a command, whose `PATH` and [`SEARCH_PATH`] must already be
/// set.
pub fn prefer_run_path(command: &mut Command) {
    let search_path =
        || yield_to_run_path(&program_of(command)?, variable_of(command, SEARCH_PATH)?);
    if let Some(search_path) = search_path() {
        command.env(SEARCH_PATH, search_path);
    }
}

/// Returns the [warning](embedded::optimization_warning) about unoptimized libraries only if the
/// command's program will load an embedded library.
pub fn optimization_warning(command: &Command, cluster: &Path) -> Option<&'static str> {
    let warning = embedded::optimization_warning()?;
    let search_path = variable_of(command, SEARCH_PATH)?;
    let is_embedded = |soname: &String| {
        let found =
            std::env::split_paths(search_path).find(|directory| directory.join(soname).exists());
        found.is_some_and(|directory| directory.starts_with(cluster))
            && beside_command(soname).is_none()
    };
    let program = DynamicSection::of(&program_of(command)?)?;
    program.needed.iter().any(is_embedded).then_some(warning)
}

/// Returns the value that was set explicitly for one of a command's environment variables.
fn variable_of<'a>(command: &'a Command, name: &str) -> Option<&'a OsStr> {
    command.get_envs().find(|(own, _)| *own == name)?.1
}

/// Returns the file that a command will run, according to the command's own `PATH` and working
/// directory.
fn program_of(command: &Command) -> Option<PathBuf> {
    let here = command.get_current_dir().unwrap_or(Path::new("."));
    let program = find_program(command.get_program(), variable_of(command, "PATH")?);
    Some(here.join(program.ok()?))
}

/// Returns the path of Quorate's library with this SONAME: the file that is installed beside the
/// command, or else a copy of the embedded library.
pub fn file_of(soname: &'static str) -> Result<PathBuf, LibraryError> {
    static FILES: Mutex<BTreeMap<&str, Result<PathBuf, LibraryError>>> =
        Mutex::new(BTreeMap::new());
    let find = || beside_command(soname).map_or_else(|| cache::file(soname), Ok);
    let mut files = FILES.lock().unwrap_or_else(PoisonError::into_inner);
    files.entry(soname).or_insert_with(find).clone()
}

/// Creates `directory` with links to Quorate's libraries, and returns its path. Returns an empty
/// path if `sonames` is empty.
fn make_links(directory: &Path, sonames: &[&'static str]) -> io::Result<OsString> {
    if sonames.is_empty() {
        return Ok(OsString::new());
    }
    if !cache::fits_linker_list(directory) {
        return Err(io::Error::other("the dynamic linker cannot read this path"));
    }
    fs::create_dir_all(directory)?;
    for soname in sonames {
        let link = directory.join(soname);
        if link.exists() {
            continue;
        }
        if link.is_symlink() && !link.exists() {
            // The link dangles, because the library was in the memory of an earlier `quorate exec`.
            fs::remove_file(&link)?;
        }
        match symlink(file_of(soname).map_err(io::Error::other)?, link) {
            // Another command has made the link meanwhile.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            made => made?,
        }
    }
    Ok(directory.into())
}
