//! Gives programs Quorate's libraries: those that they would not find, or all in place of the installed ones.
//!
//! `LD_LIBRARY_PATH` precedes the system's directories, and Quorate's libraries may share a directory with any others. So
//! the variable names directories of the cluster, which have a link for each library that programs are to get.

use std::ffi::{OsStr, OsString};
use std::fs::{self, File};
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use elf::ElfStream;
use elf::endian::NativeEndian;
use quorate_scenario::{Libraries, Vendor};

use crate::environment::find_program;
use crate::preload::{is_plain, own_directory};

/// The variable of the dynamic linker.
pub const SEARCH_PATH: &str = "LD_LIBRARY_PATH";

const CLIENTS: [&str; 5] = [
    "libvotequorum.so.8",
    "libquorum.so.5",
    "libcmap.so.4",
    "libcfg.so.7",
    "libcpg.so.4",
];
const COMMON: &str = "libcorosync_common.so.4";

/// The libraries that no distribution has.
const ONLY_OURS: [&str; 2] = ["libncssdk.so.1", "libquorate.so.0"];

/// The directories of links, for [`ONLY_OURS`], for corosync's libraries that the system lacks, and for all of corosync's.
const OWN: &str = "lib";
const MISSING: &str = "lib-missing";
const REPLACING: &str = "lib-replacing";

/// The file in a cluster's directory that stands for [`Libraries::Quorate`].
const MARK: &str = "uses-quorate-libraries";

/// Fails unless programs can get these libraries.
pub fn validate(libraries: Libraries) -> Result<(), String> {
    let is_absent = |name: &&str| REPLACEMENTS.iter().all(|(found, _)| found != name);
    match CLIENTS.into_iter().chain([COMMON]).find(is_absent) {
        Some(name) if libraries == Libraries::Quorate => Err(format!(
            "Quorate's {name} is not beside the command; build the libraries with 'make' in Quorate's source tree, and use \
             its target/release/quorate, or that of 'make install', the archive or the packages"
        )),
        _ => Ok(()),
    }
}

/// Sets the libraries of all programs in the cluster of this directory.
pub fn choose(cluster: &Path, libraries: Libraries) -> io::Result<()> {
    match libraries {
        Libraries::Installed => Ok(()),
        Libraries::Quorate => fs::write(cluster.join(MARK), ""),
    }
}

/// The value of [`SEARCH_PATH`] for a program that would otherwise have `inherited`. Without `libraries` it gets those
/// that were [chosen](choose).
pub fn search_path(
    cluster: &Path,
    libraries: Option<Libraries>,
    inherited: &OsStr,
) -> Result<OsString, String> {
    let is_chosen = || cluster.join(MARK).exists();
    let mut parts = vec![inherited.to_owned()];
    let link = |directory, files: Vec<_>| {
        let directory = cluster.join(directory);
        link(&directory, &files).map_err(|error| format!("{}: {error}", directory.display()))
    };
    if libraries.map_or_else(is_chosen, |libraries| libraries == Libraries::Quorate) {
        validate(Libraries::Quorate)?;
        parts.insert(0, link(REPLACING, REPLACEMENTS.clone())?);
    } else {
        // A program that requires one of them says which is missing.
        parts.extend(link(MISSING, missing()));
    }
    let find = |name| Some((name, places().find_map(|place| file(&place, name))?));
    parts.extend(link(OWN, ONLY_OURS.into_iter().filter_map(find).collect()));
    parts.retain(|part| !part.is_empty());
    Ok(parts.join(OsStr::new(":")))
}

/// The `search_path` without the libraries that the system lacks, if the run path of a program has them. The variable
/// would take precedence over that run path.
pub fn yield_to_run_path(program: &Path, search_path: &OsStr) -> Option<OsString> {
    let (missing, others): (Vec<_>, Vec<_>) =
        std::env::split_paths(search_path).partition(|directory| directory.ends_with(MISSING));
    missing.first()?;
    let origin = program.canonicalize().ok()?;
    let run_path = run_path(program)?.replace("${ORIGIN}", "$ORIGIN");
    let run_path = run_path.replace("$ORIGIN", origin.parent()?.to_str()?);
    let has_client = |directory: PathBuf| CLIENTS.iter().any(|name| directory.join(name).exists());
    if std::env::split_paths(&run_path).any(has_client) {
        std::env::join_paths(others).ok()
    } else {
        None
    }
}

/// Applies [`yield_to_run_path`] to a command that has its variables.
pub fn yield_in(command: &mut Command) {
    let variable = |name| command.get_envs().find(|(own, _)| *own == name)?.1;
    let search_path = || {
        let here = command.get_current_dir().unwrap_or(Path::new("."));
        let program = find_program(command.get_program(), variable("PATH")?).ok()?;
        yield_to_run_path(&here.join(program), variable(SEARCH_PATH)?)
    };
    if let Some(search_path) = search_path() {
        command.env(SEARCH_PATH, search_path);
    }
}

/// `DT_RUNPATH` of a program.
fn run_path(program: &Path) -> Option<String> {
    let mut elf = ElfStream::<NativeEndian, _>::open_stream(File::open(program).ok()?).ok()?;
    let mut entries = elf.dynamic().ok()??.into_iter();
    let entry = entries.find(|entry| entry.d_tag == elf::abi::DT_RUNPATH)?;
    let (_, strings) = elf.dynamic_symbol_table().ok()??;
    Some(strings.get(entry.d_val() as usize).ok()?.to_owned())
}

/// A library's SONAME and its file.
type Library = (&'static str, PathBuf);

/// Quorate's versions of corosync's libraries that are installed or built beside the command.
static REPLACEMENTS: LazyLock<Vec<Library>> = LazyLock::new(|| {
    let is_ours = |file: &PathBuf| Vendor::of_file(file).is_ok_and(|by| by == Vendor::Quorate);
    let find = |name: &'static str| {
        // The RPM packages have one directory for them, Debian's one for each service.
        let service = name.trim_start_matches("lib").split('.').next()?;
        let below = ["", "quorate", &format!("quorate/{service}")].map(PathBuf::from);
        let places = places().flat_map(|place| below.clone().map(|below| place.join(below)));
        let mut files = places.filter_map(|place| file(&place, name));
        Some((name, files.find(is_ours)?))
    };
    let mut found = Vec::from_iter(CLIENTS.into_iter().filter_map(find));
    // Debian's packages use corosync's own, which the dynamic linker finds.
    let beside = found.iter().filter_map(|(_, client)| client.parent());
    let mut directories = beside.map(Path::to_owned).chain(places());
    let common = directories.find_map(|directory| file(&directory, COMMON));
    drop(directories);
    if !found.is_empty() {
        found.extend(common.map(|file| (COMMON, file)));
    }
    found
});

/// The [`REPLACEMENTS`] for which the dynamic linker finds nothing in its cache or in the system's directories.
fn missing() -> Vec<Library> {
    let system = ["/lib", "/usr/lib", "/lib64", "/usr/lib64"].map(PathBuf::from);
    let system = system
        .iter()
        .flat_map(|lib| [lib.clone(), lib.join(multiarch())]);
    let cache = LazyLock::new(|| fs::read("/etc/ld.so.cache").unwrap_or_default());
    let is_installed = |name: &str| {
        // The cache ends with the paths as C strings. It may name files that were removed.
        let is_cached = |bytes: &[u8]| {
            let path = Path::new(OsStr::from_bytes(bytes));
            path.is_absolute() && path.ends_with(name) && path.exists()
        };
        system
            .clone()
            .any(|directory| directory.join(name).exists())
            || cache.split(|byte| *byte == 0).any(is_cached)
    };
    let names = CLIENTS.into_iter().chain([COMMON]);
    let names = names.filter(|name| !is_installed(name));
    let replacement = |name| REPLACEMENTS.iter().find(|(found, _)| *found == name);
    names.filter_map(replacement).cloned().collect()
}

/// The directories of libraries beside this command. A test that runs its own cluster also uses those of the command.
fn places() -> impl Iterator<Item = PathBuf> {
    let commands = own_directory().into_iter().chain(other_command());
    let multiarch = format!("../lib/{}", multiarch());
    commands.flat_map(move |here| {
        ["../lib", "../lib64", &multiarch, "../../build/lib"].map(|place| here.join(place))
    })
}

/// The directory of the command `quorate`, if this process is another program.
fn other_command() -> Option<PathBuf> {
    if std::env::current_exe().ok()?.ends_with("quorate") {
        return None;
    }
    let path = std::env::var_os("PATH").unwrap_or_default();
    let in_path = std::env::split_paths(&path).map(|directory| directory.join("quorate"));
    let named = std::env::var_os("QUORATE_COMMAND").map(PathBuf::from);
    let command = named
        .into_iter()
        .chain(in_path)
        .find(|file| file.is_file())?;
    Some(command.canonicalize().ok()?.parent()?.to_owned())
}

fn multiarch() -> String {
    let cpu = std::env::consts::ARCH.replace("powerpc64", "powerpc64le");
    format!("{cpu}-linux-gnu")
}

fn file(directory: &Path, name: &str) -> Option<PathBuf> {
    Some(directory.join(name)).filter(|file| file.is_file())
}

/// Creates a directory with links to the libraries, and returns its path. Without libraries that is empty.
fn link(directory: &Path, libraries: &[Library]) -> io::Result<OsString> {
    if libraries.is_empty() {
        return Ok(OsString::new());
    }
    if !is_plain(directory) {
        return Err(io::Error::other("the dynamic linker cannot read this path"));
    }
    fs::create_dir_all(directory)?;
    for (name, file) in libraries {
        match symlink(file, directory.join(name)) {
            // An earlier program has made it.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            made => made?,
        }
    }
    Ok(directory.into())
}
