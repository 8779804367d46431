//! Looks up the host name that the programs of a node get.

use std::path::Path;

use quorate_preload_protocol::programs::NODE_PREFIX;
use quorate_preload_protocol::reports::{ADDRESSES, NodeName};

/// Returns the host name of the node whose sockets are in `run_dir`. The machine of corosync-qnetd
/// is not in the cluster's list, and is named after its directory.
#[must_use]
pub fn host_name(run_dir: &Path) -> String {
    let directory = run_dir.file_name().unwrap_or_default().to_string_lossy();
    let list = std::fs::read_to_string(run_dir.with_file_name(ADDRESSES)).unwrap_or_default();
    let mut all = list.lines().filter_map(NodeName::parse);
    let own = all.find(|it| directory == format!("{NODE_PREFIX}{}", it.node));
    own.map_or(&*directory, |own| own.name).to_owned()
}
