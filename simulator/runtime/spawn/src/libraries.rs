//! Gives programs Quorate's libraries: those that they would not find, or all in place of the installed ones.
//!
//! `LD_LIBRARY_PATH` precedes the system's directories, and Quorate's libraries may share a directory with any others. So
//! the variable names directories of the cluster, which have a link for each library that programs are to get.
//! A link leads to the library that is installed beside the command, or else to the command's own copy.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{LazyLock, Mutex, PoisonError};
use std::{fs, io};

use quorate_scenario::{Libraries, OriginalUses};

use crate::dynamic_section::DynamicSection;
use crate::environment::find_program;
use crate::error::LibraryError;
use crate::installed::{beside_command, is_in_system};
use crate::{cache, embedded};

/// The variable of the dynamic linker.
pub const SEARCH_PATH: &str = "LD_LIBRARY_PATH";

/// The libraries that corosync has too.
const REPLACEMENTS: [&str; 6] = [
    "libvotequorum.so.8",
    "libquorum.so.5",
    "libcmap.so.4",
    "libcfg.so.7",
    "libcpg.so.4",
    "libcorosync_common.so.4",
];

/// The SONAME of libncssdk.
pub const NCSSDK: &str = "libncssdk.so.1";

/// The libraries that no distribution has.
const ONLY_OURS: [&str; 2] = [NCSSDK, "libquorate.so.0"];

/// The directories of links, for [`ONLY_OURS`], for corosync's libraries that the system lacks, and for all of corosync's.
const OWN: &str = "lib-own";
const MISSING: &str = "lib-missing";
const REPLACING: &str = "lib-replacing";

/// The file in a cluster's directory that stands for [`Libraries::Quorate`].
const MARK: &str = "uses-quorate-libraries";

/// Sets the libraries of all programs in the cluster of this directory.
pub fn choose(cluster: &Path, libraries: Libraries) -> io::Result<()> {
    match libraries {
        Libraries::Installed => Ok(()),
        Libraries::Quorate => {
            OriginalUses::record_from_now(cluster)?;
            fs::write(cluster.join(MARK), "")
        }
    }
}

/// The libraries that [`choose`] has set.
pub fn chosen(cluster: &Path) -> Libraries {
    if cluster.join(MARK).exists() {
        Libraries::Quorate
    } else {
        Libraries::Installed
    }
}

/// The value of [`SEARCH_PATH`] for a program that would otherwise have `inherited`. Without `libraries` it gets those
/// that were [`chosen`].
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
    static SUPPLIED: LazyLock<Vec<&str>> = LazyLock::new(|| {
        let is_supplied = |soname: &&str| beside_command(soname).is_some() || !is_in_system(soname);
        ONLY_OURS.into_iter().filter(is_supplied).collect()
    });
    let link = |directory, sonames: &[&'static str]| {
        let directory = cluster.join(directory);
        link(&directory, sonames).map_err(|error| LibraryError::Directory(directory, error.into()))
    };
    let mut parts = vec![inherited.to_owned()];
    match libraries.unwrap_or_else(|| chosen(cluster)) {
        Libraries::Quorate => parts.insert(0, link(REPLACING, &REPLACEMENTS)?),
        // After a failure, a program that requires one of the libraries says which is missing.
        Libraries::Installed => parts.extend(link(MISSING, &LACKING)),
    }
    parts.extend(link(OWN, &SUPPLIED));
    parts.retain(|part| !part.is_empty());
    Ok(parts.join(OsStr::new(":")))
}

/// The `search_path` without the libraries that only stand in for missing ones, if the run path of a program has them.
/// The variable would take precedence over that run path.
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

/// Applies [`yield_to_run_path`] to a command that has its variables.
pub fn yield_in(command: &mut Command) {
    let search_path =
        || yield_to_run_path(&program_of(command)?, variable_of(command, SEARCH_PATH)?);
    if let Some(search_path) = search_path() {
        command.env(SEARCH_PATH, search_path);
    }
}

/// The [warning](embedded::optimization_warning) for a command whose program is linked with an unoptimized library.
pub fn optimization_warning(command: &Command, cluster: &Path) -> Option<&'static str> {
    let warning = embedded::optimization_warning()?;
    let search_path = variable_of(command, SEARCH_PATH)?;
    let is_carried = |soname: &String| {
        let found =
            std::env::split_paths(search_path).find(|directory| directory.join(soname).exists());
        found.is_some_and(|directory| directory.starts_with(cluster))
            && beside_command(soname).is_none()
    };
    let program = DynamicSection::of(&program_of(command)?)?;
    program.needed.iter().any(is_carried).then_some(warning)
}

fn variable_of<'a>(command: &'a Command, name: &str) -> Option<&'a OsStr> {
    command.get_envs().find(|(own, _)| *own == name)?.1
}

fn program_of(command: &Command) -> Option<PathBuf> {
    let here = command.get_current_dir().unwrap_or(Path::new("."));
    let program = find_program(command.get_program(), variable_of(command, "PATH")?);
    Some(here.join(program.ok()?))
}

/// The file of Quorate's library with this SONAME.
pub fn file_of(soname: &'static str) -> Result<PathBuf, LibraryError> {
    static FILES: Mutex<BTreeMap<&str, Result<PathBuf, LibraryError>>> =
        Mutex::new(BTreeMap::new());
    let find = || beside_command(soname).map_or_else(|| cache::file(soname), Ok);
    let mut files = FILES.lock().unwrap_or_else(PoisonError::into_inner);
    files.entry(soname).or_insert_with(find).clone()
}

/// Creates a directory with links to the libraries, and returns its path. Without libraries the path is empty.
fn link(directory: &Path, sonames: &[&'static str]) -> io::Result<OsString> {
    if sonames.is_empty() {
        return Ok(OsString::new());
    }
    if !cache::is_plain(directory) {
        return Err(io::Error::other("the dynamic linker cannot read this path"));
    }
    fs::create_dir_all(directory)?;
    for soname in sonames {
        let link = directory.join(soname);
        if link.exists() {
            continue;
        }
        if link.is_symlink() && !link.exists() {
            // The library was in the memory of an earlier `quorate exec`.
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
