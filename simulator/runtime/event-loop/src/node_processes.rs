//! Looks up a node's processes in `/proc`, by the ids that the processes themselves report.
//!
//! A private node has its own PID namespace, so its ids are valid only in the node's own `/proc`.

use std::fs;
use std::path::Path;

use quorate_preload_protocol::programs::NAMESPACES;

pub(crate) struct NodeProcesses {
    /// The id of a private node's init, which adopts the node's orphans, or `None` if the node is
    /// not private.
    pub(crate) init: Option<u32>,
}

impl NodeProcesses {
    pub(crate) fn of(run_dir: &Path) -> Self {
        let address = fs::read_to_string(run_dir.join(NAMESPACES)).unwrap_or_default();
        // The file begins with the id of the node's init, and is missing without namespaces.
        let init = address.split(' ').next().and_then(|id| id.parse().ok());
        Self { init }
    }

    /// Returns the name of a process, unless it has exited or is stopped.
    pub(crate) fn name_if_active(&self, id: u32) -> Option<String> {
        if !self.is_alive(id) || self.status(id, "State")?.starts_with('T') {
            return None;
        }
        self.status(id, "Name")
    }

    pub(crate) fn is_alive(&self, id: u32) -> bool {
        // After `pthread_exit` in `main`, a living process has the state of a zombie.
        self.status(id, "State")
            .is_some_and(|state| !state.starts_with('Z'))
            || self.status(id, "Threads").is_some_and(|count| count != "1")
    }

    /// Returns the value of a field, such as `State`, in a process's `/proc/PID/status`.
    fn status(&self, id: u32, field: &str) -> Option<String> {
        let root = self
            .init
            .map_or_default(|init| format!("/proc/{init}/root"));
        let status = fs::read(format!("{root}/proc/{id}/status")).ok()?;
        let status = String::from_utf8_lossy(&status);
        let value = status
            .lines()
            .find_map(|line| line.strip_prefix(field)?.strip_prefix(':'))?;
        Some(value.trim().to_owned())
    }
}
