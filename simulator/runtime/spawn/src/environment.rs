//! Builds the environment variables that connect a program to its simulated node.
//!
//! Two variables are essential: `LD_PRELOAD` loads the preload library, and [`RUN_DIR`] tells the
//! libraries where the node's sockets are. The others help the program to find libraries and tools,
//! adapt sanitizers and Python to the simulation, and tell scripts which node they run on.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use quorate_control_protocol::host_name;
use quorate_preload_protocol::programs::{
    FILES, LIBRARY, NODE_PREFIX, PYTHON_UNBUFFERED, UNKNOWN_PROCESS,
};
use quorate_scenario::Libraries;
use quorate_schedule::process::{ancestors, run_dir_of};

use crate::error::LibraryError;
pub use crate::installed::find_program;
use crate::libraries::{self, SEARCH_PATH};
use crate::preload::{self, own_directory};

pub const RUN_DIR: &str = "QUORATE_RUN_DIR";

/// The file name of the directory that all nodes share, which programs know as
/// `QUORATE_SHARED_DIR`. It lies beside the directories of the nodes' files.
pub const SHARED: &str = "shared";

pub type Variable = (&'static str, OsString);

/// The directories that contain corosync's tools, and that the `PATH` of ordinary users lacks.
const SYSTEM_PROGRAMS: [&str; 2] = ["/usr/sbin", "/sbin"];

/// Returns the variables that put a program on the node whose sockets are in `run_dir`:
/// `LD_PRELOAD`, with the preload library at the path `library` first, `RUN_DIR` and the host name.
pub fn of_node(run_dir: &Path, library: &Path) -> [Variable; 3] {
    let mut libraries = other_preloads();
    libraries.insert(0, library.into());
    [
        ("LD_PRELOAD", libraries.join(OsStr::new(" "))),
        (RUN_DIR, run_dir.into()),
        ("QUORATE_HOSTNAME", host_name(run_dir).into()),
    ]
}

/// Returns the libraries in this process's `LD_PRELOAD`, except for any copy of the preload
/// library.
pub fn other_preloads() -> Vec<OsString> {
    let inherited = std::env::var_os("LD_PRELOAD").unwrap_or_default();
    let others = inherited.as_bytes().split(|byte| b" :".contains(byte));
    let others = others.filter(|path| !path.is_empty() && !path.ends_with(LIBRARY.as_bytes()));
    others.map(|path| OsStr::from_bytes(path).into()).collect()
}

/// Returns all variables for a program that this process starts on the node of `run_dir`. If
/// `libraries` is `None`, the program gets the client libraries that were chosen for the cluster.
pub fn of_program(
    run_dir: &Path,
    libraries: Option<Libraries>,
) -> Result<Vec<Variable>, LibraryError> {
    let mut variables = of_node(run_dir, preload::library()?).to_vec();
    let programs = SYSTEM_PROGRAMS.map(PathBuf::from).into_iter();
    let programs = programs.chain(own_directory());
    variables.push(extended("PATH", "/usr/bin:/bin", programs));
    let inherited = std::env::var_os(SEARCH_PATH).unwrap_or_default();
    let cluster = run_dir.parent().unwrap_or(run_dir);
    let search_path = libraries::search_path(cluster, libraries, &inherited)?;
    if search_path != inherited {
        variables.push((SEARCH_PATH, search_path));
    }
    // AddressSanitizer refuses to run behind a preloaded library. The preload library's default
    // options turn that check off, but a program may replace these defaults.
    let any_link_order = "verify_asan_link_order=0".into();
    variables.push(extended("ASAN_OPTIONS", "", [any_link_order]));
    // ThreadSanitizer sleeps when the program exits, and that sleep would be in real time.
    variables.push(extended("TSAN_OPTIONS", "", ["atexit_sleep_ms=0".into()]));
    let directory = node_dir(run_dir);
    let name = run_dir.file_name().unwrap_or_default();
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

/// Returns the directory for the node's files, which programs know as `QUORATE_NODE_DIR`. Creates
/// that directory and the shared directory, unless the cluster belongs to another user.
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

/// Returns the variable `name`, a list separated by colons, with the items of `more` appended that
/// it does not yet contain. The list starts from this process's value of the variable, or else from
/// `default`.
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

/// Returns the socket directory of the node on which this process runs, or `None` outside a test
/// cluster. A set-user-ID or static program between the cluster and this process may have removed
/// [`RUN_DIR`], so the function falls back on the environments of the ancestors.
pub fn own_run_dir() -> Option<PathBuf> {
    let own = std::env::var_os(RUN_DIR).filter(|dir| !dir.is_empty());
    own.map(PathBuf::from).or_else(|| {
        let mut inherited = ancestors(std::process::id())
            .into_iter()
            .filter_map(run_dir_of);
        inherited.find(|dir| dir.is_dir())
    })
}
