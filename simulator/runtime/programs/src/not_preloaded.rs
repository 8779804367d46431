//! Warns of the programs into which the preload library cannot be loaded, such as static ones.
//!
//! The preload library checks every program that a process of the cluster starts, and the launcher
//! checks the first program. Neither prints a warning, because the standard error of a program may
//! be redirected or compared. Both append what they find to a file in the cluster's directory, from
//! which the command prints the warnings.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use nix::unistd::{getgid, getuid};
use quorate_preload_protocol::programs::{HEAD_LEN, NOT_PRELOADED, Obstacle};
use quorate_spawn::confinement;

use crate::output::Console;

/// The cluster's list of programs into which the preload library could not be loaded.
#[derive(Debug)]
pub struct NotPreloaded {
    file: PathBuf,
    /// The byte offset in `file` from which entries are reported. Earlier entries belong to earlier
    /// commands.
    start: usize,
}

impl NotPreloaded {
    /// Refers to the list in the directory `cluster`. Only entries that are added after this call
    /// are reported.
    pub fn from_now(cluster: &Path) -> Self {
        let file = cluster.join(NOT_PRELOADED);
        let start = file.metadata().map_or(0, |meta| meta.len() as usize);
        Self { file, start }
    }

    /// Records `program` for a later warning if the preload library cannot be loaded into it.
    pub(crate) fn add_if_affected(&self, program: &Path) -> io::Result<()> {
        let meta = program.metadata()?;
        let mut head = Vec::with_capacity(HEAD_LEN);
        // Ignore an error, because a set-user-ID program need not be readable.
        let _ =
            File::open(program).and_then(|file| file.take(HEAD_LEN as u64).read_to_end(&mut head));
        let owners = [
            meta.uid() == getuid().as_raw(),
            meta.gid() == getgid().as_raw(),
        ];
        let obstacle = Obstacle::of(meta.mode(), owners, &head);
        let Some(obstacle) = obstacle.filter(|it| !it.is_loader(program.as_os_str().as_bytes()))
        else {
            return Ok(());
        };
        // An entry is one byte for the reason, the program's path, and a NUL.
        let entry = [&[obstacle as u8], program.as_os_str().as_bytes(), b"\0"].concat();
        File::options()
            .append(true)
            .create(true)
            .open(&self.file)?
            .write_all(&entry)
    }

    /// Tells the user, once for each program, that the preload library could not be loaded.
    pub fn report(&self, console: &dyn Console) {
        let bytes = std::fs::read(&self.file).unwrap_or_default();
        let entries = Obstacle::entries(bytes.get(self.start..).unwrap_or_default());
        for (obstacle, path) in BTreeSet::from_iter(entries) {
            if let Some(message) = message(Path::new(OsStr::from_bytes(path)), obstacle) {
                console.report(&message);
            }
        }
    }
}

fn message(program: &Path, obstacle: Obstacle) -> Option<String> {
    let why = obstacle.reason();
    let result = match obstacle {
        Obstacle::Go => return None,
        Obstacle::Static => "it finds its node only if it has Quorate's client libraries",
        Obstacle::SetId if confinement::withholds_privileges() => {
            "it gains no privileges while programs are confined from this machine's corosync; --no-confine lifts that"
        }
        Obstacle::SetId | Obstacle::Foreign => "it does not find its node",
    };
    Some(format!(
        "{}: the preload library cannot be loaded, because {why}; {result}",
        program.display()
    ))
}
