//! Finds out whether Pacemaker's controller has crashed since the rest of Pacemaker started.
//!
//! The CIB manager survives such a crash, and keeps records of nodes that the new controller has
//! never known. `pacemakerd` marks the environment of each daemon that it starts again. A new
//! `pacemakerd` does not, but it is no parent of the daemons that it has found running.

use std::fs;

const MARK: &[u8] = b"PCMK_respawned=true";

/// The kernel cuts the names of processes to 15 characters.
const CONTROLLER: &str = "pacemaker-contr";
const CIB_MANAGER: &str = "pacemaker-based";
const SUPERVISOR: &str = "pacemakerd";

struct Process {
    pid: u32,
    name: String,
    parent: u32,
}

/// Returns `false` too if this process cannot see the controller, or may not read its environment.
pub(crate) fn is_first_controller() -> bool {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    let processes = Vec::from_iter(pids.filter_map(Process::read));
    let named = |name| processes.iter().filter(move |it| it.name == name);
    let is_first = |controller: &Process| {
        named(SUPERVISOR).any(|it| it.pid == controller.parent)
            && named(CIB_MANAGER).any(|it| it.parent == controller.parent)
            && controller.lacks_mark()
    };
    named(CONTROLLER).next().is_some() && named(CONTROLLER).all(is_first)
}

impl Process {
    fn read(pid: u32) -> Option<Self> {
        let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
        let (name, fields) = stat.split_once(" (")?.1.rsplit_once(") ")?;
        Some(Self {
            pid,
            name: name.to_owned(),
            parent: fields.split(' ').nth(1)?.parse().ok()?,
        })
    }

    /// The environment of a process that has just died is empty.
    fn lacks_mark(&self) -> bool {
        let environment = fs::read(format!("/proc/{}/environ", self.pid)).unwrap_or_default();
        let mut variables = environment.split(|byte| *byte == 0);
        !environment.is_empty() && !variables.any(|variable| variable == MARK)
    }
}
