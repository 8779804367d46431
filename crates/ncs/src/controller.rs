//! Finds out whether Pacemaker's controller has crashed since the rest of Pacemaker started.
//!
//! The CIB manager survives such a crash, and keeps records of nodes that the new controller has
//! never known. `pacemakerd` marks the environment of each daemon that it starts again. A new
//! `pacemakerd` does not, but it is no parent of the daemons that it has found running.

use std::fs;
use std::path::PathBuf;

const MARK: &[u8] = b"PCMK_respawned=true";

/// The kernel cuts the names of processes to 15 characters.
const CONTROLLER: &str = "pacemaker-contr";
const CIB_MANAGER: &str = "pacemaker-based";

struct Daemon {
    directory: PathBuf,
    is_controller: bool,
    parent: u32,
}

/// Returns `false` too if this process cannot see the controller, or may not read its environment.
pub(crate) fn is_first_controller() -> bool {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let daemons = entries.filter_map(|entry| Daemon::read(entry.path()));
    let (controllers, managers): (Vec<_>, Vec<_>) = daemons.partition(|it| it.is_controller);
    let is_first = |controller: &Daemon| {
        managers.iter().any(|it| it.parent == controller.parent) && controller.lacks_mark()
    };
    !controllers.is_empty() && controllers.iter().all(is_first)
}

impl Daemon {
    fn read(directory: PathBuf) -> Option<Self> {
        let stat = fs::read_to_string(directory.join("stat")).ok()?;
        let (name, fields) = stat.split_once(" (")?.1.rsplit_once(") ")?;
        let parent = fields.split(' ').nth(1)?.parse().ok()?;
        [CONTROLLER, CIB_MANAGER].contains(&name).then_some(Self {
            directory,
            is_controller: name == CONTROLLER,
            parent,
        })
    }

    /// The environment of a process that has just died is empty.
    fn lacks_mark(&self) -> bool {
        let environment = fs::read(self.directory.join("environ")).unwrap_or_default();
        let mut variables = environment.split(|byte| *byte == 0);
        !environment.is_empty() && !variables.any(|variable| variable == MARK)
    }
}
