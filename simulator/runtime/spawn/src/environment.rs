//! Environment variables that connect a program to its simulated node.

use std::ffi::{OsStr, OsString};
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::unistd::{AccessFlags, access};
use quorate_preload_protocol::programs::{
    FILES, LIBRARY, NODE_PREFIX, PYTHON_UNBUFFERED, UNKNOWN_PROCESS,
};
use quorate_scenario::Libraries;
use quorate_scenario::search_path::files_in_path;
use quorate_schedule::process::{ancestors, run_dir_of};

use crate::error::LibraryError;
use crate::libraries::{self, SEARCH_PATH};
use crate::preload::{self, own_directory};

/// The directory of the node's sockets.
pub const RUN_DIR: &str = "QUORATE_RUN_DIR";

/// The name of `QUORATE_SHARED_DIR`, which is beside the directories of the nodes.
pub const SHARED: &str = "shared";

/// A variable and its value.
pub type Variable = (&'static str, OsString);

/// The directories of corosync's tools, which the PATH of ordinary users lacks.
const SYSTEM_PROGRAMS: [&str; 2] = ["/usr/sbin", "/sbin"];

/// The variables that lead to a node with this copy of the preload library.
pub fn of_node(run_dir: &Path, library: &Path) -> [Variable; 2] {
    let mut libraries = other_preloads();
    libraries.insert(0, library.into());
    [
        ("LD_PRELOAD", libraries.join(OsStr::new(" "))),
        (RUN_DIR, run_dir.into()),
    ]
}

/// The libraries in this command's `LD_PRELOAD`, without any copy of the preload library.
pub fn other_preloads() -> Vec<OsString> {
    let inherited = std::env::var_os("LD_PRELOAD").unwrap_or_default();
    let others = inherited.as_bytes().split(|byte| b" :".contains(byte));
    let others = others.filter(|path| !path.is_empty() && !path.ends_with(LIBRARY.as_bytes()));
    others.map(|path| OsStr::from_bytes(path).into()).collect()
}

/// The variables of a program that this command starts on a node. Without `libraries` it gets the cluster's.
pub fn of_program(
    run_dir: &Path,
    libraries: Option<Libraries>,
) -> Result<Vec<Variable>, LibraryError> {
    let mut variables = of_node(run_dir, preload::library()?).to_vec();
    let programs = SYSTEM_PROGRAMS.map(PathBuf::from).into_iter();
    variables.push(extended(
        "PATH",
        "/usr/bin:/bin",
        programs.chain(own_directory()),
    ));
    let inherited = std::env::var_os(SEARCH_PATH).unwrap_or_default();
    let cluster = run_dir.parent().unwrap_or(run_dir);
    let search_path = libraries::search_path(cluster, libraries, &inherited)?;
    if search_path != inherited {
        variables.push((SEARCH_PATH, search_path));
    }
    // For a program that replaces the default options of the preload library.
    variables.push(extended(
        "ASAN_OPTIONS",
        "",
        ["verify_asan_link_order=0".into()],
    ));
    // That sleep would be in real time.
    variables.push(extended("TSAN_OPTIONS", "", ["atexit_sleep_ms=0".into()]));
    let (directory, name) = (node_dir(run_dir), run_dir.file_name().unwrap_or_default());
    let (node, shared) = (
        name.to_string_lossy().replace(NODE_PREFIX, ""),
        directory.with_file_name(SHARED),
    );
    variables.extend([
        ("QUORATE_NODE", node.into()),
        ("QUORATE_NODE_DIR", directory.into()),
        ("QUORATE_SHARED_DIR", shared.into()),
        ("QUORATE_FIRST_PROCESS", UNKNOWN_PROCESS.into()),
    ]);
    if std::env::var_os("PYTHONUNBUFFERED").is_none_or(|own| own.is_empty()) {
        variables.push(("PYTHONUNBUFFERED", PYTHON_UNBUFFERED[1].into()));
    }
    Ok(variables)
}

/// The directory of the files of the node that has these sockets. It is created with the shared one, unless the cluster belongs
/// to another user.
pub fn node_dir(run_dir: &Path) -> PathBuf {
    let files = run_dir.with_file_name(FILES);
    let files = files.read_link().unwrap_or(files);
    let directory = files.join(run_dir.file_name().unwrap_or_default());
    // Unlike `create_dir_all`, this does not bring back the directory of a cluster that has ended.
    for new in [&files, &files.join(SHARED), &directory] {
        let _ = std::fs::create_dir(new);
    }
    directory
}

/// A variable that is a list with colons, with those of `more` at its end that it lacks.
fn extended(
    name: &'static str,
    default: &str,
    more: impl IntoIterator<Item = PathBuf>,
) -> Variable {
    let mut list = std::env::var_os(name).unwrap_or(default.into());
    for item in more.into_iter().map(PathBuf::into_os_string) {
        let is_new = std::env::split_paths(&list).all(|known| known != item);
        if is_new && !item.as_bytes().contains(&b':') {
            list.push(if list.is_empty() { "" } else { ":" });
            list.push(item);
        }
    }
    (name, list)
}

/// The directory of the node on which this command runs. A set-user-ID or static program between the cluster and this
/// command may have removed the variable.
pub fn own_run_dir() -> Option<PathBuf> {
    let own = std::env::var_os(RUN_DIR).filter(|dir| !dir.is_empty());
    own.map(PathBuf::from).or_else(|| {
        let mut inherited = ancestors(std::process::id())
            .into_iter()
            .filter_map(run_dir_of);
        inherited.find(|dir| dir.is_dir())
    })
}

/// The file of a program by the program's own PATH, as execvp finds it.
pub fn find_program(name: &OsStr, path: &OsStr) -> io::Result<PathBuf> {
    if name.as_bytes().contains(&b'/') {
        return Ok(name.into());
    }
    let mut files = files_in_path(name, path).peekable();
    let first = files.peek().cloned();
    let executable = files.find(|file| access(file, AccessFlags::X_OK).is_ok());
    executable.or(first).ok_or(Errno::ENOENT.into())
}
