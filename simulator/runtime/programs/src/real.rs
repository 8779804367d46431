//! Adapts the environment of programs on a node with real daemons.
//!
//! On a simulated node, `QUORATE_RUN_DIR` redirects a program's connections to the simulator. On a
//! real node that variable must be empty, so that the program reaches corosync in the usual way.
//! Quorate's own commands then find the node's directory in `QUORATE_REAL_DIR`.

use std::path::{Path, PathBuf};

use quorate_spawn::environment::{RUN_DIR, Variable};

/// The variable that has a real node's directory, in place of [`RUN_DIR`].
const REAL_DIR: &str = "QUORATE_REAL_DIR";

/// The name of an empty file in a cluster's directory, which exists if the cluster's daemons are
/// real.
pub(crate) const MARK: &str = "real";

pub fn is_real(run_dir: &Path) -> bool {
    run_dir.with_file_name(MARK).exists()
}

/// Changes the environment variables of a program on a real node, so that the program connects to
/// the corosync in its namespaces. Does nothing on a simulated node.
pub fn adapt(variables: &mut Vec<Variable>, run_dir: &Path) {
    if is_real(run_dir) {
        variables.retain(|(name, _)| *name != RUN_DIR);
        variables.extend([(RUN_DIR, "".into()), (REAL_DIR, run_dir.into())]);
    }
}

/// Returns the directory of the node on which this command runs, if that node is real.
pub fn own_run_dir() -> Option<PathBuf> {
    std::env::var_os(REAL_DIR).map(PathBuf::from)
}
